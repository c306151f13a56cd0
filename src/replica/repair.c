/* Replaces a state that differs from the majority's by a snapshot of a member of that majority.
 *
 * The log, the term and the vote are not in doubt, and are kept: the member goes on voting and acknowledging. So no repair can lose an
 * entry, however many members and groups are repaired at once. The core takes the fetched snapshot for one of its own.
 *
 * Until then the member is excluded: nothing of its state reaches anyone, neither by reads, results nor snapshots. It may still be
 * elected, since it may be the only one with the newest entries; it then hands over. A separate log group records the exclusion, so that
 * a restart does not end it.
 *
 *   raft_fetch    {group, mark, least, index, offset}: send the snapshot `index` from `offset` on, or begin one of entry `least` or later
 *   raft_fetched  {group, index, size, offset, chunk}; index 0: the snapshot is being taken */
#include "base/huge_pages.h"
#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"

#define RECORD_NAME "/excluded" /* its entries: "MARK GROUP"; mark 0 = repaired */

enum {
  CHUNK_BYTES = 256 << 10,
  SILENT_TIMEOUTS = 3, /* election timeouts without an answer, until another member is asked */
};

/* ---- the record ---- */

static void record(struct node_group *g, uint64_t mark)
{
  struct groups *gs = g->groups;
  buf_clear(&gs->scratch);
  buf_printf(&gs->scratch, "%llu %s", (unsigned long long)mark, g->name.data);
  unsigned number = wal_group(gs->wal, SLICE(RECORD_NAME));
  if (number != 0) {
    storage_append_entry(gs, number, RAFT_COMMAND, buf_slice(&gs->scratch));
  }
  group_schedule(g);
}

uint64_t repair_recorded_mark(const struct wal *w, struct slice group)
{
  unsigned number = storage_find_group(w, SLICE(RECORD_NAME));
  uint64_t last = 0;
  struct wal_entry e;
  for (uint64_t i = 1; number != 0 && wal_entry(w, number, i, &e); i++) {
    uint64_t mark;
    const char *end = e.bytes.ptr + e.bytes.len;
    const char *blank = wire_read_digits(e.bytes.ptr, end, &mark);
    if (blank < end && slice_equal(slice_of(blank + 1, (size_t)(end - blank - 1)), group)) {
      last = mark;
    }
  }
  return last;
}

/* ---- exclusion ---- */

void repair_describe(const struct node_group *g, struct buf *out)
{
  const struct node *n = g->groups->node;
  struct slice id = node_id(n);
  buf_printf(out, "raft %s: the state of %.*s differs from the majority's at entry %llu", g->name.data, (int)id.len, id.ptr,
             (unsigned long long)g->repair.mark);
  if (g->repair.phase == REPAIR_FETCHING) {
    buf_append_str(out, ": it serves no client until it has the state of another member");
    return;
  }
  buf_printf(out,
             " again, after a repair: it serves no client until it restarts or the script changes. In %s, apply, snapshot or restore "
             "probably depends on the order of pairs or on a variable outside the state: `vortex-lua test` names the command",
             n->behavior.name != NULL ? n->behavior.name(n->behavior.self) : "the script");
}

static void exclude(struct node_group *g, uint64_t mark)
{
  struct repair *r = &g->repair;
  struct buf text = {0};
  g->groups->excluded_count += !group_is_excluded(g);
  r->phase = r->done ? REPAIR_GIVEN_UP : REPAIR_FETCHING;
  r->mark = mark;
  r->paused = !r->done;
  r->heard_ns = node_now(g->groups->node);
  g->marks.own = (struct mark_report){0};
  g->marks.confirmed = 0;
  marks_announce(g);
  repair_describe(g, &text);
  node_log_text(g->groups->node, LOG_ERROR, buf_slice(&text));
  buf_free(&text);
  proposals_fail(g, ERROR_UNAVAILABLE);
  reads_fail(g, ERROR_UNAVAILABLE);
}

void repair_begin(struct node_group *g, uint64_t mark)
{
  record(g, mark);
  exclude(g, mark);
}

void repair_recover(struct node_group *g)
{
  uint64_t mark = repair_recorded_mark(g->groups->wal, buf_slice(&g->name));
  if (mark != 0) {
    exclude(g, mark);
  }
}

void repair_allow(struct node_group *g)
{
  g->repair.done = false;
  if (g->repair.phase == REPAIR_GIVEN_UP) {
    g->repair.phase = REPAIR_FETCHING;
  }
}

/* The record follows that of the snapshot in the log, so it is never durable without it. */
static void readmit(struct node_group *g, const char *why)
{
  g->groups->excluded_count--;
  buf_free(&g->repair.data);
  g->repair = (struct repair){.done = true};
  record(g, 0);
  marks_announce(g);
  node_log(g->groups->node, LOG_WARN, "raft %s: this member serves clients again: %s", g->name.data, why);
}

void repair_end(struct node_group *g)
{
  readmit(g, "its state has been replaced");
}

static bool differs_in_any_group(const struct groups *gs, uint64_t id)
{
  bool differs = false;
  for (size_t i = 0; i < gs->count; i++) {
    const struct verdict *v = &gs->list[i]->marks.verdict;
    differs |= v->kind == VERDICT_STATE && !v->split && raft_configuration_find(&v->members, id) != NULL;
  }
  return differs;
}

/* Sound groups are handed over, too, since a leader's tasks may need all groups. But only to a member that will keep them. */
static void hand_over(struct node_group *g, uint64_t now)
{
  struct raft_peer_status best = {0};
  for (size_t i = 0; i < raft_peer_count(g->raft); i++) {
    struct raft_peer_status p;
    raft_peer(g->raft, i, &p);
    const struct mark_peer *known = map_get(&g->marks.peers, p.id);
    bool fits = (known == NULL || !known->excluded) && (group_is_excluded(g) || !differs_in_any_group(g->groups, p.id));
    if ((p.suffrage & RAFT_VOTER) && p.recent && !p.lost && p.match > best.match && fits) {
      best = p;
    }
  }
  if (best.id != 0) {
    g->repair.transfer_ns = now + 2 * g->config.election_timeout_ns;
    group_step(g, &(struct raft_event){.type = RAFT_EVENT_TRANSFER, .to = best.id}, NULL);
  }
}

/* ---- fetching ---- */

static uint64_t donor(struct node_group *g)
{
  const struct raft_configuration *c = raft_configuration(g->raft);
  if (c->count == 0) {
    return 0;
  }
  g->repair.donor += c->members[g->repair.donor % c->count].id == g->groups->self;
  return c->members[g->repair.donor % c->count].id;
}

/* The first entry whose snapshot can be used: the state does not go back, and the log takes only newer snapshots. */
static uint64_t least_index(const struct node_group *g)
{
  struct raft_status status;
  raft_status(g->raft, &status);
  uint64_t least = g->applied > g->repair.mark ? g->applied : g->repair.mark;
  return least > status.snapshot_index ? least : status.snapshot_index + 1;
}

static void discard(struct repair *r)
{
  r->index = 0;
  buf_clear(&r->data);
}

static void ask(struct node_group *g, uint64_t now)
{
  struct repair *r = &g->repair;
  struct buf *line = group_line(g, donor(g), "raft_fetch");
  r->ask_ns = now + g->config.heartbeat_ns;
  if (line != NULL) {
    json_add_integer(line, "mark", r->mark);
    json_add_integer(line, "least", least_index(g));
    json_add_integer(line, "index", r->index);
    json_add_integer(line, "offset", r->data.len);
    node_line_send(g->groups->node);
  }
}

static void fetch(struct node_group *g, uint64_t now)
{
  struct repair *r = &g->repair;
  struct raft_status status;
  raft_status(g->raft, &status);
  if (r->index < least_index(g)) {
    discard(r);
  }
  if (r->index != 0 && r->data.len == r->size) {
    if (r->index <= g->commit && r->index <= status.durable_index && g->snapshot == SNAPSHOT_NONE) {
      snapshot_adopt(g, r->index, &r->data);
      discard(r);
    }
    return;
  }
  if (now > r->heard_ns + SILENT_TIMEOUTS * g->config.election_timeout_ns) {
    discard(r);
    r->donor++;
    r->heard_ns = now;
    r->paused = false; /* without a donor the log would grow for ever */
  }
  if (now >= r->ask_ns) {
    if (status.last_index == status.snapshot_index) {
      proposals_renew_session(g); /* an idle group needs an entry for the newer snapshot */
    }
    ask(g, now);
  }
}

void repair_turn(struct node_group *g, uint64_t now)
{
  if (group_is_excluded(g) && group_is_leader(g) && raft_committed_configuration(g->raft)->count == 1 && group_is_member(g)) {
    readmit(g, "no other member is left");
  } else if (group_is_leader(g) && now >= g->repair.transfer_ns) {
    hand_over(g, now);
  }
  if (g->repair.phase == REPAIR_FETCHING && g->snapshot != SNAPSHOT_FETCHED) {
    fetch(g, now);
  }
}

static bool number(struct slice value, uint64_t *out)
{
  return value.len > 0 && wire_read_number(value, out);
}

const char *repair_on_fetched(struct node_group *g, uint64_t from, struct slice body)
{
  struct repair *r = &g->repair;
  struct buf *bytes = &g->groups->scratch;
  struct slice f[4];
  uint64_t index, size, offset;
  json_find(body, {SLICE("index"), &f[0]}, {SLICE("size"), &f[1]}, {SLICE("offset"), &f[2]}, {SLICE("chunk"), &f[3]});
  if (!number(f[0], &index) || !number(f[1], &size) || !number(f[2], &offset) || !wire_read_chunk(f[3], bytes)) {
    return "index, size, offset or chunk is missing";
  }
  if (size > g->config.snapshot_max_bytes || offset > size || bytes->len > size - offset) {
    return "the chunk ends beyond size, or size beyond its limit";
  }
  if (r->phase != REPAIR_FETCHING || from != donor(g) || g->snapshot == SNAPSHOT_FETCHED) {
    return NULL;
  }
  r->heard_ns = node_now(g->groups->node);
  r->paused = true;
  if (index != r->index && offset == 0 && index >= least_index(g)) {
    discard(r);
    r->index = index;
    r->size = size;
    huge_pages_reserve(&r->data, (size_t)size);
  }
  if (index == r->index && size == r->size && offset == r->data.len && bytes->len > 0) {
    buf_append_slice(&r->data, buf_slice(bytes));
    r->ask_ns = 0;
  }
  return NULL;
}

/* ---- at the donor ---- */

/* If the majority has fallen apart since the mark, no state is better than the leader's. */
static bool may_give(const struct node_group *g, uint64_t mark)
{
  const struct verdict *v = &g->marks.verdict;
  bool split = v->kind == VERDICT_STATE && v->split && v->index > mark;
  return !group_is_excluded(g) && (g->marks.confirmed >= mark || (split && group_is_leader(g)));
}

const char *repair_on_fetch(struct node_group *g, uint64_t from, struct slice body)
{
  struct slice f[4];
  uint64_t mark, least, index, offset;
  json_find(body, {SLICE("mark"), &f[0]}, {SLICE("least"), &f[1]}, {SLICE("index"), &f[2]}, {SLICE("offset"), &f[3]});
  if (!number(f[0], &mark) || !number(f[1], &least) || !number(f[2], &index) || !number(f[3], &offset) || least == 0) {
    return "mark, least, index or offset is missing";
  }
  struct wal_group_state log;
  wal_state(g->groups->wal, g->number, &log);
  bool has = log.snapshot_index >= least;
  bool can_take = g->grow_more == 1; /* a snapshot that has failed is not tried at each request */
  struct buf *line = may_give(g, mark) && (has || can_take) ? group_line(g, from, "raft_fetched") : NULL;
  if (line == NULL) {
    return NULL;
  }
  struct slice data = has ? log.snapshot_data : SLICE("");
  offset = index == log.snapshot_index && offset < data.len ? offset : 0;
  size_t left = data.len - (size_t)offset;
  json_add_integer(line, "index", has ? log.snapshot_index : 0);
  json_add_integer(line, "size", data.len);
  json_add_integer(line, "offset", offset);
  json_add_key(line, "chunk");
  wire_write_chunk(line, slice_of(data.ptr + offset, left < CHUNK_BYTES ? left : CHUNK_BYTES));
  node_line_send(g->groups->node);
  if (has) {
    g->snapshot_sent_ns = node_now(g->groups->node);
  } else if (g->applied >= least && g->snapshot == SNAPSHOT_NONE) {
    node_group_snapshot(g);
  }
  return NULL;
}
