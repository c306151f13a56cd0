/* Checks linearizability: whether the operations of a history can be ordered so that each takes effect at one moment between its invocation
 * and its completion, and the model of the object allows the order.
 *
 * The search is that of Wing and Gong (1993) with Lowe's cache of visited configurations (2017): the set of linearized operations and the
 * state. Objects are checked one by one, since a history is linearizable if its subhistory of each object is (Horn and Kroening 2015).
 *
 * An operation with an unknown outcome may take effect at any time after its invocation, or never. An order is complete once it contains
 * every operation with a known outcome. The caller omits operations that certainly had no effect.
 *
 * The problem is NP-complete, so the search has a budget. Each object starts with a small one, which grows eightfold per round for the
 * undecided objects, until the total is spent or an object is found invalid. Objects still undecided are LINEAR_UNKNOWN. The budget counts
 * configurations, not time, so the verdict depends only on the arguments. */
#ifndef VORTEX_CHECK_LINEAR_H
#define VORTEX_CHECK_LINEAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LINEAR_NEVER          SIZE_MAX   /* `complete` of an operation with an unknown outcome */
#define LINEAR_BUDGET_DEFAULT 1000000    /* configurations; each takes about 120 bytes as a rule, 350 at most */
#define LINEAR_BUDGET_PER_OP  32         /* configurations that callers add to a default budget for each operation */
#define LINEAR_ANY_STATE      UINT64_MAX /* see `needs` */
#define LINEAR_STATES_MAX     64         /* states listed per failure */

struct linear_op {
  size_t invoke;     /* position of the invocation in the history */
  size_t complete;   /* position of the completion, or LINEAR_NEVER */
  uint64_t key;      /* the object, for models with several */
  int f;             /* function; the model defines f, a and b. Operations of an object with equal f, a and b have the same effect. */
  bool is_read_only; /* it changes no state in which it is possible. Optional; saves much of the search. */
  uint64_t a, b;     /* arguments or results */
};

enum linear_verdict {
  LINEAR_VALID,
  LINEAR_INVALID,
  LINEAR_UNKNOWN, /* budget exhausted */
};

/* The sequential specification of an object. The model chooses the meaning of the 64-bit states; equal states must behave alike. It must
 * not change during a check. */
struct linear_model {
  /* The object of an operation. NULL = there is only one object, with key 0. */
  uint64_t (*key)(void *arg, const struct linear_op *op);

  /* The initial state of an object. */
  uint64_t (*init)(void *arg, uint64_t key);

  /* Whether the operation, with its known outcome, is possible in `state`. If so, *next is the state after it. */
  bool (*step)(void *arg, uint64_t state, const struct linear_op *op, uint64_t *next);

  /* Optional: judges the operations of one object without a search, or returns LINEAR_UNKNOWN. With LINEAR_INVALID, *culprit is an
   * operation up to whose completion the history has no order. */
  enum linear_verdict (*decide)(uint64_t initial, const struct linear_op *const *ops, size_t op_count, const struct linear_op **culprit);

  /* Optional, for objects like registers, where the state after a change does not depend on the one before: the only state in which the
   * operation is possible, or LINEAR_ANY_STATE. `step` then takes LINEAR_ANY_STATE too, and allows there what any state allows. This lets
   * the search look ahead, and refute a history by a part from its middle. */
  uint64_t (*needs)(const struct linear_op *op);

  void *arg; /* borrowed */
};

/* Why an object is not linearizable: the history up to the completion of `op` has no valid order, but up to the previous completion it has
 * one. If the verdict needed no complete search, and that search is long, `states` and `order` are empty, and an earlier operation may be
 * wrong too. All arrays are owned. Operations are indices into the array passed to linear_check. */
struct linear_failure {
  uint64_t key;
  size_t op;        /* the operation that fits into no order */
  uint64_t *states; /* possible states of the object when `op` has to take effect, in the order of their discovery */
  size_t state_count;
  bool states_cut; /* there are more states than those listed */
  size_t *window;  /* the operations involved, ascending: `op`, those concurrent with it, and for each state the operation that led to it */
  size_t window_len;
  size_t *order; /* the longest valid order found before the completion of `op` */
  size_t order_len;
  size_t done; /* operations with a known outcome in `order` */
};

struct linear_result {
  enum linear_verdict verdict; /* invalid if any object is; otherwise unknown if any object is; otherwise valid */
  size_t key_count;            /* objects */
  uint64_t configurations;     /* examined in all rounds */
  struct linear_failure *failures;
  size_t failure_count;
  uint64_t *unknown; /* keys of the undecided objects, in the order of their first operation */
  size_t unknown_count;
};

/* Checks a history. `ops` is sorted by invocation; all positions are distinct, and each completion follows its invocation. `budget` is the
 * maximum number of configurations to examine in total. *result is owned by the caller (linear_result_free). */
void linear_check(const struct linear_model *model, const struct linear_op *ops, size_t op_count, uint64_t budget,
                  struct linear_result *result);
void linear_result_free(struct linear_result *result);

#endif
