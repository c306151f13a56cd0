/* Command lines, described by tables. One row is all there is of an option: the parser, --help, option files and "did you mean" read it.
 *
 * To add an option: a field in the command's struct, a row in its table, and a paragraph in docs/vortex-lua.1. */
#ifndef VORTEX_APP_COMMAND_LINE_H
#define VORTEX_APP_COMMAND_LINE_H

#include "app/option.h"
#include "base/slice.h"

/* The two options without a parse function. `text` is their help. */
// clang-format off
#define OPTION_HELP(text)    {"--help", .letters = "h", .help = (text)}
#define OPTION_VERSION(text) {"--version", .letters = "Vv", .help = (text)}
// clang-format on

struct command_line {
  const char *help_command;      /* "vortex-lua call --help", for error messages */
  const struct option_row *rows; /* the help from top to bottom; ends with {0} */
  int help_column;               /* where descriptions begin */
  bool aligns_names;             /* options without a short form are indented as if they had one */
  bool mixes_words;              /* options may follow other words; else the first other word ends them */

  /* Gets each option in the place of option_store(), with the words that it was written in. NULL = none. */
  bool (*take)(const struct option_row *row, const char *text, void *target, char **words, int count);
};

enum options_result {
  OPTIONS_RUN,  /* continue */
  OPTIONS_DONE, /* --help or --version has been printed: exit 0 */
  OPTIONS_BAD,  /* a message is on stderr */
};

/* Stores the options behind argv[0] in `target`. *rest is the index of the first word that is no option. */
enum options_result command_line_parse(const struct command_line *c, void *target, int argc, char **argv, int *rest);

/* The row of a name without dashes, or NULL. */
const struct option_row *command_line_find(const struct command_line *c, struct slice name);

#endif
