/* Callbacks for a simulator that checks the Raft groups of a whole cluster (raft/safety.h). They must not change what the node does. */
#ifndef VORTEX_REPLICA_OBSERVER_H
#define VORTEX_REPLICA_OBSERVER_H

#include "base/slice.h"
#include "node/behavior.h"
#include "raft/raft.h"

struct node_group;

struct observer_command {
  struct node_group *group;
  void *service; /* node_behavior.self */
  uint64_t index;
  struct slice command;
  const struct node_apply_result *result; /* NULL: it is about to be applied */
};

struct node_observer {
  void *self; /* given back as first argument of each function */

  /* Interval, in entries, at which the outcome includes a hash of the whole state. 0 = never. */
  uint64_t state_every;

  /* Like the functions of raft/safety.h. `id`: node_group_member_id(). `hash` returns a hash of an entry's canonical bytes.
   * `arg` is the struct node_group. */
  void (*started)(void *self, struct slice group, const struct raft *r, const struct raft_recovered *recovered, uint64_t id,
                  uint64_t (*hash)(void *arg, uint64_t index), void *arg);
  void (*stepped)(void *self, struct slice group, uint64_t id, const struct raft_status *before, const struct raft_event *event,
                  const struct raft_update *update);
  void (*sent)(void *self, struct slice group, uint64_t id, const struct raft_message *message);
  void (*applied)(void *self, struct slice group, uint64_t id, uint64_t index, uint64_t term, uint64_t outcome);
  void (*restored)(void *self, struct slice group, uint64_t id, uint64_t index, uint64_t outcome);

  /* A proposal was applied, not skipped or repeated. Each replica reports (session, sequence) once, and all at the same index. */
  void (*effect)(void *self, struct slice group, uint64_t id, uint64_t session, uint64_t sequence, uint64_t index);

  /* The node has answered that a proposal will never be applied. So no replica may apply it, before or after this. */
  void (*denied)(void *self, struct slice group, uint64_t id, uint64_t session, uint64_t sequence);

  /* Before and after the service applies a command. May be NULL. */
  void (*command)(void *self, struct slice group, uint64_t id, const struct observer_command *command);

  /* The node frees the core: `r` is invalid from here on. */
  void (*ended)(void *self, struct slice group, uint64_t id);
};

uint64_t observer_applied(const struct node_group *g);
uint64_t observer_state_hash(struct node_group *g); /* 0 = the state has no encoding; nothing is logged */

#endif
