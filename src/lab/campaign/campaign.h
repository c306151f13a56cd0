/* Implements `vortex-lua test`: one run, or a campaign of runs with different seeds, with its report and exit status.
 *
 * A campaign repeats every twentieth seed in a newly executed process, with another memory layout and environment. Different traces are a
 * failure of their own, NONDETERMINISM. The seed is then run again in both kinds of process with its messages written to files, to find the
 * first difference. */
#ifndef VORTEX_LAB_CAMPAIGN_CAMPAIGN_H
#define VORTEX_LAB_CAMPAIGN_CAMPAIGN_H

#include <stdio.h>

#include "lab/campaign/swarm.h"
#include "lab/pool/worker.h"

#define LAB_PROGRAM_CPU_S 1800 /* limit of a worker's processor time for a run of programs, whose every system call it may handle */
#define LAB_KEPT_MAX      20   /* failing seeds of a campaign whose files are kept */

struct lab_campaign {
  const struct lab_options *options;
  bool swarm;     /* draw all parameters that were not given */
  uint64_t first; /* range of seeds, inclusive */
  uint64_t last;
  uint64_t budget_ns;  /* no run begins after this real time; 0 = no limit */
  unsigned jobs;       /* number of worker processes */
  const char *keep;    /* folder for the files of failing runs, or of a single run in any case; NULL = none */
  const char *store;   /* folder for the files of all runs (lab/campaign/store.h); NULL = none */
  const char *report;  /* path of the HTML report on the shortest failure, or on the first run if none failed; NULL = none */
  const char *diagram; /* likewise, of the diagram */
  const char *json;    /* path of the result as JSON; NULL = none */
  const char *junit;   /* likewise, as JUnit's XML */
  bool shrink;         /* shrink the shortest failure (lab/shrink/shrink.h) */
  bool shrink_given;   /* the command has --shrink or --no-shrink */
  bool replays;        /* the run replays a scenario, so its command needs no seed */
  bool real_time;      /* runs do not repeat */
  FILE *out;

  /* The command line that reproduces a run, without options for seeds. lab_campaign_command inserts these after the second word
   * (`vortex-lua test`). */
  const char *const *command;
  size_t command_count;
  struct slice node_options; /* what stands before the script in the command for a replay: quoted, with a blank at its end */

  lab_run_fn run; /* performs the run of a task, in a worker */
  void *run_arg;
  uint64_t (*progress)(void);
  void (*exec)(void *arg, int tasks_fd, int results_fd, unsigned number); /* lab/pool/pool.h; arg is run_arg */
};

/* Exit statuses. */
enum {
  LAB_EXIT_VALID = 0,
  LAB_EXIT_INVALID = 1,
  LAB_EXIT_UNKNOWN = 2,
  LAB_EXIT_BROKEN = 3,
};

/* Performs the runs and prints the report. Returns the exit status. */
int lab_campaign_run(const struct lab_campaign *c);

/* Appends the command that repeats a seed, quoted for a shell. `twice` = runs it in two processes and compares the traces. */
void lab_campaign_command(const struct lab_campaign *c, uint64_t seed, bool twice, struct buf *out);

#endif
