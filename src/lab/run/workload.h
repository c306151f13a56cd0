/* The workload of a run, in a Lua state of its own (arena 0). It generates the operations, records the history and determines the verdict
 * (lua/vortex/lab/trial.lua and lua/vortex/workload).
 *
 * A Lua error here means that the test is broken, not the cluster. The first error is stored, and all later calls do nothing. */
#ifndef VORTEX_LAB_RUN_WORKLOAD_H
#define VORTEX_LAB_RUN_WORKLOAD_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/slice.h"
#include "lab/run/trial.h"
#include "lab/scenario/config.h"
#include "lab/scenario/scenario.h"

struct lab_pictures;
struct script_cache;
struct script_mistake;
struct workload;

/* Functions of the run that the workload calls. */
struct workload_hooks {
  void *self;
  /* Sends a request. `members` are those of the JSON body, without braces and msg_id; borrowed. `operation` is the index of the invocation
   * in the history. */
  void (*request)(void *self, unsigned client, struct slice members, uint64_t operation);
  void (*leave)(void *self, unsigned client);             /* replaces the client by a new one */
  uint64_t (*now)(void *self);                            /* ns since the start of the load */
  uint64_t (*random)(void *self, uint64_t a, uint64_t b); /* depends only on the seed, a and b */
};

/* Creates the Lua state and loads the workload. `names` are those of the nodes. Borrows all arguments except hooks. Returns owned. */
struct workload *workload_new(const struct lab_config *config, const struct workload_hooks *hooks, const char *const *names,
                              struct script_cache *cache);
void workload_free(struct workload *w);

/* The error that broke the test; empty = none. */
struct slice workload_error(const struct workload *w);

/* Whether that error is a lack of memory: a limit of the simulator, and nobody's mistake. */
bool workload_is_full(const struct workload *w);

uint64_t workload_reply_timeout_ns(const struct workload *w);
bool workload_has_final(const struct workload *w);

/* Writes the members of the set-up request for node `index` to *out. Returns false if the workload has none. */
bool workload_setup(struct workload *w, unsigned index, struct buf *out);

/* Passes on the node's reply to the set-up request; NULL = timeout. */
void workload_setup_done(struct workload *w, unsigned index, const struct slice *body);

/* Adds the beginning or end of a fault to the history. `what` is that of sim_observer.fault. */
void workload_nemesis(struct workload *w, bool begins, const char *what);

/* Passes on a mistake that a node has noticed in its script, at this time of the history. */
void workload_mistake(struct workload *w, unsigned node, uint64_t at_ns, const struct script_mistake *m);

/* Begins the client's operation number `nth`. Returns true if it has sent a request (hooks.request) and waits for the reply. */
bool workload_next(struct workload *w, unsigned client, uint64_t nth);

enum workload_final {
  WORKLOAD_WAITS, /* for a reply */
  WORKLOAD_LATER, /* no operation at the moment: call again */
  WORKLOAD_DONE,
};

/* Begins the client's next operation of the final phase, after all faults have healed. */
enum workload_final workload_final(struct workload *w, unsigned client, uint64_t nth);

/* Begins an operation of a scenario, in either phase. `again` = a retry, since the node did not serve the first one. Returns like
 * workload_next. */
bool workload_replay(struct workload *w, const struct lab_operation *o, uint64_t nth, bool again);

/* Appends all operations of the run to the list of a scenario. */
void workload_operations(struct workload *w, struct buf *list);

/* Passes on the reply to a request, or its timeout. The workload may send the next request of the operation during the call. workload_reply
 * returns true if the node has served the client. */
bool workload_reply(struct workload *w, unsigned client, struct slice body);
void workload_timeout(struct workload *w, unsigned client);

/* Ends the client's operation with an unknown outcome, since the run stops waiting for it. */
void workload_abandon(struct workload *w, unsigned client);

/* Checks the history and sets the verdict, text, reason and kind of *result. `facts` pushes a table with the other facts of the run,
 * documented in lua/vortex/lab/trial.lua. */
void workload_verdict(struct workload *w, void (*facts)(void *L, void *arg), void *arg, struct lab_result *result);

/* Creates a picture of the run after its verdict. `form` is "report" (HTML) or "diagram" (SVG). Returns false with workload_error set on
 * failure. */
bool workload_picture(struct workload *w, const char *form, const struct lab_pictures *p, struct buf *out);

/* Writes the history: `form` is "edn" or "jsonl". */
void workload_history(struct workload *w, const char *form, FILE *out);

#endif
