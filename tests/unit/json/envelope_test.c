#include "json/envelope.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/prng.h"
#include "guarded.h"
#include "test.h"
#include "json/compact.h"

static struct guarded guard;
static struct buf scratch;
static struct json_envelope envelope;
static struct json_error error;

static int scan(const char *line)
{
  return json_envelope_scan(guarded_place(&guard, slice_of(line, strlen(line))), &scratch, &envelope, &error);
}

static void expect_slice(struct slice got, const char *expected)
{
  if (!slice_equal(got, slice_of(expected, strlen(expected)))) {
    fail_msg("got '%.*s', not '%s'", (int)got.len, got.ptr, expected);
  }
}

TEST(the_fields_are_found)
{
  assert_int_equal(scan("{\"id\":5,\"src\":\"c2\",\"dest\":\"n0\",\"body\":{\"echo\":\"Please echo 70\",\"type\":\"echo\",\"msg_id\":1}}"),
                   0);
  expect_slice(envelope.src, "c2");
  expect_slice(envelope.dest, "n0");
  expect_slice(envelope.id, "5");
  expect_slice(envelope.body, "{\"echo\":\"Please echo 70\",\"type\":\"echo\",\"msg_id\":1}");
  expect_slice(envelope.type, "echo");
  expect_slice(envelope.msg_id, "1");
  expect_slice(envelope.in_reply_to, "");
  assert_int_equal(scratch.len, 0);
}

/* A blank before a line keeps it from the short cut. */
TEST(the_compact_form_means_what_the_general_one_means)
{
  static const char whole[] = " {\"id\":10,\"src\":\"c2\",\"dest\":\"n\",\"body\":{\"type\":\"a\",\"t\":[0,{\"type\":1}],\"msg_id\":10,"
                              "\"type\":\"b\",\"in_reply_to\":1234567890,\"msg_id\":0,\"m\":\"x\",\"i\":17}}";
  static const char bytes[] = "\"\\{}[]:, 01-.et\n\xc3";
  struct prng p;
  prng_init(&p, 1);
  int taken = 0;
  for (int i = 0; i < 200000; i++) {
    char line[sizeof whole];
    memcpy(line, whole, sizeof whole);
    line[1 + prng_below(&p, sizeof whole - 2)] = bytes[prng_below(&p, sizeof bytes - 1)];
    char *gap = line + 1 + prng_below(&p, sizeof whole - 2);
    char *rest = gap + prng_below(&p, i % 2 == 0 ? 2 : strlen(gap));
    memmove(gap, rest, strlen(rest) + 1);
    struct slice text = guarded_place(&guard, slice_of(line, strlen(line)));
    struct json_envelope compact;
    if (json_compact_scan(slice_of(text.ptr + 1, text.len - 1), &compact)) {
      taken++;
      assert_int_equal(json_envelope_scan(text, &scratch, &envelope, &error), 0);
      assert_memory_equal(&compact, &envelope, sizeof compact);
    }
  }
  assert_true(taken > 10000);
}

TEST(white_space_is_allowed_wherever_json_allows_it)
{
  assert_int_equal(scan(" { \"body\" : { \"in_reply_to\" : -1.5e3 , \"type\" : \"x\" } , \"dest\"\t:\r\"n\" , \"src\":\"c\" } \r"), 0);
  expect_slice(envelope.in_reply_to, "-1.5e3");
  expect_slice(envelope.msg_id, "");
  expect_slice(envelope.type, "x");
  expect_slice(envelope.body, "{ \"in_reply_to\" : -1.5e3 , \"type\" : \"x\" }");
}

TEST(our_keys_count_only_in_their_places)
{
  assert_int_equal(scan("{\"type\":1,\"msg_id\":\"x\",\"src\":\"a\",\"dest\":\"b\",\"x\":{\"src\":3,\"body\":[]},"
                        "\"body\":{\"src\":1,\"dest\":[{\"type\":7}],\"type\":\"t\",\"id\":{},\"deep\":{\"msg_id\":8,\"type\":0}}}"),
                   0);
  expect_slice(envelope.src, "a");
  expect_slice(envelope.type, "t");
  expect_slice(envelope.msg_id, "");
  expect_slice(envelope.id, "");
}

TEST(keys_of_equal_length_are_told_apart)
{
  assert_int_equal(scan("{\"srk\":1,\"src\":\"a\",\"desk\":2,\"dest\":\"b\",\"bodi\":3,\"ie\":9,\"Src\":5,\"body\":{\"tipe\":1,\"type\":"
                        "\"t\",\"msg_ie\":2,"
                        "\"in_reply_tp\":3}}"),
                   0);
  expect_slice(envelope.src, "a");
  expect_slice(envelope.dest, "b");
  expect_slice(envelope.type, "t");
  expect_slice(envelope.msg_id, "");
  expect_slice(envelope.in_reply_to, "");
  expect_slice(envelope.id, "");
}

TEST(the_last_of_duplicates_counts)
{
  assert_int_equal(
      scan("{\"src\":7,\"src\":\"a\",\"dest\":\"\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"type\":\"u\",\"msg_id\":1,\"msg_id\":2}}"), 0);
  expect_slice(envelope.src, "a");
  expect_slice(envelope.dest, "b");
  expect_slice(envelope.type, "u");
  expect_slice(envelope.msg_id, "2");
  assert_int_equal(scan("{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"msg_id\":1,\"msg_id\":null}}"), 0);
  expect_slice(envelope.msg_id, "");
  assert_int_equal(scan("{\"src\":\"a\",\"src\":7,\"dest\":\"b\",\"body\":{\"type\":\"t\"}}"), ERROR_ENVELOPE);
}

TEST(a_later_body_replaces_the_earlier_one)
{
  assert_int_equal(
      scan("{\"body\":{\"type\":\"t\",\"msg_id\":1,\"in_reply_to\":2},\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"u\"}}"), 0);
  expect_slice(envelope.body, "{\"type\":\"u\"}");
  expect_slice(envelope.type, "u");
  expect_slice(envelope.msg_id, "");
  expect_slice(envelope.in_reply_to, "");
  assert_int_equal(scan("{\"body\":{\"type\":\"t\"},\"src\":\"a\",\"dest\":\"b\",\"body\":{}}"), ERROR_ENVELOPE);
  assert_string_equal(error.reason, "body.type is missing");
  assert_int_equal(scan("{\"body\":{\"type\":\"t\"},\"src\":\"a\",\"dest\":\"b\",\"body\":[1]}"), ERROR_ENVELOPE);
  assert_string_equal(error.reason, "body is not an object");
  assert_int_equal(scan("{\"body\":3,\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\"}}"), 0);
}

TEST(escaped_keys_are_what_they_spell)
{
  assert_int_equal(
      scan("{\"\\u0073rc\":\"a\",\"de\\u0073t\":\"b\",\"\\u0069\\u0064\":4,\"bo\\u0064y\":{\"\\u0074\\u0079\\u0070\\u0065\":\"t\","
           "\"\\u0069\\u006E\\u005F\\u0072\\u0065\\u0070\\u006c\\u0079\\u005f\\u0074\\u006F\":12,\"msg\\u005fid\":3}}"),
      0);
  expect_slice(envelope.src, "a");
  expect_slice(envelope.dest, "b");
  expect_slice(envelope.id, "4");
  expect_slice(envelope.type, "t");
  expect_slice(envelope.in_reply_to, "12");
  expect_slice(envelope.msg_id, "3");
  assert_int_equal(scan("{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"\\u0074ype\":\"u\"}}"), 0);
  expect_slice(envelope.type, "u");
  /* Escapes that spell something else, a key that looks like ours only while it is escaped, and a very long one. */
  assert_int_equal(scan("{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"\\\\type\":1,\"\\ud800\":2,\"t\\\\u0079pe\":1,"
                        "\"\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\":5}}"),
                   0);
  expect_slice(envelope.type, "t");
}

TEST(escaped_names_are_spelled_out_in_scratch)
{
  assert_int_equal(scan("{\"src\":\"c\\u0031\",\"dest\":\"\\u006e\\\"\",\"body\":{\"type\":\"\\ud83d\\ude39\\ud800\"}}"), 0);
  expect_slice(envelope.src, "c1");
  expect_slice(envelope.dest, "n\"");
  expect_slice(envelope.type, "\xF0\x9F\x98\xB9\xEF\xBF\xBD");
  assert_true(envelope.src.ptr >= scratch.data && envelope.type.ptr + envelope.type.len <= scratch.data + scratch.len);
}

TEST(what_is_not_an_envelope_is_named)
{
  static const struct {
    const char *line;
    const char *at; /* the text at the offset */
    const char *reason;
  } expected[] = {
      {"[]", "[]", "the message is not an object"},
      {" 17", "17", "the message is not an object"},
      {"{}", "}", "src is missing"},
      {"{\"src\":null}", "null}", "src is not a string"},
      {"{\"src\":\"\"}", "\"\"}", "src is empty"},
      {"{\"src\":\"a\"} ", "} ", "dest is missing"},
      {"{\"src\":\"a\",\"dest\":{}}", "{}}", "dest is not a string"},
      {"{\"src\":\"a\",\"dest\":\"\"}", "\"\"}", "dest is empty"},
      {"{\"src\":\"a\",\"dest\":\"b\"}", "}", "body is missing"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":\"c\"}", "\"c\"}", "body is not an object"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{ }}", "}}", "body.type is missing"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":1}}", "1}}", "body.type is not a string"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"\"}}", "\"\"}}", "body.type is empty"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"msg_id\":\"1\"}}", "\"1\"}}", "body.msg_id is not a number"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"in_reply_to\":[1]}}", "[1]}}", "body.in_reply_to is not a number"},
      {"{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"in_reply_to\":true}}", "true}}", "body.in_reply_to is not a number"},
  };
  for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
    assert_int_equal(scan(expected[i].line), ERROR_ENVELOPE);
    assert_string_equal(error.reason, expected[i].reason);
    assert_string_equal(expected[i].line + error.offset, expected[i].at);
  }
}

TEST(what_is_not_json_is_that_first)
{
  static const char *const lines[] = {
      "",
      " ",
      "{\"src\":1,\"dest\":2,\"body\":3} x",
      "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\"},}",
      "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",}}",
      "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\"}",
      "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\"}}{}",
      "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"x\":01}}",
      "{\"src\":\"a\" \"dest\":\"b\"}",
      "{\"src\" \"a\"}",
      "{src:1}",
      "{\"src\":\"\xFF\"}",
      "{\"body\":{\"type\":tru}}",
      "{\"body\":",
      "{\"body\":{\"x\":",
      "{,}",
      "{\"body\":{,}}",
  };
  for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
    struct json_error by_scanner;
    assert_int_equal(scan(lines[i]), ERROR_JSON);
    assert_int_equal(json_scan(slice_of(lines[i], strlen(lines[i])), &by_scanner), ERROR_JSON);
    assert_int_equal(error.offset, by_scanner.offset);
    assert_string_equal(error.reason, by_scanner.reason);
  }
}

TEST(a_body_is_scanned_by_itself)
{
  struct slice body = guarded_place(&guard, SLICE(" {\"type\":\"\\u0074\",\"msg_id\":18446744073709551616,\"body\":{\"type\":1}} "));
  assert_int_equal(json_body_scan(body, &scratch, &envelope, &error), 0);
  expect_slice(envelope.type, "t");
  expect_slice(envelope.msg_id, "18446744073709551616");
  expect_slice(envelope.in_reply_to, "");
  expect_slice(envelope.src, "");
  expect_slice(envelope.body, "");
  assert_int_equal(json_body_scan(SLICE("{\"msg_id\":1}"), &scratch, &envelope, &error), ERROR_ENVELOPE);
  assert_string_equal(error.reason, "body.type is missing");
  assert_int_equal(error.offset, 11);
  assert_int_equal(json_body_scan(SLICE("[]"), &scratch, &envelope, &error), ERROR_ENVELOPE);
  assert_int_equal(json_body_scan(SLICE("{\"type\":\"t\"} 1"), &scratch, &envelope, &error), ERROR_JSON);
  assert_int_equal(json_body_scan(slice_of(NULL, 0), &scratch, &envelope, &error), ERROR_JSON);
}

/* The envelope scanner and json_scan count the same containers: the body stands at depth 1. */
TEST(depth_is_counted_from_the_top)
{
  for (int depth = JSON_DEPTH_MAX - 3; depth <= JSON_DEPTH_MAX + 1; depth++) {
    struct buf line = {0};
    buf_append_str(&line, "{\"src\":\"a\",\"dest\":\"b\",\"body\":{\"type\":\"t\",\"x\":");
    for (int i = 2; i < depth; i++) {
      buf_append_char(&line, '[');
    }
    for (int i = 2; i < depth; i++) {
      buf_append_char(&line, ']');
    }
    buf_append_str(&line, "}}");
    struct json_error by_scanner;
    int expected = depth <= JSON_DEPTH_MAX ? 0 : ERROR_JSON;
    assert_int_equal(json_scan(buf_slice(&line), &by_scanner), expected);
    assert_int_equal(json_envelope_scan(buf_slice(&line), &scratch, &envelope, &error), expected);
    buf_free(&line);
  }
}

/* Random damage to real lines, flush against forbidden memory: the two scanners agree on what is JSON and where it ends. */
TEST(damaged_lines_are_judged_as_by_the_scanner)
{
  static const char alphabet[] = "{}[]\":,\\u09-.e tn\xC3\xA4\xFF";
  static const char *const lines[] = {
      "{\"id\":5,\"src\":\"c2\",\"dest\":\"n0\",\"body\":{\"echo\":\"Please echo 70\",\"type\":\"echo\",\"msg_id\":1}}",
      "{\"src\":\"n1\",\"dest\":\"n0\",\"body\":{\"type\":\"txn_ok\",\"txn\":[[\"r\",1,null],[\"w\",2,\"\\u00e4\"]],\"in_reply_to\":7}}",
      "{ \"body\" : { \"\\u0074ype\" : \"x\" , \"a\" : { } } , \"src\" : \"\\n\" , \"dest\" : \"b\" }",
  };
  struct prng p;
  prng_init(&p, 9);
  int accepted = 0;
  int not_envelopes = 0;
  for (int round = 0; round < 300000; round++) {
    char line[160];
    const char *original = lines[prng_below(&p, 3)];
    size_t len = strlen(original);
    memcpy(line, original, len);
    for (uint64_t n = prng_below(&p, 3); n > 0; n--) {
      line[prng_below(&p, len)] = alphabet[prng_below(&p, sizeof alphabet - 1)];
    }
    len = prng_below(&p, 4) == 0 ? prng_below(&p, len + 1) : len;
    struct slice placed = guarded_place(&guard, slice_of(line, len));
    struct json_error by_scanner;
    int json = json_scan(placed, &by_scanner);
    int result = json_envelope_scan(placed, &scratch, &envelope, &error);
    assert_int_equal(result == ERROR_JSON, json != 0);
    if (json != 0) {
      assert_int_equal(error.offset, by_scanner.offset);
      assert_string_equal(error.reason, by_scanner.reason);
    } else {
      accepted += result == 0;
      not_envelopes += result == ERROR_ENVELOPE;
    }
  }
  assert_true(accepted > 1000 && not_envelopes > 1000);
}

TEST(tokens_are_compared_digit_by_digit)
{
  assert_true(json_token_is(SLICE("0"), 0));
  assert_true(json_token_is(SLICE("7"), 7));
  assert_true(json_token_is(SLICE("1234567890"), 1234567890));
  assert_true(json_token_is(SLICE("18446744073709551615"), UINT64_MAX));
  assert_false(json_token_is(SLICE("18446744073709551616"), 0));
  assert_false(json_token_is(SLICE(""), 0));
  assert_false(json_token_is(slice_of(NULL, 0), 0));
  assert_false(json_token_is(SLICE("7.0"), 7));
  assert_false(json_token_is(SLICE("7e0"), 7));
  assert_false(json_token_is(SLICE("07"), 7));
  assert_false(json_token_is(SLICE("00"), 0));
  assert_false(json_token_is(SLICE("-0"), 0));
  assert_false(json_token_is(SLICE("-7"), 7));
  assert_false(json_token_is(SLICE("17"), 7));
  assert_false(json_token_is(SLICE("7"), 17));
}

static int set_up(void **state)
{
  (void)state;
  guarded_init(&guard, 4096);
  return 0;
}

static int tear_down(void **state)
{
  (void)state;
  guarded_free(&guard);
  buf_free(&scratch);
  return 0;
}

int main(void)
{
  return test_run(set_up, tear_down);
}
