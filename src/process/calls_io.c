/* Calls that wait for descriptors, children or signals. Each is tried in a form that cannot block, and again when something has changed.
 * Output is taken from the program's memory: so each line has an exact time, and no pipe can fill up. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

enum fd_kind {
  FD_UNKNOWN,
  FD_STDIN, /* the three pipes of the program, under whatever number */
  FD_STDOUT,
  FD_STDERR,
  FD_RANDOM,
  FD_FILE, /* never blocks */
  FD_PIPE,
  FD_SOCKET,
  FD_EVENT, /* eventfd, timerfd, signalfd */
};

static enum fd_kind look_up_kind(const struct thread *t, unsigned fd)
{
  char path[48];
  struct stat is, ours;
  snprintf(path, sizeof path, "/proc/%d/fd/%u", t->tid, fd);
  if (stat(path, &is) != 0) {
    return FD_UNKNOWN;
  }
  for (int i = 0; i < 3 && S_ISFIFO(is.st_mode); i++) {
    if (fstat(t->tracer->process->pipes[i][0], &ours) == 0 && ours.st_ino == is.st_ino && ours.st_dev == is.st_dev) {
      return (enum fd_kind)(FD_STDIN + i);
    }
  }
  if (S_ISCHR(is.st_mode) && (is.st_rdev == makedev(1, 8) || is.st_rdev == makedev(1, 9))) { /* random(4) */
    return FD_RANDOM;
  }
  return S_ISFIFO(is.st_mode) ? FD_PIPE : S_ISSOCK(is.st_mode) ? FD_SOCKET : (is.st_mode & S_IFMT) == 0 ? FD_EVENT : FD_FILE;
}

/* The kind of the call's first argument. */
static enum fd_kind kind_of(struct thread *t)
{
  unsigned fd = (unsigned)t->call.arg[0];
  if (fd >= TRACER_FDS_KNOWN) {
    return look_up_kind(t, fd);
  }
  if (t->fd_kinds[fd] == FD_UNKNOWN) {
    t->fd_kinds[fd] = (unsigned char)look_up_kind(t, fd);
  }
  return (enum fd_kind)t->fd_kinds[fd];
}

int64_t calls_change_descriptor(struct thread *t)
{
  sa_family_t family;
  if (t->call.number == SYS_connect && thread_read(t, t->call.arg[1], &family, sizeof family) && family != AF_UNIX) {
    t->tracer->process->set->hazard = "it opens a network connection, whose other end is not on virtual time";
  } else if (t->call.number == SYS_close) {
    calls_drop_timers(t->tracer, t->pid, SYS_timerfd_settime, (int)t->call.arg[0]);
  }
  list_each (struct thread, other, &t->tracer->threads, link) {
    memset(other->fd_kinds, FD_UNKNOWN, sizeof other->fd_kinds);
  }
  tracer_note_io(t->tracer);
  return CALL_PASS;
}

/* ---- reading and writing ---- */

static int64_t pass_when_ready(struct thread *t, short events)
{
  const struct call *c = &t->call;
  uint64_t flags = c->number == SYS_recvfrom || c->number == SYS_sendto   ? c->arg[3]
                   : c->number == SYS_recvmsg || c->number == SYS_sendmsg ? c->arg[2]
                                                                          : 0;
  t->tracer->page->poll = (struct pollfd){.fd = (int)c->arg[0], .events = events};
  if (THREAD_CALL(t, SYS_poll, SHARED(t, poll), 1, 0) > 0) {
    tracer_note_io(t->tracer);
    return CALL_PASS;
  }
  int64_t mode = c->again ? 0 : THREAD_CALL(t, SYS_fcntl, c->arg[0], F_GETFL);
  return (flags & MSG_DONTWAIT) || (mode > 0 && (mode & O_NONBLOCK)) ? calls_idle(t, -EAGAIN) : calls_wait(t, THREAD_POLLS, -1, 0);
}

static int64_t read_stdin(struct thread *t)
{
  int fd = t->tracer->process->pipes[STDIN_FILENO][0];
  int available = 0;
  if (ioctl(fd, FIONREAD, &available) != 0 || available > 0 || t->call.arg[2] == 0) {
    return CALL_PASS;
  }
  return fcntl(fd, F_GETFL) & O_NONBLOCK ? calls_idle(t, -EAGAIN) : calls_wait(t, THREAD_POLLS, -1, 0);
}

int64_t calls_read(struct thread *t)
{
  uint64_t part[2] = {t->call.arg[1], t->call.arg[2]};
  switch (kind_of(t)) {
  case FD_STDIN:
    return read_stdin(t);
  case FD_RANDOM:
    return t->call.number == SYS_read || thread_read(t, part[0], part, sizeof part) ? calls_fill_random(t, part[0], part[1]) : -EFAULT;
  case FD_PIPE:
  case FD_SOCKET:
  case FD_EVENT:
    return pass_when_ready(t, POLLIN);
  default:
    return CALL_PASS;
  }
}

static int64_t take_output(struct thread *t, enum process_stream stream)
{
  const struct call *c = &t->call;
  struct buf *out = &t->tracer->process->output[stream];
  bool vector = c->number == SYS_writev;
  size_t total = 0;
  for (uint64_t i = 0; i < (vector ? c->arg[2] : 1); i++) {
    uint64_t part[2] = {c->arg[1], c->arg[2]}; /* a struct iovec */
    if (vector && !thread_read(t, c->arg[1] + i * sizeof part, part, sizeof part)) {
      return -EFAULT;
    }
    size_t len = part[1] < PROCESS_LINE_BYTES - total ? part[1] : PROCESS_LINE_BYTES - total;
    if (len > 0 && !thread_read(t, part[0], buf_reserve(out, total + len) + total, len)) {
      return -EFAULT;
    }
    total += len;
  }
  out->len += total;
  process_take_lines(t->tracer->process, stream, total, (uint64_t)t->tracer->page->now_ns);
  if (stream == PROCESS_STDOUT) {
    t->idle_calls = t->naps = 0;
  }
  return (int64_t)total;
}

/* A pipe that is ready has room for PIPE_BUF bytes. A longer write could block in the kernel, so it is made in parts. */
static int64_t write_in_parts(struct thread *t)
{
  struct call *c = &t->call;
  int64_t result = 0;
  while (c->written < c->arg[2] && (result = pass_when_ready(t, POLLOUT)) == CALL_PASS && t->signal == 0) {
    uint64_t left = c->arg[2] - c->written;
    result = THREAD_CALL(t, SYS_write, c->arg[0], c->arg[1] + c->written, left < PIPE_BUF ? left : PIPE_BUF);
    if (result <= 0) {
      break;
    }
    c->written += (uint64_t)result;
  }
  return result == CALL_WAIT || c->written == 0 ? result : (int64_t)c->written;
}

int64_t calls_write(struct thread *t)
{
  enum fd_kind kind = kind_of(t);
  bool plain = t->call.number == SYS_write;
  if ((kind == FD_STDOUT || kind == FD_STDERR) && (plain || t->call.number == SYS_writev)) {
    return take_output(t, kind == FD_STDOUT ? PROCESS_STDOUT : PROCESS_STDERR);
  }
  if (kind == FD_PIPE || kind == FD_SOCKET) {
    return kind == FD_PIPE && plain && t->call.arg[2] > PIPE_BUF ? write_in_parts(t) : pass_when_ready(t, POLLOUT);
  }
  if (kind == FD_EVENT) {
    tracer_note_io(t->tracer);
  }
  return CALL_PASS;
}

/* ---- waiting ---- */

/* Makes the thread's call with one argument replaced. */
static int64_t try_with(struct thread *t, int index, uint64_t value)
{
  struct call changed = t->call;
  changed.arg[index] = value;
  return thread_call(t, changed.number, changed.arg);
}

int64_t calls_poll(struct thread *t)
{
  const struct call *c = &t->call;
  int index = c->number == SYS_poll || c->number == SYS_ppoll ? 2 : 3;
  bool in_ms = c->number != SYS_ppoll && c->number != SYS_epoll_pwait2;
  int64_t found = try_with(t, index, in_ms ? 0 : SHARED(t, zero));
  if (found != 0) {
    return found < CALL_RESTART_SYS ? -EINTR : found;
  }
  return calls_wait(t, THREAD_POLLS, in_ms ? (int)c->arg[index] * PROCESS_MS : calls_duration(t, c->arg[index], 1), 0);
}

int64_t calls_select(struct thread *t)
{
  const struct call *c = &t->call;
  size_t len = (unsigned)c->arg[0] < FD_SETSIZE ? ((size_t)(unsigned)c->arg[0] + 63) / 64 * 8 : sizeof(fd_set);
  for (int i = 0; i < 3; i++) { /* a try empties the sets */
    if (c->again) {
      thread_write(t, c->arg[1 + i], &t->selected[i], len);
    } else {
      thread_read(t, c->arg[1 + i], &t->selected[i], len);
    }
  }
  int64_t found = try_with(t, 4, SHARED(t, zero));
  return found != 0 ? found : calls_wait(t, THREAD_POLLS, calls_duration(t, c->arg[4], c->number == SYS_select ? PROCESS_US : 1), 0);
}

int64_t calls_wait_child(struct thread *t)
{
  const struct call *c = &t->call;
  int index = c->number == SYS_wait4 ? 2 : 3;
  int64_t result = try_with(t, index, c->arg[index] | WNOHANG);
  siginfo_t child = {0};
  if (result != 0 || (c->number == SYS_waitid && (!thread_read(t, c->arg[2], &child, sizeof child) || child.si_pid != 0))) {
    return result;
  }
  return calls_wait(t, THREAD_POLLS, c->arg[index] & WNOHANG ? 0 : -1, 0);
}

int64_t calls_wait_signal(struct thread *t)
{
  const struct call *c = &t->call;
  if (c->number == SYS_rt_sigtimedwait) {
    int64_t result = try_with(t, 2, SHARED(t, zero));
    return result != -EAGAIN ? result : calls_wait(t, THREAD_SLEEPS, calls_duration(t, c->arg[2], 1), -EAGAIN);
  }
  THREAD_CALL(t, SYS_ppoll, 0, 0, SHARED(t, zero), c->number == SYS_pause ? 0 : c->arg[0], sizeof(uint64_t));
  t->may_have_signal = false; /* the mask of the call decides */
  return t->signal != 0 ? -EINTR : calls_wait(t, THREAD_SLEEPS, -1, 0);
}

/* Another node may hold the lock, and nothing tells of its release. */
int64_t calls_lock(struct thread *t)
{
  int64_t result = try_with(t, 1, t->call.arg[1] | LOCK_NB);
  t->call.again = false;
  return result != -EAGAIN || (t->call.arg[1] & LOCK_NB) ? result : calls_wait(t, THREAD_SLEEPS, TRACER_NAP_NS, 0);
}
#endif
