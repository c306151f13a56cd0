/* The timer heap. Entries with equal deadlines need a fixed order, since the simulator replays runs by it: hence the sequence number. */
#include "base/heap.h"

#include <stdlib.h>

#include "base/assert.h"

enum {
  CAP_MIN = 16
};

void heap_init(struct heap *h)
{
  *h = (struct heap){0};
}

void heap_free(struct heap *h)
{
  free(h->entries);
  *h = (struct heap){0};
}

/* Without a branch, which the processor could not predict. */
static bool before(const struct heap_entry *a, const struct heap_entry *b)
{
  __extension__ typedef unsigned __int128 pair;
  return ((pair)a->deadline << 64 | a->sequence) < ((pair)b->deadline << 64 | b->sequence);
}

static void put(struct heap_entry **entries, size_t at, struct heap_entry *e)
{
  entries[at] = e;
  e->place = at + 1;
}

static void sift_up(struct heap_entry **entries, size_t at, struct heap_entry *e)
{
  while (at > 0) {
    size_t parent = (at - 1) / 2;
    if (!before(e, entries[parent])) {
      break;
    }
    put(entries, at, entries[parent]);
    at = parent;
  }
  put(entries, at, e);
}

/* Fills the gap at `at`; the entries above it are smaller. `e` was the last leaf and mostly belongs near the leaves again. So the gap
 * moves down to a leaf with one comparison a level, and `e` then moves up if necessary (bottom-up heapsort, Wegener 1993). */
static void sift_down(struct heap_entry **entries, size_t len, size_t at, struct heap_entry *e)
{
  size_t top = at;
  for (size_t child = 2 * at + 1; child < len; child = 2 * at + 1) {
    child += child + 1 < len && before(entries[child + 1], entries[child]);
    put(entries, at, entries[child]);
    at = child;
  }
  while (at > top && before(e, entries[(at - 1) / 2])) {
    put(entries, at, entries[(at - 1) / 2]);
    at = (at - 1) / 2;
  }
  put(entries, at, e);
}

void heap_push(struct heap *h, struct heap_entry *e)
{
  assert(e->place == 0);
  if (h->len == h->cap) {
    size_t cap = h->cap == 0 ? CAP_MIN : h->cap * 2;
    struct heap_entry **entries = realloc(h->entries, cap * sizeof entries[0]);
    if (entries == NULL) {
      abort();
    }
    h->entries = entries;
    h->cap = cap;
  }
  e->sequence = h->next_sequence++;
  if (h->len == 0 || e->deadline < heap_min(h)->deadline) {
    struct heap_entry *second = h->front;
    h->front = e;
    e->place = SIZE_MAX;
    e = second;
  }
  if (e != NULL) {
    sift_up(h->entries, h->len - (h->front != NULL), e);
  }
  h->len++;
}

void heap_remove(struct heap *h, struct heap_entry *e)
{
  h->len--;
  if (e == h->front) {
    h->front = NULL;
    e->place = 0;
    return;
  }
  size_t left = h->len - (h->front != NULL); /* in the array */
  assert(e->place != 0 && e->place - 1 <= left);
  size_t at = e->place - 1;
  assert(h->entries[at] == e);
  e->place = 0;
  struct heap_entry *last = h->entries[left];
  if (last == e) {
    return;
  }
  /* The last leaf fills the gap. It may come from another branch, so it can belong above the gap as well as below it. */
  if (at > 0 && before(last, h->entries[(at - 1) / 2])) {
    sift_up(h->entries, at, last);
  } else {
    sift_down(h->entries, left, at, last);
  }
}
