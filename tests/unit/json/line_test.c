/* Whatever a text looks like, its line has one newline, and reads as the same message. */
#include "test.h"
#include "json/envelope.h"
#include "json/line.h"

static void expect_request(const char *body, const char *line)
{
  struct buf out = {0};
  struct buf scratch = {0};
  struct json_envelope e;
  struct json_error error;
  buf_append_str(&out, "before\n");
  size_t begin = out.len;
  buf_append_str(&out, "{\"src\":\"c1\",\"dest\":\"n1\",");
  assert_int_equal(json_body_scan(slice_of(body, strlen(body)), &scratch, &e, &error), 0);
  json_end_request(&out, begin, slice_of(body, strlen(body)), 7);
  assert_ptr_equal(memchr(out.data + begin, '\n', out.len - begin), out.data + out.len - 1);
  assert_int_equal(json_envelope_scan(slice_of(out.data + begin, out.len - begin - 1), &scratch, &e, &error), 0);
  assert_true(slice_equal(e.src, SLICE("c1")));
  assert_true(slice_equal(e.msg_id, SLICE("7")));
  buf_append_char(&out, '\0');
  assert_string_equal(out.data, line);
  buf_free(&out);
  buf_free(&scratch);
}

TEST(test_line_breaks_are_blanks)
{
  expect_request("{\"type\":\"x\"}", "before\n{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"x\",\"msg_id\":7}}\n");
  expect_request("\n{\n\"type\":\r\n\"x\"\n}\n\n",
                 "before\n{\"src\":\"c1\",\"dest\":\"n1\",\"body\": { \"type\":\r \"x\" ,\"msg_id\":7}}\n");
  expect_request("{\"type\":\"a\\nb\",\"msg_id\":1}", /* an escape is no line break */
                 "before\n{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"a\\nb\",\"msg_id\":1,\"msg_id\":7}}\n");
}

/* A body that is accepted by itself must not be refused in its message. */
TEST(test_the_message_counts_as_a_container)
{
  for (int depth = JSON_DEPTH_MAX - 2; depth <= JSON_DEPTH_MAX; depth++) {
    struct buf body = {0};
    struct buf line = {0};
    struct buf scratch = {0};
    struct json_envelope e;
    struct json_error error;
    buf_append_str(&body, "{\"type\":\"x\",\"value\":");
    for (int i = 1; i < depth; i++) {
      buf_append_char(&body, '[');
    }
    for (int i = 1; i < depth; i++) {
      buf_append_char(&body, ']');
    }
    buf_append_char(&body, '}');
    int alone = json_body_scan(buf_slice(&body), &scratch, &e, &error);
    buf_append_str(&line, "{\"src\":\"c1\",\"dest\":\"n1\",");
    json_end_request(&line, 0, buf_slice(&body), 1);
    assert_int_equal(alone, json_envelope_scan(slice_of(line.data, line.len - 1), &scratch, &e, &error));
    assert_int_equal(alone == 0, depth < JSON_DEPTH_MAX);
    buf_free(&body);
    buf_free(&line);
    buf_free(&scratch);
  }
}

TEST(test_what_stands_in_front)
{
  assert_int_equal(json_lead(SLICE("")), 0);
  assert_int_equal(json_lead(SLICE("{ ")), 0);
  assert_int_equal(json_lead(SLICE("\xEF\xBB\xBF \t\r\n{\n")), 7);
  assert_int_equal(json_lead(SLICE("\0{")), 0);
}
