/* The window against a plain list of all numbers that were taken. */
#include "node/dedup_window.h"

#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "test.h"

TEST(test_each_number_once)
{
  static bool taken[40000];
  memset(taken, 0, sizeof taken);
  struct dedup_window w = {0};
  struct prng prng;
  prng_init(&prng, 1);
  int64_t highest = 0;
  for (int i = 0; i < 60000; i++) {
    int64_t base = 1 + i / 2;
    int64_t number = base + (int64_t)prng_below(&prng, 6000);
    highest = number > highest ? number : highest;
    bool expected = !taken[number] && highest - number < WINDOW_NUMBERS;
    assert_int_equal(dedup_window_has(&w, 7, number), !expected);
    assert_int_equal(dedup_window_add(&w, 7, number), expected);
    taken[number] = true;
  }
}

TEST(test_far_leaps)
{
  struct dedup_window w = {0};
  assert_true(dedup_window_add(&w, 1, 5));
  assert_true(dedup_window_add(&w, 1, INT64_MAX - 3));
  assert_true(dedup_window_add(&w, 1, INT64_MAX));
  assert_false(dedup_window_add(&w, 1, INT64_MAX));
  assert_false(dedup_window_add(&w, 1, INT64_MAX - 3));
  assert_false(dedup_window_add(&w, 1, 5));
  assert_true(dedup_window_add(&w, 1, INT64_MAX - WINDOW_NUMBERS + 1));
  assert_false(dedup_window_add(&w, 1, INT64_MAX - WINDOW_NUMBERS));
}

TEST(test_starts)
{
  struct dedup_window w = {0};
  assert_true(dedup_window_add(&w, 1, 9));
  assert_true(dedup_window_add(&w, 2, 9));
  assert_false(dedup_window_add(&w, 1, 10));
  assert_true(dedup_window_add(&w, 3, 9));
  assert_false(dedup_window_add(&w, 2, 10));
  assert_false(dedup_window_add(&w, 3, 9));
}
