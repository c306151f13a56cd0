# The command line: the only place that wires the modules together.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER sources EXCLUDE REGEX "/static_link\\.c$")
add_library(vortex_app OBJECT ${sources})
target_compile_definitions(vortex_app PRIVATE VORTEX_VERSION="${PROJECT_VERSION}")
target_link_libraries(vortex_app PUBLIC vortex_lab vortex_script vortex_cluster vortex_host vortex::cjson vortex::luv)

add_executable(vortex-lua)
target_link_libraries(vortex-lua PRIVATE vortex_app)

# All of Lua's API is linked in and exported, not only what we call: C modules that scripts load need it.
if(APPLE)
  target_link_options(vortex-lua PRIVATE -Wl,-force_load,${VORTEX_LUA_LIBRARY})
else()
  target_link_options(vortex-lua PRIVATE -Wl,--whole-archive,${VORTEX_LUA_LIBRARY},--no-whole-archive)
endif()
set_target_properties(vortex-lua PROPERTIES ENABLE_EXPORTS ON RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# Completion for shells is made of the program's --help, so the two cannot differ.
if(VORTEX_INSTALL AND NOT VORTEX_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  find_program(VORTEX_SYSTEM_LUA NAMES lua5.4 lua REQUIRED)
  set(generator ${PROJECT_SOURCE_DIR}/scripts/package/completion.lua)
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/completion)
  add_custom_command(TARGET vortex-lua POST_BUILD
    COMMAND ${VORTEX_SYSTEM_LUA} ${generator} $<TARGET_FILE:vortex-lua> ${PROJECT_BINARY_DIR}/completion VERBATIM)
  set_target_properties(vortex-lua PROPERTIES LINK_DEPENDS ${generator})
endif()

if(PROJECT_IS_TOP_LEVEL AND NOT VORTEX_SANITIZE)
  include(VortexStatic)
endif()
