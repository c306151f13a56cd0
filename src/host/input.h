/* Reads lines from a descriptor on the event loop. Private to host.
 *
 * Pipes, sockets and terminals are polled, and read once per readiness, at most HOST_READ_BYTES at a time. Files and /dev/null cannot be
 * polled: they are read directly, one chunk per loop iteration. All lines of a chunk have the arrival time of the chunk.
 *
 * The sink may pause the input at any time, also between two lines of a chunk: the rest stays in the buffer. */
#ifndef VORTEX_HOST_INPUT_H
#define VORTEX_HOST_INPUT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "host/lines.h"

struct input_sink {
  void *self; /* first argument of each function */

  /* The loop is about to read. False if the input has been drained meanwhile: nothing is read this time. */
  bool (*turn)(void *self);

  /* A line without its newline; the byte after it is readable. Borrows line. */
  void (*line)(void *self, struct slice line, uint64_t arrival_ns);

  /* A line was longer than the limit. `head` is its beginning, borrowed. */
  void (*too_long)(void *self, struct slice head);

  /* No more lines: 0 at the end of the input, else the errno of the failed read. Called once. */
  void (*end)(void *self, int error);
};

enum input_kind {
  INPUT_PLAIN,  /* cannot be polled: read(2), which does not block for long */
  INPUT_STREAM, /* polled, read(2) */
  INPUT_SOCKET, /* polled, recv(2) */
};

struct input {
  int fd; /* owned */
  enum input_kind kind;
  struct lines lines;
  struct input_sink sink;
  uv_poll_t poll;
  uv_idle_t idle;
  bool started; /* between input_start() and input_stop() */
  bool paused;
  bool eof;
  bool ended;             /* sink.end has been called */
  int error;              /* errno of the failed read */
  uint64_t arrival_ns;    /* arrival time of the chunk in the buffer */
  uint64_t backdated_ns;  /* while backdated_bytes > 0: arrival time of what is read */
  size_t backdated_bytes; /* how many more bytes get this time */
};

/* Takes fd, which input_close() closes. Copies sink. 0, or a libuv error; in either case, the loop may have handles of `in`. */
int input_init(struct input *in, uv_loop_t *loop, int fd, size_t line_max_bytes, const struct input_sink *sink);

/* Starts reading. Cannot fail. */
void input_start(struct input *in);

/* Pause and resume reading and the delivery of lines. May be called at any time, also twice. Cannot fail. */
void input_pause(struct input *in);
void input_resume(struct input *in);

/* Stops reading for good. Cannot fail. */
void input_stop(struct input *in);

/* Unread bytes in the pipe or socket; 0 for a file. */
size_t input_waiting_bytes(const struct input *in);

/* For a process that was stopped and continues: reads until a read would block, and delivers the lines with the arrival time `arrival_ns`.
 * If the sink pauses the input, the rest keeps that time. Must not be called by the sink. */
void input_drain_backdated(struct input *in, uint64_t arrival_ns);

/* Closes the descriptor and frees the buffer. The handles must have been closed. */
void input_close(struct input *in);

#endif
