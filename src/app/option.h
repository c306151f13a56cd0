/* One option of a command (app/command_line.h), and its value. If that is invalid, each function prints the option and what it expects to
 * stderr, and returns false. */
#ifndef VORTEX_APP_OPTION_H
#define VORTEX_APP_OPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct option_row {
  const char *name;  /* "--rate"; NULL = the row is only text of the help, such as a heading */
  const char *value; /* its name in the help: "HZ", or "[=NAME]" if it may be left out; NULL = the option has no value */

  /* Stores the value. `text` is NULL without a value, else it may be kept. False: a message is on stderr. */
  bool (*parse)(const struct option_row *row, const char *text, void *field);
  size_t offset; /* of the field in the command's struct; 0 gives the function the whole struct */

  const char *help;    /* with its line breaks; NULL = not listed */
  const char *letters; /* short forms; the help shows the first. NULL = none */
  unsigned max;        /* of a number */
  bool added;          /* after the first release: an abbreviation that fits an older option keeps meaning that one */
  unsigned flags;      /* the command's own */
};

static inline bool option_store(const struct option_row *row, const char *text, void *target)
{
  return row->parse(row, text, (char *)target + row->offset);
}

/* ---- parse functions for rows, by the type of their field ---- */

/* bool */
bool option_flag(const struct option_row *row, const char *text, void *field);

/* const char *: any text, "" if the value is left out; a FILE or DIR, which is not empty */
bool option_text(const struct option_row *row, const char *text, void *field);
bool option_path(const struct option_row *row, const char *text, void *field);

/* unsigned, from 1 to the row's max */
bool option_count(const struct option_row *row, const char *text, void *field);

/* double, above 0 and up to the row's max */
bool option_rate(const struct option_row *row, const char *text, void *field);

/* uint64_t nanoseconds. The text may have a fraction, and is at most 10^9. A duration is "30s", "5m", "1h" or seconds, above 0. */
bool option_seconds(const struct option_row *row, const char *text, void *field);
bool option_positive_seconds(const struct option_row *row, const char *text, void *field);
bool option_milliseconds(const struct option_row *row, const char *text, void *field);
bool option_duration(const struct option_row *row, const char *text, void *field);

/* ---- for a command's own parse functions ---- */

/* Prints "OPTION: EXPECTED expected, not "TEXT"". Returns false. */
bool app_report_bad_value(const char *option, const char *expected, const char *text);

bool app_parse_count(const char *option, const char *text, uint64_t min, uint64_t max, uint64_t *out);

/* One of `count` names; *out is its index. */
bool app_parse_name(const char *option, const char *text, const char *const *names, unsigned count, unsigned *out);

#endif
