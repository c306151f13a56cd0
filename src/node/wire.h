/* Reading and writing numbers in messages. Private to node and replica. */
#ifndef VORTEX_NODE_WIRE_H
#define VORTEX_NODE_WIRE_H

#include <stdbool.h>
#include <stdint.h>

#include "json/inline.h"
#include "json/read.h"
#include "json/write.h"

/* Writes all 64 bits, as the signed integer with the same bits: JSON parsers accept no larger ones. */
static inline void wire_write_number(struct buf *out, uint64_t value)
{
  json_write_integer(out, (int64_t)value);
}

/* The same after a prefix such as `,"term":`. */
static inline void wire_write_field(struct buf *out, const char *before, uint64_t value)
{
  buf_append_str(out, before);
  wire_write_number(out, value);
}

/* Reads the digits of an integer. Returns the position after them, or `at` if there are none or more than 18. */
static inline const char *wire_read_digits(const char *at, const char *end, uint64_t *out)
{
  const char *digit = json_read_digits(at, end, out);
  return digit - at <= 18 ? digit : at;
}

/* Reads an integer in any notation (other programs may print 1 as 1.0). False: not an integer. */
static inline bool wire_read_number(struct slice value, uint64_t *out)
{
  const char *end = value.ptr + value.len;
  if (value.len > 0 && wire_read_digits(value.ptr, end, out) == end) {
    return true;
  }
  if (value.len == 0 || (value.ptr[0] != '-' && (unsigned char)(value.ptr[0] - '0') >= 10)) {
    return false;
  }
  int64_t integer = 0;
  double real = 0;
  if (json_read_number(value, &integer, &real) == JSON_DOUBLE) {
    if (!(real >= -0x1p53 && real <= 0x1p53) || (double)(int64_t)real != real) {
      return false;
    }
    integer = (int64_t)real;
  }
  *out = (uint64_t)integer;
  return true;
}

#endif
