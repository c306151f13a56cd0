# mutants.quick (label `mutants`): the bugs that are found at once still are. It builds a copy of the tree, optimised, so it belongs to the
# release build; scripts/mutants runs them all.
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT VORTEX_SANITIZE AND EXISTS ${CMAKE_SOURCE_DIR}/.git)
  add_test(NAME mutants.quick COMMAND ${CMAKE_SOURCE_DIR}/scripts/mutants --quick)
  set_tests_properties(mutants.quick PROPERTIES LABELS mutants TIMEOUT 900 PROCESSORS 2)
endif()

# mutants.apply: every patch still fits the sources, with all of its context.
add_test(NAME mutants.apply WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} COMMAND sh -c [[
  status=0
  for file in tests/campaigns/mutants/*.patch
  do
    patch -p1 --dry-run --force --fuzz=0 --silent <"$file" && continue
    echo "$file does not apply"
    status=1
  done
  exit $status]])
set_tests_properties(mutants.apply PROPERTIES LABELS mutants TIMEOUT 60)
