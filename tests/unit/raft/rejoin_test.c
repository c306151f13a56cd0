/* A member that has lost its log (raft_recovered.log_lost): what it may do, what its word counts for, and when it is whole again. */
#include "raft/core.h"

/* Member 1 has lost its log. Where nothing else is said, 2 leads term 5 and has two entries. */
static void start_lost(struct core *c, struct raft_configuration members)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = members, .lost = true});
}

static bool is_lost(const struct core *c)
{
  return core_status(c).lost;
}

/* Its leader's answer to what it was asked last: it is whole with this entry. */
static struct raft_message answer(const struct core *c, uint64_t leader, uint64_t term, uint64_t index)
{
  const struct raft_message *asked = core_must_send(c, RAFT_REJOIN, leader);
  return (struct raft_message){.type = RAFT_REJOIN_RESPONSE,
                               .from = leader,
                               .to = c->config.id,
                               .term = term,
                               .rejoin_response = {.incarnation = asked->rejoin.incarnation, .index = index}};
}

static void tell(struct core *c, uint64_t leader, uint64_t term, uint64_t index)
{
  core_deadline(c);
  struct raft_message m = answer(c, leader, term, index);
  core_receive(c, &m);
}

static void give_log(struct core *c)
{
  core_append_of(c, .from = 2, .term = 5, .prev_index = 0, .prev_term = 0, .commit = 2, TERMS(1, 5));
}

/* ---- what it does not do ---- */

CORE_TEST(it_refuses_votes_and_pre_votes)
{
  start_lost(c, voters_of(1, 2, 3));
  core_ask_of(c, .from = 2, .term = 6, .last_index = 9, .last_term = 5, .pre = true);
  assert_false(core_must_send(c, RAFT_VOTE_RESPONSE, 2)->vote.granted);
  core_clear(c);
  core_ask_of(c, .from = 2, .term = 6, .last_index = 9, .last_term = 5);
  assert_false(core_must_send(c, RAFT_VOTE_RESPONSE, 2)->vote.granted);
  assert_int_equal(core_status(c).vote, 0);
}

CORE_TEST(it_does_not_campaign)
{
  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  struct raft_message now = {.type = RAFT_TIMEOUT_NOW, .from = 2, .to = 1, .term = 5};
  core_receive(c, &now);
  for (int i = 0; i < 50; i++) {
    assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
    core_deadline(c);
  }
  assert_null(core_sent(c, RAFT_REQUEST_VOTE, 0));
}

/* ---- what it takes ---- */

CORE_TEST(it_takes_entries_and_says_that_it_is_lost)
{
  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  const struct raft_message *m = core_must_send(c, RAFT_APPEND_RESPONSE, 2);
  assert_false(m->appended.rejected);
  assert_int_equal(m->appended.match, 2);
  assert_true(m->appended.lost);
  assert_int_equal(core_status(c).commit, 2);
  tell(c, 2, 5, 2);
  core_append_of(c, .from = 2, .term = 5, .prev_index = 2, .prev_term = 5, .commit = 2);
  assert_false(core_must_send(c, RAFT_APPEND_RESPONSE, 2)->appended.lost);
}

CORE_TEST(it_takes_a_snapshot_and_says_that_it_is_lost)
{
  struct raft_configuration members = voters_of(1, 2, 3);
  start_lost(c, members);
  struct raft_message m = {.type = RAFT_INSTALL_SNAPSHOT, .from = 2, .to = 1, .term = 5};
  m.install.session = 502;
  m.install.index = 4;
  m.install.log_term = 5;
  m.install.size = 10;
  m.install.length = 10;
  m.install.configuration = &members;
  core_receive(c, &m);
  assert_true(core_must_send(c, RAFT_INSTALL_SNAPSHOT_RESPONSE, 2)->installed.lost);
  c->mark = (struct core_unit){.snapshot_size = 10, .configuration = core_keep(&members)};
  core_install(c, 4, true);
  assert_true(core_must_send(c, RAFT_INSTALL_SNAPSHOT_RESPONSE, 2)->installed.done);
  assert_true(core_must_send(c, RAFT_INSTALL_SNAPSHOT_RESPONSE, 2)->installed.lost);
  tell(c, 2, 5, 4);
  core_append_of(c, .from = 2, .term = 5, .prev_index = 4, .prev_term = 5, .commit = 4, .session = 502);
  assert_false(is_lost(c));
}

/* ---- what its word counts for ---- */

/* Member 1 leads; of the others, 3 is silent from now on, and 2 has lost its log. */
static void start_leader(struct core *c)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  core_clear(c);
  c->loser = 2;
}

CORE_TEST(what_it_holds_commits_nothing_before_it_is_whole)
{
  start_leader(c);
  core_propose(c, "a");
  core_oblige(c, 2);
  assert_true(core_peer(c, 2).lost);
  assert_int_equal(core_peer(c, 2).match, 2);
  assert_int_equal(core_status(c).commit, 1);
  core_time(c, HEARTBEAT);
  c->loser = 0;
  core_oblige(c, 2); /* nothing that it did not have */
  assert_false(core_peer(c, 2).lost);
  assert_int_equal(core_status(c).commit, 2);
}

CORE_TEST(its_answers_do_not_keep_a_leader)
{
  start_leader(c);
  for (int i = 0; i < 20 && raft_role(c->r) == RAFT_LEADER; i++) {
    core_time(c, HEARTBEAT);
    core_oblige(c, 2);
  }
  assert_int_equal(raft_role(c->r), RAFT_FOLLOWER);
}

/* And the read that waited is answered once it is whole, though there is no other to answer for it. */
CORE_TEST(its_answers_confirm_no_read_before_it_is_whole)
{
  start_leader(c);
  uint64_t context = core_read(c);
  core_oblige(c, 2);
  assert_int_equal(c->u.read.through, 0);
  core_time(c, HEARTBEAT);
  c->loser = 0;
  core_oblige(c, 2);
  assert_int_equal(c->u.read.through, context);
}

CORE_TEST(it_is_not_made_the_leader)
{
  start_leader(c);
  core_propose(c, "a");
  core_oblige(c, 2); /* it has more than 3 */
  assert_int_equal(core_transfer(c, 2), ERROR_BUSY);
  assert_int_equal(core_transfer(c, 0), 0);
  assert_int_equal(core_status(c).transferee, 3);
}

/* Members that could not commit anything, since most of them have lost their logs, would never get them back. */
CORE_TEST(it_is_not_needed_for_a_majority)
{
  start_leader(c);
  core_propose(c, "a");
  core_oblige(c, 2);
  struct raft_configuration few = voters_of(1, 2);
  assert_int_equal(core_change(c, &few), ERROR_BUSY);
  few = voters_of(1, 3);
  assert_int_equal(core_change(c, &few), 0);
}

/* ---- asking ---- */

CORE_TEST(it_asks_its_leader_until_that_answers)
{
  start_lost(c, voters_of(1, 2, 3));
  core_deadline(c);
  assert_null(core_sent(c, RAFT_REJOIN, 0));
  give_log(c);
  for (int i = 0; i < 3; i++) {
    core_clear(c);
    core_deadline(c);
    assert_int_equal(core_sent_count(c, RAFT_REJOIN, 2), 1);
  }
  tell(c, 2, 5, 9);
  core_clear(c);
  core_deadline(c);
  assert_null(core_sent(c, RAFT_REJOIN, 0));
  core_append_of(c, .from = 3, .term = 6, .prev_index = 2, .prev_term = 5, .commit = 2); /* it may never have the other's entry 9 */
  core_deadline(c);
  assert_int_equal(core_sent_count(c, RAFT_REJOIN, 3), 1);
}

static struct raft_message asked_by(uint64_t id, uint64_t term, uint64_t incarnation)
{
  return (struct raft_message){.type = RAFT_REJOIN, .from = id, .to = 1, .term = term, .rejoin = {.incarnation = incarnation}};
}

CORE_TEST(a_leader_appends_a_no_op_for_it_once)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  uint64_t last = core_status(c).last_index;
  for (int i = 0; i < 3; i++) {
    struct raft_message m = asked_by(2, raft_term(c->r), 77);
    core_clear(c);
    core_receive(c, &m);
    const struct raft_message *reply = core_must_send(c, RAFT_REJOIN_RESPONSE, 2);
    assert_int_equal(reply->rejoin_response.incarnation, 77);
    assert_int_equal(reply->rejoin_response.index, last + 1);
    assert_int_equal(core_status(c).last_index, last + 1);
  }
  struct raft_message again = asked_by(2, raft_term(c->r), 78); /* it may have lost its log once more */
  core_receive(c, &again);
  assert_int_equal(core_must_send(c, RAFT_REJOIN_RESPONSE, 2)->rejoin_response.index, last + 2);
}

CORE_TEST(others_do_not_answer)
{
  core_start_of(c, 1, 1, 2, 3);
  core_append_of(c, .from = 3, .term = 5, .prev_index = 0, .prev_term = 0);
  struct raft_message m = asked_by(2, 5, 77);
  core_receive(c, &m);
  assert_null(core_sent(c, RAFT_REJOIN_RESPONSE, 0));
  core_stop(c);

  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  uint64_t last = core_status(c).last_index;
  m = asked_by(9, raft_term(c->r), 77); /* a stranger */
  core_receive(c, &m);
  assert_null(core_sent(c, RAFT_REJOIN_RESPONSE, 0));
  core_capacity(c, true);
  m = asked_by(2, raft_term(c->r), 77);
  core_receive(c, &m);
  assert_null(core_sent(c, RAFT_REJOIN_RESPONSE, 0));
  assert_int_equal(core_status(c).last_index, last);
}

/* ---- when it is whole ---- */

CORE_TEST(once_the_no_op_is_committed_it_votes_and_campaigns)
{
  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  tell(c, 2, 5, 3);
  assert_true(is_lost(c));
  core_append_of(c, .from = 2, .term = 5, .prev_index = 2, .prev_term = 5, .commit = 2, TERMS(5));
  assert_true(is_lost(c)); /* it is there, and not committed */
  core_append_of(c, .from = 2, .term = 5, .prev_index = 3, .prev_term = 5, .commit = 3);
  assert_false(is_lost(c));
  core_time(c, TIMEOUT);
  core_ask_of(c, .from = 3, .term = 6, .last_index = 3, .last_term = 5, .pre = true);
  assert_true(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
  core_clear(c);
  core_ask_of(c, .from = 3, .term = 6, .last_index = 3, .last_term = 5);
  assert_true(core_must_send(c, RAFT_VOTE_RESPONSE, 3)->vote.granted);
  core_elect(c);
}

/* Another leader may have put something else in its place. */
CORE_TEST(an_answer_counts_in_its_term)
{
  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  tell(c, 2, 5, 3);
  core_append_of(c, .from = 3, .term = 6, .prev_index = 2, .prev_term = 5, .commit = 3, TERMS(6));
  assert_true(is_lost(c));
  tell(c, 3, 6, 4);
  core_append_of(c, .from = 3, .term = 6, .prev_index = 3, .prev_term = 6, .commit = 4, TERMS(6));
  assert_false(is_lost(c));
}

CORE_TEST(entry_and_term_have_to_be_durable)
{
  start_lost(c, voters_of(1, 2, 3));
  core_append_of(c, .from = 2, .term = 5, .prev_index = 0, .prev_term = 0); /* the term is, from here on */
  c->auto_persist = false;
  give_log(c);
  tell(c, 2, 5, 2);
  assert_true(is_lost(c));
  core_persist(c);
  assert_false(is_lost(c));
  core_stop(c);

  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  c->auto_persist = false;
  core_append_of(c, .from = 3, .term = 6, .prev_index = 2, .prev_term = 5, .commit = 2);
  tell(c, 3, 6, 2);
  assert_true(is_lost(c));
  core_persist(c);
  assert_false(is_lost(c));
}

CORE_TEST(a_restart_while_it_is_lost_begins_anew)
{
  start_lost(c, voters_of(1, 2, 3));
  give_log(c);
  core_deadline(c);
  struct raft_message late = answer(c, 2, 5, 2);
  core_crash(c);
  core_restart(c);
  assert_true(is_lost(c));
  assert_int_equal(core_status(c).last_index, 2);
  give_log(c);
  core_receive(c, &late);
  assert_true(is_lost(c));
  tell(c, 2, 5, 2);
  assert_false(is_lost(c));
}

/* ---- candidates that have lost theirs ---- */

/* It may stand in a term in which it has stood before, and does not know it. Who voted for it then may have voted for another since. */
CORE_TEST(votes_for_an_earlier_life_do_not_count)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1, .incarnation = 7}, .configuration = voters_of(1, 2, 3)});
  core_deadline(c);
  core_vote(c, 2, 1, true, true);
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  assert_int_equal(core_must_send(c, RAFT_REQUEST_VOTE, 2)->request_vote.incarnation, 7);
  struct raft_message old = {.type = RAFT_VOTE_RESPONSE, .from = 2, .to = 1, .term = 1, .vote = {.incarnation = 6, .granted = true}};
  core_receive(c, &old);
  assert_int_equal(raft_role(c->r), RAFT_CANDIDATE);
  old.vote.incarnation = 7;
  core_receive(c, &old);
  assert_int_equal(raft_role(c->r), RAFT_LEADER);
}
