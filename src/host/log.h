/* The node's log on stderr: one entry per call, as a line of text or as a JSON object.
 *
 *   12:34:56.789 n1 warn  skipped a line at byte 17: unexpected character
 *   2026-11-24T13:34:56.789+01:00 n1 warn  …                  a member of a cluster: local time (RFC 3339)
 *   {"time":"2026-11-24T12:34:56.789Z","node":"n1","level":"warn","text":"..."}
 *
 * Other times are UTC. Each entry is one write(2), so entries of several processes do not mix. In the text form, further lines are
 * indented, and control characters are escaped (base/escape.h): a message from another machine must not control the reader's terminal. JSON
 * has these characters as \uXXXX, so programs get the original text; bytes that are not UTF-8 are replaced. */
#ifndef VORTEX_HOST_LOG_H
#define VORTEX_HOST_LOG_H

#include <stdbool.h>
#include <time.h>

#include "base/slice.h"
#include "host/log_queue.h"
#include "node/env.h"

struct host_log {
  int fd;               /* where to write; not owned */
  enum log_level least; /* entries below this level are dropped */
  bool json;
  bool dated;              /* text has the date and the offset from UTC */
  struct log_queue *queue; /* takes the entries in the place of fd; NULL = none. Borrowed. */
  char node[32];           /* id of the node; "-" until host_log_name() */

  /* Called before an entry is written; NULL = nothing. Completes a protocol line that is half written to the same pipe. */
  void (*before_write)(void *arg);
  void *before_write_arg;

  time_t second; /* time of `date`; -1 = none yet */
  char date[24]; /* "2026-11-24T12:34:56" */
  char zone[16]; /* "+01:00" */
};

void host_log_init(struct host_log *log, int fd, enum log_level least, bool json);

/* Sets the id in entries; it is cut to fit. */
void host_log_name(struct host_log *log, struct slice id);

/* Writes an entry, without trailing newlines of the text. Without a queue, waits if a pipe is full. Ignores write errors: there is nowhere
 * to report them. Cannot fail. */
void host_log_write(struct host_log *log, enum log_level level, struct slice text);
void host_log_printf(struct host_log *log, enum log_level level, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Writes queued entries, for about timeout_ms at most, and the number of lost ones. False: some are left. */
bool host_log_flush(struct host_log *log, int timeout_ms);

/* Writes the last error of a process that has no memory left. Allocates none. */
void host_log_out_of_memory(const struct host_log *log);

/* Converts a level's name ("debug", "info", "warn", "error") to the level, -1 if there is none, and back. */
int host_log_level_from_name(const char *name);
const char *host_log_level_name(enum log_level level);

#endif
