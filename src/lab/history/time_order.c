/* Among events of the same time, invocations go first and completions last, as far as each process keeps its own order. Operations then
 * overlap if they may have, so that a coarse clock convicts nobody. */
#include "lab/history/time_order.h"

#include <stdlib.h>

#include "base/map.h"

enum rank {
  FIRST,
  BETWEEN,
  LAST,
};

/* Ranks the events, and fills `last`: process -> its last event. Returns the first event that goes back in its process, or NULL. */
static const struct packed_event *rank_events(struct packed *p, struct map *last)
{
  for (size_t i = 0; i < p->count; i++) {
    struct packed_event *e = &p->events[i];
    struct packed_event *before = e->process >= 0 ? map_put(last, (uint64_t)e->process, e) : NULL;
    if (before != NULL && before->time > e->time) {
      return e;
    }
    bool is_tied = before != NULL && before->time == e->time;
    e->rank = !e->is_invocation ? LAST : is_tied ? BETWEEN : FIRST;
    if (is_tied && before->rank == LAST) {
      before->rank = BETWEEN;
    }
  }
  return NULL;
}

/* Whether the time goes back where a file can begin. At a completion it has another cause: a clock was set, or a line was written late. */
static bool is_joined(const struct packed *p, const struct map *last, bool are_rough)
{
  int64_t time = INT64_MIN;
  bool has_invocations = false;
  const struct packed_event *reach = p->events; /* the last event of the processes so far */
  for (size_t i = 0; i < p->count; i++) {
    const struct packed_event *e = &p->events[i];
    if (e->process < 0) {
      continue;
    }
    has_invocations = has_invocations || e->is_invocation;
    if (e->time < time && (e->is_invocation || !has_invocations) && (!are_rough || reach < e)) {
      return true;
    }
    const struct packed_event *end = map_get(last, (uint64_t)e->process);
    reach = end != NULL && end > reach ? end : reach;
    time = e->time;
  }
  return false;
}

static int compare_events(const void *a, const void *b)
{
  const struct packed_event *x = a;
  const struct packed_event *y = b;
  if (x->time != y->time) {
    return x->time < y->time ? -1 : 1;
  }
  return x->rank != y->rank ? (int)x->rank - (int)y->rank : (x->at > y->at) - (x->at < y->at);
}

enum time_order time_order_restore(struct packed *p, bool are_rough, size_t *wrong)
{
  struct map last = {0};
  const struct packed_event *back = rank_events(p, &last);
  bool sorts = is_joined(p, &last, are_rough && back == NULL);
  map_free(&last);
  if (!sorts) {
    return TIME_ORDER_KEPT;
  }
  if (back != NULL) {
    *wrong = (size_t)(back - p->events);
    return TIME_ORDER_IMPOSSIBLE;
  }
  qsort(p->events, p->count, sizeof *p->events, compare_events);
  for (const struct packed_event *e = p->events + 1; e < p->events + p->count; e++) {
    if (e->time == e[-1].time && e->rank == BETWEEN && e[-1].rank == BETWEEN && e->process != e[-1].process) {
      return TIME_ORDER_GUESSED;
    }
  }
  return TIME_ORDER_SORTED;
}
