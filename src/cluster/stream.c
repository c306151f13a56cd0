/* TCP connections, with or without TLS, on uv_poll_t: so all of them can share one read buffer, and the output of a loop iteration leaves
 * with one send(). OpenSSL works on the socket itself. */
#include "cluster/stream.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"

#ifndef MSG_NOSIGNAL
#define MSG_NOSIGNAL 0
#endif

#define KEPT_BYTES (16u << 10) /* memory that an empty buffer keeps */
#define REST_BYTES (64u << 10) /* a longer incomplete message grows in its own buffer, not in the shared one */

static void on_poll(uv_poll_t *poll, int status, int events);

/* Polls for the events that let the stream go on. In a TLS handshake, a read may have to wait until the socket is writable, and a write
 * until it is readable. */
static void watch(struct stream *s)
{
  bool has_room = s->blocked && (s->tls == NULL || !tls_send_wants_read(s->tls));
  bool crossed = s->tls != NULL && !s->ended && tls_recv_wants_write(s->tls);
  int events = (s->paused || s->connecting || s->half_closed ? 0 : UV_READABLE) | (s->connecting || has_room || crossed ? UV_WRITABLE : 0);
  if (s->closing || events == s->events) {
    return;
  }
  s->events = events;
  if (events == 0) {
    uv_poll_stop(&s->poll);
  } else {
    uv_poll_start(&s->poll, events, on_poll);
  }
}

static void end(struct stream *s, const char *why)
{
  if (!s->ended && !s->closing) {
    s->ended = true;
    s->paused = true;
    s->blocked = false;
    s->connecting = false;
    watch(s);
    s->user->ended(s->self, why);
  }
}

/* The reason for an errno; for EPROTO, that of TLS. */
static const char *describe(const struct stream *s, int error)
{
  return s->tls != NULL && error == EPROTO ? tls_link_why(s->tls) : strerror(error);
}

static void recount(struct stream *s)
{
  size_t now = s->in.len + stream_pending(s);
  s->hub->held = s->hub->held - s->held + now;
  s->held = now;
}

/* ---- out ---- */

static void give_memory_back(struct buf *b)
{
  if (b->cap > KEPT_BYTES) {
    buf_free(b);
  }
}

/* Sends until the queue is empty or the socket would block. 0 or an errno. */
static int write_queue(struct stream *s)
{
  s->blocked = false;
  while (stream_pending(s) > 0) {
    const char *from = s->out.data + s->out_begin;
    size_t len = stream_pending(s);
    ssize_t n = s->tls != NULL ? tls_send(s->tls, from, len) : send(s->fd, from, len, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n >= 0) {
      s->out_begin += (size_t)n;
      s->moved += (size_t)n;
    } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
      s->blocked = true;
      break;
    } else if (errno != EINTR) {
      return errno;
    }
  }
  if (s->out_begin >= s->out.len / 2) { /* not after each write: moving the long queue of a slow reader is expensive */
    buf_consume(&s->out, s->out_begin);
    s->out_begin = 0;
  }
  if (s->out.len == 0) {
    give_memory_back(&s->out);
  }
  recount(s);
  return 0;
}

static void write_now(struct stream *s)
{
  if (s->connecting || s->ended || s->closing) {
    return;
  }
  bool was_blocked = s->blocked;
  int error = write_queue(s);
  if (error != 0) {
    end(s, describe(s, error));
  } else if (s->blocked != was_blocked) {
    watch(s);
  }
  if (error == 0 && !s->blocked && s->user->drained != NULL) {
    s->user->drained(s->self);
  }
}

struct buf *stream_out(struct stream *s)
{
  if (!s->unsent) {
    s->unsent = true;
    s->next = s->hub->unsent;
    s->hub->unsent = s;
  }
  return &s->out;
}

void stream_flush(struct stream_hub *hub)
{
  while (hub->unsent != NULL) {
    struct stream *s = hub->unsent;
    hub->unsent = s->next;
    s->unsent = false;
    if (s->blocked) {
      recount(s);
    } else {
      write_now(s);
    }
  }
}

/* ---- in ---- */

/* Passes bytes to the owner and keeps those that it does not take. `bytes` lie in s->in (in_place), or begin with a copy of it. */
static void show(struct stream *s, struct slice bytes, bool in_place)
{
  size_t known = s->in.len;
  size_t taken = s->user->read(s->self, bytes);
  if (s->closing || s->ended) {
    return;
  }
  assert(taken <= bytes.len);
  if (in_place) {
    buf_consume(&s->in, taken);
  } else {
    size_t from = taken == 0 ? known : taken; /* the bytes kept before are in s->in already */
    if (taken > 0) {
      buf_clear(&s->in);
    }
    buf_append(&s->in, bytes.ptr + from, bytes.len - from);
  }
  if (s->in.len == 0) {
    give_memory_back(&s->in);
  }
  recount(s);
}

/* The other end has closed its sending side. The owner may still have output for it. */
static void take_silence(struct stream *s)
{
  s->half_closed = s->user->half_closed != NULL && s->user->half_closed(s->self);
  if (s->half_closed) {
    watch(s);
  } else {
    end(s, "closed by the other end");
  }
}

/* As recv(). With TLS, reads everything that has arrived: the socket does not become readable again for bytes that OpenSSL has taken from
 * it. */
static ssize_t receive(struct stream *s, char *to)
{
  ssize_t sum = 0;
  if (s->tls == NULL) {
    return recv(s->fd, to, STREAM_READ_BYTES, MSG_DONTWAIT);
  }
  while (sum <= (ssize_t)STREAM_READ_BYTES - TLS_RECORD_MAX) {
    ssize_t n = tls_recv(s->tls, to + sum, STREAM_READ_BYTES - (size_t)sum);
    if (n <= 0) {
      return sum > 0 ? sum : n; /* the next call reports an end or error again */
    }
    sum += n;
  }
  return sum;
}

static void read_some(struct stream *s)
{
  bool in_place = s->in.len > REST_BYTES;
  struct buf *to = in_place ? &s->in : &s->hub->scratch;
  if (!in_place) {
    buf_clear(to);
    buf_append_slice(to, buf_slice(&s->in));
  }
  char *at = buf_reserve(to, STREAM_READ_BYTES + 1);
  ssize_t n = receive(s, at);
  if (n > 0) {
    to->len += (size_t)n;
    s->moved += (size_t)n;
    show(s, buf_slice(to), in_place);
  } else if (n == 0) {
    take_silence(s);
  } else if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR) {
    end(s, describe(s, errno));
  }
}

static void finish_connecting(struct stream *s)
{
  int error = 0;
  socklen_t len = sizeof error;
  if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0) {
    error = errno;
  }
  if (error != 0) {
    end(s, strerror(error));
    return;
  }
  s->connecting = false;
  watch(s);
  if (s->user->opened != NULL) {
    s->user->opened(s->self);
  }
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
  struct stream *s = poll->data;
  if (s->connecting) {
    finish_connecting(s);
    return;
  }
  if ((events & UV_WRITABLE) != 0) {
    write_now(s);
  }
  /* uv_poll_t reports an error without its reason, which recv() returns. With TLS, both directions are tried: a handshake uses both. */
  if ((status < 0 || (events & UV_READABLE) != 0 || s->tls != NULL) && !s->ended && !s->closing && !s->paused && !s->half_closed) {
    read_some(s);
  }
  if (s->tls != NULL && !s->closing) {
    if (s->blocked) {
      write_now(s);
    }
    watch(s);
  }
}

void stream_pause(struct stream *s)
{
  if (!s->paused && !s->ended) {
    s->paused = true;
    watch(s);
  }
}

void stream_resume(struct stream *s)
{
  if (!s->paused || s->ended || s->closing) {
    return;
  }
  s->paused = false;
  watch(s);
  if (s->in.len > 0) {
    buf_reserve(&s->in, 1);
    show(s, buf_slice(&s->in), true);
  }
}

/* ---- life cycle ---- */

int stream_open(struct stream *s, struct stream_hub *hub, int fd, bool connecting, const struct stream_user *user, void *self)
{
  *s = (struct stream){.hub = hub, .user = user, .self = self, .fd = fd, .connecting = connecting};
  int error = uv_poll_init(hub->loop, &s->poll, fd);
  if (error != 0) {
    close(fd);
    return error;
  }
  s->poll.data = s;
  watch(s);
  return 0;
}

void stream_secure(struct stream *s, struct tls *t, bool dialled)
{
  s->tls = memory_must(tls_link_new(t, s->fd, dialled));
}

static void on_closed(uv_handle_t *handle)
{
  struct stream *s = handle->data;
  s->hub->held -= s->held;
  buf_free(&s->in);
  buf_free(&s->out);
  s->user->closed(s->self);
}

static void forget_unsent(struct stream *s)
{
  struct stream **at = &s->hub->unsent;
  if (!s->unsent) {
    return;
  }
  while (*at != s) {
    at = &(*at)->next;
  }
  *at = s->next;
  s->unsent = false;
}

void stream_close(struct stream *s)
{
  if (s->closing) {
    return;
  }
  if (!s->ended && !s->connecting) {
    write_queue(s);
  }
  s->closing = true;
  forget_unsent(s);
  /* uv_close() stops the polling at once, so the descriptor can be closed here, not only in on_closed(): a new connection may need it. */
  uv_close((uv_handle_t *)&s->poll, on_closed);
  tls_link_free(s->tls); /* sends close_notify, so before close() */
  s->tls = NULL;
  close(s->fd);
}

void stream_hub_free(struct stream_hub *hub)
{
  buf_free(&hub->scratch);
}
