/* Proposals at the leader. Everything that is ready in a turn, own and forwarded, becomes one append.
 *
 * An attempt names the term in which the receiver is expected to lead, and is appended in no other term. Within it, the leader accepts
 * each attempt once, and appends no proposal twice. The network may repeat an attempt after that term. Refusing the copy then says
 * nothing about the original, so the refusal states whether the original may have been appended, as far as this node remembers. */
#include <stdlib.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/canonical.h"
#include "json/write.h"

enum {
  BATCH_ENTRIES = 1024,
  BATCH_BYTES = 1 << 20,
  RESULTS_BYTES = 1 << 20, /* of one message, unless a single one is larger */
};

/* Origin of a batch entry. */
struct proposed {
  struct proposal *own; /* NULL: forwarded by another node */
  struct forwarded_proposal *forwarded;
};

/* ---- answers to other nodes ---- */

/* What a refusal states about an attempt. */
enum attempt_outcome {
  ATTEMPT_NOT_APPENDED,   /* it was not appended here and never will be */
  ATTEMPT_MAYBE_APPENDED, /* it may have been appended */
};

static void send_refused(struct node_group *g, uint64_t to, const struct wire_command *c, uint64_t attempt, int error,
                         enum attempt_outcome outcome)
{
  struct buf *line = group_line(g, to, "raft_refused");
  if (line == NULL) {
    return;
  }
  wire_write_field(line, ",\"session\":", c->kind == WIRE_OPEN ? 0 : c->session);
  wire_write_field(line, ",\"sequence\":", c->kind == WIRE_OPEN ? 0 : c->sequence);
  wire_write_field(line, ",\"attempt\":", attempt);
  if (outcome == ATTEMPT_MAYBE_APPENDED) {
    buf_append_str(line, ",\"unsure\":true");
  }
  buf_append_str(line, ",\"code\":");
  const char *name = error_name(error);
  json_write_string_lossy(line, slice_of(name, strlen(name)));
  group_append_leader(g, line);
  node_line_send(g->groups->node);
}

static struct buf *begin_result(struct node_group *g, uint64_t to, uint64_t session, uint64_t sequence)
{
  struct buf *line = group_line(g, to, "raft_result");
  if (line != NULL) {
    wire_write_field(line, ",\"session\":", session);
    wire_write_field(line, ",\"sequence\":", sequence);
  }
  return line;
}

/* Sends the collected results of a session in one message. */
static void send_results(struct node_group *g, struct origin *o)
{
  struct buf *line = o->results.len == 0 ? NULL : group_line(g, o->from, "raft_result");
  if (line != NULL) {
    wire_write_field(line, ",\"session\":", o->session);
    buf_append_slice(line, buf_slice(&o->results));
    buf_append_str(line, o->several ? "]" : "");
    node_line_send(g->groups->node);
  }
  buf_clear(&o->results);
  o->several = false;
}

void leader_results(struct node_group *g)
{
  for (size_t i = 0; i < g->origins.cap; i++) {
    if (g->origins.slots[i].value != NULL) {
      send_results(g, g->origins.slots[i].value);
    }
  }
}

/* Adds a result to the next message for its origin. */
static void add_result(struct node_group *g, struct origin *o, uint64_t sequence, long long code, struct slice value)
{
  struct buf *out = &o->results;
  if (group_is_excluded(g)) {
    return; /* the origin gets the result from its own replica, or from the next leader */
  }
  if (out->len > 0 && out->len + value.len > RESULTS_BYTES) {
    send_results(g, o);
  }
  bool first = out->len == 0;
  wire_write_field(out, first ? ",\"sequence\":" : o->several ? ",[" : ",\"more\":[[", sequence);
  wire_write_field(out, first ? ",\"code\":" : ",", (uint64_t)code);
  if (code != 0) {
    buf_append_str(out, first ? ",\"text\":" : ",");
    json_write_string_lossy(out, value);
  } else if (value.len > 0) {
    buf_append_str(out, first ? ",\"value\":" : ",");
    buf_append_slice(out, value);
  }
  buf_append_str(out, first ? "" : "]");
  o->several = !first;
}

/* ---- what is remembered of origins ---- */

static void free_origin(struct origin *o)
{
  if (o != NULL) {
    buf_free(&o->results);
    free(o);
  }
}

static void forget_origins(struct node_group *g)
{
  for (size_t i = 0; i < g->origins.cap; i++) {
    free_origin(g->origins.slots[i].value);
  }
  map_free(&g->origins);
  map_init(&g->origins);
}

/* Forgets the attempts of earlier terms when a new leadership begins. */
static void begin_term(struct node_group *g)
{
  uint64_t term = raft_term(g->raft);
  if (g->origins_term != term) {
    g->origins_term = term;
    forget_origins(g);
  }
}

/* Outcome of an attempt for a term in which this node does not lead, or no longer leads. A node leads at most once per term, so the
 * attempt will not be appended later. The node remembers the attempts of the last term that it led. It knows nothing about earlier terms
 * or earlier processes. */
static enum attempt_outcome outcome_of_attempt(const struct node_group *g, uint64_t from, uint64_t attempt, uint64_t term,
                                               const struct wire_command *c)
{
  if (term == 0 || c->kind == WIRE_OPEN) { /* guesses are never appended, and the outcome of an opening does not matter */
    return ATTEMPT_NOT_APPENDED;
  }
  if (term != g->origins_term) {
    return ATTEMPT_MAYBE_APPENDED;
  }
  for (size_t i = 0; i < g->origins.cap; i++) {
    const struct origin *o = g->origins.slots[i].value;
    if (o != NULL && o->from == from) {
      bool has =
          o->session > c->session || (o->session == c->session && dedup_window_has(&o->attempts, (int64_t)c->session, (int64_t)attempt));
      return has ? ATTEMPT_MAYBE_APPENDED : ATTEMPT_NOT_APPENDED;
    }
  }
  return ATTEMPT_NOT_APPENDED;
}

/* Finds or creates the origin of a session, and drops the node's older one. NULL: this session is the older one. */
static struct origin *need_origin(struct node_group *g, uint64_t from, uint64_t session)
{
  struct origin *o = map_get(&g->origins, session);
  if (o != NULL) {
    return o->from == from ? o : NULL;
  }
  for (size_t i = 0; i < g->origins.cap; i++) {
    struct origin *other = g->origins.slots[i].value;
    if (other == NULL || other->from != from) {
      continue;
    }
    if (other->session > session) {
      return NULL;
    }
    map_remove(&g->origins, other->session);
    free_origin(other);
    break;
  }
  o = memory_zeroed(1, sizeof *o);
  o->from = from;
  o->session = session;
  map_put(&g->origins, session, o);
  return o;
}

static uint64_t bit(uint64_t sequence)
{
  return UINT64_C(1) << sequence % 64;
}

static uint64_t *word(struct origin *o, uint64_t sequence)
{
  return &o->pending[sequence % NODE_PROPOSALS_IN_FLIGHT / 64];
}

/* The origin no longer waits for sequences below the mark. */
static void move_mark(struct origin *o, uint64_t below)
{
  if (below <= o->below) {
    return;
  }
  if (below - o->below >= NODE_PROPOSALS_IN_FLIGHT) {
    memset(o->pending, 0, sizeof o->pending);
  } else {
    for (uint64_t s = o->below; s < below; s++) {
      *word(o, s) &= ~bit(s);
    }
  }
  o->below = below;
}

/* ---- forwarded proposals ---- */

/* Records whether a proposal is appended but not applied. */
static void set_pending(struct node_group *g, const struct wire_command *c, bool pending)
{
  struct origin *o = c->kind == WIRE_OPEN ? NULL : map_get(&g->origins, c->session);
  if (o == NULL || c->sequence < o->below) {
    return;
  }
  if (pending) {
    *word(o, c->sequence) |= bit(c->sequence);
  } else {
    *word(o, c->sequence) &= ~bit(c->sequence);
  }
}

static bool keep_forwarded(struct node_group *g, uint64_t from, uint64_t attempt, const struct wire_command *c)
{
  struct groups *gs = g->groups;
  struct slice text = c->kind == WIRE_OPEN ? c->node : c->command;
  buf_clear(&gs->scratch);
  if (c->kind == WIRE_OPEN) {
    buf_append_slice(&gs->scratch, text);
  } else {
    json_canonical(text, &gs->scratch);
  }
  if (gs->scratch.len > NODE_PROPOSAL_MAX_BYTES || (c->kind == WIRE_PROPOSAL && !wire_fits(buf_slice(&gs->scratch)))) {
    return false;
  }
  struct forwarded_proposal *forwarded = memory_must(malloc(sizeof *forwarded + gs->scratch.len));
  *forwarded = (struct forwarded_proposal){.from = from, .attempt = attempt, .command = *c};
  memcpy(forwarded->bytes, gs->scratch.data, gs->scratch.len);
  *(c->kind == WIRE_OPEN ? &forwarded->command.node : &forwarded->command.command) = slice_of(forwarded->bytes, gs->scratch.len);
  list_add(&g->forwarded, &forwarded->link);
  set_pending(g, c, true);
  group_schedule(g);
  return true;
}

/* Whether an attempt need not be appended: it is a duplicate, in the log already, or has a result. */
static bool is_settled(struct node_group *g, uint64_t from, uint64_t attempt, const struct wire_command *c)
{
  struct origin *o = need_origin(g, from, c->session);
  long long code;
  struct slice value;
  if (o == NULL || c->sequence < o->below || !dedup_window_add(&o->attempts, (int64_t)c->session, (int64_t)attempt)) {
    return true;
  }
  move_mark(o, c->below);
  if (*word(o, c->sequence) & bit(c->sequence)) {
    return true; /* its result will come */
  }
  if (sessions_look(g->sessions, c->session, c->sequence, 0, &code, &value) == SESSION_REPEAT) {
    add_result(g, o, c->sequence, code, value);
    send_results(g, o);
    return true;
  }
  return false;
}

void leader_receive_proposal(struct node_group *g, uint64_t from, uint64_t attempt, uint64_t term, const struct wire_command *c)
{
  if (!group_is_leader(g) || term != raft_term(g->raft)) {
    send_refused(g, from, c, attempt, ERROR_NOT_LEADER, outcome_of_attempt(g, from, attempt, term, c));
    return;
  }
  begin_term(g);
  if (c->kind == WIRE_PROPOSAL && is_settled(g, from, attempt, c)) {
    return;
  }
  if (!keep_forwarded(g, from, attempt, c)) {
    send_refused(g, from, c, attempt, ERROR_TOO_LARGE, ATTEMPT_NOT_APPENDED);
  }
}

static struct forwarded_proposal *take_forwarded(struct node_group *g)
{
  struct forwarded_proposal *forwarded = list_first(struct forwarded_proposal, &g->forwarded, link);
  if (forwarded != NULL) {
    list_remove(&forwarded->link);
  }
  return forwarded;
}

static void refuse_forwarded(struct node_group *g, struct forwarded_proposal *forwarded, int error)
{
  set_pending(g, &forwarded->command, false);
  send_refused(g, forwarded->from, &forwarded->command, forwarded->attempt, error, ATTEMPT_NOT_APPENDED);
  free(forwarded);
}

void leader_refuse_all(struct node_group *g, int error)
{
  list_each (struct forwarded_proposal, forwarded, &g->forwarded, link) {
    list_remove(&forwarded->link);
    refuse_forwarded(g, forwarded, error);
  }
}

/* ---- batches ---- */

static bool next_proposed(struct node_group *g, struct proposed *out)
{
  out->own = proposals_take(g);
  out->forwarded = out->own != NULL ? NULL : take_forwarded(g);
  return out->own != NULL || out->forwarded != NULL;
}

static size_t collect(struct node_group *g)
{
  struct groups *gs = g->groups;
  size_t count = 0;
  struct proposed next;
  buf_clear(&gs->batch_bytes);
  while (count < BATCH_ENTRIES && gs->batch_bytes.len < BATCH_BYTES && next_proposed(g, &next)) {
    gs->batch = memory_grow(gs->batch, &gs->batch_cap, count + 1, sizeof *gs->batch);
    gs->batch_entries = memory_grow(gs->batch_entries, &gs->batch_entry_cap, count + 1, sizeof *gs->batch_entries);
    gs->batch_payloads = memory_grow(gs->batch_payloads, &gs->batch_payload_cap, count + 1, sizeof *gs->batch_payloads);
    gs->batch[count] = next;
    struct wire_command c;
    if (next.own != NULL) {
      proposal_command(g, next.own, &c);
    } else {
      c = next.forwarded->command;
    }
    size_t before = gs->batch_bytes.len;
    wire_encode_command(&gs->batch_bytes, &c);
    size_t size = gs->batch_bytes.len - before;
    gs->batch_entries[count] = (struct raft_entry){.type = RAFT_COMMAND, .size = (uint32_t)size};
    gs->batch_payloads[count] = (struct wal_entry){.type = RAFT_COMMAND, .bytes = {.len = size}};
    count++;
  }
  const char *at = gs->batch_bytes.data;
  for (size_t i = 0; i < count; i++) {
    gs->batch_payloads[i].bytes.ptr = at;
    at += gs->batch_payloads[i].bytes.len;
  }
  return count;
}

/* Reports the result of an append to the proposal's origin and releases it. */
static void tell(struct node_group *g, struct proposed *p, int error, uint64_t now)
{
  if (p->own != NULL && error == 0) {
    proposal_appended(p->own);
  } else if (p->own != NULL) {
    proposal_not_appended(p->own, error, now);
  } else if (error == 0) {
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each copy is taken once
    free(p->forwarded);
  } else if (p->forwarded != NULL) {
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each copy is taken once
    refuse_forwarded(g, p->forwarded, error);
  }
  *p = (struct proposed){0};
}

void leader_append_proposals(struct node_group *g)
{
  struct groups *gs = g->groups;
  uint64_t now = node_now(gs->node);
  int error = 0;
  size_t count;
  begin_term(g);
  while ((count = collect(g)) > 0) {
    struct group_payload payload = {.entries = gs->batch_payloads, .count = count};
    struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .propose = {.entries = gs->batch_entries, .count = count}};
    if (error == 0) {
      error = group_step(g, &event, &payload);
    }
    for (size_t i = 0; i < count; i++) {
      tell(g, &gs->batch[i], error, now);
    }
  }
}

/* ---- what is applied ---- */

void leader_applied(struct node_group *g, const struct wire_command *c, bool skipped, long long code, struct slice value)
{
  struct origin *o = group_is_leader(g) && g->origins_term == raft_term(g->raft) ? map_get(&g->origins, c->session) : NULL;
  if (o == NULL || c->sequence < o->below || (*word(o, c->sequence) & bit(c->sequence)) == 0) {
    return;
  }
  *word(o, c->sequence) &= ~bit(c->sequence);
  if (!skipped) {
    add_result(g, o, c->sequence, code, value);
    return;
  }
  struct buf *line = begin_result(g, o->from, c->session, c->sequence);
  if (line != NULL) {
    buf_append_str(line, ",\"skipped\":true");
    node_line_send(g->groups->node);
  }
}

void leader_opened(struct node_group *g, const struct wire_command *c, uint64_t session)
{
  struct buf *line = group_is_leader(g) ? begin_result(g, node_group_member_id(c->node), session, 0) : NULL;
  if (line != NULL) {
    wire_write_field(line, ",\"nonce\":", c->nonce);
    node_line_send(g->groups->node);
  }
}

void leader_free(struct node_group *g)
{
  list_each (struct forwarded_proposal, forwarded, &g->forwarded, link) {
    free(forwarded);
  }
  forget_origins(g);
  map_free(&g->origins);
}
