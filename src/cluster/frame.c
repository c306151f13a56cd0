/* Writes and reads frames. The length is compared with the limit before the payload has arrived: a damaged or hostile length cannot make
 * the reader wait for, or keep, more than that. */
#include "cluster/frame.h"

#include <stdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"

void frame_write(struct buf *out, struct slice line)
{
  assert(line.len > 0 && line.len <= UINT32_MAX && line.ptr[line.len - 1] == '\n');
  char *at = buf_reserve(out, FRAME_HEADER_BYTES + line.len);
  bytes_put32(at, (uint32_t)line.len);
  bytes_put32(at + 4, crc32c_extend(crc32c_extend(0, at, 4), line.ptr, line.len));
  memcpy(at + FRAME_HEADER_BYTES, line.ptr, line.len);
  out->len += FRAME_HEADER_BYTES + line.len;
}

enum frame_result frame_next(struct slice *bytes, size_t max, struct slice *line, const char **why)
{
  if (bytes->len < FRAME_HEADER_BYTES) {
    return FRAME_NONE;
  }
  uint32_t len = bytes_get32(bytes->ptr);
  if (len == 0 || len > max) {
    *why = len == 0 ? "an empty frame" : "a frame that is longer than the limit: give all members the same --max-line";
    return FRAME_BAD;
  }
  if (bytes->len - FRAME_HEADER_BYTES < len) {
    return FRAME_NONE;
  }
  const char *payload = bytes->ptr + FRAME_HEADER_BYTES;
  if (bytes_get32(bytes->ptr + 4) != crc32c_extend(crc32c_extend(0, bytes->ptr, 4), payload, len)) {
    *why = "a frame with a wrong checksum";
    return FRAME_BAD;
  }
  if (payload[len - 1] != '\n') {
    *why = "a frame that is not a line";
    return FRAME_BAD;
  }
  *line = slice_of(payload, len - 1);
  *bytes = slice_of(payload + len, bytes->len - FRAME_HEADER_BYTES - len);
  return FRAME_LINE;
}
