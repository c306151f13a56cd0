/* A queue per client with the operations of a scenario: first those of the load, then those after healing. */
#ifndef VORTEX_LAB_SCENARIO_OPERATION_SCHEDULE_H
#define VORTEX_LAB_SCENARIO_OPERATION_SCHEDULE_H

#include "lab/scenario/scenario.h"

struct operation_schedule;

/* Borrows s. Returns owned. */
struct operation_schedule *operation_schedule_new(const struct lab_scenario *s);
void operation_schedule_free(struct operation_schedule *r);

/* Whether any client has operations after healing. */
bool operation_schedule_has_final(const struct operation_schedule *r);

/* Switches to the operations after healing. Skips the remaining ones of the load. */
void operation_schedule_heal(struct operation_schedule *r);

/* The client's next operation, and the one taken last; NULL = none. */
const struct lab_operation *operation_schedule_next(const struct operation_schedule *r, unsigned client);
const struct lab_operation *operation_schedule_last(const struct operation_schedule *r, unsigned client);

/* Removes and returns the next operation. There must be one. */
const struct lab_operation *operation_schedule_take(struct operation_schedule *r, unsigned client);

/* At the end of a run: an operation that was never taken, or NULL. */
const struct lab_operation *operation_schedule_missed(const struct operation_schedule *r);

#endif
