#include "lab/campaign/swarm.h"

#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "test.h"

static struct lab_options with_faults(void)
{
  struct lab_options o;
  lab_options_default(&o);
  for (int i = 0; i < SIM_FAULTS; i++) {
    o.base.faults[o.base.fault_count++] = (struct sim_fault_spec){.fault = (enum sim_fault)i, .target = SIM_TARGET_ANY};
  }
  return o;
}

static void assert_describes(const struct lab_options *o, uint64_t seed, bool campaign, const char *expected)
{
  struct lab_config c;
  struct buf text = {0};
  lab_draw(o, seed, campaign, &c);
  lab_describe(&c, &text);
  buf_append_char(&text, '\0');
  assert_string_equal(text.data, expected);
  buf_free(&text);
}

TEST(test_a_single_run_has_the_defaults_of_maelstrom)
{
  struct lab_options o;
  lab_options_default(&o);
  struct lab_config c;
  lab_draw(&o, 77, false, &c);
  assert_string_equal(c.workload, "lin-kv");
  assert_int_equal(c.seed, 77);
  assert_int_equal(c.nodes, 5);
  assert_int_equal(c.first_name, 1);
  assert_int_equal(c.clients, 10); /* lin-kv: 2n */
  assert_true(c.rate == 5);
  assert_int_equal(c.time_limit_ns, 60 * SIM_S);
  assert_int_equal(c.latency.mean_ns, 0);
  assert_int_equal(c.latency.dist, SIM_CONSTANT);
  assert_int_equal(c.nemesis_interval_ns, 10 * SIM_S);
  assert_string_equal(c.topology, "grid");
  assert_int_equal(c.max_txn_length, 4);
  assert_int_equal(c.max_writes_per_key, 16);
  assert_int_equal(c.seq_window, 0);
  assert_int_equal(c.fault_count, 0);
  assert_false(c.reorder_keys);
  o.base.workload = "echo";
  lab_draw(&o, 77, false, &c);
  assert_int_equal(c.clients, 5);
}

TEST(test_what_is_given_is_taken)
{
  struct lab_options o = with_faults();
  o.given = ~0u;
  o.base.workload = "g-set";
  o.base.nodes = 9;
  o.base.first_name = 4;
  o.base.rate = 0.5;
  o.base.time_limit_ns = 7 * SIM_S;
  o.base.latency = (struct sim_latency){.dist = SIM_HEAVY, .mean_ns = 3};
  o.base.nemesis_interval_ns = 5;
  o.base.topology = "total";
  o.clients_per_node = 3;
  strcpy(o.header.workload, "echo");
  o.header.nodes = 2;
  for (uint64_t seed = 0; seed < 50; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, true, &c);
    assert_string_equal(c.workload, "g-set");
    assert_int_equal(c.nodes, 9);
    assert_int_equal(c.first_name, 4);
    assert_true(c.rate == 0.5);
    assert_int_equal(c.time_limit_ns, 7 * SIM_S);
    assert_int_equal(c.latency.dist, SIM_HEAVY);
    assert_int_equal(c.latency.mean_ns, 3);
    assert_int_equal(c.nemesis_interval_ns, 5);
    assert_string_equal(c.topology, "total");
    assert_int_equal(c.clients, 27);
  }
  o.clients_per_node = 0;
  o.base.clients = 2;
  struct lab_config c;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.clients, 2);
}

TEST(test_the_header_fixes_workload_and_node_count)
{
  struct lab_options o;
  lab_options_default(&o);
  strcpy(o.header.workload, "broadcast");
  o.header.nodes = 25;
  for (uint64_t seed = 0; seed < 40; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, seed % 2 == 0, &c);
    assert_string_equal(c.workload, "broadcast");
    assert_int_equal(c.nodes, 25);
    assert_int_equal(c.first_name, 0);
  }
}

TEST(test_the_header_says_how_its_workload_is_judged)
{
  struct lab_options o;
  struct lab_config c;
  lab_options_default(&o);
  strcpy(o.header.workload, "txn-rw-register");
  lab_draw(&o, 1, false, &c);
  assert_string_equal(c.consistency_models, "strict-serializable");
  strcpy(o.header.consistency_models, "read-committed");
  lab_draw(&o, 1, false, &c);
  assert_string_equal(c.consistency_models, "read-committed");
  o.given = LAB_GIVEN_WORKLOAD; /* the header's line is not the one that was typed */
  lab_draw(&o, 1, false, &c);
  assert_string_equal(c.consistency_models, "strict-serializable");
  o.given = LAB_GIVEN_CONSISTENCY;
  o.base.consistency_models = "read-atomic";
  lab_draw(&o, 1, false, &c);
  assert_string_equal(c.consistency_models, "read-atomic");
}

TEST(test_transactions_differ_in_keys_and_lengths)
{
  struct lab_options o;
  lab_options_default(&o);
  o.base.workload = "txn-list-append";
  o.given = LAB_GIVEN_WORKLOAD;
  unsigned keys = 0, lengths = 0, writes = 0; /* bits */
  for (uint64_t seed = 1; seed <= 60; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, true, &c);
    assert_in_range(c.key_count, 2, 20);
    assert_in_range(c.max_txn_length, 2, 8);
    assert_in_range(c.max_writes_per_key, 4, 64);
    keys |= 1u << c.key_count;
    lengths |= 1u << c.max_txn_length;
    writes |= 1u << c.max_writes_per_key / 4;
  }
  assert_int_equal(keys, 1u << 2 | 1u << 3 | 1u << 5 | 1u << 10 | 1u << 20);
  assert_int_equal(lengths, 1u << 2 | 1u << 4 | 1u << 8);
  assert_int_equal(writes, 1u << 1 | 1u << 4 | 1u << 16);
  o.given |= LAB_GIVEN_KEY_COUNT | LAB_GIVEN_TXN_LENGTH | LAB_GIVEN_WRITES_PER_KEY;
  o.base.key_count = 7;
  struct lab_config c;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.key_count, 7);
  assert_int_equal(c.max_txn_length, 4);
  assert_int_equal(c.max_writes_per_key, 16);
  o.base.workload = "kafka";
  o.given = LAB_GIVEN_WORKLOAD;
  o.base.key_count = 0;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.key_count, 0);
}

/* What a seed means may never change: reports name seeds. */
TEST(test_known_draws)
{
  struct lab_options o = with_faults();
  assert_describes(&o, 1, true,
                   "lin-kv, 2 nodes n0 to n1, 4 clients, 34/s for 33 s, no latency, keys reordered, faults partition-oneway kill pause "
                   "loss duplicate clock disk every 1.479 s");
  assert_describes(
      &o, 2, true,
      "lin-kv, 3 nodes n0 to n2, 12 clients, 58/s for 30 s, no latency, faults partition-oneway kill pause slow loss duplicate "
      "clock disk every 8.155 s");
  assert_describes(&o, UINT64_MAX, true,
                   "lin-kv, 4 nodes n0 to n3, 16 clients, 48/s for 10 s, latency 23 ms uniform, faults partition-oneway pause slow loss "
                   "duplicate clock disk every 1.803 s");
  o.given = LAB_GIVEN_WORKLOAD;
  o.base.workload = "broadcast";
  o.base.fault_count = 2;
  assert_describes(&o, 1, true,
                   "broadcast, 2 nodes n0 to n1, 4 clients, 34/s for 33 s, no latency, topology tree2, keys reordered, faults "
                   "partition-oneway every 1.479 s");
  assert_describes(&o, 3, true,
                   "broadcast, 7 nodes n0 to n6, 28 clients, 41/s for 40 s, latency 17 ms uniform, topology total, keys reordered, faults "
                   "partition-oneway every 4.315 s");
  assert_describes(&o, 1, false,
                   "broadcast, 5 nodes n1 to n5, 5 clients, 5/s for 60 s, no latency, topology grid, faults partition "
                   "partition-oneway every 10 s");
}

TEST(test_one_option_leaves_the_other_draws_as_they_were)
{
  for (uint64_t seed = 1; seed <= 30; seed++) {
    struct lab_options o = with_faults();
    struct lab_config all, some;
    lab_draw(&o, seed, true, &all);
    o.given = LAB_GIVEN_RATE | LAB_GIVEN_LATENCY;
    o.base.rate = 100;
    o.base.fault_count = 4;
    lab_draw(&o, seed, true, &some);
    assert_int_equal(all.nodes, some.nodes);
    assert_int_equal(all.time_limit_ns, some.time_limit_ns);
    assert_int_equal(all.latency.dist, some.latency.dist);
    assert_int_equal(all.clients, some.clients);
    assert_int_equal(all.nemesis_interval_ns, some.nemesis_interval_ns);
    assert_int_equal(all.reorder_keys, some.reorder_keys);
  }
}

/* A load of a rate that was given lasts until it has done something. */
TEST(test_a_low_rate_takes_longer)
{
  struct lab_options o = with_faults();
  struct lab_config c;
  o.given = LAB_GIVEN_RATE;
  o.base.rate = 5;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.time_limit_ns, 80 * SIM_S);
  o.base.rate = 0.1;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.time_limit_ns, 120 * SIM_S);
  o.given |= LAB_GIVEN_TIME_LIMIT;
  o.base.time_limit_ns = 7 * SIM_S;
  lab_draw(&o, 1, true, &c);
  assert_int_equal(c.time_limit_ns, 7 * SIM_S);
}

#define SEEDS 4000

TEST(test_ranges_and_weights)
{
  struct lab_options o = with_faults();
  unsigned nodes[8] = {0}, dists[4] = {0}, faults[SIM_FAULTS] = {0}, reordered = 0, per_node[5] = {0}, slow_rates = 0, no_latency = 0;
  unsigned seconds[41] = {0};
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, true, &c);
    assert_in_range(c.nodes, 1, 7);
    assert_true(c.rate >= 1 && c.rate <= 100);
    assert_true((c.rate + 1) * (double)c.time_limit_ns / 1e9 >= 400);
    assert_in_range(c.time_limit_ns, 10 * SIM_S, 40 * SIM_S);
    assert_in_range(c.nemesis_interval_ns, SIM_S, 10 * SIM_S);
    assert_true(c.nemesis_interval_ns <= c.time_limit_ns / 3);
    assert_true(c.latency.mean_ns <= 100 * SIM_MS);
    assert_in_range(c.fault_count, 1, SIM_FAULTS);
    assert_int_equal(c.clients % c.nodes, 0);
    nodes[c.nodes]++;
    seconds[c.time_limit_ns / SIM_S]++;
    dists[c.latency.dist]++;
    reordered += c.reorder_keys;
    assert_in_range(c.clients / c.nodes, 1, 4);
    per_node[c.clients / c.nodes]++;
    slow_rates += c.rate <= 20;
    no_latency += c.latency.mean_ns == 0;
    for (size_t i = 0; i < c.fault_count; i++) {
      faults[c.faults[i].fault]++;
    }
  }
  for (int t = 10; t <= 40; t++) {
    assert_in_range(seconds[t], SEEDS / 31 / 2, SEEDS / 31 * 2);
  }
  for (int n = 1; n <= 7; n++) {
    assert_in_range(nodes[n], SEEDS / 20, SEEDS / 2);
  }
  assert_true(nodes[3] > 2 * nodes[4] && nodes[5] > 2 * nodes[6]);
  for (int d = 0; d < 4; d++) {
    assert_in_range(dists[d], SEEDS / 5, SEEDS / 3);
  }
  for (int f = 0; f < SIM_FAULTS; f++) {
    assert_in_range(faults[f], SEEDS * 7 / 10, SEEDS * 8 / 10);
  }
  assert_in_range(reordered, SEEDS / 5, SEEDS * 3 / 10);
  assert_int_equal(per_node[1] + per_node[3], 0); /* lin-kv */
  assert_in_range(per_node[2], SEEDS * 4 / 10, SEEDS * 6 / 10);
  assert_in_range(slow_rates, SEEDS * 13 / 100, SEEDS * 18 / 100); /* 0.15: only long runs may be slow */
  assert_in_range(no_latency, SEEDS / 10, SEEDS * 15 / 100);
}

TEST(test_rates_are_log_uniform_when_there_is_time)
{
  struct lab_options o;
  lab_options_default(&o);
  o.given = LAB_GIVEN_TIME_LIMIT;
  o.base.time_limit_ns = 1000 * SIM_S;
  unsigned slow = 0;
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, true, &c);
    assert_true(c.rate >= 1 && c.rate <= 100);
    slow += c.rate <= 10;
  }
  assert_in_range(slow, SEEDS / 2, SEEDS * 6 / 10); /* H(10)/H(100) = 0.56 */
  o.base.time_limit_ns = SIM_S / 10;
  struct lab_config c;
  lab_draw(&o, 1, true, &c);
  assert_true(c.rate == 100);
}

TEST(test_at_least_one_fault)
{
  struct lab_options o = with_faults();
  o.base.fault_count = 1;
  for (uint64_t seed = 1; seed <= 100; seed++) {
    struct lab_config c;
    lab_draw(&o, seed, true, &c);
    assert_int_equal(c.fault_count, 1);
  }
}
