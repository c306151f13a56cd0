# The harness: a cluster of the simulator (src/sim, src/lab) with a face for tests in C.
add_library(vortex_harness STATIC cluster.c caller.c)
target_include_directories(vortex_harness PUBLIC ${CMAKE_SOURCE_DIR}/tests/unit)
target_link_libraries(vortex_harness PUBLIC vortex_lab)

add_executable(test_harness harness_test.c)
target_link_libraries(test_harness PRIVATE vortex_harness test_main)
add_test(NAME harness COMMAND test_harness)
set_tests_properties(harness PROPERTIES LABELS unit TIMEOUT 120)
