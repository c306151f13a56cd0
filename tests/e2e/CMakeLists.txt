# End-to-end tests (label `e2e`): they run the binary as a black box. Each *_test.lua is the ctest test e2e.NAME, and runs under the system's
# Lua with LuaUnit and luv, so that nothing of what is tested judges itself.
find_program(VORTEX_SYSTEM_LUA NAMES lua5.4 lua REQUIRED)

file(GLOB suites CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.lua)
foreach(suite ${suites})
  get_filename_component(name ${suite} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_test(NAME e2e.${name} COMMAND ${VORTEX_SYSTEM_LUA} ${CMAKE_CURRENT_SOURCE_DIR}/run.lua ${suite} $<TARGET_FILE:vortex-lua>)
  set_tests_properties(e2e.${name} PROPERTIES LABELS e2e TIMEOUT 240 SKIP_RETURN_CODE 77)
endforeach()

# What runs in the simulator has a label more: there are no threads in it, so ThreadSanitizer has nothing to look at.
foreach(name check_command debug faults first_run long_run mistakes nemesis network programs program_examples raft_watch replay scenario
             services shrink simulated_upgrade simulator story test_command verdicts workloads)
  if(TEST e2e.${name})
    set_tests_properties(e2e.${name} PROPERTIES LABELS "e2e;simulator")
  endif()
endforeach()

# The address space of a sanitized binary says nothing, and everything in it takes longer.
if(VORTEX_SANITIZE)
  foreach(suite ${suites})
    get_filename_component(name ${suite} NAME_WE)
    string(REGEX REPLACE "_test$" "" name ${name})
    set_tests_properties(e2e.${name} PROPERTIES TIMEOUT 400
                                                ENVIRONMENT "VORTEX_E2E_PATIENCE=5;VORTEX_E2E_SANITIZED=${VORTEX_SANITIZE}")
  endforeach()
endif()

add_subdirectory(browser)
