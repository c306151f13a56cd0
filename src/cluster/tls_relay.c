/* Copies bytes between a TLS stream and a socket pair. So HTTPS has the certificates, renewal and messages of the other ports: the HTTP
 * library's own TLS is GnuTLS, which cannot be linked statically. A side is read only when its last bytes have left on the other. */
#include "cluster/tls_relay.h"

#include <unistd.h>

static size_t pass(struct stream *from, struct stream *to, struct slice bytes)
{
  buf_append_slice(stream_out(to), bytes);
  stream_pause(from);
  return bytes.len;
}

static size_t outer_read(void *self, struct slice bytes)
{
  struct tls_relay *r = self;
  r->is_known = tls_link_has_certificate(r->outer.tls);
  return pass(&r->outer, &r->inner, bytes);
}

static size_t inner_read(void *self, struct slice bytes)
{
  struct tls_relay *r = self;
  return pass(&r->inner, &r->outer, bytes);
}

static void outer_drained(void *self)
{
  struct tls_relay *r = self;
  stream_resume(&r->inner);
}

static void inner_drained(void *self)
{
  struct tls_relay *r = self;
  stream_resume(&r->outer);
}

static bool outer_half_closed(void *self)
{
  const struct tls_relay *r = self;
  return shutdown(r->inner.fd, SHUT_WR) == 0;
}

void tls_relay_close(struct tls_relay *r)
{
  if (r->outer.closing) {
    return;
  }
  char last[TLS_RECORD_MAX]; /* an error response, if the request was not read to its end */
  ssize_t n = recv(r->inner.fd, last, sizeof last, MSG_DONTWAIT);
  if (n > 0) {
    buf_append(stream_out(&r->outer), last, (size_t)n);
  }
  stream_close(&r->outer);
  stream_close(&r->inner);
}

static void on_ended(void *self, const char *why)
{
  struct tls_relay *r = self;
  if (tls_link_is_refused(r->outer.tls)) {
    r->refused(r->arg, why);
  }
  tls_relay_close(r);
}

static void on_closed(void *self)
{
  struct tls_relay *r = self;
  if (--r->open == 0) {
    r->closed(r->arg);
  }
}

static const struct stream_user outer_user = {
    .read = outer_read, .half_closed = outer_half_closed, .drained = outer_drained, .ended = on_ended, .closed = on_closed};
static const struct stream_user inner_user = {.read = inner_read, .drained = inner_drained, .ended = on_ended, .closed = on_closed};

int tls_relay_open(struct tls_relay *r, struct stream_hub *hub, struct tls *tls, int fd)
{
  int pair[2] = {-1, -1};
  if (stream_open(&r->outer, hub, fd, false, &outer_user, r) != 0) {
    return -1;
  }
  r->open = 1;
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0 ||
      stream_open(&r->inner, hub, pair[0], false, &inner_user, r) != 0) {
    if (pair[1] >= 0) {
      close(pair[1]);
    }
    stream_close(&r->outer);
    return -1;
  }
  r->open = 2;
  stream_secure(&r->outer, tls, false);
  tls_link_allow_anonymous(r->outer.tls);
  return pair[1];
}
