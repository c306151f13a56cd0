/* A process that kills the programs of a run and removes their folders when its pipe is closed. The kernel closes the pipe, too, so this
 * works after SIGKILL, where no handler of ours runs. PR_SET_PDEATHSIG alone would not reach the children of a wrapper script. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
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

/* A program may leave folders without the permission to write, as Go does in its cache of modules. */
static int unlock_folder(const char *path, const struct stat *status, int kind, struct FTW *place)
{
  (void)status;
  (void)place;
  if (kind == FTW_D || kind == FTW_DNR) {
    chmod(path, S_IRWXU);
  }
  return 0;
}

static _Noreturn void serve(const char *folder)
{
  pid_t *sessions = NULL;
  size_t count = 0, cap = 0;
  for (pid_t session; read(STDIN_FILENO, &session, sizeof session) == sizeof session;) {
    for (size_t i = 0; i < count; i++) {
      if (sessions[i] == -session) {
        sessions[i] = sessions[--count];
      }
    }
    if (session > 0) {
      sessions = memory_grow(sessions, &cap, count + 1, sizeof *sessions);
      sessions[count++] = session;
    }
  }
  for (size_t i = 0; i < count; i++) {
    process_signal_session(sessions[i], SIGKILL);
  }
  for (int i = 0; i < REMOVE_TRIES && nftw(folder, remove_entry, 16, FTW_DEPTH | FTW_PHYS) != 0; i++) {
    nftw(folder, unlock_folder, 16, FTW_PHYS);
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

void janitor_tell(const struct janitor *j, pid_t session)
{
  while (write(j->fd, &session, sizeof session) < 0 && errno == EINTR) {
  }
}

void janitor_finish(struct janitor *j)
{
  close(j->fd);
  process_waitpid(j->pid, NULL, 0);
}
