/* ReadIndex (thesis 6.4), on the leader and on followers. */
#include "raft/core.h"

static void start_leader(struct core *c)
{
  core_start_of(c, 1, 1, 2, 3);
  core_lead(c);
  core_clear(c);
}

/* The newest append to `to` that asks for confirmation, sent now or with the next heartbeat. */
static struct raft_message confirmation(struct core *c, uint64_t to)
{
  if (core_sent(c, RAFT_APPEND, to) == NULL) {
    core_time(c, HEARTBEAT);
  }
  return *core_must_send(c, RAFT_APPEND, to);
}

/* 6.4: the read index is the commit index when the read arrives; it may be served once a majority has confirmed the leader after that. */
CORE_TEST(leader_confirms_before_it_answers)
{
  start_leader(c);
  uint64_t context = core_read(c);
  assert_int_equal(c->u.read.through, 0);
  struct raft_message m = confirmation(c, 2);
  assert_int_equal(c->u.read.through, 0);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, context);
  assert_int_equal(c->u.read.index, 1);
}

/* 6.4: a reply to a heartbeat that was sent before the read came confirms nothing for it. */
CORE_TEST(earlier_round_confirms_nothing)
{
  start_leader(c);
  core_time(c, HEARTBEAT);
  struct raft_message early = *core_must_send(c, RAFT_APPEND, 2);
  core_clear(c);
  core_read(c);
  core_accept(c, &early);
  assert_int_equal(c->u.read.through, 0);
}

/* 6.4: a read during a round is not served by it but by the next one. */
CORE_TEST(read_during_a_round_waits_for_the_next)
{
  start_leader(c);
  uint64_t first = core_read(c);
  struct raft_message m = confirmation(c, 2);
  core_clear(c);
  uint64_t second = core_read(c);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, first);
  m = confirmation(c, 2);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, second);
}

/* 6.4: one round serves all the reads that waited for it. */
CORE_TEST(round_serves_a_batch)
{
  start_leader(c);
  core_read(c);
  struct raft_message m = confirmation(c, 2);
  core_clear(c);
  uint64_t context = 0;
  for (int i = 0; i < 100; i++) {
    context = core_read(c);
  }
  core_accept(c, &m);
  m = confirmation(c, 2);
  core_clear(c);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, context);
}

/* A round whose messages were lost is repeated: heartbeats carry it. */
CORE_TEST(lost_round_is_repeated)
{
  start_leader(c);
  uint64_t context = core_read(c);
  core_clear(c);
  core_time(c, HEARTBEAT);
  struct raft_message m = *core_must_send(c, RAFT_APPEND, 2);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, context);
}

/* 6.4: a leader must have committed an entry of its term first: until then it does not know what is committed. */
CORE_TEST(read_waits_for_a_commit_of_the_term)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = voters_of(1, 2, 3), TERMS(1, 1)});
  core_elect(c);
  uint64_t context = core_read(c);
  assert_int_equal(c->u.read.through, 0);
  core_clear(c);
  core_time(c, HEARTBEAT);
  struct raft_message m = *core_must_send(c, RAFT_APPEND, 2);
  struct raft_message reply = {.type = RAFT_APPEND_RESPONSE, .from = 2, .to = 1, .term = m.term};
  reply.appended.session = m.append.session;
  reply.appended.incarnation = core_incarnation_of(2);
  reply.appended.round = m.append.round;
  reply.appended.match = 2; /* confirmed, but without the no-op */
  core_receive(c, &reply);
  assert_int_equal(c->u.read.through, 0);
  bool answered = false;
  for (int i = 0; i < 10 && !answered; i++) {
    core_time(c, HEARTBEAT);
    m = *core_must_send(c, RAFT_APPEND, 2);
    core_clear(c);
    reply.appended.match = 3;
    reply.appended.round = m.append.round;
    core_receive(c, &reply);
    answered = c->u.read.through > 0;
  }
  assert_true(answered);
  assert_int_equal(c->u.read.through, context);
  assert_int_equal(c->u.read.index, 3);
}

/* The index is what was committed when the round began, or later; never less. */
CORE_TEST(read_sees_what_was_committed_before_it)
{
  start_leader(c);
  core_propose(c, "a");
  core_oblige(c, 3);
  assert_int_equal(core_status(c).commit, 2);
  core_clear(c);
  core_read(c);
  core_time(c, HEARTBEAT);
  struct raft_message m = *core_must_send(c, RAFT_APPEND, 3);
  core_accept(c, &m);
  assert_true(c->u.read.through > 0);
  assert_true(c->u.read.index >= 2);
}

/* A majority of five is two others. */
CORE_TEST(confirmation_needs_a_majority)
{
  core_start_of(c, 1, 1, 2, 3, 4, 5);
  core_lead(c);
  core_clear(c);
  core_read(c);
  struct raft_message m = confirmation(c, 2);
  struct raft_message other = *core_must_send(c, RAFT_APPEND, 4);
  core_accept(c, &m);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, 0);
  core_accept(c, &other);
  assert_int_equal(c->u.read.through, 1);
}

/* A group of one is its own majority. */
CORE_TEST(single_voter_reads_at_once)
{
  core_start_of(c, 1, 1);
  core_lead(c);
  core_read(c);
  assert_int_equal(c->u.read.through, 1);
  assert_int_equal(c->u.read.index, 1);
}

/* ---- followers ---- */

static void start_follower(struct core *c)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = voters_of(1, 2, 3), TERMS(1, 1)});
  core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2);
  core_clear(c);
}

static void answer(struct core *c, uint64_t incarnation, uint64_t context, uint64_t index)
{
  struct raft_message m = {.type = RAFT_READ_INDEX_RESPONSE, .from = 2, .to = c->config.id, .term = 1};
  m.readable.incarnation = incarnation;
  m.readable.context = context;
  m.readable.index = index;
  core_receive(c, &m);
}

/* 6.4: a follower asks its leader for the read index and may then serve reads itself. */
CORE_TEST(follower_asks_its_leader)
{
  start_follower(c);
  core_read(c);
  const struct raft_message *m = core_must_send(c, RAFT_READ_INDEX, 2);
  assert_int_equal(m->read.context, 1);
  assert_int_equal(m->read.incarnation, c->config.incarnation);
  answer(c, c->config.incarnation, 1, 2);
  assert_int_equal(c->u.read.through, 1);
  assert_int_equal(c->u.read.index, 2);
}

/* An answer serves only reads that had begun before its request was sent. */
CORE_TEST(answer_serves_no_later_reads)
{
  start_follower(c);
  core_read(c);
  assert_int_equal(core_must_send(c, RAFT_READ_INDEX, 2)->read.context, 1);
  core_clear(c);
  core_read(c);
  answer(c, c->config.incarnation, 1, 2);
  assert_int_equal(c->u.read.through, 1);
  if (core_sent(c, RAFT_READ_INDEX, 2) == NULL) {
    core_time(c, TIMEOUT - MS(1));
  }
  assert_int_equal(core_must_send(c, RAFT_READ_INDEX, 2)->read.context, 2);
  answer(c, c->config.incarnation, 2, 2);
  assert_int_equal(c->u.read.through, 2);
}

/* Contexts begin anew with each start: an answer to an earlier incarnation's question is none. */
CORE_TEST(answer_to_an_earlier_incarnation_is_ignored)
{
  start_follower(c);
  uint64_t before = c->config.incarnation;
  core_read(c);
  core_crash(c);
  core_restart(c);
  core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2);
  core_read(c);
  answer(c, before, 1, 1);
  assert_int_equal(c->u.read.through, 0);
  answer(c, c->config.incarnation, 1, 2);
  assert_int_equal(c->u.read.through, 1);
}

/* An answer that comes twice answers once. */
CORE_TEST(repeated_answer_is_ignored)
{
  start_follower(c);
  core_read(c);
  answer(c, c->config.incarnation, 1, 2);
  answer(c, c->config.incarnation, 1, 2);
  assert_int_equal(c->u.read.through, 0);
}

/* Never dropped: asked for again as long as there is no answer, and of the next leader. */
CORE_TEST(read_is_asked_for_again)
{
  start_follower(c);
  core_read(c);
  core_clear(c);
  for (int i = 0; i < 8; i++) {
    core_time(c, MS(100));
    core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2);
  }
  assert_int_equal(core_must_send(c, RAFT_READ_INDEX, 2)->read.context, 1);
  core_append_of(c, .from = 3, .term = 4, .prev_index = 2, .prev_term = 1, .commit = 2);
  for (int i = 0; i < 8; i++) {
    core_time(c, MS(100));
    core_append_of(c, .from = 3, .term = 4, .prev_index = 2, .prev_term = 1, .commit = 2);
  }
  assert_int_equal(core_must_send(c, RAFT_READ_INDEX, 3)->read.context, 1);
}

/* A read that began when no leader was known is asked for once one is. */
CORE_TEST(read_without_a_leader_waits_for_one)
{
  core_start_given(c, &(struct core_given){.config = {.id = 1}, .configuration = voters_of(1, 2, 3), TERMS(1, 1)});
  core_read(c);
  assert_null(core_sent(c, RAFT_READ_INDEX, 0));
  for (int i = 0; i < 8; i++) {
    core_append_of(c, .from = 2, .term = 1, .prev_index = 2, .prev_term = 1, .commit = 2);
    core_time(c, MS(100));
  }
  core_must_send(c, RAFT_READ_INDEX, 2);
}

/* Reads that a follower began are served when it has become the leader. */
CORE_TEST(reads_survive_becoming_leader)
{
  start_follower(c);
  uint64_t context = core_read(c);
  core_clear(c);
  core_elect(c);
  uint64_t through = 0;
  for (int i = 0; i < 10 && through == 0; i++) {
    core_time(c, HEARTBEAT);
    for (uint64_t to = 2; to <= 3 && through == 0; to++) {
      core_oblige(c, to);
      through = c->u.read.through;
    }
  }
  assert_int_equal(through, context);
}

/* The leader answers a follower's question as its own: after a round of confirmation, with the question's incarnation and context. */
CORE_TEST(leader_answers_followers)
{
  start_leader(c);
  struct raft_message ask = {.type = RAFT_READ_INDEX, .from = 3, .to = 1, .term = 1};
  ask.read.incarnation = 77;
  ask.read.context = 12;
  core_receive(c, &ask);
  assert_null(core_sent(c, RAFT_READ_INDEX_RESPONSE, 3));
  struct raft_message m = confirmation(c, 2);
  core_accept(c, &m);
  const struct raft_message *reply = core_must_send(c, RAFT_READ_INDEX_RESPONSE, 3);
  assert_int_equal(reply->readable.incarnation, 77);
  assert_int_equal(reply->readable.context, 12);
  assert_int_equal(reply->readable.index, 1);
}

/* A leader that cannot confirm itself answers nobody. */
CORE_TEST(deposed_leader_answers_nobody)
{
  start_leader(c);
  struct raft_message ask = {.type = RAFT_READ_INDEX, .from = 3, .to = 1, .term = 1};
  ask.read.incarnation = 77;
  ask.read.context = 1;
  core_receive(c, &ask);
  core_read(c);
  struct raft_message m = confirmation(c, 2);
  core_append_of(c, .from = 3, .term = 2, .prev_index = 1, .prev_term = 1, .commit = 1);
  assert_int_equal(c->u.read.through, 0);
  core_accept(c, &m);
  assert_int_equal(c->u.read.through, 0);
  assert_null(core_sent(c, RAFT_READ_INDEX_RESPONSE, 3));
}
