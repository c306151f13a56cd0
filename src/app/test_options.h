/* The command line of `vortex-lua test`. */
#ifndef VORTEX_APP_TEST_OPTIONS_H
#define VORTEX_APP_TEST_OPTIONS_H

#include "app/command_line.h"
#include "app/test_program.h"
#include "lab/campaign/swarm.h"
#include "lab/scenario/scenario.h"

#define TEST_WORKER_OPTION "--worker-fds=" /* then "TASKS,RESULTS", two descriptors: the first option of a worker process */

struct test_options {
  struct lab_options lab;
  bool swarm; /* a campaign of the seeds `first` to `last`, both included */
  uint64_t first;
  uint64_t last;
  uint64_t budget_ns; /* real time for the campaign; 0 = no limit */
  unsigned jobs;
  const char *keep; /* folder of --keep; NULL = none */
  const char *store;
  const char *report;
  const char *diagram;
  const char *json;
  const char *junit;
  bool watch;
  struct buf view; /* the values of --node, with commas between them */
  bool shrink;     /* shrink a failing run */
  bool shrink_given;
  struct lab_scenario replay; /* the scenario of --replay, to which lab.base points; else empty */
  const char *replay_file;    /* or NULL */

  const char **command; /* owned, its words borrowed from argv: the command line without the options that choose seeds */
  size_t command_count;

  unsigned given;        /* the flags of all given options */
  const char *about_run; /* a given option that describes the run; NULL = none */
  const char *bin;
  struct test_program program;
  struct buf node_options; /* lab_campaign.node_options */

  int tasks_fd, results_fd; /* set in a worker process; else -1 */
};

/* Parses the command line; argv[1] is "test". Borrows argv. Call test_options_free() whatever the result is. */
enum options_result test_options_parse(struct test_options *o, int argc, char **argv);
void test_options_free(struct test_options *o);

/* Completes the options from the script: its leading comment, or else its handlers. Of a program: tries to start it. Returns 0, or an exit
 * status. */
int test_options_read_script(struct test_options *o);

#endif
