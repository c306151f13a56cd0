/* Who the members are, on disk and in words. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "test.h"

#include "cluster/membership.h"
#include "host/atomic_file.h"

static void assert_text(void (*write)(const struct membership *r, struct buf *out), const struct membership *r, const char *wanted)
{
  struct buf text = {0};
  write(r, &text);
  buf_append_char(&text, '\0');
  assert_string_equal(text.data, wanted);
  buf_free(&text);
}

TEST(test_members_in_words)
{
  struct membership r = {0};
  assert_text(membership_write_members, &r, "{}");
  assert_text(membership_write_founders, &r, "[]");
  assert_true(membership_read_members(&r, SLICE("{\"n1\": \"a:1\", \"n2\":\"[::1]:2\"}")));
  assert_text(membership_write_members, &r, "{\"n1\":\"a:1\",\"n2\":\"[::1]:2\"}");
  membership_set_founders(&r);
  assert_text(membership_write_founders, &r, "[\"n1\",\"n2\"]");
  assert_string_equal(membership_find(&r, "n2")->address.port, "2");
  assert_null(membership_find(&r, "n3"));
  membership_free(&r);
}

TEST(test_what_is_wrong_changes_nothing)
{
  static const char *const members[] = {
      "", "[]", "{}", "7", "{\"n1\":7}", "{\"n1\":\"a\"}", "{\"n 1\":\"a:1\"}", "{\"\":\"a:1\"}", "{\"n1\":\"a\\u0000:1\"}"};
  static const char *const founders[] = {"", "[]", "{}", "[7]", "[\"\"]", "[\"n 1\"]"};
  struct membership r = {0};
  assert_true(membership_read_members(&r, SLICE("{\"n1\":\"a:1\"}")));
  membership_set_founders(&r);
  for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
    assert_false(membership_read_members(&r, slice_of(members[i], strlen(members[i]))));
  }
  for (size_t i = 0; i < sizeof founders / sizeof *founders; i++) {
    assert_false(membership_read_founders(&r, slice_of(founders[i], strlen(founders[i]))));
  }
  assert_text(membership_write_members, &r, "{\"n1\":\"a:1\"}");
  assert_text(membership_write_founders, &r, "[\"n1\"]");
  membership_free(&r);
}

static void assert_difference(const char *known, const char *given, bool all, const char *wanted)
{
  struct membership a = {0};
  struct membership b = {0};
  struct buf text = {0};
  assert_true(membership_read_members(&a, slice_of(known, strlen(known))));
  assert_true(membership_read_members(&b, slice_of(given, strlen(given))));
  membership_compare(&a, &b, all, &text);
  buf_append_char(&text, '\0');
  assert_string_equal(text.data, wanted);
  buf_free(&text);
  membership_free(&a);
  membership_free(&b);
}

TEST(test_what_differs)
{
  static const char known[] = "{\"n1\":\"a:1\",\"n2\":\"b:2\",\"n3\":\"c:3\"}";
  static const char given[] = "{\"n4\":\"d:4\",\"n3\":\"c:4\",\"n2\":\"[::1]:2\"}";
  assert_difference(known, known, true, "");
  assert_difference(known, "{\"n4\":\"d:4\",\"n1\":\"a:1\"}", false, "");
  assert_difference(known, given, false, "n3=c:4 (known at c:3), n2=[::1]:2 (known at b:2)");
  assert_difference(known, given, true,
                    "n4=d:4 (not known), n3=c:4 (known at c:3), n2=[::1]:2 (known at b:2), n1=a:1 (known, and not in the list)");
}

TEST(test_versions)
{
  assert_true(membership_is_newer(5 * MEMBERSHIP_CHANGES_MAX + 3, 5 * MEMBERSHIP_CHANGES_MAX + 2));
  assert_false(membership_is_newer(5 * MEMBERSHIP_CHANGES_MAX + 3, 5 * MEMBERSHIP_CHANGES_MAX + 3));
  assert_false(membership_is_newer(5 * MEMBERSHIP_CHANGES_MAX + 2, 5 * MEMBERSHIP_CHANGES_MAX + 3));
  assert_false(
      membership_is_newer(6 * MEMBERSHIP_CHANGES_MAX + 3, 5 * MEMBERSHIP_CHANGES_MAX + 2)); /* of another cluster, under the same names */
}

TEST(test_the_file)
{
  char tmp[] = "/tmp/vortex-roster-test-XXXXXX";
  struct membership r = {0};
  struct membership again = {0};
  assert_non_null(mkdtemp(tmp));
  int dir = open(tmp, O_RDONLY | O_DIRECTORY);
  assert_int_equal(membership_load(&r, dir), -1);
  assert_int_equal(errno, ENOENT);
  assert_true(membership_read_members(&r, SLICE("{\"n1\":\"a:1\",\"n2\":\"b:2\"}")));
  membership_set_founders(&r);
  r.version = 7;
  assert_null(membership_open(&again, dir, &r)); /* at the first start */
  membership_free(&again);
  assert_null(membership_open(&again, dir, &(struct membership){0}));
  assert_int_equal(again.version, 7);
  assert_text(membership_write_members, &again, "{\"n1\":\"a:1\",\"n2\":\"b:2\"}");
  assert_int_equal(again.founder_count, 2);
  assert_int_equal(membership_save(&r, dir), 0);
  assert_int_equal(atomic_file_write(dir, "members", SLICE("{\"members\":{\"n1\":\"a:1\"}}")), 0);
  assert_int_equal(membership_load(&again, dir), -1);
  assert_int_equal(errno, EINVAL);
  membership_free(&r);
  membership_free(&again);
  assert_int_equal(unlinkat(dir, "members", 0), 0);
  close(dir);
  assert_int_equal(rmdir(tmp), 0);
}
