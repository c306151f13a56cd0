/* Creates folders from the top down. Each new name is synced: a log in a folder that a power cut takes away was never durable. */
#include "host/private_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"

void private_folder_sync_name(const char *path)
{
  char *copy = memory_must(strdup(path));
  int dir = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir >= 0) {
    fsync(dir);
    close(dir);
  }
  free(copy);
}

bool private_folder_make(const char *path)
{
  int error = 0;
  for (size_t len = 0; path[len] != '\0' && error == 0;) {
    len += strcspn(path + len, "/");
    len += strspn(path + len, "/");
    char *part = memory_must(strndup(path, len));
    if (mkdir(part, path[len] == '\0' ? 0700 : 0777) == 0) {
      private_folder_sync_name(part);
    } else if (errno != EEXIST) {
      error = errno;
    }
    free(part);
  }
  errno = error;
  return error == 0;
}
