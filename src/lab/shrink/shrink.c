/* Runs the minimizer over a list of passes, from units that make further runs faster to those that make the result readable. Whole clients
 * come before single operations: of one failure with 781 operations, 400 were left after half a minute, and 721 without that pass. */
#include "lab/shrink/shrink.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/memory.h"
#include "base/mix.h"
#include "lab/shrink/minimize.h"
#include "lab/shrink/scenario_subset.h"

#define ROUNDS_MAX 5

/* The passes in order. The last ROUND ones repeat as long as they remove something. */
static const struct pass {
  enum {
    PASS_RECORD,   /* runs the seed, and writes the run as a scenario */
    PASS_LIST,     /* runs the current scenario, and writes it with its messages */
    PASS_MINIMIZE, /* removes units */
  } does;
  enum subset_unit unit;
  enum minimize_way way;
} passes[] = {
    {PASS_RECORD, SUBSET_TIME, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_TIME, MINIMIZE_END},
    {PASS_MINIMIZE, SUBSET_CLIENTS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_OPERATIONS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_FAULTS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_TIME, MINIMIZE_END},
    {PASS_LIST, SUBSET_TIME, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_MESSAGES, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_FAULTS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_OPERATIONS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_FINAL_OPERATIONS, MINIMIZE_ANY},
    {PASS_MINIMIZE, SUBSET_IDLE_TIME, MINIMIZE_ANY},
};

enum {
  PASSES = sizeof passes / sizeof *passes,
  ROUND = 5,
};

/* A task given to the pool, which borrows the text until the outcome. */
struct asked {
  unsigned pass; /* number of the pass, counted over all rounds: answers for an earlier pass are ignored */
  size_t question;
  uint64_t hash; /* of the text */
  struct buf text;
};

struct shrinker {
  const struct lab_shrink_config *config;
  uint64_t started_ns;
  struct lab_shrink_state state;
  struct buf text;          /* the smallest scenario known to fail; empty = none yet */
  struct lab_scenario base; /* the scenario at the start of the pass */
  size_t pass;
  unsigned passed; /* completed passes of all rounds */
  size_t left;     /* number of units at the beginning of the round */
  bool waits;      /* PASS_RECORD, PASS_LIST: the only task is running */
  bool impossible;
  struct scenario_subset subset; /* PASS_MINIMIZE */
  struct minimizer *minimizer;
  struct map answers; /* hash of a scenario's text -> &yes or &no: later rounds repeat many questions */
  struct asked **asked;
  size_t asked_count, asked_cap;
};

static char yes, no;

/* ---- the remaining scenario ---- */

static void write_kept(const struct shrinker *s, struct buf *out)
{
  size_t count;
  const size_t *list = minimizer_list(s->minimizer, &count);
  bool *keeps = memory_zeroed(s->subset.unit_count, sizeof *keeps);
  for (size_t i = 0; i < count; i++) {
    keeps[list[i]] = true;
  }
  buf_clear(out);
  subset_write(&s->subset, keeps, out);
  free(keeps);
}

/* Writes the scenario of a question. Returns false if it cannot be checked (subset_allows); the answer is no then. */
static bool write_question(const struct shrinker *s, size_t question, struct buf *out)
{
  bool *keeps = memory_zeroed(s->subset.unit_count, sizeof *keeps);
  for (size_t i = 0; i < s->subset.unit_count; i++) {
    keeps[i] = minimizer_keeps(s->minimizer, question, i);
  }
  bool allowed = subset_allows(&s->subset, keeps);
  if (allowed) {
    subset_write(&s->subset, keeps, out);
  }
  free(keeps);
  return allowed;
}

/* Makes a failing scenario the smallest one so far. */
static void take(struct shrinker *s, const struct buf *text)
{
  struct buf why = {0};
  struct lab_scenario scenario;
  if (lab_scenario_read(&scenario, buf_slice(text), &why)) {
    lab_scenario_free(&s->base);
    s->base = scenario;
    if (text != &s->text) {
      buf_clear(&s->text);
      buf_append_slice(&s->text, buf_slice(text));
    }
    s->state.now = (struct lab_shrink_size){scenario.operation_count, scenario.fault_count, scenario.message_count};
  } else {
    lab_scenario_free(&scenario);
    s->impossible = true;
  }
  buf_free(&why);
}

/* ---- passes ---- */

static size_t units_left(const struct shrinker *s)
{
  return s->state.now.operations + s->state.now.faults + s->state.now.messages;
}

static void begin_pass(struct shrinker *s)
{
  if (s->pass < PASSES && passes[s->pass].does == PASS_MINIMIZE) {
    subset_open(&s->subset, &s->base, passes[s->pass].unit);
    s->minimizer = minimizer_new(s->subset.unit_count, passes[s->pass].way);
  }
}

static void end_minimizing(struct shrinker *s)
{
  if (s->minimizer != NULL) {
    struct buf text = {0};
    write_kept(s, &text);
    subset_close(&s->subset);
    minimizer_free(s->minimizer);
    s->minimizer = NULL;
    take(s, &text);
    buf_free(&text);
  }
}

static void next_pass(struct shrinker *s)
{
  end_minimizing(s);
  s->passed++;
  s->pass++;
  if (s->pass == PASSES && units_left(s) < s->left && s->passed < PASSES + ROUNDS_MAX * ROUND) {
    s->pass = PASSES - ROUND;
  }
  if (s->pass == PASSES - ROUND) {
    s->left = units_left(s);
  }
  begin_pass(s);
}

/* ---- callbacks of the pool ---- */

/* Takes text. */
static void hand_out(struct shrinker *s, size_t question, struct buf text, unsigned flags, struct lab_task *out)
{
  struct asked *a = memory_zeroed(1, sizeof *a);
  *a = (struct asked){.pass = s->passed, .question = question, .hash = mix_bytes(0, buf_slice(&text)), .text = text};
  s->asked = memory_grow(s->asked, &s->asked_cap, s->asked_count + 1, sizeof *s->asked);
  s->asked[s->asked_count++] = a;
  bool exact = slice_equal(buf_slice(&s->base.kind), SLICE("runaway")); /* otherwise the watchdog would stop and repeat each run */
  *out = (struct lab_task){.seed = s->config->seed,
                           .flags = flags | LAB_TASK_SILENT | (exact ? LAB_TASK_EXACT : 0u),
                           .scenario = buf_slice(&a->text),
                           .purpose = (unsigned)s->asked_count - 1};
}

static bool hand_out_writing(struct shrinker *s, struct lab_task *out)
{
  struct buf text = {0};
  if (s->waits) {
    return false;
  }
  s->waits = true;
  buf_append_slice(&text, buf_slice(&s->text));
  hand_out(s, 0, text, passes[s->pass].does == PASS_LIST ? LAB_TASK_MESSAGES : LAB_TASK_SCHEDULE, out);
  return true;
}

/* Gives out the next question that no earlier pass has answered. Returns false if none can be asked yet. */
static bool hand_out_question(struct shrinker *s, struct lab_task *out)
{
  size_t question;
  while (minimizer_ask(s->minimizer, &question)) {
    struct buf text = {0};
    const char *answer = write_question(s, question, &text) ? map_get(&s->answers, mix_bytes(0, buf_slice(&text))) : &no;
    if (answer == NULL) {
      hand_out(s, question, text, 0, out);
      return true;
    }
    buf_free(&text);
    minimizer_answer(s->minimizer, question, answer == &yes);
  }
  return false;
}

static bool pool_next(void *arg, bool fresh, struct lab_task *out)
{
  struct shrinker *s = arg;
  (void)fresh;
  while (!s->impossible && s->pass < PASSES) {
    if (passes[s->pass].does != PASS_MINIMIZE) {
      return hand_out_writing(s, out);
    }
    if (!minimizer_is_done(s->minimizer) && hand_out_question(s, out)) {
      return true;
    }
    if (!minimizer_is_done(s->minimizer)) {
      return false;
    }
    next_pass(s);
  }
  return false;
}

static bool fails_alike(const struct shrinker *s, const struct lab_outcome *o)
{
  return o->kind == LAB_RAN && o->result.verdict == LAB_INVALID && slice_equal(buf_slice(&o->result.kind), buf_slice(&s->base.kind));
}

/* Handles the outcome of PASS_RECORD and PASS_LIST. */
static void take_written(struct shrinker *s, const struct lab_outcome *o)
{
  bool first = passes[s->pass].does == PASS_RECORD;
  s->waits = false;
  if (o->kind != LAB_RAN || o->result.verdict != LAB_INVALID || !(first || fails_alike(s, o))) {
    s->impossible = true;
    return;
  }
  take(s, &o->result.scenario);
  if (first) {
    s->state.before = s->state.now;
  } else {
    s->state.before.messages = s->state.now.messages;
  }
  next_pass(s);
}

static void pool_done(void *arg, const struct lab_task *task, const struct lab_outcome *o)
{
  struct shrinker *s = arg;
  struct asked *a = s->asked[task->purpose];
  s->state.runs++;
  if (a->pass == s->passed) {
    if (s->minimizer == NULL) {
      take_written(s, o);
    } else {
      bool alike = fails_alike(s, o);
      map_put(&s->answers, a->hash, alike ? &yes : &no);
      minimizer_answer(s->minimizer, a->question, alike);
    }
  }
  buf_free(&a->text);
}

static bool pool_tick(void *arg)
{
  struct shrinker *s = arg;
  s->state.real_ns = lab_clock_ns() - s->started_ns;
  if (s->config->show != NULL) {
    s->config->show(s->config->arg, &s->state);
  }
  return s->state.real_ns < s->config->budget_ns;
}

static enum lab_pool_end run_pool(struct shrinker *s, unsigned workers, struct lab_pool_config calls)
{
  calls.workers = workers;
  calls.run = s->config->run;
  calls.run_arg = s->config->run_arg;
  calls.progress = s->config->progress;
  return lab_pool_run(&calls);
}

/* ---- the final run, for the transcript in the report ---- */

struct last {
  struct lab_shrunk *out;
  bool begun;
};

static bool last_next(void *arg, bool fresh, struct lab_task *task)
{
  struct last *l = arg;
  (void)fresh;
  if (l->begun) {
    return false;
  }
  l->begun = true;
  *task = (struct lab_task){.flags = LAB_TASK_SILENT | LAB_TASK_STORY, .scenario = buf_slice(&l->out->scenario)};
  return true;
}

static void last_done(void *arg, const struct lab_task *task, const struct lab_outcome *o)
{
  struct last *l = arg;
  (void)task;
  struct lab_result *r = &l->out->result;
  *r = o->result;
  r->text = r->reason = r->warning = r->kind = r->coverage = r->scenario = (struct buf){0}; /* the pool frees these: copy them */
  buf_append_slice(&r->text, buf_slice(&o->result.text));
  buf_append_slice(&r->reason, buf_slice(&o->result.reason));
  buf_append_slice(&r->kind, buf_slice(&o->result.kind));
  buf_append_slice(&r->coverage, buf_slice(&o->result.coverage));
}

static bool run_last(struct shrinker *s, struct lab_shrunk *out)
{
  struct last last = {.out = out};
  enum lab_pool_end end = run_pool(s, 1, (struct lab_pool_config){.next = last_next, .done = last_done, .arg = &last});
  return end == LAB_POOL_DONE && out->result.verdict == LAB_INVALID && slice_equal(buf_slice(&out->result.kind), buf_slice(&s->base.kind));
}

/* ---- entry point ---- */

static void close_shrinker(struct shrinker *s)
{
  for (size_t i = 0; i < s->asked_count; i++) {
    buf_free(&s->asked[i]->text);
    free(s->asked[i]);
  }
  free(s->asked);
  map_free(&s->answers);
  lab_scenario_free(&s->base);
  buf_free(&s->text);
}

enum lab_shrink_end lab_shrink(const struct lab_shrink_config *config, struct lab_shrunk *out)
{
  struct shrinker s = {.config = config, .started_ns = lab_clock_ns()};
  *out = (struct lab_shrunk){0};
  enum lab_pool_end end =
      run_pool(&s, config->jobs, (struct lab_pool_config){.next = pool_next, .done = pool_done, .tick = pool_tick, .arg = &s});
  end_minimizing(&s);
  enum lab_shrink_end result = end == LAB_POOL_DONE ? LAB_SHRINK_DONE : LAB_SHRINK_STOPPED;
  buf_append_slice(&out->scenario, buf_slice(&s.text));
  if (s.text.len == 0 || s.impossible || end == LAB_POOL_FAILED || !run_last(&s, out)) {
    result = LAB_SHRINK_IMPOSSIBLE;
  }
  out->state = s.state;
  out->state.real_ns = lab_clock_ns() - s.started_ns;
  close_shrinker(&s);
  return result;
}

void lab_shrunk_free(struct lab_shrunk *s)
{
  buf_free(&s->scenario);
  lab_result_free(&s->result);
}
