# A real cluster under real faults (label `chaos`): rounds of about half a minute, one where sanitizers look on. scripts/chaos goes on for
# longer.
set(seconds 60)
if(VORTEX_SANITIZE)
  set(seconds 0)
endif()
add_test(NAME chaos.lin_kv COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:vortex-lua> --seconds ${seconds}
  --keep ${CMAKE_BINARY_DIR}/chaos)
set_tests_properties(chaos.lin_kv PROPERTIES LABELS chaos TIMEOUT 300 COST 100) # it waits a lot: begun first
if(VORTEX_SANITIZE)
  set_tests_properties(chaos.lin_kv PROPERTIES ENVIRONMENT "VORTEX_E2E_PATIENCE=2") # a wait ends before the test does, and says why
endif()
