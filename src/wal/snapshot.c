/* Snapshot files. They are written in pieces between flushes, so that a large snapshot does not delay votes and entries.
 * A snapshot takes effect with its record in the log, after its file is durable: a crash before that leaves the previous snapshot in
 * use. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/memory.h"
#include "wal/internal.h"

enum {
  PIECE_BYTES = 1 << 20 /* bytes per write: a flush waits for one piece at most */
};

void wal_snapshot_free(struct wal_snapshot *snapshot)
{
  if (snapshot != NULL) {
    buf_free(&snapshot->head);
    buf_free(&snapshot->data);
    free(snapshot);
  }
}

/* Drops the group's pending snapshot and its file. */
static void drop_waiting(struct wal *w, struct wal_group *g)
{
  struct wal_snapshot *snapshot = g->pending_snapshot;
  if (snapshot == NULL) {
    return;
  }
  g->pending_snapshot = NULL;
  w->snapshots_open -= snapshot->state != WAL_SNAPSHOT_DURABLE;
  if (w->active_snapshot == snapshot) {
    w->snapshot_orphaned = true; /* the current operation still uses its memory */
    return;
  }
  if (snapshot->file != 0) {
    wal_remove_file(w, snapshot->file, true);
  }
  wal_snapshot_free(snapshot);
}

void wal_snapshot_save(struct wal *w, unsigned group, uint64_t index, uint64_t term, struct slice meta, struct buf *data)
{
  struct wal_group *g = wal_group_at(w, group);
  assert(g != NULL && index > 0);
  drop_waiting(w, g);
  struct wal_snapshot *snapshot = memory_zeroed(1, sizeof *snapshot);
  snapshot->index = index;
  snapshot->term = term;
  snapshot->data = *data;
  *data = (struct buf){0};
  char *head = buf_reserve(&snapshot->head, WAL_SNAPSHOT_BYTES + meta.len);
  memset(head, 0, WAL_SNAPSHOT_BYTES); /* header: filled in when the file exists, since its number may change until then */
  snapshot->head.len = WAL_SNAPSHOT_BYTES;
  buf_append_slice(&snapshot->head, meta);
  snapshot->group = g;
  snapshot->file = w->in_memory ? 0 : w->next_file++;
  snapshot->state = w->in_memory ? WAL_SNAPSHOT_DURABLE : WAL_SNAPSHOT_NEW;
  w->snapshots_open += !w->in_memory;
  g->pending_snapshot = snapshot;
}

static const struct wal_snapshot *find(const struct wal *w, unsigned group, uint64_t index)
{
  const struct wal_group *g = wal_group_at(w, group);
  assert(g != NULL);
  if (g->pending_snapshot != NULL && g->pending_snapshot->index == index) {
    return g->pending_snapshot;
  }
  return g->snapshot != NULL && g->snapshot->index == index ? g->snapshot : NULL;
}

bool wal_snapshot_durable(const struct wal *w, unsigned group, uint64_t index)
{
  const struct wal_snapshot *snapshot = find(w, group, index);
  return snapshot != NULL && snapshot->state == WAL_SNAPSHOT_DURABLE;
}

bool wal_snapshot_get(const struct wal *w, unsigned group, uint64_t index, struct slice *meta, struct slice *data)
{
  const struct wal_snapshot *snapshot = find(w, group, index);
  if (snapshot == NULL) {
    return false;
  }
  *meta = slice_of(snapshot->head.data + WAL_SNAPSHOT_BYTES, snapshot->head.len - WAL_SNAPSHOT_BYTES);
  *data = buf_slice(&snapshot->data);
  return true;
}

void wal_snapshot_activate(struct wal *w, struct wal_group *g)
{
  assert(g->pending_snapshot->state == WAL_SNAPSHOT_DURABLE);
  if (g->snapshot != NULL && g->snapshot->file != 0) {
    wal_files_add(&w->obsolete, g->snapshot->file);
  }
  if (g->snapshot != NULL) {
    wal_pool_retire(&w->pool, g->snapshot->data.data, g->snapshot->data.cap);
    g->snapshot->data = (struct buf){0};
  }
  wal_snapshot_free(g->snapshot);
  g->snapshot = g->pending_snapshot;
  g->pending_snapshot = NULL;
}

bool wal_snapshot_needs_space(const struct wal *w, unsigned group)
{
  const struct wal_group *g = wal_group_at(w, group);
  assert(g != NULL);
  return g->pending_snapshot != NULL && g->pending_snapshot->space != WAL_SPACE_FOUND;
}

void wal_snapshot_retry(struct wal *w)
{
  for (size_t i = 0; w->snapshots_open > 0 && i < w->group_count; i++) {
    struct wal_snapshot *snapshot = w->groups[i]->pending_snapshot;
    if (snapshot != NULL && snapshot->space == WAL_SPACE_NONE) {
      snapshot->space = WAL_SPACE_SOUGHT;
    }
  }
}

/* ---- the file ---- */

static uint64_t snapshot_bytes(const struct wal_snapshot *snapshot)
{
  return (uint64_t)snapshot->head.len + snapshot->data.len;
}

/* Whether the data is too large to checksum at once: 100 MB would block the event loop for 12 ms. The checksum is then computed piece by
 * piece while writing, and the header, which contains it, is written again at the end. */
static bool is_large(const struct wal_snapshot *snapshot)
{
  return snapshot->data.len > PIECE_BYTES;
}

static void write_header(const struct wal *w, struct wal_snapshot *snapshot)
{
  size_t meta_len = snapshot->head.len - WAL_SNAPSHOT_BYTES;
  struct wal_snapshot_header header = {
      .node = w->config.node,
      .file = snapshot->file,
      .index = snapshot->index,
      .term = snapshot->term,
      .meta_len = meta_len,
      .data_len = snapshot->data.len,
      .meta_crc = crc32c_extend(0, snapshot->head.data + WAL_SNAPSHOT_BYTES, meta_len),
      .data_crc = snapshot->data_crc,
      .name = snapshot->group->name,
  };
  wal_snapshot_encode(snapshot->head.data, &header);
}

/* The bytes to write or verify at an offset: the header with the metadata, or a piece of the data. After the data, the header again. */
static void piece(const struct wal_snapshot *snapshot, uint64_t offset, struct wal_op *out)
{
  if (offset == 0 || offset == snapshot_bytes(snapshot)) {
    out->bytes = buf_slice(&snapshot->head);
    return;
  }
  out->offset = offset;
  size_t at = (size_t)(offset - snapshot->head.len);
  size_t left = snapshot->data.len - at;
  out->bytes = slice_of(snapshot->data.data + at, left < PIECE_BYTES ? left : PIECE_BYTES);
}

/* The next snapshot to work on. One for which the preallocated segment was just deleted comes first, before others use the space. */
static struct wal_snapshot *next_open(const struct wal *w)
{
  struct wal_snapshot *next = NULL;
  for (size_t i = 0; w->snapshots_open > 0 && i < w->group_count; i++) {
    struct wal_snapshot *snapshot = w->groups[i]->pending_snapshot;
    if (snapshot != NULL && snapshot->state != WAL_SNAPSHOT_DURABLE && snapshot->space != WAL_SPACE_NONE) {
      if (snapshot->got_preallocated_space && snapshot->state == WAL_SNAPSHOT_NEW && snapshot->space == WAL_SPACE_FOUND) {
        return snapshot;
      }
      next = next != NULL ? next : snapshot;
    }
  }
  return next;
}

bool wal_snapshot_next(struct wal *w, struct wal_op *out)
{
  struct wal_snapshot *snapshot = next_open(w);
  if (snapshot == NULL) {
    return false;
  }
  w->active_snapshot = snapshot;
  out->file = snapshot->file;
  switch (snapshot->state) {
  case WAL_SNAPSHOT_NEW:
    w->activity = WAL_SNAPSHOT_ALLOCATING;
    out->kind = WAL_ALLOCATE;
    out->size = snapshot_bytes(snapshot);
    break;
  case WAL_SNAPSHOT_WRITING:
    w->activity = WAL_SNAPSHOT_SAVING;
    out->kind = WAL_WRITE;
    piece(snapshot, snapshot->written, out);
    break;
  case WAL_SNAPSHOT_SYNCED:
    w->activity = WAL_SNAPSHOT_CHECKING;
    out->kind = WAL_VERIFY;
    piece(snapshot, snapshot->checked, out);
    break;
  default:
    assert(snapshot->state == WAL_SNAPSHOT_WRITTEN);
    w->activity = WAL_SNAPSHOT_SYNCING;
    out->kind = WAL_SYNC;
    break;
  }
  return true;
}

/* Advances after a write. Returns whether the file is complete. */
static bool is_written(struct wal *w, struct wal_snapshot *snapshot)
{
  struct wal_op op = {0};
  piece(snapshot, snapshot->written, &op);
  w->stats.bytes += op.bytes.len;
  if (snapshot->written == snapshot_bytes(snapshot)) {
    return true; /* the header was written again */
  }
  if (snapshot->written > 0 && is_large(snapshot)) {
    snapshot->data_crc = crc32c_extend(snapshot->data_crc, op.bytes.ptr, op.bytes.len);
  }
  snapshot->written += op.bytes.len;
  if (snapshot->written < snapshot_bytes(snapshot) || !is_large(snapshot)) {
    return snapshot->written == snapshot_bytes(snapshot);
  }
  write_header(w, snapshot);
  return false;
}

/* Advances after a piece was verified. Returns whether it was the last one. */
static bool is_checked(struct wal_snapshot *snapshot)
{
  struct wal_op op = {0};
  piece(snapshot, snapshot->checked, &op);
  snapshot->checked += op.bytes.len;
  return snapshot->checked == snapshot_bytes(snapshot);
}

static void advance(struct wal *w, struct wal_snapshot *snapshot, enum wal_activity done)
{
  if (done == WAL_SNAPSHOT_ALLOCATING) {
    snapshot->space = WAL_SPACE_FOUND;
    snapshot->data_crc = is_large(snapshot) ? 0 : crc32c_extend(0, snapshot->data.data, snapshot->data.len);
    write_header(w, snapshot);
    snapshot->state = WAL_SNAPSHOT_WRITING;
    return;
  }
  if (done == WAL_SNAPSHOT_SAVING) {
    if (!is_written(w, snapshot)) {
      return;
    }
    snapshot->state = WAL_SNAPSHOT_WRITTEN;
    if (w->config.sync) {
      return;
    }
  }
  w->stats.syncs += done == WAL_SNAPSHOT_SYNCING;
  if (w->config.checks && (done != WAL_SNAPSHOT_CHECKING || !is_checked(snapshot))) {
    snapshot->state = WAL_SNAPSHOT_SYNCED;
    return;
  }
  snapshot->state = WAL_SNAPSHOT_DURABLE;
  w->snapshots_open -= !w->snapshot_orphaned;
}

/* Deletes the preallocated segment to make space for a snapshot: the snapshot in turn lets older segments be removed. Not if the open
 * segment is in its last quarter, which is reserved for terms, votes and snapshot records. Only once per snapshot, since it may be too
 * large all the same. */
static bool release_preallocated(struct wal *w, struct wal_snapshot *snapshot)
{
  const struct wal_segment *s = w->open ? &w->segments[w->segment_count - 1] : NULL;
  if (snapshot->got_preallocated_space || w->preallocated_file == 0 || s == NULL) {
    return false;
  }
  uint64_t end = s->end + wal_flush_size(w);
  if (end > s->size - s->size / 4) {
    return false;
  }
  if (end > s->size / 2) {
    w->space = WAL_SPACE_SOUGHT; /* the log counts as full from here on: otherwise entries would use up the reserve */
  }
  snapshot->got_preallocated_space = true;
  w->snapshot_turn = true; /* before the next flush, which would allocate the segment again */
  wal_remove_file(w, w->preallocated_file, true);
  w->preallocated_file = 0;
  return true;
}

void wal_snapshot_done(struct wal *w, int error)
{
  struct wal_snapshot *snapshot = w->active_snapshot;
  enum wal_activity done = w->activity;
  w->active_snapshot = NULL;
  if (error == ERROR_DISK_FULL && done == WAL_SNAPSHOT_ALLOCATING) {
    wal_remove_file(w, snapshot->file, false);
    snapshot->file = w->next_file++; /* file numbers are never reused */
    snapshot->space = release_preallocated(w, snapshot) ? WAL_SPACE_FOUND : WAL_SPACE_NONE;
  } else if (error != 0) {
    wal_poison(w, error);
  } else {
    advance(w, snapshot, done);
  }
  if (w->snapshot_orphaned) {
    w->snapshot_orphaned = false;
    wal_remove_file(w, snapshot->file, true);
    wal_snapshot_free(snapshot);
  }
}
