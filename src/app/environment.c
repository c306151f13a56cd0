/* Variables that name no option are not errors. Others use the prefix too: for a service named vortex, Kubernetes sets VORTEX_PORT and
 * VORTEX_SERVICE_HOST in every pod. So no option may be named --port, or end in -port or -service-host. */
#include "app/environment.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/name.h"
#include "lab/run/print.h"

#define PREFIX     "VORTEX_"
#define NAME_BYTES 64

static void name_variable(const char *option, char name[NAME_BYTES])
{
  snprintf(name, NAME_BYTES, PREFIX "%s", option + 2);
  for (char *at = name; *at != '\0'; at++) {
    *at = *at == '-' ? '_' : (char)toupper((unsigned char)*at);
  }
}

const char *environment_get(const char *option)
{
  static const char blanks[] = " \t\r\n"; /* a file with CR LF, a YAML block */
  char name[NAME_BYTES];
  name_variable(option, name);
  const char *value = getenv(name);
  if (value == NULL) {
    return NULL;
  }
  value += strspn(value, blanks);
  size_t len = strlen(value);
  while (len > 0 && strchr(blanks, value[len - 1]) != NULL) {
    len--;
  }
  if (value[len] != '\0') { /* the environment keeps the shorter copy */
    char *copy = memory_must(strndup(value, len));
    setenv(name, copy, 1);
    free(copy);
    value = getenv(name);
  }
  return len > 0 ? value : NULL;
}

static bool parse_switch(const struct option_row *row, const char *text, void *field)
{
  static const char *const words[] = {"0", "1", "false", "true", "no", "yes", "off", "on"};
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    if (strcasecmp(text, words[i]) == 0) {
      *(bool *)field = i % 2 == 1;
      return true;
    }
  }
  return app_report_bad_value(row->name, "true or false", text);
}

static bool is_option(const struct option_row *row)
{
  return row->name != NULL && row->parse != NULL;
}

/* Warns of a variable that is one letter away from an option, or two from a long one. */
static void warn_of_typo(const struct command_line *c, struct slice given)
{
  char nearest[NAME_BYTES] = "";
  for (const struct option_row *row = c->rows; row->name != NULL || row->help != NULL; row++) {
    char name[NAME_BYTES] = "";
    if (!is_option(row)) {
      continue;
    }
    name_variable(row->name, name);
    size_t allowed = strlen(row->name) >= strlen("--client") ? 2 : 1;
    if (slice_equal(given, slice_of(name, strlen(name)))) {
      return;
    }
    if (given.len + allowed >= strlen(name) && name_distance(given, name) <= allowed && nearest[0] == '\0') {
      memcpy(nearest, name, sizeof name);
    }
  }
  if (nearest[0] != '\0') {
    lab_print(stderr, "vortex-lua: %.*s is no option, and is ignored; did you mean %s?", (int)given.len, given.ptr, nearest);
  }
}

bool environment_read(const struct command_line *c, void *target)
{
  for (char **variable = environ; *variable != NULL; variable++) {
    if (strncmp(*variable, PREFIX, strlen(PREFIX)) == 0) {
      warn_of_typo(c, slice_of(*variable, strcspn(*variable, "=")));
    }
  }
  for (const struct option_row *row = c->rows; row->name != NULL || row->help != NULL; row++) {
    const char *value = is_option(row) ? environment_get(row->name) : NULL;
    if (value == NULL) {
      continue;
    }
    char name[NAME_BYTES];
    struct option_row variable = *row;
    name_variable(row->name, name);
    variable.name = name;
    variable.parse = row->parse == option_flag ? parse_switch : row->parse;
    if (!option_store(&variable, value, target)) {
      return false;
    }
  }
  return true;
}
