/* Observes a run: collects refused lines and logged errors for the verdict. On request it also fills the journal, and writes logs and
 * messages to stderr or to the files of a folder (--keep):
 *
 *   messages.jsonl     the fates of all messages, one object per line
 *   events.jsonl       starts, kills, pauses, clock changes, faults, stale answers of services and log entries
 *   node-logs/nK.log   the log of each node
 */
#ifndef VORTEX_LAB_RUN_RECORDER_H
#define VORTEX_LAB_RUN_RECORDER_H

#include <stdio.h>

#include "base/buf.h"
#include "lab/run/journal.h"
#include "lab/run/live_view.h"
#include "lab/scenario/config.h"
#include "sim/sim.h"

#define RECORDER_REFUSED_MAX 8

/* A line that Maelstrom would reject. Its sender sends nothing from then on. */
struct recorder_refused {
  uint64_t at_ns;
  struct buf from;
  struct buf line; /* truncated */
  const char *why;
};

struct recorder {
  const struct lab_config *config;
  struct sim *sim;
  uint64_t start_ns; /* printed times are relative to this */
  struct sim_observer observer;

  /* Optional callbacks; NULL = none. */
  void (*fault)(void *arg, bool begins, const char *what);
  void (*error)(void *arg, unsigned node); /* called after recording a log entry of level error */
  void *arg;

  struct recorder_refused refused[RECORDER_REFUSED_MAX];
  size_t refused_count;
  uint64_t errors;        /* log entries of level error */
  struct buf first_error; /* first error of all nodes, with name and time */
  struct buf *node_error; /* by node: its first error, with the time */
  unsigned full_node;     /* one that has run out of memory, or SIM_NO_NODE */
  struct live_view live_view;
  struct journal *journal; /* owned; NULL = not requested */
  FILE *messages;          /* this and the following: NULL = no --keep */
  FILE *events;
  FILE **logs; /* by node */
  struct buf line;
};

/* Opens the files. Then create the simulation with r->observer, and pass it to recorder_attach. Returns 0, or -1 with a message. */
int recorder_open(struct recorder *r, const struct lab_config *config, struct buf *why);
void recorder_attach(struct recorder *r, struct sim *sim);

/* Records an event that the simulation itself does not report. */
void recorder_event(struct recorder *r, const char *kind, const char *who, struct slice what);

/* Creates a file in the --keep folder. Returns it owned, or NULL with a message. */
FILE *recorder_create(const struct lab_config *c, const char *name, struct buf *why);

void recorder_close(struct recorder *r);

#endif
