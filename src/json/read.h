/* Readers of scalar values. They check nothing: use them only on text that the scanner has accepted (json/scan.h). */
#ifndef VORTEX_JSON_READ_H
#define VORTEX_JSON_READ_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

enum json_number_kind {
  JSON_INTEGER, /* neither fraction nor exponent, and within int64 */
  JSON_DOUBLE,  /* all other numbers: the nearest double, or infinity beyond the range of doubles */
};

/* Reads a number token. Sets *integer or *real. "-0" is the integer 0. Independent of the locale. Cannot fail. */
enum json_number_kind json_read_number(struct slice token, int64_t *integer, double *real);

/* Finds the end of a string. `at` is just behind the opening quote; returns the closing quote. *plain: no escapes in between. */
const char *json_string_end(const char *at, bool *plain);

/* The same, several bytes at a time. `end` is the end of the surrounding text; nothing behind it is read. */
const char *json_string_end_within(const char *at, const char *end, bool *plain);

/* Appends the unescaped characters of a string as UTF-8. `raw` is the text between the quotes. An unpaired surrogate escape becomes
 * U+FFFD; returns the number of these. */
int json_read_string(struct slice raw, struct buf *out);

#endif
