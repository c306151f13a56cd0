/* A simulated node: it can be started, killed and paused, and has a clock and a disk of its own. Implements node/env.h.
 *
 * A sim_factory creates the service in it, since this module does not know any service. */
#ifndef VORTEX_SIM_NODE_H
#define VORTEX_SIM_NODE_H

#include "node/node.h"
#include "sim/disk.h"
#include "sim/sim.h"

struct sim_node;

/* How a node drives what runs in it. `self` is the result of sim_factory.start. Times are those of the node's clock. */
struct sim_service {
  void (*receive)(void *self, struct slice line, const struct json_envelope *e, uint64_t arrival_ns); /* e: NULL = not scanned */
  void (*wake)(void *self);
  void (*pause)(void *self); /* may be NULL */
  void (*resume)(void *self, uint64_t paused_ns, size_t held_bytes);
  bool (*stopped)(void *self, bool *by_disk); /* asked after each call; NULL = it calls sim_node_exit */
  bool lenient;                               /* sim_endpoint.lenient */
};

/* Creates and destroys the service in a node. */
struct sim_factory {
  void *self;

  /* Called when a node starts for the `incarnation`th time (from 1). Creates the service with a copy of this env and
   * returns it; the factory keeps ownership. NULL = it cannot start: the node stays dead, and sim_node_failed() is true. */
  void *(*start)(void *self, struct sim_node *sn, unsigned index, unsigned incarnation, const struct node_env *env);

  /* Called when the node is killed: frees the service without running any more of its code. */
  void (*end)(void *self, unsigned index);

  const struct sim_service *service; /* NULL = start returns a struct node */
};

/* Creates a dead node named `name` with an empty disk. It joins the network, but messages to it are lost until it starts. Copies name;
 * borrows factory. Returns owned; must be freed before the world. */
struct sim_node *sim_node_new(struct sim *sim, unsigned index, const char *name, const struct sim_factory *factory);
void sim_node_free(struct sim_node *sn);

/* What a member of a real cluster does, and a Maelstrom node does not. A new node has none of these traits. */
struct sim_traits {
  bool child;          /* node_env.run_in_child, without a fork: the work is done at once, and its result comes later or is lost */
  bool marker;         /* for the factory: node_config.marker_idle_ns */
  bool snapshots;      /* for the factory: snapshots as after a long life, which no run has */
  bool writes_through; /* these three: sim_disk_config */
  bool checks;
  bool notes_use;
};

/* The traits of a run, from its seed: all in a quarter of the runs, else each by a coin. */
struct sim_traits sim_traits_draw(const struct sim *sim);

/* Call it before the first start. */
void sim_node_set_traits(struct sim_node *sn, struct sim_traits traits);

/* Starts a dead node, with a new zero for its monotonic clock. It then waits for its init message. */
void sim_node_start(struct sim_node *sn);

/* Kills a living node. Data on its disk that was not durable is lost. Does nothing if it is dead. */
void sim_node_kill(struct sim_node *sn);

/* Pauses a node as SIGSTOP does: messages wait, and no timer fires. Resuming delivers them in order, as a real node gets
 * them: one full pipe at once, dated to the beginning of the pause, and the rest bit by bit, without a sign of their age. */
void sim_node_pause(struct sim_node *sn);
void sim_node_resume(struct sim_node *sn);

/* Ends a node whose service has called os.exit: it is killed after the running event and stays dead. */
void sim_node_exit(struct sim_node *sn);

/* Whether the node has ended because of its disk and has not been restarted. That requires a failed disk operation, and that the node
 * itself names the disk as the reason (node_failed_by_disk) and has logged an error. In all other cases it has exited, even if its disk
 * had failed before. */
bool sim_node_disk_failed(const struct sim_node *sn);

/* Calls fn(arg, index) when a node ends because of its disk; NULL = none. */
void sim_node_on_broken(struct sim_node *sn, void (*fn)(void *arg, unsigned index), void *arg);

/* The node's disk, for injecting faults. */
struct sim_disk *sim_node_disk(struct sim_node *sn);

bool sim_node_exited(const struct sim_node *sn);
bool sim_node_alive(const struct sim_node *sn);
bool sim_node_paused(const struct sim_node *sn);
bool sim_node_failed(const struct sim_node *sn);
bool sim_node_mute(const struct sim_node *sn); /* a line from it was rejected in this incarnation */

/* Sets the node's clocks. `drift_ppm`: how much faster they run (both; may be negative, above -500,000). `offset_ns`: added once to the
 * wall clock (may be negative). The monotonic clock never jumps back. */
void sim_node_set_clock(struct sim_node *sn, int64_t drift_ppm, int64_t offset_ns);

/* The node's wall clock in ns since 1970, for os.time. Begins at SIM_EPOCH_S. */
#define SIM_EPOCH_S INT64_C(1735689600) /* 2025-01-01 */
int64_t sim_node_wall_ns(const struct sim_node *sn);

const char *sim_node_name(const struct sim_node *sn);
unsigned sim_node_index(const struct sim_node *sn);
unsigned sim_node_incarnation(const struct sim_node *sn); /* number of starts; 0 = never started */
unsigned sim_node_pauses(const struct sim_node *sn);      /* number of pauses */

#endif
