/* Who there is to talk to: members, services, and clients up to a limit. */
#include "node/endpoint.h"

#include <stdio.h>

#include "test.h"

static struct slice client(char *name, size_t size, int i)
{
  return slice_of(name, (size_t)snprintf(name, size, "c%d", i));
}

TEST(test_members_and_services)
{
  struct endpoints p;
  endpoints_init(&p, 4);
  assert_int_equal(endpoints_find(&p, SLICE("lin-kv"))->kind, ENDPOINT_SERVICE);
  assert_int_equal(endpoints_find(&p, SLICE("lin-tso"))->kind, ENDPOINT_SERVICE);
  assert_null(endpoints_find(&p, SLICE("n1")));
  endpoints_note_sender(&p, SLICE("n1")); /* known as a client before init names it */
  endpoints_add_member(&p, SLICE("n1"));
  endpoints_add_member(&p, SLICE("n2"));
  endpoints_add_member(&p, SLICE("n1"));
  assert_int_equal(p.member_count, 2);
  assert_int_equal(p.client_count, 0);
  assert_true(slice_equal(endpoint_name(p.members[1]), SLICE("n2")));
  assert_int_equal(endpoints_note_sender(&p, SLICE("n2"))->kind, ENDPOINT_MEMBER);
  assert_true(endpoints_find(&p, SLICE("n2"))->heard);
  endpoints_free(&p);
}

TEST(test_the_client_silent_for_longest_is_forgotten)
{
  struct endpoints p;
  char name[16];
  endpoints_init(&p, 3);
  for (int i = 1; i <= 3; i++) {
    endpoints_note_sender(&p, client(name, sizeof name, i));
  }
  endpoints_note_sender(&p, SLICE("c1"));
  endpoints_note_sender(&p, SLICE("c4"));
  assert_null(endpoints_find(&p, SLICE("c2")));
  assert_non_null(endpoints_find(&p, SLICE("c1")));
  assert_int_equal(p.client_count, 3);
  endpoints_find(&p, SLICE("c3"))->refs = 1; /* an operation refers to it: the next one goes */
  endpoints_note_sender(&p, SLICE("c5"));
  assert_non_null(endpoints_find(&p, SLICE("c3")));
  assert_null(endpoints_find(&p, SLICE("c1")));
  for (int i = 10; i < 1000; i++) {
    endpoints_note_sender(&p, client(name, sizeof name, i));
  }
  assert_int_equal(p.client_count, 3);
  assert_non_null(endpoints_find(&p, SLICE("c3")));
  endpoints_free(&p);
}

/* Thousands of members and clients: the table grows, clients go in the order in which they were heard from, members stay where they are. */
TEST(test_many)
{
  enum {
    MEMBERS = 1500,
    CLIENTS = 5000,
    KEPT = 700
  };
  static struct endpoint *members[MEMBERS];
  char name[16];
  struct endpoints p;
  endpoints_init(&p, KEPT);
  for (int i = 0; i < MEMBERS; i++) {
    struct slice member = slice_of(name, (size_t)snprintf(name, sizeof name, "n%d", i));
    if (i % 7 == 0) {
      endpoints_note_sender(&p, member); /* a client first, in memory of its own */
    }
    endpoints_add_member(&p, member);
    members[i] = endpoints_find(&p, member);
  }
  static int heard[CLIENTS]; /* when */
  int now = 0;
  for (int i = 0; i < CLIENTS; i++) {
    int again = i * 7919 % (i + 1);
    endpoints_note_sender(&p, client(name, sizeof name, i));
    endpoints_note_sender(&p, client(name, sizeof name, again));
    heard[i] = ++now;
    heard[again] = ++now;
  }
  assert_int_equal(p.client_count, KEPT);
  assert_int_equal(p.member_count, MEMBERS);
  assert_int_equal(p.count, MEMBERS + KEPT + 4);
  for (int i = 0; i < CLIENTS; i++) {
    int later = 0;
    for (int k = 0; k < CLIENTS; k++) {
      later += heard[k] > heard[i];
    }
    assert_true((endpoints_find(&p, client(name, sizeof name, i)) != NULL) == (later < KEPT));
  }
  for (int i = 0; i < MEMBERS; i++) {
    struct slice member = slice_of(name, (size_t)snprintf(name, sizeof name, "n%d", i));
    assert_ptr_equal(endpoints_find(&p, member), members[i]);
    assert_ptr_equal(p.members[i], members[i]);
    assert_true(slice_equal(endpoint_name(members[i]), member));
  }
  endpoints_free(&p);
}

TEST(test_a_name_may_be_as_long_as_allowed)
{
  char name[255];
  struct endpoints p;
  endpoints_init(&p, 4);
  for (int i = 0; i < 20; i++) { /* more than a block of memory takes */
    memset(name, 'a' + i, sizeof name);
    endpoints_add_member(&p, slice_of(name, sizeof name));
  }
  assert_int_equal(p.member_count, 20);
  memset(name, 'c', sizeof name);
  assert_ptr_equal(endpoints_find(&p, slice_of(name, sizeof name)), p.members[2]);
  assert_null(endpoints_find(&p, slice_of(name, sizeof name - 1)));
  endpoints_free(&p);
}
