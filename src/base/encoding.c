/* Detects UTF-16 (RFC 2781) and converts it to UTF-8, so that every parser needs to know one encoding only. */
#include "base/encoding.h"

#define BYTE_ORDER_MARK 0xfeff
#define REPLACEMENT     0xfffd

void encoding_append_character(struct buf *out, uint32_t c)
{
  static const unsigned char lead[] = {0x00, 0xc0, 0xe0, 0xf0};
  if (c >= 0xd800 && c <= 0xdfff) {
    c = REPLACEMENT;
  }
  int more = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);
  buf_append_char(out, (char)(lead[more] | c >> 6 * more));
  while (more-- > 0) {
    buf_append_char(out, (char)(0x80 | (c >> 6 * more & 0x3f)));
  }
}

static uint32_t unit_at(const char *at, enum encoding encoding)
{
  uint32_t first = (unsigned char)at[0];
  uint32_t second = (unsigned char)at[1];
  return encoding == ENCODING_UTF16_LE ? second << 8 | first : first << 8 | second;
}

static bool is_ascii(uint32_t c)
{
  return c > 0 && c < 0x80;
}

enum encoding encoding_detect(struct slice *text)
{
  if (text->len >= 3 && memcmp(text->ptr, "\xef\xbb\xbf", 3) == 0) {
    *text = slice_of(text->ptr + 3, text->len - 3);
    return ENCODING_UTF8;
  }
  for (enum encoding e = ENCODING_UTF16_LE; e <= ENCODING_UTF16_BE && text->len >= 2; e++) {
    if (unit_at(text->ptr, e) == BYTE_ORDER_MARK) {
      *text = slice_of(text->ptr + 2, text->len - 2);
      return e;
    }
    if (text->len >= 4 && is_ascii(unit_at(text->ptr, e)) && is_ascii(unit_at(text->ptr + 2, e))) {
      return e;
    }
  }
  return ENCODING_UTF8;
}

size_t encoding_convert(struct buf *out, enum encoding from, struct slice text)
{
  if (from == ENCODING_UTF8) {
    buf_append_slice(out, text);
    return text.len;
  }
  size_t at = 0;
  for (; text.len - at >= 2; at += 2) {
    uint32_t c = unit_at(text.ptr + at, from);
    if (c >= 0xd800 && c <= 0xdbff) {
      if (text.len - at < 4) {
        break;
      }
      uint32_t low = unit_at(text.ptr + at + 2, from);
      if (low >= 0xdc00 && low <= 0xdfff) {
        c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
        at += 2;
      }
    }
    encoding_append_character(out, c);
  }
  return at;
}

void encoding_to_utf8(struct buf *text)
{
  struct slice rest = buf_slice(text);
  enum encoding from = encoding_detect(&rest);
  if (from != ENCODING_UTF8) {
    struct buf out = {0};
    if (encoding_convert(&out, from, rest) < rest.len) {
      encoding_append_character(&out, REPLACEMENT);
    }
    buf_free(text);
    *text = out;
  } else if (rest.len < text->len) {
    buf_consume(text, text->len - rest.len);
  }
  *buf_reserve(text, 1) = '\0';
}
