/* Starts a program with nothing of ours: its own session, folder and environment, default signals, and three pipes. Whatever it inherited
 * would be a hidden input of the run. */
#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/memory.h"
#include "process/internal.h"

#define REPORT_FD 3

struct failure {
  const char *call; /* a literal, so valid on both sides of the fork; NULL = no failure */
  int error;
};

void spawn_close_from(int first)
{
  if (syscall(SYS_close_range, first, ~0u, 0) != 0) { /* before Linux 5.9 */
    long end = sysconf(_SC_OPEN_MAX);
    for (int fd = first; fd < end && fd <= UINT16_MAX; fd++) {
      close(fd);
    }
  }
}

static char **with_tmpdir(char **env, const char *folder)
{
  size_t count = 0;
  for (; env[count] != NULL; count++) {
    if (strncmp(env[count], "TMPDIR=", 7) == 0) {
      return env;
    }
  }
  struct buf variable = {0};
  buf_printf(&variable, "TMPDIR=%s%c", folder, '\0');
  char **all = memcpy(memory_zeroed(count + 2, sizeof *all), env, count * sizeof *all);
  all[count] = variable.data;
  return all;
}

static _Noreturn void fail(const char *call)
{
  struct failure failure = {call, errno};
  _exit(write(REPORT_FD, &failure, sizeof failure) > 0 ? 127 : 126);
}

static _Noreturn void become_program(const struct process *p, int report_fd)
{
  const struct process_program *program = p->set->program;
  setsid();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  janitor_tell(&p->set->janitor, getpid());
  for (int fd = 0; fd < 3; fd++) {
    dup2(p->pipes[fd][fd != STDIN_FILENO], fd);
    fcntl(fd, F_SETFD, 0); /* if our stdin is closed, the pipe has this number already, and dup2 leaves O_CLOEXEC */
  }
  dup3(report_fd, REPORT_FD, O_CLOEXEC);
  spawn_close_from(REPORT_FD + 1);
  for (int number = 1; number < NSIG; number++) {
    signal(number, SIG_DFL);
  }
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  setrlimit(RLIMIT_CORE, &(struct rlimit){0}); /* shrinking repeats a crash hundreds of times */
  struct buf folder = {0};
  buf_printf(&folder, "%s/%s%c", p->set->folder.data, p->start.name, '\0');
  mkdir(folder.data, 0700);
  if (chdir(program->cwd != NULL ? program->cwd : folder.data) != 0) {
    fail("chdir");
  }
  char **env = with_tmpdir(program->env, folder.data);
  const char *failed = program->real_time ? NULL : tracer_prepare_child();
  if (failed == NULL) {
    execve(program->argv[0], program->argv, env);
  }
  fail(failed != NULL ? failed : "execve");
}

static struct failure spawn(struct process *p)
{
  int report[2];
  for (int fd = 0; fd < 3; fd++) {
    if (pipe2(p->pipes[fd], O_CLOEXEC) != 0) {
      return (struct failure){"pipe", errno};
    }
    fcntl(p->pipes[fd][fd == STDIN_FILENO], F_SETFL, O_NONBLOCK);
  }
  if (pipe2(report, O_CLOEXEC) != 0) {
    return (struct failure){"pipe", errno};
  }
  p->pid = fork();
  if (p->pid == 0) {
    become_program(p, report[1]);
  }
  close(report[1]);
  struct failure failure = {.call = p->pid < 0 ? "fork" : p->set->program->real_time ? NULL : tracer_attach(p)};
  failure.error = errno;
  if (failure.call != NULL && p->pid > 0 && !p->ended) {
    kill(p->pid, SIGKILL);
  }
  while (read(report[0], &failure, sizeof failure) < 0 && errno == EINTR) { /* the child knows better */
  }
  close(report[0]);
  return failure;
}

bool spawn_program(struct process *p, struct buf *why)
{
  struct failure failure = spawn(p);
  if (failure.call != NULL) {
    buf_printf(why, "%s: %s", failure.call, strerror(failure.error));
  }
  return failure.call == NULL;
}
