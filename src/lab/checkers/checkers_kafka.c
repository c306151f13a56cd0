/* Binding for the checker of message logs (check/kafka.h). The value of an operation is a list of
 *
 *   ["send", key, message] or, when the offset is known, ["send", key, [offset, message]]
 *   ["poll", { key = [[offset, message], …] }]
 *
 * and the value of an assign or subscribe is the list of its keys. Keys are strings or integers; an integer equals its decimal string. */
#include <lauxlib.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/memory.h"
#include "lab/checkers/checkers_walk.h"
#include "lab/history/field.h"

#define NS_PER_MS 1000000

/* A key of a poll. `text` belongs to the Lua table. */
struct checkers_key {
  const char *text; /* NULL = an integer */
  size_t len;
  lua_Integer integer;
};

static int compare_keys(const void *a, const void *b)
{
  const struct checkers_key *x = a;
  const struct checkers_key *y = b;
  if (x->text == NULL || y->text == NULL) {
    return x->text != NULL ? 1 : y->text != NULL ? -1 : (x->integer > y->integer) - (x->integer < y->integer);
  }
  return strcmp(x->text, y->text);
}

/* Pops a key and returns its number. */
static uint32_t pop_key(struct checkers_walk *w)
{
  lua_State *L = w->L;
  if (lua_isinteger(L, -1)) {
    luaL_tolstring(L, -1, NULL);
    lua_remove(L, -2);
  } else if (lua_type(L, -1) != LUA_TSTRING) {
    checkers_fail(w, "a key is %s, neither a string nor an integer", checkers_text(w));
  }
  uint32_t key = checkers_intern(w, -1);
  lua_pop(L, 1);
  return key;
}

/* Pops an offset; nil and null give KAFKA_NO_OFFSET. */
static int64_t pop_offset(struct checkers_walk *w)
{
  lua_State *L = w->L;
  int is_integer = 0;
  lua_Integer offset = lua_type(L, -1) == LUA_TNUMBER ? lua_tointegerx(L, -1, &is_integer) : 0;
  if (!is_integer && !lua_isnil(L, -1) && !lua_islightuserdata(L, -1)) {
    checkers_fail(w, "an offset is %s, not an integer", checkers_text(w));
  }
  lua_pop(L, 1);
  return is_integer ? offset : KAFKA_NO_OFFSET;
}

/* Pops a list of keys and calls `tell` for each. */
static void read_keys(struct checkers_walk *w, void (*tell)(struct kafka *k, uint32_t key))
{
  lua_State *L = w->L;
  if (!lua_istable(L, -1)) {
    checkers_fail(w, "the keys are %s, not a list", checkers_text(w));
  }
  lua_Integer count = (lua_Integer)lua_rawlen(L, -1);
  for (lua_Integer i = 1; i <= count; i++) {
    lua_rawgeti(L, -1, i);
    tell(&w->kafka, pop_key(w));
  }
  lua_pop(L, 1);
}

/* Reads the pair of offset and message on top of the stack, without popping it. Returns false if it is no pair. */
static bool read_pair(struct checkers_walk *w, int64_t *offset, uint32_t *value)
{
  lua_State *L = w->L;
  if (!lua_istable(L, -1) || lua_rawlen(L, -1) != 2) {
    return false;
  }
  lua_rawgeti(L, -1, 1);
  *offset = pop_offset(w);
  lua_rawgeti(L, -1, 2);
  *value = checkers_intern(w, -1);
  lua_pop(L, 1);
  return true;
}

/* Reads the send on top of the stack. */
static void read_send(struct checkers_walk *w)
{
  lua_State *L = w->L;
  lua_rawgeti(L, -1, 2);
  uint32_t key = pop_key(w);
  int64_t offset = KAFKA_NO_OFFSET;
  uint32_t value;
  lua_rawgeti(L, -1, 3);
  if (!read_pair(w, &offset, &value)) {
    value = checkers_intern(w, -1);
  }
  lua_pop(L, 1);
  kafka_add_sent(&w->kafka, key, value, offset);
}

/* Pops the list of messages polled from a key. */
static void read_polled(struct checkers_walk *w, uint32_t key)
{
  lua_State *L = w->L;
  lua_Integer count = lua_istable(L, -1) ? (lua_Integer)lua_rawlen(L, -1) : 0;
  for (lua_Integer i = 1; i <= count; i++) {
    int64_t offset;
    uint32_t value;
    lua_rawgeti(L, -1, i);
    if (!read_pair(w, &offset, &value)) {
      checkers_fail(w, "polled is %s, not an offset and a message", checkers_text(w));
    }
    lua_pop(L, 1);
    kafka_add_polled(&w->kafka, key, value, offset);
  }
  lua_pop(L, 1);
}

/* Reads the poll on top of the stack. Sorts its keys, because the order of lua_next may differ between runs. */
static void read_poll(struct checkers_walk *w)
{
  lua_State *L = w->L;
  kafka_mark_poll(&w->kafka);
  if (lua_rawgeti(L, -1, 2) == LUA_TTABLE) {
    size_t count = 0;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
      w->keys = memory_grow(w->keys, &w->keys_cap, count + 1, sizeof *w->keys);
      struct checkers_key *key = &w->keys[count++];
      *key = (struct checkers_key){0};
      if (lua_type(L, -2) == LUA_TSTRING) {
        key->text = lua_tolstring(L, -2, &key->len);
      } else {
        key->integer = lua_tointeger(L, -2);
      }
    }
    if (count > 1) {
      qsort(w->keys, count, sizeof *w->keys, compare_keys);
    }
    for (size_t i = 0; i < count; i++) {
      if (w->keys[i].text != NULL) {
        lua_pushlstring(L, w->keys[i].text, w->keys[i].len);
      } else {
        lua_pushinteger(L, w->keys[i].integer);
      }
      lua_pushvalue(L, -1);
      uint32_t key = pop_key(w);
      lua_rawget(L, -2);
      read_polled(w, key);
    }
  }
  lua_pop(L, 1);
}

/* Pops the value of an operation: its sends and polls. */
static void read_steps(struct checkers_walk *w)
{
  lua_State *L = w->L;
  if (!lua_istable(L, -1)) {
    checkers_fail(w, "value is %s, not a list of sends and polls", checkers_text(w));
  }
  lua_Integer count = (lua_Integer)lua_rawlen(L, -1);
  for (lua_Integer i = 1; i <= count; i++) {
    if (lua_rawgeti(L, -1, i) == LUA_TTABLE) {
      lua_rawgeti(L, -1, 1);
      const char *f = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
      bool is_send = strcmp(f, "send") == 0;
      if (!is_send && strcmp(f, "poll") != 0) {
        checkers_fail(w, "a step is %s, neither send nor poll", checkers_text(w));
      }
      lua_pop(L, 1);
      (is_send ? read_send : read_poll)(w);
    }
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
}

/* Whether the current event has a definite error (base/error.h): the operation did not happen. */
static bool is_refused(struct checkers_walk *w)
{
  lua_State *L = w->L;
  bool refused = false;
  lua_getfield(L, CHECKERS_EVENT, "error");
  if (lua_istable(L, -1)) {
    lua_rawgeti(L, -1, 1);
    int error = lua_type(L, -1) == LUA_TSTRING ? error_from_name(lua_tostring(L, -1)) : 0;
    refused = error != 0 && error_is_definite(error);
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  return refused;
}

/* Adds the operation that the current event completes. */
static void read_operation(struct checkers_walk *w, const char *f, enum kafka_outcome outcome, const struct checkers_pending *p,
                           size_t completed)
{
  lua_State *L = w->L;
  bool assigns = strcmp(f, "assign") == 0 || strcmp(f, "subscribe") == 0;
  if (!assigns && strcmp(f, "send") != 0 && strcmp(f, "poll") != 0 && strcmp(f, "txn") != 0) {
    return;
  }
  kafka_add_op(&w->kafka, w->process, outcome, p->place, completed);
  kafka_times(&w->kafka, p->time, checkers_integer_or(w, CHECKERS_TIME, 0));
  checkers_push(w, CHECKERS_VALUE);
  if (assigns) {
    kafka_mark_assign(&w->kafka);
    read_keys(w, kafka_add_assigned);
    return;
  }
  lua_getfield(L, CHECKERS_EVENT, "rebalance-log");
  lua_Integer count = lua_istable(L, -1) ? (lua_Integer)lua_rawlen(L, -1) : 0;
  for (lua_Integer i = 1; i <= count; i++) {
    if (lua_rawgeti(L, -1, i) == LUA_TTABLE) {
      lua_getfield(L, -1, "keys");
      read_keys(w, kafka_add_rebalanced);
    }
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  read_steps(w);
}

static void read_history(struct checkers_walk *w)
{
  static const enum kafka_outcome outcomes[] = {[CHECKERS_OK] = KAFKA_OK, [CHECKERS_FAIL] = KAFKA_FAIL, [CHECKERS_INFO] = KAFKA_INFO};
  while (checkers_next(w)) {
    const char *f = checkers_f(w);
    struct checkers_pending *p = checkers_pending_of(w);
    p->is_open = w->type == CHECKERS_INVOKE;
    if (p->is_open) {
      p->time = checkers_integer_or(w, CHECKERS_TIME, 0);
    } else {
      enum kafka_outcome outcome = outcomes[w->type];
      read_operation(w, f, outcome == KAFKA_INFO && is_refused(w) ? KAFKA_REFUSED : outcome, p, w->place);
    }
  }
  /* Operations that never completed are indeterminate. They take their value from the invocation. */
  for (size_t i = 0; i < w->op_count; i++) {
    if (w->pending[i].is_open) {
      w->place = w->pending[i].place;
      w->process = w->pending[i].process;
      lua_geti(w->L, CHECKERS_HISTORY, (lua_Integer)w->place);
      lua_replace(w->L, CHECKERS_EVENT);
      read_operation(w, checkers_f(w), KAFKA_INFO, &w->pending[i], w->length + 1 + i);
    }
  }
}

/* ---- the result ---- */

static void set_value(struct checkers_walk *w, const char *name, uint32_t value)
{
  if (value != KAFKA_NONE) {
    checkers_push_value(w, value);
    lua_setfield(w->L, -2, name);
  }
}

static void set_offset(lua_State *L, const char *name, int64_t offset)
{
  if (offset != KAFKA_NO_OFFSET) {
    field_set_integer(L, name, offset);
  }
}

/* Sets a field to the position of an operation's invocation in the history. */
static void set_operation(struct checkers_walk *w, const char *name, uint32_t op)
{
  if (op != KAFKA_NONE) {
    field_set_integer(w->L, name, (lua_Integer)kafka_invoked(&w->kafka, op));
  }
}

static void push_case(struct checkers_walk *w, const struct kafka_case *c)
{
  lua_State *L = w->L;
  lua_createtable(L, 0, 8);
  set_value(w, "key", c->key);
  set_value(w, "value", c->value);
  set_value(w, "other", c->other);
  set_offset(L, "offset", c->offset);
  set_offset(L, "other_offset", c->other_offset);
  set_operation(w, "op", c->op);
  set_operation(w, "other_op", c->other_op);
  field_set_integer(L, "size", c->size);
}

/* Sets field `cycle` of the first case to the operations of the cycle. The list of cases is on top of the stack. */
static void set_cycle(struct checkers_walk *w)
{
  lua_State *L = w->L;
  lua_rawgeti(L, -1, 1);
  lua_createtable(L, (int)w->kafka.cycle_len, 0);
  for (size_t i = 0; i < w->kafka.cycle_len; i++) {
    lua_pushinteger(L, (lua_Integer)kafka_invoked(&w->kafka, w->kafka.cycle[i]));
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_setfield(L, -2, "cycle");
  lua_pop(L, 1);
}

int checkers_kafka(lua_State *L)
{
  lua_settop(L, 1);
  struct checkers_walk *w = checkers_begin(L);
  read_history(w);
  kafka_check(&w->kafka);
  lua_newtable(L);
  lua_Integer kinds = 0;
  for (int a = 0; a < KAFKA_ANOMALIES; a++) {
    const struct kafka_finding *f = &w->kafka.found[a];
    if (f->count == 0) {
      continue;
    }
    lua_createtable(L, 0, 3);
    lua_pushstring(L, kafka_anomaly_name((enum kafka_anomaly)a));
    lua_setfield(L, -2, "kind");
    field_set_integer(L, "count", (lua_Integer)f->count);
    lua_createtable(L, (int)f->len, 0);
    for (size_t i = 0; i < f->len; i++) {
      push_case(w, &f->cases[i]);
      lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    if (a == KAFKA_CYCLE || a == KAFKA_TIME_CYCLE) {
      set_cycle(w);
    }
    lua_setfield(L, -2, "cases");
    lua_rawseti(L, -2, ++kinds);
  }
  for (size_t i = 0; i < w->kafka.lag_count; i++) {
    w->kafka.lags_ns[i] /= NS_PER_MS;
  }
  lua_createtable(L, 0, 1);
  checkers_set_quantiles(L, "lags", w->kafka.lags_ns, w->kafka.lag_count);
  lua_getfield(L, -1, "lags");
  lua_remove(L, -2);
  checkers_end(w);
  return 2;
}
