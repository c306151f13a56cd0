/* Elections where the core goes beyond figure 2: pre-vote (thesis 9.6), check-quorum (6.2), leader stickiness (4.2.3), transfer (3.10),
 * and groups of one and two voters. */
#include "raft/core.h"

static void start_follower(struct core *c)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = voters_of(1, 2, 3), TERMS(1, 2)});
}

static void start_leader(struct core *c)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  core_clear(c);
}

/* ---- pre-vote ---- */

/* 9.6: a server that wants an election asks first whether it could win, in a term that it does not enter. */
CORE_TEST(pre_candidate_changes_neither_term_nor_vote)
{
  start_follower(c);
  core_deadline(c);
  struct raft_status s = core_status(c);
  assert_int_equal(s.role, RAFT_PRE_CANDIDATE);
  assert_int_equal(s.term, 2);
  assert_int_equal(s.vote, 0);
  assert_int_equal(c->sequence, 0);
  const struct raft_message *m = core_must_send(c, RAFT_REQUEST_VOTE, 2);
  assert_true(m->request_vote.pre);
  assert_int_equal(m->term, 3);
  assert_int_equal(m->request_vote.last_index, 2);
  assert_int_equal(m->request_vote.last_term, 2);
}

/* 9.6: only with a majority of such answers does it begin the election. */
CORE_TEST(pre_candidate_needs_a_majority)
{
  core_start_of(c, 1, 1, 2, 3, 4, 5);
  core_deadline(c);
  core_vote(c, 2, 1, true, true);
  core_vote(c, 2, 1, true, true);
  core_vote(c, 3, 0, true, false);
  assert_int_equal(raft_role(c->r), RAFT_PRE_CANDIDATE);
  core_vote(c, 4, 1, true, true);
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  assert_int_equal(raft_term(c->r), 1);
}

/* 9.6: a member that cannot be elected does not raise the term, however long it tries. */
CORE_TEST(isolated_member_does_not_raise_its_term)
{
  start_follower(c);
  for (int i = 0; i < 50; i++) {
    core_deadline(c);
  }
  assert_int_equal(raft_term(c->r), 2);
  assert_int_equal(c->sequence, 0);
  assert_true(core_sent_count(c, RAFT_REQUEST_VOTE, 2) > 5); /* it does try */
}

/* Granting a pre-vote promises nothing: it may be granted to many, and changes nothing. */
CORE_TEST(granting_a_pre_vote_changes_nothing)
{
  start_follower(c);
  uint64_t due = raft_deadline(c->r);
  core_time(c, MS(50));
  for (uint64_t from = 2; from <= 3; from++) {
    core_ask_of(c, .from = from, .term = 3, .last_index = 2, .last_term = 2, .pre = true);
    const struct raft_message *m = core_must_send(c, RAFT_VOTE_RESPONSE, from);
    assert_true(m->vote.granted);
    assert_true(m->vote.pre);
    assert_int_equal(m->term, 3);
  }
  struct raft_status s = core_status(c);
  assert_int_equal(s.term, 2);
  assert_int_equal(s.vote, 0);
  assert_int_equal(c->sequence, 0);
  assert_int_equal(raft_deadline(c->r), due);
}

/* 9.6: a pre-vote is granted if the log is up to date, as a vote would be ... */
CORE_TEST(pre_vote_needs_a_log_that_is_up_to_date)
{
  start_follower(c);
  core_ask_of(c, .from = 2, .term = 3, .last_index = 1, .last_term = 2, .pre = true);
  assert_false(core_must_send(c, RAFT_VOTE_RESPONSE, 2)->vote.granted);
  core_ask_of(c, .from = 2, .term = 3, .last_index = 5, .last_term = 1, .pre = true);
  assert_false(core_must_send(c, RAFT_VOTE_RESPONSE, 2)->vote.granted);
}

/* ... and if no leader has been heard from for an election timeout. */
CORE_TEST(pre_vote_is_refused_while_there_is_a_leader)
{
  start_follower(c);
  core_append_of(c, .from = 2, .term = 2, .prev_index = 2, .prev_term = 2);
  core_time(c, TIMEOUT - MS(1));
  core_ask_of(c, .from = 3, .term = 3, .last_index = 2, .last_term = 2, .pre = true);
  const struct raft_message *m = core_sent(c, RAFT_VOTE_RESPONSE, 3);
  assert_true(m == NULL || !m->vote.granted);
}

/* ---- leader stickiness ---- */

/* 4.2.3: within an election timeout of hearing from a leader, a request for a vote moves neither term nor vote. */
CORE_TEST(follower_of_a_live_leader_ignores_candidates)
{
  start_follower(c);
  core_append_of(c, .from = 2, .term = 2, .prev_index = 2, .prev_term = 2);
  core_time(c, TIMEOUT - MS(1));
  core_ask_of(c, .from = 3, .term = 9, .last_index = 9, .last_term = 8);
  assert_int_equal(raft_term(c->r), 2);
  assert_int_equal(core_status(c).vote, 0);
  const struct raft_message *m = core_sent(c, RAFT_VOTE_RESPONSE, 3);
  assert_true(m == NULL || !m->vote.granted);
  assert_int_equal(raft_leader(c->r), 2);
}

/* 4.2.3: after that it votes. */
CORE_TEST(follower_of_a_silent_leader_votes)
{
  start_follower(c);
  core_append_of(c, .from = 2, .term = 2, .prev_index = 2, .prev_term = 2);
  core_time(c, TIMEOUT);
  core_clear(c);
  core_ask_of(c, .from = 3, .term = 9, .last_index = 9, .last_term = 8);
  assert_true(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
}

/* 4.2.3, 3.10: what the leader itself asked for is exempt. */
CORE_TEST(transfer_overrides_stickiness)
{
  start_follower(c);
  core_append_of(c, .from = 2, .term = 2, .prev_index = 2, .prev_term = 2);
  core_ask_of(c, .from = 3, .term = 3, .last_index = 2, .last_term = 2, .transfer = true);
  assert_true(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
  assert_int_equal(raft_term(c->r), 3);
}

/* 4.2.3: a removed server that campaigns in ever higher terms does not depose a leader that hears from its majority. */
CORE_TEST(leader_with_a_majority_is_not_disrupted)
{
  start_leader(c);
  for (uint64_t term = 5; term < 10; term++) {
    core_ask_of(c, .from = 9, .term = term, .last_index = 90, .last_term = 4);
    core_ask_of(c, .from = 3, .term = term, .last_index = 90, .last_term = 4);
    core_time(c, HEARTBEAT);
    core_oblige(c, 2);
    core_clear(c);
  }
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
  assert_int_equal(raft_term(c->r), 1);
}

/* ---- check-quorum ---- */

/* 6.2: a leader steps down if an election timeout passes without it hearing from a majority. */
CORE_TEST(leader_without_a_majority_steps_down)
{
  core_start_of(c, 1, 1, 2, 3, 4, 5);
  core_lead(c);
  uint64_t begin = c->now;
  while (raft_role(c->r) == RAFT_LEADER) {
    core_deadline(c);
    core_oblige(c, 2); /* one of four is not enough */
    core_clear(c);
    assert_true(c->now - begin <= 2 * TIMEOUT);
  }
  assert_true(c->now - begin >= TIMEOUT);
  assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
  assert_int_equal(raft_leader(c->r), 0);
  assert_int_equal(raft_term(c->r), 1);
  assert_true(c->u.role_changed);
  assert_int_equal(core_propose(c, "a"), ERROR_NOT_LEADER);
}

/* 6.2: with a majority it stays. */
CORE_TEST(leader_with_a_bare_majority_stays)
{
  core_start_of(c, 1, 1, 2, 3, 4, 5);
  core_lead(c);
  for (int i = 0; i < 40; i++) {
    core_time(c, HEARTBEAT);
    core_oblige(c, 2);
    core_oblige(c, 4);
    core_clear(c);
  }
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
}

/* ---- transfer ---- */

/* 3.10: the leader tells the target to campaign at once if its log is complete. */
CORE_TEST(transfer_to_a_complete_log_is_immediate)
{
  start_leader(c);
  assert_int_equal(core_transfer(c, 2), 0);
  const struct raft_message *m = core_must_send(c, RAFT_TIMEOUT_NOW, 2);
  assert_int_equal(m->term, 1);
  assert_int_equal(core_status(c).transferee, 2);
}

/* 3.10: ... or else brings it up to date first, and takes no more commands meanwhile. */
CORE_TEST(transfer_waits_until_the_target_is_complete)
{
  start_leader(c);
  core_propose(c, "a");
  assert_int_equal(core_transfer(c, 2), 0);
  assert_null(core_sent(c, RAFT_TIMEOUT_NOW, 2));
  assert_int_equal(core_propose(c, "b"), ERROR_BUSY);
  assert_int_equal(core_transfer(c, 3), ERROR_BUSY);
  core_oblige(c, 3);
  assert_null(core_sent(c, RAFT_TIMEOUT_NOW, 2));
  core_oblige(c, 2);
  core_must_send(c, RAFT_TIMEOUT_NOW, 2);
  assert_null(core_sent(c, RAFT_TIMEOUT_NOW, 3));
}

/* 3.10: if it has not worked out within an election timeout, the leader goes on. */
CORE_TEST(transfer_is_given_up_after_an_election_timeout)
{
  start_leader(c);
  core_transfer(c, 2);
  uint64_t begin = c->now;
  while (core_status(c).transferee != 0) {
    assert_int_equal(core_propose(c, "a"), ERROR_BUSY);
    core_time(c, MS(50));
    core_oblige(c, 3);
    assert_true(c->now - begin <= 2 * TIMEOUT);
  }
  assert_true(c->now - begin >= TIMEOUT);
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
  assert_int_equal(core_propose(c, "a"), 0);
}

/* Target 0 is the one that is furthest. */
CORE_TEST(transfer_to_anybody_takes_the_furthest)
{
  start_leader(c);
  core_propose(c, "a");
  core_oblige(c, 3);
  core_transfer(c, 0);
  assert_int_equal(core_status(c).transferee, 3);
  core_must_send(c, RAFT_TIMEOUT_NOW, 3);
}

/* Only another voter can lead, and only a leader can hand over. */
CORE_TEST(transfer_that_cannot_be)
{
  struct raft_configuration members = voters_of(1, 2, 3);
  raft_configuration_set(&members, 4, RAFT_LEARNER);
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = members});
  assert_int_equal(core_transfer(c, 2), ERROR_NOT_LEADER);
  core_lead(c);
  assert_int_equal(core_transfer(c, 4), ERROR_NODE_NOT_FOUND);
  assert_int_equal(core_transfer(c, 9), ERROR_NODE_NOT_FOUND);
}

/* 3.10: told to, a follower campaigns at once, without pre-vote, and says that the leader wants it. */
CORE_TEST(timeout_now_starts_an_election)
{
  start_follower(c);
  core_append_of(c, .from = 2, .term = 2, .prev_index = 2, .prev_term = 2);
  struct raft_message m = {.type = RAFT_TIMEOUT_NOW, .from = 2, .to = 1, .term = 2};
  core_receive(c, &m);
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  assert_int_equal(raft_term(c->r), 3);
  const struct raft_message *ask = core_must_send(c, RAFT_REQUEST_VOTE, 3);
  assert_false(ask->request_vote.pre);
  assert_true(ask->request_vote.transfer);
  core_must_send(c, RAFT_REQUEST_VOTE, 2);
}

/* One that was told in an earlier term does not. */
CORE_TEST(late_timeout_now_is_ignored)
{
  start_follower(c);
  struct raft_message m = {.type = RAFT_TIMEOUT_NOW, .from = 2, .to = 1, .term = 1};
  core_receive(c, &m);
  assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
  assert_int_equal(raft_term(c->r), 2);
}

/* ---- one voter, two voters, no vote ---- */

/* A group of one elects itself and commits what is durable, not before. */
CORE_TEST(single_voter_commits_only_what_is_durable)
{
  core_start_of(c, 1, 1);
  c->auto_persist = false;
  core_elect(c);
  assert_int_equal(core_status(c).commit, 0);
  core_persist(c);
  assert_int_equal(core_status(c).commit, 1);
  core_propose(c, "a");
  uint64_t a = c->sequence;
  core_propose(c, "b");
  assert_int_equal(core_status(c).commit, 1);
  core_persist_through(c, a);
  assert_int_equal(core_status(c).commit, 2);
  core_persist(c);
  assert_int_equal(core_status(c).commit, 3);
  for (int i = 0; i < 20; i++) { /* and it never loses its majority */
    core_deadline(c);
  }
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
}

/* It leads a term only when it cannot forget that it does: or two of its lives could lead in the same one. */
CORE_TEST(single_voter_leads_when_its_vote_is_durable)
{
  core_start_of(c, 1, 1);
  c->auto_persist = false;
  while (raft_term(c->r) == 0) {
    core_deadline(c);
  }
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  core_persist(c);
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
  assert_int_equal(raft_term(c->r), 1);
}

/* In a group of two, both are the majority. */
CORE_TEST(two_voters_need_each_other)
{
  core_start_of(c, 1, 1, 2);
  core_deadline(c);
  assert_int_equal(raft_role(c->r), RAFT_PRE_CANDIDATE);
  core_vote(c, 2, 1, true, true);
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  core_vote(c, 2, 1, false, true);
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
  core_persist(c);
  assert_int_equal(core_status(c).commit, 0);
  core_oblige_all(c);
  assert_int_equal(core_status(c).commit, 1);
  for (int i = 0; i < 20 && raft_role(c->r) == RAFT_LEADER; i++) {
    core_deadline(c);
  }
  assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
}

/* Learners and members that are to be added never campaign (thesis 4.2.1). */
TEST(who_has_no_vote_never_campaigns)
{
  struct raft_configuration members = voters_of(2, 3);
  raft_configuration_set(&members, 1, RAFT_LEARNER);
  struct raft_configuration none = {0};
  struct raft_configuration others = voters_of(2, 3);
  const struct raft_configuration *cases[] = {&members, &none, &others};
  for (size_t i = 0; i < 3; i++) {
    struct core c;
    core_start_given(&c, &(struct core_given){.config = {.id = 1}, .configuration = *cases[i]});
    for (int k = 0; k < 20; k++) {
      core_time(&c, TIMEOUT);
    }
    assert_int_equal(raft_role(c.r), RAFT_FOLLOWER);
    assert_int_equal(c.sent.count, 0);
    core_stop(&c);
  }
}
