/* Takes descriptors 0, 1 and 2 under control at start-up. All checks and everything that can fail come first: an error leaves the
 * descriptors as they were. */
#include "host/fds.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"

enum {
  FIRST_FREE = 3
}; /* numbers below belong to stdin, stdout and stderr */

static int refuse(const char *what, const char *why)
{
  dprintf(STDERR_FILENO, "vortex-lua: %s %s\n", what, why);
  return -1;
}

static int check(int fd, int wrong_access, const char *name, const char *closed, const char *wrong)
{
  int flags = fcntl(fd, F_GETFL);
  if (flags < 0) {
    return refuse(name, closed);
  }
  if ((flags & O_ACCMODE) == wrong_access) {
    return refuse(name, wrong);
  }
  return 0;
}

/* Opens /dev/null as stderr if that is closed. Otherwise, the next file that is opened would be descriptor 2, and receive the log. */
static int occupy_stderr(void)
{
  if (fcntl(STDERR_FILENO, F_GETFD) >= 0) {
    return 0;
  }
  int null = open("/dev/null", O_RDWR);
  if (null < 0) {
    return -1;
  }
  if (null != STDERR_FILENO) {
    dup2(null, STDERR_FILENO);
    close(null);
  }
  return 0;
}

int fds_leave(void)
{
  int null = occupy_stderr() != 0 ? -1 : open("/dev/null", O_RDONLY);
  if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
    return refuse("cannot open /dev/null:", strerror(errno));
  }
  if (null >= FIRST_FREE) {
    close(null);
  }
  return 0;
}

int fds_take(int *in, int *out)
{
  if (check(STDIN_FILENO, O_WRONLY, "stdin", "is closed: a node reads its messages there", "is not open for reading") != 0 ||
      check(STDOUT_FILENO, O_RDONLY, "stdout", "is closed: a node writes its messages there", "is not open for writing") != 0) {
    return -1;
  }
  int moved_in = -1, moved_out = -1, null = -1;
  if (occupy_stderr() != 0 || (null = open("/dev/null", O_RDONLY | O_CLOEXEC)) < 0) {
    return refuse("cannot open /dev/null:", strerror(errno));
  }
  if ((moved_in = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, FIRST_FREE)) < 0 ||
      (moved_out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, FIRST_FREE)) < 0) {
    int error = errno;
    if (moved_in >= 0) {
      close(moved_in);
    }
    close(null);
    return refuse("cannot move stdin and stdout:", strerror(error));
  }
  /* Both targets are open: dup2() replaces them, and cannot run out of descriptors. */
  int at_in = dup2(null, STDIN_FILENO);
  int at_out = dup2(STDERR_FILENO, STDOUT_FILENO);
  assert(at_in == STDIN_FILENO && at_out == STDOUT_FILENO);
  (void)at_in;
  (void)at_out;
  close(null);
  *in = moved_in;
  *out = moved_out;
  return 0;
}

int fds_own(int fd, int access, bool *own)
{
  *own = false;
#ifdef __linux__
  char path[32];
  snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
  int reopened = open(path, access | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
  if (reopened >= 0) {
    close(fd);
    *own = true;
    return reopened;
  }
#else
  (void)access;
#endif
  return fd;
}

int fds_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd)
{
  int flags = fcntl(fd, F_GETFL);
  int error = uv_poll_init(loop, poll, fd);
  if (error == 0 && flags >= 0 && (flags & O_NONBLOCK) == 0) {
    fcntl(fd, F_SETFL, flags);
  }
  return error;
}

bool fds_write_all(int fd, const void *bytes, size_t len)
{
  for (size_t done = 0; done < len;) {
    ssize_t n = write(fd, (const char *)bytes + done, len - done);
    if (n >= 0) {
      done += (size_t)n;
    } else if (errno == EAGAIN) {
      poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}
