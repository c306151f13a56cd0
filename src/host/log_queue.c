/* An entry is written at once if the reader takes it, and not by a thread: the last lines before a crash are the ones that people need. A
 * full disk counts as a slow reader. */
#include "host/log_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "host/fds.h"

void log_queue_attach(struct log_queue *q, int fd)
{
  struct stat st = {0};
  bool own = true;
  if (q->fd >= 0) {
    close(q->fd);
  }
  fstat(fd, &st);
  q->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (S_ISFIFO(st.st_mode) || isatty(fd)) {
    q->fd = fds_own(q->fd, O_WRONLY, &own);
  }
  q->is_socket = S_ISSOCK(st.st_mode);
  q->may_block = !own;
}

void log_queue_free(struct log_queue *q)
{
  if (q->fd >= 0) {
    close(q->fd);
  }
  buf_free(&q->waiting);
}

static bool has_room(const struct log_queue *q, int timeout_ms)
{
  return poll(&(struct pollfd){.fd = q->fd, .events = POLLOUT}, 1, timeout_ms) == 1;
}

/* As write(), without blocking. */
static ssize_t write_some(const struct log_queue *q, const char *bytes, size_t len)
{
  if (q->is_socket) {
    return send(q->fd, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL);
  }
  if (q->may_block && !has_room(q, 0)) {
    errno = EAGAIN;
    return -1;
  }
  return write(q->fd, bytes, q->may_block && len > PIPE_BUF ? PIPE_BUF : len); /* a writable pipe takes that much */
}

void log_queue_flush(struct log_queue *q, int timeout_ms)
{
  uint64_t end_ns = uv_hrtime() + (uint64_t)timeout_ms * 1000000;
  size_t done = 0;
  while (done < q->waiting.len) {
    ssize_t n = write_some(q, q->waiting.data + done, q->waiting.len - done);
    if (n > 0) {
      done += (size_t)n;
    } else if (errno != EAGAIN || uv_hrtime() >= end_ns || !has_room(q, timeout_ms)) {
      break;
    }
  }
  buf_consume(&q->waiting, done);
  if (q->waiting.len == 0) {
    buf_free(&q->waiting);
  }
}

void log_queue_add(struct log_queue *q, struct slice entry)
{
  if (q->untold > 0 || q->waiting.len >= LOG_QUEUE_BYTES) {
    q->lost++;
    q->untold++;
  } else {
    buf_append_slice(&q->waiting, entry);
  }
  log_queue_flush(q, 0);
}

uint64_t log_queue_take_lost(struct log_queue *q)
{
  uint64_t count = q->waiting.len <= LOG_QUEUE_BYTES / 2 ? q->untold : 0;
  q->untold -= count;
  return count;
}
