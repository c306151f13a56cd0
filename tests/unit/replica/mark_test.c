/* Marks, verdicts and repairs, in single situations and in a campaign with faults. VORTEX_TEST_SEEDS=N makes the campaign longer. */
#include "raft_world.h"
#include "replica/mark.h"

#define MARK_MS 600

static struct world *marked(unsigned count)
{
  struct world *w = world_new(count, true);
  w->mark_every_ns = MARK_MS * NODE_MS_NS;
  w->hooks.state_every = 0;
  return w;
}

static void commit(struct world *w, unsigned index, const char *command)
{
  struct outcome *o = propose(w, index, command, 3000);
  run_until(w, o, 4000);
  assert_int_equal(o->status, 0);
}

/* Starts all with the state "1", which has been compared. Returns the leader. */
static unsigned begin(struct world *w)
{
  start_all(w);
  unsigned l = leader(w);
  commit(w, l, "1");
  run_for(w, 3000);
  return l;
}

static bool group_says(const struct node_group *g, const char *part)
{
  struct buf text = {0};
  struct json_error error;
  node_group_status(g, &text);
  assert_int_equal(json_scan(buf_slice(&text), &error), 0);
  bool has = holds(buf_slice(&text), part);
  buf_free(&text);
  return has;
}

static bool says(struct world *w, unsigned index, const char *part)
{
  return group_says(w->members[index].group, part);
}

/* Changes a state behind the driver's back, on each member in another way. Results stay equal. */
static void spoil(struct world *w, unsigned index)
{
  w->members[index].text.data[0] = (char)('a' + index);
}

static void expect_all_equal(struct world *w, const char *text)
{
  for (unsigned i = 0; i < w->count; i++) {
    expect_text(w, i, text);
    assert_false(says(w, i, "difference"));
  }
}

static void expect_refusals(struct world *w, unsigned index)
{
  struct outcome *write = propose(w, index, "9", 1000);
  struct outcome *read = taken(w);
  node_group_read(w->members[index].group, NODE_S_NS, read);
  run_for(w, 1);
  assert_int_equal(write->status, ERROR_UNAVAILABLE);
  assert_int_equal(read->status, ERROR_UNAVAILABLE);
  assert_non_null(strstr(read->value, "differs from the majority"));
}

static bool drop_fetches(struct world *w, const char *line)
{
  (void)w;
  return strstr(line, "raft_fetch") != NULL;
}

/* Returns a follower that is excluded, and cannot be repaired until w->drop is cleared. The majority has "12". */
static unsigned exclude_follower(struct world *w, unsigned l)
{
  unsigned f = (l + 1) % w->count;
  w->drop = drop_fetches;
  spoil(w, f);
  commit(w, l, "2");
  run_for(w, 3000);
  expect_refusals(w, f);
  return f;
}

/* ---- marks ---- */

WORLD_TEST(an_idle_group_is_compared_once, marked(3))
{
  begin(w);
  run_for(w, 20000);
  for (unsigned i = 0; i < 3; i++) {
    assert_int_equal(w->members[i].snapshots, 1);
    assert_true(says(w, i, "\"compared\":4}"));
  }
}

WORLD_TEST(a_restart_does_not_hash_at_old_marks, marked(3))
{
  unsigned l = begin(w), f = (l + 1) % 3;
  for (int i = 0; i < 10; i++) {
    commit(w, l, "2");
    run_for(w, 1000);
  }
  assert_int_equal(w->members[f].snapshots, 11);
  kill_member(w, f);
  start_member(w, f);
  run_for(w, 5000);
  assert_in_range(w->members[f].snapshots, 12, 13);
}

WORLD_TEST(a_large_state_is_hashed_rarely_unless_results_differ, marked(3))
{
  w->aside_ns = 50 * NODE_MS_NS;
  unsigned l = begin(w);
  for (unsigned i = 0; i < 3; i++) {
    buf_printf(&w->members[i].text, "%*s", 4 << 20, "");
  }
  w->forks = 0;
  for (int i = 0; i < 20; i++) {
    commit(w, l, "2");
    run_for(w, 1000);
  }
  assert_int_equal(w->forks, 3);
  w->members[(l + 1) % 3].text.len--;
  commit(w, l, "2");
  run_for(w, 3000);
  expect_log(w, "its state has been replaced");
  assert_true(slice_equal(buf_slice(&w->members[l].text), buf_slice(&w->members[(l + 1) % 3].text)));
}

WORLD_TEST(a_new_leader_soon_repeats_a_mark_without_a_verdict, marked(3))
{
  w->aside_ns = 500 * NODE_MS_NS;
  unsigned l = begin(w);
  for (unsigned i = 0; i < 3; i++) {
    buf_printf(&w->members[i].text, "%*u", 2 << 20, i);
  }
  commit(w, l, "2");
  while (w->forks < 6) {
    assert_true(run_one(w, 20 * NODE_S_NS));
  }
  node_group_transfer(w->members[l].group, SLICE(""), NODE_S_NS, taken(w));
  run_for(w, 5000);
  expect_log(w, "n0, n1, n2 have different states");
}

WORLD_TEST(two_groups_that_need_the_child_at_once_are_both_compared, marked(3))
{
  w->aside_ns = 100 * NODE_MS_NS;
  w->second_watch = raft_safety_new();
  start_all(w);
  run_for(w, 3000);
  for (unsigned i = 0; i < 3; i++) {
    w->members[i].memory = 8 << 20;
    buf_printf(&w->members[i].text, "%u", i);
    buf_printf(&w->members[i].second_text, "%u", i);
  }
  node_group_propose(w->members[0].second, SLICE("1"), NODE_S_NS, taken(w));
  commit(w, 0, "1");
  run_for(w, 10000);
  assert_true(says(w, 0, "n0, n1, n2 have") && group_says(w->members[0].second, "n0, n1, n2 have"));
}

WORLD_TEST(a_state_without_an_encoding_is_not_called_compared_nor_tried_for_ever, marked(3))
{
  for (unsigned i = 0; i < 3; i++) {
    w->members[i].snapshot_error = ERROR_CRASH;
  }
  unsigned l = begin(w);
  run_for(w, 20000);
  assert_true(says(w, l, "\"compared\":0}"));
  assert_int_equal(w->members[l].snapshots, 9);
}

WORLD_TEST(one_child_serves_a_mark_and_a_snapshot, marked(3))
{
  w->aside_ns = 50 * NODE_MS_NS;
  w->config.snapshot_bytes = 600;
  unsigned l = begin(w);
  assert_int_equal(w->forks, 3);
  assert_true(says(w, l, "\"snapshot\":{\"index\":4,") && says(w, l, "\"compared\":4}"));
}

WORLD_TEST(memory_decides_whether_a_snapshot_needs_a_child, marked(1))
{
  w->aside_ns = 50 * NODE_MS_NS;
  w->aside_min = 1 << 20;
  begin(w);
  const size_t memory[] = {1 << 20, 100 << 20, 100 << 20};
  for (unsigned i = 0; i < 3; i++) {
    w->members[0].memory = memory[i];
    commit(w, 0, "2");
    node_group_snapshot(w->members[0].group);
    run_for(w, 200);
    assert_int_equal(w->members[0].snapshots, i + 1);
    assert_int_equal(w->forks, i > 0); /* the second has shown that this state is not what grew */
  }
}

WORLD_TEST(a_large_state_waits_for_a_child_but_not_for_ever, marked(1))
{
  w->aside_ns = 50 * NODE_MS_NS;
  w->aside_min = SIZE_MAX;
  begin(w);
  w->members[0].memory = 100 << 20;
  node_group_snapshot(w->members[0].group);
  run_for(w, 20000);
  assert_int_equal(w->members[0].snapshots, 0);
  run_for(w, 20000);
  assert_int_equal(w->members[0].snapshots, 1);
}

/* ---- verdicts ---- */

WORLD_TEST(without_a_majority_all_go_on_and_say_so, marked(3))
{
  unsigned l = begin(w);
  spoil(w, 0);
  spoil(w, 1);
  commit(w, l, "2");
  run_for(w, 3000);
  for (unsigned i = 0; i < 3; i++) {
    assert_true(says(w, i, "{\"entry\":6,\"of\":\"state\",\"members\":[\"n0\",\"n1\",\"n2\"],\"majority\":false,\"excluded\":false"));
    commit(w, i, "3");
  }
  expect_log(w, "raft main: replicas differ at entry 6: n0, n1, n2 have different states");
}

WORLD_TEST(two_of_five_are_no_majority, marked(5))
{
  unsigned l = begin(w);
  kill_member(w, (l + 1) % 5);
  kill_member(w, (l + 2) % 5);
  spoil(w, l);
  commit(w, l, "2");
  run_for(w, 3000);
  assert_true(says(w, l, "\"majority\":false,\"excluded\":false"));
}

WORLD_TEST(other_results_with_an_equal_state_exclude_nobody, marked(3))
{
  unsigned l = begin(w);
  buf_append_char(&w->members[l].text, '2');
  commit(w, l, "2");
  w->members[l].text.len--;
  run_for(w, 3000);
  assert_true(says(w, l, "\"of\":\"results\""));
  expect_log(w, "got other results than the majority");
  commit(w, l, "3");
}

/* ---- repairs ---- */

WORLD_TEST(a_leader_and_a_follower_are_repaired_at_once, marked(5))
{
  unsigned l = begin(w);
  spoil(w, l);
  unsigned f = exclude_follower(w, l);
  expect_refusals(w, l);
  assert_true(leader(w) != l && leader(w) != f);
  assert_true(says(w, (l + 2) % 5, "have another state than the majority"));
  w->drop = NULL;
  run_for(w, 6000);
  expect_all_equal(w, "12");
  commit(w, l, "3");
}

WORLD_TEST(a_restart_does_not_end_the_exclusion, marked(3))
{
  unsigned f = exclude_follower(w, begin(w));
  node_group_snapshot(w->members[f].group); /* of the last entry: a newer one needs another entry */
  run_for(w, 500);
  kill_member(w, f);
  start_member(w, f);
  expect_refusals(w, f);
  w->drop = NULL;
  run_for(w, 5000);
  kill_member(w, f);
  start_member(w, f);
  expect_all_equal(w, "12");
}

WORLD_TEST(an_entry_that_only_an_excluded_member_has_left_survives, marked(3))
{
  unsigned l = begin(w), other = (l + 2) % 3;
  exclude_follower(w, l);
  cut_off(w, other, true);
  commit(w, l, "3");
  kill_member(w, l);
  cut_off(w, other, false);
  run_for(w, 4000);
  assert_int_equal(leader(w), other);
  commit(w, other, "4");
  expect_text(w, other, "1234");
}

WORLD_TEST(an_excluded_leader_sends_no_snapshot, marked(3))
{
  w->config.tail_entries = 1;
  unsigned l = begin(w), other = (l + 2) % 3, f = exclude_follower(w, l);
  cut_off(w, other, true);
  for (int i = 0; i < 3; i++) {
    commit(w, l, "3");
  }
  run_for(w, 500);
  node_group_snapshot(w->members[f].group);
  kill_member(w, l);
  cut_off(w, other, false);
  run_for(w, 4000);
  assert_int_equal(leader(w), f);
  expect_text(w, other, "12");
  start_member(w, l);
  w->drop = NULL;
  run_for(w, 8000);
  expect_all_equal(w, "12333");
}

WORLD_TEST(a_member_that_differs_again_stays_out_until_it_restarts, marked(3))
{
  unsigned l = begin(w), f = (l + 1) % 3;
  for (int i = 0; i < 2; i++) {
    spoil(w, f);
    commit(w, l, "2");
    run_for(w, 8000);
  }
  expect_log(w, "again, after a repair");
  expect_refusals(w, f);
  assert_true(says(w, l, "has another state than the majority"));
  kill_member(w, f);
  start_member(w, f);
  run_for(w, 5000);
  expect_all_equal(w, "122");
}

WORLD_TEST(the_last_member_is_not_excluded, marked(3))
{
  unsigned l = begin(w), f = exclude_follower(w, l);
  struct slice name = slice_of(w->members[f].name, 2);
  node_group_change(w->members[l].group, &name, 1, NULL, 0, 5 * NODE_S_NS, taken(w));
  run_for(w, 5000);
  commit(w, f, "3");
}

WORLD_TEST(a_member_without_marks_counts_for_no_side, marked(5))
{
  w->members[4].without_marks = true;
  begin(w);
  node_group_transfer(w->members[0].group, SLICE("n0"), NODE_S_NS, taken(w));
  run_for(w, 2000);
  exclude_follower(w, 0);
  w->drop = NULL;
  run_for(w, 6000);
  expect_all_equal(w, "12");
}

/* It decides the limit of snapshots. */
WORLD_TEST(all_learn_of_a_member_without_marks, marked(3))
{
  unsigned l = begin(w), old = (l + 1) % 3;
  for (int round = 0; round < 3; round++) {
    kill_member(w, old);
    w->members[old].without_marks = round == 1;
    start_member(w, old);
    run_for(w, 5000);
    assert_int_equal(marks_have_old_member(w->members[l].group), round == 1);
    assert_int_equal(marks_have_old_member(w->members[(l + 2) % 3].group), round == 1);
  }
}

WORLD_TEST(malformed_notes_and_chunks_do_not_stop_a_repair, marked(3))
{
  static const char *const values[] = {"0",     "1",           "-1", "7",  "1e99",  "null",
                                       "\"x\"", "\"\\u0400\"", "[]", "{}", "[1,2]", "{\"voters\":[1]}"};
  static const char *const bodies[] = {
      "'raft_fetch','mark':@,'least':@,'index':@,'offset':@",
      "'raft_fetched','index':@,'size':@,'offset':@,'chunk':@",
      "'raft_append','term':1,'session':0,'prev':[0,0],'commit':0,'round':0,'entries':[],'mark':{'from':1,'at':@,'hash':0,'state':@}",
      ("'raft_appended','term':1,'session':0,'incarnation':0,'round':0,'lost':false,'full':false,'rejected':true,'match':0,'hint':0,"
       "'hint_term':0,'mark':[0,@,@,@,@,@]"),
  };
  unsigned l = begin(w), f = exclude_follower(w, l);
  struct buf line = {0};
  for (unsigned i = 0; i < 4000; i++) {
    unsigned to = i % 4 % 3 == 0 ? l : f;
    buf_clear(&line);
    buf_printf(&line, "{\"src\":\"n%u\",\"dest\":\"n%u\",\"body\":{\"group\":\"main\",\"type\":", l + f - to, to);
    for (const char *c = bodies[i % 4]; *c != '\0'; c++) {
      if (*c == '@') {
        buf_append_str(&line, values[prng_below(&w->prng, sizeof values / sizeof *values)]);
      } else {
        buf_append_char(&line, *c == '\'' ? '"' : *c);
      }
    }
    buf_append_str(&line, "}}");
    post_line(w, to, buf_slice(&line), 0);
    run_for(w, 1);
  }
  buf_free(&line);
  w->drop = NULL;
  run_for(w, 6000);
  expect_all_equal(w, "12");
}

/* ---- the campaign ---- */

static bool drop_some(struct world *w, const char *line)
{
  (void)line;
  return prng_below(&w->prng, 20) == 0;
}

static struct node_group *group_of(struct member *m, unsigned k)
{
  return k == 0 ? m->group : m->second;
}

static struct buf *text_of(struct member *m, unsigned k)
{
  return k == 0 ? &m->text : &m->second_text;
}

static void disturb(struct world *w, unsigned index)
{
  struct member *m = &w->members[index];
  uint64_t draw = prng_below(&w->prng, 40);
  if (m->node == NULL) {
    start_member(w, index);
  } else if (draw < 3) {
    kill_member(w, index);
  } else if (draw < 24) {
    cut_off(w, index, draw < 6);
  } else if (draw < 26) {
    node_group_transfer(group_of(m, draw % 2), SLICE(""), NODE_S_NS, taken(w));
  } else if (draw < 28) {
    m->slow_ns = prng_below(&w->prng, 30) * NODE_MS_NS;
  } else if (draw < 36) { /* in each group another minority */
    struct buf *text = text_of(m, draw % 2);
    if ((index + draw % 2) % w->count < w->count / 2 && text->len > 0) {
      text->data[0] = (char)('a' + index);
    }
  }
}

enum {
  STEPS = 200
};

/* A majority serves. Those that serve have each acknowledged command once, and equal states, or say that they have not. */
static void judge(struct world *w, unsigned k, struct outcome *const *outcomes, unsigned *unspoiled)
{
  const struct buf *first = NULL;
  unsigned serving = 0;
  bool clean = true;
  for (unsigned i = 0; i < w->count; i++) {
    const struct node_group *g = group_of(&w->members[i], k);
    const struct buf *text = text_of(&w->members[i], k);
    if (group_says(g, "again, after a repair")) {
      continue;
    }
    first = first != NULL ? first : text;
    if (group_says(g, "\"excluded\":true") || !(slice_equal(buf_slice(first), buf_slice(text)) || group_says(g, "\"majority\":false"))) {
      fprintf(stderr, "%.*s", (int)w->log.len, w->log.data);
      fail_msg("group %u of n%u is not repaired", k, i);
    }
    serving++;
    clean &= text->data[0] == '"';
    for (unsigned step = k; step < STEPS; step += 2) {
      char word[16];
      size_t len = (size_t)snprintf(word, sizeof word, "<%u>", step);
      const char *at = memmem(text->data, text->len, word, len);
      int status = outcomes[step] != NULL ? outcomes[step]->status : ERROR_UNAVAILABLE;
      assert_true(at != NULL ? status >= ERROR_TIMEOUT : status != 0);
      assert_true(at == NULL || !holds(slice_of(at + 1, (size_t)(text->data + text->len - at - 1)), word));
    }
  }
  assert_true(serving > w->count / 2);
  *unspoiled += clean;
}

static void run_seed(unsigned seed, unsigned *repaired, unsigned *unspoiled)
{
  struct world *w = marked(seed % 2 == 0 ? 3 : 5);
  struct outcome *outcomes[STEPS] = {0};
  prng_init(&w->prng, seed);
  w->second_watch = raft_safety_new();
  w->aside_ns = prng_below(&w->prng, 3) * 80 * NODE_MS_NS;
  w->config.snapshot_bytes = UINT64_C(1000) << prng_below(&w->prng, 6);
  w->config.tail_entries = 4;
  w->copies = 1 + (seed % 3 == 0);
  w->drop = drop_some;
  start_all(w);
  for (unsigned step = 0; step < STEPS; step++) {
    struct member *m = &w->members[prng_below(&w->prng, w->count)];
    char command[16];
    if (m->node != NULL) {
      outcomes[step] = taken(w);
      size_t len = (size_t)snprintf(command, sizeof command, "\"<%u>\"", step);
      node_group_propose(group_of(m, step % 2), slice_of(command, len), NODE_S_NS, outcomes[step]);
    }
    run_for(w, prng_below(&w->prng, 200));
    disturb(w, (unsigned)prng_below(&w->prng, w->count));
  }
  w->drop = NULL;
  for (unsigned i = 0; i < w->count; i++) {
    cut_off(w, i, false);
    if (w->members[i].node == NULL) {
      start_member(w, i);
    }
  }
  for (unsigned i = 0; i < 2 * w->count; i++) {
    node_group_propose(group_of(&w->members[i / 2], i % 2), SLICE("\"end\""), 5 * NODE_S_NS, taken(w));
  }
  run_for(w, 15000);
  size_t settled = w->log.len;
  run_for(w, 2000);
  assert_false(holds(slice_of(w->log.data + settled, w->log.len - settled), "leads in term"));
  buf_printf(&w->log, "seed %u\n", seed);
  judge(w, 0, outcomes, unspoiled);
  judge(w, 1, outcomes, unspoiled);
  *repaired += holds(buf_slice(&w->log), "its state has been replaced");
  world_free(w);
}

/* A leader may pass its state on in a snapshot before the next mark, and so make it a majority's: not all groups end unspoiled. */
TEST(repairs_lose_nothing_under_kills_partitions_and_losses)
{
  const char *wanted = getenv("VORTEX_TEST_SEEDS");
  unsigned seeds = wanted != NULL ? (unsigned)strtoul(wanted, NULL, 10) : 40;
  unsigned repaired = 0;
  unsigned unspoiled = 0;
  for (unsigned seed = 1; seed <= seeds; seed++) {
    run_seed(seed, &repaired, &unspoiled);
  }
  printf("%u seeds, %u with repairs; %u of %u groups end unspoiled\n", seeds, repaired, unspoiled, 2 * seeds);
  assert_true(repaired >= seeds * 9 / 10);
  assert_true(unspoiled >= 2 * seeds * 8 / 10);
}
