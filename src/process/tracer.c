/* Schedules the threads of a program: round robin, by virtual time alone, so that the order does not depend on the machine. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/memory.h"

#define RUN_NS       PROCESS_MS         /* how far a program may run ahead of its world */
#define TURN_NS      (100 * PROCESS_US) /* a thread may wait for another without ever blocking, as the main thread of Node.js does */
#define CALL_NS      PROCESS_US
#define SPIN_REST_NS (10 * PROCESS_MS) /* between two turns of a thread that spins */
#define FIRST_ID     (1 << 22)         /* above all real ids (proc(5), pid_max), so that calls can take both kinds */
#define IDS_APART    1009              /* between two programs; odd, since generators of ids use the low bits */

/* ---- threads ---- */

static void move_to_end(struct thread *t)
{
  t->used_ns = 0;
  list_remove(&t->link);
  list_add(&t->tracer->threads, &t->link);
}

void tracer_note_io(struct tracer *tr)
{
  list_each (struct thread, t, &tr->threads, link) {
    if (t->state == THREAD_POLLS) {
      t->state = THREAD_READY;
    }
  }
}

void tracer_note_signal(struct tracer *tr)
{
  list_each (struct thread, t, &tr->threads, link) {
    t->may_have_signal = true;
    if (t->state == THREAD_POLLS || t->state == THREAD_SLEEPS) {
      t->state = THREAD_READY;
    }
  }
}

static struct thread *add_thread(struct tracer *tr, pid_t tid)
{
  struct thread *t = memory_must(malloc(sizeof *t));
  pid_t shown = ++tr->last_shown_id;
  *t = (struct thread){
      .tracer = tr, .tid = tid, .pid = tid, .shown_tid = shown, .shown_pid = shown, .shown_parent = FIRST_ID, .memory_fd = -1};
  list_add(&tr->threads, &t->link);
  return t;
}

/* After exit or exec: the other threads and the memory are gone, and the parent of a vfork goes on. */
static void leave_memory(struct thread *t)
{
  list_each (struct thread, other, &t->tracer->threads, link) {
    if (other != t && other->pid == t->pid) {
      other->state = THREAD_DEAD;
    } else if (other->tid == t->vfork_parent && other->state == THREAD_HELD) {
      other->state = THREAD_READY;
    }
  }
  t->vfork_parent = 0;
  if (t->memory_fd >= 0) {
    close(t->memory_fd);
  }
}

static void reap(pid_t tid, int *status)
{
  while (process_waitpid(tid, status, 0) > 0 && WIFSTOPPED(*status)) {
  }
}

/* Waits for a dying process. The kernel reports its first thread last. */
static void end_process(struct thread *t, int *status)
{
  list_each (struct thread, other, &t->tracer->threads, link) {
    if (other->pid == t->pid && other->tid != t->pid && other->state != THREAD_DEAD) {
      reap(other->tid, &(int){0});
    }
  }
  reap(t->pid, status);
  t->state = THREAD_DEAD;
  leave_memory(t);
  calls_drop_timers(t->tracer, t->pid, 0, 0);
}

void tracer_note_death(struct thread *t, int status)
{
  struct tracer *tr = t->tracer;
  t->state = THREAD_DEAD;
  if (t->exits && t->tid != t->pid) {
    calls_wake_joiners(t);
    return;
  }
  end_process(t, &status);
  tracer_note_signal(tr);
  if (t->pid == tr->process->pid) {
    process_note_end(tr->process, status, (uint64_t)tr->page->now_ns);
  }
}

/* ---- stops ---- */

static void on_clone(struct thread *parent, int event)
{
  unsigned long tid = 0;
  if (ptrace(PTRACE_GETEVENTMSG, parent->tid, NULL, &tid) != 0) {
    return;
  }
  process_waitpid((pid_t)tid, NULL, 0);
  struct thread *t = add_thread(parent->tracer, (pid_t)tid);
  uint64_t flags = parent->regs.orig_rax == SYS_clone ? parent->regs.rdi : 0; /* the filter refuses clone3 */
  t->vdso = parent->vdso;
  t->gate = parent->gate;
  t->clear_tid = flags & CLONE_CHILD_CLEARTID ? parent->regs.r10 : 0;
  t->shown_parent = flags & CLONE_THREAD ? parent->shown_parent : parent->shown_pid;
  if (flags & CLONE_THREAD) {
    t->pid = parent->pid;
    t->shown_pid = parent->shown_pid;
    t->memory_fd = parent->memory_fd;
  } else {
    thread_open_memory(t);
  }
  if (event == PTRACE_EVENT_VFORK) {
    t->vfork_parent = parent->tid;
    parent->state = THREAD_HELD;
    parent->call.deadline_ns = TRACER_NEVER;
  }
}

static bool on_exec(struct thread *t)
{
  leave_memory(t);
  tracer_note_io(t->tracer);
  t->shown_tid = t->shown_pid;
  memset(t->fd_kinds, 0, sizeof t->fd_kinds);
  return thread_open_memory(t) && vdso_install(t);
}

/* rdtsc and rdtscp fault (PR_SET_TSC). Their counter is the virtual clock. */
static bool emulate_counter(struct thread *t)
{
  char code[3] = "";
  thread_read(t, t->regs.rip, code, sizeof code);
  size_t len = memcmp(code, "\x0f\x31", 2) == 0 ? 2 : memcmp(code, "\x0f\x01\xf9", 3) == 0 ? 3 : 0;
  if (len > 0) {
    uint64_t count = (uint64_t)t->tracer->page->now_ns;
    t->regs.rip += len;
    t->regs.rax = (uint32_t)count;
    t->regs.rdx = count >> 32;
    t->regs.rcx = len == 3 ? 0 : t->regs.rcx;
    t->regs_changed = true;
  }
  return len > 0;
}

static void on_stop(struct thread *t, int status)
{
  static const char refusal[] = "vortex-lua: a child process cannot run on virtual time, and is killed: use --real-time";
  const struct user_regs_struct *r = &t->regs;
  const struct process_start *start = &t->tracer->process->start;
  switch (status >> 16) {
  case PTRACE_EVENT_SECCOMP:
    t->call = (struct call){.pending = true, .number = (long)r->orig_rax, .arg = {r->rdi, r->rsi, r->rdx, r->r10, r->r8, r->r9}};
    break;
  case PTRACE_EVENT_CLONE:
  case PTRACE_EVENT_FORK:
  case PTRACE_EVENT_VFORK:
    on_clone(t, status >> 16);
    break;
  case PTRACE_EVENT_EXEC:
    if (!on_exec(t) && t->state != THREAD_DEAD) {
      start->line(start->arg, PROCESS_STDERR, slice_of(refusal, sizeof refusal - 1), (uint64_t)t->tracer->page->now_ns);
      kill(t->pid, SIGKILL);
    }
    break;
  case PTRACE_EVENT_STOP:
    t->state = THREAD_HELD;
    t->call.deadline_ns = t->tracer->page->now_ns + SPIN_REST_NS;
    break;
  default:
    t->signal = WSTOPSIG(status) == SIGSEGV && emulate_counter(t) ? 0 : WSTOPSIG(status);
  }
}

/* ---- turns ---- */

/* A call is handled right before its thread goes on: no other thread can take what it has found ready. */
static void step(struct thread *t)
{
  struct shared_page *page = t->tracer->page;
  int64_t began_ns = page->now_ns;
  if (t->call.pending) {
    int64_t result = calls_handle(t);
    t->call.again = true;
    t->call.pending = result == CALL_WAIT;
    if (result != CALL_WAIT && result != CALL_PASS) {
      thread_return(t, result);
    }
  }
  if (t->state == THREAD_READY) {
    page->now_ns += CALL_NS;
    page->limit_ns = page->now_ns + TURN_NS;
    int status = thread_continue(t);
    if (WIFSTOPPED(status)) {
      on_stop(t, status);
    }
  }
  t->used_ns += page->now_ns - began_ns;
  if (t->state != THREAD_READY || t->used_ns >= TURN_NS) {
    move_to_end(t);
  }
}

/* Frees dead threads and ends waits. Returns the thread that is in the middle of its turn, or else the first ready one. */
static struct thread *next_thread(struct tracer *tr)
{
  struct thread *next = NULL;
  bool held = false;
  list_each (struct thread, t, &tr->threads, link) {
    held |= t->state == THREAD_HELD;
    if (t->state == THREAD_DEAD) {
      list_remove(&t->link);
      free(t);
    } else if (t->state == THREAD_READY || t->call.deadline_ns <= tr->page->now_ns) {
      t->state = THREAD_READY;
      next = next == NULL || t->used_ns > 0 ? t : next;
    }
  }
  tr->spins &= held || next != NULL;
  return next;
}

void tracer_run(struct tracer *tr, int64_t now_ns, int64_t wall_ns)
{
  struct shared_page *page = tr->page;
  page->now_ns = now_ns > page->now_ns ? now_ns : page->now_ns;
  page->wall_offset_ns = wall_ns - now_ns;
  tr->started_ns = tr->started_ns == 0 ? now_ns : tr->started_ns;
  while (!tr->process->ended) {
    if (process_feed(tr->process)) {
      tracer_note_io(tr);
    }
    calls_fire_timers(tr);
    struct thread *t = next_thread(tr);
    if (t == NULL || page->now_ns >= now_ns + RUN_NS) {
      return;
    }
    step(t);
  }
}

uint64_t tracer_deadline(const struct tracer *tr)
{
  int64_t first_ns = calls_next_timer(tr);
  list_each (struct thread, t, &tr->threads, link) {
    int64_t at_ns = t->state == THREAD_READY ? tr->page->now_ns : t->call.deadline_ns;
    first_ns = at_ns < first_ns ? at_ns : first_ns;
  }
  return first_ns == TRACER_NEVER ? UINT64_MAX : (uint64_t)first_ns;
}

/* ---- beginning and end ---- */

const char *tracer_prepare_child(void)
{
  char go;
  if (read(STDIN_FILENO, &go, 1) != 1) {
    return "read";
  }
  personality(ADDR_NO_RANDOMIZE); /* tracer_attach notes a refusal */
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || !calls_install_filter()) {
    return "seccomp";
  }
  return prctl(PR_SET_TSC, PR_TSC_SIGSEGV) != 0 ? "prctl(PR_SET_TSC)" : NULL;
}

const char *tracer_attach(struct process *p)
{
  struct tracer *tr = p->tracer = memory_must(malloc(sizeof *tr));
  *tr = (struct tracer){.process = p, .last_shown_id = FIRST_ID + (pid_t)p->set->starts * IDS_APART};
  list_init(&tr->threads);
  list_init(&tr->timers);
  prng_init(&tr->random, p->start.seed);
  struct thread *t = add_thread(tr, p->pid);
  if (!vdso_create(tr)) {
    return "memfd_create";
  }
  intptr_t options =
      PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACEEXEC | PTRACE_O_TRACESECCOMP | PTRACE_O_EXITKILL;
  if (ptrace(PTRACE_SEIZE, p->pid, NULL, (void *)options) != 0 || ptrace(PTRACE_INTERRUPT, p->pid, NULL, NULL) != 0) {
    return "ptrace";
  }
  process_waitpid(p->pid, NULL, 0);
  process_write(p, SLICE("\n"));
  process_feed(p);
  while (thread_continue(t) >> 16 != PTRACE_EVENT_EXEC) {
    if (p->ended) {
      return "execve";
    }
  }
  char text[16];
  process_read_proc(p->pid, "personality", text, sizeof text);
  if (!(strtoul(text, NULL, 16) & ADDR_NO_RANDOMIZE) && p->set->hazard == NULL) {
    p->set->hazard =
        "addresses are random, since personality(2) is forbidden here (Docker allows it with --security-opt seccomp=unconfined)";
  }
  return on_exec(t) ? NULL : "mapping the clock through /proc";
}

void tracer_kill(struct tracer *tr)
{
  list_each (struct thread, t, &tr->threads, link) {
    if (t->state != THREAD_DEAD) {
      kill(t->pid, SIGKILL);
      end_process(t, &(int){0});
    }
  }
  list_each (struct thread, t, &tr->threads, link) {
    free(t);
  }
  if (tr->page != NULL) {
    munmap(tr->page, TRACER_PAGE_BYTES);
  }
  if (tr->vdso_fd >= 0) {
    close(tr->vdso_fd);
  }
  free(tr);
}

#else
#include <errno.h>

const char *tracer_prepare_child(void)
{
  errno = ENOSYS;
  return "tracing on a processor other than x86-64";
}

const char *tracer_attach(struct process *p)
{
  (void)p;
  return tracer_prepare_child();
}

/* No tracer is ever made here, so the rest is never called. */

void tracer_run(struct tracer *tr, int64_t now_ns, int64_t wall_ns)
{
  (void)tr, (void)now_ns, (void)wall_ns;
}

uint64_t tracer_deadline(const struct tracer *tr)
{
  (void)tr;
  return UINT64_MAX;
}

void tracer_kill(struct tracer *tr)
{
  (void)tr;
}
#endif
