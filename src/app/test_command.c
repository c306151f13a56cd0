/* `vortex-lua test`: connects the options with a campaign, and runs its tasks in worker processes. Some of these are this program, started
 * again: there, a run that depends on memory addresses has another result. */
#include "app/test_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/test_options.h"
#include "app/watch.h"
#include "lab/campaign/campaign.h"
#include "lab/run/pictures.h"
#include "script/script.h"

#define PADDING_MAX 8191 /* most bytes added to the environment of a new process */

struct test {
  const struct lab_campaign *campaign;
  const struct test_options *options;
  int argc;
  char **argv;
  struct script_cache *cache; /* compiled Lua chunks of this process; NULL until its first run */
};

/* Makes a run with its report, diagram or store. */
static void run_drawn(const struct test *t, const struct lab_task *task, struct lab_config *config, struct lab_result *result)
{
  struct buf about = {0};
  struct buf command = {0};
  buf_printf(&about, "seed %" PRIu64 ": ", task->seed);
  lab_describe(config, &about);
  buf_printf(&about, "%s%c", task->scenario.len > 0 ? "; made smaller" : "", '\0');
  lab_campaign_command(t->campaign, task->seed, false, &command);
  buf_append_char(&command, '\0');
  struct lab_pictures pictures = {
      .report = task->flags & LAB_TASK_REPORT ? t->options->report : NULL,
      .diagram = task->flags & LAB_TASK_DIAGRAM ? t->options->diagram : NULL,
      .store = task->flags & LAB_TASK_STORE ? task->keep : NULL,
      .about = about.data,
      .command = command.data,
  };
  config->pictures = &pictures;
  config->journal = true;
  lab_trial(config, t->cache, result);
  config->pictures = NULL;
  buf_free(&about);
  buf_free(&command);
}

/* Runs a task, in a worker process. */
static void run(void *arg, const struct lab_task *task, struct lab_result *result)
{
  struct test *t = arg;
  struct lab_config config;
  lab_draw(&t->options->lab, task->seed, t->options->swarm, &config);
  if (t->cache == NULL) {
    t->cache = script_cache_new();
  }
  struct lab_scenario scenario = {0};
  if (lab_task_apply(task, &config, &scenario, result)) {
    if (task->flags & (LAB_TASK_REPORT | LAB_TASK_DIAGRAM | LAB_TASK_STORE)) {
      run_drawn(t, task, &config, result);
    } else {
      lab_trial(&config, t->cache, result);
    }
  }
  lab_scenario_free(&scenario);
}

/* Starts this program again as a worker. The size of its environment varies, which moves the stack: results that depend on addresses
 * differ. */
static void exec_worker(void *arg, int tasks_fd, int results_fd, unsigned number)
{
  struct test *t = arg;
  char option[64];
  snprintf(option, sizeof option, TEST_WORKER_OPTION "%d,%d", tasks_fd, results_fd);
  char padding[PADDING_MAX + 1];
  size_t len = 1 + (size_t)number * 1009 % PADDING_MAX;
  memset(padding, 'x', len);
  padding[len] = '\0';
  char **argv = calloc((size_t)t->argc + 2, sizeof *argv);
  if (argv == NULL) {
    return;
  }
  setenv("VORTEX_TEST_PADDING", padding, 1);
  argv[0] = t->argv[0];
  argv[1] = t->argv[1];
  argv[2] = option;
  memcpy(argv + 3, t->argv + 2, (size_t)(t->argc - 2) * sizeof *argv);
#ifdef __linux__
  execv("/proc/self/exe", argv);
#endif
  execvp(argv[0], argv);
  free(argv); /* execvp() has failed */
}

static int run_campaign(struct test_options *o, int argc, char **argv)
{
  struct test t = {.options = o, .argc = argc, .argv = argv};
  if (o->watch && o->tasks_fd < 0 && !watch_fork_on_save(&o->lab)) {
    return LAB_EXIT_BROKEN;
  }
  int status = test_options_read_script(o);
  if (status != 0) {
    return status;
  }
  if (o->tasks_fd >= 0) {
    lab_worker_serve(
        &(struct lab_worker){.tasks_fd = o->tasks_fd, .results_fd = o->results_fd, .run = run, .arg = &t, .progress = lab_progress});
  }
  struct lab_campaign campaign = {
      .options = &o->lab,
      .swarm = o->swarm,
      .first = o->first,
      .last = o->last,
      .budget_ns = o->budget_ns,
      .jobs = o->jobs,
      .shrink = o->shrink,
      .shrink_given = o->shrink_given,
      .replays = o->replay_file != NULL,
      .keep = o->keep,
      .store = o->store,
      .real_time = o->program.program.real_time,
      .node_options = buf_slice(&o->node_options),
      .report = o->report,
      .diagram = o->diagram,
      .json = o->json,
      .junit = o->junit,
      .out = stdout,
      .command = o->command,
      .command_count = o->command_count,
      .run = run,
      .run_arg = &t,
      .progress = lab_progress,
      .exec = exec_worker,
  };
  t.campaign = &campaign;
  return lab_campaign_run(&campaign);
}

int app_test(int argc, char **argv)
{
  struct test_options o;
  enum options_result parsed = test_options_parse(&o, argc, argv);
  int status = parsed == OPTIONS_RUN ? run_campaign(&o, argc, argv) : parsed == OPTIONS_DONE ? 0 : LAB_EXIT_BROKEN;
  test_options_free(&o);
  return status;
}
