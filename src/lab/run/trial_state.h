/* The state of a run. Private to trial.c, setup_request.c and run_stats.c. */
#ifndef VORTEX_LAB_RUN_TRIAL_STATE_H
#define VORTEX_LAB_RUN_TRIAL_STATE_H

#include "lab/run/assertions.h"
#include "lab/run/client.h"
#include "lab/run/lua_nodes.h"
#include "lab/run/program_nodes.h"
#include "lab/run/recorder.h"
#include "lab/run/safety_monitor.h"
#include "lab/run/service.h"
#include "lab/run/trial.h"
#include "lab/run/workload.h"
#include "lab/scenario/message_schedule.h"
#include "lab/scenario/operation_schedule.h"

#define CRASHES_MAX 16

enum phase {
  PHASE_START,
  PHASE_LOAD,
  PHASE_DRAIN, /* waits for the operations in flight; no new ones begin */
  PHASE_FINAL,
};

/* A set-up request to a node: init, or the workload's own. */
struct setup_request {
  struct trial *trial;
  struct setup_request *next;
  struct client *client;
  unsigned node;
  bool init;
  bool first;           /* sent before the load: the run waits for the reply */
  unsigned incarnation; /* of the node at the time of the request, like the number of its pauses */
  unsigned pauses;
  bool done;
  bool ok;
};

/* One of the workload's clients. */
struct workload_client {
  struct trial *trial;
  struct client *client;
  unsigned index;
  unsigned node;
  uint64_t count;   /* number of operations that were due so far */
  uint64_t finals;  /* tries of its final operation; in a replay, the number of its last operation */
  uint64_t next_ns; /* time of the next operation */
  struct sim_event *due;
  bool again; /* in a replay: retries its last operation */
  bool done;  /* in the final phase: was served, or has given up */
};

/* A failure of a node that makes the run invalid. */
struct crash {
  unsigned node;
  const char *what;
  struct buf text;
};

struct trial {
  const struct lab_config *config;
  struct operation_schedule *schedule;       /* operations of a scenario; NULL = the workload generates them */
  struct message_schedule *message_schedule; /* records messages, or replays those of a scenario; NULL = neither */
  struct recorder recorder;
  struct sim *sim;
  struct services *services;
  struct safety_monitor *monitor;
  struct assertions *assertions;
  struct lua_nodes *scripts; /* one of these two is NULL; the other owns `nodes` */
  struct program_nodes *programs;
  struct sim_node *const *nodes;
  struct workload *workload;
  struct sim_nemesis *nemesis;
  enum phase phase;
  uint64_t start_ns; /* of the load */
  uint64_t load_end_ns;
  uint64_t healed_ns; /* start of the final phase: after healing and rest */
  uint64_t final_end_ns;
  uint64_t operations;
  unsigned names; /* number of client names used */
  struct workload_client *clients;
  struct setup_request *setup_requests;
  bool slow_start; /* init took longer than Maelstrom waits */
  bool setup_failed;
  bool ends_early;  /* the run ends early: a Raft violation, a failed assertion, config.until_ns, or a runaway script, whose next handlers
                 would  take as    long again */
  bool stopped;     /* ended by config.until_ns */
  unsigned waiting; /* set-up requests that the run waits for */
  struct buf init_ids; /* node_ids of the init request, as JSON */
  bool *asked;         /* by node: it received a request in the final phase */
  bool *served;        /* by node: it served one */
  struct crash crashes[CRASHES_MAX];
  size_t crash_count;
  struct crash overflow; /* scratch for failures beyond CRASHES_MAX, which are not reported */
  struct script_cache *cache;
};

static inline const char *trial_node_name(struct trial *t, unsigned node)
{
  return sim_node_name(t->nodes[node]);
}

static inline struct slice trial_start_error(const struct trial *t)
{
  return t->scripts != NULL ? lua_nodes_load_error(t->scripts) : program_nodes_start_error(t->programs);
}

/* setup_request.c */

/* Starts all nodes and waits for their replies to init. Returns false if the script does not load. */
bool setup_requests_start_cluster(struct trial *t);

/* Sends the workload's set-up request to every node, if it has one, and waits for the replies. */
void setup_requests_set_up(struct trial *t);

/* For sim_nemesis_config.restarted: sends init to the node. */
void setup_requests_on_restart(void *trial, unsigned node);

/* Removes the clients of completed set-up requests from the network; with `all`, also of pending ones. */
void setup_requests_clear(struct trial *t, bool all);

/* run_stats.c */

/* Records a failure of a node. The caller appends the details to `text` of the result. */
struct crash *run_stats_add_crash(struct trial *t, unsigned node, const char *what);

/* Records the nodes that exited, or were stopped as runaway. */
void run_stats_collect_crashes(struct trial *t);

/* Pushes the table of facts for the verdict, documented in lua/vortex/lab/trial.lua. A callback of workload_verdict; `arg` is the struct
 * trial. */
void run_stats_push(void *L, void *arg);

#endif
