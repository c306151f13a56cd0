/* Replaces a file by write, fsync, rename, fsync of the folder, in this order. Without the first fsync, a power cut after the rename could
 * leave an empty file; without the second, the old one. */
#include "host/atomic_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "host/fds.h"

#define READ_BYTES 65536

int atomic_file_write(int dir, const char *name, struct slice text)
{
  char fresh[64];
  snprintf(fresh, sizeof fresh, "%s.new", name);
  int fd = openat(dir, fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) {
    return -1;
  }
  int result = !fds_write_all(fd, text.ptr, text.len) || fsync(fd) != 0 ? -1 : 0;
  int error = errno;
  if (close(fd) != 0 && result == 0) {
    result = -1;
    error = errno;
  }
  errno = error;
  return result != 0 || renameat(dir, fresh, dir, name) != 0 || fsync(dir) != 0 ? -1 : 0;
}

int atomic_file_read(int dir, const char *name, struct buf *text)
{
  int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    return -1;
  }
  size_t begin = text->len;
  ssize_t n = 1;
  while (n > 0 && text->len - begin <= ATOMIC_FILE_MAX_BYTES) {
    n = read(fd, buf_reserve(text, READ_BYTES), READ_BYTES);
    text->len += n > 0 ? (size_t)n : 0;
  }
  int error = n < 0 ? errno : n > 0 ? EFBIG : 0;
  close(fd);
  errno = error;
  return error == 0 ? 0 : -1;
}
