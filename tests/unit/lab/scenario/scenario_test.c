/* Scenarios: what a run writes down happens again when it is read, message by message; and what is no scenario is refused by its place. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lab/campaign/swarm.h"
#include "lab/run/trial.h"
#include "lab/scenario/scenario.h"
#include "script/script.h"
#include "test.h"

static struct script_cache *cache;

static void configure(struct lab_config *config, const char *script, const char *workload, uint64_t seed)
{
  struct lab_options options;
  lab_options_default(&options);
  options.given = LAB_GIVEN_WORKLOAD;
  options.base.workload = workload;
  options.base.rate = 40;
  options.base.time_limit_ns = 10 * SIM_S;
  options.base.nemesis_interval_ns = 2 * SIM_S;
  options.base.latency = (struct sim_latency){SIM_EXPONENTIAL, 8 * SIM_MS};
  for (int i = 0; i < SIM_FAULTS; i++) {
    options.base.faults[options.base.fault_count++] = (struct sim_fault_spec){(enum sim_fault)i, SIM_TARGET_ANY};
  }
  lab_draw(&options, seed, false, config);
  config->script = script;
}

static void assert_same_run(const struct lab_result *a, const struct lab_result *b)
{
  assert_int_equal(a->verdict, b->verdict);
  assert_int_equal(a->operations, b->operations);
  assert_int_equal(a->messages, b->messages);
  assert_int_equal(a->faults, b->faults);
  assert_int_equal(a->virtual_ns, b->virtual_ns);
  assert_true(slice_equal(buf_slice(&a->reason), buf_slice(&b->reason)));
  assert_true(slice_equal(buf_slice(&a->kind), buf_slice(&b->kind)));
}

/* Runs the scenario that another run wrote. */
static void repeat(const struct lab_config *config, const struct lab_result *written, enum lab_scenario_detail detail,
                   struct lab_result *result)
{
  struct lab_config again = *config;
  struct lab_scenario scenario;
  struct buf why = {0};
  if (!lab_scenario_read(&scenario, buf_slice(&written->scenario), &why)) {
    fail_msg("%.*s", (int)why.len, why.data);
  }
  lab_scenario_apply(&scenario, &again);
  again.detail = detail;
  lab_trial(&again, cache, result);
  lab_scenario_free(&scenario);
}

/* First with what is drawn for messages, then with all of them listed. */
static void assert_repeats(const char *script, const char *workload, uint64_t seed)
{
  struct lab_config config;
  struct lab_result plain, drawn, again, listed, quiet;
  configure(&config, script, workload, seed);
  lab_trial(&config, cache, &plain);
  assert_int_not_equal(plain.verdict, LAB_BROKEN);
  config.detail = LAB_SCENARIO_SCHEDULE;
  lab_trial(&config, cache, &drawn);
  assert_int_equal(plain.trace, drawn.trace); /* to write it down changes nothing */
  repeat(&config, &drawn, LAB_SCENARIO_SCHEDULE, &again);
  assert_same_run(&drawn, &again);
  assert_true(slice_equal(buf_slice(&drawn.scenario), buf_slice(&again.scenario)));
  repeat(&config, &drawn, LAB_SCENARIO_MESSAGES, &listed);
  assert_same_run(&drawn, &listed);
  repeat(&config, &listed, LAB_SCENARIO_MESSAGES, &quiet);
  assert_same_run(&drawn, &quiet);
  assert_true(slice_equal(buf_slice(&listed.scenario), buf_slice(&quiet.scenario)));
  lab_result_free(&plain);
  lab_result_free(&drawn);
  lab_result_free(&again);
  lab_result_free(&listed);
  lab_result_free(&quiet);
}

TEST(test_a_written_run_happens_again)
{
  for (uint64_t seed = 1; seed <= 3; seed++) {
    assert_repeats(VORTEX_SOURCE "/tests/campaigns/correct/lin_kv_abd.lua", "lin-kv", seed);
    assert_repeats(VORTEX_SOURCE "/tests/campaigns/broken/g_set_lost_update.lua", "g-set", seed);
    assert_repeats(VORTEX_SOURCE "/tests/campaigns/broken/unique_ids_restart.lua", "unique-ids", seed);
    assert_repeats(VORTEX_SOURCE "/tests/campaigns/broken/broadcast_no_retry.lua", "broadcast", seed);
    assert_repeats(VORTEX_SOURCE "/examples/lin_kv.lua", "lin-kv", seed);
    assert_repeats(VORTEX_SOURCE "/examples/txn_list_append_single.lua", "txn-list-append", seed);
    assert_repeats(VORTEX_SOURCE "/examples/kafka_single.lua", "kafka", seed);
  }
}

/* ---- what is refused ---- */

#define RUN "{\"scenario\": 1, \"run\": {\"nodes\": 3, \"clients\": 2}, "

static void assert_refused(const char *text, const char *expected)
{
  struct lab_scenario s;
  struct buf why = {0};
  assert_false(lab_scenario_read(&s, slice_of(text, strlen(text)), &why));
  buf_append_char(&why, '\0');
  if (strstr(why.data, expected) == NULL) {
    fail_msg("\"%s\" is not in \"%s\", said of %s", expected, why.data, text);
  }
  buf_free(&why);
  lab_scenario_free(&s);
}

TEST(test_what_is_no_scenario)
{
  static const char *const cases[][2] = {
      {"", "line 1, column 1: "},
      {"{\n  \"scenario\" 1}", "line 2, column 14: "},
      {"[]", "this is no scenario: an object expected"},
      {"{}", "it has no \"scenario\""},
      {"{\"scenario\": 1, \"run\": {}}", "it has no \"operations\""},
      {"{\"scenario\": 2, \"run\": {}, \"operations\": []}", "scenario: its notation has the version 2; this program knows version 1"},
      {RUN "\"operations\": [], \"notes\": 1}", "notes: a scenario has no such member"},
      {"{\"scenario\": 1, \"run\": {\"node\": 3}, \"operations\": []}", "node: a run has no such member"},
      {"{\"scenario\": 1, \"run\": {\"nodes\": 0}, \"operations\": []}", "nodes: an integer from 1 to 4096 expected, not 0"},
      {"{\"scenario\": 1, \"run\": {\"rate\": 0}, \"operations\": []}", "rate must be greater than 0"},
      {"{\"scenario\": 1, \"run\": {\"latency_dist\": \"odd\"}, \"operations\": []}", "latency_dist: constant, uniform"},
      {"{\"scenario\": 1, \"run\": {\"nemesis\": [\"fire\"]}, \"operations\": []}", "nemesis: there is no fault \"fire\""},
      {RUN "\"operations\": {}}", "operations: a list expected"},
      {RUN "\"operations\": [7]}", "operations[0]: an object expected, not 7"},
      {RUN "\"operations\": [{\"client\": 0, \"f\": \"read\"}]}", "operations[0]: either \"at_ms\" or \"after_healing_ms\" expected"},
      {RUN "\"operations\": [{\"at_ms\": 1, \"f\": \"read\"}]}", "operations[0]: \"client\" expected"},
      {RUN "\"operations\": [{\"at_ms\": 1, \"client\": 2, \"f\": \"read\"}]}",
       "operations[0].client: an integer from 0 to 1 expected, not 2"},
      {RUN "\"operations\": [{\"at_ms\": -1, \"client\": 0, \"f\": \"read\"}]}", "operations[0].at_ms: a number from 0 to "},
      {RUN "\"operations\": [{\"at_ms\": 2, \"client\": 0, \"f\": \"read\"}, {\"at_ms\": 1, \"client\": 0, \"f\": \"read\"}]}",
       "operations[1]: client 0 has a later operation before it"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\"}]}", "faults[0]: \"nodes\", a list of names, expected"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\", \"nodes\": [\"n7\"]}]}",
       "faults[0]: the name of a node expected, not \"n7\""},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\", \"nodes\": [\"n1\", \"n1\"]}]}", "faults[0]: a node is named twice"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\", \"nodes\": [\"n1\"]}]}", "faults[0].begin_ms: expected"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\", \"nodes\": [\"n1\"], \"begin_ms\": 2, \"end_ms\": 1}]}",
       "faults[0]: it ends before it begins"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"loss\", \"nodes\": [\"n1\"], \"begin_ms\": 2}]}",
       "faults[0]: \"strength\" expected"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"clock\", \"nodes\": [\"n1\"], \"begin_ms\": 2}]}",
       "faults[0]: \"clocks\" expected"},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"kill\", \"target\": \"ring\", \"nodes\": [\"n1\"], \"begin_ms\": 2}]}",
       "faults[0]: kill has no target \"ring\""},
      {RUN "\"operations\": [], \"faults\": [{\"fault\": \"partition\", \"target\": \"ring\", \"nodes\": [\"n1\"], \"begin_ms\": 2}]}",
       "faults[0]: a ring names all nodes, in their order"},
      {RUN "\"operations\": [], \"messages\": [{\"from\": \"n0\"}]}", "messages[0].from: the name of a node expected, not \"n0\""},
      {RUN "\"operations\": [], \"messages\": [{\"from\": \"n1\", \"to\": \"n2\"}]}", "messages[0]: \"type\" expected"},
      {RUN "\"operations\": [], \"messages\": [{\"from\": \"n1\", \"to\": \"n2\", \"type\": \"a\"}]}",
       "messages[0]: either \"delay_ms\" or \"lost\" expected"},
      {RUN "\"operations\": [], \"messages\": [{\"from\": \"n1\", \"to\": \"n2\", \"type\": \"a\", \"nth\": 0, \"lost\": true}]}",
       "messages[0].nth: an integer from 1 on expected, not 0"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    assert_refused(cases[i][0], cases[i][1]);
  }
}

/* A scenario that a person has written: what is left out has a meaning. */
TEST(test_a_scenario_by_hand)
{
  static const char text[] = RUN "\"operations\": [{\"at_ms\": 1.5, \"client\": 1, \"f\": \"read\"}],\n"
                                 "\"faults\": [{\"fault\": \"kill\", \"nodes\": [\"n2\"], \"begin_ms\": 2}],\n"
                                 "\"messages\": [{\"from\": \"n1\", \"to\": \"n2\", \"type\": \"a\", \"lost\": true}]}";
  struct lab_scenario s;
  struct buf why = {0};
  assert_true(lab_scenario_read(&s, SLICE(text), &why));
  assert_int_equal(s.operations[0].at_ns, 1500000);
  assert_int_equal(s.events[0].order[0], 1); /* without "first_name", the first one is n1 */
  assert_int_equal(s.events[0].target_count, 1);
  assert_true(s.events[0].end_ns == UINT64_MAX);
  assert_true(s.quiet);
  assert_int_equal(s.delay_ns, SIM_MS);
  assert_true(s.messages[0].delivery.lost);
  assert_int_equal(s.messages[0].nth, 1);
  assert_string_equal(s.config.workload, "lin-kv");
  lab_scenario_free(&s);
}

int main(void)
{
  cache = script_cache_new();
  int failed = test_run(NULL, NULL);
  script_cache_free(cache);
  return failed;
}
