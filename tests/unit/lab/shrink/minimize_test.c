/* The search for a shorter list, on predicates that are made up: what comes out, with how many questions, and that the order of the answers
 * changes nothing. */
#include "lab/shrink/minimize.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "test.h"

#define THINGS_MAX 3000
#define OPEN_MAX   8

typedef bool (*predicate)(const bool *kept, size_t count);

struct outcome {
  size_t list[THINGS_MAX];
  size_t len;
  size_t questions;
};

/* Answers as `workers` processes would that take different times: any open question may be next. */
static void minimize(size_t count, enum minimize_way way, predicate holds, unsigned workers, uint64_t seed, struct outcome *out)
{
  static bool kept[THINGS_MAX];
  size_t open[OPEN_MAX];
  unsigned n = 0;
  struct prng random;
  prng_init(&random, seed);
  struct minimizer *m = minimizer_new(count, way);
  out->questions = 0;
  while (!minimizer_is_done(m)) {
    while (n < workers && minimizer_ask(m, &open[n])) {
      n++;
      out->questions++;
    }
    assert_true(n > 0); /* or it would never end */
    unsigned i = (unsigned)prng_below(&random, n);
    for (size_t thing = 0; thing < count; thing++) {
      kept[thing] = minimizer_keeps(m, open[i], thing);
    }
    minimizer_answer(m, open[i], holds(kept, count));
    open[i] = open[--n];
  }
  const size_t *list = minimizer_list(m, &out->len);
  memcpy(out->list, list, out->len * sizeof *list);
  minimizer_free(m);
}

static bool needs_three(const bool *kept, size_t count)
{
  return kept[7] && kept[count / 2] && kept[count - 1];
}

static bool needs_nothing(const bool *kept, size_t count)
{
  (void)kept;
  (void)count;
  return true;
}

static bool needs_all(const bool *kept, size_t count)
{
  size_t n = 0;
  for (size_t i = 0; i < count; i++) {
    n += kept[i];
  }
  return n == count;
}

/* An odd number of the first eleven, and the 20th: whether a thing can go depends on others. */
static bool needs_odd(const bool *kept, size_t count)
{
  size_t n = 0;
  for (size_t i = 0; i < 11; i++) {
    n += kept[i];
  }
  return n % 2 == 1 && kept[20 % count];
}

static void assert_list(const struct outcome *o, size_t len, const size_t *list)
{
  assert_int_equal(o->len, len);
  for (size_t i = 0; i < len; i++) {
    assert_int_equal(o->list[i], list[i]);
  }
}

TEST(test_what_is_needed_stays)
{
  static struct outcome o;
  minimize(2000, MINIMIZE_ANY, needs_three, 1, 1, &o);
  assert_list(&o, 3, (size_t[]){7, 1000, 1999});
  assert_true(o.questions < 100); /* about three times the logarithm, in both directions */
  minimize(2000, MINIMIZE_ANY, needs_nothing, 1, 1, &o);
  assert_int_equal(o.len, 0);
  assert_int_equal(o.questions, 1);
  minimize(40, MINIMIZE_ANY, needs_all, 1, 1, &o);
  assert_int_equal(o.len, 40);
  minimize(1, MINIMIZE_ANY, needs_all, 1, 1, &o);
  assert_int_equal(o.len, 1);
  minimize(0, MINIMIZE_ANY, needs_all, 1, 1, &o);
  assert_int_equal(o.len, 0);
  assert_int_equal(o.questions, 0);
}

TEST(test_no_single_thing_can_go)
{
  static struct outcome o;
  static bool kept[THINGS_MAX];
  minimize(31, MINIMIZE_ANY, needs_odd, 1, 1, &o);
  memset(kept, 0, sizeof kept);
  for (size_t i = 0; i < o.len; i++) {
    kept[o.list[i]] = true;
  }
  assert_true(needs_odd(kept, 31));
  for (size_t i = 0; i < o.len; i++) {
    kept[o.list[i]] = false;
    assert_false(needs_odd(kept, 31));
    kept[o.list[i]] = true;
  }
}

TEST(test_the_end_is_cut_by_halving)
{
  static struct outcome o;
  minimize(1024, MINIMIZE_END, needs_three, 1, 1, &o);
  assert_int_equal(o.len, 1024); /* the last one is needed */
  minimize(1024, MINIMIZE_END, needs_nothing, 1, 1, &o);
  assert_int_equal(o.len, 0);
  minimize(1024, MINIMIZE_END, needs_odd, 1, 1, &o);
  assert_int_equal(o.len, 21);
  assert_true(o.questions <= 11);
}

TEST(test_the_order_of_answers_changes_nothing)
{
  static struct outcome alone, together;
  static const predicate predicates[] = {needs_three, needs_nothing, needs_all, needs_odd};
  for (size_t p = 0; p < sizeof predicates / sizeof *predicates; p++) {
    for (int way = MINIMIZE_ANY; way <= MINIMIZE_END; way++) {
      minimize(97, (enum minimize_way)way, predicates[p], 1, 1, &alone);
      for (uint64_t seed = 0; seed < 50; seed++) {
        minimize(97, (enum minimize_way)way, predicates[p], 1 + seed % OPEN_MAX, seed, &together);
        assert_list(&together, alone.len, alone.list);
      }
    }
  }
}
