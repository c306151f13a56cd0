# Every script in examples/ under its workload, in the harness (label `examples`). Each *_test.c is the ctest test examples.NAME.
add_library(vortex_workload STATIC load.c nemesis.c element_set.c)
target_link_libraries(vortex_workload PUBLIC vortex_harness)
target_compile_definitions(vortex_workload PUBLIC VORTEX_EXAMPLES="${CMAKE_SOURCE_DIR}/examples/")

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.c)
foreach(source ${sources})
  get_filename_component(name ${source} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_executable(test_examples_${name} ${source})
  target_link_libraries(test_examples_${name} PRIVATE vortex_workload test_main)
  add_test(NAME examples.${name} COMMAND test_examples_${name})
  set_tests_properties(examples.${name} PROPERTIES LABELS examples TIMEOUT 300)
endforeach()
