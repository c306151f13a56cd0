/* The list of a program's tests. It is sorted by line, because no standard orders the constructors that fill it. */
#include "test.h"

#include "base/assert.h"

enum {
  TESTS_MAX = 255, /* the number of failures is the exit status */
};

static struct CMUnitTest tests[TESTS_MAX];
static int lines[TESTS_MAX];
static size_t count;

void test_add(int line, struct CMUnitTest test)
{
  assert(count < TESTS_MAX);
  size_t at = count++;
  for (; at > 0 && lines[at - 1] > line; at--) {
    tests[at] = tests[at - 1];
    lines[at] = lines[at - 1];
  }
  tests[at] = test;
  lines[at] = line;
}

int test_run(CMFixtureFunction set_up, CMFixtureFunction tear_down)
{
  assert(count > 0);
  return _cmocka_run_group_tests("tests", tests, count, set_up, tear_down);
}

__attribute__((weak)) int main(void)
{
  return test_run(NULL, NULL);
}
