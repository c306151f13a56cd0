/* Who a member is, and who may take part: old copies of folders, copies in use, other clusters. And the hello that says so. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "test.h"

#include "base/error.h"
#include "cluster/identity.h"
#include "cluster/membership.h"
#include "host/atomic_file.h"

static char tmp[] = "/tmp/vortex-identity-test-XXXXXX";
static char folder[64];

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
  (void)st;
  (void)flag;
  (void)ftw;
  return remove(path);
}

static int make_tmp(void **state)
{
  (void)state;
  strcpy(tmp + strlen(tmp) - 6, "XXXXXX");
  if (mkdtemp(tmp) == NULL) {
    return -1;
  }
  snprintf(folder, sizeof folder, "%s/n1", tmp);
  return 0;
}

static int drop_tmp(void **state)
{
  (void)state;
  return nftw(tmp, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void open_as(struct identity *id, const char *node, const char *cluster)
{
  struct buf why = {0};
  if (identity_open(id, folder, node, cluster, 42, &why) != 0) {
    fail_msg("%.*s", (int)why.len, why.data);
  }
  buf_free(&why);
}

static void refuse_as(const char *node, const char *cluster, const char *reason)
{
  struct identity id;
  struct buf why = {0};
  assert_int_equal(identity_open(&id, folder, node, cluster, 42, &why), -1);
  buf_append_char(&why, '\0');
  if (strstr(why.data, reason) == NULL) {
    fail_msg("%s", why.data);
  }
  buf_free(&why);
  identity_close(&id);
}

static void suffix_is(const char *text, const char *wanted)
{
  assert_non_null(text);
  assert_true(strlen(text) >= strlen(wanted));
  assert_string_equal(text + strlen(text) - strlen(wanted), wanted);
}

TEST_IN(make_tmp, drop_tmp, test_each_start_is_an_incarnation)
{
  struct identity id;
  for (uint64_t i = 1; i <= 3; i++) {
    open_as(&id, "n1", i == 2 ? "" : "blue");
    assert_int_equal(id.self.incarnation, i);
    assert_int_equal(id.self.past_count, i - 1);
    assert_int_equal(id.self.past[0], i == 1 ? 0 : id.self.start);
    assert_string_equal(id.self.cluster, "blue");
    identity_close(&id);
  }
}

TEST_IN(make_tmp, drop_tmp, test_only_so_many_starts_are_remembered)
{
  struct identity id;
  struct buf text = {0};
  open_as(&id, "n1", "blue");
  id.self.incarnation = 1000;
  id.self.start = 1000;
  id.self.past_count = HELLO_PAST_MAX;
  for (uint64_t i = 0; i < HELLO_PAST_MAX; i++) {
    id.self.past[i] = 999 - i;
  }
  hello_write(&text, &id.self);
  assert_int_equal(atomic_file_write(id.dir, "identity", buf_slice(&text)), 0);
  buf_free(&text);
  identity_close(&id);
  open_as(&id, "n1", "blue");
  assert_int_equal(id.self.past_count, HELLO_PAST_MAX);
  assert_int_equal(id.self.past[0], 1000);
  assert_int_equal(id.self.past[HELLO_PAST_MAX - 1], 1000 - (HELLO_PAST_MAX - 1));
  identity_close(&id);
}

TEST_IN(make_tmp, drop_tmp, test_a_folder_has_one_owner)
{
  struct identity id;
  open_as(&id, "n1", "blue");
  refuse_as("n1", "blue", "in use by another process");
  identity_close(&id);
  refuse_as("n2", "blue", "belongs to node n1");
  refuse_as("n1", "red", "belongs to cluster blue");
  open_as(&id, "n1", "blue");
  identity_close(&id);
}

/* They are large: a member with a full disk starts again by the space that they give back. */
TEST_IN(make_tmp, drop_tmp, test_what_an_earlier_start_had_in_hand_goes_first)
{
  static const char *const names[] = {"spare", "recycled", "unready"};
  struct identity id;
  open_as(&id, "n1", "blue");
  for (int i = 0; i < 3; i++) {
    close(openat(id.dir, names[i], O_WRONLY | O_CREAT, 0666));
  }
  assert_int_equal(mkdirat(id.dir, "identity.new", 0777), 0);
  identity_close(&id);
  refuse_as("n2", "blue", "belongs to node n1");
  int dir = open(folder, O_RDONLY | O_DIRECTORY);
  for (int i = 0; i < 3; i++) {
    assert_int_equal(faccessat(dir, names[i], F_OK, 0), 0);
  }
  refuse_as("n1", "blue", "cannot be written"); /* and yet they are gone: it was tried after that */
  for (int i = 0; i < 3; i++) {
    assert_int_equal(faccessat(dir, names[i], F_OK, 0), -1);
  }
  close(dir);
}

TEST_IN(make_tmp, drop_tmp, test_a_damaged_file_is_refused)
{
  struct identity id;
  char path[96];
  open_as(&id, "n1", "blue");
  identity_close(&id);
  snprintf(path, sizeof path, "%s/identity", folder);
  assert_int_equal(truncate(path, 20), 0);
  refuse_as("n1", "blue", "is damaged");
}

TEST_IN(make_tmp, drop_tmp, test_old_copies_of_folders_are_refused)
{
  struct identity id;
  struct hello other = {.cluster = "blue", .from = "n2", .incarnation = 5, .start = 7};
  open_as(&id, "n1", "blue");
  assert_null(identity_admit(&id, &other));
  assert_null(identity_admit(&id, &other));
  identity_close(&id);

  open_as(&id, "n1", "blue"); /* it is remembered over a restart */
  other.start = 8;
  assert_non_null(strstr(identity_admit(&id, &other), "copy of its data folder"));
  other.incarnation = 4;
  assert_non_null(strstr(identity_admit(&id, &other), "old copy"));
  other.incarnation = 7; /* it was started again and again */
  other.past_count = 3;
  memcpy(other.past, (uint64_t[]){8, 9, 7}, 3 * sizeof *other.past);
  assert_non_null(strstr(identity_admit(&id, &other), "old copy"));
  memcpy(other.past, (uint64_t[]){8, 7, 9}, 3 * sizeof *other.past);
  assert_null(identity_admit(&id, &other));
  other.folder = 3; /* an empty one, started until its count is high enough */
  other.incarnation = 9;
  assert_non_null(strstr(identity_admit(&id, &other), "votes and entries may be lost"));
  strcpy(other.cluster, "red");
  assert_non_null(strstr(identity_admit(&id, &other), "another cluster"));
  identity_close(&id);
}

/* What a process says that has started with n2's folder for the nth time: each start has the number of its life, the first is the folder's.
 */
static struct hello n2_life(uint64_t life, uint64_t start)
{
  struct hello h = {.cluster = "blue", .from = "n2", .incarnation = life, .start = start, .folder = 1, .past_count = life - 1};
  for (uint64_t i = 1; i < life; i++) {
    h.past[i - 1] = life - i;
  }
  return h;
}

TEST_IN(make_tmp, drop_tmp, test_an_objection_writes_nothing)
{
  struct identity id;
  struct hello first = n2_life(3, 3);
  struct hello next = n2_life(4, 4);
  open_as(&id, "n1", "blue");
  assert_null(identity_admit(&id, &first));
  assert_null(identity_reject_reason(&id, &next));
  assert_null(identity_admit(&id, &first));
  identity_close(&id);
}

/* A copy was taken for n2, and n2 is refused. A person says which is which, and that outlasts a restart. */
TEST_IN(make_tmp, drop_tmp, test_a_member_is_accepted_again)
{
  struct identity id;
  struct hello copy = n2_life(4, 44);
  struct hello real = n2_life(4, 4);
  struct hello later = n2_life(6, 6);
  struct hello empty = n2_life(1, 9);
  empty.folder = 9;
  open_as(&id, "n1", "blue");
  assert_null(identity_admit(&id, &copy));
  suffix_is(identity_reject_reason(&id, &real), "vortex-lua cluster accept HOST:PORT n2");
  suffix_is(identity_reject_reason(&id, &later), "vortex-lua cluster accept HOST:PORT n2");
  assert_non_null(identity_accept(&id, "n3")); /* nobody has met it */
  assert_null(identity_accept(&id, "n2"));
  identity_close(&id);

  open_as(&id, "n1", "blue");
  assert_null(identity_reject_reason(&id, &real));
  assert_null(identity_reject_reason(&id, &later));
  assert_non_null(strstr(identity_reject_reason(&id, &empty), "votes and entries may be lost"));
  assert_null(identity_admit(&id, &real));
  assert_non_null(identity_reject_reason(&id, &copy));
  identity_close(&id);
}

/* The other gets the reason in a hello, whose texts have a limit. */
TEST_IN(make_tmp, drop_tmp, test_the_longest_id_leaves_room_for_the_command)
{
  struct identity id;
  struct hello copy = n2_life(4, 44);
  struct hello real = n2_life(5, 5);
  memset(copy.from, 'x', MEMBERSHIP_ID_MAX);
  memset(real.from, 'x', MEMBERSHIP_ID_MAX);
  open_as(&id, "n1", "blue");
  assert_null(identity_admit(&id, &copy));
  assert_true(strlen(identity_reject_reason(&id, &real)) <= HELLO_TEXT_MAX);
  identity_close(&id);
}

TEST_IN(make_tmp, drop_tmp, test_what_cannot_be_written_down_is_refused_each_time)
{
  struct identity id;
  struct hello known = {.cluster = "blue", .from = "n2", .incarnation = 5, .start = 7};
  struct hello fresh = {.cluster = "blue", .from = "n3", .incarnation = 1, .start = 8};
  open_as(&id, "n1", "blue");
  assert_null(identity_admit(&id, &known));
  assert_int_equal(mkdirat(id.dir, "identity.new", 0777), 0); /* where the next one is to be written */
  known.incarnation = 6;
  for (int i = 0; i < 2; i++) {
    assert_non_null(identity_admit(&id, &known));
    assert_non_null(identity_admit(&id, &fresh));
  }
  known.incarnation = 5;
  assert_null(identity_admit(&id, &known));
  assert_int_equal(unlinkat(id.dir, "identity.new", AT_REMOVEDIR), 0);
  known.incarnation = 6;
  assert_null(identity_admit(&id, &known));
  assert_null(identity_admit(&id, &fresh));
  identity_close(&id);
}

/* ---- the hello ---- */

TEST(test_a_hello_says_what_was_meant)
{
  struct hello in = {.cluster = "b\"lue",
                     .from = "n1",
                     .to = "n2",
                     .incarnation = 3,
                     .start = 9,
                     .past = {7, 8},
                     .past_count = 2,
                     .folder = 2,
                     .script = "ab",
                     .reject_reason = "no\nway"};
  struct hello out;
  struct buf b = {0};
  hello_write(&b, &in);
  assert_int_equal(b.data[b.len - 1], '\n');
  assert_null(memchr(b.data, '\n', b.len - 1));
  assert_int_equal(hello_read(slice_of(b.data, b.len - 1), &out), 0);
  assert_memory_equal(&in, &out, sizeof in);
  buf_free(&b);
}

TEST(test_what_is_no_hello_is_refused)
{
  static const char *const cases[] = {
      "",
      "{}",
      "[]",
      "hello",
      "{\"hello\":1}",
      "{\"hello\":{}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"n1\"}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"n1\",\"incarnation\":0}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"n1\",\"incarnation\":-1}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"n1\",\"incarnation\":1.5}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"\",\"incarnation\":1}}",
      "{\"hello\":{\"cluster\":\"c\\u0000d\",\"from\":\"n1\",\"incarnation\":1}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":7,\"incarnation\":1}}",
      "{\"hello\":{\"cluster\":\"c\",\"from\":\"n1\",\"incarnation\":1}} x",
  };
  struct hello out;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    if (hello_read(slice_of(cases[i], strlen(cases[i])), &out) != ERROR_MALFORMED) {
      fail_msg("taken: %s", cases[i]);
    }
  }
}
