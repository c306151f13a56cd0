/* Applies a stored log with the driver's own code, so that sessions, repeated proposals and skipped entries have the effects that they
 * had in the cluster. */
#include "replica/replay.h"

#include "replica/raft_internal.h"

struct node_group *replay_group(struct node *n, struct slice name)
{
  struct node_group *g = n->groups != NULL ? groups_find(n->groups, name) : NULL;
  return g != NULL && (g->raft != NULL || group_start(g) == 0) ? g : NULL;
}

void *replay_tag(const struct node_group *g)
{
  return g->config.tag;
}

int replay_begin(struct node_group *g, const struct wal_group_state *log)
{
  struct raft_configuration members;
  uint64_t made_at = 0;
  int error = log->snapshot_index > 0 ? snapshot_read_meta(g->groups, log->snapshot_meta, &members, &made_at) : 0;
  return error != 0 ? error
                    : snapshot_restore(g, log->snapshot_index, log->snapshot_term, log->snapshot_data, made_at > 0 ? &members : &g->first);
}

int replay_next(struct node_group *g, const struct wal_entry *entry, struct replay_step *step)
{
  *step = (struct replay_step){0};
  g->groups->replayed = step;
  int error = group_apply_entry(g, g->applied + 1, entry);
  g->groups->replayed = NULL;
  g->applied++;
  return error;
}

uint64_t replay_committed(const struct wal *w, unsigned group)
{
  struct wal_group_state log;
  struct wal_entry e;
  struct wire_command c;
  wal_state(w, group, &log);
  for (uint64_t i = log.last; i > log.snapshot_index && wal_entry(w, group, i, &e); i--) {
    if (e.type == RAFT_COMMAND && wire_decode_command(e.bytes, &c) == 0 && mark_is_entry(&c) && c.sequence > log.snapshot_index) {
      return c.sequence;
    }
  }
  return log.snapshot_index;
}

const char *replay_doubt(const struct wal *w, struct slice name)
{
  if (rejoin_has(w, name)) {
    return "this member's log was damaged, and had not come back in full";
  }
  return repair_recorded_mark(w, name) != 0 ? "this member's state differed from the majority's, and had not been repaired" : NULL;
}
