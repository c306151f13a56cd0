/* The initial members of a group: those that the service names, or all founding members of the cluster.
 *
 * The core starts with them until the log has a snapshot, so they must be equal at every start: with others, a second majority could
 * elect its own leader. The first start stores them as the only entry of a separate log group, which is durable before the group's own
 * entries. Later starts read them from there, whatever the service says.
 *
 * The default is the founding members (node.h), not the current ones: a node that joins later has an empty log, and a group may be
 * opened for the first time after members have changed. Neither node could know which members the others started with. */
#include "replica/raft_internal.h"

#define FIRST_SUFFIX "/first" /* no name of a group has a slash */
_Static_assert(NODE_GROUPS_MAX * 2 <= WAL_GROUPS_MAX, "each group has another one for its first members");

static bool add_voices(struct groups *gs, struct raft_configuration *c, const struct slice *names, size_t count, uint8_t voice)
{
  for (size_t i = 0; i < count; i++) {
    uint64_t id = groups_intern(gs, names[i]);
    if (id == 0 || raft_configuration_find(c, id) != NULL || !raft_configuration_set(c, id, voice)) {
      return false;
    }
  }
  return true;
}

bool bootstrap_read(struct groups *gs, const struct node_group_config *config, struct raft_configuration *out, bool *all_members)
{
  *out = (struct raft_configuration){0};
  *all_members = config->voters == NULL;
  return (*all_members || config->voter_count > 0) &&
         add_voices(gs, out, config->voters, *all_members ? 0 : config->voter_count, RAFT_VOTER) &&
         add_voices(gs, out, config->learners, config->learner_count, RAFT_LEARNER);
}

/* By default, all founding members vote. */
static int fill(struct node_group *g)
{
  struct groups *gs = g->groups;
  const struct node *n = gs->node;
  for (size_t i = 0; g->all_members && i < node_founder_count(n); i++) {
    uint64_t id = groups_intern(gs, node_founder(n, i));
    if (id == 0 || (raft_configuration_find(&g->first, id) == NULL && !raft_configuration_set(&g->first, id, RAFT_VOTER))) {
      node_log(n, LOG_ERROR, "raft %.*s: the cluster has %zu members, and a group at most %d: name its voters", (int)g->name.len,
               g->name.data, node_founder_count(n), RAFT_MEMBERS_MAX);
      return ERROR_TOO_LARGE;
    }
  }
  return 0;
}

/* A founding member that has left is accepted: the log has its removal. */
static bool is_founder(const struct node *n, struct slice name)
{
  for (size_t i = 0; i < node_founder_count(n); i++) {
    if (slice_equal(node_founder(n, i), name)) {
      return true;
    }
  }
  return false;
}

/* Rejects unknown names: the group would wait for such a member for ever. */
static int check(const struct node_group *g)
{
  const struct node *n = g->groups->node;
  struct slice names[RAFT_MEMBERS_MAX];
  struct buf why = {0};
  size_t count = 0;
  for (size_t i = 0; i < g->first.count; i++) {
    struct slice name = groups_name(g->groups, g->first.members[i].id);
    if (!is_founder(n, name)) {
      names[count++] = name;
    }
  }
  bool known = node_group_members_known(n, names, count, &why);
  if (!known) {
    node_log(n, LOG_ERROR, "raft %.*s: invalid initial members: %.*s", (int)g->name.len, g->name.data, (int)why.len, why.data);
  }
  buf_free(&why);
  return known ? 0 : ERROR_NODE_NOT_FOUND;
}

static void keep(struct node_group *g, unsigned number)
{
  struct groups *gs = g->groups;
  struct buf text = {0};
  wire_encode_configuration(&text, &g->first, &gs->wire);
  storage_append_entry(gs, number, RAFT_CONFIGURATION, buf_slice(&text));
  buf_free(&text);
}

int bootstrap_settle(struct node_group *g)
{
  struct groups *gs = g->groups;
  struct wal_entry entry;
  struct buf name = {0};
  buf_append_slice(&name, buf_slice(&g->name));
  buf_append_str(&name, FIRST_SUFFIX);
  unsigned number = wal_group(gs->wal, buf_slice(&name));
  buf_free(&name);
  if (number == 0) {
    node_log(gs->node, LOG_ERROR, "raft %.*s: the log has no room for another group", (int)g->name.len, g->name.data);
    return ERROR_TOO_LARGE;
  }
  if (wal_entry(gs->wal, number, 1, &entry)) {
    return wire_decode_configuration(entry.bytes, &g->first, &gs->wire);
  }
  int error = fill(g);
  if (error == 0) {
    error = check(g);
  }
  if (error == 0) {
    rejoin_late(g);
    keep(g, number);
  }
  return error;
}
