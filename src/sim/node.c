/* The process around a simulated node: start, crash, pause, and the interface node/env.h with a drifting clock. A service that ends
 * itself is removed only after the running event, since the node's code is still on the C stack. */
#include "sim/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "base/memory.h"
#include "sim/internal.h"
#include "sim/random.h"

#define CAUSE_WAKE     UINT64_C(0x77616b65)
#define CAUSE_CLOCK    UINT64_C(0x636c6f636b)
#define CAUSE_TRAITS   UINT64_C(0x7472616974)
#define CHILD_LOSS_PPM 125000
#define PIPE_BYTES     (64u << 10)       /* pipe(7) */
#define REFILL_NS      SIM_MS            /* until a blocked writer has filled the pipe again */
#define UPTIME_MIN_NS  (60 * SIM_S)      /* a real monotonic clock shows the uptime of its machine */
#define UPTIME_MAX_NS  (1000000 * SIM_S) /* a Lua float of seconds still resolves nanoseconds */
#define WAKE_COST_NS   (100 * SIM_US)    /* minimal time between two wake-ups: without it, a loop of sleep(0) would stop virtual time */

/* A line that arrived while the node was paused, or behind such a line. */
struct held_line {
  struct list link;
  uint64_t origin;
  size_t len;
  char line[];
};

/* The result of work in a child process, until the node gets it. */
struct child {
  node_child_done_fn done; /* NULL = no child */
  void *arg;
  int error;
  struct buf made;
  struct sim_event *end; /* NULL = it has ended */
};

static const struct sim_disk_config usual_disk = {
    .write_min_ns = 20 * SIM_US,
    .write_max_ns = 200 * SIM_US,
    .sync_min_ns = 100 * SIM_US,
    .sync_max_ns = 5 * SIM_MS,
};

struct sim_node {
  struct sim *sim;
  const struct sim_factory *factory;
  struct sim_endpoint endpoint;
  const struct sim_service *service;
  void *node; /* its `self`; NULL = dead */
  struct sim_disk *disk;
  struct node_disk disk_ops;
  bool runs_children;
  struct child child;
  unsigned incarnation;
  bool paused;
  unsigned pauses;
  bool failed;
  bool exited;
  unsigned ending; /* incarnation that will end after the running event; 0 = none */
  bool broken;
  uint64_t disk_failures; /* failures of the disk before this incarnation */
  bool complained;        /* the node has logged an error */
  void (*on_broken)(void *arg, unsigned index);
  void *on_broken_arg;

  /* Clocks: local = local_base + (world - world_base) * (1 + drift) */
  uint64_t world_base_ns;
  uint64_t local_base_ns;
  int64_t drift_ppm;
  int64_t wall_offset_ns;

  struct sim_event *wake;
  uint64_t wake_key;  /* of this node and incarnation */
  uint64_t wake_ns;   /* time of the posted wake-up, in world time */
  uint64_t woke_ns;   /* time of the last wake-up */
  uint64_t wanted_ns; /* wake-up requested by the node, in world time; UINT64_MAX = none */

  uint64_t paused_ns; /* beginning of the last pause, in local time */
  struct list held;
  size_t held_bytes;
  struct sim_event *refill; /* delivers more of the held lines; NULL = none */
};

/* ---- a struct node as the service ---- */

static void receive_in_node(void *self, struct slice line, const struct json_envelope *e, uint64_t arrival_ns)
{
  if (e != NULL) {
    node_receive_scanned(self, line, e, arrival_ns);
  } else {
    node_receive(self, line, arrival_ns);
  }
}

static void wake_node(void *self)
{
  node_wake(self);
}

static void resume_node(void *self, uint64_t paused_ns, size_t held_bytes)
{
  node_resumed(self, paused_ns, held_bytes);
}

static bool has_stopped(void *self, bool *by_disk)
{
  bool stopped = node_state(self) == NODE_STOPPED;
  *by_disk = stopped && node_failed_by_disk(self);
  return stopped;
}

static const struct sim_service node_service = {
    .receive = receive_in_node, .wake = wake_node, .resume = resume_node, .stopped = has_stopped};

/* ---- clocks ---- */

/* Converts a duration to a clock with this drift. */
static int64_t drifted(int64_t ns, int64_t ppm)
{
  return ppm == 0 ? ns : ns + ns / 1000000 * ppm + ns % 1000000 * ppm / 1000000;
}

static uint64_t local_now(const struct sim_node *sn)
{
  return sn->local_base_ns + (uint64_t)drifted((int64_t)(sn->sim->now_ns - sn->world_base_ns), sn->drift_ppm);
}

/* The first time in the world at which the node's clock has reached `local_ns`. */
static uint64_t world_time(const struct sim_node *sn, uint64_t local_ns)
{
  uint64_t now = local_now(sn);
  if (local_ns <= now) {
    return sn->sim->now_ns;
  }
  uint64_t left = local_ns - now;
  if (left > UINT64_C(1) << 53) { /* over a hundred days: longer than any run */
    return UINT64_MAX;
  }
  if (sn->drift_ppm == 0) { /* saves the divisions */
    return sn->sim->now_ns + left + 1;
  }
  int64_t per = 1000000 + sn->drift_ppm;
  return sn->sim->now_ns + left / (uint64_t)per * 1000000 + left % (uint64_t)per * 1000000 / (uint64_t)per + 1;
}

int64_t sim_node_wall_ns(const struct sim_node *sn)
{
  return SIM_EPOCH_S * (int64_t)SIM_S + (int64_t)local_now(sn) + sn->wall_offset_ns;
}

/* Gives the monotonic clock a new zero, as a start on another or a rebooted machine does. The wall clock goes on. */
static void draw_clock(struct sim_node *sn)
{
  uint64_t uptime_ns =
      random_between(sim_random_of(sn->sim, CAUSE_CLOCK, sn->endpoint.index, sn->incarnation), UPTIME_MIN_NS, UPTIME_MAX_NS);
  sn->wall_offset_ns += (int64_t)local_now(sn) - (int64_t)uptime_ns;
  sn->local_base_ns = uptime_ns;
  sn->world_base_ns = sn->sim->now_ns;
}

static void tell(struct sim_node *sn, const char *what)
{
  const struct sim_observer *o = sim_observer(sn->sim);
  sn->sim->trace = mix_bytes(sn->sim->trace, slice_of(what, strlen(what)));
  if (o != NULL && o->node != NULL) {
    o->node(o->self, sn->endpoint.index, what);
  }
}

/* ---- node/env.h ---- */

static uint64_t env_now(void *self)
{
  return local_now(self);
}

static uint64_t env_random(void *self)
{
  return sim_random(((struct sim_node *)self)->sim);
}

static void env_send(void *self, struct slice dest, struct slice line, bool originated)
{
  struct sim_node *sn = self;
  (void)dest;
  (void)originated;
  sim_send(sn->sim, &sn->endpoint, line);
}

static void post_wake(struct sim_node *sn);
static void check_exited(struct sim_node *sn);

static void wake(void *arg)
{
  struct sim_node *sn = arg;
  sn->wake = NULL;
  if (sn->sim->now_ns < sn->wanted_ns) { /* the node has asked for a later time since */
    post_wake(sn);
    return;
  }
  sn->wanted_ns = UINT64_MAX;
  sn->woke_ns = sn->sim->now_ns;
  sn->service->wake(sn->node);
  check_exited(sn);
}

static void post_end(struct sim_node *sn, sim_fn fn)
{
  sn->ending = sn->incarnation;
  sn->endpoint.mute = true; /* anything else it sends in this event is dropped */
  sim_disk_hold(sn->disk, true);
  sim_post(sn->sim, sn->sim->now_ns, fn, sn, NULL);
}

static void end_broken(void *arg)
{
  struct sim_node *sn = arg;
  if (sn->node == NULL || sn->ending != sn->incarnation) {
    return;
  }
  tell(sn, "ended: its disk failed");
  sim_node_kill(sn);
  sn->broken = true;
  if (sn->on_broken != NULL) {
    sn->on_broken(sn->on_broken_arg, sn->endpoint.index);
  }
}

/* Removes a node whose process has ended: its on_init failed, or it stopped. Call it after each call into the node. */
static void check_exited(struct sim_node *sn)
{
  bool by_disk = false;
  if (sn->node == NULL || sn->ending == sn->incarnation || sn->service->stopped == NULL || !sn->service->stopped(sn->node, &by_disk)) {
    return;
  }
  bool told = sim_disk_failures(sn->disk) > sn->disk_failures;
  if (by_disk && told && sn->complained) {
    post_end(sn, end_broken);
  } else {
    sim_node_exit(sn);
  }
}

static void after_disk(void *arg)
{
  check_exited(arg);
}

/* Posts the wake-up. Its key consists of the node and the actual time, which no two wake-ups share; it does not depend on the event that
 * asked, since one wake-up serves many timers. */
static void post_wake(struct sim_node *sn)
{
  if (sn->wanted_ns == UINT64_MAX || sn->paused) {
    return;
  }
  uint64_t soonest = sn->woke_ns + WAKE_COST_NS;
  sn->wake_ns = sn->wanted_ns > soonest ? sn->wanted_ns : soonest;
  sn->wake = sim_post_key(sn->sim, sn->wake_ns, mix_pair(sn->wake_key, sn->wake_ns), wake, sn, NULL);
}

static void cancel(struct sim_node *sn, struct sim_event **event)
{
  if (*event != NULL) {
    sim_cancel(sn->sim, *event);
    *event = NULL;
  }
}

static void env_wake_at(void *self, uint64_t deadline_ns)
{
  struct sim_node *sn = self;
  sn->wanted_ns = world_time(sn, deadline_ns);
  if (sn->wake != NULL && sn->wake_ns <= sn->wanted_ns) {
    return; /* the earlier wake-up posts this one */
  }
  cancel(sn, &sn->wake);
  post_wake(sn);
}

static void env_log(void *self, enum log_level level, struct slice text)
{
  struct sim_node *sn = self;
  const struct sim_observer *o = sim_observer(sn->sim);
  sn->sim->trace = mix_bytes(sn->sim->trace, text);
  sn->complained |= level == LOG_ERROR;
  if (o != NULL && o->log != NULL) {
    o->log(o->self, sn->endpoint.index, level, text);
  }
}

/* ---- child processes ---- */

static void report_child(struct sim_node *sn)
{
  struct child child = sn->child;
  if (child.done != NULL && child.end == NULL && !sn->paused && sn->ending != sn->incarnation) {
    sn->child = (struct child){0};
    child.done(child.arg, child.error, &child.made);
    buf_free(&child.made);
    check_exited(sn);
  }
}

static void end_child(void *arg)
{
  struct sim_node *sn = arg;
  sn->child.end = NULL;
  report_child(sn);
}

static void kill_child(struct sim_node *sn)
{
  cancel(sn, &sn->child.end);
  buf_free(&sn->child.made);
  sn->child = (struct child){0};
}

/* Simulated states are small, so the size is ignored. A child takes from 1 ms to 2 s: time for elections and a leader's snapshot. */
static bool env_run_in_child(void *self, size_t about, node_child_fn make, node_child_done_fn done, void *arg)
{
  struct sim_node *sn = self;
  (void)about;
  if (sn->child.done != NULL) {
    return false;
  }
  sn->child = (struct child){.done = done, .arg = arg};
  sn->child.error = random_chance(sim_random(sn->sim), CHILD_LOSS_PPM) ? ERROR_CRASH : make(arg, &sn->child.made);
  uint64_t takes_ns = SIM_MS << random_below(sim_random(sn->sim), 12);
  sn->child.end = sim_post(sn->sim, sn->sim->now_ns + takes_ns, end_child, sn, NULL);
  return true;
}

/* ---- messages ---- */

static void hold(struct sim_node *sn, struct slice line)
{
  struct held_line *h = memory_must(malloc(sizeof *h + line.len + 1));
  h->origin = sim_origin(sn->sim);
  h->len = line.len;
  memcpy(h->line, line.ptr, line.len + 1);
  list_add(&sn->held, &h->link);
  sn->held_bytes += h->len + 1;
}

static void receive(void *self, struct slice line, const struct json_envelope *e)
{
  struct sim_node *sn = self;
  if (sn->paused || sn->held_bytes > 0) {
    hold(sn, line);
  } else {
    sn->service->receive(sn->node, line, e, local_now(sn));
    check_exited(sn);
  }
}

static void refill(void *arg);

/* Delivers the held lines that begin within one pipe, and posts the delivery of the rest. */
static void read_pipe(struct sim_node *sn, uint64_t arrival_ns)
{
  size_t rest = sn->held_bytes > PIPE_BYTES ? sn->held_bytes - PIPE_BYTES : 0;
  list_each (struct held_line, h, &sn->held, link) {
    if (sn->held_bytes <= rest) {
      break;
    }
    list_remove(&h->link);
    sn->held_bytes -= h->len + 1;
    sim_set_origin(sn->sim, h->origin);
    sn->service->receive(sn->node, slice_of(h->line, h->len), NULL, arrival_ns);
    free(h);
  }
  sim_set_origin(sn->sim, 0);
  sn->refill = sn->held_bytes > 0 ? sim_post(sn->sim, sn->sim->now_ns + REFILL_NS, refill, sn, NULL) : NULL;
}

static void refill(void *arg)
{
  read_pipe(arg, local_now(arg));
  check_exited(arg);
}

static void drop_held(struct sim_node *sn)
{
  cancel(sn, &sn->refill);
  list_each (struct held_line, h, &sn->held, link) {
    free(h);
  }
  list_init(&sn->held);
  sn->held_bytes = 0;
}

/* ---- life ---- */

struct sim_node *sim_node_new(struct sim *sim, unsigned index, const char *name, const struct sim_factory *factory)
{
  struct sim_node *sn = memory_must(calloc(1, sizeof *sn));
  sn->sim = sim;
  sn->factory = factory;
  sn->service = factory->service != NULL ? factory->service : &node_service;
  sn->endpoint = (struct sim_endpoint){.kind = SIM_NODE, .index = index, .self = sn, .receive = receive, .lenient = sn->service->lenient};
  int len = snprintf(sn->endpoint.name, sizeof sn->endpoint.name, "%s", name);
  assert(len > 0 && (size_t)len < sizeof sn->endpoint.name);
  (void)len;
  sn->world_base_ns = sim->now_ns;
  sn->local_base_ns = sim->now_ns;
  sn->wanted_ns = UINT64_MAX;
  list_init(&sn->held);
  sn->disk = sim_disk_new(sim, &usual_disk);
  sn->disk_ops = sim_disk_ops(sn->disk);
  sim_disk_on_report(sn->disk, after_disk, sn);
  sn->endpoint.down = true;
  sim_join(sim, &sn->endpoint);
  return sn;
}

void sim_node_free(struct sim_node *sn)
{
  if (sn == NULL) {
    return;
  }
  cancel(sn, &sn->wake);
  sim_leave(sn->sim, &sn->endpoint);
  if (sn->node != NULL) {
    sn->factory->end(sn->factory->self, sn->endpoint.index);
  }
  drop_held(sn);
  kill_child(sn);
  sim_disk_free(sn->disk);
  free(sn);
}

struct sim_traits sim_traits_draw(const struct sim *sim)
{
  uint64_t bits = sim_random_of(sim, CAUSE_TRAITS, 0, 0);
  bits = bits >> 62 == 0 ? UINT64_MAX : bits;
  return (struct sim_traits){
      .child = bits & 1,
      .marker = bits & 2,
      .writes_through = bits & 4,
      .checks = bits & 8,
      .notes_use = bits & 16,
      .snapshots = bits & 32,
  };
}

void sim_node_set_traits(struct sim_node *sn, struct sim_traits traits)
{
  assert(sn->incarnation == 0);
  struct sim_disk_config config = usual_disk;
  config.writes_through = traits.writes_through;
  config.checks = traits.checks;
  config.notes_use = traits.notes_use;
  sim_disk_configure(sn->disk, &config);
  sn->disk_ops = sim_disk_ops(sn->disk);
  sn->runs_children = traits.child;
}

void sim_node_start(struct sim_node *sn)
{
  if (sn->node != NULL || sn->exited) {
    return;
  }
  sn->incarnation++;
  sn->wake_key = sim_random_of(sn->sim, CAUSE_WAKE, sn->endpoint.index, sn->incarnation);
  draw_clock(sn);
  sn->broken = false;
  sn->disk_failures = sim_disk_failures(sn->disk);
  sn->complained = false;
  sn->endpoint.mute = false;
  tell(sn, "start");
  struct node_env env = {
      .self = sn,
      .now = env_now,
      .random = env_random,
      .send = env_send,
      .wake_at = env_wake_at,
      .log = env_log,
      .run_in_child = sn->runs_children ? env_run_in_child : NULL,
      .disk = &sn->disk_ops,
  };
  sn->node = sn->factory->start(sn->factory->self, sn, sn->endpoint.index, sn->incarnation, &env);
  sn->failed = sn->node == NULL;
  if (sn->failed) {
    cancel(sn, &sn->wake);
    sn->wanted_ns = UINT64_MAX;
    return;
  }
  sn->endpoint.down = false;
}

void sim_node_kill(struct sim_node *sn)
{
  if (sn->node == NULL) {
    return;
  }
  tell(sn, "kill");
  cancel(sn, &sn->wake);
  sn->wanted_ns = UINT64_MAX;
  sn->paused = false;
  sn->endpoint.down = true;
  sn->factory->end(sn->factory->self, sn->endpoint.index);
  sn->node = NULL;
  drop_held(sn);
  kill_child(sn);
  sim_disk_crash(sn->disk);
}

void sim_node_pause(struct sim_node *sn)
{
  if (sn->node == NULL || sn->paused) {
    return;
  }
  tell(sn, "pause");
  sn->paused = true;
  sn->paused_ns = local_now(sn);
  sn->pauses++;
  if (sn->service->pause != NULL) {
    sn->service->pause(sn->node);
  }
  cancel(sn, &sn->refill);
  sim_disk_hold(sn->disk, true);
  cancel(sn, &sn->wake);
}

void sim_node_resume(struct sim_node *sn)
{
  if (!sn->paused) {
    return;
  }
  tell(sn, "resume");
  sn->paused = false;
  sn->service->resume(sn->node, sn->paused_ns, sn->held_bytes < PIPE_BYTES ? sn->held_bytes : PIPE_BYTES);
  read_pipe(sn, sn->paused_ns);
  /* A node that is about to end gets no more results from its disk. */
  if (sn->ending != sn->incarnation) {
    sim_disk_hold(sn->disk, false);
  }
  report_child(sn);
  check_exited(sn);
  if (sn->wanted_ns != UINT64_MAX && sn->wake == NULL) {
    post_wake(sn);
  }
}

static void end_exited(void *arg)
{
  sim_node_kill(arg);
}

void sim_node_exit(struct sim_node *sn)
{
  if (!sn->exited) {
    sn->exited = true;
    post_end(sn, end_exited);
  }
}

void sim_node_set_clock(struct sim_node *sn, int64_t drift_ppm, int64_t offset_ns)
{
  assert(drift_ppm > -500000 && drift_ppm < 500000);
  char what[80];
  snprintf(what, sizeof what, "clock drift %lld ppm, jump %lld ms", (long long)drift_ppm, (long long)(offset_ns / (int64_t)SIM_MS));
  tell(sn, what);
  sn->local_base_ns = local_now(sn);
  sn->world_base_ns = sn->sim->now_ns;
  sn->drift_ppm = drift_ppm;
  sn->wall_offset_ns += offset_ns;
  /* With another drift, the requested time comes at another time in the world. An early wake-up makes the node ask again. */
  if (sn->wanted_ns != UINT64_MAX) {
    sn->wanted_ns = sn->sim->now_ns;
    cancel(sn, &sn->wake);
    post_wake(sn);
  }
}

/* ---- status ---- */

bool sim_node_exited(const struct sim_node *sn)
{
  return sn->exited;
}

bool sim_node_disk_failed(const struct sim_node *sn)
{
  return sn->broken;
}

void sim_node_on_broken(struct sim_node *sn, void (*fn)(void *arg, unsigned index), void *arg)
{
  sn->on_broken = fn;
  sn->on_broken_arg = arg;
}

struct sim_disk *sim_node_disk(struct sim_node *sn)
{
  return sn->disk;
}

bool sim_node_alive(const struct sim_node *sn)
{
  return sn->node != NULL;
}

bool sim_node_paused(const struct sim_node *sn)
{
  return sn->paused;
}

bool sim_node_failed(const struct sim_node *sn)
{
  return sn->failed;
}

bool sim_node_mute(const struct sim_node *sn)
{
  return sn->endpoint.mute;
}

const char *sim_node_name(const struct sim_node *sn)
{
  return sn->endpoint.name;
}

unsigned sim_node_index(const struct sim_node *sn)
{
  return sn->endpoint.index;
}

unsigned sim_node_incarnation(const struct sim_node *sn)
{
  return sn->incarnation;
}

unsigned sim_node_pauses(const struct sim_node *sn)
{
  return sn->pauses;
}
