/* Repeats a run in its own process to write pictures of it. They need the run's journal and history in memory, which a campaign does not
 * keep for every run. */
#include "lab/campaign/campaign_pictures.h"

#include "lab/campaign/campaign.h"
#include "lab/pool/pool.h"

struct session {
  struct lab_task tasks[2];
  size_t count;
  size_t begun;
  bool good;
  struct buf *why;
};

static bool next(void *arg, bool fresh, struct lab_task *out)
{
  struct session *s = arg;
  if (fresh || s->begun == s->count || !s->good) {
    return false;
  }
  *out = s->tasks[s->begun++];
  return true;
}

static void done(void *arg, const struct lab_task *task, const struct lab_outcome *o)
{
  struct session *s = arg;
  (void)task;
  s->good = o->kind == LAB_RAN && o->result.verdict != LAB_BROKEN;
  if (o->kind != LAB_RAN) {
    buf_append_str(s->why, "the run ends its process, and there is nobody left to draw it");
  } else if (!s->good) {
    buf_append_slice(s->why, buf_slice(&o->result.reason));
  }
}

static void add_task(struct session *s, uint64_t seed, unsigned pictures, struct slice scenario)
{
  if (pictures != 0) {
    s->tasks[s->count++] = (struct lab_task){.seed = seed, .flags = pictures | LAB_TASK_SILENT, .scenario = scenario};
  }
}

bool lab_pictures_take(const struct lab_campaign *c, uint64_t seed, struct slice smaller, struct buf *why)
{
  struct session s = {.good = true, .why = why};
  unsigned report = c->report != NULL ? LAB_TASK_REPORT : 0;
  unsigned diagram = c->diagram != NULL ? LAB_TASK_DIAGRAM : 0;
  if (smaller.len > 0) {
    add_task(&s, seed, report, (struct slice){0});
    add_task(&s, seed, diagram, smaller);
  } else {
    add_task(&s, seed, report | diagram, (struct slice){0});
  }
  enum lab_pool_end end = lab_pool_run(&(struct lab_pool_config){
      .workers = 1,
      .run = c->run,
      .run_arg = c->run_arg,
      .progress = c->progress,
      .cpu_limit_ns = c->options->base.program != NULL ? LAB_PROGRAM_CPU_S * SIM_S : 0,
      .next = next,
      .done = done,
      .arg = &s,
  });
  if (end != LAB_POOL_DONE && why->len == 0) {
    buf_append_str(why, "interrupted");
  }
  return s.good && end == LAB_POOL_DONE;
}
