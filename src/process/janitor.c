/* A process that kills the programs of a run and removes their folders when its pipe is closed. The kernel closes the pipe, too, so this
 * works after SIGKILL, where no handler of ours runs. PR_SET_PDEATHSIG alone would not reach the children of a wrapper script. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "base/memory.h"
#include "process/internal.h"

#define REMOVE_TRIES 10 /* a dying program may still create a file */

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
  (void)status;
  (void)kind;
  (void)place;
  return remove(path);
}

static _Noreturn void serve(const char *folder)
{
  pid_t *groups = NULL;
  size_t count = 0, cap = 0;
  for (pid_t group; read(STDIN_FILENO, &group, sizeof group) == sizeof group;) {
    for (size_t i = 0; i < count; i++) {
      if (groups[i] == -group) {
        groups[i] = groups[--count];
      }
    }
    if (group > 0) {
      groups = memory_grow(groups, &cap, count + 1, sizeof *groups);
      groups[count++] = group;
    }
  }
  for (size_t i = 0; i < count; i++) {
    kill(-groups[i], SIGKILL);
  }
  for (int i = 0; i < REMOVE_TRIES && nftw(folder, remove_entry, 16, FTW_DEPTH | FTW_PHYS) != 0; i++) {
    poll(NULL, 0, 20);
  }
  _exit(0);
}

bool janitor_start(struct janitor *j, const char *folder)
{
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) {
    return false;
  }
  *j = (struct janitor){.pid = fork(), .fd = ends[1]};
  if (j->pid == 0) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid();
    dup2(ends[0], STDIN_FILENO);
    spawn_close_from(STDOUT_FILENO);
    serve(folder);
  }
  close(ends[0]);
  if (j->pid < 0) {
    close(ends[1]);
  }
  return j->pid > 0;
}

void janitor_tell(const struct janitor *j, pid_t group)
{
  while (write(j->fd, &group, sizeof group) < 0 && errno == EINTR) {
  }
}

void janitor_finish(struct janitor *j)
{
  close(j->fd);
  process_waitpid(j->pid, NULL, 0);
}
