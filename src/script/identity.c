/* vortex.id, vortex.ids and vortex.peers.
 *
 * The two lists are created at their first use. Most scripts need one or none, and with a thousand simulated nodes, each with a thousand
 * ids, they would take much memory. Until then, the module's metatable provides them. If the script has replaced that metatable, the
 * lists are created at init. */
#include "script/internal.h"

/* Pushes an array of all members, or of all others. */
static void push_members(lua_State *L, struct script *s, bool all)
{
  struct slice self = node_id(s->node);
  int count = (int)node_member_count(s->node);
  lua_createtable(L, all ? count : count - 1, 0);
  lua_Integer n = 0;
  for (int i = 0; i < count; i++) {
    struct slice member = node_member(s->node, (size_t)i);
    if (all || !slice_equal(member, self)) {
      lua_pushlstring(L, member.ptr, member.len);
      lua_rawseti(L, -2, ++n);
    }
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->array_mt_ref);
  lua_setmetatable(L, -2);
}

/* Lua: __index(module, key) */
static int index_module(lua_State *L)
{
  struct script *s = script_of(L);
  const char *key = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "";
  bool all = strcmp(key, "ids") == 0;
  bool is_list = all || strcmp(key, "peers") == 0;
  if (!s->initialized || !is_list) {
    mistakes_note_missing(L, "vortex", key, is_list || strcmp(key, "id") == 0 ? &s->early : &s->missing);
    return 0;
  }
  push_members(L, s, all);
  lua_pushvalue(L, 2);
  lua_pushvalue(L, -2);
  lua_rawset(L, 1);
  return 1;
}

/* Lua: next */
static int next_field(lua_State *L)
{
  lua_settop(L, 2);
  return lua_next(L, 1) ? 2 : 0;
}

/* Lua: __pairs(module) */
static int pairs_of_module(lua_State *L)
{
  lua_getfield(L, 1, "ids");
  lua_getfield(L, 1, "peers");
  lua_pushcfunction(L, next_field);
  lua_pushvalue(L, 1);
  return 2;
}

int identity_set_module(lua_State *L)
{
  static const luaL_Reg events[] = {{"__index", index_module}, {"__pairs", pairs_of_module}, {NULL, NULL}};
  struct script *s = script_of(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  luaL_newlib(L, events);
  s->module_mt = lua_topointer(L, -1);
  lua_setmetatable(L, 1);
  luaL_unref(L, LUA_REGISTRYINDEX, s->module_ref);
  s->module_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  return 0;
}

/* Pops a value into a field of the module below it; ignores the module's metatable. */
static void set_raw(lua_State *L, const char *field)
{
  lua_pushstring(L, field);
  lua_insert(L, -2);
  lua_rawset(L, -3);
}

void identity_publish(struct script *s)
{
  static const char *const lists[] = {"peers", "ids"};
  lua_State *L = s->L;
  if (s->module_ref == LUA_NOREF) {
    return;
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->module_ref);
  bool later = false;
  if (lua_getmetatable(L, -1)) {
    later = lua_topointer(L, -1) == s->module_mt;
    lua_pop(L, 1);
  }
  for (int all = 0; all < 2; all++) {
    if (later) {
      lua_pushnil(L); /* removes any value that the script set before init, so that __index is called */
    } else {
      push_members(L, s, all);
    }
    set_raw(L, lists[all]);
  }
  struct slice self = node_id(s->node);
  lua_pushlstring(L, self.ptr, self.len);
  set_raw(L, "id");
  lua_pop(L, 1);
}

/* Lua: set_members(ids). The names point into the strings of the array. */
int identity_set_members(lua_State *L)
{
  struct script *s = script_of(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  size_t count = (size_t)lua_rawlen(L, 1);
  struct slice *names = lua_newuserdatauv(L, (count + 1) * sizeof *names, 0);
  for (size_t i = 0; i < count; i++) {
    luaL_argcheck(L, lua_rawgeti(L, 1, (lua_Integer)i + 1) == LUA_TSTRING, 1, "an array of node ids expected");
    names[i].ptr = lua_tolstring(L, -1, &names[i].len);
    luaL_argcheck(L, names[i].len > 0 && names[i].len <= NODE_NAME_MAX_BYTES, 1, "an id is empty or too long");
    lua_pop(L, 1);
  }
  node_set_members(s->node, names, count);
  identity_publish(s);
  return 0;
}
