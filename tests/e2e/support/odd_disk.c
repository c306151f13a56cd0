/* Preloaded (LD_PRELOAD), a disk that no test can mount: two of three calls of posix_fallocate() are interrupted, and files take the flag
 * FS_NOCOW_FL while they are empty, as on btrfs. Says both on stderr. */
#include <errno.h>
#include <linux/fs.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

int posix_fallocate(int fd, off_t offset, off_t len)
{
  static _Thread_local unsigned calls;
  if (++calls % 3 != 0) {
    dprintf(STDERR_FILENO, "odd disk: interrupted\n");
    return EINTR;
  }
  return ftruncate(fd, offset + len) == 0 ? 0 : errno;
}

int ioctl(int fd, unsigned long request, int *flags)
{
  if (request == FS_IOC_SETFLAGS && (*flags & FS_NOCOW_FL) != 0 && lseek(fd, 0, SEEK_END) == 0) {
    dprintf(STDERR_FILENO, "odd disk: no copy on write\n");
  }
  return request == FS_IOC_GETFLAGS || request == FS_IOC_SETFLAGS ? 0 : (int)syscall(SYS_ioctl, fd, request, flags);
}
