/* Handlers use only atomics, uv_async_send() and _exit(), which are async-signal-safe. They are installed with sigaction(), not by libuv: a
 * second signal must end the process even if the loop is blocked. */
#include "host/signals.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>

static _Atomic(uv_async_t *) loop_wake;
static atomic_int stop_signal;
static _Atomic uint64_t stop_ns;
static _Atomic uint64_t shared_ns; /* time of the last signal that libuv handles, too */
static atomic_int unheard;
static atomic_bool continued;
static _Atomic(const struct host_log *) abort_log;
static void (*_Atomic libuv_handler)(int signal); /* libuv has one function for all signals (src/unix/signal.c) */

static void wake_loop(void)
{
  uv_async_t *wake = atomic_load(&loop_wake);
  if (wake != NULL) {
    int saved = errno;
    uv_async_send(wake);
    errno = saved;
  }
}

static uint64_t now_ns(void)
{
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * UINT64_C(1000000000) + (uint64_t)now.tv_nsec;
}

static void on_stop(int signal)
{
  int none = 0;
  uint64_t now = now_ns();
  if (atomic_compare_exchange_strong(&stop_signal, &none, signal)) {
    atomic_store(&unheard, signal); /* set only for the first signal: a duplicate has no news */
    atomic_store(&stop_ns, now);
    wake_loop();
  } else if (now - atomic_load(&stop_ns) > SIGNALS_SAME_NS) {
    _exit(128 + signal);
  }
}

/* Handler in front of libuv's. It wakes the loop first, so signals_heard() is called before the script handles the signal. A duplicate
 * within SIGNALS_SAME_NS is ignored: the watchdog would take the script's shutdown for a blocked loop. */
static void on_shared(int signal)
{
  uint64_t now = now_ns();
  if (now - atomic_exchange(&shared_ns, now) > SIGNALS_SAME_NS) {
    atomic_store(&unheard, signal);
    wake_loop();
  }
  void (*handler)(int signal) = atomic_load(&libuv_handler);
  handler(signal);
}

static void on_continue(int signal)
{
  (void)signal;
  atomic_store(&continued, true);
  wake_loop();
}

static void on_ignored(int signal)
{
  (void)signal;
}

static const struct {
  int signal;
  void (*handler)(int signal);
} handlers[] = {
    {.signal = SIGINT, .handler = on_stop},
    {.signal = SIGTERM, .handler = on_stop},
    {.signal = SIGCONT, .handler = on_continue},
    {.signal = SIGPIPE, .handler = on_ignored},
};

enum {
  HANDLER_COUNT = sizeof handlers / sizeof *handlers
};

void signals_start(uv_async_t *wake)
{
  atomic_store(&loop_wake, wake);
  atomic_store(&stop_signal, 0);
  atomic_store(&shared_ns, 0);
  atomic_store(&unheard, 0);
  atomic_store(&continued, false);
  for (int i = 0; i < HANDLER_COUNT; i++) {
    struct sigaction action = {.sa_handler = handlers[i].handler, .sa_flags = SA_RESTART};
    sigfillset(&action.sa_mask);
    sigaction(handlers[i].signal, &action, NULL);
  }
}

/* Every failed allocation ends in abort(), in pure modules and in libuv too, with errno as malloc() has left it. That signal is
 * synchronous, so this handler may format a line. */
static void on_abort(int signal, siginfo_t *info, void *context)
{
  const struct host_log *log = atomic_load(&abort_log);
  (void)context;
  if (errno == ENOMEM && log != NULL && info->si_pid == getpid()) {
    host_log_out_of_memory(log);
  }
  raise(signal);
}

void signals_report_out_of_memory(const struct host_log *log)
{
  atomic_store(&abort_log, log);
  sigaction(SIGABRT, &(struct sigaction){.sa_sigaction = on_abort, .sa_flags = SA_SIGINFO | (int)SA_RESETHAND}, NULL);
}

void signals_survive_hangup(void)
{
  sigaction(SIGHUP, &(struct sigaction){.sa_handler = on_ignored, .sa_flags = SA_RESTART}, NULL);
}

void signals_end(void)
{
  atomic_store(&loop_wake, NULL);
}

int signals_stop_asked(void)
{
  return atomic_load(&stop_signal);
}

int signals_unheard(void)
{
  return atomic_load(&unheard);
}

void signals_heard(void)
{
  atomic_store(&unheard, 0);
}

/* When the last watcher of a signal stops, libuv restores the default handler; if all watchers are for a single signal, it sets
 * SA_RESETHAND. Both keep working, since only the function is replaced. */
void signals_share(void)
{
  static const int shared[] = {SIGINT, SIGTERM};
  for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
    struct sigaction action;
    if (sigaction(shared[i], NULL, &action) == 0 && action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN &&
        action.sa_handler != on_stop && action.sa_handler != on_shared) {
      atomic_store(&libuv_handler, action.sa_handler);
      action.sa_handler = on_shared;
      sigaction(shared[i], &action, NULL);
    }
  }
}

bool signals_continued(void)
{
  return atomic_load_explicit(&continued, memory_order_relaxed);
}

bool signals_take_continued(void)
{
  return signals_continued() && atomic_exchange(&continued, false);
}
