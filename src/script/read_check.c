/* Checks that functions given to raft:read leave the state unchanged; otherwise this replica would silently differ from the others. Lua
 * cannot prevent a write: tables have no read-only mode, and next, rawget and # ignore a proxy. So the whole state is hashed before and
 * after the function, if script_config.check_reads is set. The cost is limited to 256 fields per read on average: with a large state,
 * only some reads are checked. */
#include <stdio.h>

#include "base/mix.h"
#include "script/raft_api.h"

#define FIELDS_PER_READ 256

static uint64_t hash_value(lua_State *L, int index)
{
  uint64_t bits = 0;
  int type = lua_type(L, index);
  switch (type) {
  case LUA_TBOOLEAN:
    bits = (uint64_t)lua_toboolean(L, index);
    break;
  case LUA_TNUMBER:
    if (lua_isinteger(L, index)) {
      return mix_word((uint64_t)lua_tointegerx(L, index, NULL));
    }
    lua_Number real = lua_tonumberx(L, index, NULL);
    memcpy(&bits, &real, sizeof real);
    break;
  case LUA_TSTRING: {
    struct slice text;
    text.ptr = lua_tolstring(L, index, &text.len);
    return mix_bytes((uint64_t)type, text);
  }
  default:
    bits = (uint64_t)(uintptr_t)lua_topointer(L, index);
  }
  return mix_pair((uint64_t)type, bits);
}

/* Whether the table at `index` is weak, so that the collector may remove its elements. *metatable: its address, or 0. */
static bool is_weak(struct script *s, lua_State *L, int index, uint64_t *metatable)
{
  *metatable = 0;
  if (!lua_getmetatable(L, index)) {
    return false;
  }
  const void *mt = lua_topointer(L, -1);
  *metatable = (uint64_t)(uintptr_t)mt;
  bool weak = false;
  if (mt != s->array_mt && mt != s->object_mt) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, s->mode_ref);
    weak = lua_rawget(L, -2) == LUA_TSTRING;
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  return weak;
}

/* Starts the traversal of the value on top of the stack: pushes nil as the first key for lua_next. False if it is no table, was visited
 * already or must be skipped. A map counts by its writes, and is replaced by the table of what it holds by reference. */
static bool enter(struct script *s, lua_State *L, struct map *seen, uint64_t *sum)
{
  const struct script_map *map = script_map_of(L, -1);
  if (map != NULL) {
    *sum += map->writes;
    lua_getiuservalue(L, -1, 1);
    lua_replace(L, -2);
  }
  if (!lua_istable(L, -1)) {
    return false;
  }
  uint64_t metatable;
  uint64_t address = (uint64_t)(uintptr_t)lua_topointer(L, -1);
  if (map_put(seen, address, s) != NULL || !lua_checkstack(L, 8)) {
    return false;
  }
  bool weak = is_weak(s, L, lua_gettop(L), &metatable);
  *sum += mix_pair(address, metatable);
  if (!weak) {
    lua_pushnil(L);
  }
  return !weak;
}

/* Hashes all values that can be reached from the value on top of the stack through tables. The fields' hashes are added up, so their
 * order does not matter. Tables count by address, so hashes are comparable only within one read. Upvalues, other userdata than maps, and
 * tables used as keys are not inspected. Runs no Lua code and raises nothing. */
static uint64_t hash_state(struct script *s, lua_State *L)
{
  uint64_t sum = hash_value(L, -1);
  struct map seen;
  map_init(&seen);
  lua_pushvalue(L, -1);
  int depth = enter(s, L, &seen, &sum);
  while (depth > 0) { /* the stack: …, table, key, table, key */
    if (lua_next(L, -2) == 0) {
      depth--;
      if (depth > 0) {
        lua_pop(L, 1);
      }
      continue;
    }
    s->fields_read++;
    uint64_t field = mix_pair((uint64_t)(uintptr_t)lua_topointer(L, -3), hash_value(L, -2));
    sum += mix_pair(field, hash_value(L, -1));
    if (enter(s, L, &seen, &sum)) {
      depth++;
    } else {
      lua_pop(L, 1);
    }
  }
  lua_pop(L, 1);
  map_free(&seen);
  return sum;
}

void read_check_begin(struct script *s, lua_State *L, struct raft_api_group *g, int function)
{
  lua_Debug where;
  read_check_end(s, L); /* ends a read that raised earlier in the same call from the node */
  s->fields_read -= s->fields_read < FIELDS_PER_READ ? s->fields_read : FIELDS_PER_READ;
  if (s->fields_read > 0) {
    return;
  }
  lua_pushvalue(L, function);
  lua_getinfo(L, ">S", &where);
  snprintf(s->reader, sizeof s->reader, "%s:%d", where.short_src, where.linedefined);
  s->reading = g;
  s->read_before = hash_state(s, L);
}

bool read_check_end(struct script *s, lua_State *L)
{
  struct raft_api_group *g = s->reading;
  if (g == NULL) {
    return true;
  }
  s->reading = NULL;
  lua_rawgeti(L, LUA_REGISTRYINDEX, g->state_ref);
  uint64_t now = hash_state(s, L);
  lua_pop(L, 1);
  if (now == s->read_before) {
    return true;
  }
  node_log(
      s->node, LOG_ERROR,
      "raft group \"%s\": the function at %s, given to raft:read, has changed the state: only apply may. This replica differs from the "
      "others now, and stops",
      g->name, s->reader);
  node_fail(s->node);
  return false;
}
