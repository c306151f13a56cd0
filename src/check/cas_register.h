/* The model of a register with compare-and-set, for check/linear.h. The caller numbers the keys and values, below 2^32; the state is the
 * register's value.
 *
 * The key of an operation names its register. Reads and failed cas operations with an unknown outcome constrain nothing: the caller may
 * omit them. */
#ifndef VORTEX_CHECK_CAS_REGISTER_H
#define VORTEX_CHECK_CAS_REGISTER_H

#include "base/map.h"
#include "check/linear.h"

enum cas_register_f {
  CAS_REGISTER_READ,         /* returned a */
  CAS_REGISTER_WRITE,        /* wrote a */
  CAS_REGISTER_CAS,          /* replaced a with b */
  CAS_REGISTER_FAILED_CAS,   /* expected a, but the register held another value */
  CAS_REGISTER_FAILED_WRITE, /* did not write a. Only for cas_register_infer. */
};

struct cas_register {
  uint64_t initial;    /* the value of a register before it is written */
  struct map inferred; /* exceptions: key -> initial value plus one. Owned (map_free). */
};

/* Whether the operation shows that the register held op->a. */
static inline bool cas_register_observes(const struct linear_op *op)
{
  return (op->f == CAS_REGISTER_READ || op->f == CAS_REGISTER_CAS) && op->complete != LINEAR_NEVER;
}

/* Whether the operation can change the register. */
static inline bool cas_register_writes(const struct linear_op *op)
{
  return op->f == CAS_REGISTER_WRITE || (op->f == CAS_REGISTER_CAS && op->a != op->b);
}

static inline uint64_t cas_register_written(const struct linear_op *op)
{
  return op->f == CAS_REGISTER_CAS ? op->b : op->a;
}

/* Takes a value as a register's first if an operation saw it that began before any other had succeeded, and ended before anybody tried to
 * write that value there, unless it seems to come from another key. A register that shows r->initial keeps it. Those that show nothing
 * begin like the first that shows another value. Returns the operation that shows that one, or NULL. */
const struct linear_op *cas_register_infer(struct cas_register *r, const struct linear_op *ops, size_t op_count);

/* With `keyed`, each key has its own register; otherwise all operations share one. Borrows `r`. */
struct linear_model cas_register_model(struct cas_register *r, bool keyed);

#endif
