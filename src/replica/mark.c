/* Marks: entries at which all members hash their state, so that the leader can compare them (verdict.c).
 *
 * A mark is a proposal of session 0. No such session exists, so every build skips it, with the same effect on the digest. Its sequence is
 * the leader's commit index, which no log records otherwise.
 *
 * Reports and verdicts travel as the member "mark" of appends and their answers, which builds without marks ignore:
 *
 *   to the leader   [index, digest, hash, applied, digest at applied, excluded]
 *   to a follower   {"from", "old", and the verdict}
 *
 * A hash costs as much as a snapshot, so the time between marks grows with the state. Digests cost nothing, and are compared with every
 * note: a difference brings the next mark forward. */
#include <stdlib.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"

#define MARK_COMMAND "\"mark\""

enum {
  PAUSE_NS_PER_BYTE = 8000, /* encoding takes about 8 ns a byte: marks get a thousandth of a core */
  FORK_SHARE = 256,         /* a fork costs as much as encoding this fraction of the memory */
  BYTES_PER_ENTRY = 8,      /* encoding this much takes below 1 % of the instructions of a write */
  QUIET_PAUSES = 32,        /* further pauses while there are too few entries to pay for a hash … */
  QUIET_MAX_S = 600,        /* … and their limit */
  URGENT_SHARE = 16,        /* fraction of the pause before an urgent mark */
  RETRIES_MAX = 8,          /* of a mark at which a hash is missing: the child was busy, or the state has no encoding */
  PATIENCE_SHARE = 128,     /* fraction of the pause for which reports are awaited */
  NOTES_PER_MARK = 3,       /* notes within mark_every_ns, without news */
  PLAIN_MAX = 16,           /* heartbeats beyond mark_every_ns without a note: the sender's build has no marks */
};

enum report_field {
  REPORT_INDEX,
  REPORT_DIGEST,
  REPORT_HASH,
  REPORT_APPLIED,
  REPORT_APPLIED_DIGEST,
  REPORT_EXCLUDED,
  REPORT_FIELDS,
};

static uint64_t every_ns(const struct node_group *g)
{
  return g->groups->node->config.mark_every_ns;
}

/* The part of the time between marks that depends on their cost. */
static uint64_t pause_ns(const struct node_group *g)
{
  bool forks = snapshot_estimate(g) >= SNAPSHOT_LARGE_BYTES;
  return (g->state_bytes + (forks ? snapshot_service_memory(g) / FORK_SHARE : 0)) * PAUSE_NS_PER_BYTE;
}

static struct mark_peer *need_peer(struct node_group *g, uint64_t id)
{
  struct mark_peer *p = map_get(&g->marks.peers, id);
  if (p == NULL) {
    p = memory_zeroed(1, sizeof *p);
    map_put(&g->marks.peers, id, p);
  }
  return p;
}

void marks_announce(struct node_group *g)
{
  for (size_t i = 0; i < g->marks.peers.cap; i++) {
    struct mark_peer *p = g->marks.peers.slots[i].value;
    if (p != NULL) {
      p->note_due_ns = 0;
    }
  }
}

void marks_restored(struct node_group *g)
{
  struct marks *m = &g->marks;
  if (m->digests == NULL && every_ns(g) > 0) {
    m->digests = memory_zeroed(MARK_DIGESTS, sizeof *m->digests);
  }
  m->restored = g->applied;
  m->command = g->applied;
  m->own = (struct mark_report){0};
  m->confirmed = 0;
  marks_announce(g);
}

void marks_free(struct node_group *g)
{
  for (size_t i = 0; i < g->marks.peers.cap; i++) {
    free(g->marks.peers.slots[i].value);
  }
  map_free(&g->marks.peers);
  free(g->marks.digests);
}

/* ---- hashing ---- */

bool mark_is_entry(const struct wire_command *c)
{
  return c->kind == WIRE_PROPOSAL && c->session == 0 && slice_equal(c->command, SLICE(MARK_COMMAND));
}

/* A member that replays its log, or catches up, passes many marks that nobody compares any more. */
void marks_hash(struct node_group *g)
{
  struct marks *m = &g->marks;
  uint64_t now = node_now(g->groups->node);
  if (m->from == 0 || g->applied < m->from || group_is_excluded(g)) {
    return;
  }
  m->own = (struct mark_report){.index = g->applied, .digest = g->digest};
  if (m->hashed_ns == 0 || now >= m->hashed_ns + every_ns(g) / NOTES_PER_MARK) {
    m->hashed_ns = now;
    snapshot_hash(g);
  }
}

void marks_hashed(struct node_group *g, uint64_t index, uint64_t hash)
{
  if (g->marks.own.index == index) {
    g->marks.own.hash = hash;
    g->marks.hashed_ns = node_now(g->groups->node);
    marks_announce(g);
  }
}

/* ---- at the leader ---- */

static bool is_old(const struct node_group *g, uint64_t id)
{
  const struct mark_peer *p = map_get(&g->marks.peers, id);
  return p != NULL && p->plain > PLAIN_MAX + every_ns(g) / g->config.heartbeat_ns;
}

bool marks_have_old_member(const struct node_group *g)
{
  return g->marks.old_member || is_old(g, raft_leader(g->raft));
}

/* Returns whether there is a member to compare with. */
static bool survey_peers(struct node_group *g)
{
  bool any = false;
  g->marks.old_member = false;
  for (size_t i = 0; i < raft_peer_count(g->raft); i++) {
    struct raft_peer_status status;
    raft_peer(g->raft, i, &status);
    const struct mark_peer *p = need_peer(g, status.id);
    bool old = is_old(g, status.id);
    g->marks.old_member |= old;
    any |= status.recent && p->has_marks && !p->excluded && !old;
  }
  return any;
}

static void begin_term(struct node_group *g, uint64_t now)
{
  struct marks *m = &g->marks;
  struct raft_status status;
  raft_status(g->raft, &status);
  m->term = status.term;
  m->from = status.last_index + 1;
  m->placed = 0;
  m->placed_ns = m->hashed_ns != 0 ? m->hashed_ns : now;
  m->urgent = m->own.index == 0 || m->own.index > m->verdict.index || m->verdict.kind != VERDICT_EQUAL;
  marks_announce(g);
}

static bool is_urgent(const struct marks *m)
{
  return m->urgent || (m->incomplete && m->retries < RETRIES_MAX);
}

static uint64_t wait_ns(const struct node_group *g)
{
  uint64_t pause = pause_ns(g);
  uint64_t quiet = pause < QUIET_MAX_S * NODE_S_NS / QUIET_PAUSES ? pause * QUIET_PAUSES : QUIET_MAX_S * NODE_S_NS;
  bool paid = g->marks.wanted || g->applied - g->marks.reached >= g->state_bytes / BYTES_PER_ENTRY;
  uint64_t jitter = g->marks.incomplete ? g->marks.random % (every_ns(g) + pause / URGENT_SHARE) : 0;
  return every_ns(g) + jitter + (is_urgent(&g->marks) ? pause / URGENT_SHARE : paid ? pause : pause + quiet);
}

static bool is_due(const struct node_group *g, uint64_t now)
{
  const struct marks *m = &g->marks;
  bool needed = m->command > m->placed || (m->command > 0 && (m->wanted || is_urgent(m)));
  uint64_t last = m->placed_ns > m->hashed_ns ? m->placed_ns : m->hashed_ns;
  return needed && g->applied >= m->placed && !g->groups->making && !group_is_excluded(g) && now >= last + wait_ns(g);
}

static void place(struct node_group *g, uint64_t now)
{
  struct marks *m = &g->marks;
  struct raft_status status;
  struct buf *text = &g->groups->batch_bytes;
  buf_clear(text);
  wire_encode_command(text, &(struct wire_command){.kind = WIRE_PROPOSAL, .sequence = g->commit, .command = SLICE(MARK_COMMAND)});
  struct wal_entry bytes = {.type = RAFT_COMMAND, .bytes = buf_slice(text)};
  struct raft_entry entry = {.type = RAFT_COMMAND, .size = (uint32_t)bytes.bytes.len};
  struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .propose = {.entries = &entry, .count = 1}};
  raft_status(g->raft, &status);
  m->from = status.last_index + 1;
  marks_announce(g);
  if (group_step(g, &event, &(struct group_payload){.entries = &bytes, .count = 1}) == 0) {
    m->placed = m->from;
    m->placed_ns = now;
    m->random = node_random(g->groups->node);
    m->retries = m->incomplete ? m->retries + 1 : 0;
    m->settled = m->wanted = m->urgent = m->incomplete = false;
  }
}

void marks_turn(struct node_group *g, uint64_t now)
{
  struct marks *m = &g->marks;
  m->look_ns = now + g->config.heartbeat_ns / 2;
  if (!group_is_leader(g)) {
    return;
  }
  if (m->term != raft_term(g->raft)) {
    begin_term(g, now);
  }
  if (m->placed > 0 && (!m->settled || m->verdict.kind != VERDICT_EQUAL)) {
    bool hashes = g->applied < m->placed || g->groups->making;
    verdict_reach(g, hashes || now < m->placed_ns + every_ns(g) / 2 + pause_ns(g) / PATIENCE_SHARE);
  }
  if (survey_peers(g) && is_due(g, now)) {
    place(g, now);
  }
}

/* ---- notes ---- */

void marks_write_note(struct node_group *g, const struct raft_message *message, struct buf *line)
{
  const struct marks *m = &g->marks;
  struct mark_peer *p = need_peer(g, message->to);
  if (m->look_ns < p->note_due_ns) { /* near enough to the time, and cheaper than the clock */
    return;
  }
  p->note_due_ns = m->look_ns + every_ns(g) / NOTES_PER_MARK;
  if (message->type == RAFT_APPEND) {
    wire_write_field(line, ",\"mark\":{\"from\":", m->from);
    json_add_bool(line, "old", m->old_member);
    verdict_write(g, line);
    buf_append_char(line, '}');
    return;
  }
  const uint64_t fields[REPORT_FIELDS] = {m->own.index, m->own.digest, m->own.hash, g->applied, g->digest, group_is_excluded(g)};
  for (size_t i = 0; i < REPORT_FIELDS; i++) {
    wire_write_field(line, i == 0 ? ",\"mark\":[" : ",", fields[i]);
  }
  buf_append_char(line, ']');
}

static bool digest_differs(const struct node_group *g, uint64_t index, uint64_t digest)
{
  const struct marks *m = &g->marks;
  return index > m->restored && index <= g->applied && g->applied - index < MARK_DIGESTS && m->digests[index % MARK_DIGESTS] != digest;
}

static void read_report(struct node_group *g, struct mark_peer *p, struct slice note)
{
  struct marks *m = &g->marks;
  uint64_t fields[REPORT_FIELDS];
  struct json_iter it;
  struct slice value;
  json_iter_init(&it, note);
  for (size_t i = 0; i < REPORT_FIELDS; i++) {
    if (!json_iter_element(&it, &value) || !wire_read_number(value, &fields[i])) {
      return;
    }
  }
  bool changed = p->excluded != (fields[REPORT_EXCLUDED] != 0);
  p->report = (struct mark_report){fields[REPORT_INDEX], fields[REPORT_DIGEST], fields[REPORT_HASH]};
  p->excluded = fields[REPORT_EXCLUDED] != 0;
  m->wanted |= changed;
  m->settled = false;
  if (p->excluded || fields[REPORT_APPLIED] < m->placed) {
    return;
  }
  bool judged = m->verdict.index >= m->placed && m->verdict.kind == VERDICT_EQUAL;
  m->urgent |= p->report.index == 0 || (judged && digest_differs(g, fields[REPORT_APPLIED], fields[REPORT_APPLIED_DIGEST]));
  m->wanted |= p->report.index < m->placed;
}

void marks_read_note(struct node_group *g, const struct raft_message *message, struct slice note)
{
  struct marks *m = &g->marks;
  struct mark_peer *p = need_peer(g, message->from);
  if (note.len == 0) {
    p->plain += p->plain_ns != m->look_ns;
    p->plain_ns = m->look_ns;
    return;
  }
  p->plain = 0;
  p->has_marks = true;
  if (message->term != raft_term(g->raft)) {
    return;
  }
  if (message->type == RAFT_APPEND_RESPONSE && note.ptr[0] == '[') {
    read_report(g, p, note);
  } else if (message->type == RAFT_APPEND && note.ptr[0] == '{') {
    struct slice from, old;
    json_find(note, {SLICE("from"), &from}, {SLICE("old"), &old});
    if (from.len > 0 && wire_read_number(from, &m->from)) {
      m->old_member = slice_equal(old, SLICE("true"));
      verdict_read(g, note);
    }
  }
}
