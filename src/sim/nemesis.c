/* Schedules of faults. Each schedule has one event at a time, which begins or ends a fault and posts the next. The state of a node or
 * link is always computed from all active faults, so the end of one leaves the others unchanged. */
#include "sim/nemesis.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mix.h"
#include "sim/nemesis_state.h"
#include "sim/random.h"

#define CAUSE_PERIOD UINT64_C(0x73747265746368) /* ASCII, as all causes: any constant that no other one has. A change redraws all runs */

static void tell(const struct schedule *s)
{
  struct sim *sim = s->nemesis->sim;
  const struct sim_observer *o = sim_observer(sim);
  sim_trace_mix(sim, mix_bytes(s->active, buf_slice(&s->what)));
  if (o != NULL && o->fault != NULL) {
    o->fault(o->self, s->active, s->what.data);
  }
}

/* ---- events ---- */

static void *copy_of(const void *bytes, size_t n)
{
  return memcpy(memory_must(malloc(n)), bytes, n);
}

/* Records a fault that has just begun. */
static void note(struct schedule *s)
{
  struct sim_nemesis *n = s->nemesis;
  if (n->event_count == n->event_cap) {
    n->event_cap = n->event_cap > 0 ? 2 * n->event_cap : 16;
    n->events = memory_must(realloc(n->events, n->event_cap * sizeof *n->events));
  }
  s->noted = n->event_count++;
  n->events[s->noted] = (struct sim_fault_event){
      .spec = s->spec,
      .round = s->round,
      .begin_ns = sim_now(n->sim) - n->start_ns,
      .end_ns = UINT64_MAX,
      .target = s->targets.target,
      .target_count = s->targets.size,
      .order = copy_of(s->targets.order, s->targets.nodes * sizeof *s->targets.order),
      .reversed = s->reversed,
      .disk = s->disk,
      .strength = s->strength,
      .clocks = s->spec.fault == SIM_FAULT_CLOCK ? copy_of(s->clocks, s->targets.nodes * sizeof *s->clocks) : NULL,
  };
}

const struct sim_fault_event *sim_nemesis_events(const struct sim_nemesis *n, size_t *count)
{
  *count = n->event_count;
  return n->events;
}

/* ---- begin and end ---- */

/* Begins the fault that s describes. */
static void begin(struct schedule *s)
{
  memset(s->held, 0, s->targets.nodes * sizeof s->held[0]);
  s->active = true;
  s->nemesis->counts[s->spec.fault]++;
  note(s);
  nemesis_describe(s);
  tell(s);
  nemesis_apply(s);
}

static void end(struct schedule *s)
{
  s->active = false;
  tell(s);
  nemesis_apply(s);
}

static void step(void *arg);

/* Posts the beginning of the next period. The period's number is the key for everything that is drawn in it. As with Jepsen's gen/stagger,
 * the first step comes at once, and each further one up to two intervals later. */
static void post_step(struct schedule *s)
{
  struct sim_nemesis *n = s->nemesis;
  bool first = s->round == 0;
  sim_set_cause(n->sim, CAUSE_PERIOD, s->index, s->round++);
  uint64_t length = first ? 0 : random_between(sim_random(n->sim), 1, 2 * n->config.interval_ns);
  s->event = sim_post(n->sim, sim_now(n->sim) + length, step, s, NULL);
}

static void step(void *arg)
{
  struct schedule *s = arg;
  /* post_step also sets the cause from which the new fault is drawn. */
  post_step(s);
  if (s->active) {
    s->nemesis->events[s->noted].end_ns = sim_now(s->nemesis->sim) - s->nemesis->start_ns;
    end(s);
  } else if (nemesis_draw(s, sim_random(s->nemesis->sim))) {
    begin(s);
  }
}

/* ---- scripted faults ---- */

static void post_scripted(struct schedule *s, uint64_t at_ns, sim_fn fn)
{
  struct sim_nemesis *n = s->nemesis;
  sim_set_cause(n->sim, CAUSE_PERIOD, s->index, s->round);
  s->event = sim_post(n->sim, n->start_ns + at_ns, fn, s, NULL);
}

static void end_scripted(void *arg)
{
  struct schedule *s = arg;
  s->event = NULL;
  s->round++;
  s->nemesis->events[s->noted].end_ns = s->scripted->end_ns;
  end(s);
}

static void begin_scripted(void *arg)
{
  struct schedule *s = arg;
  const struct sim_fault_event *e = s->scripted;
  s->event = NULL;
  if (e->end_ns != UINT64_MAX) {
    post_scripted(s, e->end_ns, end_scripted);
  }
  begin(s);
}

static void load_scripted(struct schedule *s, const struct sim_fault_event *e)
{
  s->scripted = e;
  s->round = e->round;
  fault_targets_set(&s->targets, e->target, e->target_count, e->order);
  s->reversed = e->reversed;
  s->disk = e->disk;
  s->strength = e->strength;
  if (e->clocks != NULL) {
    memcpy(s->clocks, e->clocks, s->targets.nodes * sizeof *s->clocks);
  }
  post_scripted(s, e->begin_ns, begin_scripted);
}

/* ---- creation and healing ---- */

struct sim_nemesis *sim_nemesis_new(struct sim *sim, const struct sim_nemesis_config *config)
{
  assert(config->interval_ns > 0 && config->nodes > 0);
  struct sim_nemesis *n = memory_must(calloc(1, sizeof *n));
  n->sim = sim;
  n->config = *config;
  n->start_ns = sim_now(sim);
  n->damaged = SIM_NO_NODE;
  n->count = config->scripted != NULL ? config->scripted_count : config->count;
  n->schedules = memory_must(calloc(n->count + 1, sizeof *n->schedules)); /* calloc(0) may return NULL */
  nemesis_supervise(n);
  for (size_t i = 0; i < n->count; i++) {
    struct schedule *s = &n->schedules[i];
    s->nemesis = n;
    s->spec = config->scripted != NULL ? config->scripted[i].spec : config->specs[i];
    assert(sim_fault_fits(s->spec.fault, s->spec.target));
    s->index = (uint64_t)s->spec.fault << 8 | (uint64_t)s->spec.target; /* not i: without another fault, this one stays the same */
    fault_targets_init(&s->targets, config->nodes);
    s->held = memory_must(calloc(config->nodes, sizeof *s->held));
    s->clocks = memory_must(calloc(config->nodes, sizeof *s->clocks));
    if (config->scripted != NULL) {
      load_scripted(s, &config->scripted[i]);
    } else {
      post_step(s);
    }
  }
  return n;
}

/* The active schedule that comes first by kind and target. Not by position in the array: scripted faults have other positions than the
 * drawn ones they repeat. The order of healing must be the same in both runs, since a message sent between two steps may be lost in one
 * order but not in the other. */
static struct schedule *first_active(const struct sim_nemesis *n)
{
  struct schedule *first = NULL;
  for (size_t i = 0; i < n->count; i++) {
    struct schedule *s = &n->schedules[i];
    first = s->active && (first == NULL || s->index < first->index) ? s : first;
  }
  return first;
}

void sim_nemesis_heal(struct sim_nemesis *n)
{
  struct schedule *s;
  for (size_t i = 0; i < n->count; i++) {
    if (n->schedules[i].event != NULL) {
      sim_cancel(n->sim, n->schedules[i].event);
      n->schedules[i].event = NULL;
    }
  }
  while ((s = first_active(n)) != NULL) {
    s->round++;
    end(s);
  }
  nemesis_start_all(n);
}

void sim_nemesis_free(struct sim_nemesis *n)
{
  if (n == NULL) {
    return;
  }
  for (size_t i = 0; i < n->count; i++) {
    struct schedule *s = &n->schedules[i];
    if (s->event != NULL) {
      sim_cancel(n->sim, s->event);
    }
    fault_targets_free(&s->targets);
    free(s->held);
    free(s->clocks);
    buf_free(&s->what);
  }
  nemesis_leave(n);
  for (size_t i = 0; i < n->event_count; i++) {
    free(n->events[i].order);
    free(n->events[i].clocks);
  }
  free(n->events);
  free(n->schedules);
  free(n);
}

uint64_t sim_nemesis_count(const struct sim_nemesis *n, enum sim_fault fault)
{
  return n->counts[fault];
}
