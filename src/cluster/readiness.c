/* A member is ready when /health would say so: then a rolling restart may go on. But while most members are down, it is ready without:
 * otherwise the first of several that are started one after the other would wait for ever. The protocol is that of sd_notify(3). */
#include "cluster/readiness.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/escape.h"
#include "json/iter.h"

#define PERIOD_MS 200
#define REPEAT_MS 10000 /* of a request without an answer */

/* Sends one datagram. A name that begins with @ is abstract: its first byte is zero, and it has no terminator. */
static bool notify(struct readiness *r, struct slice state)
{
  const char *name = getenv("NOTIFY_SOCKET");
  struct sockaddr_un to = {.sun_family = AF_UNIX};
  size_t len = name != NULL ? strlen(name) : 0;
  int error = EAFNOSUPPORT;
  if (len > 0 && len <= sizeof to.sun_path && (name[0] == '/' || name[0] == '@')) {
    memcpy(to.sun_path, name, len);
    to.sun_path[0] = name[0] == '@' ? '\0' : '/';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    error = fd < 0 || sendto(fd, state.ptr, state.len, MSG_NOSIGNAL, (const struct sockaddr *)&to, size) < 0 ? errno : 0;
    if (fd >= 0) {
      close(fd);
    }
  }
  if (error != 0 && len > 0 && !r->has_warned) {
    r->has_warned = true;
    host_log_printf(r->log, LOG_WARN, "cannot notify the service manager at NOTIFY_SOCKET=%s: %s", name, strerror(error));
  }
  return error != EAGAIN && error != EMFILE; /* these are worth another try */
}

static void on_health(void *arg, struct slice body)
{
  struct readiness *r = arg;
  r->ticket = 0;
  if (slice_equal(json_member(body, SLICE("type")), SLICE("\"error\""))) {
    struct buf why = {0};
    struct buf state = {0};
    json_value_string(json_member(body, SLICE("text")), &why);
    buf_append_str(&state, "STATUS=not serving yet: ");
    escape_text(&state, buf_slice(&why), ESCAPE_IN_LINE);
    notify(r, buf_slice(&state));
    buf_free(&why);
    buf_free(&state);
  } else if (notify(r, SLICE("READY=1\nSTATUS=has begun to serve"))) {
    uv_timer_stop(&r->timer);
  }
}

static void forget_request(struct readiness *r)
{
  if (r->ticket != 0) {
    clients_forget(r->clients, r->ticket);
  }
  r->ticket = 0;
}

static void on_timer(uv_timer_t *timer)
{
  struct readiness *r = timer->data;
  uint64_t now = uv_now(timer->loop);
  r->alone_ms = peers_majority_runs(r->peers) ? 0 : r->alone_ms + PERIOD_MS;
  if (!r->is_ready && r->alone_ms >= READINESS_ALONE_MS) {
    r->is_ready = notify(r, SLICE("READY=1\nSTATUS=not serving yet: most members are down"));
  }
  if (r->alone_ms == 0 && (r->ticket == 0 || now >= r->asked_ms + REPEAT_MS)) {
    forget_request(r);
    r->ticket = clients_request(r->clients, SLICE("{\"type\":\"vortex.cluster.health\"}"), on_health, r);
    r->asked_ms = now;
  }
}

void readiness_start(struct readiness *r, uv_loop_t *loop)
{
  if (getenv("NOTIFY_SOCKET") != NULL) {
    uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, on_timer, PERIOD_MS, PERIOD_MS);
  }
}

void readiness_stop(struct readiness *r)
{
  if (r->timer.data != NULL) {
    uv_timer_stop(&r->timer);
    forget_request(r);
    notify(r, SLICE("STOPPING=1"));
  }
}
