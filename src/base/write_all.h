/* write(2) without short writes. Inline, so that the archive of base stays pure; lint.purity reports a pure module that calls it. */
#ifndef VORTEX_BASE_WRITE_ALL_H
#define VORTEX_BASE_WRITE_ALL_H

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <unistd.h>

/* Blocks until all bytes are written, even if the descriptor is non-blocking. False: errno has the reason. Async-signal-safe. */
static inline bool write_all(int fd, const void *bytes, size_t len)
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

#endif
