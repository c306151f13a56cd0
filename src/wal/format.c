/* Encodes and decodes the bytes of docs/disk-format.md. Fields are written one by one, so the format depends neither on the compiler's
 * struct layout nor on the machine's byte order. */
#include "wal/format.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "wal/wal.h"

static const char segment_magic[8] = {'V', 'T', 'X', '-', 'L', 'O', 'G', '\n'};
static const char snapshot_magic[8] = {'V', 'T', 'X', '-', 'S', 'N', 'P', '\n'};

/* ---- records ---- */

/* The part of a record header that is known before its flush is. */
static void put_record(char *p, const struct wal_record *r, uint32_t body_crc, size_t len)
{
  bytes_put32(p + 4, body_crc);
  bytes_put32(p + 8, (uint32_t)len);
  p[12] = (char)r->type;
  p[13] = (char)r->entry_type;
  bytes_put16(p + 14, r->group);
  bytes_put64(p + 24, r->index);
  bytes_put64(p + 32, r->term);
}

void wal_record_append(struct buf *out, const struct wal_record *r, struct slice body)
{
  size_t size = wal_record_size(body.len);
  char *p = buf_reserve(out, size);
  put_record(p, r, crc32c_extend(0, body.ptr, body.len), body.len);
  if (body.len > 0) {
    memset(p + size - 8, 0, 8);
    memcpy(p + WAL_RECORD_BYTES, body.ptr, body.len);
  }
  out->len += size;
}

void wal_record_append_end(struct buf *out, size_t records, size_t padding)
{
  assert(padding % 8 == 0);
  char *p = buf_reserve(out, WAL_RECORD_BYTES + padding);
  struct wal_record r = {.type = WAL_RECORD_END, .index = records};
  put_record(p, &r, 0, padding);
  memset(p + WAL_RECORD_BYTES, 0, padding);
  out->len += WAL_RECORD_BYTES + padding;
}

void wal_record_checksum(char *bytes, size_t len, uint32_t seed, uint32_t flush, uint32_t durable)
{
  for (size_t at = 0; at < len;) {
    char *p = bytes + at;
    bytes_put32(p + 16, flush);
    bytes_put32(p + 20, durable);
    bytes_put32(p, crc32c_extend(seed, p + 4, WAL_RECORD_BYTES - 4));
    at += wal_record_size(bytes_get32(p + 8));
  }
}

static void get_record(const char *bytes, struct wal_record *out)
{
  *out = (struct wal_record){
      .body_crc = bytes_get32(bytes + 4),
      .len = bytes_get32(bytes + 8),
      .type = (uint8_t)bytes[12],
      .entry_type = (uint8_t)bytes[13],
      .group = bytes_get16(bytes + 14),
      .flush = bytes_get32(bytes + 16),
      .durable = bytes_get32(bytes + 20),
      .index = bytes_get64(bytes + 24),
      .term = bytes_get64(bytes + 32),
  };
}

bool wal_record_decode(const char *bytes, uint32_t seed, struct wal_record *out)
{
  if (bytes_get32(bytes) != crc32c_extend(seed, bytes + 4, WAL_RECORD_BYTES - 4)) {
    return false;
  }
  get_record(bytes, out);
  return true;
}

uint32_t wal_record_trace(const char *bytes, struct wal_record *r)
{
  get_record(bytes, r);
  return bytes_get32(bytes) ^ crc32c_extend(0, bytes + 4, WAL_RECORD_BYTES - 4);
}

void wal_snapshot_record_encode(char *out, const struct wal_snapshot_record *record)
{
  bytes_put32(out, record->file);
  bytes_put32(out + 4, record->reset);
  bytes_put64(out + 8, record->first_kept);
  bytes_put64(out + 16, record->first_prev_term);
}

void wal_snapshot_record_decode(const char *bytes, struct wal_snapshot_record *out)
{
  out->file = bytes_get32(bytes);
  out->reset = bytes_get32(bytes + 4) != 0;
  out->first_kept = bytes_get64(bytes + 8);
  out->first_prev_term = bytes_get64(bytes + 16);
}

void wal_checkpoint_encode(char *out, const struct wal_checkpoint *c)
{
  bytes_put64(out, c->first);
  bytes_put64(out + 8, c->term);
  bytes_put64(out + 16, c->vote);
  bytes_put64(out + 24, c->snapshot_index);
  bytes_put64(out + 32, c->snapshot_term);
  bytes_put32(out + 40, c->snapshot_file);
  bytes_put32(out + 44, 0);
}

void wal_checkpoint_decode(const char *bytes, struct wal_checkpoint *out)
{
  out->first = bytes_get64(bytes);
  out->term = bytes_get64(bytes + 8);
  out->vote = bytes_get64(bytes + 16);
  out->snapshot_index = bytes_get64(bytes + 24);
  out->snapshot_term = bytes_get64(bytes + 32);
  out->snapshot_file = bytes_get32(bytes + 40);
}

/* ---- files ---- */

void wal_header_encode(char *out, const struct wal_header *h)
{
  memset(out, 0, WAL_HEADER_BYTES);
  memcpy(out, segment_magic, sizeof segment_magic);
  bytes_put32(out + 8, WAL_VERSION);
  bytes_put32(out + 12, (uint32_t)h->block_bytes);
  bytes_put64(out + 16, h->node);
  bytes_put64(out + 24, h->salt);
  bytes_put64(out + 32, h->size);
  bytes_put32(out + 40, h->file);
  bytes_put32(out + 44, h->previous);
  bytes_put64(out + 48, h->previous_end);
  bytes_put64(out + 56, h->ordinal);
  bytes_put32(out + 64, h->void_before);
  bytes_put32(out + WAL_HEADER_BYTES - 4, crc32c_extend(0, out, WAL_HEADER_BYTES - 4));
}

bool wal_header_decode(const char *bytes, struct wal_header *out)
{
  if (memcmp(bytes, segment_magic, sizeof segment_magic) != 0 ||
      bytes_get32(bytes + WAL_HEADER_BYTES - 4) != crc32c_extend(0, bytes, WAL_HEADER_BYTES - 4)) {
    return false;
  }
  *out = (struct wal_header){
      .version = bytes_get32(bytes + 8),
      .block_bytes = bytes_get32(bytes + 12),
      .node = bytes_get64(bytes + 16),
      .salt = bytes_get64(bytes + 24),
      .size = bytes_get64(bytes + 32),
      .file = bytes_get32(bytes + 40),
      .previous = bytes_get32(bytes + 44),
      .previous_end = bytes_get64(bytes + 48),
      .ordinal = bytes_get64(bytes + 56),
      .void_before = bytes_get32(bytes + 64),
  };
  return out->version != WAL_VERSION || (out->block_bytes >= WAL_BLOCK_MIN_BYTES && out->block_bytes <= WAL_BLOCK_MAX_BYTES &&
                                         (out->block_bytes & (out->block_bytes - 1)) == 0 && out->previous < out->file &&
                                         (out->previous == 0) == (out->previous_end == 0));
}

uint32_t wal_header_seed(uint64_t salt)
{
  char bytes[8];
  bytes_put64(bytes, salt);
  return crc32c_extend(0, bytes, sizeof bytes);
}

void wal_snapshot_encode(char *out, const struct wal_snapshot_header *h)
{
  assert(h->name.len <= WAL_NAME_MAX_BYTES);
  memset(out, 0, WAL_SNAPSHOT_BYTES);
  memcpy(out, snapshot_magic, sizeof snapshot_magic);
  bytes_put32(out + 8, WAL_VERSION);
  bytes_put32(out + 12, (uint32_t)h->name.len);
  bytes_put64(out + 16, h->node);
  bytes_put64(out + 24, h->index);
  bytes_put64(out + 32, h->term);
  bytes_put64(out + 40, h->meta_len);
  bytes_put64(out + 48, h->data_len);
  bytes_put32(out + 56, h->meta_crc);
  bytes_put32(out + 60, h->data_crc);
  bytes_put32(out + 64, h->file);
  memcpy(out + 128, h->name.ptr, h->name.len);
  bytes_put32(out + WAL_SNAPSHOT_BYTES - 4, crc32c_extend(0, out, WAL_SNAPSHOT_BYTES - 4));
}

bool wal_snapshot_decode(const char *bytes, struct wal_snapshot_header *out)
{
  if (memcmp(bytes, snapshot_magic, sizeof snapshot_magic) != 0 ||
      bytes_get32(bytes + WAL_SNAPSHOT_BYTES - 4) != crc32c_extend(0, bytes, WAL_SNAPSHOT_BYTES - 4)) {
    return false;
  }
  *out = (struct wal_snapshot_header){
      .version = bytes_get32(bytes + 8),
      .node = bytes_get64(bytes + 16),
      .index = bytes_get64(bytes + 24),
      .term = bytes_get64(bytes + 32),
      .meta_len = bytes_get64(bytes + 40),
      .data_len = bytes_get64(bytes + 48),
      .meta_crc = bytes_get32(bytes + 56),
      .data_crc = bytes_get32(bytes + 60),
      .file = bytes_get32(bytes + 64),
  };
  uint32_t name_len = bytes_get32(bytes + 12);
  out->name = slice_of(bytes + 128, name_len);
  return out->version != WAL_VERSION || (name_len > 0 && name_len <= WAL_NAME_MAX_BYTES);
}

bool wal_is_zero(const char *bytes, size_t len)
{
  return len == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0);
}
