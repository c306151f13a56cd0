/* The shrinker over runs that are made up: a scenario fails if certain operations, a fault and a late message are in it. */
#include "lab/shrink/shrink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lab/campaign/swarm.h"
#include "test.h"

#define OPERATIONS 300

/* What a made-up run fails of. */
struct cause {
  const char *kind;  /* of every failure */
  const char *other; /* instead, once few operations are left; NULL = none */
  bool passes;       /* the seed's run does not fail */
  unsigned delay_us; /* each run takes so long */
};

static void add(struct buf *list, const char *text)
{
  lab_scenario_add(list, slice_of(text, strlen(text)));
}

/* The seed's run: 300 operations of four clients, three faults, and a last look by two of them. */
static void write_whole(const struct lab_config *c, struct lab_scenario_lists *lists)
{
  static const char *const nodes[] = {"n1", "n2", "n3"};
  char text[160];
  (void)c;
  for (int i = 0; i < OPERATIONS; i++) {
    snprintf(text, sizeof text, "{\"at_ms\": %d, \"client\": %d, \"nth\": %d, \"f\": \"write\", \"value\": %d}", 10 * i, i % 4, i / 4, i);
    add(&lists->operations, text);
  }
  for (int i = 0; i < 4; i++) {
    snprintf(text, sizeof text, "{\"after_healing_ms\": %d, \"client\": %d, \"nth\": 0, \"f\": \"look\"}", i, i / 2);
    add(&lists->operations, text);
  }
  for (int i = 0; i < 3; i++) {
    snprintf(text, sizeof text, "{\"fault\": \"kill\", \"nodes\": [\"%s\"], \"begin_ms\": %d, \"end_ms\": %d}", nodes[i], 100 * i,
             100 * i + 50);
    add(&lists->faults, text);
  }
}

static bool has_value(const struct lab_scenario *s, const char *value)
{
  for (size_t i = 0; i < s->operation_count; i++) {
    if (memmem(s->operations[i].text.ptr, s->operations[i].text.len, value, strlen(value)) != NULL) {
      return true;
    }
  }
  return false;
}

static bool kills(const struct lab_scenario *s, unsigned node)
{
  for (size_t i = 0; i < s->fault_count; i++) {
    if (s->events[i].order[0] == node) {
      return true;
    }
  }
  return false;
}

/* A message that is late, if messages are listed. */
static bool is_late(const struct lab_scenario *s)
{
  for (size_t i = 0; i < s->message_count; i++) {
    if (s->messages[i].delivery.delay_ns == 7 * SIM_MS) {
      return true;
    }
  }
  return !s->quiet;
}

static void answer(const struct cause *cause, const struct lab_scenario *s, struct lab_result *r)
{
  bool fails = has_value(s, "\"value\": 40}") && has_value(s, "\"value\": 120}") && kills(s, 1) && is_late(s);
  const char *kind = cause->other != NULL && s->operation_count < 50 ? cause->other : cause->kind;
  r->verdict = fails ? LAB_INVALID : LAB_VALID;
  if (fails) {
    buf_append_str(&r->kind, kind);
    buf_append_str(&r->coverage, "seen");
  }
}

/* In the workers. */
static void run(void *arg, const struct lab_task *task, struct lab_result *r)
{
  const struct cause *cause = arg;
  struct lab_scenario_lists lists = {0};
  struct lab_options options;
  usleep(cause->delay_us);
  lab_options_default(&options);
  options.base.clients = 4;
  options.base.time_limit_ns = 10 * SIM_S;
  if (task->scenario.len == 0) {
    r->verdict = cause->passes ? LAB_VALID : LAB_INVALID;
    buf_append_str(&r->kind, cause->kind);
    write_whole(&options.base, &lists);
    lab_scenario_write(&options.base, buf_slice(&r->kind), &lists, SIM_MS, &r->scenario);
  } else {
    struct lab_scenario s;
    struct buf why = {0};
    assert_true(lab_scenario_read(&s, task->scenario, &why));
    answer(cause, &s, r);
    if (task->flags & LAB_TASK_MESSAGES) {
      lists.quiet = true;
      for (size_t i = 0; i < s.operation_count; i++) {
        lab_scenario_add(&lists.operations, s.operations[i].text);
      }
      for (size_t i = 0; i < s.fault_count; i++) {
        lab_scenario_add(&lists.faults, s.faults[i].text);
      }
      for (int i = 1; i <= 40; i++) {
        char text[100];
        snprintf(text, sizeof text, "{\"from\": \"n1\", \"to\": \"n2\", \"type\": \"a\", \"nth\": %d, \"delay_ms\": %d}", i,
                 i == 33 ? 7 : 2);
        add(&lists.messages, text);
      }
      lab_scenario_write(&s.config, buf_slice(&s.kind), &lists, SIM_MS, &r->scenario);
    }
    lab_scenario_free(&s);
  }
  lab_scenario_lists_free(&lists);
}

static enum lab_shrink_end shrink(struct cause cause, unsigned jobs, uint64_t budget_ns, struct lab_shrunk *out)
{
  return lab_shrink(&(struct lab_shrink_config){.seed = 5, .jobs = jobs, .run = run, .run_arg = &cause, .budget_ns = budget_ns}, out);
}

TEST(test_what_the_failure_needs_is_left)
{
  struct buf first = {0};
  for (unsigned jobs = 1; jobs <= 3; jobs++) {
    struct lab_shrunk out;
    struct lab_scenario s;
    struct buf why = {0};
    assert_int_equal(shrink((struct cause){.kind = "odd", .delay_us = 50 * jobs}, jobs, 60 * SIM_S, &out), LAB_SHRINK_DONE);
    assert_int_equal(out.state.before.operations, OPERATIONS + 4);
    assert_int_equal(out.state.now.operations, 3); /* two, and somebody who looks */
    assert_int_equal(out.state.now.faults, 1);
    assert_int_equal(out.state.now.messages, 1);
    assert_true(lab_scenario_read(&s, buf_slice(&out.scenario), &why));
    assert_true(has_value(&s, "\"value\": 40}") && has_value(&s, "\"value\": 120}") && has_value(&s, "\"look\"") && kills(&s, 1));
    assert_true(s.config.time_limit_ns < 100 * SIM_MS); /* no pauses either */
    assert_int_equal(s.messages[0].nth, 33);
    if (jobs == 1) {
      buf_append_slice(&first, buf_slice(&out.scenario));
    }
    assert_true(slice_equal(buf_slice(&first), buf_slice(&out.scenario))); /* whatever answers first */
    lab_scenario_free(&s);
    lab_shrunk_free(&out);
  }
  buf_free(&first);
}

TEST(test_another_failure_is_not_taken)
{
  struct lab_shrunk out;
  assert_int_equal(shrink((struct cause){.kind = "odd", .other = "even"}, 2, 60 * SIM_S, &out), LAB_SHRINK_DONE);
  assert_int_equal(out.state.now.operations, 50);
  assert_true(slice_equal(buf_slice(&out.result.kind), SLICE("odd")));
  assert_true(slice_equal(buf_slice(&out.result.coverage), SLICE("seen")));
  lab_shrunk_free(&out);
}

TEST(test_the_budget_ends_it_with_what_there_is)
{
  struct lab_shrunk out;
  assert_int_equal(shrink((struct cause){.kind = "odd", .delay_us = 50000}, 1, 2 * SIM_S, &out), LAB_SHRINK_STOPPED);
  assert_in_range(out.state.now.operations, 4, OPERATIONS + 4);
  assert_int_equal(out.result.verdict, LAB_INVALID);
  lab_shrunk_free(&out);
}

TEST(test_a_run_that_does_not_fail)
{
  struct lab_shrunk out;
  assert_int_equal(shrink((struct cause){.kind = "odd", .passes = true}, 1, 60 * SIM_S, &out), LAB_SHRINK_IMPOSSIBLE);
  lab_shrunk_free(&out);
}
