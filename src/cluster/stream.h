/* Non-blocking TCP connections on the event loop. Private to cluster.
 *
 * Output is queued, and sent in one piece when the hub is flushed, before the loop waits. Input is read into memory that all connections
 * share; only an incomplete message is kept per connection, so an idle one costs a few hundred bytes. */
#ifndef VORTEX_CLUSTER_STREAM_H
#define VORTEX_CLUSTER_STREAM_H

#include <stdbool.h>
#include <uv.h>

#include "base/buf.h"
#include "cluster/tls.h"

#define STREAM_READ_BYTES (256u << 10) /* per read */

struct stream;

/* Shared by all connections of a loop. All zero but `loop`. */
struct stream_hub {
  uv_loop_t *loop;
  struct buf scratch;
  struct stream *unsent; /* streams with new output */
  size_t held;           /* bytes kept for all streams, incomplete messages and unsent output, as of the last flush */
};

/* Callbacks of a stream's owner. `self` is their first argument. */
struct stream_user {
  void (*opened)(void *self); /* the connection is established. NULL = it was from the start */

  /* Bytes have arrived. They begin with those that were not taken before. Returns how many are taken; the rest is passed again with the
   * next bytes. One byte after them is readable. May close the stream. */
  size_t (*read)(void *self, struct slice bytes);

  /* The other end has closed its sending side. True: the stream stays open for writing. NULL = the stream ends. */
  bool (*half_closed)(void *self);

  void (*drained)(void *self); /* all output is sent. May be NULL */

  void (*ended)(void *self, const char *why); /* the stream has ended; to be closed now or later. Called once */
  void (*closed)(void *self);                 /* after stream_close(): the stream's memory may be freed */
};

struct stream {
  struct stream_hub *hub;
  const struct stream_user *user;
  void *self;
  uv_poll_t poll;
  int fd;               /* owned */
  struct tls_link *tls; /* NULL = no TLS */
  int events;           /* UV_READABLE and UV_WRITABLE, as polled for */
  struct buf in;
  struct buf out;
  size_t out_begin;
  size_t held;         /* this stream's part of hub->held */
  uint64_t moved;      /* bytes received and sent */
  struct stream *next; /* in hub->unsent */
  bool unsent;         /* it is in hub->unsent */
  bool connecting;
  bool blocked; /* the last write would have blocked */
  bool paused;
  bool half_closed; /* the other end has closed its sending side */
  bool ended;
  bool closing;
};

/* Takes fd, a non-blocking socket that is connected, or `connecting`. `s` is zeroed memory that must not move until closed() has been
 * called. 0, or a libuv error: then fd is closed and `s` may be freed. */
int stream_open(struct stream *s, struct stream_hub *hub, int fd, bool connecting, const struct stream_user *user, void *self);

/* Uses TLS; call it right after stream_open(). `dialled`: this end has connected, and is the TLS client. Borrows t for the stream's
 * life. */
void stream_secure(struct stream *s, struct tls *t, bool dialled);

/* The buffer to append output to. Borrowed until the next call of a stream function. */
struct buf *stream_out(struct stream *s);

/* Unsent bytes. */
static inline size_t stream_pending(const struct stream *s)
{
  return s->out.len - s->out_begin;
}

/* Stops and resumes reading. Bytes that were not taken are passed again within stream_resume(), which must not be called from read(). */
void stream_pause(struct stream *s);
void stream_resume(struct stream *s);

/* Closes the stream, after sending what the socket takes without blocking. Its descriptor is free at once. Afterwards only closed() is
 * called. May be called twice. */
void stream_close(struct stream *s);

/* Sends the queued output of all streams. */
void stream_flush(struct stream_hub *hub);

/* Frees the shared memory. */
void stream_hub_free(struct stream_hub *hub);

#endif
