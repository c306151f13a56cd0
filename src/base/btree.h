/* An ordered map from byte strings to byte strings: a B+ tree. Keys are ordered as by memcmp, a prefix first.
 *
 * Records lie side by side in pages of up to 8 KiB, and each page is allocated at its exact size. So a record costs about ten bytes beside
 * its own, and a change touches a few pages, however large the tree is.
 *
 *   struct btree t = {0};
 *   btree_put(&t, &memory, key, value);
 *   btree_free(&t, &memory);
 *
 * Slices that come from the tree are valid until its next change, and must not be arguments of that change. */
#ifndef VORTEX_BASE_BTREE_H
#define VORTEX_BASE_BTREE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/slice.h"

#define BTREE_KEY_MAX   65535
#define BTREE_VALUE_MAX ((size_t)1 << 30)

struct btree {
  struct btree_page *root; /* NULL = empty */
  size_t count;            /* records */
};

/* The allocator of a tree: like realloc, with the old size. A new size of 0 frees. NULL = out of memory. */
struct btree_memory {
  void *(*resize)(void *arg, void *block, size_t old_size, size_t new_size);
  void *arg;
};

struct btree_record {
  struct slice key;
  struct slice value;
};

bool btree_get(const struct btree *t, struct slice key, struct slice *value);

/* Adds or replaces a record; copies both slices. False: out of memory, and all records are as they were. */
bool btree_put(struct btree *t, const struct btree_memory *m, struct slice key, struct slice value);

/* Removes a record if it exists. Cannot fail. */
void btree_remove(struct btree *t, const struct btree_memory *m, struct slice key);

/* Finds the first record whose key is above `key`, or equal to it if `inclusive`. */
bool btree_seek(const struct btree *t, struct slice key, bool inclusive, struct btree_record *out);

/* Visits the records in order, until `visit` returns another value than 0, and returns that value. `visit` must not change the tree. */
int btree_each(const struct btree *t, int (*visit)(void *arg, struct btree_record record), void *arg);

/* The order of keys: negative, 0 or positive. */
int btree_compare(struct slice a, struct slice b);

/* Leaves an empty tree. */
void btree_free(struct btree *t, const struct btree_memory *m);

#endif
