/* Divides a scenario into units, and writes it without some of them. Items that stay keep their numbers (`nth`), on which all their random
 * consequences depend, so that removing one item does not change the others. */
#include "lab/shrink/scenario_subset.h"

#include <stdlib.h>

#include "base/memory.h"
#include "lab/scenario/scenario_reader.h"
#include "json/iter.h"

#define MARGIN_NS SIM_S         /* load time after its last event, if the end was removed */
#define PAUSE_NS  (10 * SIM_MS) /* length to which idle time is reduced */

/* ---- units ---- */

struct moment {
  uint64_t at_ns;
  size_t item;
};

static int compare_moments(const void *a, const void *b)
{
  const struct moment *x = a;
  const struct moment *y = b;
  return x->at_ns != y->at_ns ? (x->at_ns > y->at_ns) - (x->at_ns < y->at_ns) : (x->item > y->item) - (x->item < y->item);
}

static void order_by_time(struct scenario_subset *c)
{
  const struct lab_scenario *s = c->whole;
  struct moment *moments = memory_zeroed(s->operation_count + s->fault_count, sizeof *moments);
  for (size_t i = 0; i < s->operation_count; i++) {
    if (!s->operations[i].after_healing) {
      moments[c->unit_count++] = (struct moment){s->operations[i].at_ns, i};
    }
  }
  for (size_t i = 0; i < s->fault_count; i++) {
    moments[c->unit_count++] = (struct moment){s->events[i].begin_ns, s->operation_count + i};
  }
  qsort(moments, c->unit_count, sizeof *moments, compare_moments);
  c->time_of = memory_zeroed(c->unit_count + 1, sizeof *c->time_of);
  for (size_t i = 0; i < c->unit_count; i++) {
    c->unit_of[moments[i].item] = i;
    c->time_of[i] = moments[i].at_ns;
  }
  c->time_of[c->unit_count++] = s->config.time_limit_ns; /* the last unit is the rest of the time */
  free(moments);
}

/* One unit per client that has any operation. */
static void number_clients(struct scenario_subset *c)
{
  const struct lab_scenario *s = c->whole;
  size_t *thing_of_client = memory_zeroed(s->config.clients, sizeof *thing_of_client); /* plus one; 0 = not seen yet */
  for (size_t i = 0; i < s->operation_count; i++) {
    size_t *thing = &thing_of_client[s->operations[i].client];
    *thing = *thing > 0 ? *thing : ++c->unit_count;
    c->unit_of[i] = *thing - 1;
  }
  free(thing_of_client);
}

/* One unit per operation of the load, and one per client for all its operations after healing. */
static void number_operations(struct scenario_subset *c)
{
  const struct lab_scenario *s = c->whole;
  size_t *thing_of_client = memory_zeroed(s->config.clients, sizeof *thing_of_client); /* plus one; 0 = not seen yet */
  for (size_t i = 0; i < s->operation_count; i++) {
    size_t *thing = &thing_of_client[s->operations[i].client];
    if (!s->operations[i].after_healing) {
      c->unit_of[i] = c->unit_count++;
      continue;
    }
    *thing = *thing > 0 ? *thing : ++c->unit_count;
    c->unit_of[i] = *thing - 1;
  }
  free(thing_of_client);
}

static int compare_times(const void *a, const void *b)
{
  const uint64_t *x = a;
  const uint64_t *y = b;
  return (*x > *y) - (*x < *y);
}

static void list_idle_time(struct scenario_subset *c)
{
  const struct lab_scenario *s = c->whole;
  uint64_t *times = memory_zeroed(s->operation_count + 2 * s->fault_count + 3, sizeof *times);
  size_t n = 0;
  for (size_t i = 0; i < s->operation_count; i++) {
    if (!s->operations[i].after_healing) {
      times[n++] = s->operations[i].at_ns;
    }
  }
  for (size_t i = 0; i < s->fault_count; i++) {
    times[n++] = s->events[i].begin_ns;
    if (s->events[i].end_ns < s->config.time_limit_ns) {
      times[n++] = s->events[i].end_ns;
    }
  }
  if (s->config.upgrade_ns > 0 && s->config.upgrade_ns < s->config.time_limit_ns) {
    times[n++] = s->config.upgrade_ns;
  }
  times[n++] = s->config.time_limit_ns;
  qsort(times, n, sizeof *times, compare_times);
  c->time_of = times;
  c->unit_count = n + 1; /* the last one: fractions */
  c->shifts = true;
}

static void number_final_operations(struct scenario_subset *c)
{
  for (size_t i = 0; i < c->whole->operation_count; i++) {
    if (c->whole->operations[i].after_healing) {
      c->unit_of[i] = c->unit_count++;
    }
  }
}

static void number_list(struct scenario_subset *c, size_t first, size_t count)
{
  for (size_t i = 0; i < count; i++) {
    c->unit_of[first + i] = c->unit_count++;
  }
}

void subset_open(struct scenario_subset *c, const struct lab_scenario *s, enum subset_unit unit)
{
  size_t items = s->operation_count + s->fault_count + s->message_count;
  *c = (struct scenario_subset){.whole = s, .unit_of = memory_zeroed(items, sizeof *c->unit_of)};
  for (size_t i = 0; i < items; i++) {
    c->unit_of[i] = SUBSET_STAYS;
  }
  switch (unit) {
  case SUBSET_TIME:
    order_by_time(c);
    break;
  case SUBSET_FAULTS:
    number_list(c, s->operation_count, s->fault_count);
    break;
  case SUBSET_CLIENTS:
    number_clients(c);
    break;
  case SUBSET_OPERATIONS:
    number_operations(c);
    break;
  case SUBSET_FINAL_OPERATIONS:
    number_final_operations(c);
    break;
  case SUBSET_MESSAGES:
    number_list(c, s->operation_count + s->fault_count, s->message_count);
    break;
  case SUBSET_IDLE_TIME:
    list_idle_time(c);
    break;
  }
}

void subset_close(struct scenario_subset *c)
{
  free(c->unit_of);
  free(c->time_of);
}

static bool is_kept(const struct scenario_subset *c, const bool *keeps, size_t item)
{
  return c->unit_of[item] == SUBSET_STAYS || keeps[c->unit_of[item]];
}

/* The operations of a client after healing. */
struct final_reads {
  struct slice last; /* f of its last operation; empty = none, or only probes of the node */
  bool kept;         /* an operation with this f is kept */
  bool ended;        /* an operation was removed, so all later ones must be, too */
};

static bool keeps_final_operations(const struct scenario_subset *c, const bool *keeps, struct final_reads *looks)
{
  const struct lab_scenario *s = c->whole;
  for (size_t i = 0; i < s->operation_count; i++) {
    const struct lab_operation *o = &s->operations[i];
    struct final_reads *look = &looks[o->client];
    if (o->after_healing && is_kept(c, keeps, i)) {
      if (look->ended) {
        return false;
      }
      look->kept |= slice_equal(o->f, look->last);
    } else if (o->after_healing) {
      look->ended = true;
    }
  }
  return true;
}

bool subset_allows(const struct scenario_subset *c, const bool *keeps)
{
  const struct lab_scenario *s = c->whole;
  struct final_reads *looks = memory_zeroed(s->config.clients, sizeof *looks);
  bool wanted = false;
  bool kept = false;
  for (size_t i = 0; i < s->operation_count; i++) {
    if (s->operations[i].after_healing && !s->operations[i].probe) {
      looks[s->operations[i].client].last = s->operations[i].f;
      wanted = true;
    }
  }
  bool whole = keeps_final_operations(c, keeps, looks);
  for (unsigned i = 0; i < s->config.clients; i++) {
    kept |= looks[i].kept;
  }
  free(looks);
  return whole && (kept || !wanted);
}

/* ---- time ---- */

/* The new time of an event after the removal of idle time. */
static uint64_t shifted(const struct scenario_subset *c, const bool *keeps, uint64_t at_ns)
{
  size_t moments = c->unit_count - 1;
  uint64_t before = 0;
  uint64_t now = 0;
  for (size_t i = 0; i < moments && c->time_of[i] <= at_ns; i++) {
    uint64_t pause = c->time_of[i] - before;
    now += keeps[i] || pause < PAUSE_NS ? pause : PAUSE_NS;
    before = c->time_of[i];
  }
  now += at_ns - before;
  return keeps[moments] ? now : (now + SIM_MS / 2) / SIM_MS * SIM_MS;
}

static uint64_t time_limit(const struct scenario_subset *c, const bool *keeps)
{
  uint64_t limit = c->whole->config.time_limit_ns;
  uint64_t last = 0;
  if (c->time_of == NULL) {
    return limit;
  }
  if (c->shifts) {
    return shifted(c, keeps, limit);
  }
  for (size_t i = 0; i < c->unit_count; i++) {
    last = keeps[i] ? c->time_of[i] : last;
  }
  return last + MARGIN_NS < limit ? last + MARGIN_NS : limit;
}

/* ---- writing ---- */

/* Copies an item of the scenario with its new times. */
static void add_shifted(const struct scenario_subset *c, const bool *keeps, struct slice item, struct buf *list)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  struct buf out = {0};
  const char *separator = "{";
  json_iter_init(&it, item);
  while (json_iter_member(&it, &key, &value)) {
    bool is_time = json_key_is(key, SLICE("at_ms")) || json_key_is(key, SLICE("begin_ms")) || json_key_is(key, SLICE("end_ms"));
    buf_printf(&out, "%s\"%.*s\": ", separator, (int)key.len, key.ptr);
    if (is_time) {
      scenario_write_time(&out, shifted(c, keeps, scenario_read_time(value)));
    } else {
      buf_append_slice(&out, value);
    }
    separator = ", ";
  }
  buf_append_char(&out, '}');
  lab_scenario_add(list, buf_slice(&out));
  buf_free(&out);
}

void subset_write(const struct scenario_subset *c, const bool *keeps, struct buf *out)
{
  const struct lab_scenario *s = c->whole;
  struct lab_scenario_lists lists = {.quiet = s->quiet};
  struct lab_config config = s->config;
  config.time_limit_ns = time_limit(c, keeps);
  if (c->shifts && config.upgrade_ns > 0) {
    uint64_t at_ns = shifted(c, keeps, config.upgrade_ns);
    config.upgrade_ns = at_ns > 0 ? at_ns : SIM_MS;
  }
  size_t operations_end = s->operation_count;
  size_t faults_end = operations_end + s->fault_count;
  for (size_t i = 0; i < faults_end + s->message_count; i++) {
    struct slice text = i < operations_end ? s->operations[i].text
                        : i < faults_end   ? s->faults[i - operations_end].text
                                           : s->messages[i - faults_end].text;
    struct buf *list = i < operations_end ? &lists.operations : i < faults_end ? &lists.faults : &lists.messages;
    if (is_kept(c, keeps, i) && c->shifts && i < faults_end) {
      add_shifted(c, keeps, text, list);
    } else if (is_kept(c, keeps, i)) {
      lab_scenario_add(list, text);
    }
  }
  lab_scenario_write(&config, buf_slice(&s->kind), &lists, s->delay_ns, out);
  lab_scenario_lists_free(&lists);
}
