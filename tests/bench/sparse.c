/* Preloaded into members whose files are in memory (growth.lua). A disk reserves a file's blocks at once. tmpfs allocates each page, which
 * holds the log's writer for a fifth of a second at each large snapshot. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int posix_fallocate(int fd, off_t offset, off_t len)
{
  return ftruncate(fd, offset + len) == 0 ? 0 : errno;
}
