/* Polls the files' times and sizes. inotify would miss saves in folders that a container or a virtual machine shares with its host. */
#include "app/watch.h"

#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mix.h"

#define POLL_MS 150
#define DEPTH   3 /* levels of folders, for `require "a.b.c"`. The script may lie at the top of a large tree. */

static uint64_t file_stamp(const char *path)
{
  struct stat is;
  if (stat(path, &is) != 0) {
    return 0;
  }
  return mix_pair(mix_pair((uint64_t)is.st_mtim.tv_sec, (uint64_t)is.st_mtim.tv_nsec), mix_pair(is.st_ino, (uint64_t)is.st_size));
}

static uint64_t modules_stamp(const char *script)
{
  char *path = realpath(script, NULL);
  if (path == NULL) {
    return 0;
  }
  struct buf pattern = {0};
  uint64_t stamp = 0;
  for (const char *p = path, *end = strrchr(path, '/'); p < end; p++) {
    buf_printf(&pattern, strchr("*?[\\", *p) != NULL ? "\\%c" : "%c", *p);
  }
  for (int level = 0; level < DEPTH; level++) {
    glob_t found = {0};
    buf_printf(&pattern, "/*.lua%c", '\0');
    glob(pattern.data, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
      stamp += file_stamp(found.gl_pathv[i]);
    }
    globfree(&found);
    pattern.len -= sizeof ".lua";
  }
  buf_free(&pattern);
  free(path);
  return stamp;
}

static uint64_t stamp_of(const struct lab_options *o)
{
  struct lab_header header;
  lab_header_read(o->base.script, &header);
  const char *workload = o->given & LAB_GIVEN_WORKLOAD ? o->base.workload : header.workload;
  uint64_t old = o->base.old_script != NULL ? file_stamp(o->base.old_script) : 0;
  return old + file_stamp(o->base.script) + modules_stamp(o->base.script) + (strpbrk(workload, "./") != NULL ? file_stamp(workload) : 0);
}

/* Returns the new stamp when it has held for one interval: editors save in several steps. The child has ended then. */
static uint64_t wait_for_save(const struct lab_options *o, uint64_t tested, pid_t child)
{
  uint64_t stamp = tested;
  for (uint64_t before = tested; stamp == tested || stamp != before; stamp = stamp_of(o)) {
    before = stamp;
    poll(NULL, 0, POLL_MS);
    if (child > 0 && waitpid(child, NULL, WNOHANG) == child) {
      child = 0;
      fputs("\nWaiting for the next save. Ctrl-C ends it.\n", stderr);
    }
  }
  if (child > 0) {
    kill(child, SIGTERM);
    waitpid(child, NULL, 0);
  }
  return stamp;
}

bool watch_fork_on_save(const struct lab_options *o)
{
  uint64_t stamp = stamp_of(o);
  pid_t child;
  while ((child = fork()) > 0) {
    stamp = wait_for_save(o, stamp, child);
    fputs("\n==== saved: testing again ====\n\n", stderr);
  }
  if (child < 0) {
    perror("vortex-lua: --watch: cannot make a process");
    return false;
  }
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  return true;
}
