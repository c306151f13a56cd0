#include "lab/run/live_view.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "test.h"

/* What is written to stderr between begin() and end(). */
static int kept_stderr;
static FILE *caught;
static char text[4096];

static void begin(void)
{
  (void)fflush(stderr);
  caught = tmpfile();
  assert_non_null(caught);
  kept_stderr = dup(STDERR_FILENO);
  dup2(fileno(caught), STDERR_FILENO);
}

static const char *end(void)
{
  (void)fflush(stderr);
  dup2(kept_stderr, STDERR_FILENO);
  close(kept_stderr);
  rewind(caught);
  text[fread(text, 1, sizeof text - 1, caught)] = '\0';
  (void)fclose(caught);
  return text;
}

static struct slice of(const char *s)
{
  return slice_of(s, strlen(s));
}

static struct live_view opened(const char *node, bool color)
{
  struct lab_config config = {.nodes = 3, .first_name = 0, .view = node, .color = color};
  struct buf why = {0};
  struct live_view v;
  assert_int_equal(live_view_open(&v, &config, &why), 0);
  return v;
}

TEST(test_fates)
{
  const char *out = "{\"src\":\"n1\",\"dest\":\"n2\",\"body\":{\"type\":\"go\",\"msg_id\":7,\"a\":{\"b\":[1]}}}";
  const char *in = "{\"src\":\"n2\",\"dest\":\"n1\",\"body\":{\"in_reply_to\":7,\"type\":\"go_ok\"}}";
  begin();
  struct live_view v = opened("n1", false);
  live_view_message(&v, 1234567, SIM_SENT, of("n1"), of("n2"), of(out), NULL);
  live_view_message(&v, 1234567, SIM_LOST, of("n1"), of("n2"), of(out), NULL);
  live_view_message(&v, 2000000, SIM_DELIVERED, of("n1"), of("n2"), of(out), NULL); /* its arrival is n2's business */
  live_view_message(&v, 3000000, SIM_DELIVERED, of("n2"), of("n1"), of(in), NULL);
  live_view_message(&v, 4000000, SIM_CUT, of("n2"), of("n1"), of(in), NULL);
  live_view_message(&v, 4000000, SIM_SENT, of("n2"), of("n0"), of(in), NULL);
  live_view_message(&v, 5000000, SIM_REFUSED, of("n1"), SLICE(""), of("nonsense"), "no JSON");
  live_view_close(&v);
  assert_string_equal(end(), "          ms  n1\n"
                             "       1.235  -> n2     go #7                     a={\"b\":[1]}\n"
                             "       1.235  -x n2     go #7                     lost: a={\"b\":[1]}\n"
                             "       3.000  <- n2     go_ok re #7\n"
                             "       4.000  x- n2     go_ok re #7               cut off:\n"
                             "       5.000  -x refused: no JSON: nonsense\n");
}

TEST(test_what_it_sends_to_itself)
{
  const char *line = "{\"src\":\"n1\",\"dest\":\"n1\",\"body\":{\"type\":\"go\"}}";
  begin();
  struct live_view v = opened("n1", false);
  live_view_message(&v, 0, SIM_SENT, of("n1"), of("n1"), of(line), NULL);
  live_view_message(&v, 1000000, SIM_DELIVERED, of("n1"), of("n1"), of(line), NULL);
  live_view_close(&v);
  assert_string_equal(end(), "          ms  n1\n       0.000  -> n1     go\n       1.000  <- n1     go\n");
}

TEST(test_messages_of_raft)
{
  const char *line = "{\"src\":\"n1\",\"dest\":\"n2\",\"body\":{\"type\":\"raft_vote\",\"term\":1}}";
  begin();
  struct live_view without = opened("n1", false);
  struct live_view with = opened("n1:raft", false);
  live_view_message(&without, 0, SIM_SENT, of("n1"), of("n2"), of(line), NULL);
  live_view_message(&with, 0, SIM_SENT, of("n1"), of("n2"), of(line), NULL);
  live_view_close(&without);
  live_view_close(&with);
  assert_string_equal(end(), "          ms  n1\n          ms  n1\n       0.000  -> n2     raft_vote                 term=1\n");
}

/* A long body is cut between two characters. */
TEST(test_long_bodies)
{
  for (int shift = 0; shift < 3; shift++) {
    struct buf line = {0};
    buf_printf(&line, "{\"src\":\"n1\",\"dest\":\"n2\",\"body\":{\"type\":\"t\",\"%.*s\":\"", 1 + shift, "abc");
    for (int i = 0; i < 200; i++) {
      buf_append_str(&line, "€");
    }
    buf_append_str(&line, "\"}}");
    begin();
    struct live_view v = opened("n1", false);
    live_view_message(&v, 0, SIM_SENT, of("n1"), of("n2"), buf_slice(&line), NULL);
    live_view_close(&v);
    const char *shown = end();
    const char *last = strrchr(shown, '\n');
    assert_true(last - shown > 150 && last - shown < 250);
    assert_memory_equal(last - 6, "€…", 6);
    buf_free(&line);
  }
}

TEST(test_events)
{
  begin();
  struct live_view v = opened("n1", true);
  live_view_event(&v, 0, "node", "n1", of("kill"));
  live_view_event(&v, 0, "node", "n2", of("kill"));
  live_view_event(&v, 0, "fault", "nemesis", of("loss one: n2"));
  live_view_event(&v, 0, "fault-end", "nemesis", of("loss one: n2"));
  live_view_event(&v, 0, "info", "n1", of("one\ntwo"));
  live_view_event(&v, 0, "error", "n1", of("bad"));
  live_view_close(&v);
  assert_string_equal(end(), "          ms  n1\n"
                             "       0.000  \033[35m**\033[0m kill\n"
                             "       0.000  \033[35m**\033[0m loss one: n2\n"
                             "       0.000  \033[35m**\033[0m ends: loss one: n2\n"
                             "       0.000  -- one\n"
                             "                 two\n"
                             "       0.000  \033[31m--\033[0m error: bad\n");
}

TEST(test_nodes_that_there_are_not)
{
  struct lab_config config = {.nodes = 3, .first_name = 1, .view = "n0"};
  struct buf why = {0};
  struct live_view v;
  assert_int_equal(live_view_open(&v, &config, &why), -1);
  buf_append_char(&why, '\0');
  assert_string_equal(why.data, "--node: there is no node n0; there are n1 to n3 (or NODE:raft, all, lin-kv, seq-kv, lww-kv, lin-tso)");
  buf_free(&why);
  config.view = NULL;
  assert_int_equal(live_view_open(&v, &config, &why), 0);
  live_view_event(&v, 0, "node", "n1", of("kill")); /* nobody looks */
  live_view_close(&v);
}
