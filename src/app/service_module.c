/* A backup is encoded in a forked child, and its text stays outside of Lua, which takes it piece by piece: encoding or copying a large
 * state on the loop would cost a leader its lead. */
#include "app/service_module.h"

#include "base/error.h"
#include "cluster/cluster.h"

#define JOB "vortex.host.job"

/* A userdata. The registry keeps it while its child runs. */
struct job {
  lua_State *L; /* with the function at index 1, during the fork */
  bool is_done;
  int error;
  struct buf text;
};

/* Lua: measure() -> json (cluster/cluster.h) */
static int l_measure(lua_State *L)
{
  struct buf text = {0};
  cluster_measure(lua_touserdata(L, lua_upvalueindex(1)), &text);
  lua_pushlstring(L, text.data, text.len);
  buf_free(&text);
  return 1;
}

static int make(void *arg, struct buf *out)
{
  const struct job *j = arg;
  lua_gc(j->L, LUA_GCSTOP); /* it would write to all pages, which are shared until then */
  lua_pushvalue(j->L, 1);
  int status = lua_pcall(j->L, 0, 1, 0);
  out->data = (char *)luaL_tolstring(j->L, -1, &out->len); /* no copy: the child frees nothing */
  return status == LUA_OK ? 0 : ERROR_ABORT;
}

static void made(void *arg, int error, struct buf *text)
{
  struct job *j = arg;
  *j = (struct job){.is_done = true, .error = error, .text = *text};
  *text = (struct buf){0};
}

/* Lua: job:size() -> bytes of the result; nil while the child runs. Raises the function's error. */
static int l_size(lua_State *L)
{
  const struct job *j = luaL_checkudata(L, 1, JOB);
  if (!j->is_done) {
    return 0;
  }
  lua_pushnil(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, j);
  if (j->error != 0) {
    struct slice why =
        j->text.len > 0 ? buf_slice(&j->text) : SLICE("the process that encodes the state has died: is there enough memory?");
    lua_pushlstring(L, why.ptr, why.len);
    return lua_error(L);
  }
  lua_pushinteger(L, (lua_Integer)j->text.len);
  return 1;
}

/* Lua: job:sub(first, last) -> these bytes of the result, from 1 */
static int l_sub(lua_State *L)
{
  const struct job *j = luaL_checkudata(L, 1, JOB);
  lua_Integer first = luaL_checkinteger(L, 2);
  lua_Integer last = luaL_checkinteger(L, 3);
  luaL_argcheck(L, first >= 1 && first <= last && (size_t)last <= j->text.len, 2, "out of range");
  lua_pushlstring(L, j->text.data + first - 1, (size_t)(last - first + 1));
  return 1;
}

/* Lua: job:free(). The collector does not know the size of the result. */
static int l_free(lua_State *L)
{
  struct job *j = luaL_checkudata(L, 1, JOB);
  buf_free(&j->text);
  return 0;
}

/* Lua: backup_job(fn) -> job, which calls fn() -> string in a child; nil if another one runs, or the fork fails */
static int l_backup_job(lua_State *L)
{
  static const luaL_Reg methods[] = {{"size", l_size}, {"sub", l_sub}, {"free", l_free}, {"__gc", l_free}, {NULL, NULL}};
  luaL_checktype(L, 1, LUA_TFUNCTION);
  struct job *j = lua_newuserdatauv(L, sizeof *j, 0);
  *j = (struct job){.L = L};
  if (luaL_newmetatable(L, JOB)) {
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
  }
  lua_setmetatable(L, -2);
  lua_pushvalue(L, -1);
  lua_rawsetp(L, LUA_REGISTRYINDEX, j);
  if (cluster_run_backup(lua_touserdata(L, lua_upvalueindex(1)), make, made, j)) {
    return 1;
  }
  lua_pushnil(L);
  lua_rawsetp(L, LUA_REGISTRYINDEX, j);
  return 0;
}

const luaL_Reg app_service_functions[] = {{"measure", l_measure}, {"backup_job", l_backup_job}, {NULL, NULL}};
