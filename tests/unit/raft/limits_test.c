/* What the core refuses, what makes it fail for good, and what its updates promise. */
#include <string.h>

#include "raft/core.h"

static void start_follower(struct core *c)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = voters_of(1, 2, 3), TERMS(1, 1)});
  core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2);
  core_clear(c);
}

static void start_leader_with(struct core *c, struct raft_config config)
{
  config.id = 1;
  core_start_given(c, &(struct core_given){.config = config, .configuration = voters_of(1, 2, 3)});
  core_lead(c);
  core_clear(c);
}

/* ---- refusals ---- */

/* More than uncommitted_bytes_max of commands is refused until some are committed. */
CORE_TEST(uncommitted_bytes_are_limited)
{
  start_leader_with(c, (struct raft_config){.uncommitted_bytes_max = 100});
  assert_int_equal(core_propose_sized(c, 60, 1), 0);
  assert_int_equal(core_propose_sized(c, 60, 1), ERROR_BUSY);
  assert_int_equal(core_status(c).last_index, 2);
  core_oblige(c, 2);
  assert_int_equal(core_status(c).commit, 2);
  assert_int_equal(core_propose_sized(c, 60, 1), 0);
}

/* A proposal of several commands is taken whole or not at all. */
CORE_TEST(proposals_are_all_or_none)
{
  start_leader_with(c, (struct raft_config){.uncommitted_bytes_max = 100});
  assert_int_equal(core_propose_sized(c, 40, 1), 0);
  assert_int_equal(core_propose_sized(c, 40, 2), ERROR_BUSY);
  assert_int_equal(core_status(c).last_index, 2);
  assert_int_equal(core_propose_sized(c, 40, 1), 0);
}

/* A log that can take no more: the leader refuses commands, typed, and goes on leading; when there is room again, it takes them. */
CORE_TEST(full_leader_refuses_commands)
{
  start_leader_with(c, (struct raft_config){0});
  core_capacity(c, true);
  assert_int_equal(core_propose(c, "a"), ERROR_DISK_FULL);
  core_time(c, HEARTBEAT);
  core_must_send(c, RAFT_APPEND, 2);
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
  core_capacity(c, false);
  assert_int_equal(core_propose(c, "a"), 0);
}

/* A follower whose log is full takes no entries and acknowledges none, and is still led. */
CORE_TEST(full_follower_takes_no_entries)
{
  start_follower(c);
  core_capacity(c, true);
  for (int i = 0; i < 10; i++) {
    core_time(c, HEARTBEAT);
    core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2, TERMS(1, 1));
    assert_int_equal(c->error, 0);
    assert_int_equal(core_status(c).last_index, 2);
    assert_false(core_acknowledged(c, 3));
  }
  assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
  assert_int_equal(raft_leader(c->r), 2);
  core_capacity(c, false);
  core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2, TERMS(1, 1));
  assert_true(core_acknowledged(c, 4));
}

/* Except a leader's first one, with a little before it: without that, its term would begin with nothing that can be read. */
CORE_TEST(full_follower_lets_a_leader_begin)
{
  start_follower(c);
  core_capacity(c, true);
  struct core_entry entries[] = {
      {.term = 1, .size = 8, .type = RAFT_COMMAND},
      {.term = 2, .type = RAFT_NOOP},
      {.term = 2, .size = 8, .type = RAFT_COMMAND},
  };
  struct core_message m = {
      .m = {.type = RAFT_APPEND, .from = 3, .to = 1, .term = 2, .append = {.session = 7, .prev_index = 2, .prev_term = 1, .count = 3}},
      .entries = entries,
  };
  entries[0].size = 1u << 20; /* too much */
  core_deliver(c, &m);
  assert_int_equal(core_status(c).last_index, 2);
  entries[0].size = 8;
  core_deliver(c, &m);
  assert_int_equal(core_status(c).last_index, 4);
  assert_true(core_acknowledged(c, 4));
  assert_false(core_acknowledged(c, 5));
  assert_true(core_must_send(c, RAFT_APPEND_RESPONSE, 3)->appended.full);
}

/* It can lead, so that what is there can be read; those with space come first. */
CORE_TEST(full_member_campaigns_late)
{
  start_follower(c);
  uint64_t due = raft_deadline(c->r);
  core_capacity(c, true);
  assert_int_equal(raft_deadline(c->r), due + TIMEOUT);
  core_lead(c);
  assert_int_equal(core_propose(c, "a"), ERROR_DISK_FULL);
  uint64_t read = core_read(c);
  core_oblige(c, 2);
  assert_int_equal(c->u.read.through, read);
}

/* Each term takes some of the little room that is left. */
CORE_TEST(elections_of_full_members_become_rare)
{
  enum {
    ELECTIONS = 1000,
  };
  core_start_of(c, 1, 1, 2, 3);
  core_capacity(c, true);
  uint64_t begin = c->now;
  uint64_t longest = 0;
  for (uint64_t term = 1; term <= ELECTIONS; term++) {
    uint64_t at = c->now;
    core_elect(c);
    longest = c->now - at > longest ? c->now - at : longest;
    core_append_of(c, .from = 2, .term = raft_term(c->r) + 1, .prev_index = 0, .prev_term = 0); /* and loses its lead at once */
    core_clear(c);
  }
  assert_true(c->now - begin > 2 * 3600 * MS(1000));
  assert_true(longest < 30 * MS(1000));
  core_capacity(c, false);
  assert_true(raft_deadline(c->r) <= c->now + 2 * TIMEOUT);
}

/* With hardly any room left it begins no term, nor helps others to; it still votes, and follows. */
CORE_TEST(no_elections_without_room_for_terms)
{
  start_follower(c);
  core_spend(c);
  for (int i = 0; i < 10; i++) {
    core_deadline(c);
  }
  assert_null(core_sent(c, RAFT_REQUEST_VOTE, 0));
  core_ask_of(c, .from = 3, .term = 2, .last_index = 5, .last_term = 1, .pre = true);
  assert_false(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
  core_clear(c);
  core_ask_of(c, .from = 3, .term = 2, .last_index = 5, .last_term = 1);
  assert_true(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
  core_capacity(c, true);
  core_elect(c);
}

static void say_full(struct core *c, uint64_t id, bool full)
{
  core_time(c, HEARTBEAT);
  struct raft_message m = *core_must_send(c, RAFT_APPEND, id);
  m = (struct raft_message){.type = RAFT_APPEND_RESPONSE,
                            .from = id,
                            .to = 1,
                            .term = m.term,
                            .appended = {.session = m.append.session, .incarnation = core_incarnation_of(id), .match = 1, .full = full}};
  core_clear(c);
  core_receive(c, &m);
}

/* Of two that are equally far. */
CORE_TEST(a_member_with_space_takes_over)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  say_full(c, 2, true);
  core_clear(c);
  assert_int_equal(core_transfer(c, 0), 0);
  assert_int_equal(core_status(c).transferee, 3);
}

/* What most members have no space for would not be decided before they have. */
CORE_TEST(leader_refuses_commands_while_most_members_are_full)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  say_full(c, 2, true);
  assert_int_equal(core_propose(c, "a"), 0);
  say_full(c, 3, true);
  assert_int_equal(core_propose(c, "b"), ERROR_DISK_FULL);
  say_full(c, 2, false);
  assert_int_equal(core_propose(c, "b"), 0);
  for (int i = 0; i < 4; i++) { /* 3 is silent for longer than an election timeout, so nobody knows of any space */
    say_full(c, 2, true);
  }
  assert_int_equal(core_propose(c, "c"), ERROR_DISK_FULL);
}

/* Each refusal leaves the core as it was and the update empty (core_step looks at that). */
CORE_TEST(refusals_change_nothing)
{
  start_follower(c);
  struct raft_status before = core_status(c);
  struct raft_configuration members = voters_of(1, 2);
  struct raft_configuration none = {0};
  assert_int_equal(core_propose(c, "a"), ERROR_NOT_LEADER);
  assert_int_equal(core_transfer(c, 2), ERROR_NOT_LEADER);
  assert_int_equal(core_change(c, &members), ERROR_NOT_LEADER);
  struct raft_status after = core_status(c);
  assert_int_equal(after.role, before.role);
  assert_int_equal(after.term, before.term);
  assert_int_equal(after.last_index, before.last_index);
  assert_int_equal(after.sequence, before.sequence);
  assert_int_equal(after.transferee, 0);
  assert_false(after.changing);
  core_stop(c);

  start_leader_with(c, (struct raft_config){0});
  assert_int_equal(core_change(c, &none), ERROR_MALFORMED);
  raft_configuration_set(&none, 4, RAFT_LEARNER);
  assert_int_equal(core_change(c, &none), ERROR_MALFORMED);
  assert_int_equal(core_status(c).last_index, 1);
}

/* Until something of its term is committed, a leader takes no change of members. */
CORE_TEST(change_waits_for_a_commit_of_the_term)
{
  core_start_of(c, 1, 1, 2, 3);
  core_elect(c);
  struct raft_configuration members = voters_of(1, 2);
  assert_int_equal(core_change(c, &members), ERROR_BUSY);
  core_oblige_all(c);
  assert_int_equal(core_change(c, &members), 0);
}

/* ---- broken rules ---- */

static void expect_failed(struct core *c)
{
  assert_int_equal(c->error, ERROR_INVARIANT);
  assert_non_null(raft_failure(c->r));
  assert_true(strlen(raft_failure(c->r)) > 0);
  assert_null(strchr(raft_failure(c->r), '\n'));
  core_time(c, HEARTBEAT);
  assert_int_equal(c->error, ERROR_INVARIANT); /* for good */
  assert_int_equal(core_propose(c, "a"), ERROR_INVARIANT);
}

CORE_TEST(sound_core_has_no_failure)
{
  start_follower(c);
  assert_null(raft_failure(c->r));
}

/* Election safety (figure 3): a leader that hears from another one of its term. */
CORE_TEST(leader_that_meets_another_of_its_term_fails)
{
  start_leader_with(c, (struct raft_config){0});
  core_append_of(c, .from = 2, .term = 1, .prev_index = 1, .prev_term = 1);
  expect_failed(c);
}

/* Election safety: a follower that hears from two leaders of one term. */
CORE_TEST(follower_of_two_leaders_of_one_term_fails)
{
  start_follower(c);
  core_append_of(c, .from = 3, .term = 1, .prev_index = 2, .prev_term = 1);
  expect_failed(c);
}

/* Leader completeness: an append that conflicts with what is committed. */
CORE_TEST(conflict_below_the_commit_index_fails)
{
  start_follower(c);
  core_append_of(c, .from = 3, .term = 2, .prev_index = 1, .prev_term = 1, TERMS(2));
  expect_failed(c);
}

/* ---- updates ---- */

/* What an update points to holds until the next step, whatever is looked at in between. */
CORE_TEST(update_holds_until_the_next_step)
{
  start_leader_with(c, (struct raft_config){0});
  c->auto_persist = false;
  core_propose_sized(c, 16, 64);
  struct raft_message messages[8];
  struct raft_entry entries[64];
  assert_true(c->u.message_count <= 8);
  assert_int_equal(c->u.append.count, 64);
  memcpy(messages, c->u.messages, c->u.message_count * sizeof(messages[0]));
  memcpy(entries, c->u.append.entries, sizeof(entries));
  for (uint64_t i = 1; i <= core_status(c).last_index; i++) {
    struct raft_entry e;
    uint64_t made_at;
    assert_true(raft_entry(c->r, i, &e));
    assert_non_null(raft_configuration_at(c->r, i, &made_at));
  }
  raft_deadline(c->r);
  assert_null(raft_check_invariants(c->r, NULL));
  for (size_t i = 0; i < c->u.message_count; i++) {
    assert_int_equal(messages[i].to, c->u.messages[i].to);
    assert_int_equal(messages[i].append.prev_index, c->u.messages[i].append.prev_index);
    assert_int_equal(messages[i].append.count, c->u.messages[i].append.count);
  }
  for (size_t i = 0; i < 64; i++) {
    assert_int_equal(entries[i].term, c->u.append.entries[i].term);
    assert_int_equal(entries[i].size, c->u.append.entries[i].size);
  }
}

/* What an event points to is borrowed for the step only. */
CORE_TEST(event_may_go_after_the_step)
{
  start_leader_with(c, (struct raft_config){0});
  struct raft_configuration members = voters_of(1, 2, 3);
  raft_configuration_set(&members, 4, RAFT_LEARNER);
  core_change(c, &members);
  memset(&members, 0xff, sizeof(members));
  core_oblige_all(c);
  const struct raft_member *m = raft_configuration_find(raft_configuration(c->r), 4);
  assert_non_null(m);
  assert_int_equal(m->suffrage, RAFT_LEARNER);
}

/* raft_entry and raft_configuration_at know the kept log and nothing else. */
CORE_TEST(looks_end_where_the_log_ends)
{
  start_follower(c);
  struct raft_entry e;
  uint64_t made_at = 99;
  assert_true(raft_entry(c->r, 2, &e));
  assert_int_equal(e.term, 1);
  assert_int_equal(e.size, 8);
  assert_int_equal(e.type, RAFT_COMMAND);
  assert_false(raft_entry(c->r, 3, &e));
  assert_int_equal(raft_configuration_at(c->r, 2, &made_at)->count, 3);
  assert_int_equal(made_at, 0);
  assert_int_equal(raft_peer_count(c->r), 0);
}
