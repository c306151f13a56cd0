/* The request of `vortex-lua cluster script FILE`. */
#ifndef VORTEX_APP_SCRIPT_REQUEST_H
#define VORTEX_APP_SCRIPT_REQUEST_H

#include <stdbool.h>

#include "base/buf.h"

/* Appends the request's body, with the file and its modules. False: the reason is on stderr. */
bool script_request_write(const char *path, struct buf *out);

#endif
