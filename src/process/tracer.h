/* Virtual time for one program with all its threads and children. Private to process. Linux on x86-64 only.
 *
 * A seccomp filter stops a thread at each system call that waits, or that reads time or chance. One thread runs at a time. A thread that
 * would wait stays at its stop, and the tracer holds its deadline. Whether it would wait, the thread itself finds out by a call that
 * cannot block (thread_call): pidfd_getfd, with which the tracer could look, is forbidden in containers.
 *
 *   tracer.c       whose turn it is; threads begin and end
 *   thread.c       ptrace: registers, memory, stops
 *   vdso.c         a clock that is read without a stop
 *   calls.c        the table of trapped calls, and the filter; ids and random numbers
 *   calls_io.c     descriptors, children and signals
 *   calls_time.c   clocks, sleeps, futexes and timers */
#ifndef VORTEX_PROCESS_TRACER_H
#define VORTEX_PROCESS_TRACER_H

#include "process/internal.h"

#if defined(__x86_64__) && defined(__linux__)
#define TRACER_SUPPORTED

#include <errno.h>
#include <poll.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <time.h>

#include "base/prng.h"

#define TRACER_NEVER      INT64_MAX
#define TRACER_NAP_NS     PROCESS_MS /* for a thread that polls: it would take millions of stops for a second */
#define TRACER_FDS_KNOWN  32
#define TRACER_PAGE_BYTES 4096

/* What the handler of a call returns, beside the call's result. */
#define CALL_PASS INT64_MIN       /* the kernel makes the call */
#define CALL_WAIT (INT64_MIN + 1) /* the thread waits; the handler is called again when that may have changed */

/* Results by which the kernel, at a signal, chooses between EINTR and a restart: Linux's include/linux/errno.h. */
#define CALL_RESTART_SYS    (-512)
#define CALL_RESTART_ALWAYS (-513)

/* Mapped into the tracer and the program. The code in vdso.c knows the offsets of the first three members. */
struct shared_page {
  int64_t now_ns;   /* the monotonic clock */
  int64_t limit_ns; /* from here on, reading the clock is a system call */
  int64_t wall_offset_ns;
  struct itimerspec zero; /* this and the following: arguments for thread_call */
  struct itimerspec long_ago;
  struct pollfd poll;
};

enum thread_state {
  THREAD_READY,
  THREAD_SLEEPS, /* until its deadline, a signal, or a wake-up of its futex */
  THREAD_POLLS,  /* until its deadline, a signal, or a change of any descriptor */
  THREAD_HELD,   /* until its deadline, or the end of its vfork */
  THREAD_DEAD,
};

/* The trapped call at which a thread stands. */
struct call {
  bool pending; /* it has no result yet */
  bool again;   /* its handler has been called before */
  long number;
  uint64_t arg[6];
  int64_t deadline_ns;
  uint64_t futex;   /* address; 0 = none, or woken */
  uint64_t written; /* bytes of a write in parts */
};

struct thread {
  struct list link;
  struct tracer *tracer;
  pid_t tid, pid;
  pid_t shown_tid, shown_pid, shown_parent; /* what the program is told */
  pid_t vfork_parent;
  int memory_fd; /* owned by the first thread of a process */
  uint64_t vdso; /* addresses in the program, like the next two */
  uint64_t gate;
  uint64_t clear_tid;
  enum thread_state state;
  struct call call;
  struct user_regs_struct regs;
  bool regs_changed;
  int signal;           /* at which it stands; delivered when it goes on */
  bool may_have_signal; /* one was sent while it waited */
  bool in_kernel;       /* it is at no stop, but sleeps in a call that is not trapped */
  bool exits;           /* alone, not with its process */
  unsigned idle_calls;  /* since it last waited or wrote to stdout */
  unsigned clock_calls;
  unsigned naps;   /* short sleeps since it last wrote to stdout */
  int64_t used_ns; /* of its turn */
  fd_set selected[3];
  unsigned char fd_kinds[TRACER_FDS_KNOWN]; /* a cache of calls_io.c */
};

struct tracer {
  struct process *process;
  struct list threads; /* in the order of their turns */
  struct list timers;
  struct shared_page *page;
  int vdso_fd;
  int64_t started_ns;
  pid_t last_shown_id;
  struct prng random;
  bool spins; /* a thread had to be interrupted, and the program has not been idle since */
  bool has_spun;
};

/* The address of a member of the shared page in the program. */
#define SHARED(t, member) ((t)->vdso + TRACER_PAGE_BYTES + offsetof(struct shared_page, member))

/* tracer.c */

void tracer_note_io(struct tracer *tr);     /* a descriptor may become ready */
void tracer_note_signal(struct tracer *tr); /* a signal may become pending */
void tracer_note_death(struct thread *t, int status);

/* thread.c */

bool thread_open_memory(struct thread *t);
bool thread_read(const struct thread *t, uint64_t at, void *to, size_t len);
bool thread_write(const struct thread *t, uint64_t at, const void *from, size_t len);

/* Lets the thread run to its next stop. Returns the status of waitpid; PTRACE_EVENT_STOP if it took too long. */
int thread_continue(struct thread *t);

/* Has a thread that stands at a trapped call make another call, and returns its result. Afterwards the thread stands at its own call again,
 * unless it is disturbed: dead, or at a signal. A disturbed thread makes no calls. */
int64_t thread_call(struct thread *t, long number, const uint64_t arg[6]);
#define THREAD_CALL(t, number, ...) thread_call(t, number, (const uint64_t[6]){__VA_ARGS__})

static inline bool thread_is_disturbed(const struct thread *t)
{
  return t->signal != 0 || t->state == THREAD_DEAD;
}

/* Sets the mask of blocked signals, and returns the old one. */
uint64_t thread_block_signals(struct thread *t, uint64_t mask);

/* Gives the trapped call its result. */
void thread_return(struct thread *t, int64_t result);

/* vdso.c */

bool vdso_create(struct tracer *tr);
bool vdso_install(struct thread *t); /* at the stop of an exec */

/* calls.c */

int64_t calls_handle(struct thread *t);
bool calls_install_filter(void);
int64_t calls_fill_random(struct thread *t, uint64_t at, uint64_t len);

/* calls_io.c: handlers */

int64_t calls_read(struct thread *t);
int64_t calls_write(struct thread *t);
int64_t calls_change_descriptor(struct thread *t);
int64_t calls_poll(struct thread *t);
int64_t calls_select(struct thread *t);
int64_t calls_wait_child(struct thread *t);
int64_t calls_wait_signal(struct thread *t);
int64_t calls_lock(struct thread *t);

/* calls_time.c: handlers, then the rest */

int64_t calls_clock(struct thread *t);
int64_t calls_usage(struct thread *t);
int64_t calls_sleep(struct thread *t);
int64_t calls_futex(struct thread *t);
int64_t calls_set_timer(struct thread *t);

/* Reads a timespec (unit_ns = 1) or a timeval. Returns -1 for NULL. */
int64_t calls_duration(const struct thread *t, uint64_t at, int64_t unit_ns);

/* Returns CALL_WAIT until `timeout_ns` (negative = never) after the beginning of the call, and then `result`. */
int64_t calls_wait(struct thread *t, enum thread_state state, int64_t timeout_ns, int64_t result);

/* Returns `result` of a call that achieved nothing. A thread that makes many is slowed down. */
int64_t calls_idle(struct thread *t, int64_t result);

void calls_wake_joiners(struct thread *t);
void calls_fire_timers(struct tracer *tr);
int64_t calls_next_timer(const struct tracer *tr);
void calls_drop_timers(struct tracer *tr, pid_t pid, long setter, int id); /* setter: the call that set it; 0 = all timers of the process */

#endif
#endif
