/* Lua decides what is measured and backed up, and when; the counters and the text of a backup stay in C. */
#include "app/service_module.h"

#include "base/error.h"
#include "cluster/backup_store.h"
#include "cluster/cluster.h"

/* Lua: measure() -> json (cluster/cluster.h) */
static int l_measure(lua_State *L)
{
  struct buf text = {0};
  cluster_measure(lua_touserdata(L, lua_upvalueindex(1)), &text);
  lua_pushlstring(L, text.data, text.len);
  buf_free(&text);
  return 1;
}

static struct backup_store *backup_of(lua_State *L)
{
  return cluster_backup(lua_touserdata(L, lua_upvalueindex(1)));
}

static struct slice check_text(lua_State *L, int index)
{
  struct slice text;
  text.ptr = luaL_checklstring(L, index, &text.len);
  return text;
}

/* Lua: backup_begin() -> whether the last backup is dropped; not while its child runs */
static int l_backup_begin(lua_State *L)
{
  if (!backup_of(L)->is_encoding) {
    backup_store_clear(backup_of(L));
  }
  lua_pushboolean(L, !backup_of(L)->is_encoding);
  return 1;
}

/* Runs in the child. The member's own collector is left alone: after a stop, Lua begins a new cycle at once. */
static int encode(void *arg, struct buf *out)
{
  lua_State *L = arg;
  lua_gc(L, LUA_GCSTOP); /* it would write to all pages, which are shared until then */
  lua_pushvalue(L, 2);
  int status = lua_pcall(L, 0, 1, 0);
  out->data = (char *)luaL_tolstring(L, -1, &out->len); /* no copy: the child frees nothing */
  return status == LUA_OK ? 0 : ERROR_ABORT;
}

/* Lua: backup_add(group, fn) -> whether a child calls fn() -> the state as text */
static int l_backup_add(lua_State *L)
{
  luaL_checktype(L, 2, LUA_TFUNCTION);
  lua_pushboolean(L, !backup_of(L)->is_encoding && backup_store_add(backup_of(L), check_text(L, 1), encode, L));
  return 1;
}

/* Lua: backup_is_encoding() -> whether that child still runs. Raises its error. */
static int l_backup_is_encoding(lua_State *L)
{
  const struct backup_store *b = backup_of(L);
  if (b->failure.len > 0) {
    lua_pushlstring(L, b->failure.data, b->failure.len);
    return lua_error(L);
  }
  lua_pushboolean(L, b->is_encoding);
  return 1;
}

/* Lua: backup_finish(first_line, ticket) */
static int l_backup_finish(lua_State *L)
{
  backup_store_finish(backup_of(L), check_text(L, 1), check_text(L, 2));
  return 0;
}

/* Lua: backup_expire() */
static int l_backup_expire(lua_State *L)
{
  backup_store_expire(backup_of(L));
  return 0;
}

const luaL_Reg app_service_functions[] = {
    {"measure", l_measure},
    {"backup_begin", l_backup_begin},
    {"backup_add", l_backup_add},
    {"backup_is_encoding", l_backup_is_encoding},
    {"backup_finish", l_backup_finish},
    {"backup_expire", l_backup_expire},
    {NULL, NULL},
};
