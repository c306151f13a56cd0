# Lints, as tests with the label `lint`. They read the tree, so one build is enough; they need no product to run. A tool that is not
# installed is a test that is skipped, and says so.
find_program(VORTEX_LUA_PROGRAM NAMES lua5.4 lua)

function(vortex_lint name)
  add_test(NAME lint.${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(lint.${name} PROPERTIES LABELS lint TIMEOUT 120 SKIP_RETURN_CODE 77)
endfunction()

if(VORTEX_LUA_PROGRAM)
  vortex_lint(selftest ${VORTEX_LUA_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/selftest.lua)
  vortex_lint(includes ${VORTEX_LUA_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/run.lua includes ${CMAKE_SOURCE_DIR})
  vortex_lint(tidy ${VORTEX_LUA_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/run.lua tidy ${CMAKE_SOURCE_DIR})
  vortex_lint(diagrams ${VORTEX_LUA_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/run.lua diagrams ${CMAKE_SOURCE_DIR})
  vortex_lint(diagrams_selftest ${VORTEX_LUA_PROGRAM} ${CMAKE_CURRENT_SOURCE_DIR}/diagrams_selftest.lua ${CMAKE_SOURCE_DIR})
else()
  vortex_lint(tidy sh -c "echo 'lua5.4 is not installed (scripts/setup lint): skipped'; exit 77")
endif()

foreach(tool clang-format clang-tidy luacheck shellcheck)
  vortex_lint(${tool} sh ${CMAKE_CURRENT_SOURCE_DIR}/tool.sh ${tool} ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
endforeach()
# It keeps every core busy for a minute or two.
set_tests_properties(lint.clang-tidy PROPERTIES TIMEOUT 900 PROCESSORS 2)

# Purity: the archives of the pure modules, and of base, which they are built on. A sanitizer's runtime is not pure.
if(VORTEX_SANITIZE OR VORTEX_FUZZ)
  vortex_lint(purity sh -c "echo 'sanitized objects call their runtime: skipped'; exit 77")
else()
  get_property(pure GLOBAL PROPERTY VORTEX_PURE_MODULES)
  set(archives "")
  foreach(module vortex_base ${pure})
    list(APPEND archives $<TARGET_FILE:${module}>)
  endforeach()
  vortex_lint(purity sh ${CMAKE_CURRENT_SOURCE_DIR}/purity.sh ${archives})

  # That it can fail.
  add_library(lint_impure STATIC impure.c)
  target_link_libraries(lint_impure PRIVATE vortex::options)
  vortex_lint(purity_selftest sh ${CMAKE_CURRENT_SOURCE_DIR}/purity.sh --impure $<TARGET_FILE:lint_impure>)
endif()
