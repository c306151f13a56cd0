/* A value is packed as a tag and what that needs. The first short strings of a history, which are the names of members, types and
 * functions, become *words* with a tag of their own: they take one byte, and need no hashing when they are unpacked. */
#include "lab/history/packed.h"

#include <lauxlib.h>

#include "base/memory.h"
#include "lab/history/field.h"

enum tag {
  TAG_NULL,
  TAG_FALSE,
  TAG_TRUE,
  TAG_INTEGER, /* a varint */
  TAG_FLOAT,
  TAG_STRING, /* its length, its bytes */
  TAG_ARRAY,  /* its length, its elements */
  TAG_MAP,    /* keys and values, TAG_END */
  TAG_END,
  TAG_WORD, /* and all above: the word with the number tag - TAG_END */
};

enum {
  WORD_MAX_BYTES = 40,
  EVENT_MEMBERS = 8,
};

/* Upvalues of the metamethods. WORDS is also the user value of the userdata. */
enum {
  WORDS = 1, /* number -> string, and string -> number */
  ARRAY_MT,
};

/* ---- packing ---- */

static void put(struct buf *out, enum tag tag, uint64_t n)
{
  buf_append_char(out, (char)tag);
  for (; n >= 0x80; n >>= 7) {
    buf_append_char(out, (char)(n | 0x80));
  }
  buf_append_char(out, (char)n);
}

static void pack_string(lua_State *L, struct packed *p, int words, int index)
{
  lua_pushvalue(L, index);
  lua_rawget(L, words);
  lua_Integer word = lua_tointeger(L, -1);
  lua_pop(L, 1);
  if (word == 0 && TAG_WORD + p->word_count <= UINT8_MAX && lua_rawlen(L, index) <= WORD_MAX_BYTES) {
    word = ++p->word_count;
    lua_pushvalue(L, index);
    lua_rawseti(L, words, word);
    lua_pushvalue(L, index);
    lua_pushinteger(L, word);
    lua_rawset(L, words);
  }
  if (word != 0) {
    buf_append_char(&p->bytes, (char)(TAG_END + word));
  } else {
    put(&p->bytes, TAG_STRING, lua_rawlen(L, index));
    buf_append(&p->bytes, lua_tostring(L, index), lua_rawlen(L, index));
  }
}

static void pack(lua_State *L, struct packed *p, int words, int index);

static void pack_table(lua_State *L, struct packed *p, int words, int index)
{
  luaL_checkstack(L, 6, "history");
  int top = lua_gettop(L);
  if (lua_getmetatable(L, index)) {
    size_t len = lua_rawlen(L, index);
    put(&p->bytes, TAG_ARRAY, len);
    for (size_t i = 1; i <= len; i++) {
      lua_pop(L, 1);
      lua_rawgeti(L, index, (lua_Integer)i);
      pack(L, p, words, top + 1);
    }
    lua_pop(L, 1);
    return;
  }
  buf_append_char(&p->bytes, TAG_MAP);
  for (lua_pushnil(L); lua_next(L, index); lua_pop(L, 1)) {
    pack(L, p, words, top + 1);
    pack(L, p, words, top + 2);
  }
  buf_append_char(&p->bytes, TAG_END);
}

static void pack(lua_State *L, struct packed *p, int words, int index)
{
  int type = lua_type(L, index);
  if (type == LUA_TSTRING) {
    pack_string(L, p, words, index);
  } else if (type == LUA_TTABLE) {
    pack_table(L, p, words, index);
  } else if (lua_isinteger(L, index)) {
    put(&p->bytes, TAG_INTEGER, (uint64_t)lua_tointeger(L, index));
  } else if (type == LUA_TNUMBER) {
    lua_Number real = lua_tonumber(L, index);
    buf_append_char(&p->bytes, TAG_FLOAT);
    buf_append(&p->bytes, &real, sizeof real);
  } else {
    buf_append_char(&p->bytes, (char)(type != LUA_TBOOLEAN ? TAG_NULL : lua_toboolean(L, index) ? TAG_TRUE : TAG_FALSE));
  }
}

void packed_append(lua_State *L, int history, struct packed_event event)
{
  struct packed *p = lua_touserdata(L, history);
  int table = lua_gettop(L);
  event.at = p->bytes.len & ((UINT64_C(1) << 56) - 1);
  p->events = memory_grow(p->events, &p->cap, p->count + 1, sizeof *p->events);
  p->events[p->count++] = event;
  lua_getiuservalue(L, history, WORDS);
  lua_getfield(L, table, "value"); /* goes behind the other members; null if there is none */
  lua_pushnil(L);
  lua_setfield(L, table, "value");
  pack_table(L, p, table + 1, table);
  pack(L, p, table + 1, table + 2);
  lua_pop(L, 3);
}

/* ---- unpacking, within the metamethods ---- */

static uint64_t take(const unsigned char **at)
{
  uint64_t n = 0;
  for (int shift = 0;; shift += 7) {
    uint64_t byte = *(*at)++;
    n |= (byte & 0x7f) << shift;
    if (byte < 0x80) {
      return n;
    }
  }
}

/* Pushes the value at `at`, and returns its end. A map gets room for `members`. */
static const unsigned char *unpack(lua_State *L, const unsigned char *at, int members)
{
  int tag = *at++;
  if (tag >= TAG_WORD) {
    lua_rawgeti(L, lua_upvalueindex(WORDS), tag - TAG_END);
  } else if (tag == TAG_INTEGER) {
    lua_pushinteger(L, (lua_Integer)take(&at));
  } else if (tag == TAG_ARRAY) {
    int len = (int)take(&at);
    luaL_checkstack(L, 4, "history");
    lua_createtable(L, len, 0);
    for (int i = 1; i <= len; i++) {
      at = unpack(L, at, 0);
      lua_rawseti(L, -2, i);
    }
    lua_pushvalue(L, lua_upvalueindex(ARRAY_MT));
    lua_setmetatable(L, -2);
  } else if (tag == TAG_MAP) {
    luaL_checkstack(L, 4, "history");
    for (lua_createtable(L, 0, members); *at != TAG_END; lua_rawset(L, -3)) {
      at = unpack(L, unpack(L, at, 0), 0);
    }
    at++;
  } else if (tag == TAG_STRING) {
    size_t len = take(&at);
    lua_pushlstring(L, (const char *)at, len);
    at += len;
  } else if (tag == TAG_FLOAT) {
    lua_Number real;
    memcpy(&real, at, sizeof real);
    lua_pushnumber(L, real);
    at += sizeof real;
  } else if (tag == TAG_NULL) {
    lua_pushlightuserdata(L, NULL);
  } else {
    lua_pushboolean(L, tag == TAG_TRUE);
  }
  return at;
}

static int push_event(lua_State *L, bool with_value)
{
  const struct packed *p = lua_touserdata(L, 1);
  lua_Integer position = lua_tointeger(L, 2);
  if (position < 1 || (size_t)position > p->count) {
    return 0;
  }
  const struct packed_event *event = &p->events[position - 1];
  const unsigned char *value = unpack(L, (const unsigned char *)p->bytes.data + event->at, EVENT_MEMBERS);
  if (with_value) {
    unpack(L, value, 0);
    lua_setfield(L, -2, "value");
  }
  field_set_integer(L, "time", event->time);
  if (!p->keeps_indices) {
    field_set_integer(L, "index", position - 1);
  }
  return 1;
}

static int l_index(lua_State *L)
{
  return push_event(L, true);
}

static int l_call(lua_State *L)
{
  return push_event(L, false);
}

static int l_len(lua_State *L)
{
  lua_pushinteger(L, (lua_Integer)((const struct packed *)lua_touserdata(L, 1))->count);
  return 1;
}

static int l_gc(lua_State *L)
{
  struct packed *p = lua_touserdata(L, 1);
  free(p->events);
  buf_free(&p->bytes);
  *p = (struct packed){0};
  return 0;
}

struct packed *packed_new(lua_State *L, int array_mt)
{
  static const luaL_Reg methods[] = {{"__index", l_index}, {"__call", l_call}, {"__len", l_len}, {"__gc", l_gc}, {NULL, NULL}};
  struct packed *p = lua_newuserdatauv(L, sizeof *p, 1);
  *p = (struct packed){0};
  lua_newtable(L); /* the metatable */
  lua_newtable(L);
  lua_pushvalue(L, -1);
  lua_setiuservalue(L, -4, WORDS);
  lua_pushvalue(L, array_mt);
  luaL_setfuncs(L, methods, 2);
  lua_setmetatable(L, -2);
  return p;
}
