/* Reads options from a file. The same functions parse them as on the command line, so names, values and errors are the same. */
#include "app/config_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "app/read_file.h"
#include "base/encoding.h"
#include "lab/run/print.h"

#define SIZE_MAX_BYTES (1u << 20)

static const char blanks[] = " \t\r";

/* Removes the blanks at both ends. */
static char *trim(char *text)
{
  text += strspn(text, blanks);
  size_t len = strlen(text);
  while (len > 0 && strchr(blanks, text[len - 1]) != NULL) {
    len--;
  }
  text[len] = '\0';
  return text;
}

#define NO_BREAK_SPACE "\xc2\xa0" /* text that is copied from a web page has them */

static char *skip_blanks(char *text)
{
  text += strspn(text, blanks);
  while (strncmp(text, NO_BREAK_SPACE, 2) == 0) {
    text += 2 + strspn(text + 2, blanks);
  }
  return text;
}

bool config_file_is_comment(char *text)
{
  return *text != '#' && *skip_blanks(text) == '#';
}

/* The end of a name or unquoted value: before the blanks that lead to a comment, to `stop`, or to the end of the line. */
static char *end_of(char *text, char stop)
{
  for (char *at = text;;) {
    char *next = skip_blanks(at);
    if (*next == '\0' || *next == stop || (*next == '#' && (next > at || at == text))) {
      return at;
    }
    at = next + 1;
  }
}

/* Removes quotes and comment from *value. NULL, or what is wrong. */
static const char *unwrap(const struct option_row *row, char **value)
{
  char *begin = skip_blanks(*value);
  bool is_quoted = *begin == '"' || *begin == '\'';
  char *end = is_quoted ? strchr(begin + 1, *begin) : end_of(begin, '\0');
  bool is_plain = !is_quoted && begin == *value && *end == '\0';
  /* The first release took the whole text as the value, and created folders of such names. */
  if (!is_plain && (strcmp(row->value, "DIR") == 0 || strcmp(row->value, "FILE") == 0) && access(*value, F_OK) == 0) {
    lab_print(stderr, "vortex-lua: %s: using \"%s\", which exists under this whole name. Rename it, or put the name in quotes",
              row->name + 2, *value);
    return NULL;
  }
  if (end == NULL) {
    return "the closing quote is missing";
  }
  if (is_quoted && end_of(end + 1, '\0') != end + 1) {
    return "only a comment may follow the closing quote";
  }
  *end = '\0';
  *value = begin + is_quoted;
  return **value == '\0' ? "name = value expected" : NULL;
}

/* NULL, or what is wrong with a line, of which only the name is left. The parse function reports what is wrong with a value. */
static const char *take_line(char *line, const struct command_line *c, void *target)
{
  char *end = end_of(line, '=');
  char *equals = skip_blanks(end);
  char *value = *equals == '=' ? trim(equals + 1) : NULL;
  *end = '\0';
  const struct option_row *row = command_line_find(c, slice_of(line, strlen(line)));
  if (row == NULL || row->parse == NULL) {
    return "no option of this name can be in a file";
  }
  if ((row->value == NULL) != (value == NULL)) {
    return value != NULL ? "this option has no value" : "name = value expected";
  }
  const char *wrong = value != NULL ? unwrap(row, &value) : NULL;
  if (wrong != NULL || option_store(row, value, target)) {
    return wrong;
  }
  return value != NULL && strstr(value, NO_BREAK_SPACE) != NULL ? "the value has a no-break space (U+00A0) in it" : "invalid value";
}

bool config_file_read(const char *path, const struct command_line *c, void *target, struct buf *text)
{
  if (!app_read_file(path, SIZE_MAX_BYTES, text) || text->len > SIZE_MAX_BYTES) {
    lab_print(stderr, "vortex-lua: --config: %s: %s", path, text->len > SIZE_MAX_BYTES ? "too long" : strerror(errno));
    return false;
  }
  encoding_to_utf8(text);
  if (strlen(text->data) + 1 < text->len) {
    lab_print(stderr, "vortex-lua: --config: %s has zero bytes: save it as UTF-8", path);
    return false;
  }
  unsigned number = 0;
  for (char *line = text->data; line != NULL;) {
    char *next = strchr(line, '\n');
    number++;
    if (next != NULL) {
      *next++ = '\0';
    }
    char *rest = skip_blanks(line);
    const char *wrong = *rest == '\0' || *rest == '#' ? NULL : take_line(rest, c, target);
    if (wrong != NULL) {
      lab_print(stderr, "vortex-lua: %s:%u: %s: \"%s\"", path, number, wrong, rest);
      return false;
    }
    line = next;
  }
  return true;
}
