/* The search for a linearization of one object's operations (internal to check/linear.c). */
#ifndef VORTEX_CHECK_SEARCH_H
#define VORTEX_CHECK_SEARCH_H

#include "check/linear.h"
#include "check/visited.h"

/* A possible state of the object, and the operation that led to it (NULL = the initial state). */
struct search_state {
  uint64_t state;
  const struct linear_op *by;
};

/* The latest completion that no order has passed, and the orders that ended there: the explanation of a failure. */
struct search_dead_end {
  const struct linear_op *op; /* NULL = no dead end yet */
  struct search_state states[LINEAR_STATES_MAX];
  size_t state_count;
  bool states_cut;
  const struct linear_op **order; /* the longest order; capacity for all operations */
  size_t order_len;
  size_t order_shared; /* so many operations at the beginning of `order` are those of the current order, and need no copying */
  size_t done;         /* operations with a known outcome in the longest order */
};

struct search {
  const struct linear_model *model;

  /* Operations with a known outcome, sorted by invocation. The candidates are those that are not linearized and began before the first of
   * them ends: a linked list, sorted by completion. */
  const struct linear_op **completed;
  uint32_t sure_len;
  struct search_link *links; /* by operation; links[sure_len] is the head of the list */
  uint32_t admitted;         /* operations from this one on have not been candidates yet */

  /* Operations with an unknown outcome, grouped into classes with the same effect, each sorted by invocation. Only the first operation of a
   * class that is not linearized yet is tried: it began first, and none of them has to end, so the others allow nothing more. */
  const struct linear_op **pending;
  size_t maybe_len;
  struct search_class *classes; /* in the order of their first invocation */
  size_t class_count;

  /* The configuration: the linearized operations and the state. */
  uint64_t *sure_bits;
  uint32_t sure_from, sure_to; /* words before sure_from are all ones, words from sure_to on all zeroes */
  uint64_t *maybe_bits;
  size_t maybe_words;
  uint64_t sure_hash; /* of sure_bits */
  uint64_t maybe_hash;
  uint64_t state;
  const struct linear_op *by; /* the operation that last changed the state */
  size_t left;                /* operations with a known outcome that are not linearized */

  struct search_frame *frames; /* stack of the linearized operations, each with the state to restore on backtracking */
  size_t depth;

  struct visited *visited; /* borrowed */
  uint64_t configurations; /* examined so far */
  size_t least_left;       /* the least `left` so far */
  size_t left_at_clear;    /* `left` when `visited` was last cleared */

  struct search_dead_end dead_end;

  /* The caller may set `looks_ahead` if the model has `needs`. An order is then given up as soon as it *strands* an operation: it leaves
   * the state which that one needs, and nothing can bring it back in time. `dead_end` is no explanation then. */
  bool looks_ahead;
  const struct linear_op *stranded;      /* the last one at the furthest dead end, or NULL */
  const struct linear_op *stranded_last; /* the one that completes last, or NULL */
};

/* Prepares the search from `state`. `ops` are all operations of one object, sorted by invocation; borrowed until search_free. */
void search_init(struct search *s, const struct linear_model *model, const struct linear_op *const *ops, size_t op_count, uint64_t state,
                 struct visited *visited);
void search_free(struct search *s);

/* In configurations. */
struct search_limits {
  uint64_t total;    /* since search_init */
  uint64_t stored;   /* at one time */
  uint64_t patience; /* in this call, since the order last grew longer than ever */
};

/* Searches until an order is found, all are excluded, or a limit is reached. After LINEAR_UNKNOWN, another call goes on. After
 * LINEAR_INVALID, s->dead_end has the reason. */
enum linear_verdict search_run(struct search *s, struct search_limits limits);

/* Whether another call of search_run with these limits would do nothing. */
bool search_is_spent(const struct search *s, struct search_limits limits);

#endif
