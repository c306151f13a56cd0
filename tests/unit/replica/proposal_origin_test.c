/* Proposals word for word: the test speaks for the other members. */
#include "replica/raft_world.h"

#define HEARTBEAT                                                                                                                          \
  "{\"type\":\"raft_append\",\"group\":\"main\",\"term\":1,\"session\":5,\"prev\":[0,0],\"commit\":0,\"round\":0,\"entries\":[]}"

/* What the node has sent and nobody has looked at yet. */
static char sent[64][400];
static unsigned sent_count;

static bool keep(struct world *w, const char *line)
{
  (void)w;
  if (strstr(line, "\"raft_propose\"") || strstr(line, "\"raft_refused\"") || strstr(line, "\"raft_result\"") ||
      strstr(line, "\"raft_done\"") || strstr(line, "\"raft_change\"")) {
    assert_true(sent_count < 64);
    snprintf(sent[sent_count++], sizeof *sent, "%s", strstr(line, "\"body\":") + 7);
  }
  return true;
}

static void say(struct world *w, const char *src, const char *format, ...)
{
  struct buf line = {0};
  va_list args;
  va_start(args, format);
  buf_printf(&line, "{\"src\":\"%s\",\"dest\":\"n0\",\"body\":", src);
  buf_vprintf(&line, format, args);
  buf_append_char(&line, '}');
  va_end(args);
  post_line(w, 0, buf_slice(&line), 0);
  run_for(w, 1);
  buf_free(&line);
}

static long long number(const char *text, const char *key)
{
  char quoted[40];
  snprintf(quoted, sizeof quoted, "\"%s\":", key);
  const char *at = strstr(text, quoted);
  if (at == NULL) {
    fail_msg("no %s in %s", key, text);
  }
  return atoll(at + strlen(quoted));
}

/* The next line; fails if there is none within the time. */
static const char *next_sent(struct world *w, uint64_t ms)
{
  static char line[400];
  for (uint64_t i = 0; i < ms && sent_count == 0; i++) {
    run_for(w, 1);
  }
  if (sent_count == 0) {
    fail_msg("nothing was sent:\n%.*s", (int)w->log.len, w->log.data);
  }
  memcpy(line, sent[0], sizeof line);
  memmove(sent, sent + 1, --sent_count * sizeof *sent);
  return line;
}

/* n0 follows n1 in term 1, and keeps hearing of it. */
static struct world *follower(void)
{
  struct world *w = world_new(3, false);
  w->unwatched = true;
  w->drop = keep;
  w->config.election_timeout_ns = 2 * NODE_S_NS;
  sent_count = 0;
  start_member(w, 0);
  run_for(w, 1);
  say(w, "n1", HEARTBEAT);
  assert_int_equal(node_group_leader(w->members[0].group).len, 2);
  return w;
}

/* … and has session 7. */
static struct world *with_session(struct outcome **first)
{
  struct world *w = follower();
  *first = propose(w, 0, "{\"b\":1,\"a\":2}", 3500);
  const char *line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"open\":\"n0\""));
  assert_int_equal(number(line, "term"), 1);
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":0,\"nonce\":%lld}", number(line, "nonce"));
  return w;
}

static void refuse(struct world *w, const char *line, const char *code)
{
  say(w, "n1", "{\"type\":\"raft_refused\",\"group\":\"main\",\"session\":%lld,\"sequence\":%lld,\"attempt\":%lld,\"code\":\"%s\"}",
      number(line, "session"), number(line, "sequence"), number(line, "attempt"), code);
}

/* Before it has a session, a full log refuses that one; what waits for it is answered as if it had come there itself. */
TEST(test_no_space_for_a_session)
{
  struct world *w = follower();
  struct outcome *o = propose(w, 0, "1", 3500);
  const char *line = next_sent(w, 5);
  say(w, "n1", "{\"type\":\"raft_refused\",\"group\":\"main\",\"session\":0,\"sequence\":0,\"attempt\":%lld,\"code\":\"disk-full\"}",
      number(line, "attempt"));
  assert_true(o->done);
  assert_int_equal(o->status, ERROR_DISK_FULL);
  assert_non_null(strstr(next_sent(w, 150), "\"open\":\"n0\"")); /* there may be some again */
  world_free(w);
}

TEST(test_result)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  const char *line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"session\":7,\"sequence\":1,\"below\":1,\"command\":{\"a\":2,\"b\":1}"));
  for (unsigned i = 0; i < 2; i++) {
    say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":1,\"code\":0,\"value\":{\"x\":[1]}}");
  }
  assert_true(o->done);
  assert_int_equal(o->status, 0);
  assert_string_equal(o->value, "{\"x\":[1]}");
  o = propose(w, 0, "2", 3000);
  line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"session\":7,\"sequence\":2,\"below\":2,\"command\":2"));
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":6,\"sequence\":2,\"code\":0,\"value\":1}");
  assert_false(o->done);
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":2,\"code\":22,\"text\":\"not \\\"so\\\"\"}");
  assert_int_equal(o->code, 22);
  assert_string_equal(o->value, "not \"so\"");
  world_free(w);
}

/* What is ready in one turn is one message, and so is what has been applied in one. */
TEST(test_several_at_once)
{
  struct outcome *o[4];
  struct world *w = with_session(&o[0]);
  next_sent(w, 5);
  for (unsigned i = 1; i < 4; i++) {
    o[i] = propose(w, 0, i == 2 ? "[2]" : "0", 3000);
  }
  const char *line = next_sent(w, 5);
  assert_int_equal(sent_count, 0);
  assert_non_null(strstr(line, "\"sequence\":2,\"below\":1,\"command\":0,\"more\":[[2],0]}"));
  long long attempt = number(line, "attempt");
  say(w, "n1",
      "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":4,\"code\":0,\"value\":4,"
      "\"more\":[[1,0,{\"x\":1}],[2,22,\"not \\\"so\\\"\"]]}");
  assert_true(o[0]->done && o[1]->done && !o[2]->done && o[3]->done);
  assert_string_equal(o[0]->value, "{\"x\":1}");
  assert_int_equal(o[1]->code, 22);
  assert_string_equal(o[1]->value, "not \"so\"");
  assert_string_equal(o[3]->value, "4");
  /* Each of them has an attempt of its own. */
  say(w, "n1", "{\"type\":\"raft_refused\",\"group\":\"main\",\"session\":7,\"sequence\":3,\"attempt\":%lld,\"code\":\"too-large\"}",
      attempt + 1);
  assert_true(o[2]->done);
  assert_int_equal(o[2]->status, ERROR_TOO_LARGE);
  world_free(w);
}

TEST(test_every_copy_refused_is_definite)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  unsigned copies = 0;
  while (!o->done) {
    if (sent_count > 0) {
      refuse(w, next_sent(w, 1), "not-leader");
      copies++;
    }
    if (copies % 4 == 0) {
      say(w, "n1", HEARTBEAT);
    }
    run_for(w, 1);
  }
  assert_true(copies > 10);
  assert_int_equal(o->status, ERROR_NO_QUORUM);
  world_free(w);
}

TEST(test_refusals_keep_their_code)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  refuse(w, next_sent(w, 5), "disk-full");
  assert_true(o->done); /* at once */
  assert_int_equal(o->status, ERROR_DISK_FULL);
  o = propose(w, 0, "2", 250);
  for (unsigned i = 0; i < 3; i++) {
    refuse(w, next_sent(w, 150), "busy");
  }
  run_until(w, o, 300);
  assert_int_equal(o->status, ERROR_BUSY);
  world_free(w);
}

TEST(test_an_unanswered_copy_is_indefinite)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  char first[400];
  char second[400];
  strcpy(first, next_sent(w, 5));
  run_for(w, 1000);
  say(w, "n1", HEARTBEAT);
  strcpy(second, next_sent(w, 1500)); /* after an election timeout */
  assert_int_equal(number(second, "sequence"), 1);
  assert_int_not_equal(number(first, "attempt"), number(second, "attempt"));
  refuse(w, second, "not-leader");
  refuse(w, second, "not-leader"); /* the network repeats it */
  w->drop = NULL;
  cut_off(w, 0, true);
  run_until(w, o, 4000);
  assert_int_equal(o->status, ERROR_TIMEOUT);
  world_free(w);
}

/* The copy that was appended is not the one that is refused: the network has repeated it. */
TEST(test_an_unsure_refusal_is_indefinite)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  static const char unsure[] = "{\"type\":\"raft_refused\",\"group\":\"main\",\"session\":7,\"sequence\":1,\"attempt\":%lld,"
                               "\"code\":\"not-leader\",\"unsure\":true}";
  char first[400];
  snprintf(first, sizeof first, "%s", next_sent(w, 5));
  say(w, "n1", unsure, number(first, "attempt"));
  unsigned copies = 1;
  while (!o->done) { /* it is sent again all the same; those copies are refused for certain */
    if (sent_count > 0) {
      refuse(w, next_sent(w, 1), "busy");
      copies++;
    }
    if (copies % 4 == 0) {
      say(w, "n1", HEARTBEAT);
    }
    run_for(w, 1);
  }
  assert_true(copies > 10);
  assert_int_equal(o->status, ERROR_TIMEOUT);
  /* In whatever order they come: a certain refusal of that very copy counts. */
  o = propose(w, 0, "2", 80); /* too short for another copy */
  snprintf(first, sizeof first, "%s", next_sent(w, 5));
  say(w, "n1", unsure, number(first, "attempt"));
  refuse(w, first, "not-leader");
  say(w, "n1", unsure, number(first, "attempt"));
  run_until(w, o, 90);
  assert_int_equal(o->status, ERROR_NO_QUORUM);
  world_free(w);
}

/* No leader can be asked at the deadline, but one was. */
TEST(test_deadline_with_a_copy_under_way)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  next_sent(w, 5);
  run_for(w, 100);
  w->drop = NULL;
  cut_off(w, 0, true);
  run_for(w, 3300); /* nobody leads any more */
  struct outcome *never_sent = propose(w, 0, "2", 50);
  run_until(w, never_sent, 60);
  run_until(w, o, 200);
  assert_int_equal(o->status, ERROR_TIMEOUT);
  assert_int_equal(never_sent->status, ERROR_NO_QUORUM);
  world_free(w);
}

TEST(test_session_that_has_ended)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  next_sent(w, 5);
  struct outcome *refused = propose(w, 0, "2", 3000);
  refuse(w, next_sent(w, 5), "busy");
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":1,\"skipped\":true}");
  assert_true(o->done);
  assert_int_equal(o->status, ERROR_TIMEOUT);
  assert_false(refused->done);
  /* What was never appended goes on in a new session. */
  const char *line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"open\":\"n0\""));
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":9,\"sequence\":0,\"nonce\":%lld}", number(line, "nonce"));
  line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"session\":9,\"sequence\":1,\"below\":1,\"command\":2"));
  world_free(w);
}

/* n0 leads alone; n1 and n2 are no members. */
static struct world *leading(void)
{
  struct world *w = world_new(3, true);
  w->unwatched = true;
  w->drop = keep;
  w->voters[0] = "n0";
  w->voter_count = 1;
  sent_count = 0;
  start_member(w, 0);
  run_for(w, 1000);
  assert_true(node_group_leads(w->members[0].group));
  return w;
}

TEST(test_leader_takes_each_copy_once)
{
  struct world *w = leading();
  say(w, "n1", "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"open\":\"n1\",\"nonce\":77}");
  const char *line = next_sent(w, 5);
  assert_int_equal(number(line, "nonce"), 77);
  long long session = number(line, "session");
  static const char propose[] = "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":%d,\"attempt\":%d,\"session\":%lld,\"sequence\":%d,"
                                "\"below\":1,\"command\":{\"z\":1e0,\"a\":[ ]}}";
  say(w, "n1", propose, 1, 2, session, 1);
  line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"sequence\":1,\"code\":0,\"value\":{\"size\":14,\"was\":{\"a\":[],\"z\":1}}"));
  say(w, "n1", propose, 1, 2, session, 1); /* the network repeats it: nothing */
  run_for(w, 5);
  assert_int_equal(sent_count, 0);
  say(w, "n1", propose, 1, 3, session, 1); /* the node does: the result, without another entry */
  assert_non_null(strstr(next_sent(w, 5), "\"sequence\":1,\"code\":0,\"value\":{\"size\":14"));
  assert_int_equal(w->members[0].count, 1);
  /* Of another term (one that is to come: a repeated copy might be taken then), or none: refused, with the leader's name. */
  say(w, "n1", propose, 2, 4, session, 2);
  line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"attempt\":4,\"unsure\":true,\"code\":\"not-leader\",\"leader\":\"n0\",\"term\":1"));
  say(w, "n1", propose, 0, 5, session, 2);
  assert_non_null(strstr(next_sent(w, 5), "raft_refused"));
  /* The session ends with a newer one. */
  say(w, "n1", "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"open\":\"n1\",\"nonce\":78}");
  next_sent(w, 5);
  say(w, "n1", propose, 1, 6, session, 2);
  line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"sequence\":2,\"skipped\":true"));
  assert_int_equal(w->members[0].count, 1);
  world_free(w);
}

TEST(test_leader_takes_several_at_once)
{
  struct world *w = leading();
  say(w, "n1", "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"open\":\"n1\",\"nonce\":77}");
  long long session = number(next_sent(w, 5), "session");
  static const char propose[] = "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":%d,\"attempt\":2,\"session\":%lld,\"sequence\":1,"
                                "\"below\":1,\"command\":1,\"more\":[\"fail\",{\"z\":1e0,\"a\":[ ]}]}";
  say(w, "n1", propose, 1, session);
  const char *line = next_sent(w, 5);
  assert_non_null(strstr(line, "\"sequence\":1,\"code\":0,\"value\":{\"size\":1,\"was\":1},\"more\":[[2,22,\"it is to fail\"],"
                               "[3,0,{\"size\":15,\"was\":{\"a\":[],\"z\":1}}]]}"));
  say(w, "n1", propose, 1, session); /* the network repeats it */
  run_for(w, 5);
  assert_int_equal(sent_count, 0);
  assert_int_equal(w->members[0].count, 2);
  say(w, "n1", propose, 2, session); /* of another term: each is refused */
  for (long long i = 0; i < 3; i++) {
    line = next_sent(w, 5);
    assert_int_equal(number(line, "sequence"), 1 + i);
    assert_int_equal(number(line, "attempt"), 2 + i);
  }
  world_free(w);
}

/* A copy of another node's proposal, whose term has passed. */
static const char *refusal_of(struct world *w, int term, int attempt, long long session)
{
  say(w, "n1",
      "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":%d,\"attempt\":%d,\"session\":%lld,\"sequence\":1,\"below\":1,"
      "\"command\":1}",
      term, attempt, session);
  return next_sent(w, 5);
}

static bool is_unsure(const char *line)
{
  assert_non_null(strstr(line, "\"code\":\"not-leader\""));
  return strstr(line, "\"unsure\":true") != NULL;
}

TEST(test_a_copy_repeated_after_its_term_is_refused_unsurely)
{
  struct world *w = leading();
  say(w, "n1", "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":1,\"open\":\"n1\",\"nonce\":77}");
  long long session = number(next_sent(w, 5), "session");
  assert_non_null(strstr(refusal_of(w, 1, 2, session), "\"code\":0,\"value\"")); /* none: it was applied */
  say(w, "n2",
      "{\"type\":\"raft_append\",\"group\":\"main\",\"term\":5,\"session\":5,\"prev\":[0,0],\"commit\":0,\"round\":0,\"entries\":[]}");
  assert_false(node_group_leads(w->members[0].group));
  assert_true(is_unsure(refusal_of(w, 1, 2, session)));
  assert_false(is_unsure(refusal_of(w, 1, 3, session)));     /* it comes for the first time */
  assert_false(is_unsure(refusal_of(w, 1, 3, session + 1))); /* of a session that n0 knows nothing of, and took nothing from */
  assert_true(is_unsure(refusal_of(w, 1, 3, session - 1)));  /* of an older one it may have forgotten what it took */
  assert_false(is_unsure(refusal_of(w, 0, 4, session)));     /* on a guess: never taken */
  /* It leads again: of an earlier term it remembers nothing. */
  run_for(w, 2000);
  assert_true(node_group_leads(w->members[0].group));
  assert_true(is_unsure(refusal_of(w, 1, 3, session)));
  /* Nor does it after a restart. */
  kill_member(w, 0);
  start_member(w, 0);
  run_for(w, 1);
  assert_true(is_unsure(refusal_of(w, 1, 3, session)));
  world_free(w);
}

TEST(test_asks)
{
  struct world *w = leading();
  say(w, "n1", "{\"type\":\"raft_change\",\"group\":\"main\",\"ask\":4,\"term\":1,\"at\":0,\"members\":{\"voters\":[\"n0\"]}}");
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":4,\"code\":\"no-quorum\"")); /* until a majority has confirmed it */
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":4,\"code\":\"ok\""));
  say(w, "n1",
      "{\"type\":\"raft_change\",\"group\":\"main\",\"ask\":5,\"term\":1,\"at\":9,\"members\":{\"voters\":[\"n0\"],\"learners\":[\"n1\"]}"
      "}");
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":5,\"code\":\"busy\",\"at\":0"));
  say(w, "n1",
      "{\"type\":\"raft_change\",\"group\":\"main\",\"ask\":6,\"term\":1,\"at\":0,\"members\":{\"voters\":[\"n0\"],\"learners\":[\"n1\"]}"
      "}");
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":6,\"code\":\"timeout\"")); /* it is under way */
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":6,\"code\":\"ok\""));
  run_for(w, 10);
  struct buf text = {0};
  status(w, 0, &text);
  assert_non_null(strstr(text.data, "\"learners\":[\"n1\"]"));
  say(w, "n1", "{\"type\":\"raft_transfer\",\"group\":\"main\",\"ask\":7,\"term\":1,\"to\":\"n2\"}");
  assert_non_null(strstr(next_sent(w, 5), "\"ask\":7,\"code\":\"node-not-found\""));
  buf_free(&text);
  world_free(w);
}

/* Replies to what a node asked for before it was started anew are none to what it asks for now. */
TEST(test_late_replies_to_asks)
{
  struct world *w = follower();
  long long asks[2];
  struct outcome *o = NULL;
  for (unsigned life = 0; life < 2; life++) {
    o = taken(w);
    node_group_change(w->members[0].group, &SLICE("n0"), 1, NULL, 0, NODE_S_NS, o);
    asks[life] = number(next_sent(w, 5), "ask");
    if (life == 0) {
      kill_member(w, 0);
      start_member(w, 0);
      run_for(w, 1);
      say(w, "n1", HEARTBEAT);
    }
  }
  static const char done[] = "{\"type\":\"raft_done\",\"group\":\"main\",\"ask\":%lld,\"code\":\"ok\",\"at\":0}";
  say(w, "n1", done, asks[0]);
  assert_false(o->done);
  say(w, "n1", done, asks[1]);
  assert_true(o->done);
  assert_int_equal(o->status, 0);
  world_free(w);
}

/* Says a body of the driver's, a field of it left out or replaced. How many lines the node has skipped then. */
static uint64_t say_fields(struct world *w, const char *type, const char *const *fields, size_t count, size_t other, const char *instead)
{
  struct buf body = {0};
  buf_printf(&body, "{\"type\":\"%s\",\"group\":\"main\"", type);
  for (size_t i = 0; i < count; i++) {
    if (i != other) {
      buf_printf(&body, ",%s", fields[i]);
    } else if (instead != NULL) {
      buf_printf(&body, ",%.*s:%s", (int)strcspn(fields[i], ":"), fields[i], instead);
    }
  }
  say(w, "n1", "%.*s}", (int)body.len, body.data);
  buf_free(&body);
  return node_stats(w->members[0].node)->skipped;
}

/* Each of the fields has to be there, and of its type. */
static void expect_needed(struct world *w, const char *type, const char *const *fields, size_t count)
{
  static const char *const instead[] = {NULL, "null", "[]", "\"\"", "{\"x\":1}"};
  uint64_t skipped = node_stats(w->members[0].node)->skipped;
  for (size_t other = 0; other < count; other++) {
    for (size_t k = 0; k < sizeof instead / sizeof *instead; k++) {
      if (say_fields(w, type, fields, count, other, instead[k]) != ++skipped) {
        fail_msg("%s with %s in place of %s was taken", type, instead[k] == NULL ? "nothing" : instead[k], fields[other]);
      }
    }
  }
  assert_int_equal(say_fields(w, type, fields, count, count, NULL), skipped); /* with all of them it is taken */
}

#define EXPECT_NEEDED(w, type, ...)                                                                                                        \
  do {                                                                                                                                     \
    static const char *const fields[] = {__VA_ARGS__};                                                                                     \
    expect_needed(w, type, fields, sizeof fields / sizeof *fields);                                                                        \
    say(w, "n1", HEARTBEAT);                                                                                                               \
  } while (0)

TEST(test_fields_that_are_missing)
{
  struct outcome *o;
  struct world *w = with_session(&o);
  next_sent(w, 5);
  /* A value may be anything, but it has to be there. */
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":1,\"code\":0}");
  expect_log(w, "value is missing");
  say(w, "n1", "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":9,\"session\":5,\"sequence\":1,\"below\":1}");
  expect_log(w, "command is missing");
  assert_false(o->done);
  say(w, "n1", "{\"type\":\"raft_result\",\"group\":\"main\",\"session\":7,\"sequence\":9,\"code\":0,\"value\":1,\"more\":[7]}");
  expect_log(w, "more has no sequence");
  say(w, "n1",
      "{\"type\":\"raft_propose\",\"group\":\"main\",\"term\":1,\"attempt\":9,\"session\":5,\"sequence\":1024,\"below\":1,\"command\":1,"
      "\"more\":[1]}");
  expect_log(w, "more has too many commands");
  EXPECT_NEEDED(w, "raft_propose", "\"term\":1", "\"attempt\":9", "\"session\":5", "\"sequence\":1", "\"below\":1,\"command\":1");
  EXPECT_NEEDED(w, "raft_propose", "\"term\":1", "\"attempt\":9", "\"open\":\"n1\"", "\"nonce\":5");
  EXPECT_NEEDED(w, "raft_refused", "\"session\":7", "\"sequence\":9", "\"attempt\":2", "\"code\":\"too-large\"");
  EXPECT_NEEDED(w, "raft_change", "\"ask\":1", "\"term\":1", "\"at\":0", "\"members\":{\"voters\":[\"n1\"]}");
  EXPECT_NEEDED(w, "raft_transfer", "\"ask\":1", "\"term\":1");
  EXPECT_NEEDED(w, "raft_done", "\"ask\":1", "\"at\":0", "\"code\":\"ok\"");
  EXPECT_NEEDED(w, "raft_result", "\"sequence\":0,\"session\":7", "\"nonce\":5");
  EXPECT_NEEDED(w, "raft_result", "\"session\":7", "\"sequence\":1", "\"value\":null,\"code\":0");
  assert_true(o->done);
  assert_string_equal(o->value, "null");
  world_free(w);
}
