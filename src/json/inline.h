/* The innermost loops of scanner, envelope, reader and writer. Also for the readers of messages in other modules.
 *
 * Strings are scanned sixteen bytes at a time with SSE2, else eight. They are loaded only if all lie within the range; bit operations then
 * mark the bytes that end a plain run. */
#ifndef VORTEX_JSON_INLINE_H
#define VORTEX_JSON_INLINE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "json/scan.h"

#define JSON_INLINE    inline __attribute__((always_inline))
#define JSON_EACH_BYTE UINT64_C(0x0101010101010101)
#define JSON_HIGH_BITS UINT64_C(0x8080808080808080)

/* Loads eight bytes, the first one into the lowest byte of the word. */
static inline uint64_t json_load_word(const char *at)
{
  uint64_t word;
  memcpy(&word, at, sizeof word);
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
  word = __builtin_bswap64(word);
#endif
  return word;
}

/* Sets the high bit of each byte that cannot simply be copied: quote, backslash, control characters, and bytes beyond ASCII.
 *
 * A subtraction sets the high bit of a byte that was smaller, or that had the bit already; the latter are marked in any case. A borrow
 * affects only bytes above the marked one that caused it, so the lowest mark is always correct. */
static inline uint64_t json_special_bytes(uint64_t word)
{
  uint64_t quote = (word ^ (JSON_EACH_BYTE * '"')) - JSON_EACH_BYTE;
  uint64_t backslash = (word ^ (JSON_EACH_BYTE * '\\')) - JSON_EACH_BYTE;
  uint64_t control = word - JSON_EACH_BYTE * 0x20;
  return (quote | backslash | control | word) & JSON_HIGH_BITS;
}

static inline size_t json_first_mark(uint64_t marks)
{
  return (size_t)__builtin_ctzll(marks) / 8;
}

static inline bool json_is_special(unsigned char c)
{
  return c < 0x20 || c >= 0x80 || c == '"' || c == '\\';
}

/* The first special byte at or behind `at`, or end. */
static JSON_INLINE const char *json_plain_end(const char *at, const char *end)
{
#ifdef __SSE2__
  while (end - at >= 16) {
    __m128i bytes = _mm_loadu_si128((const void *)at);
    __m128i special = _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));
    special = _mm_or_si128(special, _mm_cmplt_epi8(bytes, _mm_set1_epi8(0x20))); /* signed: also bytes beyond ASCII */
    unsigned marks = (unsigned)_mm_movemask_epi8(special);
    if (marks != 0) {
      return at + (unsigned)__builtin_ctz(marks);
    }
    at += 16;
  }
#endif
  while (end - at >= 8) {
    uint64_t marks = json_special_bytes(json_load_word(at));
    if (marks != 0) {
      return at + json_first_mark(marks);
    }
    at += 8;
  }
  while (at < end && !json_is_special((unsigned char)*at)) {
    at++;
  }
  return at;
}

/* Mostly there is no white space; then a single comparison decides. */
static inline const char *json_skip_space(const char *at, const char *end)
{
  while (at < end && (unsigned char)*at <= ' ') {
    if (*at != ' ' && *at != '\n' && *at != '\r' && *at != '\t') {
      break;
    }
    at++;
  }
  return at;
}

/* Whether the byte at `at` is this separator without white space behind it, as most programs write it. The next token then begins at at
 * + 1. */
static inline bool json_is_compact_separator(const char *at, const char *end, char separator)
{
  return end - at > 1 && *at == separator && (unsigned char)at[1] > ' ';
}

static inline bool json_is_digit(char c)
{
  return (unsigned char)(c - '0') < 10;
}

/* Sets the high bit of each byte that is not a digit, without carries between them: a digit is 0x30 to 0x39, and any other byte XOR 0x30
 * is 10 or more. */
static inline uint64_t json_other_than_digits(uint64_t word)
{
  uint64_t rest = word ^ (JSON_EACH_BYTE * 0x30);
  return (((rest & ~JSON_HIGH_BITS) + JSON_EACH_BYTE * 0x76) | rest) & JSON_HIGH_BITS;
}

/* The first byte at or behind `at` that is not a digit, or end. */
static inline const char *json_digits_end(const char *at, const char *end)
{
  while (end - at >= 8) {
    uint64_t marks = json_other_than_digits(json_load_word(at));
    if (marks != 0) {
      return at + json_first_mark(marks);
    }
    at += 8;
  }
  while (at < end && json_is_digit(*at)) {
    at++;
  }
  return at;
}

/* As json_digits_end; *out is the value of the digits, modulo 2^64. Ids and sessions are long, so eight digits are joined at a time: to
 * pairs, to fours, to one number. */
static inline const char *json_read_digits(const char *at, const char *end, uint64_t *out)
{
  uint64_t value = 0;
  while (end - at >= 8 && json_is_digit(at[7]) && json_other_than_digits(json_load_word(at)) == 0) {
    uint64_t word = json_load_word(at) - JSON_EACH_BYTE * '0';
    word = (word * 10 + (word >> 8)) & UINT64_C(0x00ff00ff00ff00ff);
    word = (word * 100 + (word >> 16)) & UINT64_C(0x0000ffff0000ffff);
    value = value * 100000000 + (uint32_t)(word * 10000 + (word >> 32));
    at += 8;
  }
  for (; at < end && json_is_digit(*at); at++) {
    value = value * 10 + (uint64_t)(*at - '0');
  }
  *out = value;
  return at;
}

/* Records the first error; returns NULL. */
static inline const char *json_fail(struct json_scanner *s, const char *at, const char *reason)
{
  s->error.offset = (size_t)(at - s->begin);
  s->error.reason = at < s->end ? reason : "unexpected end of text";
  return NULL;
}

/* Continues json_scan_string at a special byte (or the end). Sets *escaped at an escape. */
const char *json_scan_string_rest(struct json_scanner *s, const char *at, bool *escaped);

/* As json_scan_string; also reports whether there were escapes. */
static inline const char *json_scan_string_escaped(struct json_scanner *s, const char *at, bool *escaped)
{
  *escaped = false;
  at = json_plain_end(at + 1, s->end);
  if (at < s->end && *at == '"') {
    return at + 1;
  }
  return json_scan_string_rest(s, at, escaped);
}

/* As json_scan_value. The most frequent values need no call: plain strings, and natural numbers before a separator. */
static JSON_INLINE const char *json_scan_inner_value(struct json_scanner *s, const char *at, int depth)
{
  if (s->end - at < 2) {
    return json_scan_value(s, at, depth);
  }
  if (*at == '"') {
    bool escaped;
    return json_scan_string_escaped(s, at, &escaped);
  }
  if (json_is_digit(*at)) {
    const char *behind = *at == '0' || !json_is_digit(at[1]) ? at + 1 : json_digits_end(at + 2, s->end);
    if (behind == s->end || *behind == ',' || *behind == '}' || *behind == ']') {
      return behind;
    }
  }
  return json_scan_value(s, at, depth);
}

#endif
