/* Recovery of any disk: it ends, reads nothing that is not there, and either says why not, or gives a log that goes on and that a second
 * recovery finds as it was. The device may have lost a place.
 *
 * The input is a disk as it is (first byte even), or describes one whose checksums are right and whose content need not make sense. */
#include <string.h>

#include "../unit/wal/disk.h"
#include "base/crc32c.h"
#include "check.h"
#include "wal/format.h"

enum {
  BLOCK_BYTES = 512,
  SEGMENT_BYTES = 16 * BLOCK_BYTES,
  FILES_MAX = 6,
  IMAGES_MAX = 8,
};

struct cursor {
  const uint8_t *at;
  size_t left;
};

static uint8_t byte(struct cursor *c)
{
  if (c->left == 0) {
    return 0;
  }
  c->left--;
  return *c->at++;
}

/* Mostly a small number. */
static uint64_t number(struct cursor *c)
{
  uint8_t x = byte(c);
  if (x < 250) {
    return x % 50;
  }
  uint64_t wide = 0;
  for (int i = 0; i < 8; i++) {
    wide = wide << 8 | byte(c);
  }
  return wide;
}

static struct buf *new_file(struct disk *d, unsigned number, size_t size)
{
  struct buf *b = &disk_create(d, number)->bytes;
  if (size > 0) {
    memset(buf_reserve(b, size), 0, size);
  }
  b->len = size;
  return b;
}

/* A log that is described: where its newest segment ends, and the snapshots that its records name. */
struct story {
  struct disk *d;
  struct cursor *c;
  unsigned previous;
  uint64_t previous_end;
  uint64_t ordinal;
  unsigned void_before;
  struct wal_snapshot_header images[IMAGES_MAX];
  char names[IMAGES_MAX];
  size_t image_count;
};

/* The file of a snapshot that there will be. */
static unsigned name_image(struct story *s, unsigned group, uint64_t index, uint64_t term)
{
  if (s->image_count == IMAGES_MAX) {
    return byte(s->c);
  }
  size_t i = s->image_count++;
  s->names[i] = (char)('a' + group);
  s->images[i] = (struct wal_snapshot_header){.node = 1, .file = FILES_MAX + 1 + (unsigned)i, .index = index, .term = term};
  return s->images[i].file;
}

static size_t invent_body(struct story *s, const struct wal_record *r, char *body)
{
  struct cursor *c = s->c;
  size_t len = byte(c);
  if (r->type == WAL_RECORD_SNAPSHOT && len % 8 != 0) {
    struct wal_snapshot_record record = {.reset = byte(c) % 3 == 0, .first_kept = number(c), .first_prev_term = number(c)};
    record.file = name_image(s, r->group, r->index, r->term);
    wal_snapshot_record_encode(body, &record);
    return WAL_SNAPSHOT_RECORD_BYTES;
  }
  if (r->type == WAL_RECORD_CHECKPOINT && len % 8 != 0) {
    struct wal_checkpoint point = {
        .first = number(c), .term = number(c), .vote = number(c), .snapshot_index = number(c), .snapshot_term = number(c)};
    point.snapshot_file = point.snapshot_index != 0 ? name_image(s, r->group, point.snapshot_index, point.snapshot_term) : 0;
    wal_checkpoint_encode(body, &point);
    return WAL_CHECKPOINT_BYTES;
  }
  if (r->type == WAL_RECORD_GROUP && len % 8 != 0) {
    body[0] = (char)('a' + r->group);
    return 1;
  }
  for (size_t i = 0; i < len && i < 8; i++) {
    body[i] = (char)byte(c);
  }
  return len;
}

static void add_record(struct story *s, struct buf *out)
{
  struct wal_record r = {.type = byte(s->c) % 8};
  r.entry_type = byte(s->c);
  r.group = (uint16_t)(byte(s->c) % 4);
  r.index = number(s->c);
  r.term = number(s->c);
  char body[300] = {0};
  size_t len = invent_body(s, &r, body);
  wal_record_append(out, &r, slice_of(body, len));
}

static void add_flush(struct story *s, struct buf *segment, uint64_t *at, uint32_t seed, uint32_t flush)
{
  struct buf records = {0};
  size_t count = byte(s->c) % 12;
  for (size_t i = 0; i < count; i++) {
    add_record(s, &records);
  }
  size_t size = (records.len + WAL_RECORD_BYTES + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
  wal_record_append_end(&records, count + 1, size - records.len - WAL_RECORD_BYTES);
  wal_record_checksum(records.data, records.len, seed, flush, byte(s->c) % 16 == 0 ? byte(s->c) : flush - 1);
  if (*at + records.len <= segment->len) {
    memcpy(segment->data + *at, records.data, records.len);
    *at += records.len;
  }
  buf_free(&records);
}

static void add_segment(struct story *s, unsigned file)
{
  uint8_t odd = byte(s->c);
  struct buf *b = new_file(s->d, file, SEGMENT_BYTES);
  if (odd == 5) { /* the first one of a log that takes the place of another */
    s->void_before = file;
    s->previous = 0;
    s->previous_end = 0;
    s->ordinal = 0;
  }
  struct wal_header h = {
      .block_bytes = BLOCK_BYTES,
      .node = 1,
      .salt = file,
      .size = odd == 1 ? number(s->c) : SEGMENT_BYTES,
      .file = file,
      .previous = odd == 2 ? byte(s->c) : s->previous,
      .previous_end = odd == 3 ? number(s->c) : s->previous_end,
      .ordinal = odd == 4 ? number(s->c) : ++s->ordinal,
      .void_before = s->void_before,
  };
  wal_header_encode(b->data, &h);
  wal_header_encode(b->data + BLOCK_BYTES, &h);
  uint64_t at = 2 * (uint64_t)BLOCK_BYTES;
  uint32_t flushes = byte(s->c) % 5;
  for (uint32_t i = 1; i <= flushes; i++) {
    add_flush(s, b, &at, wal_header_seed(h.salt), i);
  }
  s->previous = file;
  s->previous_end = at;
}

/* A snapshot whose header was made; odd: what is wrong with it. */
static void add_image(struct story *s, struct wal_snapshot_header h, char name, uint8_t odd)
{
  size_t size = byte(s->c);
  struct buf *b = new_file(s->d, h.file, WAL_SNAPSHOT_BYTES + size);
  char *bytes = b->data + WAL_SNAPSHOT_BYTES;
  memset(bytes, 'x', size);
  h.name = slice_of(&name, 1);
  h.meta_len = odd == 1 ? number(s->c) : size / 2;
  h.data_len = odd == 2 ? number(s->c) : size - size / 2;
  h.meta_crc = crc32c_extend(0, bytes, size / 2);
  h.data_crc = crc32c_extend(0, bytes, size - size / 2);
  h.index += odd == 3;
  wal_snapshot_encode(b->data, &h);
}

static void describe(struct disk *d, struct cursor *c)
{
  struct story s = {.d = d, .c = c};
  unsigned files = 1 + byte(c) % FILES_MAX;
  for (unsigned file = 1; file <= files; file++) {
    uint8_t kind = byte(c) % 8;
    if (kind < 6) {
      add_segment(&s, file);
    } else if (kind < 7) {
      add_image(&s, (struct wal_snapshot_header){.node = 1, .file = file, .index = number(c), .term = number(c)}, 'b', byte(c));
    } else {
      new_file(d, file, byte(c) * 16);
    }
  }
  for (size_t i = 0; i < s.image_count; i++) {
    uint8_t odd = byte(c);
    if (odd != 4) {
      add_image(&s, s.images[i], s.names[i], odd);
    }
  }
  for (size_t flips = byte(c) % 4; flips > 0; flips--) {
    struct buf *b = &d->files[byte(c) % d->count].bytes;
    size_t at = (size_t)byte(c) << 8 | byte(c);
    if (at < b->len) {
      b->data[at] = (char)(b->data[at] ^ byte(c));
    }
  }
  if (byte(c) % 4 == 3) {
    d->lost_file = 1 + byte(c) % files;
    d->lost_at = (uint64_t)byte(c) * 64;
    d->lost_rest = byte(c) % 2 == 1;
  }
}

static void as_it_is(struct disk *d, struct cursor *c)
{
  for (unsigned file = 1; file <= FILES_MAX && c->left > 2; file++) {
    size_t len = (size_t)byte(c) << 8 | byte(c);
    len = len < c->left ? len : c->left;
    buf_append(&disk_create(d, file)->bytes, c->at, len);
    c->at += len;
    c->left -= len;
  }
}

static struct wal *recover(struct disk *d, int *error)
{
  struct wal_config config = {.node = 1, .salt = 5, .segment_bytes = SEGMENT_BYTES, .block_bytes = BLOCK_BYTES, .sync = true};
  struct wal *w = wal_new(&config);
  struct buf report = {0};
  struct wal_reader reader = disk_reader(d);
  *error = wal_recover(w, &reader, &report);
  CHECK(*error == 0 || (report.len > 0 && report.data[report.len - 1] == '\n' && wal_error(w) == *error));
  buf_free(&report);
  return w;
}

/* The groups of a log, all that there is of them, as bytes. */
static void print_log(struct wal *w, const struct disk *d, struct buf *out)
{
  for (char name = 'a'; name <= 'f'; name++) {
    unsigned group = wal_group(w, slice_of(&name, 1));
    struct wal_group_state s;
    wal_state(w, group, &s);
    CHECK(s.bytes <= disk_used(d));
    uint64_t fields[] = {s.term, s.vote, s.first, s.last, s.first_prev_term, s.snapshot_index, s.snapshot_term, s.bytes};
    buf_append(out, fields, sizeof fields);
    buf_append_slice(out, s.snapshot_meta);
    buf_append_slice(out, s.snapshot_data);
    for (uint64_t i = s.first; i <= s.last; i++) {
      struct wal_entry e;
      CHECK(wal_entry(w, group, i, &e));
      buf_append(out, &e.term, sizeof e.term);
      buf_append(out, &e.type, 1);
      buf_append_slice(out, e.bytes);
    }
  }
}

static void take_snapshot(struct wal *w, struct disk *d, unsigned group, const struct wal_group_state *s, uint64_t first_kept)
{
  struct wal_entry newest;
  struct buf data = {0};
  CHECK(wal_entry(w, group, s->last, &newest));
  buf_append_str(&data, "a state");
  wal_snapshot_save(w, group, s->last, newest.term, SLICE("members"), &data);
  disk_run(d, w);
  CHECK(wal_snapshot_durable(w, group, s->last));
  struct wal_batch mark = {.sequence = s->appended + 1, .snapshot = true, .snapshot_index = s->last, .first_kept = first_kept};
  wal_append(w, group, &mark);
  disk_run(d, w);
}

static void go_on(struct wal *w, struct disk *d, struct cursor *c)
{
  for (int i = 0; i < 4; i++) {
    char name = (char)('a' + byte(c) % 6);
    unsigned group = wal_group(w, slice_of(&name, 1));
    struct wal_group_state s;
    wal_state(w, group, &s);
    uint8_t how = byte(c);
    if (how % 4 == 3 && s.last > s.snapshot_index) {
      take_snapshot(w, d, group, &s, s.last + 1 - how / 4 % (s.last + 2 - s.first));
      continue;
    }
    struct wal_entry entry = {.term = 3, .type = 1, .bytes = SLICE("some bytes")};
    struct wal_batch batch = {
        .sequence = s.appended + 1, .hard = true, .term = 4, .vote = 1, .first = s.last + 1, .count = 1, .entries = &entry};
    if (s.last > s.snapshot_index && how % 2 == 0) {
      batch.truncate_from = s.last;
      batch.first = s.last;
    }
    wal_append(w, group, &batch);
    disk_run(d, w);
  }
  CHECK(wal_error(w) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
  struct cursor c = {.at = data, .left = size};
  struct disk d = {.forgets = true};
  if (byte(&c) % 2 == 0) {
    as_it_is(&d, &c);
  } else {
    describe(&d, &c);
  }
  int error;
  struct wal *w = recover(&d, &error);
  if (error == 0) {
    struct buf before = {0};
    struct buf after = {0};
    print_log(w, &d, &before);
    wal_free(w);
    w = recover(&d, &error);
    CHECK(error == 0);
    print_log(w, &d, &after);
    CHECK(slice_equal(buf_slice(&before), buf_slice(&after)));
    go_on(w, &d, &c);
    buf_clear(&before);
    buf_clear(&after);
    print_log(w, &d, &before);
    wal_free(w);
    w = recover(&d, &error);
    CHECK(error == 0);
    print_log(w, &d, &after);
    CHECK(slice_equal(buf_slice(&before), buf_slice(&after)));
    buf_free(&before);
    buf_free(&after);
  }
  wal_free(w);
  disk_free(&d);
  return 0;
}
