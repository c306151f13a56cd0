/* Splits a history by object, and searches each subhistory with a growing budget. Most objects need little, and one invalid object settles
 * the verdict, so no object may spend the budget of the others first. */
#include "check/linear.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/map.h"
#include "base/memory.h"
#include "check/search.h"

enum {
  FIRST_BUDGET = 1024, /* configurations per unit of weight in the first round */
  OPS_PER_WEIGHT = 64,
  EXPLAINED_MAX = 16,      /* failures that get an EXPLAIN_BUDGET */
  FIRST_PATIENCE = 16384,  /* configurations without progress before the surroundings of the dead end are checked alone */
  EXPLAIN_BUDGET = 100000, /* configurations for the details of a failure that is certain */
  GROWTH = 8,              /* factor per round: the earlier searches of an object cost a seventh of its last one */
};

/* The operations of one object. */
struct subhistory {
  uint64_t key;
  const struct linear_op **ops;
  size_t op_count;
  size_t op_cap;
  enum linear_verdict verdict;
};

struct check {
  const struct linear_model *model;
  const struct linear_op *ops;
  struct subhistory *subhistories; /* in the order of their first operation */
  size_t part_count;
  size_t part_cap;
  struct visited visited;
  uint64_t stored_max; /* configurations in `visited` */
  struct linear_result *result;
};

static void split(struct check *c, size_t op_count)
{
  const struct linear_model *model = c->model;
  struct map places; /* key -> index of its subhistory plus one */
  map_init(&places);
  for (size_t i = 0; i < op_count; i++) {
    uint64_t key = model->key == NULL ? 0 : model->key(model->arg, &c->ops[i]);
    size_t at = (size_t)(uintptr_t)map_get(&places, key);
    if (at == 0) {
      c->subhistories = memory_grow(c->subhistories, &c->part_cap, c->part_count + 1, sizeof *c->subhistories);
      c->subhistories[c->part_count++] = (struct subhistory){.key = key, .verdict = LINEAR_UNKNOWN};
      at = c->part_count;
      map_put(&places, key, (void *)(uintptr_t)at);
    }
    struct subhistory *p = &c->subhistories[at - 1];
    p->ops = memory_grow(p->ops, &p->op_cap, p->op_count + 1, sizeof *p->ops);
    p->ops[p->op_count++] = &c->ops[i];
  }
  map_free(&places);
}

/* ---- explanation ---- */

static bool is_concerned(const struct search_dead_end *b, const struct linear_op *op)
{
  for (size_t i = 0; i < b->state_count; i++) {
    if (b->states[i].by == op) {
      return true;
    }
  }
  if (op == b->op) {
    return true;
  }
  /* An operation with an unknown outcome is concurrent with all later ones. It is relevant only if it led to a state, or began during
   * b->op. */
  bool begins_before = op->invoke < b->op->complete;
  bool ends_after = op->complete == LINEAR_NEVER ? op->invoke > b->op->invoke : op->complete > b->op->invoke;
  return begins_before && ends_after;
}

static void explain(struct check *c, const struct subhistory *p, const struct search_dead_end *b)
{
  struct linear_result *r = c->result;
  r->failures = realloc(r->failures, (r->failure_count + 1) * sizeof *r->failures);
  if (r->failures == NULL) {
    abort();
  }
  struct linear_failure *f = &r->failures[r->failure_count++];
  *f = (struct linear_failure){
      .key = p->key,
      .op = (size_t)(b->op - c->ops),
      .states = memory_zeroed(b->state_count, sizeof *f->states),
      .state_count = b->state_count,
      .states_cut = b->states_cut,
      .window = memory_zeroed(p->op_count, sizeof *f->window),
      .order = memory_zeroed(b->order_len, sizeof *f->order),
      .order_len = b->order_len,
      .done = b->done,
  };
  for (size_t i = 0; i < b->state_count; i++) {
    f->states[i] = b->states[i].state;
  }
  for (size_t i = 0; i < p->op_count; i++) {
    if (is_concerned(b, p->ops[i])) {
      f->window[f->window_len++] = (size_t)(p->ops[i] - c->ops);
    }
  }
  for (size_t i = 0; i < b->order_len; i++) {
    f->order[i] = (size_t)(b->order[i] - c->ops);
  }
}

/* Explains a failure that no complete search has shown. Only such a search finds the states and the longest order, so a short one is tried.
 */
static void explain_culprit(struct check *c, const struct subhistory *p, const struct linear_op *culprit)
{
  size_t count = 0;
  while (count < p->op_count && p->ops[count]->invoke < culprit->complete) {
    count++;
  }
  struct search s = {0};
  bool is_complete = false;
  if (count < EXPLAIN_BUDGET && c->result->failure_count < EXPLAINED_MAX) {
    search_init(&s, c->model, p->ops, count, c->model->init(c->model->arg, p->key), &c->visited);
    is_complete = search_run(&s, (struct search_limits){EXPLAIN_BUDGET, EXPLAIN_BUDGET, EXPLAIN_BUDGET}) == LINEAR_INVALID;
  }
  explain(c, p, is_complete ? &s.dead_end : &(struct search_dead_end){.op = culprit, .states_cut = true});
  search_free(&s);
}

/* ---- excerpts ---- */

/* Searches the part of the history between two positions, from any state. Operations that cross an end may have happened outside, so they
 * become optional. Every order of the whole contains an order of the excerpt. Takes what it uses from *budget. */
static enum linear_verdict search_excerpt(const struct check *c, const struct subhistory *p, size_t from, size_t to, uint64_t *budget)
{
  struct linear_op *copies = NULL;
  size_t count = 0;
  size_t cap = 0;
  for (size_t i = 0; i < p->op_count && p->ops[i]->invoke < to; i++) {
    struct linear_op op = *p->ops[i];
    bool crosses = op.invoke < from || op.complete > to;
    if (op.complete >= from && !(crosses && op.is_read_only)) {
      op.complete = crosses ? LINEAR_NEVER : op.complete;
      copies = memory_grow(copies, &cap, count + 1, sizeof *copies);
      copies[count++] = op;
    }
  }
  const struct linear_op **ops = memory_zeroed(count, sizeof *ops);
  for (size_t i = 0; i < count; i++) {
    ops[i] = &copies[i];
  }
  struct search s;
  struct visited visited = {0};
  search_init(&s, c->model, ops, count, LINEAR_ANY_STATE, &visited);
  enum linear_verdict verdict = search_run(&s, (struct search_limits){*budget, *budget, *budget});
  *budget -= s.configurations;
  search_free(&s);
  visited_free(&visited);
  free(ops);
  free(copies);
  return verdict;
}

/* Whether ever longer excerpts that end with `op` show that it fits into no order. To refute the whole history, the search would have to
 * try all orders of everything before. */
static bool is_refuted_nearby(const struct check *c, const struct subhistory *p, const struct linear_op *op, uint64_t budget)
{
  enum linear_verdict verdict = LINEAR_VALID;
  for (size_t reach = 4; verdict == LINEAR_VALID && reach < op->invoke - p->ops[0]->invoke; reach *= 4) {
    verdict = search_excerpt(c, p, op->invoke - reach, op->complete, &budget);
  }
  return verdict == LINEAR_INVALID;
}

/* An operation at the dead end of a search that an excerpt refutes, or NULL. */
static const struct linear_op *refute_dead_end(const struct check *c, const struct subhistory *p, const struct search *s)
{
  const struct linear_op *suspects[] = {s->dead_end.op, s->stranded};
  for (size_t i = 0; i < 2; i++) {
    if (suspects[i] != NULL && is_refuted_nearby(c, p, suspects[i], c->visited.len / 4)) {
      return suspects[i];
    }
  }
  return NULL;
}

/* ---- rounds ---- */

static void decide_subhistories(struct check *c)
{
  for (size_t i = 0; i < c->part_count; i++) {
    struct subhistory *p = &c->subhistories[i];
    const struct linear_op *culprit = NULL;
    p->verdict = c->model->decide(c->model->init(c->model->arg, p->key), p->ops, p->op_count, &culprit);
    if (p->verdict == LINEAR_INVALID) {
      explain_culprit(c, p, culprit);
    }
  }
}

static void check_subhistory(struct check *c, struct subhistory *p, uint64_t budget)
{
  struct search s;
  struct search_limits limits = {.total = budget, .stored = c->stored_max, .patience = FIRST_PATIENCE};
  const struct linear_op *culprit = NULL;
  search_init(&s, c->model, p->ops, p->op_count, c->model->init(c->model->arg, p->key), &c->visited);
  s.looks_ahead = c->model->needs != NULL;
  do {
    p->verdict = search_run(&s, limits);
    culprit = p->verdict != LINEAR_VALID && s.looks_ahead ? refute_dead_end(c, p, &s) : NULL;
    limits.patience *= 2;
  } while (p->verdict == LINEAR_UNKNOWN && culprit == NULL && !search_is_spent(&s, limits));
  c->result->configurations += s.configurations;
  if (culprit == NULL && p->verdict == LINEAR_INVALID && s.stranded_last != NULL) {
    culprit = s.stranded_last->complete > s.dead_end.op->complete ? s.stranded_last : s.dead_end.op;
  }
  if (culprit != NULL) {
    p->verdict = LINEAR_INVALID;
    explain_culprit(c, p, culprit);
  } else if (p->verdict == LINEAR_INVALID) {
    explain(c, p, &s.dead_end);
  }
  search_free(&s);
}

/* The shares of the budget that an object gets. */
static size_t weight(const struct subhistory *p)
{
  return p->verdict == LINEAR_UNKNOWN ? 1 + p->op_count / OPS_PER_WEIGHT : 0;
}

static size_t total_weight(const struct check *c)
{
  size_t n = 0;
  for (size_t i = 0; i < c->part_count; i++) {
    n += weight(&c->subhistories[i]);
  }
  return n;
}

static void check_subhistories(struct check *c, uint64_t budget)
{
  uint64_t last = 0;
  uint64_t share = FIRST_BUDGET;
  size_t undecided = total_weight(c);
  while (undecided > 0 && (last == 0 || c->result->failure_count == 0)) {
    uint64_t used = c->result->configurations;
    uint64_t most = used < budget ? (budget - used) / undecided : 0;
    if (share > most / 2) {
      share = most; /* the rest would not suffice for another round, so this one gets it all */
    }
    if (share <= last) {
      break; /* each search starts from scratch, so the same budget gives the same result */
    }
    for (size_t i = 0; i < c->part_count; i++) {
      if (c->subhistories[i].verdict == LINEAR_UNKNOWN) {
        check_subhistory(c, &c->subhistories[i], share * weight(&c->subhistories[i]));
      }
    }
    undecided = total_weight(c);
    last = share;
    share *= GROWTH;
  }
}

static void conclude(struct check *c)
{
  struct linear_result *r = c->result;
  r->key_count = c->part_count;
  r->unknown = memory_zeroed(c->part_count, sizeof *r->unknown);
  for (size_t i = 0; i < c->part_count; i++) {
    if (c->subhistories[i].verdict == LINEAR_UNKNOWN) {
      r->unknown[r->unknown_count++] = c->subhistories[i].key;
    }
  }
  r->verdict = r->failure_count > 0 ? LINEAR_INVALID : r->unknown_count > 0 ? LINEAR_UNKNOWN : LINEAR_VALID;
}

void linear_check(const struct linear_model *model, const struct linear_op *ops, size_t op_count, uint64_t budget,
                  struct linear_result *result)
{
  *result = (struct linear_result){0};
  struct check c = {.model = model, .ops = ops, .result = result};
  visited_init(&c.visited);
  uint64_t for_length = (uint64_t)op_count * LINEAR_BUDGET_PER_OP; /* this part of the budget buys time, not memory */
  c.stored_max = budget > for_length + LINEAR_BUDGET_DEFAULT ? budget - for_length : LINEAR_BUDGET_DEFAULT;
  split(&c, op_count);
  if (model->decide != NULL) {
    decide_subhistories(&c);
  }
  check_subhistories(&c, budget);
  conclude(&c);
  visited_free(&c.visited);
  for (size_t i = 0; i < c.part_count; i++) {
    free(c.subhistories[i].ops);
  }
  free(c.subhistories);
}

void linear_result_free(struct linear_result *result)
{
  for (size_t i = 0; i < result->failure_count; i++) {
    free(result->failures[i].states);
    free(result->failures[i].window);
    free(result->failures[i].order);
  }
  free(result->failures);
  free(result->unknown);
  *result = (struct linear_result){0};
}
