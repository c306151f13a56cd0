# C tests (cmocka), one program per source file: MODULE/FILE_test.c is the ctest test MODULE.FILE, labelled `unit`.
add_library(test_main STATIC test.c)
target_include_directories(test_main PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(test_main PUBLIC vortex::options PkgConfig::CMOCKA)

add_subdirectory(harness)

# What the tests of Raft share: one core under test (core*.c), whole clusters of them (simulation*.c). test_raft_steps is for long campaigns.
file(GLOB raft_helpers CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/raft/*.c)
list(FILTER raft_helpers EXCLUDE REGEX "(_test|/steps)\\.c$")
add_library(test_raft_helpers STATIC ${raft_helpers})
target_link_libraries(test_raft_helpers PUBLIC vortex_raft test_main)
add_executable(test_raft_steps raft/steps.c)
target_link_libraries(test_raft_steps PRIVATE test_raft_helpers)

# The tests of modules with threads: all that ThreadSanitizer needs beside the program.
add_custom_target(tests_with_threads)

foreach(module base json raft wal check node replica script host cluster process sim lab/history lab/checkers lab/scenario lab/run lab/pool lab/shrink lab/campaign)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${module}/*_test.c)
  string(REPLACE / _ prefix ${module})
  string(REPLACE / . label ${module})
  string(REGEX REPLACE /.* "" library ${module}) # a test of lab may need all of it
  foreach(source ${sources})
    get_filename_component(name ${source} NAME_WE)
    string(REGEX REPLACE "_test$" "" name ${name})
    add_executable(test_${prefix}_${name} ${source})
    target_link_libraries(test_${prefix}_${name} PRIVATE $<TARGET_NAME_IF_EXISTS:test_${prefix}_helpers> vortex_${library} test_main)
    add_test(NAME ${label}.${name} COMMAND test_${prefix}_${name})
    set_tests_properties(${label}.${name} PROPERTIES LABELS unit TIMEOUT 120)
    if(module MATCHES "^(host|cluster)$")
      add_dependencies(tests_with_threads test_${prefix}_${name})
    endif()
  endforeach()
endforeach()
target_link_libraries(test_sim_random PRIVATE m) # the mathematics that its tables are compared with
target_compile_definitions(test_lab_scenario_scenario PRIVATE VORTEX_SOURCE="${CMAKE_SOURCE_DIR}")
target_compile_definitions(test_raft_trace PRIVATE VORTEX_RAFT_TRACES="${CMAKE_CURRENT_SOURCE_DIR}/raft/traces")
