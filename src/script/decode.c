/* JSON text to Lua values. The scanner has accepted the text, so nothing is checked here. Elements are collected on the stack in
 * batches, so that most tables are created with their final size. */
#include "script/codec.h"
#include "script/internal.h"
#include "json/inline.h"
#include "json/read.h"
#include "json/scan.h"

#define BATCH      32 /* values collected on the stack before they go into a table */
#define NAME_BYTES 16 /* longest name in the cache */

struct decoder {
  struct script *script;
  lua_State *L;
  const char *end;
  int replaced; /* number of unpaired surrogates */
};

static inline const char *value(struct decoder *d, const char *at);

static inline const char *skip_space(const char *at)
{
  while ((unsigned char)*at <= ' ') { /* in accepted text, a token follows */
    at++;
  }
  return at;
}

/* Pushes a string; `at` is behind the opening quote. */
static const char *string(struct decoder *d, const char *at)
{
  bool plain;
  const char *end = json_string_end_within(at, d->end, &plain);
  if (plain) {
    lua_pushlstring(d->L, at, (size_t)(end - at));
    return end + 1;
  }
  struct buf *text = &d->script->text;
  buf_clear(text);
  int replaced = json_read_string(slice_of(at, (size_t)(end - at)), text);
  lua_pushlstring(d->L, text->data, text->len);
  d->replaced += replaced;
  return end + 1;
}

/* Pushes a name that is not in the cache. One that ends with a digit is mostly data, and stays out. */
static void learn_name(lua_State *L, struct codec_name *known, struct slice text)
{
  const char *bytes = lua_pushlstring(L, text.ptr, text.len);
  if (text.len > NAME_BYTES || json_is_digit(text.ptr[text.len - 1])) {
    return;
  }
  lua_pushvalue(L, -1);
  if (known->len == 0) {
    known->ref = luaL_ref(L, LUA_REGISTRYINDEX);
  } else {
    lua_rawseti(L, LUA_REGISTRYINDEX, known->ref);
  }
  known->bytes = bytes;
  known->len = (unsigned)text.len;
}

/* As string(), by way of the cache. Sets one bit in *mark, the same for equal names; all bits if the name is not plain. */
static JSON_INLINE const char *name(struct decoder *d, const char *at, uint64_t *mark)
{
  const char *end = json_plain_end(at, d->end);
  size_t len = (size_t)(end - at);
  if (*end != '"' || len == 0) {
    *mark = UINT64_MAX;
    return string(d, at);
  }
  /* These factors spread the names of Maelstrom's workloads well. */
  size_t place = (len * 13 + (size_t)at[0] * 3 + (size_t)at[1] * 3 + (size_t)end[-1]) % CODEC_NAMES;
  struct codec_name *known = &d->script->names[place];
  *mark = UINT64_C(1) << place;
  if (slice_equal(slice_of(known->bytes, known->len), slice_of(at, len))) {
    lua_rawgeti(d->L, LUA_REGISTRYINDEX, known->ref);
  } else {
    learn_name(d->L, known, slice_of(at, len));
  }
  return end + 1;
}

static const char *number(struct decoder *d, const char *at)
{
  uint64_t small;
  const char *p = json_read_digits(at + (*at == '-'), d->end, &small);
  bool whole = *p != '.' && *p != 'e' && *p != 'E';
  if (whole && p - at <= 18) { /* 18 digits cannot overflow int64 */
    lua_pushinteger(d->L, *at == '-' ? -(lua_Integer)small : (lua_Integer)small);
    return p;
  }
  while ((*p >= '0' && *p <= '9') || *p == '.' || *p == 'e' || *p == 'E' || *p == '+' || *p == '-') {
    p++;
  }
  int64_t integer;
  double real;
  if (json_read_number(slice_of(at, (size_t)(p - at)), &integer, &real) == JSON_INTEGER) {
    lua_pushinteger(d->L, integer);
  } else {
    lua_pushnumber(d->L, real);
  }
  return p;
}

/* Moves the `n` values above slot `base` into the table there, as elements first, first + 1, …. Creates the table if `first` is 1. */
static void flush_elements(lua_State *L, int base, int first, int n, bool last)
{
  if (first == 1) {
    lua_createtable(L, last ? n : 2 * n, 0);
    lua_replace(L, base);
    for (; n > 0; n--) { /* the table has room for them, so the order does not matter */
      lua_rawseti(L, base, n);
    }
    return;
  }
  for (int i = 0; i < n; i++) {
    lua_pushvalue(L, base + 1 + i);
    lua_rawseti(L, base, first + i);
  }
  lua_settop(L, base);
}

static const char *array(struct decoder *d, const char *at)
{
  lua_State *L = d->L;
  luaL_checkstack(L, BATCH + 8, "JSON");
  lua_pushnil(L);
  int base = lua_gettop(L);
  int first = 1;
  int n = 0;
  at = skip_space(at);
  while (*at != ']') {
    if (n == BATCH) {
      flush_elements(L, base, first, n, false);
      first += n;
      n = 0;
    }
    at = skip_space(value(d, at));
    n++;
    if (*at == ',') {
      at = skip_space(at + 1);
    }
  }
  if (n > 0 || first == 1) {
    flush_elements(L, base, first, n, true);
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, d->script->array_mt_ref);
  lua_setmetatable(L, base);
  return at + 1;
}

/* Moves `n` keys and values into the table at `base`. `distinct`: no two of the keys are equal. */
static void flush_members(lua_State *L, int base, bool first, int n, bool distinct)
{
  if (first) {
    lua_createtable(L, 0, n);
    lua_replace(L, base);
  }
  if (distinct) {
    for (; n > 0; n--) {
      lua_rawset(L, base);
    }
    return;
  }
  for (int i = 0; i < n; i++) { /* in order, so that the last of duplicate keys counts */
    lua_pushvalue(L, base + 1 + 2 * i);
    lua_pushvalue(L, base + 2 + 2 * i);
    lua_rawset(L, base);
  }
  lua_settop(L, base);
}

static const char *object(struct decoder *d, const char *at)
{
  lua_State *L = d->L;
  luaL_checkstack(L, 2 * BATCH + 8, "JSON");
  lua_pushnil(L);
  int base = lua_gettop(L);
  bool first = true;
  uint64_t marks = 0;    /* of the keys so far */
  uint64_t repeated = 0; /* marks of several keys */
  int n = 0;
  at = skip_space(at);
  while (*at != '}') {
    if (n == BATCH) {
      flush_members(L, base, first, n, repeated == 0);
      first = false;
      n = 0;
    }
    uint64_t mark;
    const char *key = at;
    at = name(d, at + 1, &mark);
    repeated |= marks & mark;
    marks |= mark;
    bool is_type = slice_equal(slice_of(key, (size_t)(at - key)), SLICE("\"type\""));
    at = skip_space(skip_space(at) + 1);
    at = skip_space(is_type && *at == '"' ? name(d, at + 1, &mark) : value(d, at));
    n++;
    if (*at == ',') {
      at = skip_space(at + 1);
    }
  }
  if (n > 0 || first) {
    flush_members(L, base, first, n, repeated == 0);
  }
  return at + 1;
}

static JSON_INLINE const char *value(struct decoder *d, const char *at)
{
  switch (*at) {
  case '{':
    return object(d, at + 1);
  case '[':
    return array(d, at + 1);
  case '"':
    return string(d, at + 1);
  case 't':
    lua_pushboolean(d->L, 1);
    return at + 4;
  case 'f':
    lua_pushboolean(d->L, 0);
    return at + 5;
  case 'n':
    lua_pushlightuserdata(d->L, NULL);
    return at + 4;
  default:
    return number(d, at);
  }
}

void codec_decode(struct script *s, lua_State *L, struct slice text)
{
  struct decoder d = {.script = s, .L = L, .end = text.ptr + text.len};
  luaL_checkstack(L, 8, "JSON");
  value(&d, skip_space(text.ptr));
  if (d.replaced > 0 && s->node != NULL && node_may_warn(s->node)) {
    node_log(s->node, LOG_WARN, "replaced %d unpaired surrogate(s) in strings by U+FFFD", d.replaced);
  }
}
