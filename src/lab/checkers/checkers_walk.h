/* Iterates over the events of a Lua history, and maps its values to the small numbers that the checkers use (internal to the bindings).
 *
 * All memory belongs to a userdata, because each step may raise a Lua error. */
#ifndef VORTEX_LAB_CHECKERS_CHECKERS_WALK_H
#define VORTEX_LAB_CHECKERS_CHECKERS_WALK_H

#include <lua.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/map.h"
#include "check/counter.h"
#include "check/kafka.h"
#include "check/linear.h"
#include "check/set_full.h"
#include "check/txn.h"

enum checkers_type {
  CHECKERS_INVOKE,
  CHECKERS_OK,
  CHECKERS_FAIL,
  CHECKERS_INFO,
};

/* Stack slots of a function that iterates over a history. */
enum checkers_slot {
  CHECKERS_HISTORY = 1,
  CHECKERS_OPTIONS,
  CHECKERS_WALK,
  CHECKERS_EVENT,   /* the current event */
  CHECKERS_IDS,     /* value -> number */
  CHECKERS_TEXTS,   /* JSON text -> number, for floats and tables */
  CHECKERS_VALUES,  /* number + 1 -> value */
  CHECKERS_PROCESS, /* names of fields, from here on */
  CHECKERS_TYPE,
  CHECKERS_F,
  CHECKERS_VALUE,
  CHECKERS_TIME,
  CHECKERS_INDEX,
  CHECKERS_FINAL,
  CHECKERS_TOP = CHECKERS_FINAL,
};

/* Data of an operation between its invocation and completion, for the checkers of sets, counters and logs. */
struct checkers_pending {
  size_t place;   /* of its invocation */
  int64_t time;   /* of its invocation */
  int64_t number; /* number of the element, delta of an add, or result of a read */
  int64_t process;
  int64_t index; /* of its completion */
  bool is_final;
  bool is_open_add;
  bool is_final_read;
  bool is_open;
};

struct checkers_walk {
  lua_State *L;
  size_t place;      /* position of the current event, from 1 */
  size_t length;     /* of the history */
  bool skips_values; /* the checker needs none of them from checkers_next */
  int64_t process;
  enum checkers_type type;
  size_t op;       /* the operation of the event, numbered by invocation from 0 */
  size_t op_count; /* invocations so far */

  struct map open;     /* process -> op + 1 */
  uint32_t *small_ids; /* by small integer: its number plus one; 0 = none yet */
  size_t small_cap;
  uint32_t id_count;
  struct buf text;

  /* Data of the individual checkers; freed with the walk. */
  struct checkers_pending *pending; /* by op */
  size_t pending_cap;
  struct linear_op *ops;
  size_t ops_cap;
  struct linear_result linear;
  struct map steps;     /* state and operation -> next state, for models in Lua */
  bool has_own_numbers; /* Lua has numbered the keys and states: push the numbers themselves */
  uint32_t *elements;
  size_t elements_cap;
  struct set_full set;
  struct set_full_result set_result;
  struct checkers_rank *ranks;
  struct counter counter;
  struct kafka kafka;
  struct checkers_key *keys;
  size_t keys_cap;
  struct txn *txns;
  size_t txns_cap;
  struct txn_op *txn_ops;
  size_t txn_ops_cap;
  struct txn_result txn_result;
};

/* Prepares the stack of a function called with (history, options). Missing options become an empty table. Raises an error if an argument is
 * not a table. */
struct checkers_walk *checkers_begin(lua_State *L);

/* Frees the memory of the walk at once; otherwise the garbage collector does. */
void checkers_end(struct checkers_walk *w);

/* Advances to the next event of a client. Returns false at the end. Raises an error if the event is malformed, is a completion without an
 * invocation, or an invocation by a process whose operation is still open. */
bool checkers_next(struct checkers_walk *w);

/* f of the current event. Valid until the next event. Raises an error if it is not a string. */
const char *checkers_f(struct checkers_walk *w);

/* Pushes a field of the current event. */
void checkers_push(struct checkers_walk *w, enum checkers_slot name);

/* An integer field of the current event. Raises an error if it is not an integer. */
int64_t checkers_integer(struct checkers_walk *w, enum checkers_slot name);

/* The same, or `fallback` if the field is nil. */
int64_t checkers_integer_or(struct checkers_walk *w, enum checkers_slot name, int64_t fallback);

/* Data of the current event's operation. At the invocation, all zeroes except place and process. */
struct checkers_pending *checkers_pending_of(struct checkers_walk *w);

/* The number of the value at `index`; equal values have equal numbers, and nil equals null. Raises an error if the value has no JSON form.
 */
uint32_t checkers_intern(struct checkers_walk *w, int index);

/* Pushes the value with this number. */
void checkers_push_value(struct checkers_walk *w, uint64_t id);

/* Describes the value on top of the stack for a message: a scalar by its text, others by type. May push values, so call it only before an
 * error. */
const char *checkers_text(struct checkers_walk *w);

/* Raises the error "history[17]: …" for the current event. `format` is that of lua_pushfstring. */
#if defined(__GNUC__)
__attribute__((noreturn))
#endif
void checkers_fail(struct checkers_walk *w, const char *format, ...);

/* Sets field `name` of the table on top of the stack to quantiles: {["0"] = …, ["0.5"] = …, …}. Sorts `numbers`. Sets nothing if count is
 * 0. */
void checkers_set_quantiles(lua_State *L, const char *name, int64_t *numbers, size_t count);

/* Functions of the module that are in other files. */
int checkers_cas_register(lua_State *L);
int checkers_is_mismatch(lua_State *L);
int checkers_search(lua_State *L);
int checkers_freeze(lua_State *L);
int checkers_thaw(lua_State *L);
int checkers_set_full(lua_State *L);
int checkers_kafka(lua_State *L);
int checkers_transactions(lua_State *L);

/* Shared by both linearizability checks: read the option `budget`, whose default grows from `base` with the history, and push w->linear as
 * a table. */
uint64_t checkers_budget(lua_State *L, size_t base, size_t op_count);
void checkers_push_linear(struct checkers_walk *w, bool is_keyed, size_t op_count);

#endif
