/* Checks Raft in a simulated cluster: one raft_safety (raft/safety.h) per group name, and that each proposal takes effect at most once. The
 * first violation ends the run. The monitor does not influence the nodes. It mixes its observations into the trace of the run. */
#ifndef VORTEX_LAB_RUN_SAFETY_MONITOR_H
#define VORTEX_LAB_RUN_SAFETY_MONITOR_H

#include "base/buf.h"
#include "lab/run/difference.h"
#include "raft/safety.h"
#include "replica/observer.h"
#include "sim/nemesis.h"

/* The replicas' complete states are compared at each log index that is a multiple of this. Not more often, since each comparison encodes
 * the state. */
#define SAFETY_MONITOR_STATE_EVERY 64

struct safety_monitor;

/* `count` is the number of nodes. `failed` is called at the first violation, while the node is still running. Borrows sim. Returns owned;
 * must be freed after the nodes. */
struct safety_monitor *safety_monitor_new(struct sim *sim, unsigned count, void (*failed)(void *arg), void *arg);
void safety_monitor_free(struct safety_monitor *w);

/* Sets the name of a node, before it starts. Copies the name. */
void safety_monitor_name(struct safety_monitor *w, unsigned node, const char *name);

/* For node_config.observer. Valid as long as the monitor. */
const struct node_observer *safety_monitor_hooks(const struct safety_monitor *w);

/* Number of Raft groups so far; 0 = no script uses Raft. */
size_t safety_monitor_groups(const struct safety_monitor *w);

/* Index of a node that leads a group. With several leaders, the random number `word` chooses one. SIM_NO_NODE = no leader. */
unsigned safety_monitor_leader(const struct safety_monitor *w, uint64_t word);

/* Whether every group survives the loss of any one disk (raft_safety_survives_disk_loss). */
bool safety_monitor_spares_one(const struct safety_monitor *w);

/* If *difference is NULL, it is created when replicas differ; the caller owns it. Otherwise this run repeats that one, and fills it. */
void safety_monitor_examine(struct safety_monitor *w, struct difference **difference);

/* Compares the states of the running replicas, at the end of a run. */
void safety_monitor_finish(struct safety_monitor *w);

/* Description of the first violation, one line. Empty = none. */
struct slice safety_monitor_failure(const struct safety_monitor *w);

/* A probable cause of the violation, one line; NULL = none known. Static. */
const char *safety_monitor_advice(const struct safety_monitor *w);

/* Sums of the counters of all groups. */
void safety_monitor_stats(const struct safety_monitor *w, struct raft_safety_stats *out);

#endif
