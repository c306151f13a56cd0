-- `luarocks make` builds a checkout with this file. For `luarocks install`, scripts/rockspec fills in the URL of a repository.
rockspec_format = "3.0"
package = "vortex-lua"
version = "dev-1"
source = { url = "git+file://." }
description = {
  summary = "A runtime and simulator for distributed services in Lua",
  license = "MIT OR Apache-2.0",
}
supported_platforms = { "linux" }
-- No dependency on Lua: the program has its own Lua 5.4, whatever the version of the tree is.
build = {
  type = "cmake",
  variables = {
    BUILD_TESTING = "OFF",
    CMAKE_INSTALL_PREFIX = "$(PREFIX)",
    VORTEX_LUA_DIR = "$(LUADIR)",
    VORTEX_UNIT_DIR = "share/systemd", -- LuaRocks takes all in lib for modules in C
  },
  copy_directories = {},
}
