/* The Raft driver: groups of nodes that elect, replicate, apply and restart. */
#include "replica/raft_world.h"

WORLD_TEST(test_alone, world_new(1, false))
{
  start_all(w);
  struct outcome *first = propose(w, 0, "{\"b\": 1.0, \"a\":[ ]}", 1000);
  struct outcome *second = propose(w, 0, "\"fail\"", 1000);
  run_until(w, first, 2000);
  run_until(w, second, 10);
  assert_int_equal(first->status, 0);
  assert_int_equal(first->code, 0);
  assert_string_equal(first->value, "{\"size\":14,\"was\":{\"a\":[],\"b\":1}}");
  assert_int_equal(second->status, 0);
  assert_int_equal(second->code, 22);
  assert_string_equal(second->value, "it is to fail");
  assert_true(w->members[0].changes > 0);
  struct buf text = {0};
  status(w, 0, &text);
  assert_non_null(strstr(text.data, "\"role\":\"leader\""));
  assert_non_null(strstr(text.data, "\"voters\":[\"n0\"]"));
  assert_non_null(strstr(text.data, "\"sessions\":[{\"id\":2,\"node\":\"n0\",\"results\":2}]"));
  buf_free(&text);
}

WORLD_TEST(test_names_and_times, world_new(1, false))
{
  start_all(w);
  struct node *n = w->members[0].node;
  int error = 0;
  assert_null(node_group_open(n, &(struct node_group_config){.name = SLICE("main")}, &error));
  assert_int_equal(error, ERROR_MALFORMED);
  assert_null(node_group_open(n, &(struct node_group_config){.name = SLICE("a b")}, &error));
  assert_null(node_group_open(n, &(struct node_group_config){.name = SLICE("x"), .heartbeat_ns = 200 * NODE_MS_NS}, &error));
  assert_null(node_group_open(n, &(struct node_group_config){.name = SLICE("x"), .voters = &SLICE("n0")}, &error));
  struct node_group *g = node_group_open(n, &(struct node_group_config){.name = SLICE("orders")}, &error);
  assert_non_null(g);
  struct outcome *o = taken(w);
  node_group_propose(g, SLICE("1"), NODE_S_NS, o);
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
}

static void name_voters(struct world *w, const char *first, const char *second)
{
  w->voters[0] = first;
  w->voters[1] = second;
  w->voter_count = 2;
}

/* Nobody could ever reach such a member. */
WORLD_TEST(test_first_members_have_to_be_known, world_new(2, true))
{
  name_voters(w, "n0", "n9");
  start_member(w, 0);
  run_for(w, 10);
  assert_true(node_failed(w->members[0].node));
  expect_log(w, "raft main: invalid initial members: \"n9\" is no member of the cluster, which has n0, n1");
}

/* With others, a second majority could elect a leader of its own. */
WORLD_TEST(test_first_members_are_those_of_the_first_start, world_new(3, true))
{
  struct buf text = {0};
  name_voters(w, "n0", "n1");
  start_all(w);
  struct outcome *o = propose(w, 0, "1", 2000);
  run_until(w, o, 2000);
  for (unsigned i = 0; i < 3; i++) {
    kill_member(w, i);
  }
  name_voters(w, "n2", "n9");
  start_member(w, 0);
  start_member(w, 2);
  run_for(w, 3000);
  status(w, 0, &text);
  assert_non_null(strstr(text.data, "\"voters\":[\"n1\",\"n0\"]")); /* as the core has them */
  assert_int_equal(node_group_leader(w->members[0].group).len, 0);
  assert_int_equal(node_group_leader(w->members[2].group).len, 0);
  start_member(w, 1);
  o = propose(w, 2, "2", 3000);
  run_until(w, o, 3000);
  assert_int_equal(o->status, 0);
  expect_text(w, 0, "12");
  buf_free(&text);
}

WORLD_TEST(test_three, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  for (unsigned i = 0; i < 3; i++) {
    struct outcome *o = propose(w, (l + i) % 3, i == 0 ? "\"x\"" : i == 1 ? "\"y\"" : "\"z\"", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
    assert_int_equal(o->code, 0);
  }
  struct outcome *o = propose(w, (l + 1) % 3, "{\"fail\":1}", 1000);
  run_until(w, o, 1000);
  assert_int_equal(o->code, 22);
  assert_string_equal(o->value, "it is to fail");
  run_for(w, 300);
  for (unsigned i = 0; i < 3; i++) {
    expect_text(w, i, "\"x\"\"y\"\"z\"");
  }
  expect_log(w, "leads in term 1");
  expect_log(w, "follows n");
}

/* What cannot be carried is the same on every replica, and whoever answers. */
WORLD_TEST(test_large_results, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  char most[40];
  char more[40];
  snprintf(most, sizeof most, "\"large %u\"", NODE_RESULT_MAX_BYTES);
  snprintf(more, sizeof more, "\"large %u\"", NODE_RESULT_MAX_BYTES + 1);
  for (unsigned i = 0; i < 3; i++) {
    struct outcome *o = propose(w, (l + i) % 3, most, 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->code, 0);
    assert_int_equal(o->len, NODE_RESULT_MAX_BYTES);
    o = propose(w, (l + i) % 3, more, 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
    assert_int_equal(o->code, 13);
    assert_string_equal(o->value, "the result is larger than 4 MiB");
    o = propose(w, (l + i) % 3, "\"large error 9001\"", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->code, 22);
    assert_int_equal(o->len, NODE_RESULT_TEXT_MAX);
  }
  struct outcome *after = propose(w, l, "1", 1000);
  run_until(w, after, 1000);
  assert_int_equal(after->code, 0);
}

/* Results are kept until their node no longer asks for them: in sum they have a limit, too. */
TEST(test_many_large_results)
{
  enum {
    FIT = NODE_RESULTS_MAX_BYTES / NODE_RESULT_MAX_BYTES,
  };
  struct world *w = world_new(1, false);
  start_all(w);
  leader(w);
  struct outcome *all[FIT + 1];
  char most[40];
  snprintf(most, sizeof most, "\"large %u\"", NODE_RESULT_MAX_BYTES);
  run_until(w, propose(w, 0, "1", 1000), 1000); /* from here on all leave at once */
  for (unsigned round = 0; round < 2; round++) {
    for (unsigned i = 0; i <= FIT; i++) {
      all[i] = propose(w, 0, most, 1000);
    }
    run_until(w, all[FIT], 1000);
    for (unsigned i = 0; i <= FIT; i++) {
      assert_true(all[i]->done);
      assert_int_equal(all[i]->code, i < FIT ? 0 : 13);
    }
    assert_string_equal(all[FIT]->value, "the results that this node has not taken yet are larger than 64 MiB");
  }
  world_free(w);
}

WORLD_TEST(test_duplicates_are_applied_once, world_new(3, true))
{
  w->copies = 3;
  start_all(w);
  unsigned l = leader(w);
  struct outcome *all[30];
  for (unsigned i = 0; i < 30; i++) {
    all[i] = propose(w, (l + i) % 3, "0", 1000);
    if (i % 5 == 0) {
      run_for(w, 3);
    }
  }
  run_for(w, 1500);
  for (unsigned i = 0; i < 30; i++) {
    assert_true(all[i]->done);
    assert_int_equal(all[i]->status, 0);
  }
  for (unsigned i = 0; i < 3; i++) {
    assert_int_equal(w->members[i].count, 30);
  }
}

static bool lose_results(struct world *w, const char *line)
{
  (void)w;
  return strstr(line, "raft_result") != NULL && strstr(line, "\"nonce\"") == NULL;
}

/* The leader's answer may be lost: the node's own replica has it as well. */
WORLD_TEST(test_own_replica_answers, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  w->drop = lose_results;
  struct outcome *o = propose(w, (l + 1) % 3, "1", 1000);
  run_until(w, o, 400);
  assert_int_equal(o->status, 0);
}

static bool lose_proposals(struct world *w, const char *line)
{
  (void)w;
  return strstr(line, "raft_propose") != NULL;
}

WORLD_TEST(test_lost_copies_are_sent_again, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  struct outcome *o = propose(w, f, "1", 1000);
  run_until(w, o, 1000); /* the session is open */
  w->drop = lose_proposals;
  o = propose(w, f, "2", 2000);
  run_for(w, 200);
  assert_false(o->done);
  w->drop = NULL;
  run_until(w, o, 500);
  assert_int_equal(o->status, 0);
}

WORLD_TEST(test_new_leader_is_asked_again, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  struct outcome *o = propose(w, f, "1", 1000);
  run_until(w, o, 1000);
  o = propose(w, f, "2", 3000);
  struct outcome *own = propose(w, l, "3", 3000);
  cut_off(w, l, true);
  run_until(w, o, 3000);
  assert_int_equal(o->status, 0);
  cut_off(w, l, false);
  run_until(w, own, 3000);
  assert_int_equal(own->status, 0);
  run_for(w, 500);
  for (unsigned i = 0; i < 3; i++) {
    assert_int_equal(w->members[i].count, 3);
  }
}

/* Cut off, nothing is sent: that is definite. */
WORLD_TEST(test_no_quorum, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  cut_off(w, f, true);
  run_for(w, 1000);
  assert_int_equal(node_group_leader(w->members[f].group).len, 0);
  struct outcome *o = propose(w, f, "1", 500);
  struct outcome *read = taken(w);
  node_group_read(w->members[f].group, 500 * NODE_MS_NS, read);
  run_until(w, o, 600);
  run_until(w, read, 600);
  assert_int_equal(o->status, ERROR_NO_QUORUM);
  assert_int_equal(read->status, ERROR_NO_QUORUM);
  /* A leader has appended it: it may come true. */
  cut_off(w, (l + 2) % 3, true);
  o = propose(w, l, "2", 200);
  run_until(w, o, 300);
  assert_int_equal(o->status, ERROR_NO_QUORUM); /* it only waits for its session */
}

WORLD_TEST(test_appended_is_indefinite, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  struct outcome *o = propose(w, l, "1", 500);
  run_until(w, o, 600);
  cut_off(w, l, true);
  o = propose(w, l, "2", 100);
  run_until(w, o, 300);
  assert_int_equal(o->status, ERROR_TIMEOUT);
}

WORLD_TEST(test_reads, world_new(3, true))
{
  for (unsigned i = 0; i < 3; i++) {
    w->members[i].reads_text = true;
  }
  start_all(w);
  unsigned l = leader(w);
  for (unsigned i = 1; i <= 20; i++) {
    struct outcome *o = propose(w, (l + i) % 3, "7", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
    struct outcome *reads[3];
    for (unsigned k = 0; k < 3; k++) {
      reads[k] = taken(w);
      node_group_read(w->members[k].group, NODE_S_NS, reads[k]);
    }
    for (unsigned k = 0; k < 3; k++) {
      run_until(w, reads[k], 1000);
      assert_int_equal(reads[k]->status, 0);
      assert_true(reads[k]->code >= (long long)i);
    }
  }
}

WORLD_TEST(test_cancelled, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  struct node *n = w->members[l].node;
  struct node_group *g = w->members[l].group;
  struct outcome *o = taken(w);
  node_cancel(n, node_group_propose(g, SLICE("1"), NODE_S_NS, o));
  node_cancel(n, node_group_read(g, NODE_S_NS, o));
  node_cancel(n, node_group_transfer(g, SLICE("n1"), NODE_S_NS, o));
  node_cancel(n, node_group_propose(g, SLICE("1"), NODE_S_NS, o));
  uint64_t token = node_group_propose(g, SLICE("2"), NODE_S_NS, o);
  run_for(w, 1);
  node_cancel(n, token);
  run_for(w, 1500);
  assert_false(o->done);
  struct outcome *after = propose(w, l, "3", 1000);
  run_until(w, after, 1000);
}

WORLD_TEST(test_restart, world_new(3, true))
{
  start_all(w);
  for (unsigned round = 0; round < 4; round++) {
    unsigned l = leader(w);
    for (unsigned i = 0; i < 5; i++) {
      struct outcome *o = propose(w, (l + i) % 3, "5", 2000);
      run_until(w, o, 2000);
      assert_int_equal(o->status, 0);
    }
    for (unsigned i = 0; i < 3; i++) {
      kill_member(w, i);
    }
    run_for(w, 50);
    start_all(w);
  }
  leader(w);
  struct outcome *o = propose(w, 0, "6", 2000);
  run_until(w, o, 2000);
  run_for(w, 300);
  for (unsigned i = 0; i < 3; i++) {
    expect_text(w, i, "555555555555555555556");
  }
  expect_log(w, "recovered ");
}

/* A value holds as long as the call that gets it, whatever the service asks for meanwhile. */
WORLD_TEST(test_answers_hold, world_new(1, false))
{
  start_all(w);
  leader(w);
  w->members[0].changes_to = "a name of some length, which is no member of the cluster";
  for (unsigned i = 0; i < 5; i++) {
    struct outcome *o = propose(w, 0, "\"a command\"", 1000);
    run_until(w, o, 1000);
    char expected[80];
    snprintf(expected, sizeof expected, "{\"size\":%u,\"was\":\"a command\"}", 11 * (i + 1));
    assert_string_equal(o->value, expected);
  }
}

WORLD_TEST(test_window, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  struct outcome *o = propose(w, f, "1", 1000);
  run_until(w, o, 1000);
  w->count_with[0] = "raft_propose";
  struct outcome *all[3000];
  for (unsigned i = 0; i < 3000; i++) {
    all[i] = propose(w, f, "1", 5000);
  }
  run_for(w, 1);
  assert_int_equal(w->sends_with[0], 1); /* with all that fit into the window */
  struct buf text = {0};
  status(w, f, &text);
  assert_non_null(strstr(text.data, "\"proposals\":{\"waiting\":1976,\"in_flight\":1024}"));
  run_for(w, 5000);
  for (unsigned i = 0; i < 3000; i++) {
    assert_true(all[i]->done);
    assert_int_equal(all[i]->status, 0);
  }
  assert_int_equal(w->members[f].count, 3001);
  assert_int_equal(w->members[l].count, 3001);
  buf_free(&text);
}

/* What arises in one turn is one append and one message to each member. */
WORLD_TEST(test_batches, world_new(3, false))
{
  start_all(w);
  unsigned l = leader(w);
  struct outcome *o = propose(w, l, "1", 1000);
  run_until(w, o, 1000);
  run_for(w, 20);
  w->count_with[0] = "\"command\"";
  w->count_with[1] = "raft_append\"";
  for (unsigned i = 0; i < 100; i++) {
    o = propose(w, l, "1", 1000);
  }
  run_until(w, o, 50);
  assert_int_equal(w->sends_with[0], 2);
}

WORLD_TEST(test_too_large, world_new(1, false))
{
  start_all(w);
  leader(w);
  char *big = memory_must(malloc(NODE_PROPOSAL_MAX_BYTES + 10));
  memset(big, 'x', NODE_PROPOSAL_MAX_BYTES + 9);
  big[0] = '"';
  big[NODE_PROPOSAL_MAX_BYTES + 8] = '"';
  big[NODE_PROPOSAL_MAX_BYTES + 9] = '\0';
  struct outcome *o = propose(w, 0, big, 1000);
  assert_false(o->done);
  run_until(w, o, 10);
  assert_int_equal(o->status, ERROR_TOO_LARGE);
  free(big);
}

/* Commands without a result may take so much memory, and no more. Behind small ones there is always room for a large one. */
WORLD_TEST(test_too_much, world_new(3, false))
{
  start_member(w, 0); /* there is no leader yet: they wait */
  char *big = memory_must(malloc(NODE_PROPOSAL_MAX_BYTES + 1));
  memset(big, 'x', NODE_PROPOSAL_MAX_BYTES);
  big[0] = big[NODE_PROPOSAL_MAX_BYTES - 1] = '"';
  big[NODE_PROPOSAL_MAX_BYTES] = '\0';
  struct outcome *small = propose(w, 0, "1", 500);
  struct outcome *large = propose(w, 0, big, 500);
  struct outcome *last = propose(w, 0, "2", 500);
  run_until(w, last, 10);
  assert_int_equal(last->status, ERROR_BUSY);
  assert_false(small->done || large->done);
  run_for(w, 1000);
  assert_int_equal(large->status, ERROR_NO_QUORUM);
  last = propose(w, 0, "2", 500); /* there is room again */
  run_for(w, 100);
  assert_false(last->done);
  free(big);
}

WORLD_TEST(test_apply_that_fails_stops_the_node, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  w->members[f].refuses = "poison";
  struct outcome *o = propose(w, l, "\"poison\"", 1000);
  struct outcome *waits = propose(w, f, "\"poison\"", 1000);
  run_until(w, o, 1000);
  run_for(w, 200);
  assert_int_equal(o->status, 0);
  assert_true(node_failed(w->members[f].node) && !node_failed_by_disk(w->members[f].node));
  assert_int_equal(node_state(w->members[f].node), NODE_STOPPED);
  assert_true(w->members[f].stopped);
  assert_true(waits->done);
  assert_true(waits->status == ERROR_TIMEOUT || waits->status == ERROR_STOPPED || waits->status == 0);
  expect_log(w, "could not be applied");
}

WORLD_TEST(test_stop, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  struct outcome *o = propose(w, f, "1", 1000);
  run_until(w, o, 1000);
  w->drop = lose_proposals;
  struct outcome *sent = propose(w, f, "2", 1000);
  run_for(w, 5);
  struct outcome *fresh = propose(w, f, "3", 1000);
  struct outcome *read = taken(w);
  node_group_read(w->members[f].group, NODE_S_NS, read);
  node_stop(w->members[f].node);
  assert_int_equal(sent->status, ERROR_TIMEOUT);
  assert_int_equal(fresh->status, ERROR_STOPPED);
  assert_int_equal(read->status, ERROR_STOPPED);
  assert_true(fresh->done && read->done && sent->done);
  assert_true(w->members[f].stopped);
}

WORLD_TEST(test_failing_disk, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  struct outcome *o = propose(w, l, "1", 1000);
  run_until(w, o, 1000);
  w->members[l].sync_error = ERROR_DISK_SYNC;
  o = propose(w, l, "2", 3000);
  run_until(w, o, 100);
  assert_int_equal(o->status, ERROR_TIMEOUT);
  assert_true(node_failed(w->members[l].node) && node_failed_by_disk(w->members[l].node));
  expect_log(w, "the log has failed");
  w->members[l].sync_error = 0;
  kill_member(w, l);
  start_member(w, l);
  leader(w);
  o = propose(w, l, "3", 2000);
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
}

/* What the device cannot read is got from the others; and its file, which stays for that long, stops no start meanwhile. */
WORLD_TEST(test_unreadable_disk, world_new(3, true))
{
  start_all(w);
  struct outcome *o = propose(w, leader(w), "1", 1000);
  run_until(w, o, 1000);
  kill_member(w, 0);
  w->members[0].lost_file = 1;
  kill_member(w, 1);
  kill_member(w, 2);
  for (unsigned i = 0; i < 2; i++) {
    start_member(w, 0);
    run_for(w, 1000);
    assert_false(node_failed(w->members[0].node));
    kill_member(w, 0);
  }
  expect_log(w, "a new log takes the place of the damaged one");
  expect_log(w, "not everything has come back");
  start_all(w);
  run_for(w, 3000);
  expect_log(w, "is whole again");
  kill_member(w, 1);
  o = propose(w, 0, "2", 3000);
  run_until(w, o, 3000);
  assert_int_equal(o->status, 0);
  assert_int_equal(w->members[0].count, 2);
}

WORLD_TEST(test_full_disk, world_new(1, true))
{
  w->config.snapshot_bytes = UINT64_C(1) << 40;
  start_all(w);
  leader(w);
  struct outcome *o = propose(w, 0, "1", 1000);
  run_until(w, o, 1000);
  w->members[0].full = true;
  unsigned count = 0;
  do {
    assert_true(++count < 2000);
    o = propose(w, 0, "\"as much as it takes to fill a segment, and the next one that is allocated already\"", 1000);
    run_until(w, o, 2000);
  } while (o->status == 0);
  assert_int_equal(o->status, ERROR_DISK_FULL);
  expect_log(w, "the disk is full");
  uint64_t applied = w->members[0].count;
  w->members[0].full = false;
  run_for(w, 1500);
  expect_log(w, "got space");
  o = propose(w, 0, "1", 1000);
  run_until(w, o, 1000);
  assert_int_equal(o->status, 0);
  assert_int_equal(w->members[0].count, applied + 1);
}

static struct outcome *read_at(struct world *w, unsigned index)
{
  struct outcome *o = taken(w);
  node_group_read(w->members[index].group, NODE_S_NS, o);
  run_until(w, o, 900); /* not when its time is up */
  return o;
}

/* Without space on most disks nothing is written, and everybody says so; what is there can still be read. */
WORLD_TEST(test_full_disks_of_most, world_new(3, true))
{
  w->config.snapshot_bytes = UINT64_C(1) << 40;
  start_all(w);
  unsigned l = leader(w);
  unsigned other = (l + 1) % 3;
  w->members[other].full = w->members[(l + 2) % 3].full = true;
  struct outcome *o;
  unsigned count = 0;
  do {
    assert_true(++count < 2000);
    o = propose(w, l, "\"as much as it takes to fill a segment, and the next one that is allocated already\"", 1000);
    run_until(w, o, 2000);
  } while (o->status != ERROR_DISK_FULL);
  for (unsigned i = 0; i < 3; i++) {
    o = propose(w, i, "1", 1000);
    run_until(w, o, 900);
    assert_int_equal(o->status, ERROR_DISK_FULL);
  }
  assert_int_equal(read_at(w, l)->status, 0);
  o = read_at(w, other);
  assert_true(o->status == 0 || o->status == ERROR_DISK_FULL); /* it may have missed the last entry */
  w->members[other].full = false;
  run_for(w, 1500);
  o = propose(w, l, "1", 1000);
  run_until(w, o, 1000);
  assert_int_equal(o->status, 0);
}

/* They elect another leader as well, and one that is alone leads again: what is there can be read. */
TEST(test_full_disks_elect)
{
  for (unsigned count = 1; count <= 3; count += 2) {
    struct world *w = world_new(count, true);
    w->config.snapshot_bytes = UINT64_C(1) << 40;
    start_all(w);
    unsigned l = leader(w);
    for (unsigned i = 0; i < count; i++) {
      w->members[i].full = true;
    }
    struct outcome *o;
    unsigned proposed = 0;
    do {
      assert_true(++proposed < 2000);
      o = propose(w, l, "\"as much as it takes to fill a segment, and the next one that is allocated already\"", 1000);
      run_until(w, o, 2000);
    } while (o->status != ERROR_DISK_FULL);
    run_for(w, 100);
    kill_member(w, l);
    if (count == 1) {
      start_member(w, l);
    }
    run_for(w, 3000);
    o = read_at(w, (l + 1) % count);
    assert_int_equal(o->status, 0);
    o = propose(w, (l + 1) % count, "1", 1000);
    run_until(w, o, 900);
    assert_int_equal(o->status, ERROR_DISK_FULL);
    world_free(w);
  }
}

/* Every call's acts in this order: messages, the flush of the turn, apply, answers. */
WORLD_TEST(test_order_of_a_turn, world_new(3, true))
{
  w->watch_order = true;
  start_all(w);
  unsigned l = leader(w);
  for (unsigned i = 0; i < 200; i++) {
    propose(w, (l + i) % 3, "1", 2000);
    if (i % 7 == 0) {
      run_for(w, 1);
    }
  }
  run_for(w, 1000);
  assert_int_equal(w->members[l].count, 200);
}

static void say(struct world *w, unsigned to, const char *src, const char *body)
{
  struct buf line = {0};
  buf_printf(&line, "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":%s}", src, w->members[to].name, body);
  post_line(w, to, buf_slice(&line), 0);
  run_for(w, 1);
  buf_free(&line);
}

TEST(test_hostile_bodies)
{
  static const char *const bodies[] = {
      "{\"type\":\"raft_append\"}",
      "{\"type\":\"raft_append\",\"group\":\"main\",\"term\":\"x\"}",
      "{\"type\":\"raft_append\",\"group\":7}",
      "{\"type\":\"raft_unheard_of\",\"group\":\"main\"}",
      "{\"type\":\"raft_propose\",\"group\":\"main\"}",
      "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"open\":\"n0\",\"nonce\":5}",
      "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"session\":-1,\"sequence\":1,\"below\":1,\"command\":1}",
      "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"session\":1,\"sequence\":2000,\"below\":1,\"command\":1}",
      "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":[],\"sequence\":1}",
      "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":1,\"sequence\":0}",
      "{\"type\":\"raft_refused\",\"group\":\"main\",\"session\":1,\"sequence\":1,\"attempt\":1,\"code\":7}",
      "{\"type\":\"raft_change\",\"group\":\"main\",\"ask\":1,\"at\":0,\"members\":[]}",
      "{\"type\":\"raft_transfer\",\"group\":\"main\",\"ask\":1,\"term\":1,\"to\":7}",
      "{\"type\":\"raft_done\",\"group\":\"main\",\"ask\":{}}",
      "{\"type\":\"raft_install\",\"group\":\"main\",\"chunk\":7}",
  };
  struct world *w = world_new(3, false);
  start_all(w);
  unsigned l = leader(w);
  unsigned f = (l + 1) % 3;
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    for (unsigned k = 0; k < 2; k++) {
      unsigned to = k == 0 ? l : f;
      uint64_t before = node_stats(w->members[to].node)->skipped;
      say(w, to, w->members[(l + 2) % 3].name, bodies[i]);
      if (node_stats(w->members[to].node)->skipped != before + 1) {
        fail_msg("not skipped: %s", bodies[i]);
      }
    }
  }
  uint64_t before = node_stats(w->members[l].node)->skipped;
  say(w, l, "c5", "{\"type\":\"raft_propose\",\"group\":\"main\",\"msg_id\":3}");
  say(w, l, "n1", "{\"type\":\"raft_propose\",\"group\":\"elsewhere\",\"term\":1}");
  assert_int_equal(node_stats(w->members[l].node)->skipped, before + 2);
  struct outcome *o = propose(w, f, "1", 1000);
  run_until(w, o, 1000);
  assert_int_equal(o->status, 0);
  world_free(w);
}
