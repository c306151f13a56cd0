/* Converts the texts that Notepad and PowerShell write, with a byte-order mark or in UTF-16, to plain UTF-8. */
#ifndef VORTEX_BASE_ENCODING_H
#define VORTEX_BASE_ENCODING_H

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

enum encoding {
  ENCODING_UTF8,
  ENCODING_UTF16_LE,
  ENCODING_UTF16_BE,
};

/* Converts a whole text in place, and puts a NUL behind it that len does not count. Plain UTF-8 stays as it is, valid or not. Half a
 * character of UTF-16 becomes U+FFFD. */
void encoding_to_utf8(struct buf *text);

/* For streams: the encoding of a text, from its first four bytes. Removes a byte-order mark from *text. Without a mark, a text is UTF-16
 * if it begins with two ASCII characters in that encoding. */
enum encoding encoding_detect(struct slice *text);

/* For streams: appends the complete characters of `text` as UTF-8. Returns the number of bytes taken; the caller passes the rest, at most
 * three, again with the next part. */
size_t encoding_convert(struct buf *out, enum encoding from, struct slice text);

/* Appends a code point up to U+10FFFF as UTF-8. A surrogate becomes U+FFFD. */
void encoding_append_character(struct buf *out, uint32_t c);

#endif
