/* JSON text to Lua values. The scanner has accepted the text, so nothing is checked here. Elements are collected on the stack in
 * batches, so that most tables are created with their final size. */
#include "base/mix.h"
#include "script/codec.h"
#include "script/internal.h"
#include "json/inline.h"
#include "json/read.h"
#include "json/scan.h"

#define BATCH       32   /* values collected on the stack before they go into a table */
#define FEW         6    /* values that get stack at first: a new coroutine has so much, and growing it takes long */
#define NAME_BYTES  16   /* longest name in the cache */
#define NAME_PLACES 4    /* in which a name may be */
#define NAME_MISSES 1024 /* until the cache is emptied */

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

static __attribute__((noinline)) const char *any_string(struct decoder *d, const char *at)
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

/* Pushes a string; `at` is behind the opening quote. */
static JSON_INLINE const char *string(struct decoder *d, const char *at)
{
  const char *end = json_plain_end(at, d->end);
  if (*end != '"') {
    return any_string(d, at);
  }
  lua_pushlstring(d->L, at, (size_t)(end - at));
  return end + 1;
}

static void forget_names(struct script *s, lua_State *L)
{
  s->name_misses = 0;
  s->name_resets++;
  for (size_t i = 0; i < CODEC_NAMES; i++) {
    if (s->names[i].len > 0) {
      s->names[i].len = 0;
      luaL_unref(L, LUA_REGISTRYINDEX, s->names[i].ref);
    }
  }
}

/* Pushes a name, and gives it the free place. One that ends with a digit is mostly data, and stays out. */
static __attribute__((noinline)) void learn_name(lua_State *L, struct codec_name *place, struct slice text, uint64_t head, uint64_t tail)
{
  lua_pushlstring(L, text.ptr, text.len); /* may run a finaliser that decodes */
  if (json_is_digit(text.ptr[text.len - 1])) {
    return;
  }
  if (place->len == 0) {
    lua_pushvalue(L, -1);
    int ref = luaL_ref(L, LUA_REGISTRYINDEX);
    *place = (struct codec_name){head, tail, (unsigned)text.len, ref};
  } else if (++script_of(L)->name_misses == NAME_MISSES) {
    forget_names(script_of(L), L);
  }
}

/* As string(), by way of the cache. *mark has one bit for the name's place, or all bits if it had none. */
static JSON_INLINE const char *name(struct decoder *d, const char *at, uint64_t *mark)
{
  const char *end = json_plain_end(at, d->end);
  size_t len = (size_t)(end - at);
  *mark = UINT64_MAX;
  if (*end != '"' || len == 0 || len > NAME_BYTES) {
    return any_string(d, at);
  }
  uint64_t head = len < 8 ? mix_short_word(at, len) : json_load_word(at);
  uint64_t tail = len < 8 ? 0 : json_load_word(end - 8);
  size_t first = (size_t)((head + tail) * UINT64_C(0x9e3779b97f4a7c15) >> 58);
  for (size_t i = first;; i++) {
    struct codec_name *place = &d->script->names[i % CODEC_NAMES];
    if (place->head == head && place->tail == tail && place->len == len) {
      lua_rawgeti(d->L, LUA_REGISTRYINDEX, place->ref);
      *mark = UINT64_C(1) << i % CODEC_NAMES;
      return end + 1;
    }
    if (place->len == 0 || i + 1 == first + NAME_PLACES) {
      learn_name(d->L, place, slice_of(at, len), head, tail);
      return end + 1;
    }
  }
}

static __attribute__((noinline)) const char *any_number(struct decoder *d, const char *at)
{
  const char *p = at;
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

static JSON_INLINE const char *number(struct decoder *d, const char *at)
{
  uint64_t natural;
  const char *p = json_read_digits(at, d->end, &natural);
  if (p == at || p - at > 18 || *p == '.' || (*p | 0x20) == 'e') { /* 18 digits cannot overflow int64 */
    return any_number(d, at);
  }
  lua_pushinteger(d->L, (lua_Integer)natural);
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
  luaL_checkstack(L, FEW + 8, "JSON");
  lua_pushnil(L);
  int base = lua_gettop(L);
  int first = 1;
  int n = 0;
  at = skip_space(at);
  while (*at != ']') {
    if (n == FEW) {
      luaL_checkstack(L, BATCH + 8, "JSON");
    } else if (n == BATCH) {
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
  luaL_checkstack(L, 2 * FEW + 8, "JSON");
  lua_pushnil(L);
  int base = lua_gettop(L);
  bool first = true;
  uint64_t marks = 0;                       /* of the keys so far */
  uint64_t repeated = 0;                    /* marks of several keys */
  unsigned resets = d->script->name_resets; /* after another one, a key may have another mark */
  int n = 0;
  at = skip_space(at);
  while (*at != '}') {
    if (n == FEW) {
      luaL_checkstack(L, 2 * BATCH + 8, "JSON");
    } else if (n == BATCH) {
      flush_members(L, base, first, n, repeated == 0 && resets == d->script->name_resets);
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
    flush_members(L, base, first, n, repeated == 0 && resets == d->script->name_resets);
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
  if (text.ptr[0] == '{') {
    object(&d, text.ptr + 1);
  } else {
    luaL_checkstack(L, 8, "JSON");
    value(&d, skip_space(text.ptr));
  }
  if (d.replaced > 0 && s->node != NULL && node_may_warn(s->node)) {
    node_log(s->node, LOG_WARN, "replaced %d unpaired surrogate(s) in strings by U+FFFD", d.replaced);
  }
}
