/* Opens luv on the node's event loop. Its callbacks are treated like message handlers: the watchdog measures them, their errors are logged,
 * and tasks that they resume run before the loop continues. */
#include "app/luv.h"

#include <lauxlib.h>
#include <luv/lhandle.h>
#include <luv/luv.h>

#include "script/script.h"

static const char host_key; /* its address is the host's key in the registry */

static int traceback(lua_State *L)
{
  luaL_traceback(L, L, luaL_tolstring(L, 1, NULL), 1);
  return 1;
}

/* Calls a callback for luv. Logs its errors, and runs the tasks that it has made runnable. */
static int protected_call(lua_State *L, int nargs, int nresults, int flags)
{
  (void)flags;
  struct script *s = script_of(L);
  lua_rawgetp(L, LUA_REGISTRYINDEX, &host_key);
  host_work(lua_touserdata(L, -1));
  lua_pop(L, 1);
  int base = lua_gettop(L) - nargs;
  lua_pushcfunction(L, traceback);
  lua_insert(L, base);
  int status = lua_pcall(L, nargs, nresults, base);
  lua_remove(L, base);
  if (status != LUA_OK) {
    script_report(s, L, "a luv callback");
  }
  script_run_ready(s);
  if (status != LUA_OK) {
    return -status;
  }
  return nresults == LUA_MULTRET ? lua_gettop(L) - base + 1 : nresults;
}

/* Raises an error. Upvalue: the function's name. */
static int refused(lua_State *L)
{
  return luaL_error(L, "luv.%s: the loop belongs to the node and runs already", lua_tostring(L, lua_upvalueindex(1)));
}

/* Lua: calls the function in the upvalue, which has no upvalues itself. It may have made libuv install a signal handler, so the host puts
 * its own in front again. */
static int signals_changed(lua_State *L)
{
  int results = lua_tocfunction(L, lua_upvalueindex(1))(L);
  host_share_signals();
  return results;
}

/* Wraps these functions of the table on top of the stack into signals_changed(). Skips missing ones. */
static void follow_signals(lua_State *L, const char *const *names)
{
  for (; *names != NULL; names++) {
    if (lua_getfield(L, -1, *names) == LUA_TFUNCTION) {
      lua_pushcclosure(L, signals_changed, 1);
      lua_setfield(L, -2, *names);
    } else {
      lua_pop(L, 1);
    }
  }
}

/* Lua: the finalizer of a handle; luv's own is the upvalue. At its end the host closes the handles that are left, without luv's callback.
 * luv 1.48 would wait for that callback, and never free them. */
static int finalize_handle(lua_State *L)
{
  uv_handle_t *handle = *(uv_handle_t **)lua_touserdata(L, 1);
  if (handle != NULL && uv_is_closing(handle) && handle->close_cb == NULL) {
    ((luv_handle_t *)handle->data)->ref = LUA_NOREF;
  }
  return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static void wrap_finalizers(lua_State *L)
{
  lua_getfield(L, LUA_REGISTRYINDEX, "uv_handle"); /* its keys are the metatables of all kinds of handle */
  for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
    lua_getfield(L, -2, "__gc");
    lua_pushcclosure(L, finalize_handle, 1);
    lua_setfield(L, -3, "__gc");
  }
  lua_pop(L, 1);
}

/* Lua: the loader. Upvalue: the host. */
static int open_luv(lua_State *L)
{
  static const char *const names[] = {"run", "stop", "walk", "loop_close"};
  lua_State *main = script_lua(script_of(L)); /* callbacks run on the main thread, whichever coroutine loads luv */
  struct host *host = lua_touserdata(L, lua_upvalueindex(1));
  lua_pushlightuserdata(L, host);
  lua_rawsetp(L, LUA_REGISTRYINDEX, &host_key);
  luv_set_loop(main, host_loop(host));
  luv_set_callback(main, protected_call);
  luaopen_luv(L);
  wrap_finalizers(L);
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    lua_pushstring(L, names[i]);
    lua_pushcclosure(L, refused, 1);
    lua_setfield(L, -2, names[i]);
  }
  follow_signals(L, (const char *const[]){"signal_start", "signal_start_oneshot", "signal_stop", NULL});
  luaL_getmetatable(L, "uv_signal");
  lua_getfield(L, -1, "__index");
  follow_signals(L, (const char *const[]){"start", "stop", "close", NULL});
  lua_pop(L, 2);
  return 1;
}

void app_luv_preload(lua_State *L, struct host *host)
{
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  lua_pushlightuserdata(L, host);
  lua_pushcclosure(L, open_luv, 1);
  lua_setfield(L, -2, "luv");
  lua_pop(L, 1);
}
