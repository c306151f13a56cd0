/* A worker process: reads tasks from one pipe, runs them one by one, and writes each result to another (lab/pool/pool.h).
 *
 * Both sides are the same binary, so structs are sent as they are in memory. A worker exits when the task pipe is closed. */
#ifndef VORTEX_LAB_POOL_WORKER_H
#define VORTEX_LAB_POOL_WORKER_H

#include "lab/run/trial.h"
#include "lab/scenario/scenario.h"

/* Flags of a task. */
enum {
  LAB_TASK_EXACT = 1 << 0,    /* count instructions (config.exact); set by the pool */
  LAB_TASK_FRESH = 1 << 1,    /* run in a newly executed process, not a fork: with another memory layout and environment */
  LAB_TASK_REPORT = 1 << 2,   /* write the HTML report (lab/run/pictures.h) */
  LAB_TASK_DIAGRAM = 1 << 3,  /* write the diagram */
  LAB_TASK_SCHEDULE = 1 << 4, /* return the run as a scenario (config.detail) */
  LAB_TASK_MESSAGES = 1 << 5, /* likewise, including all messages */
  LAB_TASK_STORY = 1 << 6,    /* return a transcript of the run instead of a summary (config.story) */
  LAB_TASK_SILENT = 1 << 7,   /* print nothing during the run (config.log_*, config.view) */
  LAB_TASK_STORE = 1 << 8,    /* add the files of Maelstrom's store to lab_task.keep */
};

struct lab_task {
  uint64_t seed;
  unsigned flags;
  const char *keep;      /* folder for its files (config.keep), or NULL. Borrowed until the outcome. */
  struct slice scenario; /* text of a scenario to replay (lab/scenario/scenario.h); empty = run the seed. Borrowed until the outcome. */
  unsigned purpose;      /* for the caller; not used by the pool */
};

/* Applies the flags and the scenario of a task to a configuration. *s receives the scenario; the caller frees it after the run. If the
 * scenario is malformed, returns false with a LAB_BROKEN result. */
bool lab_task_apply(const struct lab_task *task, struct lab_config *config, struct lab_scenario *s, struct lab_result *result);

/* Runs one task. *result is initially zero. */
typedef void (*lab_run_fn)(void *arg, const struct lab_task *task, struct lab_result *result);

struct lab_worker {
  int tasks_fd;   /* read */
  int results_fd; /* written */
  lab_run_fn run;
  void *arg;
  uint64_t (*progress)(void); /* lab_progress; NULL = no watchdog */
};

/* Exit status of a worker whose run has a turn that may exceed LAB_TURN_INSTRUCTIONS. The pool repeats the run with LAB_TASK_EXACT. */
#define LAB_EXIT_STUCK 94

/* Exit status of a worker whose run made no progress for ten seconds of CPU time, although it counted instructions: the loop is in a
 * finalizer or a C function, where Lua calls no hook. */
#define LAB_EXIT_ENDLESS 95

/* Runs tasks until the pipe is closed, then exits. Does not flush stdio or call atexit functions, since the process may be a fork. */
_Noreturn void lab_worker_serve(const struct lab_worker *w);

/* For the parent: sends a task. Returns false if the worker has exited. SIGPIPE must be ignored. */
bool lab_worker_send(int tasks_fd, const struct lab_task *task);

/* For the parent: removes a complete result from *in. Returns 1 with *result owned by the caller (lab_result_free), 0 if bytes are missing,
 * -1 if the data is not a result. */
int lab_worker_receive(struct buf *in, struct lab_result *result);

#endif
