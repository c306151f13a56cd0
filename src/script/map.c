/* Lua values in a vortex.map (map.h): storing, finding, packing and unpacking them.
 *
 * Records are built in script.text. Whatever allocates Lua memory may run a finaliser, which may use that buffer or change the map. So no
 * slice of either is kept across such a call. */
#include "script/map.h"

#include "script/internal.h"
#include "script/map_record.h"

#define KEY_BYTES_MAX    65000
#define STRING_BYTES_MAX 1000000000
#define REPORT_BYTES     (64u << 10)

static const char wrong_key[] = "a key must be a string of up to 65,000 bytes, a number other than NaN, a boolean or vortex.null";

struct script_map *script_map_of(lua_State *L, int index)
{
  if (lua_type(L, index) != LUA_TUSERDATA || !lua_getmetatable(L, index)) {
    return NULL;
  }
  bool is_map = lua_topointer(L, -1) == script_of(L)->maps.metatable;
  lua_pop(L, 1);
  return is_map ? lua_touserdata(L, index) : NULL;
}

/* ---- memory ---- */

/* Trees use the allocator of the Lua state: in the simulator it has a limit, and frees everything when the node is killed. */
static void *resize(void *arg, void *block, size_t old_size, size_t new_size)
{
  struct script_maps *maps = &script_of(arg)->maps;
  void *alloc_arg;
  lua_Alloc alloc = lua_getallocf(arg, &alloc_arg);
  void *resized = alloc(alloc_arg, block, old_size, new_size);
  if (resized != NULL || new_size == 0) {
    maps->bytes = maps->bytes - old_size + new_size;
    maps->unreported += new_size > old_size ? new_size - old_size : 0;
  }
  return resized;
}

/* Lets the collector work as if Lua had allocated the trees. Otherwise large maps that are garbage would pile up. */
static void report_memory(lua_State *L)
{
  struct script_maps *maps = &script_of(L)->maps;
  if (maps->unreported >= REPORT_BYTES) {
    int kb = (int)(maps->unreported >> 10);
    maps->unreported = 0;
    if (lua_gc(L, LUA_GCISRUNNING) == 1) { /* -1 in a finaliser */
      lua_gc(L, LUA_GCSTEP, kb);
    }
  }
}

void script_map_clear(lua_State *L, struct script_map *m)
{
  btree_free(&m->tree, &(struct btree_memory){resize, L});
}

/* ---- references ---- */

static int add_reference(lua_State *L, int map, int value)
{
  struct script_map *m = lua_touserdata(L, map);
  if (m->references == 0) {
    lua_createtable(L, 4, 0); /* room for the free list of luaL_ref and a value */
    lua_setiuservalue(L, map, 1);
  }
  lua_getiuservalue(L, map, 1);
  lua_pushvalue(L, value);
  int ref = luaL_ref(L, -2);
  lua_pop(L, 1);
  m->references++;
  return ref;
}

static void drop_reference(lua_State *L, int map, int ref)
{
  struct script_map *m = lua_touserdata(L, map);
  if (--m->references == 0) { /* a table does not shrink by itself */
    lua_pushnil(L);
    lua_setiuservalue(L, map, 1);
    return;
  }
  lua_getiuservalue(L, map, 1);
  luaL_unref(L, -1, ref);
  lua_pop(L, 1);
}

void script_map_push_reference(lua_State *L, int map, int ref)
{
  lua_getiuservalue(L, map, 1);
  lua_rawgeti(L, -1, ref);
  lua_remove(L, -2);
}

/* ---- records ---- */

/* Begins a record in script.text with the key at `key`. NULL if that value cannot be a key. */
static struct buf *begin_record(lua_State *L, int key)
{
  struct buf *record = &script_of(L)->text;
  struct state_value v;
  state_read_value(L, key, &v);
  buf_clear(record);
  return map_record_write_key(&v, record) ? record : NULL;
}

static struct state_value find(lua_State *L, int map, int key)
{
  const struct script_map *m = lua_touserdata(L, map);
  const struct buf *record = begin_record(L, key);
  struct slice value;
  bool found = record != NULL && btree_get(&m->tree, buf_slice(record), &value);
  return found ? map_record_read_value(value) : (struct state_value){.kind = STATE_NIL};
}

/* Replaces the record of a valid key. A table is stored as text. False if it has none, or memory is out. Raises nothing. */
static bool store(lua_State *L, int map, int key, const struct state_value *value)
{
  struct script_map *m = lua_touserdata(L, map);
  struct btree_memory memory = {resize, L};
  struct state_value old = m->references > 0 ? find(L, map, key) : (struct state_value){.kind = STATE_NIL};
  struct buf *record = begin_record(L, key);
  assert(record != NULL);
  size_t key_len = record->len;
  struct state_error error;
  map_record_write_value(value, record);
  if (value->kind == STATE_TABLE && state_encode(script_of(L), L, value->as.slot, "", record, &error) != 0) {
    return false;
  }
  struct slice bytes = slice_of(record->data + key_len, record->len - key_len);
  if (value->kind == STATE_NIL) {
    btree_remove(&m->tree, &memory, slice_of(record->data, key_len));
  } else if (bytes.len > BTREE_VALUE_MAX || !btree_put(&m->tree, &memory, slice_of(record->data, key_len), bytes)) {
    return false;
  }
  if (old.kind == STATE_OTHER) {
    drop_reference(L, map, old.as.slot);
  }
  return true;
}

/* Stores the value on top of the stack as bytes, or by reference. */
static void store_unpacked(lua_State *L, int map, int key)
{
  struct state_value value;
  state_read_value(L, lua_gettop(L), &value);
  if (value.kind >= STATE_TABLE || (value.kind == STATE_STRING && value.as.string.len > STRING_BYTES_MAX)) {
    value = (struct state_value){.kind = STATE_OTHER, .as.slot = add_reference(L, map, lua_gettop(L))};
  }
  if (!store(L, map, key, &value)) {
    if (value.kind == STATE_OTHER) {
      drop_reference(L, map, value.as.slot);
    }
    lua_pushliteral(L, "not enough memory");
    lua_error(L);
  }
}

/* ---- packing ---- */

/* Whether the table on top of the stack is small and has no map in it. *fields: how many it may still have. */
static bool is_small(lua_State *L, int depth, int *fields)
{
  if (depth > MAP_PACKED_DEPTH) {
    return false;
  }
  for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
    if (--*fields < 0 || lua_type(L, -1) == LUA_TUSERDATA || (lua_istable(L, -1) && !is_small(L, depth + 1, fields))) {
      lua_pop(L, 2);
      return false;
    }
  }
  return true;
}

/* Stores the value on top of the stack as text, if it is a table that can be packed. */
static bool store_packed(lua_State *L, int map, int key)
{
  int fields = MAP_PACKED_FIELDS;
  return lua_istable(L, -1) && lua_checkstack(L, 2 * MAP_PACKED_DEPTH + 4) && is_small(L, 1, &fields) &&
         store(L, map, key, &(struct state_value){.kind = STATE_TABLE, .as.slot = lua_gettop(L)});
}

/* Notes the key for script_maps_pack(), if a state machine function has got hold of the table on top of the stack. */
static void touch(lua_State *L, int map, int key)
{
  struct script *s = script_of(L);
  if (s->fsm_callback == NULL || !lua_istable(L, -1)) {
    return;
  }
  if (s->maps.touched_ref == 0) {
    lua_createtable(L, 0, 1);
    s->maps.touched_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->maps.touched_ref);
  lua_pushvalue(L, map);
  if (lua_rawget(L, -2) == LUA_TNIL) {
    lua_pop(L, 1);
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, map);
    lua_pushvalue(L, -2);
    lua_rawset(L, -4);
  }
  lua_pushvalue(L, key);
  lua_pushboolean(L, 1);
  lua_rawset(L, -3);
  lua_pop(L, 2);
}

void script_maps_pack(struct script *s, lua_State *L)
{
  if (s->maps.touched_ref == 0) {
    return;
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->maps.touched_ref);
  int touched = lua_gettop(L);
  int map = touched + 1;
  int keys = touched + 2;
  int key = touched + 3;
  for (lua_pushnil(L); lua_next(L, touched) != 0; lua_settop(L, map)) {
    for (lua_pushnil(L); lua_next(L, keys) != 0; lua_settop(L, key)) {
      struct state_value value = find(L, map, key);
      if (value.kind == STATE_OTHER) {
        script_map_push_reference(L, map, value.as.slot);
        store_packed(L, map, key);
      }
    }
  }
  lua_pop(L, 1);
  luaL_unref(L, LUA_REGISTRYINDEX, s->maps.touched_ref);
  s->maps.touched_ref = 0;
}

/* Replaces the text on top of the stack by its table. */
static void unpack(lua_State *L, int map, int key)
{
  struct script *s = script_of(L);
  struct state_error error;
  struct slice text;
  text.ptr = lua_tolstring(L, -1, &text.len);
  if (state_decode(s, L, text, &error) != 0) {
    luaL_error(L, "stack overflow"); /* the text itself is valid */
  }
  lua_remove(L, -2);
  if (s->fsm_callback != NULL) {
    store_unpacked(L, map, key);
  }
}

/* ---- reading ---- */

/* Pushes a key or a value of a record; of a packed table, its text. */
static void push(lua_State *L, int map, struct state_value v)
{
  switch (v.kind) {
  case STATE_NIL:
    lua_pushnil(L);
    break;
  case STATE_BOOLEAN:
    lua_pushboolean(L, v.as.boolean);
    break;
  case STATE_NULL:
    lua_pushlightuserdata(L, NULL);
    break;
  case STATE_INTEGER:
    lua_pushinteger(L, v.as.integer);
    break;
  case STATE_FLOAT:
    lua_pushnumber(L, v.as.real);
    break;
  case STATE_OTHER:
    script_map_push_reference(L, map, v.as.slot);
    break;
  default:
    lua_pushlstring(L, v.as.string.ptr, v.as.string.len);
  }
}

void script_map_get(lua_State *L, int map)
{
  int key = lua_gettop(L);
  struct state_value value = find(L, map, key);
  push(L, map, value);
  if (value.kind == STATE_TABLE) {
    unpack(L, map, key);
  }
  touch(L, map, key);
}

/* The bytes of a bound; empty for nil. */
static struct slice bound(lua_State *L, int index)
{
  const struct buf *record = begin_record(L, index);
  if (record == NULL && !lua_isnil(L, index)) {
    luaL_error(L, "map:range: %s", wrong_key);
  }
  return record != NULL ? buf_slice(record) : SLICE("");
}

bool script_map_next(lua_State *L, int map, int from, bool inclusive, int to)
{
  const struct script_map *m = lua_touserdata(L, map);
  struct btree_record record;
  bool found = btree_seek(&m->tree, bound(L, from), inclusive, &record);
  struct slice end = bound(L, to);
  if (!found || (end.len > 0 && btree_compare(record.key, end) >= 0)) {
    return false;
  }
  push(L, map, map_record_read_key(record.key));
  script_map_get(L, map);
  return true;
}

/* ---- writing ---- */

static bool is_key(lua_State *L, int key)
{
  return lua_type(L, key) == LUA_TSTRING ? lua_rawlen(L, key) <= KEY_BYTES_MAX : begin_record(L, key) != NULL;
}

void script_map_set(lua_State *L, int map)
{
  struct script_map *m = lua_touserdata(L, map);
  int key = lua_gettop(L) - 1;
  if (!is_key(L, key)) {
    luaL_error(L, "vortex.map: %s", lua_isnil(L, key) ? "the key is nil" : wrong_key);
  }
  m->writes++;
  store_unpacked(L, map, key);
  touch(L, map, key);
  lua_pop(L, 2);
  report_memory(L);
}

const char *script_map_append(lua_State *L, int map)
{
  const struct script_map *m = lua_touserdata(L, map);
  int key = lua_gettop(L) - 1;
  if (!is_key(L, key)) {
    return wrong_key;
  }
  struct slice bytes = bound(L, key);
  struct btree_record later;
  if (map_record_read_key(bytes).kind == STATE_INTEGER && !lua_isinteger(L, key)) {
    return "a key that is an integral float";
  }
  if (btree_seek(&m->tree, bytes, true, &later)) {
    return "a key that is out of order";
  }
  if (lua_isnil(L, -1)) {
    return "a key whose value is nil";
  }
  if (script_of(L)->fsm_callback == NULL || !store_packed(L, map, key)) {
    store_unpacked(L, map, key);
  }
  lua_pop(L, 2);
  report_memory(L);
  return NULL;
}
