/* The metamethods that make a vortex.map (map.h) look like a table, and its one method, range. */
#include "script/internal.h"
#include "script/map.h"

#define MAP_MT "vortex.map"

/* Whether the caller of the running metamethod has written `map:name(…)`, not `map[name]`. Keys come from clients, so "range" must be a key
 * like any other. Lua's API does not tell the two apart; the instruction does. Sources: CallInfo in lstate.h, OP_SELF in lopcodes.h. */
static bool is_method_call(lua_State *L)
{
  _Static_assert(LUA_VERSION_NUM == 504, "CallInfo and the opcodes are those of Lua 5.4");
  enum {
    SAVEDPC_OFFSET = 4 * sizeof(void *),
    OPCODE_MASK = 0x7F,
    OP_SELF = 20,
  };
  lua_Debug caller;
  if (!lua_getstack(L, 1, &caller) || !lua_getinfo(L, "S", &caller) || *caller.what == 'C') {
    return false;
  }
  const uint32_t *next_instruction;
  memcpy(&next_instruction, (const char *)caller.i_ci + SAVEDPC_OFFSET, sizeof next_instruction);
  return (next_instruction[-1] & OPCODE_MASK) == OP_SELF;
}

static struct script_map *check_map(lua_State *L)
{
  struct script_map *m = script_map_of(L, 1);
  luaL_argexpected(L, m != NULL, 1, MAP_MT);
  return m;
}

/* Lua: () -> key, value. Upvalues: the map, the last key or the lower bound, the upper bound, whether a key has been returned. It seeks
 * each key anew, so the map may change during a loop. */
static int l_next(lua_State *L)
{
  if (!script_map_next(L, lua_upvalueindex(1), lua_upvalueindex(2), !lua_toboolean(L, lua_upvalueindex(4)), lua_upvalueindex(3))) {
    lua_pushnil(L);
    return 1;
  }
  lua_copy(L, -2, lua_upvalueindex(2));
  lua_pushboolean(L, 1);
  lua_replace(L, lua_upvalueindex(4));
  return 2;
}

/* Lua: map:range([from [, to]]) -> iterator; also pairs(map) */
static int l_range(lua_State *L)
{
  check_map(L);
  lua_settop(L, 3);
  lua_pushboolean(L, 0);
  lua_pushcclosure(L, l_next, 4);
  return 1;
}

/* Upvalue: the string "range". */
static int l_index(lua_State *L)
{
  check_map(L);
  lua_settop(L, 2);
  if (lua_rawequal(L, 2, lua_upvalueindex(1)) && is_method_call(L)) {
    lua_pushcfunction(L, l_range);
  } else {
    script_map_get(L, 1);
  }
  return 1;
}

static int l_newindex(lua_State *L)
{
  check_map(L);
  lua_settop(L, 3);
  script_map_set(L, 1);
  return 0;
}

static int l_len(lua_State *L)
{
  lua_pushinteger(L, (lua_Integer)check_map(L)->tree.count);
  return 1;
}

static int l_gc(lua_State *L)
{
  script_map_clear(L, check_map(L));
  return 0;
}

void script_map_push_new(lua_State *L)
{
  static const luaL_Reg metamethods[] = {
      {"__index", l_index}, {"__newindex", l_newindex}, {"__len", l_len}, {"__pairs", l_range}, {"__gc", l_gc}, {NULL, NULL},
  };
  struct script_maps *maps = &script_of(L)->maps;
  struct script_map *m = lua_newuserdatauv(L, sizeof *m, 1);
  *m = (struct script_map){0};
  luaL_newmetatable(L, MAP_MT);
  if (maps->metatable == NULL) {
    lua_pushliteral(L, "range");
    luaL_setfuncs(L, metamethods, 1);
    maps->metatable = lua_topointer(L, -1);
  }
  lua_setmetatable(L, -2);
}

int script_map_new(lua_State *L)
{
  lua_settop(L, 1);
  if (script_map_of(L, 1) != NULL) { /* so that a migration can run twice */
    return 1;
  }
  luaL_argexpected(L, lua_isnil(L, 1) || lua_istable(L, 1), 1, "table");
  script_map_push_new(L);
  if (lua_istable(L, 1)) {
    lua_pushnil(L);
    while (lua_next(L, 1) != 0) {
      lua_pushvalue(L, -2);
      lua_insert(L, -2);
      script_map_set(L, 2);
    }
  }
  return 1;
}
