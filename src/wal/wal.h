/* A durable log for all Raft groups of a node: entries, term and vote, truncations and snapshots.
 *
 * All groups share one stream of records in preallocated segment files. One stream has one order, and one sync serves all groups. A
 * snapshot is a file of its own; a record in the log puts it into effect. docs/disk-format.md describes the bytes.
 *
 * The module does no I/O. wal_next() returns the next disk operation; the caller carries it out and reports its result with wal_done().
 * There is at most one operation at a time. Everything appended meanwhile becomes the next flush: group commit without timers. Each
 * flush starts on a new block and never rewrites one that may be durable, so a torn write can only damage itself.
 *
 * After any failed write or sync the log accepts nothing more: wal_error() returns the error, and the node must stop, since nobody knows
 * which of the earlier writes are durable. A full disk is noticed earlier, when the next segment is allocated. wal_full() is true then,
 * and the caller should append no more entries; a reserve in the current segment remains for terms, votes, truncations and snapshots.
 *
 * All entries of the log are kept in memory, too. */
#ifndef VORTEX_WAL_WAL_H
#define VORTEX_WAL_WAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

#define WAL_GROUPS_MAX      1024
#define WAL_NAME_MAX_BYTES  255
#define WAL_ENTRY_MAX_BYTES (16u << 20)

struct wal_config {
  uint64_t node;        /* id of the node: recovery refuses the log of another one */
  uint64_t salt;        /* random. Part of all checksums, so that old bytes in a reused block are never taken for records. */
  size_t segment_bytes; /* 0 = 64 MiB; a multiple of block_bytes, at least 16 blocks. A larger entry gets a larger segment. */
  size_t block_bytes;   /* 0 = 4,096; a power of two, 512 to 1 MiB */
  bool sync;            /* false: a completed write counts as durable; the page cache outlives the process, but not the machine */
  bool checks;          /* read each snapshot back before it replaces the previous one */
};

struct wal;

/* Copies config. Without a disk (wal_set_volatile(), or wal_next() is never called), everything stays in memory. Returns owned. Aborts
 * when out of memory. */
struct wal *wal_new(const struct wal_config *config);
void wal_free(struct wal *w);

/* Makes every append durable at once, without a disk: wal_next() returns false. Before the first append. */
void wal_set_volatile(struct wal *w);

/* ---- recovery ---- */

/* Reads files during recovery. Everything it returns counts as durable, so unsynced files must be synced first if only the process had
 * ended. `next` returns files in ascending order. */
struct wal_reader {
  void *self;
  unsigned (*next)(void *self, unsigned file); /* next higher file number; 0 = none */
  uint64_t (*size)(void *self, unsigned file);

  /* 0; ERROR_CORRUPT: the device has lost the data; ERROR_IO: any other failure, after which the data may still exist. */
  int (*read)(void *self, unsigned file, uint64_t offset, void *to, size_t len);
};

/* Recovers a new log from a disk; an empty disk gives an empty log. Nothing is written before wal_next() is called. A torn write at the
 * end is dropped. *report receives a line of text for this and everything else unusual.
 *
 * ERROR_CORRUPT: durable data is damaged or missing; *report names file, offset, group, index and term. ERROR_IO. ERROR_MALFORMED: the
 * log of another node or an unknown version. After an error the log is unusable. */
int wal_recover(struct wal *w, const struct wal_reader *reader, struct buf *report);

/* Replaces a damaged log by this new one, as soon as its first flush is durable. The damaged files are kept, also over restarts, until
 * wal_discard_replaced(): if other members cannot restore the data, a person can still read them. Before the first append. */
void wal_replace(struct wal *w, const struct wal_reader *reader);
void wal_discard_replaced(struct wal *w);

/* ---- groups ---- */

/* Number of a group, from 1; a new name gets the next number. 0: there are WAL_GROUPS_MAX groups, or the name is empty or too long. */
unsigned wal_group(struct wal *w, struct slice name);

/* Name of a group, borrowed; empty if there is none with this number. */
struct slice wal_group_name(const struct wal *w, unsigned group);

struct wal_group_state {
  uint64_t term;
  uint64_t vote;
  uint64_t first;           /* index of the first entry; last + 1 if there is none */
  uint64_t last;            /* index of the last entry; snapshot_index if there is none */
  uint64_t first_prev_term; /* term of entry first - 1; 0 = unknown */
  uint64_t snapshot_index;  /* current snapshot; 0 = none */
  uint64_t snapshot_term;
  struct slice snapshot_meta; /* borrowed until the group's next snapshot replaces it */
  struct slice snapshot_data;
  uint64_t appended; /* the group's newest sequence */
  uint64_t durable;  /* the group's newest durable sequence */
  size_t bytes;      /* bytes of the entries */
};
void wal_state(const struct wal *w, unsigned group, struct wal_group_state *out);

struct wal_entry {
  uint64_t term;
  uint8_t type;
  struct slice bytes;
};

/* Gets an entry. False: the log does not have it. Borrowed until the group's next append or compaction. */
bool wal_entry(const struct wal *w, unsigned group, uint64_t index, struct wal_entry *out);

/* ---- appending ---- */

/* One append. Its parts take effect in this order. */
struct wal_batch {
  uint64_t sequence;      /* greater than the group's last one */
  uint64_t truncate_from; /* 0 = nothing */
  bool hard;
  uint64_t term;
  uint64_t vote;

  /* The last snapshot of wal_snapshot_save(), which must be durable, becomes the beginning of the log. Entries before first_kept are
   * deleted; with `reset`, all of them. With the index of the current snapshot, only more entries are deleted. first_kept <=
   * snapshot_index + 1. */
  bool snapshot;
  bool reset;
  uint64_t snapshot_index;
  uint64_t first_kept;

  uint64_t first; /* index of the first new entry: last + 1 after the parts above */
  size_t count;
  const struct wal_entry *entries; /* copied */
};

/* Appends to the log in memory at once, and to the next flush. Cannot fail: the caller ensures that indices and sizes are valid. */
void wal_append(struct wal *w, unsigned group, const struct wal_batch *batch);

/* Begins to store a snapshot: its file is written in pieces, between flushes, and synced. It replaces an earlier one that is not in
 * effect yet. index > 0. Copies meta; takes the memory of data, which is empty afterwards. */
void wal_snapshot_save(struct wal *w, unsigned group, uint64_t index, uint64_t term, struct slice meta, struct buf *data);

/* Whether the snapshot with this index is durable, so that an append may put it into effect. */
bool wal_snapshot_durable(const struct wal *w, unsigned group, uint64_t index);

/* Gets the current or pending snapshot with this index. False: there is none. Borrowed until another one replaces it. */
bool wal_snapshot_get(const struct wal *w, unsigned group, uint64_t index, struct slice *meta, struct slice *data);

/* ---- the disk ---- */

enum wal_op_kind {
  WAL_ALLOCATE, /* creates a file of `size` zeroes, durably; ERROR_DISK_FULL does not fail the log */
  WAL_WRITE,
  WAL_SYNC,   /* makes all writes to the file durable */
  WAL_REMOVE, /* removes the file, which may not exist */
  WAL_VERIFY, /* reads back from the device and compares: ERROR_CORRUPT if it differs from `bytes` */
};

struct wal_op {
  enum wal_op_kind kind;
  unsigned file; /* number from 1; WAL_ALLOCATE never reuses one */
  uint64_t offset;
  struct slice bytes; /* WRITE and VERIFY: borrowed until wal_done() */
  uint64_t size;
};

/* Gets the next operation. False: there is none, or one is in progress. */
bool wal_next(struct wal *w, struct wal_op *out);

/* Reports the result of the operation from wal_next(). */
void wal_done(struct wal *w, int error);

/* Whether the next segment could not be allocated. The log tries again after wal_retry(), and after it has removed a file. Until then at
 * least a quarter of a segment remains; when that is used up, the log fails with ERROR_DISK_FULL. Without any segment, as at the first
 * start, it waits instead. */
bool wal_full(const struct wal *w);

/* Whether the log is full and half of that reserve is used: the node should start no more elections, since each term needs space. */
bool wal_reserve_low(const struct wal *w);

/* Whether the disk lacks space for the group's snapshot. It is tried again like a segment; meanwhile the log works and grows. */
bool wal_snapshot_needs_space(const struct wal *w, unsigned group);

void wal_retry(struct wal *w);

/* Whether no later record confirms that the last flush was durable. If that flush is damaged later, it looks like a torn write and would
 * be dropped. wal_append_marker() writes an empty flush after it as a confirmation; meant for an idle log. */
bool wal_needs_marker(const struct wal *w);
void wal_append_marker(struct wal *w);

/* The error after which the log stopped; 0 = none. */
int wal_error(const struct wal *w);

/* Returns a piece of the memory of dropped entries and snapshots to the system. Call it often: a gigabyte at once would block the caller.
 */
void wal_release_memory(struct wal *w);

/* ---- statistics ---- */

struct wal_stats {
  uint64_t bytes;
  uint64_t records;
  uint64_t flushes;
  uint64_t syncs;
  uint64_t segments; /* current number of segment files */
};
const struct wal_stats *wal_stats(const struct wal *w);

#endif
