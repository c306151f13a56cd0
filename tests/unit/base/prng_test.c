#include "base/prng.h"

#include "test.h"

TEST(the_seed_expands_as_splitmix64_does)
{
  /* The first outputs of splitmix64 from state 0, as published with the generator. */
  struct prng p;
  prng_init(&p, 0);
  assert_true(p.s[0] == UINT64_C(0xe220a8397b1dcdaf));
  assert_true(p.s[1] == UINT64_C(0x6e789e6aa1b965f4));
  assert_true(p.s[2] == UINT64_C(0x06c45d188009454f));
  assert_true(p.s[3] == UINT64_C(0xf88bb8a8724c81ec));
}

TEST(numbers_are_those_of_xoshiro256starstar)
{
  /* Worked out by hand from the published recurrence, for the state (1, 2, 3, 4). */
  static const uint64_t expected[] = {11520, 0, 1509978240, 1215971899390074240};
  struct prng p = {.s = {1, 2, 3, 4}};
  for (int i = 0; i < 4; i++) {
    assert_true(prng_next(&p) == expected[i]);
  }
}

TEST(same_seed_same_numbers)
{
  struct prng a;
  struct prng b;
  struct prng c;
  prng_init(&a, 42);
  prng_init(&b, 42);
  prng_init(&c, 43);
  int same = 0;
  for (int i = 0; i < 100; i++) {
    uint64_t x = prng_next(&a);
    assert_true(x == prng_next(&b));
    same += x == prng_next(&c);
  }
  assert_int_equal(same, 0);
}

TEST(below_is_uniform)
{
  enum {
    ROUNDS = 100000
  };
  struct prng p;
  prng_init(&p, 1);
  for (uint64_t bound = 1; bound <= 10; bound++) {
    int counts[10] = {0};
    for (int i = 0; i < ROUNDS; i++) {
      uint64_t x = prng_below(&p, bound);
      assert_true(x < bound);
      counts[x]++;
    }
    int expected = (int)(ROUNDS / bound);
    for (uint64_t i = 0; i < bound; i++) {
      assert_in_range(counts[i], expected * 9 / 10, expected * 11 / 10 + 1);
    }
  }
}

TEST(below_has_no_modulo_bias)
{
  /* With a bound of 3/4 of the range, plain remainders would fall into the lowest third twice as often as elsewhere. */
  enum {
    ROUNDS = 100000
  };
  uint64_t bound = UINT64_C(3) << 62;
  struct prng p;
  prng_init(&p, 2);
  int low = 0;
  for (int i = 0; i < ROUNDS; i++) {
    low += prng_below(&p, bound) < bound / 3;
  }
  assert_in_range(low, ROUNDS * 32 / 100, ROUNDS * 35 / 100);
}
