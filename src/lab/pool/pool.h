/* A pool of worker processes. Each task gets an outcome, even if its worker crashes.
 *
 * The callbacks `next` and `done` are called within lab_pool_run, in the calling thread. A worker that dies gives its task the outcome
 * LAB_DIED and is replaced. A run stopped by its watchdog is repeated with LAB_TASK_EXACT; one that exceeds the limit of processor time is
 * killed. When lab_pool_run returns, its processes, descriptors and signal handlers are gone. */
#ifndef VORTEX_LAB_POOL_POOL_H
#define VORTEX_LAB_POOL_POOL_H

#include "lab/pool/worker.h"

enum lab_outcome_kind {
  LAB_RAN,   /* completed, with a result */
  LAB_DIED,  /* the process ended during the run */
  LAB_STUCK, /* killed: no result within the limit of processor time */
};

struct lab_outcome {
  enum lab_outcome_kind kind;
  struct lab_result result; /* empty unless LAB_RAN; freed by the pool after `done` */
  int signal;               /* signal that killed the process, or 0 */
  int status;               /* its exit status */
  struct slice stderr_tail; /* end of its stderr output during the run, at most 16 KiB, if captured */
};

struct lab_pool_config {
  unsigned workers; /* number of forked workers, at least 1 */
  unsigned fresh;   /* number of additional workers for LAB_TASK_FRESH; 0 = no such tasks */
  lab_run_fn run;   /* called in the worker */
  void *run_arg;
  uint64_t (*progress)(void);
  bool show_stderr;      /* workers share our stderr; otherwise it is captured */
  uint64_t cpu_limit_ns; /* limit of processor time per run; 0 = 120 s */

  /* Called in a newly forked process to start a fresh worker: must exec the program, which then calls lab_worker_serve with these
   * descriptors. `number` counts the fresh workers. Returns only on failure. NULL = fresh workers are plain forks (for tests). */
  void (*exec)(void *arg, int tasks_fd, int results_fd, unsigned number);

  /* Gets the next task for a forked (fresh = false) or a fresh worker. Returns false if there is none yet; called again after each outcome.
   */
  bool (*next)(void *arg, bool fresh, struct lab_task *out);
  void (*done)(void *arg, const struct lab_task *task, const struct lab_outcome *outcome);

  /* Called several times a second. Returns false to stop and kill all runs. NULL = never stop. */
  bool (*tick)(void *arg);
  void *arg;
};

enum lab_pool_end {
  LAB_POOL_DONE,        /* no tasks were left */
  LAB_POOL_STOPPED,     /* by tick */
  LAB_POOL_INTERRUPTED, /* by SIGINT or SIGTERM */
  LAB_POOL_FAILED,      /* cannot create a process: see errno */
};

enum lab_pool_end lab_pool_run(const struct lab_pool_config *config);

/* Real time, of a monotonic clock. */
uint64_t lab_clock_ns(void);

/* "SIGSEGV", or "signal 42". Static or thread-local storage. */
const char *lab_signal_name(int signal);

#endif
