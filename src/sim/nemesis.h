/* The nemesis, as in Jepsen: injects several kinds of faults at once, on a schedule that is a function of the seed.
 *
 * Each configured kind has a schedule of its own, alternating faults and quiet periods. As in Maelstrom, the first fault begins at once,
 * and each period lasts between zero and two intervals.
 *
 * Overlapping faults combine, and the end of one does not end the others. A pair of nodes is cut while any partition cuts it; of loss,
 * slowness and duplication the strongest counts; clock drifts add up (within 3 %); a node is down while any kill holds it. A kill of a
 * paused node ends its pause, since the node restarts as another process.
 *
 * A node that ends because its disk failed (sim_node_disk_failed) is restarted within a second after the end of the fault, as by a
 * supervisor, or at the end of a kill. */
#ifndef VORTEX_SIM_NEMESIS_H
#define VORTEX_SIM_NEMESIS_H

#include <limits.h>

#include "sim/node.h"

enum sim_fault {
  SIM_FAULT_PARTITION,        /* in both directions, except for rings whose majority is an even number */
  SIM_FAULT_PARTITION_ONEWAY, /* the others do not receive from the targets, or the targets not from the others (drawn) */
  SIM_FAULT_KILL,
  SIM_FAULT_PAUSE,
  SIM_FAULT_SLOW,
  SIM_FAULT_LOSS,
  SIM_FAULT_DUPLICATE,
  SIM_FAULT_CLOCK,
  SIM_FAULT_DISK, /* failing, full, slow, damaged, or a power loss (drawn) */
  SIM_FAULTS,
};

enum sim_target {
  SIM_TARGET_ANY, /* drawn for each fault from the targets that fit it */
  SIM_TARGET_ONE,
  SIM_TARGET_MINORITY, /* a third of the nodes, at least one */
  SIM_TARGET_MAJORITY, /* the smallest majority of the nodes, drawn */
  SIM_TARGET_ALL,
  SIM_TARGET_HALVES, /* partitions: two sides of equal size, or a difference of one */
  SIM_TARGET_RING,   /* partitions: each node sees a majority, but no two see the same one */
  SIM_TARGET_BRIDGE, /* partitions: two sides, and one node that sees both */
  SIM_TARGET_LEADER, /* the leader when the fault begins; a random node if there is none */
  SIM_TARGETS,
};

enum sim_disk_fault {
  SIM_DISK_FAILING,
  SIM_DISK_FULL,
  SIM_DISK_SLOW,
  SIM_DISK_POWER_LOSS, /* the machine loses power */
  SIM_DISK_DAMAGED,    /* … and all data on the disk becomes unreadable. Only with three or more nodes, and always for the same one */
  SIM_DISK_FAULTS,
};

#define SIM_NO_NODE UINT_MAX

struct sim_fault_spec {
  enum sim_fault fault;
  enum sim_target target;
};

/* Whether a kind of fault can have these targets: halves only for partitions, rings and bridges only for partitions in both directions.
 * SIM_TARGET_ANY always fits. */
bool sim_fault_fits(enum sim_fault fault, enum sim_target target);

/* Parses "kind" or "kind:target", such as "partition:halves" or "kill:minority"; also Jepsen's names minority-third and majorities-ring.
 * If it fails, returns false and appends the reason and the valid names to *why: one line without a newline. */
bool sim_fault_parse(struct slice text, struct sim_fault_spec *out, struct buf *why);

/* "partition-oneway", "minority"; "any" for SIM_TARGET_ANY. Static. */
const char *sim_fault_name(enum sim_fault fault);
const char *sim_target_name(enum sim_target target);

/* Clock faults of a node. */
struct sim_clock_fault {
  int64_t drift_ppm; /* within 3 % in either direction */
  int64_t jump_ns;   /* jump of the wall clock */
};

/* A fault with all its random choices. Arrays are indexed by position or by node, and have an element for each node. */
struct sim_fault_event {
  struct sim_fault_spec spec; /* its schedule; together with `round`, it is the key for random draws while the fault lasts */
  uint64_t round;             /* number of the period in the schedule */
  uint64_t begin_ns;          /* since the nemesis was created */
  uint64_t end_ns;            /* UINT64_MAX = until sim_nemesis_heal */
  enum sim_target target;     /* never SIM_TARGET_ANY */
  unsigned target_count;      /* the first `target_count` nodes in `order` are the targets */
  unsigned *order;            /* all nodes; rings and bridges depend on their order */
  bool reversed;              /* one-way partitions: the targets do not receive from the others, instead of the reverse */
  enum sim_disk_fault disk;
  uint32_t strength;              /* slow, a slow disk: a factor. loss, duplicate, a failing disk: ppm */
  struct sim_clock_fault *clocks; /* by node; NULL except for clock faults */
};

struct sim_nemesis_config {
  const struct sim_fault_spec *specs; /* borrowed for the nemesis's life */
  size_t count;
  const struct sim_fault_event *scripted; /* only these faults happen, instead of specs. Borrowed as well; NULL = draw */
  size_t scripted_count;
  uint64_t interval_ns;         /* mean length of a period */
  unsigned nodes;               /* number of nodes */
  struct sim_node *const *node; /* all nodes by index; borrowed */

  /* Called when a node has been restarted after a kill or a disk failure and needs its init message. May be NULL. */
  void (*restarted)(void *arg, unsigned node);

  /* Index of the current leader; SIM_NO_NODE = none. With several Raft groups, `word` chooses among their leaders. NULL =
   * nothing here has a leader: then faults without a target never draw this one. */
  unsigned (*leader)(void *arg, uint64_t word);

  /* Whether the other nodes have all data of any single node, so that its disk may be damaged. NULL = always. */
  bool (*spares_one)(void *arg);
  void *arg;
};

struct sim_nemesis;

/* Starts the schedules; each begins with a fault. Copies config. Returns owned; must be freed before the nodes and the world.
 * This function and sim_nemesis_heal set causes of their own (sim_set_cause). Faults that a cluster of this size cannot have, such as a
 * bridge of two nodes, never happen. */
struct sim_nemesis *sim_nemesis_new(struct sim *sim, const struct sim_nemesis_config *config);
void sim_nemesis_free(struct sim_nemesis *n);

/* Ends the schedules and all faults: heals the network and the disks, restarts dead nodes, resumes paused ones and ends clock drift
 * (wall clocks keep their offset). A node that notices only later that its disk had failed still ends, and is restarted. */
void sim_nemesis_heal(struct sim_nemesis *n);

/* All faults that have begun, in order. Given to another nemesis as `scripted`, they repeat. Valid until the next fault begins. */
const struct sim_fault_event *sim_nemesis_events(const struct sim_nemesis *n, size_t *count);

/* Number of faults of a kind that have begun. */
uint64_t sim_nemesis_count(const struct sim_nemesis *n, enum sim_fault fault);

#endif
