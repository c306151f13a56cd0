/* The complete configuration of one run. Plain data; strings are borrowed for the run. */
#ifndef VORTEX_LAB_SCENARIO_CONFIG_H
#define VORTEX_LAB_SCENARIO_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "sim/nemesis.h"
#include "sim/sim.h"

#define LAB_FAULTS_MAX 16
#define LAB_LWW_NEVER  UINT64_MAX
#define LAB_FINAL_NS   (20 * SIM_S) /* length of the final phase: each node must serve a request again within it */

struct lab_pictures;
struct lab_scenario;
struct process_program;

/* Whether the text of a result includes a transcript: all events in order of time. For small runs. */
enum lab_story {
  LAB_STORY_NONE,
  LAB_STORY_TOO,   /* before the summary */
  LAB_STORY_ALONE, /* instead of the summary */
};

/* How much of a run is written as a scenario (lab_result.scenario). */
enum lab_scenario_detail {
  LAB_SCENARIO_NOTHING,
  LAB_SCENARIO_SCHEDULE, /* operations and faults; delays and losses of messages stay random */
  LAB_SCENARIO_MESSAGES, /* also the delay or loss of every message */
};

/* A new member that affects the run must be added to the table in scenario_config.c, too: otherwise replays would ignore it. */
struct lab_config {
  /* the script */
  const char *script;
  const char *const *argv;
  int argc;
  const struct process_program *program; /* the nodes are processes of it; NULL = the script runs inside the simulator */
  const char *library;                   /* --lua-path; NULL = embedded */
  uint64_t rpc_timeout_ns;               /* default timeout of an RPC */
  uint64_t late_reply_ns;

  /* the cluster */
  unsigned nodes;
  unsigned first_name; /* 0 = the nodes are n0, n1, …; 1 = n1, n2, …, as in Maelstrom without --node-count */
  struct sim_latency latency;
  uint64_t service_min_ns;
  uint64_t service_max_ns;
  bool reorder_keys;
  unsigned seq_window;   /* seq-kv: number of states that a read may return; 0 = Maelstrom's seq-kv (lab/run/service.h) */
  uint64_t lww_merge_ns; /* lww-kv: mean time between merges of its replicas, or LAB_LWW_NEVER */

  /* the load */
  const char *workload;
  unsigned clients;
  double rate; /* operations per second, all clients together */
  uint64_t time_limit_ns;
  const char *topology;           /* grid, line, tree, tree2, tree3, tree4, total */
  const char *availability;       /* "none", "total" or a fraction as text */
  const char *consistency_models; /* as given, comma-separated */
  unsigned key_count;             /* 0 = the workload's own default */
  unsigned max_txn_length;
  unsigned max_writes_per_key;
  bool strict; /* rules that Maelstrom does not check are errors instead of warnings */

  /* the faults */
  struct sim_fault_spec faults[LAB_FAULTS_MAX];
  size_t fault_count;
  uint64_t nemesis_interval_ns;
  const char *old_script; /* --upgrade: the nodes begin with this one; NULL = with `script` */
  uint64_t upgrade_ns;    /* time after the start of the load at which they are told to change to `script`; 0 = never */

  uint64_t seed;
  const struct lab_scenario *scenario; /* explicit schedule of operations, faults and messages; NULL = drawn from the seed */
  enum lab_scenario_detail detail;
  bool exact;        /* count Lua instructions, which is slower; a turn above LAB_TURN_INSTRUCTIONS is an error of the script */
  uint64_t until_ns; /* ends the run at this time after the start of the load; 0 = run to the end */
  const char *view;  /* "n1,n2:raft,seq-kv" or "all": whose events are printed to stderr (lab/run/live_view.h); NULL = none */
  bool color;        /* use colors for them */
  bool log_stderr, log_net_send, log_net_recv; /* print logs and messages to stderr during the run */
  bool journal;                                /* record all events in memory (lab/run/journal.h) */
  enum lab_story story;                        /* needs the journal */
  const struct lab_pictures *pictures;         /* to write at the end; needs the journal. NULL = none */
  const char *keep;                            /* existing folder for the history, messages and logs; NULL = none */
};

/* Sets the defaults: Maelstrom's, and ours for other options. The script and the number of clients are left empty. */
void lab_config_default(struct lab_config *c);

/* The name on the command line: "constant", "heavy". Static. */
const char *lab_distribution_name(enum sim_dist dist);

/* Maximum number of Lua VM instructions in one turn, between two returns to the simulator. */
#define LAB_TURN_INSTRUCTIONS      100000000
#define LAB_TURN_INSTRUCTIONS_TEXT "100,000,000"

#endif
