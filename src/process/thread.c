/* One traced thread. Memory is reached through /proc/PID/mem, which containers allow and which can write to code. Real time enters in one
 * place: a thread that does not come to its next stop is interrupted. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_NS     (10 * PROCESS_MS)  /* real time between two looks at a running thread */
#define COMPUTE_NS  (500 * PROCESS_MS) /* processor time without a stop, after which a thread is taken to spin */
#define SPIN_NS     (200 * PROCESS_US) /* its turns from then on */
#define SLEEP_LOOKS 20                 /* at a thread that sleeps in the kernel, before others go on */

bool thread_open_memory(struct thread *t)
{
  char path[40];
  snprintf(path, sizeof path, "/proc/%d/mem", t->pid);
  t->memory_fd = open(path, O_RDWR | O_CLOEXEC);
  return t->memory_fd >= 0;
}

bool thread_read(const struct thread *t, uint64_t at, void *to, size_t len)
{
  return at != 0 && pread(t->memory_fd, to, len, (off_t)at) == (ssize_t)len;
}

bool thread_write(const struct thread *t, uint64_t at, const void *from, size_t len)
{
  return at != 0 && pwrite(t->memory_fd, from, len, (off_t)at) == (ssize_t)len;
}

/* ---- waiting for a stop ---- */

struct watch {
  int64_t first_cpu_ns; /* at the first look */
  unsigned sleeps;
};

/* Interrupts a thread that computes for too long. Returns whether it sleeps in the kernel, and is to be left there. */
static bool look_at(struct thread *t, struct watch *w)
{
  clockid_t clock;
  struct timespec used;
  if (clock_getcpuclockid(t->pid, &clock) != 0 || clock_gettime(clock, &used) != 0) {
    return false;
  }
  int64_t cpu_ns = used.tv_sec * PROCESS_S + used.tv_nsec;
  w->first_cpu_ns = w->first_cpu_ns == 0 ? cpu_ns : w->first_cpu_ns;
  char text[80];
  process_read_proc(t->tid, "stat", text, sizeof text);
  w->sleeps = strstr(text, ") S ") != NULL ? w->sleeps + 1 : 0;
  struct tracer *tr = t->tracer;
  if (w->sleeps >= (t->in_kernel ? 1 : SLEEP_LOOKS)) {
    tr->process->set->hazard = "a thread waited in a system call that virtual time does not cover";
    return true;
  }
  if (cpu_ns - w->first_cpu_ns >= (tr->spins ? SPIN_NS : tr->has_spun ? LOOK_NS : COMPUTE_NS)) {
    tr->spins = tr->has_spun = true;
    tr->process->set->hazard = "a thread computed for half a second without a system call, and was interrupted";
    ptrace(PTRACE_INTERRUPT, t->tid, NULL, NULL);
  }
  return false;
}

/* Exit and exec kill the other threads of a process, and do not complete before the tracer has waited for these. */
static void reap_siblings(struct thread *t)
{
  list_each (struct thread, other, &t->tracer->threads, link) {
    bool sibling = other != t && other->pid == t->pid && other->tid != t->pid && other->state != THREAD_DEAD;
    if (sibling && process_waitpid(other->tid, NULL, WNOHANG) > 0) {
      other->state = THREAD_DEAD;
    }
  }
}

static int await_stop(struct thread *t)
{
  struct watch watch = {0};
  sigset_t child;
  sigemptyset(&child);
  sigaddset(&child, SIGCHLD);
  long look_ns = t->tracer->spins || t->in_kernel ? SPIN_NS : LOOK_NS;
  for (uint64_t looked_ns = process_clock_ns();;) {
    int status = SIGKILL;
    pid_t found = process_waitpid(t->tid, &status, WNOHANG);
    if (found < 0 && t->tid != t->pid) { /* exec has given it the id of the first thread */
      t->tid = t->pid;
    } else if (found != 0) {
      t->in_kernel = false;
      return status;
    } else if (sigtimedwait(&child, NULL, &(struct timespec){0, look_ns}) < 0 && process_clock_ns() - looked_ns >= (uint64_t)look_ns) {
      reap_siblings(t);
      if (look_at(t, &watch)) {
        t->in_kernel = true;
        return PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP);
      }
      looked_ns = process_clock_ns();
    }
  }
}

int thread_continue(struct thread *t)
{
  if (t->regs_changed) {
    ptrace(PTRACE_SETREGS, t->tid, NULL, &t->regs);
  }
  if (!t->in_kernel) {
    ptrace(PTRACE_CONT, t->tid, NULL, (void *)(intptr_t)t->signal);
  }
  t->regs_changed = false;
  t->signal = 0;
  int status = await_stop(t);
  if (WIFSTOPPED(status)) {
    ptrace(PTRACE_GETREGS, t->tid, NULL, &t->regs);
  } else {
    tracer_note_death(t, status);
  }
  return status;
}

/* ---- calls ---- */

/* A traced thread stops even at a signal that it ignores, which must not end its wait. */
static bool is_ignored(const struct thread *t, int signal)
{
  char text[4096];
  process_read_proc(t->tid, "status", text, sizeof text);
  bool by_default = signal == SIGCHLD || signal == SIGURG || signal == SIGWINCH || signal == SIGCONT;
  const char *mask = strstr(text, by_default ? "SigCgt:" : "SigIgn:");
  return mask != NULL && (strtoull(mask + strlen("SigCgt:"), NULL, 16) >> (signal - 1) & 1) != by_default;
}

/* The call takes the place of the trapped one, and returns to the gate (vdso.c). That makes a trapped call with the result as its argument,
 * where the old registers are put back. */
int64_t thread_call(struct thread *t, long number, const uint64_t arg[6])
{
  if (thread_is_disturbed(t)) {
    return -EINTR;
  }
  struct user_regs_struct own = t->regs;
  struct user_regs_struct *r = &t->regs;
  r->orig_rax = (uint64_t)number;
  r->rip = t->gate;
  r->rdi = arg[0], r->rsi = arg[1], r->rdx = arg[2], r->r10 = arg[3], r->r8 = arg[4], r->r9 = arg[5];
  t->regs_changed = true;
  for (int status; WIFSTOPPED(status = thread_continue(t));) {
    t->signal = status >> 16 == 0 && !is_ignored(t, WSTOPSIG(status)) ? WSTOPSIG(status) : 0;
    if (t->signal != 0 || (status >> 16 == PTRACE_EVENT_SECCOMP && r->rip != t->gate)) {
      break;
    }
  }
  int64_t result = (int64_t)(r->rip == t->gate ? r->rax : r->rdi);
  t->regs = own;
  t->regs_changed = true;
  return t->state == THREAD_DEAD ? -EINTR : result;
}

uint64_t thread_block_signals(struct thread *t, uint64_t mask)
{
  uint64_t old = 0;
  ptrace(PTRACE_GETSIGMASK, t->tid, (void *)sizeof old, &old);
  ptrace(PTRACE_SETSIGMASK, t->tid, (void *)sizeof mask, &mask);
  return old;
}

void thread_return(struct thread *t, int64_t result)
{
  if (t->signal == 0) { /* at a signal the call is over, and the kernel needs its number for a restart */
    t->regs.orig_rax = UINT64_MAX;
  }
  t->regs.rax = (uint64_t)result;
  t->regs_changed = true;
}
#endif
