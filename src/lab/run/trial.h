/* One run: a simulated cluster, the clients of a workload, a nemesis and a verdict. The result depends only on the configuration, not on
 * the clock or the environment.
 *
 * Phases, as in Maelstrom: init of every node; the workload's set-up; load with faults for the time limit; healing; ten seconds of rest and
 * final operations, if the workload has them or there was a nemesis; the verdict. */
#ifndef VORTEX_LAB_RUN_TRIAL_H
#define VORTEX_LAB_RUN_TRIAL_H

#include "base/buf.h"
#include "lab/scenario/config.h"

enum lab_verdict {
  LAB_VALID,
  LAB_INVALID, /* a safety violation, or a node did not recover after all faults had healed */
  LAB_UNKNOWN,
  LAB_BROKEN, /* the test could not run: the script does not load, or the workload does not exist */
};

struct lab_result {
  enum lab_verdict verdict;
  uint64_t trace;      /* hash of all events of the run: equal runs have equal traces */
  uint64_t virtual_ns; /* simulated time */
  uint64_t operations; /* begun by clients */
  uint64_t messages;   /* delivered */
  uint64_t faults;     /* begun */
  struct buf text;     /* explanation and summary, several lines */
  struct buf reason;   /* why the run is not valid, one line; empty if it is */
  struct buf warning;  /* the most serious mistake that was noticed in the script, one line, also of a valid run; empty = none */
  struct buf coverage; /* the "sometimes" assertions of the run, in the format of assertions_write */
  struct buf scenario; /* the run as a scenario (lab/scenario/scenario.h), if config.detail requests it */
  struct buf hazard;   /* why a run of programs may not repeat; empty = no cause is known */
  struct buf kind; /* short, stable name of the failure: "nonlinearizable", "crash". Empty if the run is valid or the failure has none. */
};

struct script_cache;

/* Performs a run. `cache` keeps compiled Lua code between runs; NULL = no cache. *result is owned by the caller (lab_result_free). */
void lab_trial(const struct lab_config *config, struct script_cache *cache, struct lab_result *result);
void lab_result_free(struct lab_result *result);

/* A progress counter for a watchdog: grows while the cluster runs. 0 = no cluster is running (between runs, and while a history is
 * checked). Async-signal-safe. */
uint64_t lab_progress(void);

#endif
