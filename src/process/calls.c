/* The system calls that stop at the tracer. One table gives both the seccomp filter and the handlers. All other calls run at full speed. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>

#define CPU_MASK     0xf         /* four processors on every machine: with one, a task that blocks would stop a whole thread pool */
#define RANDOM_BYTES (32u << 20) /* at most in one call, as in getrandom(2) */

int64_t calls_fill_random(struct thread *t, uint64_t at, uint64_t len)
{
  uint64_t words[64];
  len = len < RANDOM_BYTES ? len : RANDOM_BYTES;
  for (uint64_t done = 0; done < len; done += sizeof words) {
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
      words[i] = prng_next(&t->tracer->random);
    }
    if (!thread_write(t, at + done, words, len - done < sizeof words ? len - done : sizeof words)) {
      return -EFAULT;
    }
  }
  return (int64_t)len;
}

static int64_t get_random(struct thread *t)
{
  return calls_fill_random(t, t->call.arg[0], t->call.arg[1]);
}

static int64_t get_id(struct thread *t)
{
  return t->call.number == SYS_getpid ? t->shown_pid : t->call.number == SYS_gettid ? t->shown_tid : t->shown_parent;
}

static void translate_id(struct thread *t, unsigned long long *id)
{
  list_each (struct thread, other, &t->tracer->threads, link) {
    if (other->shown_tid == (pid_t)*id || -other->shown_tid == (pid_t)*id) {
      *id = (unsigned long long)((pid_t)*id < 0 ? -other->tid : other->tid);
      t->regs_changed = true;
    }
  }
}

static int64_t take_id(struct thread *t)
{
  translate_id(t, &t->regs.rdi);
  if (t->call.number == SYS_tgkill || t->call.number == SYS_rt_tgsigqueueinfo || t->call.number == SYS_setpgid) {
    translate_id(t, &t->regs.rsi);
  }
  return CALL_PASS;
}

static int64_t send_signal(struct thread *t)
{
  tracer_note_signal(t->tracer);
  return take_id(t);
}

static int64_t get_affinity(struct thread *t)
{
  uint64_t mask = CPU_MASK;
  return t->call.arg[1] >= sizeof mask && thread_write(t, t->call.arg[2], &mask, sizeof mask) ? (int64_t)sizeof mask : -EINVAL;
}

static int64_t get_cpu(struct thread *t)
{
  thread_write(t, t->call.arg[0], &(unsigned){0}, sizeof(unsigned));
  thread_write(t, t->call.arg[1], &(unsigned){0}, sizeof(unsigned));
  return 0;
}

static int64_t yield(struct thread *t)
{
  t->state = THREAD_HELD;
  t->call.deadline_ns = t->tracer->page->now_ns;
  return calls_idle(t, 0);
}

/* The kernel does not report the end of a first thread while others live, so it waits for them here. */
static int64_t exit_thread(struct thread *t)
{
  list_each (struct thread, other, &t->tracer->threads, link) {
    if (t->tid == t->pid && other != t && other->pid == t->pid) {
      return calls_wait(t, THREAD_POLLS, -1, 0);
    }
    if (other->tid == t->pid && other->call.number == SYS_exit) {
      other->state = THREAD_READY;
    }
  }
  t->exits = true;
  return CALL_PASS;
}

static int64_t set_tid_address(struct thread *t)
{
  t->clear_tid = t->call.arg[0];
  return CALL_PASS;
}

static int64_t (*const handlers[])(struct thread *t) = {
    [SYS_read] = calls_read,
    [SYS_readv] = calls_read,
    [SYS_recvfrom] = calls_read,
    [SYS_recvmsg] = calls_read,
    [SYS_accept] = calls_read,
    [SYS_accept4] = calls_read,
    [SYS_write] = calls_write,
    [SYS_writev] = calls_write,
    [SYS_sendto] = calls_write,
    [SYS_sendmsg] = calls_write,
    [SYS_close] = calls_change_descriptor,
    [SYS_close_range] = calls_change_descriptor,
    [SYS_dup2] = calls_change_descriptor,
    [SYS_dup3] = calls_change_descriptor,
    [SYS_epoll_ctl] = calls_change_descriptor,
    [SYS_connect] = calls_change_descriptor,
    [SYS_shutdown] = calls_change_descriptor,
    [SYS_poll] = calls_poll,
    [SYS_ppoll] = calls_poll,
    [SYS_epoll_wait] = calls_poll,
    [SYS_epoll_pwait] = calls_poll,
    [SYS_epoll_pwait2] = calls_poll,
    [SYS_select] = calls_select,
    [SYS_pselect6] = calls_select,
    [SYS_wait4] = calls_wait_child,
    [SYS_waitid] = calls_wait_child,
    [SYS_pause] = calls_wait_signal,
    [SYS_rt_sigsuspend] = calls_wait_signal,
    [SYS_rt_sigtimedwait] = calls_wait_signal,
    [SYS_flock] = calls_lock,
    [SYS_clock_gettime] = calls_clock,
    [SYS_gettimeofday] = calls_clock,
    [SYS_time] = calls_clock,
    [SYS_getrusage] = calls_usage,
    [SYS_times] = calls_usage,
    [SYS_nanosleep] = calls_sleep,
    [SYS_clock_nanosleep] = calls_sleep,
    [SYS_futex] = calls_futex,
    [SYS_alarm] = calls_set_timer,
    [SYS_setitimer] = calls_set_timer,
    [SYS_timer_settime] = calls_set_timer,
    [SYS_timerfd_settime] = calls_set_timer,
    [SYS_getrandom] = get_random,
    [SYS_getpid] = get_id,
    [SYS_gettid] = get_id,
    [SYS_getppid] = get_id,
    [SYS_setpgid] = take_id,
    [SYS_getpgid] = take_id,
    [SYS_getsid] = take_id,
    [SYS_pidfd_open] = take_id,
    [SYS_kill] = send_signal,
    [SYS_tkill] = send_signal,
    [SYS_tgkill] = send_signal,
    [SYS_rt_sigqueueinfo] = send_signal,
    [SYS_rt_tgsigqueueinfo] = send_signal,
    [SYS_pidfd_send_signal] = send_signal,
    [SYS_sched_getaffinity] = get_affinity,
    [SYS_getcpu] = get_cpu,
    [SYS_exit] = exit_thread,
    [SYS_set_tid_address] = set_tid_address,
    [SYS_sched_yield] = yield,
};

/* Calls that the filter answers. After ENOSYS, libraries use older calls, which are trapped. A sync is not needed: no fault loses the page
 * cache. */
static const struct {
  unsigned number, error;
} answers[] = {
    {SYS_io_uring_setup, ENOSYS}, {SYS_clone3, ENOSYS},   {SYS_rseq, ENOSYS}, {SYS_splice, ENOSYS}, {SYS_sendfile, ENOSYS},
    {SYS_preadv2, ENOSYS},        {SYS_pwritev2, ENOSYS}, {SYS_fsync, 0},     {SYS_fdatasync, 0},   {SYS_sched_setaffinity, 0},
};

enum {
  NUMBERS = sizeof handlers / sizeof *handlers,
  ANSWERS = sizeof answers / sizeof *answers,
};

int64_t calls_handle(struct thread *t)
{
  long number = t->call.number;
  int64_t result = number >= 0 && number < NUMBERS && handlers[number] != NULL ? handlers[number](t) : CALL_PASS;
  return result == CALL_PASS && t->signal != 0 ? CALL_RESTART_ALWAYS : result;
}

static void add_rule(struct sock_fprog *program, unsigned number, unsigned action)
{
  program->filter[program->len++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1);
  program->filter[program->len++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, action);
}

bool calls_install_filter(void)
{
  struct sock_filter code[2 * (NUMBERS + ANSWERS + 1)] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr))};
  struct sock_fprog program = {1, code};
  for (unsigned number = 0; number < NUMBERS; number++) {
    if (handlers[number] != NULL) {
      add_rule(&program, number, SECCOMP_RET_TRACE);
    }
  }
  for (size_t i = 0; i < ANSWERS; i++) {
    add_rule(&program, answers[i].number, SECCOMP_RET_ERRNO | answers[i].error);
  }
  code[program.len++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
  return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}
#endif
