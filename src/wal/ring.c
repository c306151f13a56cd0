/* Entries in memory. Their bytes are in large chunks, so that nothing is allocated per entry. Freed chunks are reused through a pool.
 * A log may have gigabytes, so no call copies or frees all of it. */
#include "wal/ring.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/huge_pages.h"
#include "base/memory.h"

enum {
  CHUNK_BYTES = 64 << 10,
  CHUNK_SMALL_BYTES = 4 << 10, /* first chunk of a ring: a thousand idle groups must not take 64 MB */
  LARGE_RING_BYTES = 64 << 20, /* from here on, chunks are in huge pages */
  MOVES_PER_APPEND = 4,
  ITEMS_MIN = 64,
  ITEMS_KEPT = 64 << 10, /* rings up to this capacity never shrink */
};

/* Stands at the beginning of the memory that it describes. */
struct wal_retired {
  struct wal_retired *next;
  size_t size;
};

void wal_pool_retire(struct wal_pool *p, void *memory, size_t size)
{
  if (size < HUGE_PAGES_MIN_BYTES) {
    free(memory);
    return;
  }
  *(struct wal_retired *)memory = (struct wal_retired){p->retired, size};
  p->retired = memory;
}

bool wal_pool_release(struct wal_pool *p)
{
  struct wal_retired *first = p->retired;
  if (first != NULL && first->size >= 2 * HUGE_PAGES_MIN_BYTES) {
    first->size -= HUGE_PAGES_MIN_BYTES;
    p->retired = memory_must(realloc(first, first->size));
  } else if (first != NULL) {
    p->retired = first->next;
    free(first);
  }
  return p->retired != NULL;
}

void wal_pool_free(struct wal_pool *p)
{
  while (wal_pool_release(p)) {
  }
  for (size_t i = 0; i < p->count; i++) {
    free(p->chunks[i]);
  }
  p->count = 0;
}

static char *take_chunk(struct wal_pool *pool, size_t size)
{
  if (size == CHUNK_BYTES && pool->count > 0) {
    return pool->chunks[--pool->count];
  }
  return huge_pages_advise(memory_must(malloc(size)), size);
}

static void give_chunk(struct wal_pool *pool, struct wal_chunk *c)
{
  if (c->cap == CHUNK_BYTES && pool->count < sizeof pool->chunks / sizeof *pool->chunks) {
    pool->chunks[pool->count++] = c->data;
  } else {
    wal_pool_retire(pool, c->data, c->cap);
  }
}

void wal_ring_init(struct wal_ring *r, uint64_t start)
{
  *r = (struct wal_ring){.start = start};
}

void wal_ring_free(struct wal_ring *r)
{
  for (size_t i = r->chunk_at; i < r->chunk_end; i++) {
    free(r->chunks[i].data);
  }
  free(r->chunks);
  free(r->items);
  free(r->old_items);
  *r = (struct wal_ring){0};
}

static struct wal_item *new_items(size_t cap)
{
  return huge_pages_advise(memory_must(malloc(cap * sizeof(struct wal_item))), cap * sizeof(struct wal_item));
}

/* Doubles the ring. Its entries move a few at each append, and so all before it is full again. */
static void grow(struct wal_ring *r)
{
  assert(r->old_items == NULL);
  r->old_items = r->items;
  r->old_end = r->count > 0 ? r->start + r->count : 0;
  r->cap = r->cap == 0 ? ITEMS_MIN : r->cap * 2;
  r->items = new_items(r->cap);
}

static void move_items(struct wal_ring *r, struct wal_pool *pool, size_t count)
{
  for (; count > 0 && r->old_end > r->start; count--) {
    r->old_end--;
    r->items[r->old_end & (r->cap - 1)] = r->old_items[r->old_end & (r->cap / 2 - 1)];
  }
  if (r->old_end <= r->start) {
    wal_pool_retire(pool, r->old_items, r->cap / 2 * sizeof *r->items);
    r->old_items = NULL;
    r->old_end = 0;
  }
}

/* Reduces the capacity of the ring, which must hold its entries. */
static void shrink(struct wal_ring *r, struct wal_pool *pool, size_t cap)
{
  struct wal_item *items = new_items(cap);
  if (r->old_items != NULL) {
    move_items(r, pool, r->count);
  }
  for (uint64_t i = r->start; i < r->start + r->count; i++) {
    items[i & (cap - 1)] = r->items[i & (r->cap - 1)];
  }
  wal_pool_retire(pool, r->items, r->cap * sizeof *items);
  r->items = items;
  r->cap = cap;
}

static char *place(struct wal_ring *r, struct wal_pool *pool, uint64_t index, size_t size)
{
  struct wal_chunk *c = r->chunk_at < r->chunk_end ? &r->chunks[r->chunk_end - 1] : NULL;
  if (c == NULL || c->cap - c->used < size) {
    if (r->chunks != NULL && r->chunk_end == r->chunk_cap && r->chunk_at > r->chunk_cap / 2) {
      memmove(r->chunks, r->chunks + r->chunk_at, (r->chunk_end - r->chunk_at) * sizeof *r->chunks);
      r->chunk_end -= r->chunk_at;
      r->chunk_at = 0;
    }
    r->chunks = memory_grow(r->chunks, &r->chunk_cap, r->chunk_end + 1, sizeof *r->chunks);
    bool small = c == NULL && !r->grown && size <= CHUNK_SMALL_BYTES;
    size_t cap = small ? CHUNK_SMALL_BYTES : size > CHUNK_BYTES ? size : CHUNK_BYTES;
    cap = r->bytes >= LARGE_RING_BYTES && cap < HUGE_PAGES_MIN_BYTES ? HUGE_PAGES_MIN_BYTES : cap;
    r->grown = r->grown || !small;
    c = &r->chunks[r->chunk_end++];
    *c = (struct wal_chunk){.data = take_chunk(pool, cap), .cap = cap, .first = index};
  }
  char *at = c->data + c->used;
  c->used += size;
  return at;
}

void wal_ring_append(struct wal_ring *r, struct wal_pool *pool, uint64_t term, uint8_t type, struct slice bytes)
{
  uint64_t index = r->start + r->count;
  if (r->count == r->cap) {
    grow(r);
  }
  if (r->old_items != NULL) {
    move_items(r, pool, MOVES_PER_APPEND);
  }
  char *at = NULL;
  if (bytes.len > 0) {
    at = place(r, pool, index, bytes.len);
    memcpy(at, bytes.ptr, bytes.len);
  }
  r->items[index & (r->cap - 1)] = (struct wal_item){.term = term, .bytes = at, .size = (uint32_t)bytes.len, .type = type};
  r->count++;
  r->bytes += bytes.len;
}

void wal_ring_truncate(struct wal_ring *r, struct wal_pool *pool, uint64_t from)
{
  uint64_t end = r->start + r->count;
  assert(from >= r->start && from <= end);
  if (from == r->start) {
    wal_ring_reset(r, pool, from);
    return;
  }
  uint64_t cut = end; /* first deleted entry that has bytes */
  for (uint64_t i = end; i-- > from;) {
    size_t size = wal_ring_at(r, i)->size;
    r->bytes -= size;
    cut = size > 0 ? i : cut;
  }
  const char *freed = cut < end ? wal_ring_at(r, cut)->bytes : NULL;
  r->count = (size_t)(from - r->start);
  r->old_end = r->old_end < from ? r->old_end : from;
  while (r->chunk_at < r->chunk_end && r->chunks[r->chunk_end - 1].first >= from) {
    struct wal_chunk *c = &r->chunks[--r->chunk_end];
    freed = c->first == cut ? NULL : freed; /* the chunk before it is not affected */
    give_chunk(pool, c);
  }
  if (freed != NULL) {
    struct wal_chunk *c = &r->chunks[r->chunk_end - 1];
    c->used = (size_t)(freed - c->data);
  }
}

/* Bytes of the entries from `first` on. It counts the smaller part: a snapshot drops millions of entries. */
static size_t bytes_from(const struct wal_ring *r, uint64_t first)
{
  bool few_before = first - r->start < r->count / 2;
  size_t bytes = 0;
  for (uint64_t i = few_before ? r->start : first; i < (few_before ? first : r->start + r->count); i++) {
    bytes += wal_ring_at(r, i)->size;
  }
  return few_before ? r->bytes - bytes : bytes;
}

void wal_ring_drop(struct wal_ring *r, struct wal_pool *pool, uint64_t first)
{
  assert(first >= r->start && first <= r->start + r->count);
  if (first == r->start + r->count) {
    wal_ring_reset(r, pool, first);
    return;
  }
  r->bytes = bytes_from(r, first);
  r->count -= (size_t)(first - r->start);
  r->start = first;
  while (r->chunk_end - r->chunk_at > 1 && r->chunks[r->chunk_at + 1].first <= first) {
    give_chunk(pool, &r->chunks[r->chunk_at++]);
  }
  if (r->cap > ITEMS_KEPT && r->count < r->cap / 8 && r->count <= ITEMS_KEPT) {
    shrink(r, pool, r->cap / 4);
  }
}

void wal_ring_reset(struct wal_ring *r, struct wal_pool *pool, uint64_t start)
{
  for (size_t i = r->chunk_at; i < r->chunk_end; i++) {
    give_chunk(pool, &r->chunks[i]);
  }
  r->chunk_at = 0;
  r->chunk_end = 0;
  r->start = start;
  r->count = 0;
  r->bytes = 0;
  r->old_end = 0;
  if (r->cap > ITEMS_KEPT) {
    shrink(r, pool, ITEMS_KEPT);
  }
}
