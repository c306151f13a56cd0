/* Reads stored histories in three formats:
 *   EDN         history.edn of Jepsen: one vector of maps, or a sequence of maps
 *   Jepsen log  jepsen.log or history.txt; only lines with an operation are read (lab/history/log_line.h)
 *   JSON        a sequence of objects, or one array of objects
 *
 * A history is a sequence of events (lab/history/packed.h), each a table:
 *   index    integer; the 0-based position, unless all events have ascending ones
 *   time     integer, ns; by default that of the previous event. As long as no event has a time: HISTORY_STEP_NS after the previous one
 *   process  integer, 0 or more, or "nemesis"
 *   type     "invoke", "ok", "fail" or "info"
 *   f        string
 *   value    any; the light userdata NULL for nil, null or a missing value
 *   error    any; absent for nil, null or a missing error
 *   final    true or absent; in EDN also :final?
 * Other members are copied. Arrays have the metatable of the codec (script/codec.h). An integer beyond 64 bits is a string of its digits
 * and "N". */
#ifndef VORTEX_LAB_HISTORY_HISTORY_H
#define VORTEX_LAB_HISTORY_HISTORY_H

#include <lua.h>
#include <stdio.h>

#include "base/buf.h"
#include "lab/history/time_order.h"

#define HISTORY_STEP_NS 1000000 /* between events that have no time */

enum history_format {
  HISTORY_EDN,
  HISTORY_LOG,
  HISTORY_JSON,
};

struct history_file {
  FILE *file;            /* borrowed */
  const char *name;      /* for messages. Its extension (.edn, .json, .jsonl) determines the format; otherwise the first bytes do. */
  bool has_transactions; /* `process` may be missing, and `f` is "txn" by default */
  size_t chunk_bytes;    /* read at a time, at least 4; 0 = a default */

  enum history_format format; /* these two are results */
  enum time_order order;
};

/* Reads a file and pushes the history. L must belong to a script. Returns 0, or -1 with "NAME:LINE:COLUMN: reason" appended to *message and
 * nothing pushed: the file is unreadable, is malformed, or has no operation (but an empty EDN or JSON array is an empty history). */
int history_read(lua_State *L, struct history_file *file, struct buf *message);

#endif
