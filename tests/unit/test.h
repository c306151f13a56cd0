/* C tests: cmocka's assertions, and tests that register themselves, so that none can be forgotten in a list.
 *
 *   TEST(empty_heap_has_no_top)
 *   {
 *     assert_null(...);
 *   }
 *
 * They run in the order of their lines. main() comes from test.c, unless the file has its own. */
#ifndef VORTEX_TESTS_TEST_H
#define VORTEX_TESTS_TEST_H

/* cmocka needs these before it, in this order. */
// clang-format off
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
// clang-format on

#define TEST(name) TEST_IN(NULL, NULL, name)

/* A test with a fixture. The body finds it in `*state`. */
#define TEST_IN(set_up, tear_down, name)                                                                                                   \
  static void name(void **state);                                                                                                          \
  __attribute__((constructor)) static void register_##name(void)                                                                           \
  {                                                                                                                                        \
    test_add(__LINE__, (struct CMUnitTest){#name, name, set_up, tear_down, NULL});                                                         \
  }                                                                                                                                        \
  static void name(__attribute__((unused)) void **state)

void test_add(int line, struct CMUnitTest test);

/* For a main() with one fixture around all tests; either function may be NULL. Returns the number of failures. */
int test_run(CMFixtureFunction set_up, CMFixtureFunction tear_down);

#endif
