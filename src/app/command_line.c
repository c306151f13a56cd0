/* Parses a command line and prints its help from one table, so that the two cannot disagree. getopt_long() reads the words: --name=value,
 * abbreviations and -- work as in other programs. */
#include "app/command_line.h"

#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/name.h"
#include "lab/run/print.h"

enum {
  ROWS_MAX = 96,
  FIRST_ROW = 256, /* getopt_long() returns this plus the index of a row: above all letters */
};

static bool is_row(const struct option_row *row)
{
  return row->name != NULL || row->help != NULL;
}

static void print_option(const struct command_line *c, const struct option_row *row)
{
  int width =
      row->letters != NULL ? printf("  -%c, %s", row->letters[0], row->name) : printf("%*s%s", c->aligns_names ? 6 : 2, "", row->name);
  if (row->value != NULL) {
    width += printf("%s%s", row->value[0] == '[' ? "" : " ", row->value);
  }
  if (width >= c->help_column) {
    putchar('\n');
    width = 0;
  }
  for (const char *line = row->help; *line != '\0'; width = 0) {
    size_t len = strcspn(line, "\n");
    printf("%*s%.*s\n", c->help_column - width, "", (int)len, line);
    line += len + (line[len] == '\n');
  }
}

static void print_help(const struct command_line *c)
{
  for (const struct option_row *row = c->rows; is_row(row); row++) {
    if (row->name == NULL) {
      puts(row->help);
    } else if (row->help != NULL) {
      print_option(c, row);
    }
  }
}

static void report_unknown(const struct command_line *c, const char *word)
{
  const char *begin = word + strspn(word, "-");
  const char *nearest = "";
  size_t least = SIZE_MAX;
  for (const struct option_row *row = c->rows; is_row(row); row++) {
    size_t distance = row->name != NULL ? name_distance(slice_of(begin, strcspn(begin, "=")), row->name + 2) : SIZE_MAX;
    if (distance < least) {
      least = distance;
      nearest = row->name;
    }
  }
  lab_print(stderr, "vortex-lua: unknown option %s; did you mean %s? (%s lists all)", word, nearest, c->help_command);
}

const struct option_row *command_line_find(const struct command_line *c, struct slice name)
{
  for (const struct option_row *row = c->rows; is_row(row); row++) {
    if (row->name != NULL && slice_equal(name, slice_of(row->name + 2, strlen(row->name + 2)))) {
      return row;
    }
  }
  return NULL;
}

/* A table as getopt_long() needs it. */
struct getopt_table {
  struct option names[ROWS_MAX + 1];
  struct option old_names[ROWS_MAX + 1];
  char letters[ROWS_MAX];
  const struct option_row *rows[FIRST_ROW + ROWS_MAX]; /* by what getopt_long() returns */
};

static void translate(const struct command_line *c, struct getopt_table *t)
{
  struct option *name = t->names;
  struct option *old_name = t->old_names;
  char *letter = stpcpy(t->letters, c->mixes_words ? ":" : "+:");
  for (int i = 0; is_row(&c->rows[i]); i++) {
    const struct option_row *row = &c->rows[i];
    assert(i < ROWS_MAX);
    t->rows[FIRST_ROW + i] = row;
    if (row->name != NULL) {
      int has_value = row->value == NULL ? no_argument : row->value[0] == '[' ? optional_argument : required_argument;
      *name++ = (struct option){row->name + 2, has_value, NULL, FIRST_ROW + i};
      if (!row->added) {
        *old_name++ = name[-1];
      }
    }
    for (const char *p = row->letters; p != NULL && *p != '\0'; p++) {
      t->rows[(unsigned char)*p] = row;
      *letter++ = *p;
      letter = stpcpy(letter, row->value != NULL ? ":" : "");
    }
  }
}

enum options_result command_line_parse(const struct command_line *c, void *target, int argc, char **argv, int *rest)
{
  struct getopt_table t = {0};
  translate(c, &t);
  opterr = 0;
  optind = 1;
  for (int begin = 1, found; (found = getopt_long(argc, argv, t.letters, t.names, NULL)) != -1; begin = optind) {
    if (found == '?' && optopt == 0) { /* unknown, or ambiguous */
      optind--;
      found = getopt_long(argc, argv, t.letters, t.old_names, NULL);
    }
    const struct option_row *row = t.rows[found];
    if (found == ':') {
      lab_print(stderr, "vortex-lua: %s needs a value", argv[optind - 1]);
      return OPTIONS_BAD;
    }
    if (row == NULL) {
      report_unknown(c, argv[optind > begin ? optind - 1 : begin]); /* optind stays at a word of several letters: -seed */
      return OPTIONS_BAD;
    }
    if (row == t.rows['h']) {
      print_help(c);
      return OPTIONS_DONE;
    }
    if (row == t.rows['V']) {
      puts("vortex-lua " VORTEX_VERSION);
      return OPTIONS_DONE;
    }
    if (!(c->take != NULL ? c->take(row, optarg, target, argv + begin, optind - begin) : option_store(row, optarg, target))) {
      return OPTIONS_BAD;
    }
  }
  *rest = optind;
  return OPTIONS_RUN;
}
