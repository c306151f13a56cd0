# vortex_module(FOLDER [PURE] LIBRARIES…): the static library `vortex_FOLDER` of all sources in src/FOLDER; lab/run makes `vortex_lab_run`.
#
# LIBRARIES are the modules it may include (tests/lint holds the same table against the sources) and outside libraries. PURE marks a module
# that reaches no clock, no randomness, no file and no socket; tests/lint checks the undefined symbols of its archive.
include_guard()

function(vortex_module folder)
  string(REPLACE / _ name ${folder})
  cmake_parse_arguments(MODULE "PURE" "" "" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/${folder}/*.c)
  add_library(vortex_${name} STATIC ${sources})
  target_link_libraries(vortex_${name} PUBLIC vortex::options)
  foreach(library ${MODULE_UNPARSED_ARGUMENTS})
    if(library MATCHES "::")
      target_link_libraries(vortex_${name} PUBLIC ${library})
    else()
      string(REPLACE / _ library ${library})
      target_link_libraries(vortex_${name} PUBLIC vortex_${library})
    endif()
  endforeach()
  if(MODULE_PURE)
    set_property(GLOBAL APPEND PROPERTY VORTEX_PURE_MODULES vortex_${name})
  endif()
endfunction()
