/* A removed file is cut from its end. Errors only end that: close() frees the rest. */
#include "host/removed_file.h"

#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PAUSE_US   10000
#define ROOM_BYTES (UINT64_C(1) << 30) /* must be free, beside twice the file's size */

/* Linux grants a write lease only to the one descriptor of a file: fcntl(2). An open() meanwhile sends a signal; SIGURG is ignored. */
static bool is_only_descriptor(int fd)
{
  return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 && fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

static bool is_worth_a_step(int fd, struct stat *st)
{
  struct statvfs disk;
  return fstat(fd, st) == 0 && st->st_size > REMOVED_FILE_STEP_BYTES && fstatvfs(fd, &disk) == 0 &&
         (uint64_t)disk.f_bavail * disk.f_frsize >= ROOM_BYTES + 2 * (uint64_t)st->st_size;
}

bool removed_file_may_shrink(int fd)
{
  struct stat st;
  return is_worth_a_step(fd, &st) && st.st_nlink == 0 && is_only_descriptor(fd);
}

bool removed_file_shrink(int fd)
{
  struct stat st;
  bool more = is_worth_a_step(fd, &st);
  more = ftruncate(fd, more ? st.st_size - REMOVED_FILE_STEP_BYTES : 0) == 0 && more;
  usleep(PAUSE_US);
  return more;
}
