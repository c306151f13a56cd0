#include "check/kafka_notation.h"

/* The history has these faults, and no others. */
#define FINDS(expected, ...)                                                                                                               \
  finds(expected, (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *), NULL, 0)

/* The same; the first case of `anomaly` goes to *c. */
#define SHOWS(c, anomaly, expected, ...)                                                                                                   \
  finds(expected, (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *), c, anomaly)

static void finds(const char *expected, const char *const *ops, size_t count, struct kafka_case *c, enum kafka_anomaly anomaly)
{
  struct kafka k;
  struct buf found = {0};
  kafka_notation_judge(&k, ops, count);
  kafka_notation_found(&k, &found);
  assert_string_equal(found.data, expected);
  if (c != NULL) {
    *c = k.found[anomaly].cases[0];
  }
  buf_free(&found);
  kafka_free(&k);
}

TEST(nothing_is_wrong)
{
  struct kafka k;
  kafka_notation_judge(&k, NULL, 0);
  kafka_free(&k);
  FINDS("", "0 ok send xa0", "0 ok send xb1", "1 ok poll xa0", "1 ok poll xb1", "0 ok poll xa0 xb1");
  FINDS("", "0 ok send xa5", "0 ok send ya5", "0 ok send xb900719925474099", "1 ok poll xa5 xb900719925474099 ya5");
  FINDS("", "0 ok send xa0", "0 info send xb", "1 ok poll xa0"); /* nobody needs to see it */
  FINDS("", "0 ok send xa0", "0 fail send xb1", "1 ok poll xa0");
  FINDS("", "0 ok poll", "0 ok assign", "0 info assign x");
}

TEST(an_offset_with_two_messages)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_INCONSISTENT_OFFSETS, "inconsistent-offsets 1", "0 ok send xa7", "1 ok send xb7", "2 ok poll xa7");
  assert_int_equal(c.offset, 7);
  assert_int_equal(c.value, 'b');
  assert_int_equal(c.other, 'a');
  assert_int_equal(c.size, 2);
  FINDS("inconsistent-offsets 1, duplicate 1", "0 ok send xa0", "0 ok send xb1", "1 ok poll xa0 xb1", "2 ok poll xb0");
}

/* What it was told is known to have happened only if somebody saw a part of it. */
TEST(an_offset_of_an_operation_that_may_not_have_happened)
{
  FINDS("", "0 info send xa0 ya", "1 ok send xb0", "2 ok poll xb0");
  FINDS("inconsistent-offsets 1", "0 info send xa0 ya", "1 ok send xb0", "2 ok poll ya5 xb0");
}

TEST(messages_that_should_not_be_there)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_ABORTED_READ, "G1a 1", "0 fail send xa ya", "1 ok poll xa0");
  assert_int_equal(c.op, 1);
  assert_int_equal(c.other_op, 0);
  FINDS("", "0 fail send xa", "1 info poll xa0");
  FINDS("refused-read 1", "0 refused send xa", "1 ok poll xa0");
  FINDS("", "0 refused send xa0", "1 ok send xb0", "2 ok poll xb0");
  SHOWS(&c, KAFKA_PHANTOM, "phantom-message 1", "0 ok send xa0", "1 ok poll xa0 xq1");
  assert_int_equal(c.value, 'q');
  assert_int_equal(c.op, 1);
  FINDS("phantom-message 1", "1 fail poll xq1");
  FINDS("phantom-message 1", "0 ok send xa0", "1 ok poll xq0"); /* and nothing of a, which it hides */
  FINDS("G1c-realtime 1", "1 ok poll xa0", "0 ok send xa0");
  FINDS("precommitted-read 1", "0 ok txn >xa0 <xa0");
  FINDS("precommitted-read 1", "0 fail txn >xa0 <xa0");
}

/* Nobody polls what is not there yet, and yet there is no order for them. */
TEST(operations_in_a_circle)
{
  struct kafka k;
  struct buf found = {0};
  kafka_init(&k);
  kafka_add_op(&k, 0, KAFKA_OK, 0, 10);
  kafka_add_sent(&k, 'x', 'a', 0);
  kafka_add_polled(&k, 'y', 'b', 0);
  kafka_add_op(&k, 1, KAFKA_OK, 1, 11);
  kafka_add_sent(&k, 'y', 'b', 0);
  kafka_add_polled(&k, 'x', 'a', 0);
  kafka_check(&k);
  kafka_notation_found(&k, &found);
  assert_string_equal(found.data, "G1c 1");
  assert_int_equal(k.cycle_len, 2);
  kafka_free(&k);
  buf_clear(&found);

  /* The last one is over before the first begins, but polled what came of it. */
  kafka_init(&k);
  kafka_add_op(&k, 2, KAFKA_OK, 1, 5);
  kafka_add_polled(&k, 'y', 'b', 0);
  kafka_add_op(&k, 0, KAFKA_OK, 6, 10);
  kafka_add_sent(&k, 'x', 'a', 0);
  kafka_add_op(&k, 1, KAFKA_OK, 0, 11);
  kafka_add_polled(&k, 'x', 'a', 0);
  kafka_add_sent(&k, 'y', 'b', 0);
  kafka_check(&k);
  kafka_notation_found(&k, &found);
  assert_string_equal(found.data, "G1c-realtime 1");
  assert_int_equal(k.cycle_len, 3);
  kafka_free(&k);
  buf_free(&found);
}

TEST(one_message_twice)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_DUPLICATE, "duplicate 1", "0 ok send xa1", "0 info send xb", "1 ok poll xb2 xa3", "2 ok poll xb2 xa3 xa9");
  assert_int_equal(c.offset, 1);
  assert_int_equal(c.other_offset, 9);
  assert_int_equal(c.size, 3);
  /* What polls show is there, whatever becomes of them. */
  FINDS("duplicate 1, unseen 1", "0 ok send xa1", "0 fail send xb2", "1 fail poll xa11");
}

TEST(lost_messages)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_LOST_WRITE, "lost-write 2, unseen 1, int-send-skip 1", "0 ok send xa0", "0 ok txn >xb1 >xd3", "1 info send xc",
        "0 ok poll xc2");
  assert_int_equal(c.value, 'a');
  assert_int_equal(c.op, 0);
  assert_int_equal(c.other, 'c');
  assert_int_equal(c.other_op, 3);
  /* The best witness goes from one side of it to the other, and begins when its sender has the answer. */
  SHOWS(&c, KAFKA_LOST_WRITE, "lost-write 1", "0 ok send xa0", "0 ok send xc2", "1 ok poll xa0 xc2", "2 ok send xb1", "3 ok poll xc2",
        "1 ok assign", "1 ok poll xa0 xc2");
  assert_int_equal(c.value, 'b');
  assert_int_equal(c.op, 3);
  assert_int_equal(c.other_op, 6);
}

/* An operation of unknown outcome happened if somebody saw a part of it: then all of it can be lost. */
TEST(lost_parts)
{
  FINDS("", "0 info send xa yb0", "1 info send yc", "3 ok poll yc1");
  FINDS("lost-write 1", "0 info send xa yb0", "1 info send yc", "2 ok poll xa0", "3 ok poll yc1");
}

TEST(polls_of_one_process_skip)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_POLL_SKIP, "poll-skip 1", "3 ok send xa1 xb2 xc3 xd4", "0 ok poll xa1 xb2", "1 ok poll xc3", "0 ok poll xd4");
  assert_int_equal(c.value, 'c');
  assert_int_equal(c.other, 'b');
  assert_int_equal(c.op, 3);
  assert_int_equal(c.other_op, 1);
  assert_int_equal(c.size, 1);
}

/* What failed, or may have, left the process where it was; and is held to that itself. */
TEST(failed_polls_do_not_advance)
{
  FINDS("", "0 ok send xa0 xb1 xc2", "1 ok txn <xa0", "1 fail txn <xb1 <xc2", "1 info txn <xb1 <xc2", "1 ok txn <xb1 <xc2");
  FINDS("poll-skip 2", "0 ok send xa0 xb1 xc2 xd3 xe4 xf5", "2 ok poll xa0 xb1 xc2 xd3 xe4 xf5", "1 ok txn <xa0", "1 fail txn <xb1 <xc2",
        "1 fail txn <xd3 <xe4", "1 ok txn <xf5");
}

TEST(a_process_polls_what_it_has_polled)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_NONMONOTONIC_POLL, "nonmonotonic-poll 1", "1 ok send xa1 xb2 xc3 xd4", "0 ok poll xa1 xb2 xc3", "0 ok poll xb2 xc3 xd4");
  assert_int_equal(c.value, 'b');
  assert_int_equal(c.other, 'c');
  FINDS("nonmonotonic-poll 1", "1 ok send xa1", "0 ok poll xa1", "0 ok poll xa1");
  /* Coming back from where it went is no skip. */
  FINDS("nonmonotonic-poll 1", "1 ok send xa1 xb2 xc3 xd4", "0 ok poll xa1 xb2 xc3", "0 ok poll xa1", "0 ok poll xd4");
  /* Nor is it forgotten by a poll that finds nothing. */
  FINDS("nonmonotonic-poll 1", "1 ok send xa1", "0 ok poll xa1", "0 ok poll", "0 ok poll xa1");
}

TEST(assignments_excuse_jumps)
{
#define JUMPS(expected, ...)                                                                                                               \
  FINDS(expected, "1 ok send xa1 xb2 xc3 xd4", "2 ok poll xa1 xb2 xc3 xd4", "0 ok poll xa1", __VA_ARGS__, "0 ok poll xc3")
#define RETURNS(expected, ...) FINDS(expected, "1 ok send xa1 xb2", "0 ok poll xa1 xb2", __VA_ARGS__, "0 ok poll xa1")
  JUMPS("poll-skip 1", "0 ok assign x y");
  JUMPS("", "0 ok assign y");
  JUMPS("", "0 info assign y");
  JUMPS("poll-skip 1", "0 fail assign y");
  JUMPS("poll-skip 1", "3 ok assign y");
  JUMPS("", "0 ok assign y", "0 ok assign x");
  JUMPS("", "0 ok assign");
  RETURNS("nonmonotonic-poll 1", "0 ok assign x y");
  RETURNS("", "0 ok assign y");
  RETURNS("", "0 ok assign y", "0 ok assign x y");
#undef JUMPS
#undef RETURNS
}

TEST(order_within_an_operation)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_INTERNAL_POLL_SKIP, "int-poll-skip 2", "1 ok send xa1 xb2 xd4", "2 ok poll xb2", "0 ok poll xa1 xd4",
        "3 ok txn <xa1 <xd4");
  assert_int_equal(c.value, 'b');
  assert_int_equal(c.op, 2);
  assert_int_equal(c.other_op, KAFKA_NONE);
  FINDS("int-nonmonotonic-poll 1", "1 ok send xa1 xb2 xc3", "0 ok poll xc3 xa1", "2 ok poll xb2");
  FINDS("int-nonmonotonic-poll 1", "1 ok send xa1 xb2 xc3", "0 ok poll xa1 xc3 xb2"); /* it got b: no skip */
  FINDS("int-nonmonotonic-poll 1", "1 ok send xb2 xc3", "0 ok txn <xb2 <xc3 <xc3");
  FINDS("", "1 ok send xa1 xb2 xc3", "0 ok txn !x <xc3 <xa1", "2 ok poll xb2");
  /* Keys go their own ways. */
  FINDS("", "1 ok send xa1 yb1 xc3 yd3", "0 ok poll xa1 yb1 xc3 yd3");
}

TEST(order_of_sends)
{
#define SENDS(expected, ...) FINDS(expected, "0 ok send xc3 xd4", __VA_ARGS__, "0 ok send xa1 xb2", "9 ok poll xa1 xb2 xc3 xd4")
  SENDS("nonmonotonic-send 1", "0 ok assign x y");
  SENDS("", "0 ok assign y");
  SENDS("", "0 info assign y");
  SENDS("nonmonotonic-send 1", "0 fail assign y");
#undef SENDS
  FINDS("", "0 ok send xc3", "1 ok send xa1", "9 ok poll xa1 xc3");
  FINDS("int-nonmonotonic-send 1", "0 ok send xc3 xa1", "9 ok poll xa1 xc3");
  /* The offsets may be known from polls alone. */
  FINDS("int-nonmonotonic-send 1", "0 info send yd yb", "1 info send yc", "2 ok poll yb2 yc3 yd4");
  FINDS("int-send-skip 1", "0 ok send xa1 xc", "1 info send xb", "2 ok poll xa1 xb2 xc3");
}

TEST(messages_that_nobody_has_seen_yet)
{
  struct kafka_case c;
  SHOWS(&c, KAFKA_UNSEEN, "unseen 2", "0 ok send xa0", "0 ok send xb1", "0 ok send xc", "1 ok poll xa0");
  assert_int_equal(c.value, 'b');
  assert_int_equal(c.offset, 1);
  FINDS("unseen 1", "0 ok send xa0", "1 info poll xa0");
}

/* Whoever goes by is told of what is there, not of what is gone. */
TEST(a_loss_is_said_once)
{
  FINDS("lost-write 1", "0 ok send xa0", "0 ok send xb1", "0 ok send xc2", "1 ok poll xa0", "1 ok poll xc2", "2 ok poll xa0 xc2");
  FINDS("lost-write 1, int-poll-skip 1", "0 ok send xa0 xb1 xc2 xd3 xe4", "1 ok poll xa0 xc2 xd3 xe4", "2 ok poll xa0 xd3 xe4");
}

/* Those are kept that came first. */
TEST(many_cases)
{
  struct kafka k;
  kafka_init(&k);
  for (uint32_t i = 0; i < 100; i++) {
    kafka_add_op(&k, 0, KAFKA_OK, 2 * i, 2 * i + 1);
    kafka_add_sent(&k, 99 - i, i, 0);
  }
  kafka_check(&k);
  const struct kafka_finding *f = &k.found[KAFKA_UNSEEN];
  assert_int_equal(f->count, 100);
  assert_int_equal(f->len, KAFKA_CASES_MAX);
  for (uint32_t i = 0; i < KAFKA_CASES_MAX; i++) {
    assert_int_equal(f->cases[i].op, i);
  }
  kafka_free(&k);
}
