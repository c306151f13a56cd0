/* Snapshots of the Raft driver: taken, asked for, sent, installed, and none for some reason. */
#include "replica/raft_world.h"

/* Snapshots are taken, sent, installed and recovered from; made on the spot, or aside while the log goes on. */
static void take_and_install(uint64_t aside_ns, int aside_error)
{
  struct world *w = world_new(3, true);
  w->aside_ns = aside_ns;
  w->aside_error = aside_error;
  w->config.snapshot_bytes = 4096;
  w->config.tail_entries = 8;
  start_all(w);
  unsigned l = leader(w);
  unsigned away = (l + 2) % 3;
  kill_member(w, away);
  for (unsigned i = 0; i < 300; i++) {
    struct outcome *o = propose(w, (l + i % 2) % 3, "\"a command of some length, so that the log grows\"", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
  }
  expect_log(w, "took a snapshot");
  assert_int_equal(w->forks > 0, aside_ns > 0);
  start_member(w, away);
  run_for(w, 2000);
  expect_log(w, "installed a snapshot");
  assert_int_equal(w->members[away].text.len, w->members[l].text.len);
  /* … and all come back from theirs. */
  for (unsigned i = 0; i < 3; i++) {
    kill_member(w, i);
  }
  start_all(w);
  struct outcome *o = propose(w, away, "1", 3000);
  run_until(w, o, 3000);
  run_for(w, 300);
  for (unsigned i = 0; i < 3; i++) {
    assert_true(slice_equal(buf_slice(&w->members[0].text), buf_slice(&w->members[i].text)));
    assert_false(w->members[i].copied);
  }
  world_free(w);
}

TEST(test_snapshot_and_install)
{
  take_and_install(0, 0);
}

TEST(test_snapshot_made_aside)
{
  take_and_install(5 * NODE_MS_NS, 0);
  take_and_install(500 * NODE_MS_NS, 0);
  take_and_install(5 * NODE_MS_NS, ERROR_CRASH); /* the copy dies: then it is done on the spot */
}

static unsigned count_in_log(struct world *w, const char *text)
{
  unsigned count = 0;
  buf_append_char(&w->log, '\0');
  for (const char *at = w->log.data; (at = strstr(at, text)) != NULL; at++) {
    count++;
  }
  w->log.len--;
  return count;
}

/* Once each, wherever it is made. */
static void fail_snapshots(uint64_t aside_ns)
{
  struct world *w = world_new(1, false);
  w->aside_ns = aside_ns;
  w->config.snapshot_bytes = 2000;
  w->hooks.state_every = 0;
  w->members[0].snapshot_error = ERROR_CRASH;
  start_all(w);
  leader(w);
  for (unsigned i = 0; i < 200; i++) {
    struct outcome *o = propose(w, 0, "1", 1000);
    run_until(w, o, 1000);
    run_for(w, 2);
  }
  assert_in_range(count_in_log(w, "no snapshot of entry"), 3, 5); /* 2,000, 4,000, 8,000, 16,000 bytes */
  assert_int_equal(count_in_log(w, "no snapshot of entry"), w->members[0].snapshots);
  assert_int_equal(count_in_log(w, "this cannot be kept"), w->members[0].snapshots);
  w->members[0].snapshot_error = 0;
  for (unsigned i = 0; i < 400; i++) {
    struct outcome *o = propose(w, 0, "1", 1000);
    run_until(w, o, 1000);
    run_for(w, 2);
  }
  expect_log(w, "took a snapshot");
  world_free(w);
}

TEST(test_snapshot_that_fails)
{
  fail_snapshots(0);
  fail_snapshots(NODE_MS_NS);
}

/* Whatever the size, but only if something is new; one that fails is not tried again by itself. */
WORLD_TEST(test_snapshot_that_is_asked_for, world_new(1, false))
{
  w->config.snapshot_bytes = UINT64_C(1) << 40;
  start_all(w);
  leader(w);
  for (unsigned taken = 1; taken <= 3; taken++) {
    struct outcome *o = propose(w, 0, "1", 1000);
    run_until(w, o, 1000);
    for (unsigned again = 0; again < 2; again++) {
      node_group_snapshot(w->members[0].group);
      run_for(w, 100);
      assert_int_equal(count_in_log(w, "took a snapshot"), taken);
    }
  }
  w->members[0].snapshot_error = ERROR_CRASH;
  struct outcome *o = propose(w, 0, "1", 1000);
  run_until(w, o, 1000);
  node_group_snapshot(w->members[0].group);
  run_for(w, 1000);
  assert_int_equal(count_in_log(w, "no snapshot of entry"), 1);
  w->members[0].snapshot_error = 0;
  node_group_snapshot(w->members[0].group);
  run_for(w, 100);
  assert_int_equal(count_in_log(w, "took a snapshot"), 4);
}

/* One that is too large is not taken, nor from a member that would send it; everything else goes on. */
WORLD_TEST(test_snapshot_that_is_too_large, world_new(3, true))
{
  w->config.snapshot_bytes = 4096;
  w->config.snapshot_max_bytes = 3000;
  w->config.tail_entries = 8;
  start_all(w);
  unsigned l = leader(w);
  unsigned away = (l + 2) % 3;
  kill_member(w, away);
  for (unsigned i = 0; i < 100; i++) {
    struct outcome *o = propose(w, l, "\"a command of some length, so that the log grows\"", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
  }
  expect_log(w, "no snapshot of entry ");
  expect_log(w, "larger than its limit. The log keeps growing.");
  for (unsigned i = 0; i < 2; i++) { /* now the others may */
    kill_member(w, (l + i) % 3);
  }
  w->config.snapshot_max_bytes = 0;
  for (unsigned i = 0; i < 2; i++) {
    start_member(w, (l + i) % 3);
  }
  for (unsigned i = 0; i < 100; i++) {
    struct outcome *o = propose(w, l, "\"a command of some length, so that the log grows\"", 2000);
    run_until(w, o, 2000);
    assert_int_equal(o->status, 0);
  }
  expect_log(w, "took a snapshot");
  w->config.snapshot_max_bytes = 3000;
  start_member(w, away);
  run_for(w, 1000);
  expect_log(w, "the snapshot is larger than its limit");
  assert_int_equal(w->members[away].text.len, 0);
  struct outcome *o = propose(w, away, "1", 2000); /* the leader's answer is enough */
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
}

/* A snapshot that finds no room stops nothing, is complained of once, and is there when there is room. */
WORLD_TEST(test_no_room_for_a_snapshot, world_new(1, true))
{
  w->config.snapshot_bytes = 4096;
  start_all(w);
  leader(w);
  struct outcome *o = propose(w, 0, "1", 1000);
  run_until(w, o, 1000);
  run_for(w, 100);
  w->members[0].no_snapshots = true;
  for (unsigned i = 0; i < 300; i++) {
    o = propose(w, 0, "\"a command of some length, so that the log grows\"", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
    run_for(w, 100);
  }
  assert_int_equal(count_in_log(w, "no room for a snapshot"), 1);
  assert_int_equal(count_in_log(w, "the disk is full"), 0);
  assert_int_equal(count_in_log(w, "took a snapshot"), 0);
  w->members[0].no_snapshots = false;
  run_for(w, 11000);
  expect_log(w, "took a snapshot");
}
