# Tests by kind: C tests of modules, tests in Lua, the program as users run it, and long campaigns (docs/architecture.md, "Tests").
pkg_check_modules(CMOCKA REQUIRED cmocka IMPORTED_TARGET)

foreach(kind unit lua e2e campaigns install fuzz bench lint)
  add_subdirectory(${kind})
endforeach()
