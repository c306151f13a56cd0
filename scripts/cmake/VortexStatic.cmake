# The target vortex-lua-static: BUILD/static/vortex-lua, which needs no shared library (scripts/tarball). It is made of the objects of
# vortex-lua, on request only. Without the static archives of the libraries there is no such target.
include_guard()

find_library(VORTEX_MICROHTTPD_ARCHIVE libmicrohttpd.a HINTS ${VORTEX_PC_MICROHTTPD_LIBRARY_DIRS})
if(NOT CMAKE_SYSTEM_NAME STREQUAL Linux OR NOT VORTEX_MICROHTTPD_ARCHIVE OR NOT VORTEX_UV_ARCHIVE)
  return()
endif()

# The archive of OpenSSL 3.5 has an internal function of this name.
target_compile_definitions(vortex_cluster PUBLIC tls_free=vortex_tls_free)

# The two files that load libraries are compiled again. The linker then has no use for their namesakes in vortex_cluster.
add_executable(vortex-lua-static EXCLUDE_FROM_ALL
  ${PROJECT_SOURCE_DIR}/src/app/static_link.c ${PROJECT_SOURCE_DIR}/src/cluster/http.c ${PROJECT_SOURCE_DIR}/src/cluster/tls.c)
set_target_properties(vortex-lua-static PROPERTIES
  VORTEX_STATIC ON OUTPUT_NAME vortex-lua RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/static)
target_compile_definitions(vortex-lua-static PRIVATE VORTEX_STATIC)
target_link_libraries(vortex-lua-static PRIVATE vortex_app ${VORTEX_MICROHTTPD_ARCHIVE} ${VORTEX_PC_OPENSSL_STATIC_LDFLAGS})
target_link_options(vortex-lua-static PRIVATE
  -static -Wl,--wrap=dlopen,--wrap=dlerror,--wrap=gnutls_global_init,--wrap=gnutls_global_deinit)

# Debian's libmicrohttpd refers to GnuTLS for HTTPS, which vortex-lua does not use. GnuTLS cannot be linked statically (p11-kit has no
# archive), so its functions become abort().
execute_process(COMMAND ${CMAKE_NM} --undefined-only ${VORTEX_MICROHTTPD_ARCHIVE} OUTPUT_VARIABLE undefined ERROR_QUIET)
string(REGEX MATCHALL "gnutls_[a-z0-9_]+" unused "${undefined}")
list(FILTER unused EXCLUDE REGEX "^gnutls_global_(de)?init$")
foreach(function ${unused})
  target_link_options(vortex-lua-static PRIVATE -Wl,--defsym=${function}=abort)
endforeach()
