/* The event loop of a node. The transport writes in the prepare callback, before the loop waits: the lines that one iteration has caused
 * leave together, and earlier only if they are many. */
#include "host/host.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/prng.h"
#include "host/child_process.h"
#include "host/fds.h"
#include "host/maelstrom_disk.h"
#include "host/signals.h"
#include "host/stuck.h"
#include "host/transport.h"
#include "host/watchdog.h"

#define NEVER          UINT64_MAX
#define CLOSE_GRACE_NS (200 * NODE_MS_NS) /* for requests that a script has left in libuv's thread pool */
#define LOG_RETRY_MS   50                 /* while entries wait for their reader */
#define LOG_GRACE_MS   1000               /* for that reader, at the end */

struct host {
  struct host_config config;
  uv_loop_t loop;
  uv_prepare_t prepare;
  uv_check_t check;
  uv_async_t signal_async; /* signal handlers wake the loop with it */
  uv_timer_t wake;         /* wakes the node */
  uv_idle_t wake_now;      /* the same for a deadline that has passed */

  struct host_log log;
  struct log_queue log_queue; /* of a member */
  uv_timer_t log_retry;
  struct transport transport;
  struct watchdog watchdog;
  struct stuck stuck;
  struct prng prng;
  struct disk *disk; /* NULL = none */

  struct node *node; /* NULL outside of host_run() */
  bool named;        /* the log shows the node's id */
  bool stopping;     /* the node has been asked to stop */
  bool done;
  bool closed; /* host_close() has been called */
  int status;

  uint64_t wake_ms; /* loop time of the next wake-up, or NEVER */
  uint64_t turn_ns; /* when the loop last began to wait */
};

/* ---- node/env.h ---- */

static uint64_t env_now(void *self)
{
  (void)self;
  return uv_hrtime();
}

uint64_t host_random(struct host *h)
{
  return prng_next(&h->prng);
}

static uint64_t env_random(void *self)
{
  return host_random(self);
}

static void learn_name(struct host *h)
{
  if (!h->named && h->node != NULL && node_state(h->node) == NODE_RUNNING) {
    host_log_name(&h->log, node_id(h->node));
    stuck_name(&h->stuck, h->log.node);
    h->named = true;
  }
}

static void env_log(void *self, enum log_level level, struct slice text)
{
  struct host *h = self;
  learn_name(h);
  host_log_write(&h->log, level, text);
}

static void env_send(void *self, struct slice dest, struct slice line, bool originated)
{
  struct host *h = self;
  h->transport.send(h->transport.self, dest, line, originated);
}

static void on_wake_timer(uv_timer_t *timer);
static void on_wake_now(uv_idle_t *idle);

/* libuv's timers have milliseconds, on the clock of env_now(): a deadline is rounded up. One that has passed is handled in the next
 * iteration, not a millisecond later: a node with more to do asks for iteration after iteration, and must not sleep in between. */
static void env_wake_at(void *self, uint64_t deadline_ns)
{
  struct host *h = self;
  uint64_t wanted_ms = deadline_ns <= uv_hrtime() ? 0 : deadline_ns / NODE_MS_NS + (deadline_ns % NODE_MS_NS != 0);
  if (h->closed || h->wake_ms <= wanted_ms) {
    return; /* the node wakes early enough, and will ask again */
  }
  uint64_t now_ms = uv_now(&h->loop);
  h->wake_ms = wanted_ms;
  if (wanted_ms > now_ms) {
    uv_timer_start(&h->wake, on_wake_timer, wanted_ms - now_ms, 0);
  } else {
    uv_idle_start(&h->wake_now, on_wake_now); /* a timer could fire again and again before the loop reads any input */
  }
}

static void env_applying(void *self, const char *group, uint64_t entry)
{
  struct host *h = self;
  stuck_applying(&h->stuck, group, entry);
  watchdog_work(&h->watchdog);
}

static void env_leaving(void *self)
{
  struct host *h = self;
  stuck_leaving(&h->stuck);
  watchdog_work(&h->watchdog);
}

static void env_proposal_ended(void *self, int error, uint64_t took_ns)
{
  const struct host *h = self;
  h->transport.proposal_ended(h->transport.self, error, took_ns);
}

static bool env_run_in_child(void *self, size_t about, node_child_fn make, node_child_done_fn made, void *arg)
{
  const struct host *h = self;
  return child_process_run(h->transport.child, about, make, made, arg);
}

struct node_env host_env(struct host *h)
{
  return (struct node_env){
      .self = h,
      .now = env_now,
      .random = env_random,
      .send = env_send,
      .wake_at = env_wake_at,
      .log = env_log,
      .applying = env_applying,
      .leaving = env_leaving,
      .proposal_ended = h->transport.proposal_ended != NULL ? env_proposal_ended : NULL,
      .run_in_child = h->transport.child != NULL ? env_run_in_child : NULL,
      .disk = h->transport.disk != NULL ? h->transport.disk
              : h->disk != NULL         ? disk_ops(h->disk)
                                        : NULL,
  };
}

/* ---- callbacks of the loop ---- */

void host_stop(struct host *h, bool failed)
{
  h->status |= failed;
  if (!h->stopping) {
    h->stopping = true;
    node_stop(h->node);
  }
}

bool host_caught_up(struct host *h)
{
  if (!signals_take_continued()) {
    return false;
  }
  watchdog_work(&h->watchdog);
  if (h->transport.after_sigcont != NULL) {
    h->transport.after_sigcont(h->transport.self, h->turn_ns);
  }
  return true;
}

void host_resumed(struct host *h, size_t waiting_bytes)
{
  node_resumed(h->node, h->turn_ns, waiting_bytes);
}

static void run_due(struct host *h)
{
  h->wake_ms = NEVER;
  uv_timer_stop(&h->wake);
  uv_idle_stop(&h->wake_now);
  if (h->node == NULL) {
    return; /* host_run() wakes the node at its start */
  }
  host_caught_up(h);
  watchdog_work(&h->watchdog);
  node_wake(h->node);
}

static void on_wake_timer(uv_timer_t *timer)
{
  run_due(timer->data);
}

static void on_wake_now(uv_idle_t *idle)
{
  run_due(idle->data);
}

static void on_signal_async(uv_async_t *async)
{
  struct host *h = async->data;
  if (h->node == NULL) {
    return;
  }
  if (signals_stop_asked() == 0) { /* the script handles it */
    signals_heard();
  }
  host_caught_up(h);
  if (signals_stop_asked() != 0 && !h->stopping) {
    watchdog_work(&h->watchdog);
    host_log_printf(&h->log, LOG_INFO, "%s: stopping", strsignal(signals_stop_asked()));
    if (h->transport.begin_shutdown == NULL || !h->transport.begin_shutdown(h->transport.self)) {
      host_stop(h, false);
    }
  }
}

void host_receive(struct host *h, struct slice line, uint64_t arrival_ns)
{
  watchdog_work(&h->watchdog);
  node_receive(h->node, line, arrival_ns);
}

void host_receive_scanned(struct host *h, struct slice line, const struct json_envelope *e)
{
  watchdog_work(&h->watchdog);
  node_receive_scanned(h->node, line, e, uv_hrtime());
}

void host_receive_too_long(struct host *h, struct slice head)
{
  node_receive_too_long(h->node, head);
}

static void finish_if_stopped(struct host *h)
{
  if (!h->done && node_state(h->node) == NODE_STOPPED && h->transport.output_drained(h->transport.self)) {
    h->done = true;
    uv_stop(&h->loop);
  }
}

static void on_log_retry(uv_timer_t *timer)
{
  (void)timer; /* on_prepare() follows */
}

/* Runs before the loop waits: sends what this iteration has produced. libuv runs the prepare handle that was started first after all
 * others, so the output of scripts' callbacks is included. */
static void on_prepare(uv_prepare_t *prepare)
{
  struct host *h = prepare->data;
  if (h->node == NULL) {
    return; /* a script runs the loop while it is loaded */
  }
  learn_name(h);
  h->transport.before_wait(h->transport.self);
  finish_if_stopped(h);
  if (!host_log_flush(&h->log, 0)) {
    uv_timer_start(&h->log_retry, on_log_retry, LOG_RETRY_MS, 0);
  }
  uv_update_time(&h->loop); /* otherwise, timers would be late by the length of this iteration */
  if (!signals_continued()) {
    h->turn_ns = uv_now(&h->loop) * NODE_MS_NS;
  }
  watchdog_idle(&h->watchdog);
}

static void on_check(uv_check_t *check)
{
  struct host *h = check->data;
  watchdog_work(&h->watchdog);
  if (h->node != NULL) {
    host_caught_up(h);
  }
}

static void on_disk(void *arg)
{
  struct host *h = arg;
  watchdog_work(&h->watchdog);
}

/* ---- life cycle ---- */

static int init_loop(struct host *h)
{
  int error = uv_loop_init(&h->loop);
  if (error != 0) {
    return error;
  }
  uv_prepare_init(&h->loop, &h->prepare);
  uv_check_init(&h->loop, &h->check);
  uv_timer_init(&h->loop, &h->wake);
  uv_timer_init(&h->loop, &h->log_retry);
  uv_idle_init(&h->loop, &h->wake_now);
  h->prepare.data = h->check.data = h->wake.data = h->wake_now.data = h->signal_async.data = h;
  uv_prepare_start(&h->prepare, on_prepare);
  uv_check_start(&h->check, on_check);
  error = uv_async_init(&h->loop, &h->signal_async, on_signal_async);
  return error;
}

static void close_left(uv_handle_t *handle, void *arg)
{
  (void)arg;
  if (!uv_is_closing(handle)) {
    uv_close(handle, NULL);
  }
}

/* Watches the calling thread. All that runs before host_run() is the first piece of work. */
static void start_watchdog(struct host *h)
{
  struct watchdog_config config = {
      .limit_ns = HOST_BUSY_LIMIT_NS,
      .unreported = 1,
      .on_busy = h->config.on_busy,
      .busy_arg = h->config.on_busy_arg,
      .on_held = stuck_look,
      .held_arg = &h->stuck,
  };
  int error = watchdog_start(&h->watchdog, &config);
  if (error != 0) {
    host_log_printf(&h->log, LOG_WARN, "no watchdog over slow handlers: %s", uv_strerror(error));
  }
  watchdog_work(&h->watchdog);
}

static void init_log(struct host *h)
{
  host_log_init(&h->log, STDERR_FILENO, h->config.log_level, h->config.log_json);
  h->log_queue.fd = -1;
  if (h->config.member != NULL) {
    tzset();
    log_queue_attach(&h->log_queue, STDERR_FILENO);
    h->log.queue = &h->log_queue;
    h->log.dated = true;
  }
  signals_report_out_of_memory(&h->log);
}

bool host_open_log(struct host *h, const char *path)
{
  int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0600);
  if (fd < 0) {
    return false;
  }
  dup2(fd, STDOUT_FILENO);
  dup2(fd, STDERR_FILENO);
  close(fd);
  log_queue_attach(&h->log_queue, STDERR_FILENO);
  return true;
}

struct host *host_new(const struct host_config *config)
{
  int in = -1;
  int out = -1;
  if (config->open != NULL ? fds_leave() : fds_take(&in, &out)) {
    return NULL;
  }
  struct host *h = calloc(1, sizeof *h);
  if (h == NULL) {
    abort();
  }
  h->config = *config;
  h->wake_ms = NEVER;
  init_log(h);

  uint64_t seed = uv_hrtime() ^ (uint64_t)getpid() << 32;
  uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL);
  prng_init(&h->prng, seed);

  const char *what = "the event loop";
  int error = init_loop(h);
  if (error == 0 && config->open == NULL) {
    error = stdio_open(h, in, out, &h->transport, &what);
  }
  if (error != 0) {
    dprintf(STDERR_FILENO, "vortex-lua: cannot use %s: %s\n", what, uv_strerror(error));
  }
  if (error != 0 || (config->open != NULL && config->open(config->open_arg, h, &h->transport) != 0)) {
    host_log_flush(&h->log, LOG_GRACE_MS);
    return NULL; /* the process exits, which frees the rest */
  }
  if (!config->no_disk && h->transport.disk == NULL) {
    h->disk = disk_new(&h->loop, &h->log, &(struct disk_config){.root = config->data, .work = on_disk, .work_arg = h});
  }
  signals_start(&h->signal_async);
  stuck_init(&h->stuck, &h->log, config->member);
  if (config->on_busy != NULL) {
    start_watchdog(h);
  }
  return h;
}

void host_close(struct host *h)
{
  if (h->closed) {
    return;
  }
  h->closed = true;
  watchdog_stop(&h->watchdog);
  h->transport.close_handles(h->transport.self);
  signals_end();
  if (h->disk != NULL) {
    disk_close(h->disk);
  }
  /* A handle is gone only after its close callback, and a request in the thread pool cannot be interrupted: the loop runs on until both are
   * done, or the time is up. */
  uint64_t give_up = uv_hrtime() + CLOSE_GRACE_NS;
  for (;;) {
    uv_walk(&h->loop, close_left, NULL);
    if (uv_run(&h->loop, UV_RUN_NOWAIT) == 0 || uv_hrtime() >= give_up) {
      return;
    }
    struct pollfd p = {.fd = uv_backend_fd(&h->loop), .events = POLLIN};
    poll(&p, 1, 1);
  }
}

bool host_free(struct host *h)
{
  assert(h->node == NULL);
  host_close(h);
  h->transport.free(h->transport.self);
  host_log_flush(&h->log, LOG_GRACE_MS);
  if (uv_loop_close(&h->loop) != 0) {
    return false; /* a thread still uses the loop's memory */
  }
  if (h->disk != NULL) {
    disk_free(h->disk);
  }
  signals_report_out_of_memory(NULL);
  log_queue_free(&h->log_queue);
  free(h);
  return true;
}

void host_share_signals(void)
{
  signals_share();
}

void host_work(struct host *h)
{
  watchdog_work(&h->watchdog);
}

uv_loop_t *host_loop(struct host *h)
{
  return &h->loop;
}

size_t host_line_max_bytes(const struct host *h)
{
  return h->config.line_max_bytes;
}

void *host_transport(struct host *h)
{
  return h->config.open != NULL ? h->transport.self : NULL;
}

struct host_log *host_log(struct host *h)
{
  return &h->log;
}

int host_run(struct host *h, struct node *n)
{
  assert(h->node == NULL && !h->done);
  h->node = n;
  watchdog_work(&h->watchdog);
  h->transport.start(h->transport.self);
  env_wake_at(h, 0);               /* for timers that have expired before the start */
  uv_async_send(&h->signal_async); /* for signals received before the start */
  while (!h->done) {
    uv_run(&h->loop, UV_RUN_DEFAULT);
  }
  host_close(h);
  h->node = NULL;
  return node_failed(n) ? 1 : h->status;
}

void host_flush(struct host *h, int timeout_ms)
{
  h->transport.flush(h->transport.self, timeout_ms);
  host_log_flush(&h->log, timeout_ms);
}
