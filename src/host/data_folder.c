/* Data folders of Maelstrom nodes. Maelstrom gives a restarted node no folder of its own and does not say that it is a restart, so both are
 * derived from the parent process and the id of the init message. */
#include "host/data_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCK_NAME "lock"
#define NOTE_NAME "start"

enum {
  FILE_MAX_BYTES = 64, /* bytes of a saved id; Maelstrom's are shorter */
  STAT_MAX_BYTES = 4096,
};

static void terminate(struct buf *path)
{
  *buf_reserve(path, 1) = '\0';
}

/* ---- processes ---- */

/* Start time of a process; 0 = it has ended, or the system does not tell. */
static unsigned long long start_of(long pid)
{
  char path[64];
  snprintf(path, sizeof path, "/proc/%ld/stat", pid);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    return 0;
  }
  char text[STAT_MAX_BYTES];
  ssize_t n = read(fd, text, sizeof text - 1);
  close(fd);
  if (n <= 0) {
    return 0;
  }
  text[n] = '\0';
  const char *at = strrchr(text, ')'); /* the second field is the command's name, which may have spaces and parentheses */
  for (int field = 2; at != NULL && field < 22; field++) {
    at = strchr(at + 1, ' '); /* starttime is the 22nd field (proc(5)) */
  }
  return at == NULL ? 0 : strtoull(at + 1, NULL, 10);
}

struct data_folder_parent data_folder_parent(void)
{
  long pid = (long)getppid();
  return (struct data_folder_parent){.pid = pid, .start = start_of(pid)};
}

static bool is_alive(const struct data_folder_parent *p)
{
  if (p->start != 0) {
    return start_of(p->pid) == p->start;
  }
  return kill((pid_t)p->pid, 0) == 0 || errno == EPERM;
}

/* ---- the folder ---- */

/* Appends a node's id as a file name: all but letters, digits, - and _ becomes %XX. */
static void append_name(struct buf *path, struct slice node)
{
  for (size_t i = 0; i < node.len; i++) {
    char c = node.ptr[i];
    bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
    if (plain) {
      buf_append_char(path, c);
    } else {
      buf_printf(path, "%%%02X", (unsigned char)c);
    }
  }
}

/* Creates a folder with access for this user only, or checks that an existing one is this user's: others can guess names in the temporary
 * directory, and create them first. */
static int make_own(const char *path)
{
  struct stat st;
  if (mkdir(path, 0700) != 0 && errno != EEXIST) {
    return errno;
  }
  if (lstat(path, &st) != 0) {
    return errno;
  }
  return !S_ISDIR(st.st_mode) ? ENOTDIR : st.st_uid != geteuid() ? EACCES : 0;
}

/* Appends the folder in the temporary directory that all nodes of this user share. */
static void append_base(struct buf *path)
{
  const char *tmp = getenv("TMPDIR");
  buf_printf(path, "%s/vortex-lua-%lu", tmp != NULL && tmp[0] == '/' ? tmp : "/tmp", (unsigned long)geteuid());
  terminate(path);
}

static int open_temporary(struct buf *path, const struct data_folder_parent *parent, struct slice node)
{
  append_base(path);
  int error = make_own(path->data);
  if (error != 0) {
    return error;
  }
  buf_printf(path, "/%ld-%llu-", parent->pid, parent->start);
  append_name(path, node);
  terminate(path);
  return make_own(path->data);
}

int data_folder_open(struct buf *path, const char *root, const struct data_folder_parent *parent, struct slice node)
{
  if (root == NULL) {
    return open_temporary(path, parent, node);
  }
  buf_append_str(path, root);
  terminate(path);
  if (mkdir(path->data, 0777) != 0 && errno != EEXIST) {
    return errno;
  }
  buf_append_char(path, '/');
  append_name(path, node);
  terminate(path);
  return mkdir(path->data, 0777) != 0 && errno != EEXIST ? errno : 0;
}

int data_folder_lock(int dir)
{
  int fd = openat(dir, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
  if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
    int code = errno;
    close(fd);
    errno = code;
    return -1;
  }
  return fd;
}

/* ---- folders of ended processes ---- */

/* Removes a folder and its files, the lock last, unless a process holds the lock. Errors are ignored: what is left does no harm. */
static void remove_unheld(int base, const char *name)
{
  // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): dirfd() of an open folder does not fail
  int fd = openat(base, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  int lock = fd < 0 ? -1 : data_folder_lock(fd);
  DIR *dir = lock < 0 ? NULL : fdopendir(fd);
  if (dir != NULL) {
    for (struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
      if (strcmp(e->d_name, LOCK_NAME) != 0) {
        unlinkat(fd, e->d_name, 0);
      }
    }
    unlinkat(fd, LOCK_NAME, 0);
    unlinkat(base, name, AT_REMOVEDIR);
    closedir(dir);
  } else if (fd >= 0) {
    close(fd);
  }
  if (lock >= 0) {
    close(lock);
  }
}

void data_folder_remove_orphans(void)
{
  struct buf base = {0};
  append_base(&base);
  DIR *dir = opendir(base.data);
  buf_free(&base);
  if (dir == NULL) {
    return;
  }
  for (struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
    struct data_folder_parent p;
    if (sscanf(e->d_name, "%ld-%llu-", &p.pid, &p.start) == 2 && p.pid > 0 && !is_alive(&p)) {
      remove_unheld(dirfd(dir), e->d_name);
    }
  }
  closedir(dir);
}

/* ---- whether it is still the same cluster ---- */

/* Parses a JSON integer. False if it is none, or does not fit. */
static bool read_id(struct slice token, unsigned long long *out)
{
  char text[FILE_MAX_BYTES];
  if (token.len == 0 || token.len >= sizeof text) {
    return false;
  }
  memcpy(text, token.ptr, token.len);
  text[token.len] = '\0';
  char *end;
  errno = 0;
  *out = strtoull(text, &end, 10);
  return text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0;
}

int data_folder_is_stale(int dir, struct slice start, size_t nodes, bool *stale)
{
  unsigned long long id;
  unsigned long long noted;
  *stale = true;
  if (!read_id(start, &id) || id < 2 * (unsigned long long)nodes) {
    return 0;
  }
  int fd = openat(dir, NOTE_NAME, O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    return errno == ENOENT ? 0 : errno;
  }
  char text[FILE_MAX_BYTES];
  ssize_t n = read(fd, text, sizeof text);
  int error = n < 0 ? errno : 0;
  close(fd);
  *stale = n <= 0 || !read_id(slice_of(text, (size_t)n), &noted) || id <= noted;
  return error;
}

int data_folder_note_start(int dir, struct slice start)
{
  unsigned long long id;
  if (!read_id(start, &id)) {
    return unlinkat(dir, NOTE_NAME, 0) == 0 || errno == ENOENT ? 0 : errno;
  }
  int fd = openat(dir, NOTE_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
  if (fd < 0) {
    return errno;
  }
  /* A fixed length and a single write: if the node is killed here, the file has the old id or the new one. */
  char text[FILE_MAX_BYTES];
  int len = snprintf(text, sizeof text, "%020llu", id);
  ssize_t n = pwrite(fd, text, (size_t)len, 0);
  int error = n == len ? 0 : n < 0 ? errno : ENOSPC;
  close(fd);
  return error;
}
