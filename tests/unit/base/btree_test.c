/* The B+ tree against an array, with an allocator that counts and sometimes refuses. */
#include "base/btree.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "test.h"

enum {
  KEYS = 3000,
  LONG_BYTES = 9000, /* more than a page */
};

struct world {
  struct prng prng;
  struct btree tree;
  unsigned refuse_percent;
  size_t bytes;
  size_t largest;
  size_t key_bytes;
  struct slice values[KEYS]; /* ptr NULL = absent */
  char key[LONG_BYTES];
  char noise[2 * LONG_BYTES];
  int visited;
};

static void *resize(void *arg, void *block, size_t old_size, size_t new_size)
{
  struct world *w = arg;
  if (new_size > 0 && prng_below(&w->prng, 100) < w->refuse_percent) {
    return NULL;
  }
  w->bytes = w->bytes - old_size + new_size;
  w->largest = new_size > w->largest ? new_size : w->largest;
  if (new_size == 0) {
    free(block);
    return NULL;
  }
  return realloc(block, new_size);
}

static struct slice key_of(struct world *w, int i)
{
  snprintf(w->key, sizeof w->key, "%08d", i);
  return slice_of(w->key, i % 3 == 0 ? w->key_bytes : 8);
}

static int next_present(const struct world *w, int i)
{
  while (i < KEYS && w->values[i].ptr == NULL) {
    i++;
  }
  return i;
}

static void assert_record(struct world *w, int i, struct btree_record record)
{
  assert_true(i < KEYS && slice_equal(record.key, key_of(w, i)) && slice_equal(record.value, w->values[i]));
}

static int visit(void *arg, struct btree_record record)
{
  struct world *w = arg;
  w->visited = next_present(w, w->visited);
  assert_record(w, w->visited++, record);
  return 0;
}

static void assert_same(struct world *w)
{
  size_t count = 0;
  for (int i = 0; i < KEYS; i++) {
    struct btree_record record = {.key = key_of(w, i)};
    bool found = btree_get(&w->tree, record.key, &record.value);
    assert_int_equal(found, w->values[i].ptr != NULL);
    assert_true(!found || slice_equal(record.value, w->values[i]));
    count += found;
    bool inclusive = prng_below(&w->prng, 2) == 0;
    int next = next_present(w, i + !inclusive);
    assert_int_equal(btree_seek(&w->tree, key_of(w, i), inclusive, &record), next < KEYS);
    if (next < KEYS) {
      assert_record(w, next, record);
    }
  }
  assert_int_equal(w->tree.count, count);
  w->visited = 0;
  btree_each(&w->tree, visit, w);
  assert_int_equal(next_present(w, w->visited), KEYS);
}

TEST(behaves_like_an_array)
{
  for (unsigned seed = 0; seed < 12; seed++) {
    static struct world w;
    w = (struct world){.refuse_percent = seed % 2 * 20, .key_bytes = (size_t[]){8, 500, LONG_BYTES}[seed % 3]};
    struct btree_memory memory = {resize, &w};
    prng_init(&w.prng, seed);
    for (size_t i = 0; i < sizeof w.noise; i++) {
      w.noise[i] = (char)prng_next(&w.prng);
    }
    for (int round = 0; round < 8; round++) {
      int from = (int)prng_below(&w.prng, KEYS);
      for (int step = 0; step < 2000; step++) {
        int i = round % 3 == 0 ? (int)prng_below(&w.prng, KEYS) : (from + (round % 3 == 1 ? step : KEYS - step)) % KEYS;
        struct slice value = slice_of(w.noise + step, prng_below(&w.prng, step % 50 == 0 ? LONG_BYTES : 200));
        if (prng_below(&w.prng, 100) < (round % 4 == 2 ? 99u : 10u)) {
          btree_remove(&w.tree, &memory, key_of(&w, i));
          w.values[i].ptr = NULL;
        } else if (btree_put(&w.tree, &memory, key_of(&w, i), value)) {
          w.values[i] = value;
        } else {
          assert_true(w.refuse_percent > 0);
        }
      }
      assert_same(&w);
    }
    for (int i = 0; i < KEYS; i++) {
      btree_remove(&w.tree, &memory, key_of(&w, i));
    }
    assert_int_equal(w.bytes, 0);
  }
}

TEST(grows_in_small_steps_and_wastes_little)
{
  static struct world w = {.key_bytes = 8};
  struct btree_memory memory = {resize, &w};
  prng_init(&w.prng, 1);
  for (int i = 0; i < 50000; i++) {
    assert_true(btree_put(&w.tree, &memory, key_of(&w, i), slice_of(w.noise, 100)));
  }
  assert_in_range(w.largest, 1, 8500);
  assert_in_range(w.bytes / w.tree.count, 108, 118);
  btree_free(&w.tree, &memory);
  assert_int_equal(w.bytes, 0);
}
