/* Decides in O(n log n) whether the history of one register is linearizable, if no value is written twice (Gibbons and Korach, "Testing
 * Shared Memories", 1997). The operations are those of check/cas_register.h. */
#ifndef VORTEX_CHECK_ZONES_H
#define VORTEX_CHECK_ZONES_H

#include "check/linear.h"

/* The `decide` of a linear_model. Finds a value that nobody wrote in any history. Otherwise LINEAR_UNKNOWN if a value that somebody saw or
 * expected has two writes, or if only a failed cas could make the history invalid. */
enum linear_verdict zones_decide(uint64_t initial, const struct linear_op *const *ops, size_t op_count, const struct linear_op **culprit);

#endif
