/* Reads a script and its modules with the code that members use for their own files (lua/vortex/upgrade/bundle.lua), so that both get the
 * same id. The script is not run: it may need the members' arguments, and their rights. */
#include "app/script_request.h"

#include <lauxlib.h>
#include <limits.h>
#include <unistd.h>

#include "base/memory.h"
#include "lab/checkers/checkers.h"
#include "lab/run/print.h"
#include "script/script.h"

bool script_request_write(const char *path, struct buf *out)
{
  char here[PATH_MAX];
  struct script *script = memory_must(script_new(&(struct script_config){.path = path}));
  lua_State *L = script_lua(script);
  luaL_requiref(L, "vortex.check.core", checkers_open, 0);
  luaL_loadstring(L, "return require('vortex.upgrade.bundle').request(...)");
  if (path[0] != '/' && getcwd(here, sizeof here) != NULL) { /* the member looks there for modules with computed names */
    lua_pushfstring(L, "%s/%s", here, path);
  } else {
    lua_pushstring(L, path);
  }
  bool good = lua_pcall(L, 1, 1, 0) == LUA_OK;
  if (good) {
    buf_append_str(out, lua_tostring(L, -1));
  } else {
    lab_print(stderr, "vortex-lua: cluster: script: %s", lua_tostring(L, -1));
  }
  script_free(script);
  return good;
}
