/* Encodes states (state_codec.h).
 *
 * Nothing here allocates Lua memory except the stack, which does not start the collector. So no finaliser can change a table while it is
 * encoded, borrowed strings stay valid, and nothing is raised. */
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "script/internal.h"
#include "script/map_record.h"
#include "script/state_codec.h"
#include "json/write.h"

#define STACK_STEP 32 /* stack slots reserved at a time */

/* A member of a table whose key is not one of the elements 1..n. */
struct item {
  struct state_value key;
  struct state_value value; /* for a table, its stack slot */
};

struct writer {
  struct script *script;
  lua_State *L;
  struct buf *out;
  struct state_error *error;
  struct map seen;    /* addresses of all visited tables */
  const void *target; /* stop at this table, to find its path; NULL = none */
  const void *twice;  /* the table that is reachable twice, or NULL */
  struct item *items; /* members of the tables that are being written, outermost first */
  size_t item_count;
  size_t item_cap;
  int depth;
  const void *open[STATE_DEPTH_MAX]; /* the tables that are being written, outermost first */
};

static int value(struct writer *w, const struct state_value *v);

/* ---- errors ---- */

static int fail(struct writer *w, const char *reason)
{
  snprintf(w->error->text, sizeof w->error->text, ": %s", reason);
  return -1;
}

/* Prepends a step to the error's path while the recursion returns. If the path gets too long, its far end is cut off. */
static int prepend(struct writer *w, const char *step)
{
  struct state_error longer;
  int len = snprintf(longer.text, sizeof longer.text, "%s%s", step, w->error->text);
  if (len >= (int)sizeof longer.text) {
    memcpy(longer.text + sizeof longer.text - 4, "...", 4);
  }
  *w->error = longer;
  return -1;
}

static bool is_identifier(struct slice s)
{
  for (size_t i = 0; i < s.len; i++) {
    char c = s.ptr[i];
    if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (i > 0 && c >= '0' && c <= '9'))) {
      return false;
    }
  }
  return s.len > 0;
}

static int in_key(struct writer *w, const struct state_value *key)
{
  struct buf text = {0};
  char step[80];
  if (key->kind == STATE_STRING && is_identifier(key->as.string)) {
    buf_append_slice(&text, key->as.string);
    snprintf(step, sizeof step, ".%.*s", (int)(text.len < 60 ? text.len : 60), text.data);
  } else {
    state_write(key, &text);
    for (size_t i = 0; i < text.len; i++) { /* the path appears in messages, so it must be plain text */
      text.data[i] = (unsigned char)text.data[i] < 0x20 || (unsigned char)text.data[i] >= 0x7F ? '?' : text.data[i];
    }
    snprintf(step, sizeof step, "[%.*s]", (int)(text.len < 60 ? text.len : 60), text.data);
  }
  buf_free(&text);
  return prepend(w, step);
}

static int in_element(struct writer *w, lua_Integer i)
{
  return in_key(w, &(struct state_value){.kind = STATE_INTEGER, .as.integer = i});
}

static int other(struct writer *w, int index)
{
  switch (lua_type(w->L, index)) {
  case LUA_TFUNCTION:
    return fail(w, "a function cannot be kept");
  case LUA_TTHREAD:
    return fail(w, "a coroutine cannot be kept");
  default:
    return fail(w, "a userdata cannot be kept");
  }
}

/* ---- scalars ---- */

void state_read_value(lua_State *L, int index, struct state_value *out)
{
  switch (lua_type(L, index)) {
  case LUA_TNIL:
    out->kind = STATE_NIL;
    return;
  case LUA_TBOOLEAN:
    out->kind = STATE_BOOLEAN;
    out->as.boolean = lua_toboolean(L, index);
    return;
  case LUA_TNUMBER:
    out->kind = lua_isinteger(L, index) ? STATE_INTEGER : STATE_FLOAT;
    if (out->kind == STATE_INTEGER) {
      out->as.integer = lua_tointegerx(L, index, NULL);
    } else {
      out->as.real = lua_tonumberx(L, index, NULL);
    }
    return;
  case LUA_TSTRING:
    out->kind = STATE_STRING;
    out->as.string.ptr = lua_tolstring(L, index, &out->as.string.len);
    return;
  case LUA_TTABLE:
    out->kind = STATE_TABLE;
    break;
  case LUA_TLIGHTUSERDATA:
    out->kind = lua_touserdata(L, index) == NULL ? STATE_NULL : STATE_OTHER;
    break;
  default:
    out->kind = STATE_OTHER;
  }
  out->as.slot = index;
}

int state_compare(const struct state_value *a, const struct state_value *b)
{
  if (a->kind != b->kind) {
    return a->kind < b->kind ? -1 : 1;
  }
  switch (a->kind) {
  case STATE_BOOLEAN:
    return a->as.boolean - b->as.boolean;
  case STATE_INTEGER:
    return a->as.integer < b->as.integer ? -1 : a->as.integer > b->as.integer;
  case STATE_FLOAT:
    return a->as.real < b->as.real ? -1 : a->as.real > b->as.real;
  case STATE_STRING: {
    size_t shorter = a->as.string.len < b->as.string.len ? a->as.string.len : b->as.string.len;
    int order = memcmp(a->as.string.ptr, b->as.string.ptr, shorter);
    return order != 0 ? order : a->as.string.len < b->as.string.len ? -1 : a->as.string.len > b->as.string.len;
  }
  default:
    return 0;
  }
}

static void write_float(lua_Number real, struct buf *out)
{
  size_t begin = out->len;
  uint64_t bits;
  memcpy(&bits, &real, sizeof bits);
  if (real != real) {
    buf_printf(out, "nan:%016llx", (unsigned long long)bits);
  } else if (real == 0 && bits != 0) {
    buf_append_str(out, "-0.0");
  } else if (json_write_double(out, real) != 0) {
    buf_append_str(out, real > 0 ? "inf" : "-inf");
  } else {
    for (size_t i = begin; i < out->len; i++) {
      if (out->data[i] == '.' || out->data[i] == 'e' || out->data[i] == 'E') {
        return;
      }
    }
    buf_append_str(out, ".0");
  }
}

static void write_bytes(struct slice bytes, struct buf *out)
{
  buf_append_char(out, '\'');
  for (size_t i = 0; i < bytes.len; i++) {
    unsigned char c = (unsigned char)bytes.ptr[i];
    if (c < 0x20 || c >= 0x7F || c == '\'' || c == '\\') {
      buf_printf(out, "\\x%02x", c);
    } else {
      buf_append_char(out, (char)c);
    }
  }
  buf_append_char(out, '\'');
}

void state_write(const struct state_value *v, struct buf *out)
{
  switch (v->kind) {
  case STATE_NIL:
    buf_append_str(out, "nil");
    return;
  case STATE_BOOLEAN:
    buf_append_str(out, v->as.boolean ? "true" : "false");
    return;
  case STATE_NULL:
    buf_append_str(out, "null");
    return;
  case STATE_INTEGER:
    json_write_integer(out, v->as.integer);
    return;
  case STATE_FLOAT:
    write_float(v->as.real, out);
    return;
  case STATE_STRING:
    if (json_write_string(out, v->as.string) != 0) {
      write_bytes(v->as.string, out);
    }
    return;
  default:
    assert(!"a value that is no table");
  }
}

/* ---- tables ---- */

static void separate(struct writer *w, size_t begin)
{
  if (w->out->len > begin) {
    buf_append_char(w->out, ',');
  }
}

/* Writes the value on top of the stack as element i. */
static int element(struct writer *w, lua_Integer i, size_t begin)
{
  struct state_value v;
  separate(w, begin);
  state_read_value(w->L, lua_gettop(w->L), &v);
  return value(w, &v) == 0 ? 0 : in_element(w, i);
}

/* Writes the rest of the elements 1..n by index. *n of them have been written. */
static int more_elements(struct writer *w, int index, lua_Integer *n, size_t begin)
{
  lua_State *L = w->L;
  while (lua_rawgeti(L, index, *n + 1) != LUA_TNIL) {
    ++*n;
    if (element(w, *n, begin) != 0) {
      return -1;
    }
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  return 0;
}

/* Adds the key and value on top of the stack to the items. Leaves the key on top for lua_next; a table remains on the stack below it. */
static int add_item(struct writer *w)
{
  lua_State *L = w->L;
  int top = lua_gettop(L);
  if (w->item_count % (STACK_STEP / 2) == 0 && !lua_checkstack(L, STACK_STEP)) {
    return fail(w, "too many tables in one table for the Lua stack");
  }
  w->items = memory_grow(w->items, &w->item_cap, w->item_count + 1, sizeof *w->items);
  struct item *item = &w->items[w->item_count++];
  state_read_value(L, top - 1, &item->key);
  state_read_value(L, top, &item->value);
  if (item->key.kind >= STATE_TABLE) {
    return fail(w, item->key.kind == STATE_TABLE ? "a table as a key: it would be another table after a restore"
                                                 : "a key that is a function, a coroutine or a userdata");
  }
  if (item->value.kind == STATE_OTHER && script_map_of(L, top) == NULL) {
    other(w, top);
    return in_key(w, &item->key);
  }
  if (item->value.kind >= STATE_TABLE) {
    lua_insert(L, top - 1);
    item->value.as.slot = top - 1;
  } else {
    lua_pop(L, 1);
  }
  return 0;
}

/* Writes the elements and collects the items. */
static int walk(struct writer *w, int index, size_t begin)
{
  lua_State *L = w->L;
  lua_Integer n = 0;
  bool in_order = true; /* all keys so far were 1, 2, 3 … */
  lua_pushnil(L);
  while (lua_next(L, index) != 0) {
    lua_Integer key = lua_isinteger(L, -2) ? lua_tointegerx(L, -2, NULL) : 0;
    if (in_order && key == n + 1) {
      n++;
      if (element(w, n, begin) != 0) {
        return -1;
      }
      lua_pop(L, 1);
      continue;
    }
    if (in_order && more_elements(w, index, &n, begin) != 0) {
      return -1;
    }
    in_order = false;
    if (key >= 1 && key <= n) {
      lua_pop(L, 1);
    } else if (add_item(w) != 0) {
      return -1;
    }
  }
  return 0;
}

static int compare(const void *a, const void *b)
{
  return state_compare(&((const struct item *)a)->key, &((const struct item *)b)->key);
}

static int content(struct writer *w, int index)
{
  size_t first = w->item_count;
  size_t begin = w->out->len;
  if (walk(w, index, begin) != 0) {
    return -1;
  }
  size_t end = w->item_count;
  if (end - first > 1) {
    qsort(w->items + first, end - first, sizeof *w->items, compare);
  }
  for (size_t i = first; i < end; i++) {
    struct item item = w->items[i]; /* a copy: the array may move when it grows */
    separate(w, begin);
    state_write(&item.key, w->out);
    buf_append_char(w->out, ':');
    if (value(w, &item.value) != 0) {
      return in_key(w, &item.key);
    }
  }
  w->item_count = first;
  return 0;
}

struct map_walk {
  struct writer *writer;
  int index;
  size_t begin;
};

static int map_member(void *arg, struct btree_record record)
{
  const struct map_walk *walk = arg;
  struct writer *w = walk->writer;
  struct state_value key = map_record_read_key(record.key);
  struct state_value v = map_record_read_value(record.value);
  separate(w, walk->begin);
  state_write(&key, w->out);
  buf_append_char(w->out, ':');
  if (v.kind == STATE_TABLE) {
    buf_append_slice(w->out, v.as.string);
  } else if (v.kind == STATE_OTHER) {
    script_map_push_reference(w->L, walk->index, v.as.slot);
    state_read_value(w->L, lua_gettop(w->L), &v);
    if (value(w, &v) != 0) {
      return in_key(w, &key);
    }
    lua_pop(w->L, 1);
  } else {
    state_write(&v, w->out);
  }
  return 0;
}

/* The opening text of the table at `index`: "{", "[" or "object{"; NULL if it has another metatable. */
static const char *opening(struct writer *w, int index)
{
  if (!lua_getmetatable(w->L, index)) {
    return "{";
  }
  const void *mt = lua_topointer(w->L, -1);
  lua_pop(w->L, 1);
  return mt == w->script->array_mt ? "[" : mt == w->script->object_mt ? "object{" : NULL;
}

/* Fails for a table that was visited before. */
static int seen_before(struct writer *w, const void *table)
{
  for (int i = 0; i < w->depth; i++) {
    if (w->open[i] == table) {
      return fail(w, "a table that contains itself");
    }
  }
  w->twice = table;
  return fail(w, "a table that is part of the state already");
}

/* Writes a table, or a map if `map` is not NULL. */
static int table(struct writer *w, int index, const struct script_map *map)
{
  lua_State *L = w->L;
  const void *address = lua_topointer(L, index);
  if (address == w->target) {
    w->error->text[0] = '\0';
    return -1;
  }
  if (w->depth + (map != NULL ? MAP_PACKED_DEPTH : 0) >= STATE_DEPTH_MAX) {
    return fail(w, "nested deeper than 200 levels");
  }
  if (!lua_checkstack(L, STACK_STEP)) {
    return fail(w, "too large for the Lua stack");
  }
  const char *begin = map != NULL ? "map{" : opening(w, index);
  if (begin == NULL) {
    return fail(w, "a table with a metatable cannot be kept (of a vortex.set, keep what its array() gives)");
  }
  if (map_put(&w->seen, (uint64_t)(uintptr_t)address, w) != NULL) {
    return seen_before(w, address);
  }
  int top = lua_gettop(L);
  buf_append_str(w->out, begin);
  w->open[w->depth++] = address;
  int result = map != NULL ? btree_each(&map->tree, map_member, &(struct map_walk){w, index, w->out->len}) : content(w, index);
  w->depth--;
  lua_settop(L, top);
  buf_append_char(w->out, *begin == '[' ? ']' : '}');
  return result;
}

static int value(struct writer *w, const struct state_value *v)
{
  if (v->kind == STATE_TABLE) {
    return table(w, v->as.slot, NULL);
  }
  if (v->kind == STATE_OTHER) {
    const struct script_map *map = script_map_of(w->L, v->as.slot);
    return map != NULL ? table(w, v->as.slot, map) : other(w, v->as.slot);
  }
  state_write(v, w->out);
  return 0;
}

static int run(struct writer *w, int index)
{
  struct state_value v;
  int top = lua_gettop(w->L);
  state_read_value(w->L, index, &v);
  int result = value(w, &v);
  lua_settop(w->L, top);
  map_free(&w->seen);
  free(w->items);
  return result;
}

/* Adds to the error the path on which the table was first reached. */
static void add_first_path(struct writer *w, int index, const char *name)
{
  struct buf dropped = {0};
  struct state_error where;
  struct writer again = {.script = w->script, .L = w->L, .out = &dropped, .error = &where, .target = w->twice};
  run(&again, index);
  buf_free(&dropped);
  size_t len = strlen(w->error->text);
  snprintf(w->error->text + len, sizeof w->error->text - len, ", as %s%s (a copy can be kept)", name, where.text);
}

int state_encode(struct script *s, lua_State *L, int index, const char *name, struct buf *out, struct state_error *error)
{
  struct writer w = {.script = s, .L = L, .out = out, .error = error};
  index = lua_absindex(L, index);
  int result = run(&w, index);
  if (result != 0) {
    prepend(&w, name);
    if (w.twice != NULL) {
      add_first_path(&w, index, name);
    }
  }
  return result;
}
