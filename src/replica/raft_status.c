/* Status of a group: leader, and everything else as JSON. */
#include <inttypes.h>
#include <stdio.h>

#include "replica/raft_internal.h"
#include "json/write.h"

bool node_group_leads(const struct node_group *g)
{
  return g->raft != NULL && group_is_leader(g);
}

struct slice node_group_leader(const struct node_group *g)
{
  return g->raft == NULL ? slice_of("", 0) : groups_name(g->groups, group_leader(g).id);
}

/* ---- members of the object ---- */

static void write_text(struct buf *out, const char *key, const char *value)
{
  json_add_string(out, key, slice_of(value, strlen(value)));
}

/* A member's name, or null. */
static void write_name(struct buf *out, const char *key, const struct node_group *g, uint64_t id)
{
  struct slice name = groups_name(g->groups, id);
  json_add_key(out, key);
  if (id == 0 || name.len == 0) {
    buf_append_str(out, "null");
  } else {
    json_write_string_lossy(out, name);
  }
}

static void write_voices(struct buf *out, const char *key, const struct node_group *g, const struct raft_configuration *c, uint8_t voice)
{
  const char *before = "";
  json_add_key(out, key);
  buf_append_char(out, '[');
  for (size_t i = 0; i < c->count; i++) {
    if (c->members[i].suffrage & voice) {
      buf_append_str(out, before);
      json_write_string_lossy(out, groups_name(g->groups, c->members[i].id));
      before = ",";
    }
  }
  buf_append_char(out, ']');
}

static void write_peers(struct buf *out, const struct node_group *g)
{
  static const char *const states[] = {"probe", "replicate", "snapshot"};
  json_add_key(out, "peers");
  buf_append_char(out, '{');
  for (size_t i = 0; i < raft_peer_count(g->raft); i++) {
    struct raft_peer_status p;
    raft_peer(g->raft, i, &p);
    if (i > 0) {
      buf_append_char(out, ',');
    }
    json_write_string_lossy(out, groups_name(g->groups, p.id));
    buf_append_str(out, ":{");
    write_text(out, "state", states[p.state]);
    json_add_integer(out, "match", p.match);
    json_add_integer(out, "next", p.next);
    json_add_integer(out, "in_flight", p.inflight);
    json_add_bool(out, "recent", p.recent);
    json_add_bool(out, "lost", p.lost);
    json_add_bool(out, "full", p.full);
    buf_append_char(out, '}');
  }
  buf_append_char(out, '}');
}

static void write_sessions(struct buf *out, const struct node_group *g)
{
  json_add_key(out, "sessions");
  buf_append_char(out, '[');
  for (size_t i = 0; i < sessions_count(g->sessions); i++) {
    uint64_t id;
    struct slice node;
    size_t results;
    sessions_at(g->sessions, i, &id, &node, &results);
    buf_append_str(out, i > 0 ? ",{" : "{");
    json_add_integer(out, "id", id);
    json_add_string(out, "node", node);
    json_add_integer(out, "results", results);
    buf_append_char(out, '}');
  }
  buf_append_char(out, ']');
}

static void write_log(struct buf *out, const struct node_group *g, const struct raft_status *s)
{
  struct wal_group_state log;
  wal_state(g->groups->wal, g->number, &log);
  json_add_integer(out, "commit", s->commit);
  json_add_integer(out, "applied", g->applied);
  json_add_integer(out, "last", s->last_index);
  json_add_integer(out, "durable", s->durable_index);
  json_add_integer(out, "first", s->first_index);
  json_add_key(out, "snapshot");
  buf_append_char(out, '{');
  json_add_integer(out, "index", s->snapshot_index);
  json_add_integer(out, "term", s->snapshot_term);
  json_add_integer(out, "bytes", log.snapshot_data.len);
  json_add_bool(out, "taking", g->snapshot_asked || g->snapshot != SNAPSHOT_NONE);
  buf_append_char(out, '}');
  json_add_integer(out, "log_bytes", log.bytes);
  json_add_bool(out, "log_full", g->groups->full);
  json_add_bool(out, "lost", s->lost && group_is_member(g));
}

static void write_members(struct buf *out, const struct node_group *g, const struct raft_status *s)
{
  const struct raft_configuration *c = raft_configuration(g->raft);
  write_voices(out, "voters", g, c, RAFT_VOTER);
  write_voices(out, "learners", g, c, RAFT_LEARNER);
  if (raft_configuration_is_joint(c)) {
    write_voices(out, "old_voters", g, c, RAFT_OLD_VOTER);
  }
  json_add_bool(out, "changing", s->changing);
  write_name(out, "transferring_to", g, s->transferee);
}

static void write_proposals(struct buf *out, const struct node_group *g)
{
  json_add_key(out, "proposals");
  buf_append_char(out, '{');
  json_add_integer(out, "waiting", g->waiting.count);
  json_add_integer(out, "in_flight", g->proposal_count - g->waiting.count);
  buf_append_char(out, '}');
}

void node_group_status(const struct node_group *g, struct buf *out)
{
  static const char *const roles[] = {"follower", "candidate", "candidate", "leader"};
  struct raft_status s;
  char digest[20];
  buf_append_char(out, '{');
  json_add_string(out, "name", buf_slice(&g->name));
  if (g->raft == NULL) {
    write_text(out, "role", "starting");
    write_proposals(out, g);
    buf_append_char(out, '}');
    return;
  }
  raft_status(g->raft, &s);
  json_add_string(out, "id", node_id(g->groups->node));
  write_text(out, "role", roles[s.role]);
  json_add_integer(out, "term", s.term);
  write_name(out, "leader", g, s.role == RAFT_LEADER ? g->groups->self : s.leader);
  write_name(out, "vote", g, s.vote);
  write_log(out, g, &s);
  write_members(out, g, &s);
  if (s.role == RAFT_LEADER) {
    write_peers(out, g);
  }
  write_sessions(out, g);
  write_proposals(out, g);
  snprintf(digest, sizeof digest, "%016" PRIx64, g->digest);
  write_text(out, "digest", digest);
  verdict_write_status(g, out);
  buf_append_char(out, '}');
}
