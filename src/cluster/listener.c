/* Accepts a limited number of connections at a time, so that the loop also gets to its other work. Without free descriptors it pauses, and
 * the log says so once. */
#include "cluster/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define AT_ONCE 64 /* connections accepted in one loop iteration */

static void on_poll(uv_poll_t *poll, int status, int events);

static void on_rested(uv_timer_t *timer)
{
  struct listener *l = timer->data;
  uv_poll_start(&l->poll, UV_READABLE, on_poll);
}

/* Whether accept() would fail again at once: descriptors or memory are used up. */
static bool is_lasting(int error)
{
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

static void pause_accept(struct listener *l, int error)
{
  if (!l->said) {
    host_log_printf(l->config.log, LOG_WARN, "cannot accept %s for now: %s", l->config.whom, strerror(error));
    l->said = true;
  }
  uv_poll_stop(&l->poll);
  uv_timer_start(&l->rest, on_rested, LISTENER_REST_MS, 0);
}

/* POSIX assigns the lowest free descriptor: one near the limit means that nearly all are in use. */
static bool is_scarce(const struct listener *l, int fd)
{
  struct rlimit limit;
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY && (rlim_t)fd + l->config.reserved >= limit.rlim_cur;
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
  struct listener *l = poll->data;
  (void)status;
  (void)events;
  for (int i = 0; i < AT_ONCE && uv_is_active((uv_handle_t *)poll); i++) {
    int yes = 1;
    struct sockaddr_storage from = {.ss_family = AF_UNSPEC};
    socklen_t len = sizeof from;
    int fd = accept(l->fd, (struct sockaddr *)&from, &len);
    if (fd < 0 && is_lasting(errno)) {
      pause_accept(l, errno);
    }
    if (fd < 0) {
      return; /* the queue is empty, or a client has given up: the loop calls again if there are more */
    }
    if (fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0) {
      close(fd);
      continue;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &yes, sizeof yes);
    l->said = false;
    l->config.accepted(l->config.arg, fd, (const struct sockaddr *)&from, is_scarce(l, fd));
  }
}

void listener_start(struct listener *l, uv_loop_t *loop, const struct listener_config *config, int fd)
{
  *l = (struct listener){.config = *config, .fd = fd};
  uv_poll_init(loop, &l->poll, fd);
  uv_timer_init(loop, &l->rest);
  l->poll.data = l->rest.data = l;
  uv_poll_start(&l->poll, UV_READABLE, on_poll);
}

int listener_reuse_descriptor(int fd)
{
  int lower = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  close(fd);
  return lower;
}

void listener_stop(struct listener *l)
{
  if (!uv_is_closing((uv_handle_t *)&l->poll)) {
    uv_poll_stop(&l->poll);
    uv_timer_stop(&l->rest);
  }
}

void listener_close(struct listener *l)
{
  uv_close((uv_handle_t *)&l->poll, NULL);
  uv_close((uv_handle_t *)&l->rest, NULL);
  close(l->fd);
}

unsigned listener_raise_limit(void)
{
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return 256; /* the lowest default of common systems */
  }
  if (limit.rlim_cur != limit.rlim_max) {
    struct rlimit raised = {.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0) {
      limit = raised;
    }
  }
  return limit.rlim_cur > 1u << 20 ? 1u << 20 : (unsigned)limit.rlim_cur;
}
