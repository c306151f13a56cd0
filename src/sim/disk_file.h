/* A file of a simulated disk: its durable bytes, its page cache, and the writes between the two. Private to sim. */
#ifndef VORTEX_SIM_DISK_FILE_H
#define VORTEX_SIM_DISK_FILE_H

#include "base/list.h"
#include "sim/disk.h"

#define PAGE_SECTORS 128

/* The first bytes of a sector; the rest are zeroes. */
struct sector {
  size_t len;
  char bytes[];
};

struct page {
  struct sector *sectors[PAGE_SECTORS]; /* NULL = zeroes */
};

/* The bytes of a file. Zeroes take no memory: most of a log segment is padding or not written yet. */
struct sparse_bytes {
  struct page **pages; /* NULL = zeroes, as are all bytes behind the pages */
  size_t page_count;
  uint64_t size;
};

enum disk_op_kind {
  DISK_OP_ALLOCATE,
  DISK_OP_WRITE,
  DISK_OP_SYNC,
  DISK_OP_CHECK,
  DISK_OP_REMOVE,
};

/* An operation in progress. A completed write stays in the file's list of unsynced writes. */
struct disk_op {
  struct list link;
  struct file *file;
  struct sim_event *event; /* NULL once completed */
  enum disk_op_kind kind;
  uint64_t number; /* counts operations of this disk, from 1 */
  node_disk_fn done;
  void *arg;
  int error;        /* result of a completed operation */
  uint64_t covered; /* for a sync: it includes writes up to this number */
  uint64_t size;    /* size of an allocation */
  uint64_t offset;
  const char *lent; /* the caller's bytes, which must not change until completion */
  size_t len;
  size_t kept; /* number of stored bytes; the rest are zeroes */
  char bytes[];
};

/* A file exists if its size is above 0. Normally the page cache is the durable bytes with the unsynced writes on top, and needs no bytes
 * of its own. After a failed sync the two diverge: reads still see its writes, but they never become durable. */
struct file {
  struct list link;
  struct sim_disk *disk;
  unsigned number;
  uint64_t free_ns;    /* completion time of its last operation */
  uint64_t last_write; /* number of the last completed write */
  uint64_t size;       /* size in the page cache */
  struct sparse_bytes durable;
  struct sparse_bytes cache; /* the page cache, if it has diverged */
  bool cache_diverged;
  struct list under_way;
  struct list unsynced;
};

struct disk_op *ops_take(struct list *l); /* NULL = empty */
void ops_drop(struct list *l);            /* frees them */

void sparse_bytes_zero(struct sparse_bytes *bytes, uint64_t size); /* makes all `size` bytes zero */
void sparse_bytes_damage(struct sparse_bytes *bytes);              /* one wrong bit at the beginning of each written sector */

/* Stores the first `len` bytes of a write; a gap before them reads as zeroes. Takes memory in proportion to the end of the write. */
void sparse_bytes_put(struct sparse_bytes *bytes, const struct disk_op *write, size_t len);

void file_init(struct file *f, struct sim_disk *d, unsigned number);
void file_free(struct file *f); /* frees its memory, too; no operation may be in progress */
void file_empty(struct file *f);
void file_allocate(struct file *f, uint64_t size); /* zeroes, all of them durable */

/* Resets the page cache to the durable bytes and drops all unsynced writes. */
void file_lose_cache(struct file *f);

/* Adds a write to the page cache. The caller then makes it unsynced or durable. */
void file_show(struct file *f, const struct disk_op *write);

/* Gives the page cache bytes of its own, because some of its writes will never become durable. */
void file_detach_cache(struct file *f);

/* Whether the durable bytes at this offset are these. */
bool file_has_durably(const struct file *f, uint64_t offset, struct slice bytes);

/* Reads from the page cache; the range must lie within the file. */
void file_read(const struct file *f, uint64_t offset, void *to, size_t len);

/* Decides which operations survive a crash or a failed sync: one key, the probability that one survives completely, and otherwise how it
 * fails. "All survive", "all are torn" and "all are lost" are as likely as a mixture. */
struct crash_outcome {
  uint64_t key;
  uint64_t kept_percent;
  uint64_t torn_percent;
};

struct crash_outcome crash_outcome_draw(uint64_t key);

/* Number of bytes of a write or allocation that reach the disk: all, none, or up to a sector boundary. */
uint64_t crash_outcome_surviving(const struct crash_outcome *outcome, const struct disk_op *op);

#endif
