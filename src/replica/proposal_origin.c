/* Proposals at the node that makes them: its session, attempts, results and refusals.
 *
 * A proposal waits until the session is open and the window has space. Then it gets a sequence number and is ready. Sent to a remote
 * leader, it is in flight; when refused, it pauses for a heartbeat interval and is resent. One that this node has appended as leader is
 * in no queue until the leader changes. It is answered with its result or at its deadline; with a definite error only if no attempt can
 * ever be applied. */
#include <stdlib.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/canonical.h"
#include "json/write.h"

#define LINE_BYTES (1u << 20) /* maximum length up to which proposals share a message */

/* ---- queues ---- */

static struct proposal *first(const struct proposals *q)
{
  return list_first(struct proposal, &q->items, link);
}

static void put_before(struct proposals *q, struct proposal *next, struct proposal *p)
{
  assert(p->queue == NULL);
  p->queue = q;
  list_add(next != NULL ? &next->link : &q->items, &p->link);
  q->count++;
}

static void put_last(struct proposals *q, struct proposal *p)
{
  put_before(q, NULL, p);
}

static void take_out(struct proposal *p)
{
  if (p->queue != NULL) {
    list_remove(&p->link);
    p->queue->count--;
    p->queue = NULL;
  }
}

/* Inserts into the ready queue by sequence; usually at its end. */
static void make_ready(struct node_group *g, struct proposal *p)
{
  take_out(p);
  struct proposal *next = NULL;
  struct proposal *prev = list_last(struct proposal, &g->ready.items, link);
  while (prev != NULL && prev->sequence > p->sequence) {
    next = prev;
    prev = list_prev(struct proposal, &g->ready.items, prev, link);
  }
  put_before(&g->ready, next, p);
}

/* ---- the window ---- */

static struct proposal **place(struct node_group *g, uint64_t sequence)
{
  return &g->session.ring[sequence % NODE_PROPOSALS_IN_FLIGHT];
}

static struct proposal *find(struct node_group *g, uint64_t session, uint64_t sequence)
{
  const struct group_session *s = &g->session;
  bool ours = s->id != 0 && session == s->id && sequence >= s->lowest && sequence < s->next;
  return ours ? *place(g, sequence) : NULL;
}

/* Removes a proposal from its queue and the window. */
static void leave_window(struct proposal *p)
{
  struct node_group *g = p->group;
  struct group_session *s = &g->session;
  take_out(p);
  if (p->sequence == 0) {
    return;
  }
  assert(*place(g, p->sequence) == p);
  *place(g, p->sequence) = NULL;
  while (s->lowest < s->next && *place(g, s->lowest) == NULL) {
    s->lowest++;
  }
  if (g->waiting.count > 0) {
    group_schedule(g);
  }
}

/* Whether a proposal without a result may have been applied, now or later. If so, it is answered with ERROR_TIMEOUT (code 0,
 * indefinite); only otherwise with a definite error. An entry can be applied if a leader has appended it, so the question is who may
 * have done that:
 *
 * - This node, as leader: then it counts as appended for good. A later truncation is never known to be final.
 * - A leader that was sent an attempt, until it refuses this attempt for certain. Each attempt has a number. Only the node it was sent
 * to may append it, and only in the term that it names. A refusal is certain if that node has not accepted the attempt and never will:
 * it led in that term and refused (full log, too many uncommitted bytes, leadership lost before the next batch), or the term is over and
 * it remembers that it accepted none. A refusal is "unsure" if the node had accepted the attempt and the network repeated it, or if it
 * does not remember, after leading again or restarting. The attempt then counts as unanswered.
 * - Nobody, if the attempt was never sent, or was sent on a guess (term 0), which is always refused.
 *
 * So the order of refusals, duplicates and refusals of later attempts do not matter: one attempt without a certain refusal is enough for
 * ERROR_TIMEOUT. When the session has ended, proposals that may have been appended may also have been applied before, and get
 * ERROR_TIMEOUT at once. The others continue in a new session. A restarted node answers nothing: its callers are gone, and its new
 * session ends the old one. */
static bool may_be_applied(const struct proposal *p)
{
  return p->appended || p->maybe_appended || p->open_attempts > 0;
}

/* The answer for a proposal without a result. Definite errors are reported to the observer, which checks them. */
static int final_error(const struct proposal *p, int otherwise)
{
  if (may_be_applied(p)) {
    return ERROR_TIMEOUT;
  }
  const struct node_group *g = p->group;
  const struct node_observer *observer = g->groups->node->config.observer;
  if (observer != NULL && p->sequence != 0) {
    observer->denied(observer->self, buf_slice(&g->name), g->groups->self, g->session.id, p->sequence);
  }
  return p->refusal == 0 || p->refusal == ERROR_NOT_LEADER ? otherwise : p->refusal;
}

static void proposal_forget(void *subject)
{
  struct proposal *p = subject;
  p->group->proposal_count--;
  p->group->proposal_bytes -= p->len;
  leave_window(p);
  free(p);
}

/* p NULL: the proposal was refused at once. */
static void report_end(const struct node *n, const struct proposal *p, int status)
{
  if (n->env.proposal_ended != NULL) {
    n->env.proposal_ended(n->env.self, status, p != NULL ? node_now(n) - p->began_ns : 0);
  }
}

static void finish(struct proposal *p, int status, long long code, const struct slice *value)
{
  report_end(p->group->groups->node, p, status);
  groups_answer(p->group->groups, p->op, status, code, value);
  proposal_forget(p);
}

static void proposal_due(struct node *n, struct op *op)
{
  struct proposal *p = op->subject;
  const struct node_group *g = p->group;
  int status = final_error(p, g->raft == NULL ? ERROR_UNAVAILABLE : ERROR_NO_QUORUM);
  report_end(n, p, status);
  proposal_forget(p);
  op_answer(n, op, status, NULL);
}

/* ---- what the service calls ---- */

uint64_t node_group_propose(struct node_group *g, struct slice command, uint64_t timeout_ns, void *tag)
{
  return node_group_propose_versioned(g, 0, command, timeout_ns, tag);
}

uint64_t node_group_propose_versioned(struct node_group *g, uint64_t version, struct slice command, uint64_t timeout_ns, void *tag)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  struct op *op = op_new(n, proposal_due, tag);
  uint64_t token = op->token;
  buf_clear(&gs->scratch);
  json_canonical(command, &gs->scratch);
  int error = 0;
  if (gs->stopped || n->state > NODE_RUNNING) {
    error = ERROR_STOPPED;
  } else if (gs->scratch.len > NODE_PROPOSAL_MAX_BYTES || !wire_fits(buf_slice(&gs->scratch))) {
    error = ERROR_TOO_LARGE;
  } else if (g->proposal_count >= NODE_PROPOSALS_MAX || g->proposal_bytes >= NODE_PROPOSALS_MAX_BYTES) {
    error = ERROR_BUSY;
  }
  if (error != 0) {
    size_t len = gs->scratch.len;
    buf_clear(&gs->scratch);
    buf_printf(&gs->scratch, "the command has %zu bytes, and is larger than its limit of %u", len, NODE_PROPOSAL_MAX_BYTES);
    struct slice text = buf_slice(&gs->scratch);
    report_end(n, NULL, error);
    groups_answer(gs, op, error, 0, error == ERROR_TOO_LARGE && len > NODE_PROPOSAL_MAX_BYTES ? &text : NULL);
    return token;
  }
  if (group_is_excluded(g)) {
    report_end(n, NULL, ERROR_UNAVAILABLE);
    group_refuse_excluded(g, op);
    return token;
  }
  struct proposal *p = memory_must(malloc(sizeof *p + gs->scratch.len));
  *p = (struct proposal){.group = g, .op = op, .version = version, .len = gs->scratch.len};
  memcpy(p->command, gs->scratch.data, gs->scratch.len);
  p->began_ns = n->env.proposal_ended != NULL ? node_now(n) : 0;
  op->subject = p;
  op->forget = proposal_forget;
  g->proposal_count++;
  g->proposal_bytes += p->len;
  put_last(&g->waiting, p);
  op_arm_after(n, op, timeout_ns);
  group_schedule(g);
  return token;
}

/* ---- the session ---- */

static void open_session(struct node_group *g)
{
  struct node *n = g->groups->node;
  g->session.nonce = RANDOM_BITS(node_random(n));
  g->opening = memory_zeroed(1, sizeof *g->opening);
  g->opening->group = g;
  put_before(&g->ready, first(&g->ready), g->opening);
}

void proposals_opened(struct node_group *g, uint64_t session, uint64_t nonce)
{
  if (g->opening == NULL || nonce != g->session.nonce) {
    return;
  }
  take_out(g->opening);
  free(g->opening);
  g->opening = NULL;
  if (g->session.ring == NULL) {
    g->session.ring = memory_zeroed(NODE_PROPOSALS_IN_FLIGHT, sizeof(struct proposal *));
  }
  g->session.id = session;
  g->session.next = 1;
  g->session.lowest = 1;
  group_schedule(g);
}

/* The session has ended. Proposals that may have been appended are answered as indefinite: they were applied before, or will be skipped.
 * The others continue in a new session. */
static void lose_session(struct node_group *g)
{
  struct group_session *s = &g->session;
  struct proposal *front = first(&g->waiting);
  node_log(g->groups->node, LOG_INFO, "raft %.*s: session %llu of this node has ended", (int)g->name.len, g->name.data,
           (unsigned long long)s->id);
  s->id = 0;
  for (uint64_t sequence = s->lowest; sequence < s->next; sequence++) {
    struct proposal *p = *place(g, sequence);
    if (p == NULL) {
      continue;
    }
    *place(g, sequence) = NULL;
    p->sequence = 0;
    if (may_be_applied(p)) {
      finish(p, ERROR_TIMEOUT, 0, NULL);
    } else {
      take_out(p);
      put_before(&g->waiting, front, p);
    }
  }
  s->lowest = s->next = 1;
  group_schedule(g);
}

void proposals_renew_session(struct node_group *g)
{
  if (g->session.id != 0) {
    lose_session(g);
  }
  if (g->opening == NULL) {
    open_session(g);
  }
}

void proposals_check_session(struct node_group *g, uint64_t index)
{
  struct groups *gs = g->groups;
  uint64_t nonce;
  uint64_t session = sessions_of(g->sessions, node_id(gs->node), &nonce);
  if (session != 0) {
    proposals_opened(g, session, nonce);
  }
  if (g->session.id != 0 && index >= g->session.id && session != g->session.id) {
    lose_session(g);
  }
}

/* ---- what became of them ---- */

void proposals_result(struct node_group *g, uint64_t session, uint64_t sequence, long long code, struct slice value)
{
  struct proposal *p = find(g, session, sequence);
  if (p != NULL) {
    finish(p, 0, code, &value);
  }
}

void proposals_stale(struct node_group *g, uint64_t session, uint64_t sequence)
{
  if (find(g, session, sequence) != NULL) {
    lose_session(g);
  }
}

static void back_off(struct node_group *g, struct proposal *p, uint64_t now)
{
  take_out(p);
  p->at_ns = now + g->config.heartbeat_ns;
  put_last(&g->paused, p);
}

/* Whether a refusal is final: retrying soon would not help. */
static bool is_final(const struct proposal *p)
{
  return p->op != NULL && !may_be_applied(p) && (p->refusal == ERROR_TOO_LARGE || p->refusal == ERROR_DISK_FULL);
}

/* Without space the session cannot be opened, so the proposals that wait for it are refused, too. */
static void refuse_waiting(struct node_group *g, int error)
{
  list_each (struct proposal, p, &g->waiting.items, link) {
    p->refusal = error;
    finish(p, final_error(p, error), 0, NULL);
  }
}

static void refused(struct node_group *g, struct proposal *p, int error, uint64_t now)
{
  p->refusal = error;
  if (p == g->opening && error == ERROR_DISK_FULL) {
    refuse_waiting(g, error);
  }
  if (is_final(p)) {
    finish(p, final_error(p, error), 0, NULL);
  } else {
    back_off(g, p, now);
  }
}

void proposals_refused(struct node_group *g, uint64_t session, uint64_t sequence, uint64_t attempt, int error, bool unsure)
{
  struct proposal *p = sequence == 0 ? g->opening : find(g, session, sequence);
  if (p == NULL) {
    return;
  }
  for (unsigned i = 0; i < p->open_attempts && !unsure; i++) { /* a refusal may be a duplicate, too */
    if (p->attempts[i] == attempt) {
      p->attempts[i] = p->attempts[--p->open_attempts];
      break;
    }
  }
  if (p->queue == &g->in_flight && p->last_attempt == attempt) {
    if (error == ERROR_NOT_LEADER) {
      group_leader_fails(g, g->leader);
    }
    refused(g, p, error, node_now(g->groups->node));
    group_schedule(g);
  }
}

/* ---- on their way ---- */

/* After a change of the leader, resends all unanswered proposals with their old sequences. */
static void resend_all(struct node_group *g)
{
  if (g->opening != NULL) {
    take_out(g->opening);
    put_before(&g->ready, first(&g->ready), g->opening);
  }
  for (uint64_t s = g->session.lowest; g->session.id != 0 && s < g->session.next; s++) {
    struct proposal *p = *place(g, s);
    if (p != NULL) {
      take_out(p);
      put_last(&g->ready, p);
    }
  }
}

static void fill_window(struct node_group *g)
{
  struct group_session *s = &g->session;
  if (s->id == 0) {
    if (g->waiting.count > 0 && g->opening == NULL) {
      open_session(g);
    }
    return;
  }
  while (g->waiting.count > 0 && s->next - s->lowest < NODE_PROPOSALS_IN_FLIGHT) {
    struct proposal *p = first(&g->waiting);
    take_out(p);
    p->sequence = s->next++;
    *place(g, p->sequence) = p;
    put_last(&g->ready, p);
  }
}

void proposal_command(const struct node_group *g, const struct proposal *p, struct wire_command *out)
{
  const struct group_session *s = &g->session;
  if (p == g->opening) {
    *out = (struct wire_command){.kind = WIRE_OPEN, .node = node_id(g->groups->node), .nonce = s->nonce};
    return;
  }
  *out = (struct wire_command){
      .kind = WIRE_PROPOSAL,
      .session = s->id,
      .sequence = p->sequence,
      .below = s->lowest,
      .version = p->version,
      .command = slice_of(p->command, p->len),
  };
}

/* Records an attempt that is being sent to a remote leader. */
static void mark_in_flight(struct node_group *g, struct proposal *p, struct leader_hint to, uint64_t now)
{
  uint64_t attempt = ++g->attempts;
  take_out(p);
  p->at_ns = now;
  p->last_attempt = attempt;
  put_last(&g->in_flight, p);
  if (to.term == 0) { /* attempts sent on a guess are never appended */
    return;
  }
  if (p->open_attempts == ATTEMPTS_MAX) {
    p->maybe_appended = true;
  } else {
    p->attempts[p->open_attempts++] = attempt;
  }
}

/* Sends the first ready proposal to a remote leader, and in the same message those with the next sequences. */
static void forward(struct node_group *g, struct leader_hint to, uint64_t now)
{
  struct wire_command c;
  struct proposal *p = first(&g->ready);
  struct buf *line = group_line(g, to.id, "raft_propose");
  if (line == NULL) {
    back_off(g, p, now);
    return;
  }
  proposal_command(g, p, &c);
  wire_write_field(line, ",\"term\":", to.term);
  wire_write_field(line, ",\"attempt\":", g->attempts + 1);
  if (c.kind == WIRE_OPEN) {
    buf_append_str(line, ",\"open\":");
    json_write_string_lossy(line, c.node);
    wire_write_field(line, ",\"nonce\":", c.nonce);
  } else {
    wire_write_field(line, ",\"session\":", c.session);
    wire_write_field(line, ",\"sequence\":", c.sequence);
    wire_write_field(line, ",\"below\":", c.below);
    if (c.version != 0) {
      wire_write_field(line, ",\"version\":", c.version);
    }
    buf_append_str(line, ",\"command\":");
    buf_append_slice(line, c.command);
  }
  mark_in_flight(g, p, to, now);
  const char *before = ",\"more\":[";
  while (c.kind == WIRE_PROPOSAL && to.term != 0 && (p = first(&g->ready)) != NULL && p->sequence == ++c.sequence &&
         p->version == c.version && line->len + p->len < LINE_BYTES) {
    buf_append_str(line, before);
    buf_append(line, p->command, p->len);
    before = ",";
    mark_in_flight(g, p, to, now);
  }
  buf_append_str(line, before[1] == '\0' ? "]" : "");
  node_line_send(g->groups->node);
}

/* Resends proposals that were not answered within an election timeout. */
static void resend_timed_out(struct node_group *g, uint64_t now)
{
  bool silent = false;
  while (first(&g->in_flight) != NULL && first(&g->in_flight)->at_ns + g->config.election_timeout_ns <= now) {
    make_ready(g, first(&g->in_flight));
    silent = true;
  }
  if (silent) {
    group_leader_fails(g, g->leader);
  }
}

void proposals_turn(struct node_group *g, uint64_t now)
{
  while (first(&g->paused) != NULL && first(&g->paused)->at_ns <= now) {
    make_ready(g, first(&g->paused));
  }
  fill_window(g);
  if (group_find_leader(g).id != 0) {
    resend_timed_out(g, now);
  }
  struct leader_hint to = group_find_leader(g);
  if (to.id == 0) {
    return;
  }
  if (to.id != g->leader.id || to.term != g->leader.term) {
    g->leader = to;
    resend_all(g);
  }
  if (to.id == g->groups->self) {
    leader_append_proposals(g);
    return;
  }
  while (g->ready.count > 0 && (to.term != 0 || g->in_flight.count == 0)) {
    forward(g, to, now);
  }
}

struct proposal *proposals_take(struct node_group *g)
{
  struct proposal *p = first(&g->ready);
  if (p != NULL) {
    take_out(p);
  }
  return p;
}

void proposal_appended(struct proposal *p)
{
  p->appended = true;
}

void proposal_not_appended(struct proposal *p, int error, uint64_t now)
{
  refused(p->group, p, error, now);
}

uint64_t proposals_later(const struct node_group *g)
{
  uint64_t at = UINT64_MAX;
  if (first(&g->paused) != NULL) {
    at = first(&g->paused)->at_ns;
  }
  if (first(&g->in_flight) != NULL && group_find_leader(g).id != 0) {
    uint64_t silent = first(&g->in_flight)->at_ns + g->config.election_timeout_ns;
    at = silent < at ? silent : at;
  }
  return at;
}

/* ---- the end ---- */

void proposals_fail(struct node_group *g, int error)
{
  for (uint64_t s = g->session.lowest, end = g->session.next; s < end; s++) {
    struct proposal *p = *place(g, s);
    if (p != NULL) {
      finish(p, final_error(p, error), 0, NULL);
    }
  }
  list_each (struct proposal, p, &g->waiting.items, link) {
    finish(p, final_error(p, error), 0, NULL);
  }
}

void proposals_free(struct node_group *g)
{
  for (size_t i = 0; g->session.ring != NULL && i < NODE_PROPOSALS_IN_FLIGHT; i++) {
    free(g->session.ring[i]);
  }
  free(g->session.ring);
  list_each (struct proposal, p, &g->waiting.items, link) {
    free(p);
  }
  free(g->opening);
}
