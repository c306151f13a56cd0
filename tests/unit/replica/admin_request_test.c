/* Changes of members and transfers of leadership, as nodes ask for them. */
#include "replica/raft_world.h"

static struct outcome *change(struct world *w, unsigned index, const char *const *names, size_t count, uint64_t timeout_ms)
{
  struct slice voters[WORLD_NODES];
  struct outcome *o = taken(w);
  for (size_t i = 0; i < count; i++) {
    voters[i] = slice_of(names[i], strlen(names[i]));
  }
  node_group_change(w->members[index].group, voters, count, NULL, 0, timeout_ms * NODE_MS_NS, o);
  return o;
}

TEST(test_grow_and_shrink)
{
  static const char *const names[] = {"n0", "n1", "n2"};
  struct world *w = world_new(3, true);
  w->voters[0] = "n0";
  w->voter_count = 1;
  start_all(w);
  leader(w);
  /* One that is no member may propose, though it cannot read. */
  struct outcome *o = propose(w, 2, "1", 3000);
  struct outcome *read = taken(w);
  node_group_read(w->members[2].group, NODE_S_NS, read);
  run_until(w, o, 3000);
  run_until(w, read, 100);
  assert_int_equal(o->status, 0);
  assert_int_equal(read->status, ERROR_UNAVAILABLE);
  o = change(w, 2, names, 3, 5000);
  run_until(w, o, 5000);
  assert_int_equal(o->status, 0);
  run_for(w, 500);
  expect_text(w, 1, "1");
  expect_text(w, 2, "1");
  for (unsigned i = 0; i < 3; i++) {
    o = propose(w, i, "2", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
  }
  /* Without n0, which leads, and whose session ends. */
  o = change(w, 0, names + 1, 2, 5000);
  run_until(w, o, 5000);
  assert_int_equal(o->status, 0);
  run_for(w, 2000);
  struct buf text = {0};
  status(w, 1, &text);
  assert_non_null(strstr(text.data, "\"voters\":[\"n1\",\"n2\"]"));
  assert_null(strstr(text.data, "\"node\":\"n0\""));
  assert_non_null(strstr(text.data, "\"node\":\"n1\""));
  o = propose(w, 0, "3", 5000);
  run_until(w, o, 5000);
  assert_int_equal(o->status, 0);
  status(w, 1, &text);
  assert_non_null(strstr(text.data, "\"node\":\"n0\""));
  expect_log(w, "of this node has ended");
  buf_free(&text);
  world_free(w);
}

TEST(test_bad_changes)
{
  static const char *const names[] = {"n0", "n7", "n0"};
  struct world *w = world_new(3, false);
  start_all(w);
  unsigned l = leader(w);
  struct outcome *none = change(w, l, names, 0, 500);
  struct outcome *unknown = change(w, l, names, 2, 500);
  run_for(w, 10);
  assert_int_equal(none->status, ERROR_MALFORMED);
  assert_int_equal(unknown->status, ERROR_MALFORMED);
  assert_string_equal(unknown->value, "\"n7\" is no member of the cluster, which has n0, n1, n2");
  struct outcome *twice = change(w, l, (const char *const[]){"n1", "n1"}, 2, 500);
  run_until(w, twice, 10);
  assert_string_equal(twice->value, "\"n1\" is there twice");
  struct outcome *same = change(w, (l + 1) % 3, (const char *const[]){"n0", "n1", "n2"}, 3, 500);
  run_until(w, same, 500);
  assert_int_equal(same->status, 0);
  cut_off(w, (l + 1) % 3, true);
  run_for(w, 1000);
  struct outcome *lost = change(w, (l + 1) % 3, names, 1, 500);
  run_until(w, lost, 600);
  assert_int_equal(lost->status, ERROR_NO_QUORUM);
  world_free(w);
}

/* A leader that is cut off may have been deposed: it cannot say who the members are, nor that it leads. */
WORLD_TEST(test_a_leader_says_only_what_is_confirmed, world_new(3, false))
{
  w->config.election_timeout_ns = 2 * NODE_S_NS; /* that it leads for as long as this takes */
  start_all(w);
  unsigned l = leader(w);
  run_for(w, 100);
  for (unsigned cut = 0; cut < 2; cut++) {
    cut_off(w, l, cut == 1);
    struct outcome *members = change(w, l, (const char *const[]){"n0", "n1", "n2"}, 3, 500);
    struct outcome *leads = taken(w);
    node_group_transfer(w->members[l].group, slice_of(w->members[l].name, 2), 500 * NODE_MS_NS, leads);
    run_for(w, cut == 0 ? 10 : 510);
    assert_true(members->done && leads->done);
    assert_int_equal(members->status, cut == 0 ? 0 : ERROR_NO_QUORUM);
    assert_int_equal(leads->status, cut == 0 ? 0 : ERROR_NO_QUORUM);
  }
}

/* Nobody tells a member that it was removed. It finds who leads all the same. */
TEST(test_a_removed_node_finds_the_leader)
{
  enum {
    CUT_OFF, /* it is cut off when it is removed */
    LEADER,  /* it leads, and removes itself */
    LEFT,    /* the leader that removed it goes next */
    CASES,
  };
  for (unsigned it = CUT_OFF; it < CASES; it++) {
    struct world *w = world_new(4, false);
    start_all(w);
    unsigned l = leader(w);
    unsigned gone = it == LEADER ? l : (l + 1) % 4;
    const char *names[3];
    for (unsigned i = 0; i < 3; i++) {
      names[i] = w->members[(gone + 1 + i) % 4].name;
    }
    cut_off(w, gone, it == CUT_OFF);
    struct outcome *o = change(w, l, names, 3, 2000);
    run_until(w, o, 2000);
    assert_int_equal(o->status, 0);
    if (it == LEFT) {
      kill_member(w, l);
    }
    run_for(w, 1000);
    cut_off(w, gone, false);
    o = propose(w, gone, "1", 1000);
    run_until(w, o, 1000);
    assert_int_equal(o->status, 0);
    world_free(w);
  }
}

/* While another change is under way, the members are not what they were. */
WORLD_TEST(test_a_change_back_waits, world_new(3, false))
{
  w->config.election_timeout_ns = 2 * NODE_S_NS; /* that it leads for as long as this takes */
  start_all(w);
  unsigned l = leader(w);
  run_for(w, 100);
  cut_off(w, l, true);
  struct outcome *there = change(w, l, (const char *const[]){w->members[l].name}, 1, 1000);
  run_for(w, 10);
  struct outcome *back = change(w, l, (const char *const[]){"n0", "n1", "n2"}, 3, 500);
  run_for(w, 490);
  assert_false(back->done);
  run_until(w, back, 20);
  assert_int_equal(back->status, ERROR_NO_QUORUM);
  run_until(w, there, 1000);
  assert_int_equal(there->status, ERROR_TIMEOUT);
}

static struct outcome *ask_for(struct world *w, unsigned index, bool transfer, uint64_t timeout_ms)
{
  if (!transfer) {
    return change(w, index, (const char *const[]){"n0"}, 1, timeout_ms);
  }
  struct member *m = &w->members[index];
  struct outcome *o = taken(w);
  node_group_transfer(m->group, slice_of(m->name, strlen(m->name)), timeout_ms * NODE_MS_NS, o);
  return o;
}

/* An ask that no leader answers ends when its time is over, and holds up nothing else. */
static void expect_patience(struct world *w, unsigned index, const struct outcome *ask, int status)
{
  struct member *m = &w->members[index];
  struct outcome *other = propose(w, index, "1", 1000);
  m->wakes = 0;
  run_until(w, other, 1001);
  assert_false(ask->done);
  run_for(w, 980);
  assert_false(ask->done);
  assert_in_range(m->wakes, 1, 100);
  run_for(w, 40);
  assert_true(ask->done);
  assert_int_equal(ask->status, status);
  assert_int_equal(node_group_leader(m->group).len, 0);
}

TEST(test_asks_without_a_leader)
{
  for (unsigned transfer = 0; transfer < 2; transfer++) {
    struct world *w = world_new(3, false);
    start_all(w);
    unsigned f = (leader(w) + 1) % 3;
    struct member *m = &w->members[f];
    cut_off(w, f, true);
    /* It has been sent to the leader that was known, and may still come true; the next one is never sent. */
    expect_patience(w, f, ask_for(w, f, transfer, 2000), ERROR_TIMEOUT);
    expect_patience(w, f, ask_for(w, f, transfer, 2000), ERROR_NO_QUORUM);
    /* One that waits is sent once somebody leads. */
    struct outcome *late = ask_for(w, f, true, 5000);
    run_for(w, 500);
    cut_off(w, f, false);
    run_until(w, late, 4500);
    assert_int_equal(late->status, 0);
    assert_true(node_group_leads(m->group));
    world_free(w);
  }
}

WORLD_TEST(test_transfer, world_new(3, true))
{
  start_all(w);
  unsigned l = leader(w);
  unsigned next = (l + 1) % 3;
  struct member *m = &w->members[(l + 2) % 3];
  struct outcome *o = taken(w);
  node_group_transfer(m->group, slice_of(w->members[next].name, 2), 2 * NODE_S_NS, o);
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
  assert_true(node_group_leads(w->members[next].group));
  o = taken(w);
  node_group_transfer(w->members[next].group, slice_of("", 0), 2 * NODE_S_NS, o);
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
  assert_false(node_group_leads(w->members[next].group));
  o = taken(w);
  node_group_transfer(m->group, SLICE("n9"), NODE_S_NS, o);
  run_until(w, o, 100);
  assert_int_equal(o->status, ERROR_NODE_NOT_FOUND);
  assert_string_equal(o->value, "\"n9\" is no member of the cluster, which has n0, n1, n2");
}
