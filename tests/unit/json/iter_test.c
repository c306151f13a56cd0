/* Walking members and elements of accepted text. */
#include "json/iter.h"

#include "test.h"

TEST(test_members)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  json_iter_init(&it, SLICE("{ \"a\" : 1 , \"\\u0062\":[1,{\"c\":2}],\"\":\"x\\\"}\" }"));
  assert_true(json_iter_member(&it, &key, &value));
  assert_true(json_key_is(key, SLICE("a")));
  assert_true(slice_equal(value, SLICE("1")));
  assert_true(json_iter_member(&it, &key, &value));
  assert_true(json_key_is(key, SLICE("b")));
  assert_false(json_key_is(key, SLICE("\\u0062")));
  assert_true(slice_equal(value, SLICE("[1,{\"c\":2}]")));
  assert_true(json_iter_member(&it, &key, &value));
  assert_true(json_key_is(key, SLICE("")));
  assert_true(slice_equal(value, SLICE("\"x\\\"}\"")));
  assert_false(json_iter_member(&it, &key, &value));
  json_iter_init(&it, SLICE("{ }"));
  assert_false(json_iter_member(&it, &key, &value));
}

TEST(test_elements)
{
  static const char *const expected[] = {"1", "\"a,b\"", "[]", "{\"x\":[2]}", "null"};
  struct json_iter it;
  struct slice value;
  json_iter_init(&it, SLICE("[1 , \"a,b\",[] ,{\"x\":[2]},null ]"));
  for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
    assert_true(json_iter_element(&it, &value));
    assert_true(slice_equal(value, slice_of(expected[i], strlen(expected[i]))));
  }
  assert_false(json_iter_element(&it, &value));
  json_iter_init(&it, SLICE("[]"));
  assert_false(json_iter_element(&it, &value));
}

TEST(test_value_string)
{
  struct buf out = {0};
  assert_true(json_value_string(SLICE("\"n\\u0031\""), &out));
  assert_true(slice_equal(buf_slice(&out), SLICE("n1")));
  assert_true(json_value_string(SLICE("\"\""), &out));
  assert_int_equal(out.len, 0);
  assert_false(json_value_string(SLICE("17"), &out));
  assert_false(json_value_string(SLICE("[\"a\"]"), &out));
  assert_false(json_value_string(SLICE(""), &out));
  buf_free(&out);
}

TEST(test_value_c_string)
{
  struct buf out = {0};
  assert_true(json_value_c_string(SLICE("\"n\\u0031\""), &out));
  assert_string_equal(out.data, "n1");
  assert_int_equal(out.len, 3);
  assert_true(json_value_c_string(SLICE("\"\""), &out));
  assert_string_equal(out.data, "");
  assert_false(json_value_c_string(SLICE("\"n\\u00001\""), &out));
  assert_false(json_value_c_string(SLICE("17"), &out));
  assert_false(json_value_c_string(SLICE(""), &out));
  buf_free(&out);
}

TEST(test_value_integer)
{
  static const char *const others[] = {"", "\"1\"", "1.5", "9223372036854775808", "null", "[1]", "-0.5"};
  int64_t out = 0;
  assert_true(json_value_integer(SLICE("-17"), &out));
  assert_int_equal(out, -17);
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    assert_false(json_value_integer(slice_of(others[i], strlen(others[i])), &out));
    assert_int_equal(out, -17);
  }
}

TEST(test_member)
{
  struct slice object = SLICE("{\"a\":1,\"b\":{\"c\":3},\"\\u0061\":2}");
  assert_true(slice_equal(json_member(object, SLICE("a")), SLICE("2")));
  assert_true(slice_equal(json_member(object, SLICE("b")), SLICE("{\"c\":3}")));
  assert_int_equal(json_member(object, SLICE("c")).len, 0);
  assert_int_equal(json_member(SLICE("{}"), SLICE("a")).len, 0);
}

TEST(test_find)
{
  struct slice a = SLICE("old");
  struct slice b = a;
  struct slice c = a;
  struct slice d = a;
  assert_true(json_find(SLICE("{\"c\":{\"b\":0},\"x\":9,\"\\u0061\":1,\"a\":[2],\"d\":null,\"c\":\"\"}"), {SLICE("a"), &a},
                        {SLICE("b"), &b}, {SLICE("c"), &c}, {SLICE("d"), &d}));
  assert_true(slice_equal(a, SLICE("[2]")));
  assert_int_equal(b.len, 0);
  assert_true(slice_equal(c, SLICE("\"\"")));
  assert_true(slice_equal(d, SLICE("null")));
  assert_true(json_find(SLICE("{}"), {SLICE("a"), &a}));
  assert_int_equal(a.len, 0);
  assert_false(json_find(SLICE("[1]"), {SLICE("c"), &c}));
  assert_int_equal(c.len, 0);
  assert_false(json_find(SLICE(""), {SLICE("d"), &d}));
  assert_int_equal(d.len, 0);
}
