/* Binding for the transaction checker (check/txn.h). Reads the history twice: first the outcomes, because they determine whether the
 * operations are taken from the invocation or from the completion. */
#include <lauxlib.h>
#include <string.h>

#include "base/memory.h"
#include "lab/checkers/checkers_walk.h"
#include "lab/history/field.h"

/* ---- the history ---- */

static enum txn_data read_data(lua_State *L)
{
  static const char *const names[] = {"lists", "registers", NULL};
  lua_getfield(L, CHECKERS_OPTIONS, "data");
  const char *given = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  for (int i = 0; names[i] != NULL; i++) {
    if (strcmp(given, names[i]) == 0) {
      lua_pop(L, 1);
      return (enum txn_data)i;
    }
  }
  return (enum txn_data)luaL_error(L, "data must be \"lists\" or \"registers\", not %s", luaL_tolstring(L, -1, NULL));
}

static unsigned read_inferences(lua_State *L)
{
  lua_getfield(L, CHECKERS_OPTIONS, "atomic");
  lua_getfield(L, CHECKERS_OPTIONS, "thorough");
  unsigned inferences = (lua_toboolean(L, -2) ? TXN_ATOMIC : 0u) | (lua_toboolean(L, -1) ? TXN_THOROUGH : 0u);
  lua_pop(L, 2);
  return inferences;
}

/* Reads the outcome of each transaction, and the positions of its events. */
static void read_outcomes(struct checkers_walk *w)
{
  w->skips_values = true;
  while (checkers_next(w)) {
    w->txns = memory_grow(w->txns, &w->txns_cap, w->op_count, sizeof *w->txns);
    struct txn *txn = &w->txns[w->op];
    if (w->type == CHECKERS_INVOKE) {
      *txn = (struct txn){.process = w->process, .outcome = TXN_UNKNOWN, .invoke = (uint32_t)w->place};
    } else if (w->type == CHECKERS_OK) {
      txn->outcome = TXN_OK;
      txn->complete = (uint32_t)w->place;
    } else if (w->type == CHECKERS_FAIL) {
      txn->outcome = TXN_FAILED;
    }
  }
}

struct parts {
  struct checkers_walk *w;
  enum txn_data data;
  size_t op_count;
  size_t element_count;
};

static void add_element(struct parts *p, int index)
{
  p->w->elements = memory_grow(p->w->elements, &p->w->elements_cap, p->element_count + 1, sizeof *p->w->elements);
  p->w->elements[p->element_count] = checkers_intern(p->w, index);
  p->element_count++;
}

/* Adds the value on top of the stack as the result of a read. */
static void add_seen(struct parts *p)
{
  lua_State *L = p->w->L;
  if (field_is_null(L, -1)) {
    return;
  }
  if (p->data == TXN_REGISTERS) {
    add_element(p, -1);
    return;
  }
  if (!lua_istable(L, -1)) {
    checkers_fail(p->w, "a read saw %s, not a list", checkers_text(p->w));
  }
  size_t len = lua_rawlen(L, -1);
  for (size_t i = 1; i <= len; i++) {
    lua_rawgeti(L, -1, (lua_Integer)i);
    add_element(p, -1);
    lua_pop(L, 1);
  }
}

/* Adds the operation on top of the stack: [f, key, value]. */
static void add_op(struct parts *p, uint32_t number, enum txn_outcome outcome)
{
  struct checkers_walk *w = p->w;
  lua_State *L = w->L;
  const char *write = p->data == TXN_LISTS ? "append" : "w";
  if (!lua_istable(L, -1)) {
    checkers_fail(w, "an operation of the transaction is %s, not an array", checkers_text(w));
  }
  const char *f = lua_rawgeti(L, -1, 1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
  bool is_write = strcmp(f, write) == 0;
  if (!is_write && strcmp(f, "r") != 0) {
    checkers_fail(w, "an operation of the transaction is %s, not \"r\" or \"%s\"", checkers_text(w), write);
  }
  w->txn_ops = memory_grow(w->txn_ops, &w->txn_ops_cap, p->op_count + 1, sizeof *w->txn_ops);
  lua_rawgeti(L, -2, 2);
  uint32_t key = checkers_intern(w, -1);
  lua_rawgeti(L, -3, 3);
  size_t at = p->element_count;
  if (is_write) {
    if (field_is_null(L, -1) && p->data == TXN_REGISTERS) {
      checkers_fail(w, "null is written to a register, which is what one holds that was never written");
    }
    add_element(p, -1);
  } else if (outcome == TXN_OK) {
    add_seen(p);
  }
  w->txn_ops[p->op_count++] =
      (struct txn_op){.txn = number, .key = key, .at = (uint32_t)at, .len = (uint32_t)(p->element_count - at), .is_write = is_write};
  lua_pop(L, 3);
}

/* Reads the operations: of a successful transaction from its completion, which has the results of reads, otherwise from its invocation. */
static void read_ops(struct parts *p)
{
  struct checkers_walk *w = p->w;
  lua_State *L = w->L;
  for (size_t i = 0; i < w->op_count; i++) {
    struct txn *txn = &w->txns[i];
    txn->first_op = (uint32_t)p->op_count;
    w->place = txn->outcome == TXN_OK ? txn->complete : txn->invoke;
    lua_geti(L, CHECKERS_HISTORY, (lua_Integer)w->place);
    lua_replace(L, CHECKERS_EVENT);
    checkers_push(w, CHECKERS_VALUE);
    if (!lua_istable(L, -1)) {
      checkers_fail(w, "value is %s, not a transaction", checkers_text(w));
    }
    size_t len = lua_rawlen(L, -1);
    for (size_t n = 1; n <= len; n++) {
      lua_rawgeti(L, -1, (lua_Integer)n);
      add_op(p, (uint32_t)i, txn->outcome);
      lua_pop(L, 1);
    }
    lua_pop(L, 1);
  }
}

/* ---- the result ---- */

/* Sets a field to the index of an operation in its transaction, from 1. */
static void set_op(struct checkers_walk *w, const char *name, uint32_t op)
{
  if (op != TXN_NONE) {
    field_set_integer(w->L, name, (lua_Integer)op - w->txns[w->txn_ops[op].txn].first_op + 1);
  }
}

static void push_finding(struct checkers_walk *w, enum txn_anomaly anomaly)
{
  static const char *const kinds[] = {
      [GRAPH_WW] = "ww", [GRAPH_WR] = "wr", [GRAPH_RW] = "rw", [GRAPH_PROCESS] = "process", [GRAPH_REALTIME] = "realtime"};
  lua_State *L = w->L;
  const struct txn_finding *f = &w->txn_result.findings[anomaly];
  lua_createtable(L, 0, 4);
  lua_pushstring(L, txn_anomaly_name(anomaly));
  lua_setfield(L, -2, "name");
  field_set_integer(L, "cases", (lua_Integer)f->cases);
  lua_pushboolean(L, txn_is_cycle(anomaly));
  lua_setfield(L, -2, "is_cycle");
  lua_createtable(L, (int)f->witness_count, 0);
  for (size_t i = 0; i < f->witness_count; i++) {
    const struct txn_witness *witness = &f->witnesses[i];
    lua_createtable(L, 0, 5);
    field_set_integer(L, "txn", w->txns[witness->txn].invoke);
    set_op(w, "op", witness->op);
    set_op(w, "next_op", witness->next_op);
    if (txn_is_cycle(anomaly)) {
      lua_pushstring(L, kinds[witness->kind]);
      lua_setfield(L, -2, "kind");
      lua_pushboolean(L, witness->is_unseen);
      lua_setfield(L, -2, "unseen");
    }
    if (witness->is_inferred) {
      lua_pushboolean(L, true);
      lua_setfield(L, -2, "inferred");
    }
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_setfield(L, -2, "witnesses");
}

int checkers_transactions(lua_State *L)
{
  struct checkers_walk *w = checkers_begin(L);
  struct parts p = {.w = w, .data = read_data(L)};
  read_outcomes(w);
  read_ops(&p);
  if (p.op_count >= TXN_NONE || p.element_count >= TXN_NONE || 3 * w->op_count + 2 * p.op_count >= GRAPH_NODES_MAX) {
    return luaL_error(L, "the history is too long");
  }
  txn_check(&(struct txn_history){.txns = w->txns,
                                  .ops = w->txn_ops,
                                  .elements = w->elements,
                                  .txn_count = (uint32_t)w->op_count,
                                  .op_count = (uint32_t)p.op_count,
                                  .id_count = w->id_count,
                                  .inferences = read_inferences(L),
                                  .length = (uint32_t)w->length + 1},
            p.data, &w->txn_result);
  uint32_t repeated = w->txn_result.repeated_op;
  if (repeated != TXN_NONE) {
    w->place = w->txns[w->txn_ops[repeated].txn].invoke;
    checkers_push_value(w, w->elements[w->txn_ops[repeated].at]);
    const char *value = lua_pushstring(L, checkers_text(w));
    checkers_push_value(w, w->txn_ops[repeated].key);
    checkers_fail(w, "%s is written to key %s for the second time: who read it cannot be known", value, checkers_text(w));
  }
  lua_newtable(L);
  lua_Integer count = 0;
  for (int anomaly = 0; anomaly < TXN_ANOMALY_COUNT; anomaly++) {
    if (w->txn_result.findings[anomaly].cases > 0) {
      push_finding(w, (enum txn_anomaly)anomaly);
      lua_rawseti(L, -2, ++count);
    }
  }
  checkers_end(w);
  return 1;
}
