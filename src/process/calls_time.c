/* Calls that read the clock or wait for it. The kernel sees none of them: a wait is a deadline, and a futex is a word in struct call. */
#include "process/tracer.h"

#ifdef TRACER_SUPPORTED
#include <limits.h>
#include <linux/futex.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/times.h>

#include "base/memory.h"

#define SECONDS_MAX    (INT64_C(1) << 32) /* longer times are cut, so that sums cannot overflow */
#define IDLE_CALLS_MAX 64
#define CLOCK_CALLS    32 /* count as one idle call: a loop over a table may read the clock for each entry */
#define EXACT_NAPS     8
#define TICK_NS        (10 * PROCESS_MS) /* of times(2) */

struct timer {
  struct list link;
  pid_t pid;
  long setter;
  int id;
  int64_t at_ns, every_ns;
};

/* ---- clocks ---- */

int64_t calls_duration(const struct thread *t, uint64_t at, int64_t unit_ns)
{
  uint64_t time[2];
  if (!thread_read(t, at, time, sizeof time)) {
    return -1;
  }
  return (int64_t)time[0] < 0 ? 0 : (int64_t)(time[0] < SECONDS_MAX ? time[0] : SECONDS_MAX) * PROCESS_S + (uint32_t)time[1] * unit_ns;
}

static bool write_time(const struct thread *t, uint64_t at, int64_t ns, int64_t unit_ns)
{
  int64_t time[2] = {ns / PROCESS_S, ns % PROCESS_S / unit_ns};
  return thread_write(t, at, time, sizeof time);
}

/* Processor time is the time since the start. */
static int64_t read_clock(const struct thread *t, clockid_t clock)
{
  const struct shared_page *page = t->tracer->page;
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI) {
    return page->now_ns + page->wall_offset_ns;
  }
  return page->now_ns - (clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID ? t->tracer->started_ns : 0);
}

static int64_t time_until(const struct thread *t, clockid_t clock, int64_t at_ns)
{
  return at_ns > read_clock(t, clock) ? at_ns - read_clock(t, clock) : 0;
}

int64_t calls_clock(struct thread *t)
{
  const struct call *c = &t->call;
  int64_t result = 0;
  if (c->number == SYS_clock_gettime) {
    result = write_time(t, c->arg[1], read_clock(t, (clockid_t)c->arg[0]), 1) ? 0 : -EFAULT;
  } else if (c->number == SYS_gettimeofday) {
    write_time(t, c->arg[0], read_clock(t, CLOCK_REALTIME), PROCESS_US);
    thread_write(t, c->arg[1], &(struct timezone){0}, sizeof(struct timezone));
  } else {
    result = read_clock(t, CLOCK_REALTIME) / PROCESS_S;
    thread_write(t, c->arg[0], &result, sizeof result);
  }
  bool whole_turn = t->tracer->page->now_ns >= t->tracer->page->limit_ns; /* of readings without a stop */
  return whole_turn || ++t->clock_calls % CLOCK_CALLS == 0 ? calls_idle(t, result) : result;
}

int64_t calls_usage(struct thread *t)
{
  int64_t used_ns = read_clock(t, CLOCK_PROCESS_CPUTIME_ID);
  if (t->call.number == SYS_times) {
    thread_write(t, t->call.arg[0], &(struct tms){.tms_utime = used_ns / TICK_NS}, sizeof(struct tms));
    return read_clock(t, CLOCK_MONOTONIC) / TICK_NS;
  }
  struct rusage usage = {.ru_utime = {used_ns / PROCESS_S, used_ns % PROCESS_S / PROCESS_US}};
  return thread_write(t, t->call.arg[1], &usage, sizeof usage) ? 0 : -EFAULT;
}

/* ---- waiting ---- */

int64_t calls_idle(struct thread *t, int64_t result)
{
  if (++t->idle_calls > IDLE_CALLS_MAX && !thread_is_disturbed(t)) {
    t->state = THREAD_HELD;
    t->call.deadline_ns = t->tracer->page->now_ns + TRACER_NAP_NS;
  }
  return result;
}

int64_t calls_wait(struct thread *t, enum thread_state state, int64_t timeout_ns, int64_t result)
{
  struct call *c = &t->call;
  int64_t now_ns = t->tracer->page->now_ns;
  if (!c->again) {
    c->deadline_ns = timeout_ns < 0 ? TRACER_NEVER : now_ns + timeout_ns;
  }
  if (c->deadline_ns <= now_ns) {
    return c->again ? result : calls_idle(t, result);
  }
  if (t->may_have_signal) {
    t->may_have_signal = false;
    THREAD_CALL(t, SYS_getuid, 0); /* any call: a pending signal shows at its end */
  }
  if (thread_is_disturbed(t)) {
    return timeout_ns < 0 ? CALL_RESTART_SYS : -EINTR;
  }
  t->state = state;
  t->idle_calls = 0;
  return CALL_WAIT;
}

/* Repeated short sleeps are a way to poll, and are prolonged. Go's monitor thread would take fifty of 20 us after each message. */
int64_t calls_sleep(struct thread *t)
{
  const struct call *c = &t->call;
  int index = c->number == SYS_nanosleep ? 0 : 2;
  int64_t ns = c->again ? 0 : calls_duration(t, c->arg[index], 1);
  if (ns < 0) {
    return -EFAULT;
  }
  bool absolute = index == 2 && (c->arg[1] & TIMER_ABSTIME);
  ns = absolute ? time_until(t, (clockid_t)c->arg[0], ns) : ns;
  if (!c->again && ns < TRACER_NAP_NS / 2 && ++t->naps > EXACT_NAPS) {
    ns = TRACER_NAP_NS;
  }
  int64_t result = calls_wait(t, THREAD_SLEEPS, ns, 0);
  if (result == -EINTR && !absolute) {
    write_time(t, c->arg[index + 1], time_until(t, CLOCK_MONOTONIC, c->deadline_ns), 1);
  }
  return result;
}

/* ---- futexes ---- */

/* Moves waiters to another futex, or wakes them if that is 0. Between processes a futex is known by its address, as after a fork. */
static int64_t move_waiters(struct thread *t, uint64_t from, uint64_t to, int most, uint32_t bits)
{
  int moved = 0;
  list_each (struct thread, other, &t->tracer->threads, link) {
    struct call *c = &other->call;
    bool reached = other->pid == t->pid || !((c->arg[1] | t->call.arg[1]) & FUTEX_PRIVATE_FLAG);
    bool wanted = (c->arg[1] & FUTEX_CMD_MASK) == FUTEX_WAIT || (c->arg[5] & bits) != 0;
    if (moved < most && c->pending && c->futex == from && from != 0 && reached && wanted && other->state != THREAD_DEAD) {
      c->futex = to;
      other->state = to == 0 ? THREAD_READY : other->state;
      moved++;
    }
  }
  return moved;
}

void calls_wake_joiners(struct thread *t)
{
  t->call.arg[1] = FUTEX_WAKE_PRIVATE;
  move_waiters(t, t->clear_tid, 0, INT_MAX, FUTEX_BITSET_MATCH_ANY);
}

static bool futex_holds(const struct thread *t, uint64_t value)
{
  uint32_t word;
  return thread_read(t, t->call.arg[0], &word, sizeof word) && word == (uint32_t)value;
}

static int64_t wait_futex(struct thread *t, bool absolute)
{
  struct call *c = &t->call;
  if (c->again) {
    return c->futex == 0 ? 0 : calls_wait(t, THREAD_SLEEPS, c->arg[3] == 0 ? -1 : 0, -ETIMEDOUT);
  }
  if (!futex_holds(t, c->arg[2])) {
    return -EAGAIN;
  }
  int64_t ns = calls_duration(t, c->arg[3], 1);
  if (absolute && ns >= 0) {
    ns = time_until(t, c->arg[1] & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC, ns);
  }
  c->futex = c->arg[0];
  return calls_wait(t, THREAD_SLEEPS, ns, -ETIMEDOUT);
}

int64_t calls_futex(struct thread *t)
{
  const uint64_t *arg = t->call.arg;
  int operation = (int)arg[1] & FUTEX_CMD_MASK;
  int64_t woken;
  switch (operation) {
  case FUTEX_WAIT:
  case FUTEX_WAIT_BITSET:
    return wait_futex(t, operation == FUTEX_WAIT_BITSET);
  case FUTEX_WAKE:
  case FUTEX_WAKE_BITSET:
    return move_waiters(t, arg[0], 0, (int)arg[2] > 1 ? (int)arg[2] : 1,
                        operation == FUTEX_WAKE ? FUTEX_BITSET_MATCH_ANY : (uint32_t)arg[5]);
  case FUTEX_REQUEUE:
  case FUTEX_CMP_REQUEUE:
    if (operation == FUTEX_CMP_REQUEUE && !futex_holds(t, arg[5])) {
      return -EAGAIN;
    }
    woken = move_waiters(t, arg[0], 0, (int)arg[2], FUTEX_BITSET_MATCH_ANY);
    return woken + move_waiters(t, arg[0], arg[4], (int)arg[3], FUTEX_BITSET_MATCH_ANY);
  default:
    return CALL_PASS; /* priority inheritance: a wait in the kernel, which thread.c notices */
  }
}

/* ---- timers ---- */

void calls_drop_timers(struct tracer *tr, pid_t pid, long setter, int id)
{
  list_each (struct timer, timer, &tr->timers, link) {
    if (timer->pid == pid && (setter == 0 || (timer->setter == setter && timer->id == id))) {
      list_remove(&timer->link);
      free(timer);
    }
  }
}

/* Sets a timer to expire after `ns`; negative = never. Returns the old one. */
static struct timer replace_timer(struct thread *t, long setter, int id, int64_t ns, int64_t every_ns)
{
  struct timer old = {0};
  list_each (struct timer, timer, &t->tracer->timers, link) {
    if (timer->pid == t->pid && timer->setter == setter && timer->id == id) {
      old = *timer;
    }
  }
  calls_drop_timers(t->tracer, t->pid, setter, id);
  if (ns >= 0) {
    struct timer *timer = memory_must(malloc(sizeof *timer));
    *timer = (struct timer){.pid = t->pid, .setter = setter, .id = id, .at_ns = t->tracer->page->now_ns + ns, .every_ns = every_ns};
    list_add(&t->tracer->timers, &timer->link);
  }
  return old;
}

int64_t calls_set_timer(struct thread *t)
{
  const struct call *c = &t->call;
  int id = (int)c->arg[0];
  if (c->number == SYS_alarm) {
    struct timer old = replace_timer(t, SYS_setitimer, ITIMER_REAL, id > 0 ? id * PROCESS_S : -1, 0);
    return (time_until(t, CLOCK_MONOTONIC, old.at_ns) + PROCESS_S - 1) / PROCESS_S;
  }
  bool itimer = c->number == SYS_setitimer;
  const uint64_t *values = c->arg + (itimer ? 1 : 2); /* the new and the old one: each an interval, then a time */
  int64_t unit_ns = itimer ? PROCESS_US : 1;
  int64_t error = itimer ? 0 : THREAD_CALL(t, c->number, c->arg[0], 0, SHARED(t, zero)); /* checks the id, and clears an expiry */
  int64_t ns = calls_duration(t, values[0] + sizeof(struct timespec), unit_ns);
  if (ns <= 0 || error != 0 || (itimer && id != ITIMER_REAL)) { /* timers of processor time never expire */
    ns = -1;
  } else if (!itimer && (c->arg[1] & TIMER_ABSTIME)) { /* the two clocks are decades apart, so the time tells which is meant */
    ns = time_until(t, ns > read_clock(t, CLOCK_REALTIME) / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC, ns);
  }
  struct timer old = replace_timer(t, c->number, id, ns, calls_duration(t, values[0], unit_ns));
  if (write_time(t, values[1], old.every_ns, unit_ns)) {
    write_time(t, values[1] + sizeof(struct timespec), time_until(t, CLOCK_MONOTONIC, old.at_ns), unit_ns);
  }
  return error;
}

/* Has a thread of the owner set the kernel's timer to a time long ago, and wait for the expiry. */
static void fire(struct thread *t, struct timer timer)
{
  bool descriptor = timer.setter == SYS_timerfd_settime;
  if (timer.setter == SYS_setitimer) {
    kill(timer.pid, SIGALRM);
  } else {
    uint64_t mask = thread_block_signals(t, UINT64_MAX);
    t->tracer->page->poll = (struct pollfd){.fd = timer.id, .events = POLLIN};
    if (THREAD_CALL(t, timer.setter, timer.id, TIMER_ABSTIME, SHARED(t, long_ago)) == 0) {
      THREAD_CALL(t, SYS_poll, SHARED(t, poll), descriptor, 1);
    }
    thread_block_signals(t, mask);
  }
  (descriptor ? tracer_note_io : tracer_note_signal)(t->tracer);
}

void calls_fire_timers(struct tracer *tr)
{
  list_each (struct timer, timer, &tr->timers, link) {
    int64_t late_ns = tr->page->now_ns - timer->at_ns;
    list_each (struct thread, t, &tr->threads, link) {
      if (late_ns >= 0 && t->pid == timer->pid && (t->call.pending || timer->setter == SYS_setitimer) && t->state != THREAD_DEAD) {
        int64_t every_ns = timer->every_ns;
        fire(t, replace_timer(t, timer->setter, timer->id, every_ns > 0 ? every_ns - late_ns % every_ns : -1, every_ns));
        return; /* the list has changed; the next step fires the next timer */
      }
    }
  }
}

int64_t calls_next_timer(const struct tracer *tr)
{
  int64_t first_ns = TRACER_NEVER;
  list_each (struct timer, timer, &tr->timers, link) {
    first_ns = timer->at_ns < first_ns ? timer->at_ns : first_ns;
  }
  return first_ns;
}
#endif
