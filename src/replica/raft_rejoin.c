/* Replaces a damaged log by a new one, which every group refills from the other members (raft/rejoin.c).
 *
 * The new log lists which groups are not restored yet, as entries of a separate log group: at first all, then each one that is back. So
 * a restart in between neither mistakes partial data for a complete log, nor treats a restored group as lost, on which other members may
 * rely.
 *
 * The damaged files are kept until all groups are restored: if most members have lost their logs, nothing comes back, and a person may
 * need the files. Groups that this node does not seem to belong to, and for which no leader sends anything, are not waited for. They
 * stay marked as lost, in case the node is added later. */
#include "replica/raft_internal.h"

#define LOST_NAME     "/lost" /* no name of a group has a slash */
#define TOLD_AGAIN_NS (60 * NODE_S_NS)
#define PATIENCE_NS   (5 * NODE_S_NS) /* without a leader for this long, an error is logged */

/* Entry types. The bytes are the name of a group; empty = all groups that are not named. */
enum {
  LOST,
  BACK,
};

static void note(struct groups *gs, uint8_t type, struct slice name)
{
  storage_append_entry(gs, wal_group(gs->wal, SLICE(LOST_NAME)), type, name);
}

bool rejoin_has(const struct wal *w, struct slice name)
{
  unsigned number = storage_find_group(w, SLICE(LOST_NAME));
  struct wal_entry entry;
  bool named = false;
  bool lost = false;
  for (uint64_t i = 1; number != 0 && wal_entry(w, number, i, &entry); i++) {
    bool names = entry.bytes.len > 0 && slice_equal(entry.bytes, name);
    if (names || (entry.bytes.len == 0 && !named)) {
      lost = entry.type == LOST;
    }
    named |= names;
  }
  return lost;
}

void rejoin_look(struct groups *gs)
{
  gs->rejoining = rejoin_has(gs->wal, SLICE(""));
  gs->waited_ns = node_now(gs->node);
  if (gs->rejoining) {
    node_log(gs->node, LOG_WARN, "the log was damaged, and not everything has come back from the other members yet");
  } else {
    wal_discard_replaced(gs->wal);
  }
}

void rejoin_begin(struct groups *gs)
{
  note(gs, LOST, SLICE(""));
  gs->rejoining = true;
  gs->waited_ns = node_now(gs->node);
  node_log(
      gs->node, LOG_WARN,
      "a new log takes the place of the damaged one: this node gets everything from the other members. Until then it votes for nobody");
}

/* The repair has covered only the groups that were open. In another one, this node may have voted before the damage. */
void rejoin_late(struct node_group *g)
{
  if (g->config.may_be_old && storage_find_group(g->groups->wal, SLICE(LOST_NAME)) != 0) {
    note(g->groups, LOST, buf_slice(&g->name));
  }
}

void rejoin_warn(struct groups *gs, uint64_t id)
{
  struct known *known = map_get(&gs->names, id);
  uint64_t now = node_now(gs->node);
  if (known->lost_ns == 0 || now - known->lost_ns > TOLD_AGAIN_NS) {
    known->lost_ns = now;
    node_log(gs->node, LOG_WARN, "the log of %.*s was damaged: it gets everything again from the other members", (int)known->len,
             known->name);
  }
}

static void complain(struct groups *gs, bool led)
{
  uint64_t now = node_now(gs->node);
  if (led || gs->lost_ns == 0) {
    gs->lost_ns = now;
  } else if (now > gs->lost_ns + PATIENCE_NS) {
    gs->lost_ns = now + TOLD_AGAIN_NS;
    node_log(gs->node, LOG_ERROR, "cannot restore the damaged log: no leader. Most members are down or have damaged logs");
  }
}

/* Whether a group is still waiting for its data. */
static bool waits(struct node_group *g, bool *led)
{
  struct groups *gs = g->groups;
  struct raft_status status;
  if (g->raft == NULL || !g->log_lost) {
    return g->raft == NULL;
  }
  raft_status(g->raft, &status);
  if (!status.lost) {
    note(gs, BACK, buf_slice(&g->name));
    g->log_lost = false;
    gs->lost_count--;
    return false;
  }
  bool member = status.leader != 0 || group_is_member(g);
  *led &= status.leader != 0 || !member;
  return member;
}

static void end(struct groups *gs)
{
  for (size_t i = 0; i < gs->count; i++) {
    if (gs->list[i]->log_lost) {
      note(gs, LOST, buf_slice(&gs->list[i]->name));
    }
  }
  note(gs, BACK, SLICE(""));
  wal_discard_replaced(gs->wal);
  gs->rejoining = false;
  node_log(gs->node, LOG_WARN, "the log was damaged, and is whole again: everything has come back from the other members");
}

void rejoin_settle(struct groups *gs)
{
  uint64_t now = node_now(gs->node);
  bool waiting = !gs->node->ready; /* on_init may open more groups */
  bool led = true;
  bool lost = gs->rejoining;
  size_t count = gs->lost_count;
  for (size_t i = 0; i < gs->count; i++) {
    waiting |= waits(gs->list[i], &led);
  }
  if (waiting || gs->lost_count == gs->count) {
    gs->waited_ns = now;
  }
  if (gs->rejoining && waiting) {
    complain(gs, led);
  } else if (gs->rejoining && (gs->lost_count == 0 || now > gs->waited_ns + PATIENCE_NS)) {
    end(gs);
  }
  if (gs->rejoining != lost || gs->lost_count != count) {
    storage_pump(gs);
  }
}
