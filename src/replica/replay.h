/* Applies the log of a member that does not run, for tools. The node has no disk and is never woken: no core is stepped, and no task of
 * the service runs. */
#ifndef VORTEX_REPLICA_REPLAY_H
#define VORTEX_REPLICA_REPLAY_H

#include "replica/group.h"
#include "wal/wal.h"

/* What an entry has done. Slices are valid until the next entry. */
struct replay_step {
  bool applied; /* the service has applied a command; else the rest is zero */
  bool switched;
  uint64_t version;
  struct slice command;
  long long code;
  struct slice value;
};

/* A group of an initialized node. NULL: the service has not opened it, or it cannot start, which has been logged. */
struct node_group *replay_group(struct node *n, struct slice name);
void *replay_tag(const struct node_group *g);

/* Restore the snapshot of a log, and apply its next entry. 0, or an error that has been logged. */
int replay_begin(struct node_group *g, const struct wal_group_state *log);
int replay_next(struct node_group *g, const struct wal_entry *entry, struct replay_step *step);

/* The last entry that a log shows to be committed: by its snapshot, or by a mark. */
uint64_t replay_committed(const struct wal *w, unsigned group);

/* NULL, or why the log of a group is less reliable than usual. Static. */
const char *replay_doubt(const struct wal *w, struct slice name);

#endif
