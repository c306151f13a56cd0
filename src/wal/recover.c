/* Recovery: rebuilds the log in memory from its files and decides whether durable data is missing.
 * A torn write at the end is normal after a crash and is dropped. Damage to anything that was durable is an error: starting without it
 * could lose acknowledged entries, or lead to a second vote in a term. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/huge_pages.h"
#include "base/memory.h"
#include "wal/recovery.h"
#include "wal/replay.h"

/* ---- segments ---- */

/* Handles an incomplete flush at the end of the segment. 0: it was never durable, and the log ends before it. */
static int end_of_log(struct wal_recovery *r, struct wal_window *v, const struct wal_segment *s, const struct wal_damage *damage)
{
  bool proof = r->end != 0;
  bool zero = false;
  if (!proof) {
    int error = wal_scan_was_durable(v, s, s->flush + 1, s->end, &proof, &zero);
    if (error != 0) {
      return error;
    }
  }
  if (proof) {
    return wal_report_damage(r, v, s, s->end, damage, "is damaged");
  }
  r->w->open = r->w->open && zero;
  if (v->lost > 0) {
    r->w->open = false; /* their content is unknown, so the log continues in a new segment */
    wal_report_say(r, "segment %u: unreadable blocks after offset %" PRIu64 ", beyond the last durable flush", s->file, s->end);
  }
  if (!zero) {
    buf_printf(r->report, "segment %u: flush %" PRIu32 " at offset %" PRIu64 " was never durable: dropped", s->file, s->flush + 1, s->end);
    if (damage->named || damage->follows) {
      buf_append_str(r->report, "; it had ");
      wal_report_record(r, damage->named ? &damage->record : &damage->before);
    }
    wal_report_say(r, "%s", "");
  }
  return 0;
}

struct carrying {
  struct wal_replay replay;
  const struct wal_visitor *visitor;
  const struct wal_damage *where; /* position of the current record */
};

static bool carry_out(void *arg, const struct wal_record *record, struct slice body)
{
  struct carrying *c = arg;
  if (!wal_replay_record(&c->replay, record, body)) {
    return false;
  }
  if (c->visitor != NULL) {
    const struct wal_group *g = wal_group_at(c->replay.w, record->group);
    struct wal_visited_record sight = {c->replay.file, c->where->at, g->name, record, body};
    c->visitor->record(c->visitor->self, &sight);
  }
  return true;
}

/* Replays the flush at s->end. *more: whether there was one. */
static int replay_flush(struct wal_recovery *r, struct wal_window *v, struct wal_segment *s, bool oldest, bool *more)
{
  uint64_t at = s->end;
  struct wal_damage damage;
  int error = wal_scan_check(v, s, s->flush + 1, &at, &damage);
  if (error == ERROR_CORRUPT) {
    *more = false;
    return end_of_log(r, v, s, &damage);
  }
  struct carrying c = {
      .replay = {.w = r->w, .file = s->file, .checkpoint = s->flush == 0, .oldest = oldest},
      .visitor = r->visitor,
      .where = &damage,
  };
  if (error == 0) {
    error = wal_scan_replay(v, s, s->end, carry_out, &c, &damage);
  }
  if (error == 0 && c.replay.checkpoint && c.replay.groups < r->w->group_count) {
    error = ERROR_CORRUPT; /* the checkpoint lacks a group */
  }
  if (error == ERROR_CORRUPT) {
    return wal_report_damage(r, v, s, s->end, &damage, "does not fit what is before it");
  }
  s->end = at;
  s->flush++;
  return error;
}

/* Replays a segment. r->end: where it must end; 0 = unknown, as for the newest one. */
static int replay_segment(struct wal_recovery *r, const struct wal_found *f, bool oldest)
{
  struct wal_segment s = {
      .file = f->file,
      .ordinal = f->header.ordinal,
      .size = f->header.size,
      .end = 2 * (uint64_t)f->header.block_bytes,
      .block_bytes = f->header.block_bytes,
      .seed = wal_header_seed(f->header.salt),
  };
  uint64_t size = f->size < f->header.size ? f->size : f->header.size;
  if (r->end > size || (r->end != 0 && r->end <= s.end)) {
    return wal_report_corruption(r, "segment %u has %" PRIu64 " bytes, and had flushes up to %" PRIu64 " that were durable", f->file, size,
                                 r->end);
  }
  struct wal_window v;
  wal_window_open(&v, &r->reader, f->file, r->end != 0 ? r->end : size);
  r->w->open = r->end == 0 && size == f->header.size && !f->copied;
  int error = 0;
  bool more = true;
  while (error == 0 && more && s.end < v.size) {
    error = replay_flush(r, &v, &s, oldest, &more);
  }
  wal_window_free(&v);
  wal_segment_add(r->w, &s);
  return error;
}

static int replay_chain(struct wal_recovery *r)
{
  uint64_t newest_end = r->end;
  for (size_t i = r->chain_count; i-- > 0;) {
    r->end = i > 0 ? r->chain[i - 1]->header.previous_end : newest_end;
    int error = replay_segment(r, r->chain[i], i + 1 == r->chain_count);
    if (error != 0) {
      return error;
    }
  }
  for (size_t i = 0; i < r->w->group_count; i++) {
    const struct wal_group *g = r->w->groups[i];
    if (g->first < g->ring.start) {
      return wal_report_corruption(r, "entries %" PRIu64 " to %" PRIu64 " of group \"%.*s\" are missing: they are in none of the segments",
                                   g->first, g->ring.start - 1, (int)g->name.len, g->name.ptr);
    }
  }
  return 0;
}

/* ---- snapshots ---- */

static int report_snapshot(struct wal_recovery *r, const struct wal_group *g, const char *what)
{
  return wal_report_corruption(r, "snapshot file %u: %s; it is the snapshot of group \"%.*s\" at index %" PRIu64 " (term %" PRIu64 ")",
                               g->snapshot->file, what, (int)g->name.len, g->name.ptr, g->snapshot->index, g->snapshot->term);
}

static int read_range(const struct wal_recovery *r, unsigned file, uint64_t at, struct buf *out, size_t len)
{
  huge_pages_reserve(out, len);
  if (len > 0 && r->reader.read(r->reader.self, file, at, buf_reserve(out, len), len) != 0) {
    return ERROR_IO;
  }
  out->len += len;
  return 0;
}

static int load_snapshot(struct wal_recovery *r, const struct wal_group *g)
{
  struct wal_snapshot *snapshot = g->snapshot;
  struct wal_found *f = wal_find_file(r, snapshot->file);
  if (f == NULL) {
    return report_snapshot(r, g, "missing");
  }
  if (f->kind != WAL_FOUND_SNAPSHOT) {
    return report_snapshot(r, g, "its header is damaged");
  }
  f->used = true;
  int error = read_range(r, f->file, 0, &snapshot->head, WAL_SNAPSHOT_BYTES);
  if (error != 0) {
    return error;
  }
  struct wal_snapshot_header h;
  if (!wal_snapshot_decode(snapshot->head.data, &h) || h.index != snapshot->index || h.term != snapshot->term ||
      !slice_equal(h.name, g->name)) {
    return report_snapshot(r, g, "it is another one");
  }
  uint64_t room = f->size - WAL_SNAPSHOT_BYTES;
  if (h.meta_len > room || h.data_len > room - h.meta_len) {
    return report_snapshot(r, g, "it is cut short");
  }
  error = read_range(r, f->file, WAL_SNAPSHOT_BYTES, &snapshot->head, (size_t)h.meta_len);
  if (error == 0) {
    error = read_range(r, f->file, WAL_SNAPSHOT_BYTES + h.meta_len, &snapshot->data, (size_t)h.data_len);
  }
  if (error != 0) {
    return error;
  }
  if (crc32c_extend(0, snapshot->head.data + WAL_SNAPSHOT_BYTES, (size_t)h.meta_len) != h.meta_crc ||
      crc32c_extend(0, snapshot->data.data, (size_t)h.data_len) != h.data_crc) {
    return report_snapshot(r, g, "its content is damaged");
  }
  return 0;
}

static int load_snapshots(struct wal_recovery *r)
{
  for (size_t i = 0; i < r->w->group_count; i++) {
    const struct wal_group *g = r->w->groups[i];
    int error = g->snapshot != NULL ? load_snapshot(r, g) : 0;
    if (error != 0) {
      return error;
    }
  }
  return 0;
}

/* ---- the rest ---- */

/* Removes files that do not belong to the log, before anything is written. Those of a replaced log are kept for wal_discard_replaced(). */
static int remove_rest(struct wal_recovery *r)
{
  for (size_t i = 0; i < r->count; i++) {
    const struct wal_found *f = &r->files[i];
    if (f->used) {
      continue;
    }
    if (f->file < r->w->replaced_before) {
      wal_report_say(r, "file %u belongs to the damaged log that was replaced", f->file);
      wal_files_add(&r->w->replaced, f->file);
      continue;
    }
    if (f->kind == WAL_FOUND_DAMAGED) {
      return wal_report_corruption(r, "file %u is damaged: neither a segment nor a snapshot", f->file);
    }
    if (f->kind == WAL_FOUND_SNAPSHOT) {
      wal_report_say(r, "snapshot file %u was never marked: removed", f->file);
    }
    wal_remove_file(r->w, f->file, false);
  }
  return 0;
}

/* ---- reading ---- */

static unsigned next_file(void *self, unsigned file)
{
  const struct wal_recovery *r = self;
  return r->disk->next(r->disk->self, file);
}

static uint64_t file_size(void *self, unsigned file)
{
  const struct wal_recovery *r = self;
  return r->disk->size(r->disk->self, file);
}

static int read_file(void *self, unsigned file, uint64_t offset, void *to, size_t len)
{
  struct wal_recovery *r = self;
  int error = r->disk->read(r->disk->self, file, offset, to, len);
  if (error == ERROR_CORRUPT) {
    error = r->disk->read(r->disk->self, file, offset, to, len); /* a second attempt succeeds on some devices */
  }
  if (error != 0) {
    r->unread.error = error;
    r->unread.file = file;
    r->unread.offset = offset;
  }
  return error;
}

int wal_recover(struct wal *w, const struct wal_reader *reader, struct buf *report)
{
  return wal_inspect(w, reader, NULL, report);
}

void wal_replace(struct wal *w, const struct wal_reader *reader)
{
  assert(w->group_count == 0 && w->segment_count == 0);
  for (unsigned file = reader->next(reader->self, 0); file != 0; file = reader->next(reader->self, file)) {
    wal_files_add(&w->replaced, file);
    w->next_file = file + 1;
  }
  w->replaced_before = w->next_file;
}

void wal_discard_replaced(struct wal *w)
{
  for (size_t i = 0; i < w->replaced.count; i++) {
    wal_remove_file(w, w->replaced.at[i], true);
  }
  w->replaced.count = 0;
}

int wal_inspect(struct wal *w, const struct wal_reader *reader, const struct wal_visitor *visitor, struct buf *report)
{
  assert(w->group_count == 0 && w->segment_count == 0 && !w->in_memory);
  struct wal_recovery r = {.w = w, .disk = reader, .reader = {&r, next_file, file_size, read_file}, .report = report, .visitor = visitor};
  int error = wal_find_files(&r);
  if (error == 0) {
    error = wal_find_chain(&r);
  }
  if (error == 0) {
    error = replay_chain(&r);
  }
  if (error == 0) {
    error = load_snapshots(&r);
  }
  if (error == 0) {
    error = remove_rest(&r);
  }
  if (error == ERROR_IO && r.unread.error == ERROR_CORRUPT) {
    error = wal_report_corruption(&r, "file %u: the disk cannot read what is at offset %" PRIu64 " or behind it", r.unread.file,
                                  r.unread.offset);
  }
  w->next_file = r.count > 0 ? r.files[r.count - 1].file + 1 : 1;
  free(r.files);
  free(r.chain);
  if (error != 0) {
    wal_poison(w, error);
  }
  return error;
}
