/* The entries of one group in memory: a ring of descriptors, and chunks with their bytes, which never move.
 *
 * A chunk is released with its last entry. An entry costs 24 bytes besides its own. In steady state nothing is allocated: rings keep
 * their size, and chunks come from a pool. */
#ifndef VORTEX_WAL_RING_H
#define VORTEX_WAL_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

struct wal_retired;

/* Free chunks, shared by all rings of a log. Zero-initialized = empty. */
struct wal_pool {
  char *chunks[64];
  size_t count;
  struct wal_retired *retired;
};
void wal_pool_free(struct wal_pool *p);

/* Frees an allocation; a large one later, by wal_pool_release(), which frees a piece and returns whether more is left. */
void wal_pool_retire(struct wal_pool *p, void *memory, size_t size);
bool wal_pool_release(struct wal_pool *p);

struct wal_item {
  uint64_t term;
  const char *bytes;
  uint32_t size;
  uint8_t type;
};

struct wal_chunk {
  char *data;
  size_t cap;
  size_t used;
  uint64_t first; /* index of its first entry */
};

struct wal_ring {
  uint64_t start; /* index of the first entry */
  size_t count;
  size_t bytes; /* bytes of all entries */
  struct wal_item *items;
  size_t cap;                 /* a power of two, or 0 */
  struct wal_item *old_items; /* the ring before it doubled; NULL = all its entries have moved */
  uint64_t old_end;           /* entries before this index are still there */
  struct wal_chunk *chunks;
  size_t chunk_at; /* chunks before it have been released */
  size_t chunk_end;
  size_t chunk_cap;
  bool grown; /* has had a chunk of full size; the first one is small */
};

/* An empty ring; the first entry will have index `start`. */
void wal_ring_init(struct wal_ring *r, uint64_t start);
void wal_ring_free(struct wal_ring *r);

/* Copies bytes. */
void wal_ring_append(struct wal_ring *r, struct wal_pool *pool, uint64_t term, uint8_t type, struct slice bytes);

/* Deletes the entries from index `from` on. start <= from <= start + count. */
void wal_ring_truncate(struct wal_ring *r, struct wal_pool *pool, uint64_t from);

/* Deletes the entries before index `first`. start <= first <= start + count. */
void wal_ring_drop(struct wal_ring *r, struct wal_pool *pool, uint64_t first);

/* Deletes all entries; the next one will have index `start`. */
void wal_ring_reset(struct wal_ring *r, struct wal_pool *pool, uint64_t start);

/* Index of the last entry; start - 1 if there is none. */
static inline uint64_t wal_ring_last(const struct wal_ring *r)
{
  return r->start + r->count - 1;
}

/* NULL = none. Valid until the ring changes. */
static inline const struct wal_item *wal_ring_at(const struct wal_ring *r, uint64_t index)
{
  if (index - r->start >= r->count) {
    return NULL;
  }
  return index < r->old_end ? &r->old_items[index & (r->cap / 2 - 1)] : &r->items[index & (r->cap - 1)];
}

#endif
