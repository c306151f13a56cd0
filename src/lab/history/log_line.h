/* The lines of jepsen.log and history.txt. An operation is printed as process, :type, :f, value and error with tabs between them
 * (jepsen.print/op->str); in a log, behind whatever the logger puts first. */
#ifndef VORTEX_LAB_HISTORY_LOG_LINE_H
#define VORTEX_LAB_HISTORY_LOG_LINE_H

#include "base/slice.h"

/* The position of the process, if the line looks like an operation, even a damaged one. Otherwise NULL. */
const char *log_line_operation(struct slice line);

/* Finds a time such as "2024-01-31 23:59:59,123" in a text. *ns counts from 1970, as if it were UTC. */
bool log_line_time(struct slice text, int64_t *ns);

#endif
