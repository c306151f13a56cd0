/* Explains why replicas differ: by which command, and for which likely reason.
 *
 * A run compares states only now and then. So it is repeated, and the commands before the entry at which it has found the difference are
 * watched on every replica: state, result, variables outside the state, and calls of `pairs` and `next`. */
#ifndef VORTEX_LAB_RUN_DIFFERENCE_H
#define VORTEX_LAB_RUN_DIFFERENCE_H

#include "base/buf.h"
#include "replica/observer.h"

struct difference;

/* For the entries `first` to `last` of a group. Returns owned. */
struct difference *difference_new(struct slice group, uint64_t first, uint64_t last);
void difference_free(struct difference *d); /* d may be NULL */

/* For node_observer.command. Copies the node's name. */
void difference_watch(struct difference *d, struct slice group, const char *node, const struct observer_command *command);

/* Inserts the explanation, if one was found, behind the line of `text` that has `anchor`. */
void difference_explain(const struct difference *d, const char *anchor, struct buf *text);

#endif
