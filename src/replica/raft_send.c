/* Sends the core's messages. One that needs a durable append is delayed until the disk reports it; all others are sent at once, in
 * parallel with the leader's own write (thesis 10.2.1). */
#include <stdlib.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/write.h"

#define KEPT_MAX 4096 /* messages waiting for the disk; more are dropped, as the network may do */

struct buf *group_line(struct node_group *g, uint64_t to, const char *type)
{
  struct groups *gs = g->groups;
  int error;
  struct slice name = groups_name(gs, to);
  struct buf *line = name.len == 0 || to == gs->self ? NULL : node_line_begin(gs->node, name, &error);
  if (line != NULL) {
    buf_append_str(line, "\"type\":\"");
    buf_append_str(line, type);
    buf_append_str(line, "\",\"group\":");
    json_write_string_lossy(line, buf_slice(&g->name));
  }
  return line;
}

/* Finds the entries of an append in the log. False: they have been compacted. */
static bool find_entries(struct node_group *g, const struct raft_message *m)
{
  struct groups *gs = g->groups;
  gs->entries = memory_grow(gs->entries, &gs->entry_cap, m->append.count, sizeof *gs->entries);
  for (size_t i = 0; i < m->append.count; i++) {
    if (!wal_entry(gs->wal, g->number, m->append.prev_index + 1 + i, &gs->entries[i])) {
      return false;
    }
  }
  return true;
}

static bool find_chunk(struct node_group *g, const struct raft_message *m, struct slice *chunk)
{
  struct slice meta;
  struct slice data;
  if (group_is_excluded(g) || !wal_snapshot_get(g->groups->wal, g->number, m->install.index, &meta, &data) || data.len != m->install.size) {
    return false;
  }
  assert(m->install.offset + m->install.length <= data.len);
  g->snapshot_sent_ns = node_now(g->groups->node);
  *chunk = slice_of(data.ptr + m->install.offset, (size_t)m->install.length);
  return true;
}

static void deliver(struct node_group *g, const struct raft_message *m)
{
  struct groups *gs = g->groups;
  const struct node_observer *observer = gs->node->config.observer;
  struct slice chunk = {0};
  int error;
  assert(m->send_after <= g->persisted);
  if ((m->type == RAFT_APPEND && !find_entries(g, m)) || (m->type == RAFT_INSTALL_SNAPSHOT && !find_chunk(g, m, &chunk))) {
    node_log(gs->node, LOG_DEBUG, "raft %.*s: dropped a message: what it carries is gone", (int)g->name.len, g->name.data);
    return;
  }
  struct slice to = groups_name(gs, m->to);
  struct buf *line = to.len == 0 ? NULL : node_line_begin(gs->node, to, &error);
  if (line == NULL) { /* a member that is not of this cluster */
    return;
  }
  if (observer != NULL) {
    observer->sent(observer->self, buf_slice(&g->name), gs->self, m);
  }
  wire_encode(line, buf_slice(&g->name), m, gs->entries, chunk, &gs->wire);
  if (g->marks.digests != NULL && (m->type == RAFT_APPEND || m->type == RAFT_APPEND_RESPONSE)) {
    marks_write_note(g, m, line);
  }
  node_line_send(gs->node);
}

static void keep(struct node_group *g, const struct raft_message *m)
{
  if (g->delayed_count == KEPT_MAX) {
    return;
  }
  g->delayed = memory_grow(g->delayed, &g->delayed_cap, g->delayed_count + 1, sizeof *g->delayed);
  struct delayed_message *k = &g->delayed[g->delayed_count++];
  *k = (struct delayed_message){.message = *m, .term = raft_term(g->raft)};
  if (m->type == RAFT_INSTALL_SNAPSHOT) {
    k->configuration = memory_must(malloc(sizeof *k->configuration));
    *k->configuration = *m->install.configuration;
    k->message.install.configuration = k->configuration;
  }
}

/* Sends delayed messages whose append is durable, in order. Those of an earlier term are dropped: they are useless, and the log may have
 * changed since. */
static void release(struct node_group *g)
{
  uint64_t term = raft_term(g->raft);
  size_t left = 0;
  for (size_t i = 0; i < g->delayed_count; i++) {
    struct delayed_message k = g->delayed[i];
    if (k.message.send_after > g->persisted) {
      g->delayed[left++] = k;
      continue;
    }
    if (k.term == term) {
      deliver(g, &k.message);
    }
    free(k.configuration);
  }
  g->delayed_count = left;
}

void group_send(struct node_group *g, const struct raft_message *messages, size_t count)
{
  assert(g->phase == PHASE_STEP);
  if (g->delayed_count > 0) {
    release(g);
  }
  for (size_t i = 0; i < count; i++) {
    if (messages[i].send_after <= g->persisted) {
      deliver(g, &messages[i]);
    } else {
      keep(g, &messages[i]);
    }
  }
}

void group_forget_delayed(struct node_group *g)
{
  for (size_t i = 0; i < g->delayed_count; i++) {
    free(g->delayed[i].configuration);
  }
  g->delayed_count = 0;
}

void group_append_leader(const struct node_group *g, struct buf *line)
{
  struct leader_hint leader = group_leader(g);
  if (leader.id != 0) {
    buf_append_str(line, ",\"leader\":");
    json_write_string_lossy(line, groups_name(g->groups, leader.id));
    wire_write_field(line, ",\"term\":", leader.term);
  }
}
