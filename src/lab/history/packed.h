/* A history in little memory: about 40 bytes an event, where a Lua table takes 400. For Lua it is a read-only sequence; `history[i]` makes
 * a new table each time. `history(i)` leaves out the value, which may be long. */
#ifndef VORTEX_LAB_HISTORY_PACKED_H
#define VORTEX_LAB_HISTORY_PACKED_H

#include <lua.h>
#include <stdint.h>

#include "base/buf.h"

/* What is needed to put events in order. The other members are in `bytes`. */
struct packed_event {
  int64_t time;
  int64_t process;  /* negative = of no known client */
  uint64_t at : 56; /* offset in `bytes` */
  bool is_invocation : 1;
  unsigned rank : 2; /* among events of the same time (lab/history/time_order.c) */
};

struct packed {
  struct packed_event *events;
  size_t count;
  size_t cap;
  struct buf bytes;
  int word_count;
  bool keeps_indices; /* otherwise the index of an event is its position, from 0 */
};

/* Pushes an empty history, a userdata. `array_mt` is the stack index of the metatable for arrays. */
struct packed *packed_new(lua_State *L, int array_mt);

/* Pops a table, as the parsers of JSON and EDN make them, and appends it to the history at stack index `history`. */
void packed_append(lua_State *L, int history, struct packed_event event);

#endif
