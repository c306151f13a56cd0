/* Parses numbers and times more strictly than strtoull() and strtod(): these also accept signs, leading blanks, hexadecimal numbers and
 * infinity. */
#include "app/option.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "lab/run/print.h"

#define TIME_MAX 1e9 /* seconds or milliseconds */

/* Parses digits only: no sign, no blanks, no overflow. */
static bool digits(const char *text, uint64_t *out)
{
  if (text[0] == '\0' || text[strspn(text, "0123456789")] != '\0') {
    return false;
  }
  errno = 0;
  *out = strtoull(text, NULL, 10);
  return errno == 0;
}

/* Parses a decimal number, neither hexadecimal nor infinite. *end is the text after it. */
static bool number(const char *text, double *out, const char **end)
{
  if (!isdigit((unsigned char)text[0]) && text[0] != '.') {
    return false;
  }
  char *behind;
  *out = strtod(text, &behind);
  *end = behind;
  return behind != text && memchr(text, 'x', (size_t)(behind - text)) == NULL && memchr(text, 'X', (size_t)(behind - text)) == NULL;
}

bool app_report_bad_value(const char *option, const char *expected, const char *text)
{
  lab_print(stderr, "vortex-lua: %s: %s expected, not \"%s\"", option, expected, text);
  return false;
}

bool app_parse_count(const char *option, const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
  if (digits(text, out) && *out >= min && *out <= max) {
    return true;
  }
  if (max == UINT64_MAX) {
    lab_print(stderr, "vortex-lua: %s: an integer from %" PRIu64 " to 2^64-1 expected, not \"%s\"", option, min, text);
  } else {
    lab_print(stderr, "vortex-lua: %s: an integer from %" PRIu64 " to %" PRIu64 " expected, not \"%s\"", option, min, max, text);
  }
  return false;
}

bool option_flag(const struct option_row *row, const char *text, void *field)
{
  (void)row;
  (void)text;
  *(bool *)field = true;
  return true;
}

bool option_text(const struct option_row *row, const char *text, void *field)
{
  (void)row;
  *(const char **)field = text != NULL ? text : "";
  return true;
}

bool option_path(const struct option_row *row, const char *text, void *field)
{
  *(const char **)field = text;
  return text[0] != '\0' || app_report_bad_value(row->name, strcmp(row->value, "DIR") == 0 ? "a folder" : "a file", text);
}

bool option_count(const struct option_row *row, const char *text, void *field)
{
  uint64_t value = 0;
  bool good = app_parse_count(row->name, text, 1, row->max, &value);
  *(unsigned *)field = (unsigned)value;
  return good;
}

static bool parse_time(const char *option, const char *text, const char *unit, double ns_per_unit, bool zero, uint64_t *out_ns)
{
  double value;
  const char *end;
  if (number(text, &value, &end) && *end == '\0' && value <= TIME_MAX && (zero || value > 0)) {
    *out_ns = (uint64_t)(value * ns_per_unit);
    if (zero || *out_ns > 0) {
      return true;
    }
  }
  lab_print(stderr, "vortex-lua: %s: a time in %s%s expected, not \"%s\"", option, unit, zero ? "" : " above 0", text);
  return false;
}

bool option_seconds(const struct option_row *row, const char *text, void *field)
{
  return parse_time(row->name, text, "seconds", 1e9, true, field);
}

bool option_positive_seconds(const struct option_row *row, const char *text, void *field)
{
  return parse_time(row->name, text, "seconds", 1e9, false, field);
}

bool option_milliseconds(const struct option_row *row, const char *text, void *field)
{
  return parse_time(row->name, text, "milliseconds", 1e6, true, field);
}

bool option_duration(const struct option_row *row, const char *text, void *field)
{
  double value;
  const char *end;
  if (number(text, &value, &end)) {
    static const struct {
      const char *unit;
      double s;
    } units[] = {{"", 1}, {"s", 1}, {"m", 60}, {"min", 60}, {"h", 3600}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
      double s = value * units[i].s;
      if (strcmp(end, units[i].unit) == 0 && s >= 1e-9 && s <= TIME_MAX) {
        *(uint64_t *)field = (uint64_t)(s * 1e9);
        return true;
      }
    }
  }
  return app_report_bad_value(row->name, "a time such as 30s, 5m or 1h", text);
}

bool option_rate(const struct option_row *row, const char *text, void *field)
{
  double *out = field;
  const char *end;
  if (number(text, out, &end) && *end == '\0' && *out > 0 && *out <= row->max) {
    return true;
  }
  lab_print(stderr, "vortex-lua: %s: a number above 0 and up to %u expected, not \"%s\"", row->name, row->max, text);
  return false;
}

bool app_parse_name(const char *option, const char *text, const char *const *names, unsigned count, unsigned *out)
{
  for (unsigned i = 0; i < count; i++) {
    if (strcmp(text, names[i]) == 0) {
      *out = i;
      return true;
    }
  }
  struct buf list = {0};
  for (unsigned i = 0; i < count; i++) {
    buf_printf(&list, "%s%s", i == 0 ? "" : i + 1 == count ? " or " : ", ", names[i]);
  }
  buf_append_char(&list, '\0');
  app_report_bad_value(option, list.data, text);
  buf_free(&list);
  return false;
}
