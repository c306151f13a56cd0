/* Files of the simulated disk. Only sectors with other bytes than zero are stored: most of a log segment is padding or not written yet. */
#include "sim/disk_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mix.h"
#include "sim/random.h"

/* ---- lists ---- */

struct disk_op *ops_take(struct list *l)
{
  struct disk_op *op = list_first(struct disk_op, l, link);
  list_remove(l->next);
  return op;
}

void ops_drop(struct list *l)
{
  list_each (struct disk_op, op, l, link) {
    free(op);
  }
  list_init(l);
}

/* ---- bytes ---- */

static void free_page(struct page *page)
{
  for (size_t i = 0; page != NULL && i < PAGE_SECTORS; i++) {
    free(page->sectors[i]);
  }
  free(page);
}

/* The stored sector, or NULL if it is all zeroes. */
static struct sector *find_sector(const struct sparse_bytes *bytes, uint64_t sector)
{
  uint64_t page = sector / PAGE_SECTORS;
  return page < bytes->page_count && bytes->pages[page] != NULL ? bytes->pages[page]->sectors[sector % PAGE_SECTORS] : NULL;
}

/* Returns a sector with memory for at least its first `len` bytes. */
static struct sector *need_sector(struct sparse_bytes *bytes, uint64_t sector, size_t len)
{
  size_t page = (size_t)(sector / PAGE_SECTORS);
  if (page >= bytes->page_count) {
    bytes->pages = memory_must(realloc(bytes->pages, (page + 1) * sizeof(struct page *)));
    memset(bytes->pages + bytes->page_count, 0, (page + 1 - bytes->page_count) * sizeof(struct page *));
    bytes->page_count = page + 1;
  }
  if (bytes->pages[page] == NULL) {
    bytes->pages[page] = memory_must(calloc(1, sizeof(struct page)));
  }
  struct sector **at = &bytes->pages[page]->sectors[sector % PAGE_SECTORS];
  size_t old = *at == NULL ? 0 : (*at)->len;
  if (*at == NULL || old < len) {
    *at = memory_must(realloc(*at, sizeof **at + len));
    memset((*at)->bytes + old, 0, len - old);
    (*at)->len = len;
  }
  return *at;
}

void sparse_bytes_zero(struct sparse_bytes *bytes, uint64_t size)
{
  for (size_t i = 0; i < bytes->page_count; i++) {
    free_page(bytes->pages[i]);
  }
  free(bytes->pages);
  *bytes = (struct sparse_bytes){.size = size};
}

void sparse_bytes_damage(struct sparse_bytes *bytes)
{
  for (size_t i = 0; i < bytes->page_count; i++) {
    for (size_t j = 0; bytes->pages[i] != NULL && j < PAGE_SECTORS; j++) {
      struct sector *sector = bytes->pages[i]->sectors[j];
      if (sector != NULL && sector->len > 0) {
        sector->bytes[0] ^= 0x10;
      }
    }
  }
}

/* Number of bytes from `offset` on, at most `left`, that lie in the same sector. */
static size_t within_sector(uint64_t offset, size_t left)
{
  size_t room = SIM_SECTOR_BYTES - (size_t)(offset % SIM_SECTOR_BYTES);
  return left < room ? left : room;
}

/* Reads bytes that lie within the file. */
static void read_bytes(const struct sparse_bytes *bytes, uint64_t offset, char *to, size_t len)
{
  assert(offset <= bytes->size && len <= bytes->size - offset);
  while (len > 0) {
    size_t n = within_sector(offset, len);
    size_t at = (size_t)(offset % SIM_SECTOR_BYTES);
    const struct sector *sector = find_sector(bytes, offset / SIM_SECTOR_BYTES);
    size_t there = sector == NULL || sector->len <= at ? 0 : sector->len - at;
    there = there < n ? there : n;
    if (there > 0) {
      memcpy(to, sector->bytes + at, there);
    }
    memset(to + there, 0, n - there);
    to += n;
    offset += n;
    len -= n;
  }
}

static void put_bytes(struct sparse_bytes *image, uint64_t offset, const char *bytes, size_t len)
{
  while (len > 0) {
    size_t n = within_sector(offset, len);
    size_t at = (size_t)(offset % SIM_SECTOR_BYTES);
    memcpy(need_sector(image, offset / SIM_SECTOR_BYTES, at + n)->bytes + at, bytes, n);
    bytes += n;
    offset += n;
    len -= n;
  }
}

static void put_zeroes(struct sparse_bytes *bytes, uint64_t offset, size_t len)
{
  while (len > 0) {
    size_t n = within_sector(offset, len);
    size_t at = (size_t)(offset % SIM_SECTOR_BYTES);
    struct sector *sector = find_sector(bytes, offset / SIM_SECTOR_BYTES);
    if (sector != NULL && sector->len > at) {
      memset(sector->bytes + at, 0, n < sector->len - at ? n : sector->len - at);
    }
    offset += n;
    len -= n;
  }
}

void sparse_bytes_put(struct sparse_bytes *bytes, const struct disk_op *write, size_t len)
{
  if (len == 0) {
    return;
  }
  size_t kept = len < write->kept ? len : write->kept;
  uint64_t end = write->offset + len;
  put_bytes(bytes, write->offset, write->bytes, kept);
  put_zeroes(bytes, write->offset + kept, len - kept);
  bytes->size = end > bytes->size ? end : bytes->size;
}

/* ---- files ---- */

void file_init(struct file *f, struct sim_disk *d, unsigned number)
{
  *f = (struct file){.disk = d, .number = number};
  list_init(&f->under_way);
  list_init(&f->unsynced);
}

void file_free(struct file *f)
{
  assert(list_is_empty(&f->under_way));
  file_empty(f);
  free(f);
}

void file_empty(struct file *f)
{
  ops_drop(&f->unsynced);
  file_allocate(f, 0);
}

void file_allocate(struct file *f, uint64_t size)
{
  assert(list_is_empty(&f->unsynced));
  sparse_bytes_zero(&f->durable, size);
  file_lose_cache(f);
}

void file_lose_cache(struct file *f)
{
  sparse_bytes_zero(&f->cache, 0);
  f->cache_diverged = false;
  f->size = f->durable.size;
}

void file_show(struct file *f, const struct disk_op *write)
{
  uint64_t end = write->offset + write->len;
  if (f->cache_diverged) {
    sparse_bytes_put(&f->cache, write, write->len);
  }
  f->size = write->len > 0 && end > f->size ? end : f->size;
}

void file_detach_cache(struct file *f)
{
  if (f->cache_diverged) {
    return;
  }
  f->cache.size = f->size;
  for (size_t i = 0; i < f->durable.page_count * PAGE_SECTORS; i++) {
    const struct sector *sector = find_sector(&f->durable, i);
    if (sector != NULL) {
      put_bytes(&f->cache, i * SIM_SECTOR_BYTES, sector->bytes, sector->len);
    }
  }
  list_each (struct disk_op, write, &f->unsynced, link) {
    sparse_bytes_put(&f->cache, write, write->len);
  }
  f->cache_diverged = true;
}

/* Copies the part of a write that overlaps the `len` bytes from `offset` on. */
static void lay_over(const struct disk_op *write, uint64_t offset, char *to, size_t len)
{
  uint64_t begin = write->offset > offset ? write->offset : offset;
  uint64_t end = write->offset + write->len < offset + len ? write->offset + write->len : offset + len;
  for (uint64_t at = begin; at < end; at++) {
    uint64_t i = at - write->offset;
    to[at - offset] = (char)(i < write->kept ? write->bytes[i] : 0);
  }
}

void file_read(const struct file *f, uint64_t offset, void *to, size_t len)
{
  assert(offset <= f->size && len <= f->size - offset);
  if (f->cache_diverged) {
    read_bytes(&f->cache, offset, to, len);
    return;
  }
  uint64_t left = f->durable.size > offset ? f->durable.size - offset : 0;
  size_t there = left < len ? (size_t)left : len;
  if (there > 0) {
    read_bytes(&f->durable, offset, to, there);
  }
  memset((char *)to + there, 0, len - there);
  list_each (struct disk_op, write, &f->unsynced, link) {
    lay_over(write, offset, to, len);
  }
}

bool file_has_durably(const struct file *f, uint64_t offset, struct slice bytes)
{
  if (offset + bytes.len > f->durable.size) {
    return false;
  }
  char *found = memory_must(malloc(bytes.len + 1));
  read_bytes(&f->durable, offset, found, bytes.len);
  bool equal = slice_equal(slice_of(found, bytes.len), bytes);
  free(found);
  return equal;
}

/* ---- crashes ---- */

struct crash_outcome crash_outcome_draw(uint64_t key)
{
  return (struct crash_outcome){
      .key = key,
      .kept_percent = random_below(mix_pair(key, UINT64_MAX), 101),
      .torn_percent = random_below(mix_pair(key, UINT64_MAX - 1), 101),
  };
}

uint64_t crash_outcome_surviving(const struct crash_outcome *outcome, const struct disk_op *op)
{
  uint64_t key = mix_pair(outcome->key, op->number);
  uint64_t begin = op->kind == DISK_OP_ALLOCATE ? 0 : op->offset;
  uint64_t len = op->kind == DISK_OP_ALLOCATE ? op->size : op->len;
  if (random_below(mix_pair(key, 1), 100) < outcome->kept_percent) {
    return len;
  }
  uint64_t first = begin / SIM_SECTOR_BYTES + 1;
  uint64_t behind = (begin + len + SIM_SECTOR_BYTES - 1) / SIM_SECTOR_BYTES;
  if (behind <= first || random_below(mix_pair(key, 2), 100) >= outcome->torn_percent) {
    return 0;
  }
  uint64_t boundary = first + random_below(mix_pair(key, 3), behind - first);
  return boundary * SIM_SECTOR_BYTES - begin;
}
