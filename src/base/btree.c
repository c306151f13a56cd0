/* A B+ tree (btree.h). Leaves and inner pages have the same form; the values of an inner page are the addresses of its children, and its
 * first key counts as lower than all keys.
 *
 * Full pages are split on the way down, so a failed allocation leaves a valid tree. Pages are not merged: they shrink with their records,
 * and are freed when empty. */
#include "base/btree.h"

#include <stdint.h>
#include <string.h>

#include "base/assert.h"

#define PAGE_BYTES  8192
#define GRAIN_BYTES 16

/* `data` holds the records in order, each as the key's length (uint16_t), the key and the value; then the end of each (uint32_t). */
struct btree_page {
  uint32_t size; /* bytes allocated, with this header */
  uint32_t used; /* bytes of the records */
  uint16_t count;
  bool leaf;
  char data[];
};

/* ---- one page ---- */

static size_t start_of(const struct btree_page *p, size_t i)
{
  uint32_t start = 0;
  if (i > 0) {
    memcpy(&start, p->data + p->used + (i - 1) * sizeof start, sizeof start);
  }
  return start;
}

static void set_end(struct btree_page *p, size_t i, size_t end)
{
  memcpy(p->data + p->used + i * sizeof(uint32_t), &(uint32_t){(uint32_t)end}, sizeof(uint32_t));
}

static struct slice key_at(const struct btree_page *p, size_t i)
{
  const char *record = p->data + start_of(p, i);
  uint16_t len;
  memcpy(&len, record, sizeof len);
  return slice_of(record + sizeof len, len);
}

static struct btree_record record_at(const struct btree_page *p, size_t i)
{
  struct slice key = key_at(p, i);
  const char *value = key.ptr + key.len;
  return (struct btree_record){key, slice_of(value, (size_t)(p->data + start_of(p, i + 1) - value))};
}

static struct btree_page *child_at(const struct btree_page *p, size_t i)
{
  void *child;
  memcpy(&child, p->data + start_of(p, i + 1) - sizeof child, sizeof child);
  return child;
}

static void set_child(struct btree_page *p, size_t i, void *child)
{
  memcpy(p->data + start_of(p, i + 1) - sizeof child, &child, sizeof child);
}

int btree_compare(struct slice a, struct slice b)
{
  int order = memcmp(a.ptr, b.ptr, a.len < b.len ? a.len : b.len);
  return order != 0 ? order : a.len < b.len ? -1 : a.len > b.len;
}

/* The number of records whose key is not above `key`; at least 1 in an inner page. */
static size_t rank(const struct btree_page *p, struct slice key)
{
  size_t low = p->leaf ? 0 : 1;
  size_t high = p->count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (btree_compare(key_at(p, middle), key) <= 0) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

/* Whether a leaf has the key. *i: its place, or the place that it would get. */
static bool find(const struct btree_page *p, struct slice key, size_t *i)
{
  *i = rank(p, key);
  bool found = *i > 0 && slice_equal(key_at(p, *i - 1), key);
  *i -= found;
  return found;
}

/* Gives *page, which may be NULL, the size for these records. */
static bool resize(const struct btree_memory *m, struct btree_page **page, size_t used, size_t count)
{
  size_t size = (sizeof **page + used + count * sizeof(uint32_t) + GRAIN_BYTES - 1) / GRAIN_BYTES * GRAIN_BYTES;
  size_t old_size = *page != NULL ? (*page)->size : 0;
  struct btree_page *p = size == old_size ? *page : m->resize(m->arg, *page, old_size, size);
  if (p == NULL) {
    return false;
  }
  p->size = (uint32_t)size;
  *page = p;
  return true;
}

/* A page whose records the caller has to write; NULL = out of memory. */
static struct btree_page *new_page(const struct btree_memory *m, bool leaf, size_t used, size_t count)
{
  struct btree_page *p = NULL;
  if (resize(m, &p, used, count)) {
    p->used = (uint32_t)used;
    p->count = (uint16_t)count;
    p->leaf = leaf;
  }
  return p;
}

static void free_page(const struct btree_memory *m, struct btree_page *p)
{
  m->resize(m->arg, p, p->size, 0);
}

/* Replaces `removed` records from place i on by `record`, or by nothing if it is NULL. Only growth can fail. */
static bool splice(const struct btree_memory *m, struct btree_page **page, size_t i, size_t removed, const struct btree_record *record)
{
  size_t added = record != NULL;
  size_t start = start_of(*page, i);
  size_t old_end = start_of(*page, i + removed);
  size_t end = start + (record != NULL ? sizeof(uint16_t) + record->key.len + record->value.len : 0);
  size_t used = (*page)->used - old_end + end;
  size_t count = (*page)->count - removed + added;
  if (end > old_end && !resize(m, page, used, count)) {
    return false;
  }
  struct btree_page *p = *page;
  if (end != old_end) {
    memmove(p->data + end, p->data + old_end, p->used - old_end + p->count * sizeof(uint32_t));
    char *ends = p->data + used;
    memmove(ends + (i + added) * sizeof(uint32_t), ends + (i + removed) * sizeof(uint32_t), (count - i - added) * sizeof(uint32_t));
    p->used = (uint32_t)used;
    p->count = (uint16_t)count;
    for (size_t k = i + added; k < count; k++) {
      set_end(p, k, start_of(p, k + 1) - old_end + end);
    }
  }
  if (record != NULL) {
    memcpy(p->data + start, &(uint16_t){(uint16_t)record->key.len}, sizeof(uint16_t));
    memcpy(p->data + start + sizeof(uint16_t), record->key.ptr, record->key.len);
    memcpy(p->data + end - record->value.len, record->value.ptr, record->value.len);
    set_end(p, i, end);
  }
  if (end < old_end) {
    (void)resize(m, page, used, count); /* a page that cannot shrink stays as large as it is */
  }
  return true;
}

static bool add_child(const struct btree_memory *m, struct btree_page **page, size_t i, struct slice key, void *child)
{
  return splice(m, page, i, 0, &(struct btree_record){key, slice_of((const char *)&child, sizeof child)});
}

/* ---- adding ---- */

/* Each half of an inner page gets two children or more: otherwise long keys would make the tree as high as it is wide. */
static bool is_full(const struct btree_page *p)
{
  return p->used + p->count * sizeof(uint32_t) > PAGE_BYTES && p->count >= (p->leaf ? 2 : 4);
}

/* Moves the upper half of child i into a new page behind it. */
static bool split(const struct btree_memory *m, struct btree_page **parent, size_t i)
{
  struct btree_page *left = child_at(*parent, i);
  size_t half = left->count / 2;
  size_t start = start_of(left, half);
  struct btree_page *right = new_page(m, left->leaf, left->used - start, left->count - half);
  if (right == NULL) {
    return false;
  }
  if (!add_child(m, parent, i + 1, key_at(left, half), right)) {
    free_page(m, right);
    return false;
  }
  memcpy(right->data, left->data + start, right->used);
  for (size_t k = 0; k < right->count; k++) {
    set_end(right, k, start_of(left, half + k + 1) - start);
  }
  splice(m, &left, half, right->count, NULL);
  set_child(*parent, i, left);
  return true;
}

static bool put(struct btree *t, const struct btree_memory *m, struct btree_page **page, const struct btree_record *record)
{
  size_t i;
  if ((*page)->leaf) {
    bool found = find(*page, record->key, &i);
    bool ok = splice(m, page, i, found, record);
    t->count += ok && !found;
    return ok;
  }
  for (i = rank(*page, record->key) - 1; is_full(child_at(*page, i)); i = rank(*page, record->key) - 1) {
    if (!split(m, page, i)) {
      return false;
    }
  }
  struct btree_page *child = child_at(*page, i);
  bool ok = put(t, m, &child, record);
  set_child(*page, i, child);
  return ok;
}

bool btree_put(struct btree *t, const struct btree_memory *m, struct slice key, struct slice value)
{
  assert(key.len <= BTREE_KEY_MAX && value.len <= BTREE_VALUE_MAX);
  if (t->root == NULL || is_full(t->root)) {
    struct btree_page *root = new_page(m, t->root == NULL, 0, 0);
    if (root == NULL) {
      return false;
    }
    if (t->root != NULL && !add_child(m, &root, 0, SLICE(""), t->root)) {
      free_page(m, root);
      return false;
    }
    t->root = root;
  }
  return put(t, m, &t->root, &(struct btree_record){key, value});
}

/* ---- removing ---- */

/* Returns the page's new address; NULL = it has become empty. */
static struct btree_page *remove_from(struct btree *t, const struct btree_memory *m, struct btree_page *p, struct slice key)
{
  size_t i;
  bool gone;
  if (p->leaf) {
    gone = find(p, key, &i);
    t->count -= gone;
  } else {
    i = rank(p, key) - 1;
    struct btree_page *child = remove_from(t, m, child_at(p, i), key);
    set_child(p, i, child);
    gone = child == NULL;
  }
  if (gone && p->count == 1) {
    free_page(m, p);
    return NULL;
  }
  if (gone) {
    splice(m, &p, i, 1, NULL);
  }
  return p;
}

void btree_remove(struct btree *t, const struct btree_memory *m, struct slice key)
{
  struct btree_page *root = t->root != NULL ? remove_from(t, m, t->root, key) : NULL;
  while (root != NULL && !root->leaf && root->count == 1) {
    struct btree_page *only = child_at(root, 0);
    free_page(m, root);
    root = only;
  }
  t->root = root;
}

static void free_below(const struct btree_memory *m, struct btree_page *p)
{
  for (size_t i = 0; !p->leaf && i < p->count; i++) {
    free_below(m, child_at(p, i));
  }
  free_page(m, p);
}

void btree_free(struct btree *t, const struct btree_memory *m)
{
  if (t->root != NULL) {
    free_below(m, t->root);
  }
  t->root = NULL;
  t->count = 0;
}

/* ---- reading ---- */

bool btree_get(const struct btree *t, struct slice key, struct slice *value)
{
  const struct btree_page *p = t->root;
  while (p != NULL && !p->leaf) {
    p = child_at(p, rank(p, key) - 1);
  }
  size_t i;
  if (p == NULL || !find(p, key, &i)) {
    return false;
  }
  *value = record_at(p, i).value;
  return true;
}

static bool seek(const struct btree_page *p, struct slice key, bool inclusive, struct btree_record *out)
{
  size_t i;
  if (!p->leaf) {
    i = rank(p, key);
    return seek(child_at(p, i - 1), key, inclusive, out) || (i < p->count && seek(child_at(p, i), key, inclusive, out));
  }
  if (find(p, key, &i) && !inclusive) {
    i++;
  }
  if (i < p->count) {
    *out = record_at(p, i);
  }
  return i < p->count;
}

bool btree_seek(const struct btree *t, struct slice key, bool inclusive, struct btree_record *out)
{
  return t->root != NULL && seek(t->root, key, inclusive, out);
}

static int each(const struct btree_page *p, int (*visit)(void *arg, struct btree_record record), void *arg)
{
  int result = 0;
  for (size_t i = 0; result == 0 && i < p->count; i++) {
    result = p->leaf ? visit(arg, record_at(p, i)) : each(child_at(p, i), visit, arg);
  }
  return result;
}

int btree_each(const struct btree *t, int (*visit)(void *arg, struct btree_record record), void *arg)
{
  return t->root != NULL ? each(t->root, visit, arg) : 0;
}
