/* A configuration file: one option per line, with the names of the command line.
 *
 *   # member one
 *   id = n1
 *   client = 127.0.0.1:8001
 *   log-json
 *
 * Blanks around names and values are ignored, and so are lines that begin with #. */
#ifndef VORTEX_APP_CONFIG_FILE_H
#define VORTEX_APP_CONFIG_FILE_H

#include "app/command_line.h"
#include "base/buf.h"

/* Reads the file into *text, and stores its options in `target`; values point into *text. False: a message with file and line is on
 * stderr. */
bool config_file_read(const char *path, const struct command_line *c, void *target, struct buf *text);

#endif
