/* A configuration file: one option per line, with the names of the command line.
 *
 *   # member one
 *   id = n1
 *   client = 127.0.0.1:8001
 *   data = "/srv/disk #2/n1"  # on the SSD
 *   log-json
 *
 * Blanks around names and values are ignored, no-break spaces too. A # at the start of a line or after a blank begins a comment. A value
 * in single or double quotes is their content; there are no escapes. */
#ifndef VORTEX_APP_CONFIG_FILE_H
#define VORTEX_APP_CONFIG_FILE_H

#include "app/command_line.h"
#include "base/buf.h"

/* Reads the file into *text, and stores its options in `target`; values point into *text. False: a message with file and line is on
 * stderr. */
bool config_file_read(const char *path, const struct command_line *c, void *target, struct buf *text);

/* Whether this text, behind a value, is a comment. */
bool config_file_is_comment(char *text);

#endif
