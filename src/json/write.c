/* Strings and numbers as JSON. A double gets its shortest digits, since the canonical form needs one text for each number. printf has no
 * such format, so most digits are computed directly and the others found by trying printf with growing precision. */
#include "json/write.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/utf8.h"
#include "json/inline.h"

enum {
  DIGITS_MAX = 17,     /* enough to distinguish any two doubles */
  DIGITS_SAFE = 15,    /* any decimal with this many digits survives a round trip through a normal double */
  POSITIONAL_MIN = -4, /* exponents of numbers that are written without an exponent, as by %g */
  POSITIONAL_MAX = 15,
  NUMBER_SIZE_MAX = 32, /* of any number written here */
};

static const char HEX[] = "0123456789abcdef";

static char *put_escape(char *to, unsigned char c)
{
  *to++ = '\\';
  switch (c) {
  case '"':
  case '\\':
    *to++ = (char)c;
    break;
  case '\b':
    *to++ = 'b';
    break;
  case '\f':
    *to++ = 'f';
    break;
  case '\n':
    *to++ = 'n';
    break;
  case '\r':
    *to++ = 'r';
    break;
  case '\t':
    *to++ = 't';
    break;
  default:
    memcpy(to, "u00", 3);
    to[3] = HEX[c >> 4];
    to[4] = HEX[c & 15];
    to += 5;
  }
  return to;
}

/* Writes the rest of a string from its first special character on. Each step writes one special character and the plain run behind it. */
static bool write_rest(struct buf *out, const char *at, const char *end)
{
  while (at < end) {
    const char *next = at + 1;
    if ((unsigned char)*at >= 0x80) {
      const char *bad = NULL;
      next = utf8_character(at, end, &bad);
      if (next == NULL) {
        return false;
      }
      buf_append(out, at, (size_t)(next - at));
    } else {
      char *to = buf_reserve(out, 6);
      out->len += (size_t)(put_escape(to, (unsigned char)*at) - to);
    }
    at = json_plain_end(next, end);
    buf_append(out, next, (size_t)(at - next));
  }
  return true;
}

static __attribute__((noinline)) int write_any_string(struct buf *out, struct slice text)
{
  size_t before = out->len;
  const char *begin = text.len > 0 ? text.ptr : "";
  const char *end = begin + text.len;
  const char *at = json_plain_end(begin, end);
  size_t plain = (size_t)(at - begin);
  char *to = buf_reserve(out, text.len + 2);
  *to = '"';
  memcpy(to + 1, begin, plain);
  out->len += plain + 1;
  if (at < end && !write_rest(out, at, end)) {
    out->len = before;
    return ERROR_JSON;
  }
  buf_append_char(out, '"');
  return 0;
}

/* Copies 1 to 16 bytes as parts that may overlap. Returns whether all are plain. */
static inline bool copy_short(char *to, const char *from, size_t len)
{
  if (len > 8) {
    memcpy(to, from, 8);
    memcpy(to + len - 8, from + len - 8, 8);
    return (json_special_bytes(json_load_word(from)) | json_special_bytes(json_load_word(from + len - 8))) == 0;
  }
  if (len >= 4) {
    uint32_t first, last;
    memcpy(&first, from, 4);
    memcpy(&last, from + len - 4, 4);
    memcpy(to, &first, 4);
    memcpy(to + len - 4, &last, 4);
    return json_special_bytes((uint64_t)last << 32 | first) == 0;
  }
  uint64_t first = (unsigned char)(to[0] = from[0]);
  uint64_t middle = (unsigned char)(to[len / 2] = from[len / 2]);
  uint64_t last = (unsigned char)(to[len - 1] = from[len - 1]);
  return (json_special_bytes(last << 16 | middle << 8 | first) & 0xffffff) == 0;
}

/* Most strings are short names, and need no call. */
int json_write_string(struct buf *out, struct slice text)
{
  if (text.len >= 1 && text.len <= 16 && out->cap - out->len >= text.len + 2) {
    char *to = out->data + out->len;
    if (copy_short(to + 1, text.ptr, text.len)) {
      to[0] = to[text.len + 1] = '"';
      out->len += text.len + 2;
      return 0;
    }
  }
  return write_any_string(out, text);
}

/* Writes the digits of `value` so that the last one is just before `end`; returns the first. */
static char *put_digits_before(char *end, uint64_t value)
{
  do {
    *--end = (char)('0' + value % 10);
    value /= 10;
  } while (value > 0);
  return end;
}

/* The eight digits of a value below 10^8, one in each byte, the first in the lowest. Splits it into fours, pairs and digits; the
 * multiplications divide all parts by 100 and by 10 at once. */
static inline uint64_t eight_digits(uint32_t value)
{
  uint64_t fours = value / 10000 | (uint64_t)(value % 10000) << 32;
  uint64_t hundreds = (fours * 10486 >> 20) & UINT64_C(0x0000007f0000007f);
  uint64_t pairs = hundreds | (fours - hundreds * 100) << 16;
  uint64_t tens = (pairs * 103 >> 10) & UINT64_C(0x000f000f000f000f);
  return tens | (pairs - tens * 10) << 8;
}

/* Writes a value below 10^8, and up to seven bytes behind it. `first`: without leading zeros; then it is not 0. */
static inline char *put_group(char *to, uint64_t value, bool first)
{
  uint64_t digits = eight_digits((uint32_t)value);
  size_t zeros = first ? json_first_mark(digits) : 0;
  digits = (digits >> 8 * zeros) + JSON_EACH_BYTE * '0';
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
  digits = __builtin_bswap64(digits);
#endif
  memcpy(to, &digits, sizeof digits);
  return to + 8 - zeros;
}

void json_write_integer(struct buf *out, int64_t value)
{
  const uint64_t group = 100000000;
  char *to = buf_reserve(out, NUMBER_SIZE_MAX);
  uint64_t n = (uint64_t)value;
  if (value < 0) {
    *to++ = '-';
    n = 0 - n;
  }
  if (n < 10) {
    *to++ = (char)('0' + n);
  } else if (n < group) {
    to = put_group(to, n, true);
  } else if (n < group * group) {
    to = put_group(put_group(to, n / group, true), n % group, false);
  } else {
    to = put_group(put_group(put_group(to, n / group / group, true), n / group % group, false), n % group, false);
  }
  out->len = (size_t)(to - out->data);
}

/* A positive decimal number d1.d2d3… * 10^exponent, without trailing zeros. */
struct digits {
  char digit[DIGITS_MAX + 1];
  int count;
  int exponent;
};

static void trim(struct digits *d)
{
  while (d->count > 1 && d->digit[d->count - 1] == '0') {
    d->count--;
  }
}

/* Finds the digits without the C library if exact arithmetic suffices: as m / 10^k with both factors exact, with the smallest k. IEEE
 * 754 division then rounds to the double that the decimal number denotes. With up to 15 digits, no other decimal of the same length
 * denotes this double. */
static bool find_digits_quickly(double value, struct digits *d)
{
  if (value < 1e-4 || value >= 1e15) {
    return false;
  }
  double power = 1;
  for (;;) {
    double scaled = value * power;
    if (scaled >= 1e15 || power >= 1e19) {
      return false;
    }
    uint64_t m = (uint64_t)(scaled + 0.5);
    if ((double)m / power == value) {
      char text[NUMBER_SIZE_MAX];
      char *end = text + sizeof text;
      char *begin = put_digits_before(end, m);
      d->count = (int)(end - begin);
      memcpy(d->digit, begin, (size_t)d->count);
      d->exponent = d->count - 1;
      for (double p = power; p >= 10; p /= 10) {
        d->exponent--;
      }
      trim(d);
      return true;
    }
    power *= 10;
  }
}

/* Rounds to `precision` digits; returns whether they read back as the same double. strtod reads the text that printf wrote, so the
 * locale's decimal point only has to be skipped here. */
static bool find_digits(double value, int precision, struct digits *d)
{
  char text[64];
  int n = snprintf(text, sizeof text, "%.*e", precision - 1, value);
  assert(n > 0 && n < (int)sizeof text);
  const char *at = text;
  for (d->count = 0; *at != 'e'; at++) {
    if (json_is_digit(*at)) {
      assert(d->count < DIGITS_MAX);
      d->digit[d->count++] = *at;
    }
  }
  d->exponent = (int)strtol(at + 1, NULL, 10);
  trim(d);
  return strtod(text, NULL) == value;
}

/* Tries the next 16-digit decimal above the nearest one, which did not read back. This matters at powers of two: the doubles below are
 * closer together than those above, so the nearest decimal may lie below and miss, while the next one above still reads back. */
static bool find_digits_above(double value, struct digits *d)
{
  const int precision = DIGITS_MAX - 1;
  uint64_t bits;
  memcpy(&bits, &value, sizeof bits);
  bool power_of_two = (bits & ((UINT64_C(1) << (DBL_MANT_DIG - 1)) - 1)) == 0;
  if (!power_of_two) {
    return false;
  }
  uint64_t mantissa = 0;
  for (int i = 0; i < precision; i++) {
    mantissa = mantissa * 10 + (i < d->count ? (uint64_t)(d->digit[i] - '0') : 0);
  }
  mantissa++;
  char text[NUMBER_SIZE_MAX];
  snprintf(text, sizeof text, "%" PRIu64 "e%d", mantissa, d->exponent - precision + 1);
  if (strtod(text, NULL) != value) {
    return false;
  }
  d->count = (int)(strchr(text, 'e') - text);
  memcpy(d->digit, text, (size_t)d->count);
  d->exponent += d->count - precision; /* 9.99… became 10.00… */
  trim(d);
  return true;
}

static struct digits shortest_digits(double value)
{
  struct digits d;
  if (find_digits_quickly(value, &d)) {
    return d;
  }
  /* A normal double keeps any 15 digits, so trimming zeroes gives the shortest text. Subnormal ones have less precision: all lengths are
   * tried. */
  bool subnormal = value < 0x1p-1022;
  for (int precision = subnormal ? 1 : DIGITS_SAFE; precision < DIGITS_MAX; precision++) {
    if (find_digits(value, precision, &d)) {
      return d;
    }
  }
  if (!find_digits_above(value, &d)) {
    bool same = find_digits(value, DIGITS_MAX, &d);
    assert(same);
    (void)same;
  }
  return d;
}

static char *put_zeros(char *to, int n)
{
  memset(to, '0', (size_t)n);
  return to + n;
}

static char *put_bytes(char *to, const char *from, int n)
{
  memcpy(to, from, (size_t)n);
  return to + n;
}

/* Writes digits with a point or an exponent, so that the result never reads as an integer. */
static char *put_real(char *to, const struct digits *d)
{
  if (d->exponent >= POSITIONAL_MIN && d->exponent < 0) {
    to = put_bytes(to, "0.", 2);
    to = put_zeros(to, -1 - d->exponent);
    return put_bytes(to, d->digit, d->count);
  }
  if (d->exponent >= 0 && d->exponent <= POSITIONAL_MAX && d->count > d->exponent + 1) {
    to = put_bytes(to, d->digit, d->exponent + 1);
    *to++ = '.';
    return put_bytes(to, d->digit + d->exponent + 1, d->count - d->exponent - 1);
  }
  *to++ = d->digit[0];
  if (d->count > 1) {
    *to++ = '.';
    to = put_bytes(to, d->digit + 1, d->count - 1);
  }
  *to++ = 'e';
  if (d->exponent < 0) {
    *to++ = '-';
  }
  char text[8];
  char *begin = put_digits_before(text + sizeof text, (uint64_t)abs(d->exponent));
  return put_bytes(to, begin, (int)(text + sizeof text - begin));
}

int json_write_double(struct buf *out, double value)
{
  if (!isfinite(value)) {
    return ERROR_JSON;
  }
  if (value >= -0x1p53 && value <= 0x1p53 && value == (double)(int64_t)value) {
    json_write_integer(out, (int64_t)value);
    return 0;
  }
  char *begin = buf_reserve(out, NUMBER_SIZE_MAX);
  char *to = begin;
  if (value < 0) {
    *to++ = '-';
    value = -value;
  }
  struct digits d = shortest_digits(value);
  to = put_real(to, &d);
  assert(to - begin <= NUMBER_SIZE_MAX);
  out->len += (size_t)(to - begin);
  return 0;
}

void json_add_key(struct buf *out, const char *key)
{
  if (out->data[out->len - 1] != '{') {
    buf_append_char(out, ',');
  }
  buf_append_char(out, '"');
  buf_append_str(out, key);
  buf_append_slice(out, SLICE("\":"));
}

void json_add_integer(struct buf *out, const char *key, uint64_t value)
{
  json_add_key(out, key);
  json_write_integer(out, (int64_t)value);
}

void json_add_bool(struct buf *out, const char *key, bool value)
{
  json_add_key(out, key);
  buf_append_str(out, value ? "true" : "false");
}

void json_add_string(struct buf *out, const char *key, struct slice value)
{
  json_add_key(out, key);
  json_write_string_lossy(out, value);
}
