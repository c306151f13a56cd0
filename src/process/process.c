/* Sets of processes, their pipes and their lines. No pipe ever blocks us: input waits in a queue, and output is always drained, since a
 * program that logs every message would otherwise stop. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/memory.h"
#include "process/internal.h"

#define PIPE_BYTES (64u << 10) /* pipe(7) */

uint64_t process_clock_ns(void)
{
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)(now.tv_sec * PROCESS_S + now.tv_nsec);
}

pid_t process_waitpid(pid_t pid, int *status, int options)
{
  pid_t found;
  while ((found = waitpid(pid, status, options | __WALL)) < 0 && errno == EINTR) {
  }
  return found;
}

void process_read_proc(pid_t pid, const char *name, char *text, size_t size)
{
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  ssize_t len = 0;
  if (fd >= 0) {
    len = read(fd, text, size - 1);
    close(fd);
  }
  text[len > 0 ? len : 0] = '\0';
}

static void signal_group(pid_t group, int signal)
{
  kill(-group, signal);
  while (signal == SIGKILL && process_waitpid(-group, NULL, 0) > 0) {
  }
}

void process_signal_session(pid_t session, int signal)
{
  signal_group(session, signal);
  DIR *all = opendir("/proc");
  if (all == NULL) {
    return;
  }
  for (const struct dirent *entry; (entry = readdir(all)) != NULL;) {
    pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
    pid_t group = pid > 0 && getsid(pid) == session ? getpgid(pid) : 0;
    if (group > 1 && group != session) {
      signal_group(group, signal);
    }
  }
  closedir(all);
}

/* ---- lines ---- */

bool process_feed(struct process *p)
{
  ssize_t len = p->input.len == 0 ? 0 : write(p->pipes[STDIN_FILENO][1], p->input.data + p->written, p->input.len - p->written);
  p->written += len > 0 ? (size_t)len : 0;
  if (p->written > p->input.len / 2) {
    buf_consume(&p->input, p->written);
    p->written = 0;
  }
  return len > 0;
}

void process_write(struct process *p, struct slice bytes)
{
  buf_append_slice(&p->input, bytes);
}

void process_take_lines(struct process *p, enum process_stream stream, size_t added, uint64_t at_ns)
{
  struct buf *b = &p->output[stream];
  size_t begin = 0;
  const char *end;
  for (size_t at = b->len - added; at < b->len && (end = memchr(b->data + at, '\n', b->len - at)) != NULL; begin = at) {
    at = (size_t)(end - b->data) + 1;
    p->start.line(p->start.arg, stream, slice_of(b->data + begin, at - 1 - begin), at_ns);
  }
  if (begin > 0) {
    buf_consume(b, begin);
  }
  if (b->len >= PROCESS_LINE_BYTES) {
    p->start.line(p->start.arg, stream, buf_slice(b), at_ns);
    buf_clear(b);
  }
}

struct slice process_unfinished_line(const struct process *p)
{
  return buf_slice(&p->output[PROCESS_STDOUT]);
}

/* ---- sets ---- */

/* A tracer and its programs take turns. On one processor a turn needs no wake-up of another, which costs several times as much. */
static void prepare_tracing(void)
{
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(sched_getcpu(), &one);
  sched_setaffinity(0, sizeof one, &one);
  sigset_t child;
  sigemptyset(&child);
  sigaddset(&child, SIGCHLD);
  sigprocmask(SIG_BLOCK, &child, NULL); /* for sigtimedwait */
}

/* A process takes eight descriptors of ours, and the usual soft limit is 1,024. */
static void raise_file_limit(void)
{
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max < UINT16_MAX ? files.rlim_max : UINT16_MAX;
    setrlimit(RLIMIT_NOFILE, &files);
  }
}

struct process_set *process_set_new(const struct process_program *program, struct buf *why)
{
  struct process_set *set = memory_zeroed(1, sizeof *set);
  const char *tmp = getenv("TMPDIR");
  buf_printf(&set->folder, "%s/vortex-nodes-XXXXXX%c", tmp != NULL && tmp[0] == '/' ? tmp : "/tmp", '\0');
  if (mkdtemp(set->folder.data) == NULL || !janitor_start(&set->janitor, set->folder.data)) {
    buf_printf(why, "%s: %s", set->folder.data, strerror(errno));
    rmdir(set->folder.data);
    buf_free(&set->folder);
    free(set);
    return NULL;
  }
  set->program = program;
  list_init(&set->processes);
  raise_file_limit();
  signal(SIGCHLD, SIG_DFL);         /* SIG_IGN is inherited, and would hide stops and ends */
  prctl(PR_SET_CHILD_SUBREAPER, 1); /* a container may have no init that waits for orphans */
  sched_getaffinity(0, sizeof set->old_cpus, &set->old_cpus);
  sigprocmask(SIG_BLOCK, NULL, &set->old_signals);
  if (!program->real_time) {
    prepare_tracing();
  }
  return set;
}

void process_set_free(struct process_set *set)
{
  if (set == NULL) {
    return;
  }
  prctl(PR_SET_CHILD_SUBREAPER, 0);
  sched_setaffinity(0, sizeof set->old_cpus, &set->old_cpus);
  sigprocmask(SIG_SETMASK, &set->old_signals, NULL);
  janitor_finish(&set->janitor);
  buf_free(&set->folder);
  free(set);
}

const char *process_set_hazard(const struct process_set *set)
{
  return set->hazard;
}

/* ---- the real clock ---- */

static void drain(struct process *p, enum process_stream stream)
{
  ssize_t len = read(p->pipes[STDOUT_FILENO + stream][0], buf_reserve(&p->output[stream], PIPE_BYTES), PIPE_BYTES);
  if (len > 0) {
    p->output[stream].len += (size_t)len;
    process_take_lines(p, stream, (size_t)len, 0);
  }
}

void process_set_wait(struct process_set *set, uint64_t timeout_ns)
{
  struct pollfd *fds = memory_zeroed(set->starts, 3 * sizeof *fds);
  nfds_t count = 0;
  list_each (struct process, p, &set->processes, link) {
    process_feed(p);
    fds[count++] = (struct pollfd){.fd = p->pipes[STDIN_FILENO][1], .events = p->input.len > 0 ? POLLOUT : 0};
    fds[count++] = (struct pollfd){.fd = p->pipes[STDOUT_FILENO][0], .events = POLLIN};
    fds[count++] = (struct pollfd){.fd = p->pipes[STDERR_FILENO][0], .events = POLLIN};
  }
  ppoll(fds, count, &(struct timespec){(time_t)(timeout_ns / PROCESS_S), (long)(timeout_ns % PROCESS_S)}, NULL);
  siginfo_t child = {0};
  waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT);
  const struct pollfd *of = fds;
  list_each (struct process, p, &set->processes, link) {
    int status = 0;
    bool ends = child.si_pid != 0 && !p->ended && process_waitpid(p->pid, &status, WNOHANG) > 0;
    for (enum process_stream stream = PROCESS_STDOUT; stream <= PROCESS_STDERR; stream++) {
      if (ends || of[STDOUT_FILENO + stream].revents != 0) {
        drain(p, stream);
      }
    }
    if (ends) {
      process_note_end(p, status, 0);
    }
    of += 3;
  }
  free(fds);
}

void process_pause(struct process *p, bool paused)
{
  if (p->tracer == NULL) {
    process_signal_session(p->pid, paused ? SIGSTOP : SIGCONT);
  }
}

uint64_t process_starved_ns(const struct process *p)
{
  char text[80]; /* time on a processor, time in its queue, turns: Linux's sched-stats.rst */
  process_read_proc(p->pid, "schedstat", text, sizeof text);
  return strtoull(text + strcspn(text, " "), NULL, 10);
}

/* ---- one process ---- */

struct process *process_start(struct process_set *set, const struct process_start *start, struct buf *why)
{
  struct process *p = memory_must(malloc(sizeof *p));
  *p = (struct process){.set = set, .start = *start, .pipes = {{-1, -1}, {-1, -1}, {-1, -1}}};
  list_add(&set->processes, &p->link);
  set->starts++;
  if (!spawn_program(p, why)) {
    process_kill(p);
    return NULL;
  }
  return p;
}

void process_kill(struct process *p)
{
  if (p->pid > 0) {
    kill(-p->pid, SIGKILL);
    if (p->tracer != NULL) {
      tracer_kill(p->tracer);
    } else if (!p->ended) {
      process_waitpid(p->pid, NULL, 0);
    }
    (p->set->program->real_time ? process_signal_session : signal_group)(p->pid, SIGKILL); /* a tracer knows all children */
    janitor_tell(&p->set->janitor, -p->pid);
  }
  for (int fd = 0; fd < 3 && p->pipes[fd][0] >= 0; fd++) {
    close(p->pipes[fd][0]);
    close(p->pipes[fd][1]);
  }
  list_remove(&p->link);
  buf_free(&p->input);
  buf_free(&p->output[PROCESS_STDOUT]);
  buf_free(&p->output[PROCESS_STDERR]);
  free(p);
}

void process_run(struct process *p, uint64_t now_ns, int64_t wall_ns)
{
  if (p->tracer != NULL) {
    tracer_run(p->tracer, (int64_t)now_ns, wall_ns);
  }
}

uint64_t process_deadline(const struct process *p)
{
  return p->tracer != NULL && !p->ended ? tracer_deadline(p->tracer) : UINT64_MAX;
}

void process_note_end(struct process *p, int status, uint64_t at_ns)
{
  p->ended = true;
  p->status = status;
  if (p->output[PROCESS_STDERR].len > 0) {
    p->start.line(p->start.arg, PROCESS_STDERR, buf_slice(&p->output[PROCESS_STDERR]), at_ns);
  }
}

bool process_ended(const struct process *p, struct buf *how)
{
  if (p->ended && WIFSIGNALED(p->status)) {
    buf_printf(how, "died of signal %d (%s)", WTERMSIG(p->status), strsignal(WTERMSIG(p->status)));
  } else if (p->ended) {
    buf_printf(how, "exited with status %d", WEXITSTATUS(p->status));
  }
  return p->ended;
}
