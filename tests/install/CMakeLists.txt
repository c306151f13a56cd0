# Each way to install (label `install`), into a folder outside of the checkout, where the program then does its main job (main_job.sh).
# scripts/check-release adds what takes longer or needs Debian's mirror: clean roots, and two whole releases.
if(NOT TARGET vortex-lua-static OR NOT EXISTS /etc/debian_version)
  return()
endif()

function(vortex_install_test name)
  add_test(NAME install.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${ARGN})
  set_tests_properties(install.${name} PROPERTIES LABELS install TIMEOUT 900 SKIP_RETURN_CODE 77)
endfunction()

set(packages ${CMAKE_CURRENT_BINARY_DIR}/packages)
vortex_install_test(packages ${PROJECT_BINARY_DIR} ${packages})
set_tests_properties(install.packages PROPERTIES FIXTURES_SETUP packages)
foreach(name deb tarball image)
  vortex_install_test(${name} ${packages})
  set_tests_properties(install.${name} PROPERTIES FIXTURES_REQUIRED packages)
endforeach()

vortex_install_test(completion ${PROJECT_BINARY_DIR})
if(EXISTS ${PROJECT_SOURCE_DIR}/.git) # these three take the last commit
  vortex_install_test(luarocks)
  set_tests_properties(install.luarocks PROPERTIES ENVIRONMENT CMAKE_BUILD_TYPE=None) # scripts/check-release has time to optimise
  vortex_install_test(fetch_content)
  vortex_install_test(refusals)
endif()
