# Files that are built into the binary, each as a table in C (src/script/library.h).
include_guard()

set(VORTEX_EMBED_SCRIPT ${CMAKE_CURRENT_LIST_DIR}/EmbedFiles.cmake)

# vortex_embed_files(MODULE TABLE HEADER FOLDER FILES…): FILES, below FOLDER or with a full path, as TABLE, which HEADER declares.
function(vortex_embed_files module table header folder)
  set(paths "")
  foreach(file ${ARGN})
    if(IS_ABSOLUTE ${file})
      list(APPEND paths ${file})
    else()
      list(APPEND paths ${folder}/${file})
    endif()
  endforeach()
  set(output ${CMAKE_CURRENT_BINARY_DIR}/embedded_${module}.c)
  string(REPLACE ";" "," file_list "${ARGN}")
  add_custom_command(
    OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -DTABLE=${table} -DHEADER=${header} -DFOLDER=${folder} -DFILES=${file_list} -DOUTPUT=${output}
            -P ${VORTEX_EMBED_SCRIPT}
    DEPENDS ${paths} ${VORTEX_EMBED_SCRIPT}
    VERBATIM)
  target_sources(vortex_${module} PRIVATE ${output})
endfunction()

# vortex_embed_library(MODULE FOLDER): the Lua files below FOLDER, as source.
#
# Source, not bytecode: tracebacks keep their lines and the binary does not depend on a Lua release. `vortex/kv.lua` becomes the module
# "vortex.kv" with the chunk name "@vortex/kv.lua".
function(vortex_embed_library module folder)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${folder} ${folder}/*.lua)
  list(SORT files)
  vortex_embed_files(${module} script_library script/library.h ${folder} ${files})
endfunction()

# vortex_embed_page(MODULE FOLDER): what the report of a run is made of, with dygraphs (Debian: libjs-dygraphs) for its charts. Without
# that, or without its licence, reports have no charts and say so.
function(vortex_embed_page module folder)
  find_file(VORTEX_DYGRAPHS dygraph.min.js PATHS /usr/share/javascript /usr/local/share/javascript PATH_SUFFIXES dygraphs)
  find_file(VORTEX_DYGRAPHS_STYLE dygraph.min.css PATHS /usr/share/javascript /usr/local/share/javascript PATH_SUFFIXES dygraphs)
  find_file(VORTEX_DYGRAPHS_LICENCE NAMES copyright LICENSE.txt PATHS /usr/share/doc /usr/local/share/doc PATH_SUFFIXES libjs-dygraphs dygraphs
    NO_DEFAULT_PATH)
  file(GLOB files CONFIGURE_DEPENDS RELATIVE ${folder} ${folder}/*.css ${folder}/*.js ${folder}/*.html)
  if(VORTEX_DYGRAPHS AND VORTEX_DYGRAPHS_STYLE AND VORTEX_DYGRAPHS_LICENCE)
    configure_file(${VORTEX_DYGRAPHS_LICENCE} ${CMAKE_CURRENT_BINARY_DIR}/dygraph.licence COPYONLY)
    list(APPEND files ${VORTEX_DYGRAPHS} ${VORTEX_DYGRAPHS_STYLE} ${CMAKE_CURRENT_BINARY_DIR}/dygraph.licence)
  else()
    message(WARNING "dygraphs is not here, so reports (vortex-lua test --report) will have no charts. Debian: apt-get install libjs-dygraphs. "
      "Elsewhere set VORTEX_DYGRAPHS, VORTEX_DYGRAPHS_STYLE and VORTEX_DYGRAPHS_LICENCE to dygraph.min.js, dygraph.min.css and its licence.")
  endif()
  vortex_embed_files(${module} lab_page_files lab/run/pictures.h ${folder} ${files})
endfunction()
