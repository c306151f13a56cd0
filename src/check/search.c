/* Wing and Gong's depth-first search (1993) for a linearization, with Lowe's cache of configurations (2017).
 *
 * Two rules skip orders that allow nothing more than another one: a possible read-only operation is linearized at once, and of operations
 * with the same effect, the one that ends first goes first. The others are tried by urgency: the *due* operation, which ends first, and
 * those that make it possible; then the rest. Operations with an unknown outcome never have to happen, and are tried last. */
#include "check/search.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mix.h"

enum {
  LOOK_AHEAD = 256,   /* operations behind the candidates */
  CLEAR_EVERY = 4096, /* operations. The search seldom backtracks so far, so older configurations are not worth their memory. */
};

struct search_link {
  uint32_t prev, next;
};

struct search_class {
  uint32_t first; /* index in `pending` */
  uint32_t len;
  uint32_t placed; /* operations of the class that are linearized */
};

/* The passes over the operations that may come next in a configuration. */
enum pass {
  READ_ONLY,
  SURE_URGENT,
  SURE_REST,
  MAYBE_URGENT,
  MAYBE_REST,
  EXHAUSTED,
};

struct cursor {
  enum pass pass;
  uint32_t at; /* index in `completed`, or from MAYBE_URGENT on in `classes` */
};

struct search_frame {
  const struct linear_op *op;
  struct cursor cursor; /* position at which the operation was tried */
  uint32_t admitted;    /* this and the following: the values before the operation */
  uint64_t state;
  const struct linear_op *by;
  uint32_t sure_from, sure_to;
};

/* ---- the candidates ---- */

static uint32_t first_candidate(const struct search *s)
{
  return s->links[s->sure_len].next;
}

static const struct linear_op *due(const struct search *s)
{
  return s->completed[first_candidate(s)];
}

static void unlink_candidate(struct search *s, uint32_t at)
{
  struct search_link link = s->links[at];
  s->links[link.prev].next = link.next;
  s->links[link.next].prev = link.prev;
}

/* Undoes unlink_candidate, in the reverse order. */
static void link_candidate(struct search *s, uint32_t at)
{
  struct search_link link = s->links[at];
  s->links[link.prev].next = at;
  s->links[link.next].prev = at;
}

static void admit_candidates(struct search *s)
{
  uint32_t head = s->sure_len;
  while (s->admitted < s->sure_len && (first_candidate(s) == head || s->completed[s->admitted]->invoke < due(s)->complete)) {
    uint32_t prev = s->links[head].prev;
    while (prev != head && s->completed[prev]->complete > s->completed[s->admitted]->complete) {
      prev = s->links[prev].prev;
    }
    s->links[s->admitted] = (struct search_link){.prev = prev, .next = s->links[prev].next};
    link_candidate(s, s->admitted++);
  }
}

/* ---- preparation ---- */

static bool same_effect(const struct linear_op *x, const struct linear_op *y)
{
  return x->f == y->f && x->a == y->a && x->b == y->b;
}

static int compare_effects(const void *a, const void *b)
{
  const struct linear_op *x = *(const struct linear_op *const *)a;
  const struct linear_op *y = *(const struct linear_op *const *)b;
  if (x->f != y->f) {
    return x->f < y->f ? -1 : 1;
  }
  if (x->a != y->a) {
    return x->a < y->a ? -1 : 1;
  }
  if (x->b != y->b) {
    return x->b < y->b ? -1 : 1;
  }
  return (x->invoke > y->invoke) - (x->invoke < y->invoke);
}

/* A class with the invocation of its first operation, for sorting. */
struct dated_class {
  size_t invoke;
  struct search_class class;
};

static int compare_classes(const void *a, const void *b)
{
  size_t x = ((const struct dated_class *)a)->invoke;
  size_t y = ((const struct dated_class *)b)->invoke;
  return (x > y) - (x < y);
}

static void find_classes(struct search *s)
{
  qsort(s->pending, s->maybe_len, sizeof *s->pending, compare_effects);
  struct dated_class *dated = memory_zeroed(s->maybe_len, sizeof *dated);
  for (uint32_t i = 0; i < s->maybe_len; i++) {
    if (i == 0 || !same_effect(s->pending[i - 1], s->pending[i])) {
      dated[s->class_count++] = (struct dated_class){.invoke = s->pending[i]->invoke, .class = {.first = i}};
    }
    dated[s->class_count - 1].class.len++;
  }
  qsort(dated, s->class_count, sizeof *dated, compare_classes);
  s->classes = memory_zeroed(s->class_count, sizeof *s->classes);
  for (size_t i = 0; i < s->class_count; i++) {
    s->classes[i] = dated[i].class;
  }
  free(dated);
}

void search_init(struct search *s, const struct linear_model *model, const struct linear_op *const *ops, size_t op_count, uint64_t state,
                 struct visited *visited)
{
  assert(op_count < UINT32_MAX / 4);
  memset(s, 0, sizeof *s);
  s->model = model;
  s->completed = memory_zeroed(op_count, sizeof *s->completed);
  s->pending = memory_zeroed(op_count, sizeof *s->pending);
  for (size_t i = 0; i < op_count; i++) {
    assert(i == 0 || ops[i - 1]->invoke < ops[i]->invoke);
    if (ops[i]->complete == LINEAR_NEVER) {
      s->pending[s->maybe_len++] = ops[i];
    } else {
      s->completed[s->sure_len++] = ops[i];
    }
  }
  s->links = memory_zeroed(s->sure_len + 1, sizeof *s->links);
  s->links[s->sure_len] = (struct search_link){.prev = s->sure_len, .next = s->sure_len};
  admit_candidates(s);
  find_classes(s);
  s->sure_bits = memory_zeroed(s->sure_len / 64 + 1, sizeof *s->sure_bits);
  s->maybe_words = (s->maybe_len + 63) / 64;
  s->maybe_bits = memory_zeroed(s->maybe_words + 1, sizeof *s->maybe_bits);
  s->state = state;
  s->left = s->least_left = s->left_at_clear = s->sure_len;
  s->visited = visited;
  visited_clear(visited);
  s->frames = memory_zeroed(op_count + 1, sizeof *s->frames);
  s->dead_end.order = memory_zeroed(op_count + 1, sizeof *s->dead_end.order);
}

void search_free(struct search *s)
{
  free(s->completed);
  free(s->links);
  free(s->pending);
  free(s->classes);
  free(s->sure_bits);
  free(s->maybe_bits);
  free(s->frames);
  free(s->dead_end.order);
}

/* ---- the configuration ---- */

/* The hash of a set is the exclusive or of one random number per element (Zobrist 1970), so adding or removing an element takes one step.
 */
static void flip_sure(struct search *s, uint32_t i)
{
  s->sure_bits[i / 64] ^= UINT64_C(1) << i % 64;
  s->sure_hash ^= mix_word(i);
}

static void flip_maybe(struct search *s, uint32_t i)
{
  s->maybe_bits[i / 64] ^= UINT64_C(1) << i % 64;
  s->maybe_hash ^= mix_word(i);
}

static void widen_sure(struct search *s, uint32_t i)
{
  s->sure_to = i / 64 + 1 > s->sure_to ? i / 64 + 1 : s->sure_to;
  while (s->sure_from < s->sure_to && s->sure_bits[s->sure_from] == UINT64_MAX) {
    s->sure_from++;
  }
}

static bool is_new(struct search *s)
{
  uint64_t group = mix_pair(s->sure_hash, s->state);
  return visited_add(s->visited, &(struct visited_configuration){
                                     .group = group,
                                     .hash = mix_pair(group, s->maybe_hash),
                                     .state = s->state,
                                     .sure = s->sure_bits,
                                     .from = s->sure_from,
                                     .to = s->sure_to,
                                     .maybe = s->maybe_bits,
                                     .maybe_len = s->maybe_words,
                                 });
}

static void enter_state(struct search *s, const struct linear_op *op, uint64_t next)
{
  if (next != s->state) {
    s->state = next;
    s->by = op;
  }
}

static void leave_state(struct search *s, const struct search_frame *frame)
{
  s->state = frame->state;
  s->by = frame->by;
  s->sure_from = frame->sure_from;
  s->sure_to = frame->sure_to;
}

static struct search_frame frame_of(const struct search *s, const struct linear_op *op, const struct cursor *c)
{
  return (struct search_frame){
      .op = op, .cursor = *c, .admitted = s->admitted, .state = s->state, .by = s->by, .sure_from = s->sure_from, .sure_to = s->sure_to};
}

/* ---- looking ahead ---- */

/* Iterates over the operations that are not linearized: the candidates, then the others. Ends with sure_len. */
static uint32_t next_unplaced(const struct search *s, uint32_t at)
{
  return at >= s->admitted ? at + 1 : s->links[at].next != s->sure_len ? s->links[at].next : s->admitted;
}

static bool restores_state(const struct search *s, const struct linear_op *op)
{
  uint64_t next;
  return !op->is_read_only && s->model->step(s->model->arg, LINEAR_ANY_STATE, op, &next) && next == s->state;
}

/* The operation that is stranded if candidate `leaving` changes the state, or NULL. */
static const struct linear_op *find_stranded(const struct search *s, uint32_t leaving)
{
  const struct linear_op *needy = NULL; /* the first to complete */
  for (uint32_t at = first_candidate(s); at < s->sure_len; at = next_unplaced(s, at)) {
    const struct linear_op *op = s->completed[at];
    if (needy != NULL && op->invoke > needy->complete) {
      break;
    }
    if (at > s->admitted + LOOK_AHEAD || restores_state(s, op)) {
      return NULL;
    }
    if (at != leaving && s->model->needs(op) == s->state && (needy == NULL || op->complete < needy->complete)) {
      needy = op;
    }
  }
  for (const struct search_class *c = s->classes; c < s->classes + s->class_count && needy != NULL; c++) {
    const struct linear_op *op = c->placed < c->len ? s->pending[c->first + c->placed] : NULL;
    if (op != NULL && op->invoke < needy->complete && restores_state(s, op)) {
      return NULL;
    }
  }
  return needy;
}

static bool strands(struct search *s, uint32_t at, uint64_t next)
{
  const struct linear_op *op = s->looks_ahead && next != s->state ? find_stranded(s, at) : NULL;
  if (op != NULL && (s->dead_end.op == NULL || due(s)->complete >= s->dead_end.op->complete)) {
    s->stranded = op;
  }
  if (op != NULL && (s->stranded_last == NULL || op->complete > s->stranded_last->complete)) {
    s->stranded_last = op;
  }
  return op != NULL;
}

/* ---- steps ---- */

/* Whether an operation is possible, and belongs to the pass. If so, *next is the state after it. */
static bool is_in_pass(const struct search *s, const struct linear_op *op, enum pass pass, uint64_t *next)
{
  const struct linear_model *m = s->model;
  bool is_read_only = op->is_read_only && s->state != LINEAR_ANY_STATE; /* a read makes an unknown state known */
  if (is_read_only != (pass == READ_ONLY) || !m->step(m->arg, s->state, op, next)) {
    return false;
  }
  uint64_t after;
  return is_read_only || (op == due(s) || m->step(m->arg, *next, due(s), &after)) == (pass == SURE_URGENT || pass == MAYBE_URGENT);
}

static bool has_earlier_twin(const struct search *s, uint32_t at)
{
  uint32_t other = first_candidate(s);
  while (!same_effect(s->completed[other], s->completed[at])) {
    other = s->links[other].next;
  }
  return other != at;
}

static bool place_sure(struct search *s, const struct cursor *c, uint64_t next)
{
  const struct linear_op *op = s->completed[c->at];
  struct search_frame frame = frame_of(s, op, c);
  flip_sure(s, c->at);
  widen_sure(s, c->at);
  enter_state(s, op, next);
  if (!is_new(s)) {
    flip_sure(s, c->at);
    leave_state(s, &frame);
    return false;
  }
  unlink_candidate(s, c->at);
  admit_candidates(s);
  s->left--;
  s->frames[s->depth++] = frame;
  return true;
}

static bool place_maybe(struct search *s, const struct cursor *c)
{
  struct search_class *class = &s->classes[c->at];
  uint32_t at = class->first + class->placed;
  if (class->placed == class->len || s->pending[at]->invoke > due(s)->complete) {
    return false;
  }
  uint64_t next;
  /* An operation that does not change the state can be left out: its outcome is unknown, so it need not have happened. */
  if (!is_in_pass(s, s->pending[at], c->pass, &next) || next == s->state) {
    return false;
  }
  struct search_frame frame = frame_of(s, s->pending[at], c);
  flip_maybe(s, at);
  enter_state(s, s->pending[at], next);
  if (!is_new(s)) {
    flip_maybe(s, at);
    leave_state(s, &frame);
    return false;
  }
  class->placed++;
  s->frames[s->depth++] = frame;
  return true;
}

/* Linearizes the first operation from the cursor on that leads to a new configuration. Returns false if there is none. */
static bool place_next(struct search *s, struct cursor c)
{
  while (c.pass < MAYBE_URGENT) {
    for (; c.at != s->sure_len; c.at = s->links[c.at].next) {
      uint64_t next;
      if (!is_in_pass(s, s->completed[c.at], c.pass, &next)) {
        continue;
      }
      if (c.pass == READ_ONLY) {
        return place_sure(s, &c, next);
      }
      if (!has_earlier_twin(s, c.at) && !strands(s, c.at, next) && place_sure(s, &c, next)) {
        return true;
      }
    }
    c.pass++;
    c.at = c.pass < MAYBE_URGENT ? first_candidate(s) : 0;
  }
  for (; c.pass < EXHAUSTED; c.pass++, c.at = 0) {
    for (; c.at < s->class_count; c.at++) {
      if (place_maybe(s, &c)) {
        return true;
      }
    }
  }
  return false;
}

/* Removes the last operation from the order. Returns the cursor behind it. */
static struct cursor backtrack(struct search *s)
{
  const struct search_frame *frame = &s->frames[--s->depth];
  struct cursor c = frame->cursor;
  leave_state(s, frame);
  if (s->dead_end.order_shared > s->depth) {
    s->dead_end.order_shared = s->depth;
  }
  if (c.pass >= MAYBE_URGENT) {
    struct search_class *class = &s->classes[c.at++];
    class->placed--;
    flip_maybe(s, class->first + class->placed);
    return c;
  }
  while (s->admitted > frame->admitted) {
    unlink_candidate(s, --s->admitted);
  }
  link_candidate(s, c.at);
  flip_sure(s, c.at);
  s->left++;
  return (struct cursor){.pass = c.pass == READ_ONLY ? EXHAUSTED : c.pass, .at = s->links[c.at].next};
}

/* ---- dead ends ---- */

static void add_state(struct search_dead_end *b, uint64_t state, const struct linear_op *by)
{
  for (size_t i = 0; i < b->state_count; i++) {
    if (b->states[i].state == state) {
      return;
    }
  }
  if (b->state_count == LINEAR_STATES_MAX) {
    b->states_cut = true;
    return;
  }
  b->states[b->state_count++] = (struct search_state){.state = state, .by = by};
}

/* Records a configuration in which `op` returns, but neither it nor any other operation can be linearized. Only the latest return counts.
 */
static void note_block(struct search *s, const struct linear_op *op)
{
  struct search_dead_end *b = &s->dead_end;
  if (b->op != NULL && op->complete < b->op->complete) {
    return;
  }
  bool is_further = b->op == NULL || op->complete > b->op->complete;
  if (is_further) {
    b->op = op;
    b->state_count = 0;
    b->states_cut = false;
  }
  add_state(b, s->state, s->by);
  size_t done = s->sure_len - s->left;
  if (is_further || done > b->done) {
    b->done = done;
    b->order_len = s->depth;
    for (; b->order_shared < s->depth; b->order_shared++) {
      b->order[b->order_shared] = s->frames[b->order_shared].op;
    }
  }
}

/* ---- the search ---- */

bool search_is_spent(const struct search *s, struct search_limits limits)
{
  return s->configurations >= limits.total || visited_is_full(s->visited, limits.stored);
}

enum linear_verdict search_run(struct search *s, struct search_limits limits)
{
  for (uint64_t waited = 0; s->left > 0; waited++) {
    if (waited >= limits.patience || search_is_spent(s, limits)) {
      return LINEAR_UNKNOWN;
    }
    s->configurations++;
    for (struct cursor c = {.pass = READ_ONLY, .at = first_candidate(s)}; !place_next(s, c); c = backtrack(s)) {
      note_block(s, due(s));
      if (s->depth == 0) {
        return LINEAR_INVALID;
      }
    }
    if (s->left < s->least_left) {
      s->least_left = s->left;
      waited = 0;
    }
    if (s->left + CLEAR_EVERY <= s->left_at_clear) {
      s->left_at_clear = s->left;
      visited_clear(s->visited);
    }
  }
  return LINEAR_VALID;
}
