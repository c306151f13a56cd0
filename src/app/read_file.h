#ifndef VORTEX_APP_READ_FILE_H
#define VORTEX_APP_READ_FILE_H

#include <stdbool.h>

#include "base/buf.h"

/* Appends a file's content, and a terminating NUL that is not counted. Reads at most about `max` bytes. False with errno. */
bool app_read_file(const char *path, size_t max, struct buf *out);

/* For the script "-": copies stdin to a file without a name, which can be read again and again. Returns its descriptor, or -1 with a
 * message on stderr. */
int app_copy_stdin(void);

#endif
