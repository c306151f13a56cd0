/* Reads options from a file. The same functions parse them as on the command line, so names, values and errors are the same. */
#include "app/config_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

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

/* NULL, or what is wrong with a line. The parse function reports what is wrong with a value. */
static const char *take_line(char *line, const struct command_line *c, void *target)
{
  char *value = strchr(line, '=');
  if (value != NULL) {
    *value++ = '\0';
    value = trim(value);
  }
  const char *name = trim(line);
  const struct option_row *row = command_line_find(c, slice_of(name, strlen(name)));
  if (row == NULL || row->parse == NULL) {
    return "no option of this name can be in a file";
  }
  if (row->value == NULL && value != NULL) {
    return "this option has no value";
  }
  if (row->value != NULL && (value == NULL || *value == '\0')) {
    return "name = value expected";
  }
  return option_store(row, value, target) ? NULL : "invalid value";
}

bool config_file_read(const char *path, const struct command_line *c, void *target, struct buf *text)
{
  if (!app_read_file(path, SIZE_MAX_BYTES, text) || text->len > SIZE_MAX_BYTES) {
    lab_print(stderr, "vortex-lua: --config: %s: %s", path, text->len > SIZE_MAX_BYTES ? "too long" : strerror(errno));
    return false;
  }
  encoding_to_utf8(text);
  unsigned number = 0;
  for (char *line = text->data; line != NULL;) {
    char *next = strchr(line, '\n');
    number++;
    if (next != NULL) {
      *next++ = '\0';
    }
    char *rest = trim(line);
    const char *wrong = *rest == '\0' || *rest == '#' ? NULL : take_line(rest, c, target);
    if (wrong != NULL) {
      lab_print(stderr, "vortex-lua: %s:%u: %s: \"%s\"", path, number, wrong, trim(rest));
      return false;
    }
    line = next;
  }
  return true;
}
