/* What the log says of connections that are refused, again and again. */
#include <unistd.h>

#include "host/support.h"

#include "cluster/rejected_connections.h"

#define HOUR_MS 3600000

static struct rejected_connections refusals;
static int ends[2];

static int set_up(void **state)
{
  (void)state;
  refusals = (struct rejected_connections){0};
  return pipe(ends);
}

static int tear_down(void **state)
{
  (void)state;
  rejected_connections_free(&refusals);
  close(ends[0]);
  return close(ends[1]);
}

/* Whether a refusal at this time is told, in these words. */
static bool is_told(uint64_t now_ms, const char *from, const char *why, const char *words)
{
  struct host_log log;
  char text[300] = "";
  struct pollfd p = {.fd = ends[0], .events = POLLIN};
  host_log_init(&log, ends[1], LOG_INFO, false);
  rejected_connections_add(&refusals, &log, now_ms, REJECTED_PROTOCOL, from, why);
  if (poll(&p, 1, 0) == 0) {
    return false;
  }
  assert_true(read(ends[0], text, sizeof text - 1) > 0);
  assert_non_null(strstr(text, words));
  return true;
}

TEST_IN(set_up, tear_down, test_each_reason_is_told_once_in_an_hour)
{
  for (uint64_t s = 1; s < 100; s++) { /* two that try in turn */
    assert_int_equal(is_told(s * 2000, "n1", "a copy", "refused a connection of n1: a copy\n"), s == 1);
    assert_int_equal(is_told(s * 2000 + 1000, "n2", "a copy", "refused a connection of n2: a copy\n"), s == 1);
  }
  assert_int_equal(refusals.count, 198);
  assert_true(is_told(HOUR_MS + 2000, "n1", "a copy", "of n1"));
}

TEST_IN(set_up, tear_down, test_one_a_second_is_told)
{
  assert_true(is_told(5000, "", "one", "refused a connection: one\n"));
  assert_false(is_told(5999, "", "two", ""));
  assert_true(is_told(6000, "", "two", "two\n"));
}
