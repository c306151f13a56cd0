/* Divides the operations of a scenario into one queue per client. Clients advance independently, since an operation may have to wait for
 * the end of the client's previous one. */
#include "lab/scenario/operation_schedule.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"

struct list {
  const struct lab_operation **at; /* into the schedule's one array; those after healing come last */
  size_t count;
  size_t taken;
};

struct operation_schedule {
  const struct lab_operation **all;
  struct list *lists; /* by client */
  unsigned clients;
  bool has_final;
  bool healed;
  const struct lab_operation *skipped; /* the first one that the end of the load has passed over */
};

static void add(struct operation_schedule *r, const struct lab_scenario *s, bool after_healing)
{
  for (size_t i = 0; i < s->operation_count; i++) {
    const struct lab_operation *o = &s->operations[i];
    if (o->after_healing == after_healing) {
      struct list *list = &r->lists[o->client];
      list->at[list->count++] = o;
      r->has_final |= after_healing;
    }
  }
}

struct operation_schedule *operation_schedule_new(const struct lab_scenario *s)
{
  struct operation_schedule *r = memory_zeroed(1, sizeof *r);
  r->all = memory_zeroed(s->operation_count, sizeof *r->all);
  r->clients = s->config.clients;
  r->lists = memory_zeroed(r->clients, sizeof *r->lists);
  for (size_t i = 0; i < s->operation_count; i++) {
    r->lists[s->operations[i].client].count++;
  }
  const struct lab_operation **at = r->all;
  for (unsigned i = 0; i < r->clients; i++) {
    r->lists[i].at = at;
    at += r->lists[i].count;
    r->lists[i].count = 0;
  }
  add(r, s, false);
  add(r, s, true);
  return r;
}

void operation_schedule_free(struct operation_schedule *r)
{
  if (r != NULL) {
    free(r->all);
    free(r->lists);
    free(r);
  }
}

bool operation_schedule_has_final(const struct operation_schedule *r)
{
  return r->has_final;
}

void operation_schedule_heal(struct operation_schedule *r)
{
  r->healed = true;
  for (unsigned i = 0; i < r->clients; i++) {
    struct list *list = &r->lists[i];
    while (list->taken < list->count && !list->at[list->taken]->after_healing) {
      r->skipped = r->skipped != NULL ? r->skipped : list->at[list->taken];
      list->taken++;
    }
  }
}

static const struct lab_operation *at(const struct operation_schedule *r, unsigned client, size_t i)
{
  const struct list *list = &r->lists[client];
  return i < list->count && list->at[i]->after_healing == r->healed ? list->at[i] : NULL;
}

const struct lab_operation *operation_schedule_next(const struct operation_schedule *r, unsigned client)
{
  return at(r, client, r->lists[client].taken);
}

const struct lab_operation *operation_schedule_last(const struct operation_schedule *r, unsigned client)
{
  return at(r, client, r->lists[client].taken - 1); /* 0 - 1 is beyond every list */
}

const struct lab_operation *operation_schedule_take(struct operation_schedule *r, unsigned client)
{
  const struct lab_operation *o = operation_schedule_next(r, client);
  assert(o != NULL);
  r->lists[client].taken++;
  return o;
}

const struct lab_operation *operation_schedule_missed(const struct operation_schedule *r)
{
  const struct lab_operation *missed = r->skipped;
  for (unsigned i = 0; i < r->clients && missed == NULL; i++) {
    missed = operation_schedule_next(r, i);
  }
  return missed;
}
