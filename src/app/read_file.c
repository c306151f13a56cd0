/* Reads a file to its end, in chunks. It does not ask for the size first, which pipes do not have. */
#include "app/read_file.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "host/fds.h"

#define READ_CHUNK_BYTES (1u << 20)
#define SCRIPT_MAX_BYTES (64u << 20)

bool app_read_file(const char *path, size_t max, struct buf *out)
{
  FILE *file = fopen(path, "rb");
  if (file == NULL) {
    return false;
  }
  while (!feof(file) && !ferror(file) && out->len <= max) {
    size_t n = fread(buf_reserve(out, READ_CHUNK_BYTES), 1, READ_CHUNK_BYTES, file);
    out->len += n;
  }
  int error = ferror(file) ? errno : 0;
  (void)fclose(file);
  *buf_reserve(out, 1) = '\0';
  errno = error;
  return error == 0;
}

int app_copy_stdin(void)
{
  int fd = memfd_create("stdin", 0);
  char chunk[BUFSIZ];
  size_t total = 0;
  ssize_t n = -1;
  while (fd >= 0 && (n = read(STDIN_FILENO, chunk, sizeof chunk)) > 0) {
    total += (size_t)n;
    errno = EFBIG;
    if (total > SCRIPT_MAX_BYTES || !fds_write_all(fd, chunk, (size_t)n)) {
      break;
    }
  }
  if (n != 0) {
    perror("vortex-lua: cannot read the script from stdin");
    return -1;
  }
  return fd;
}
