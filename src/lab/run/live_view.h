/* Prints the events of nodes and services to stderr during the run (--node n1), one line each: messages received, sent and lost, log
 * entries, starts and kills, and all faults.
 *
 *            ms  n1
 *       876.167  <- c2    enqueue #1              queue="0-0" item=1
 *       889.410  -> c2    enqueue_ok re #1
 *       900.000  ** kill
 *
 * Raft messages are omitted unless requested (--node n2:raft): there are too many. With several names (--node n1,seq-kv; "all" is
 * every node), each line has the name behind the time. */
#ifndef VORTEX_LAB_RUN_LIVE_VIEW_H
#define VORTEX_LAB_RUN_LIVE_VIEW_H

#include "base/buf.h"
#include "base/map.h"
#include "lab/scenario/config.h"
#include "sim/sim.h"

struct live_view {
  struct dict shown; /* name -> its struct detail */
  bool several;
  bool color;
  struct buf scratch;
  struct buf head; /* time and mark; may contain color codes */
  struct buf line;
};

/* Enables the view if the configuration names nodes. Returns 0, or -1 with a message if one does not exist. */
int live_view_open(struct live_view *v, const struct lab_config *config, struct buf *why);
void live_view_close(struct live_view *v);

/* Prints the fate of a message if its sender or receiver is shown. `at_ns` is the time to print. */
void live_view_message(struct live_view *v, uint64_t at_ns, enum sim_fate fate, struct slice from, struct slice to, struct slice line,
                       const char *why);

/* Prints an event or a log entry if `who` is shown, or "nemesis". `kind` is that of recorder_event, or a log level. */
void live_view_event(struct live_view *v, uint64_t at_ns, const char *kind, const char *who, struct slice what);

#endif
