/* Membership changes and leadership transfers, at the requesting node and at the leader.
 *
 * A request is repeated until a leader reports success. A deposed leader may not know about newer members, so it reports success only
 * after a majority has confirmed that it still leads (ReadIndex, raft_read.c). */
#include <stdlib.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/write.h"

#define ADMIN_REPLIES_MAX 1024 /* pending replies at a leader; beyond, it answers ERROR_BUSY */

/* ---- requests of this node ---- */

static void admin_request_free(void *subject)
{
  struct admin_request *a = subject;
  list_remove(&a->link);
  free(a);
}

static void finish_admin_request(struct admin_request *a, int status)
{
  groups_answer(a->group->groups, a->op, status, 0, NULL);
  admin_request_free(a);
}

static void admin_request_due(struct node *n, struct op *op)
{
  struct admin_request *a = op->subject;
  int status = a->sent ? ERROR_TIMEOUT : a->group->raft == NULL ? ERROR_UNAVAILABLE : ERROR_NO_QUORUM;
  admin_request_free(a);
  op_answer(n, op, status, NULL);
}

/* Creates a request. NULL: `error` was set, and the operation is answered with it and the text in gs->scratch. */
static struct admin_request *new_admin_request(struct node_group *g, enum admin_request_kind kind, int error, uint64_t timeout_ns,
                                               void *tag, uint64_t *token)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  struct op *op = op_new(n, admin_request_due, tag);
  *token = op->token;
  if (gs->stopped || n->state > NODE_RUNNING) {
    error = ERROR_STOPPED;
    buf_clear(&gs->scratch);
  }
  if (error != 0) {
    struct slice why = buf_slice(&gs->scratch);
    groups_answer(gs, op, error, 0, why.len > 0 ? &why : NULL);
    return NULL;
  }
  struct admin_request *a = memory_zeroed(1, sizeof *a);
  a->group = g;
  a->op = op;
  a->kind = kind;
  if (g->admin_request_numbers == 0) { /* random start: a late reply to a request from before a restart must not match */
    g->admin_request_numbers = RANDOM_BITS(node_random(n));
  }
  a->number = g->admin_request_numbers++;
  a->since = UINT64_MAX;
  list_add(g->requests.next, &a->link);
  op->subject = a;
  op->forget = admin_request_free;
  op_arm_after(n, op, timeout_ns);
  group_schedule(g);
  return a;
}

/* Whether all names are members of the cluster. If not, gs->scratch names one that is not. */
static bool are_known(struct groups *gs, const struct slice *names, size_t count)
{
  buf_clear(&gs->scratch);
  return gs->node->self != NULL && node_group_members_known(gs->node, names, count, &gs->scratch);
}

static bool add(struct node_group *g, struct raft_configuration *c, const struct slice *names, size_t count, uint8_t voice)
{
  struct groups *gs = g->groups;
  if (!are_known(gs, names, count)) {
    return false;
  }
  for (size_t i = 0; i < count; i++) {
    uint64_t id = groups_intern(gs, names[i]);
    if (id == 0 || raft_configuration_find(c, id) != NULL) {
      buf_printf(&gs->scratch, "\"%.*s\" is there twice", (int)names[i].len, names[i].ptr);
      return false;
    }
    if (!raft_configuration_set(c, id, voice)) {
      buf_printf(&gs->scratch, "a group has at most %d members", RAFT_MEMBERS_MAX);
      return false;
    }
  }
  return true;
}

uint64_t node_group_change(struct node_group *g, const struct slice *voters, size_t voter_count, const struct slice *learners,
                           size_t learner_count, uint64_t timeout_ns, void *tag)
{
  struct raft_configuration target = {0};
  uint64_t token;
  buf_clear(&g->groups->scratch);
  bool good = voter_count > 0 && add(g, &target, voters, voter_count, RAFT_VOTER) && add(g, &target, learners, learner_count, RAFT_LEARNER);
  struct admin_request *a = new_admin_request(g, ADMIN_CHANGE, good ? 0 : ERROR_MALFORMED, timeout_ns, tag, &token);
  if (a != NULL) {
    a->target = target;
  }
  return token;
}

uint64_t node_group_transfer(struct node_group *g, struct slice to, uint64_t timeout_ns, void *tag)
{
  uint64_t token;
  bool known = are_known(g->groups, &to, to.len > 0);
  uint64_t id = known && to.len > 0 ? groups_intern(g->groups, to) : 0;
  struct admin_request *a = new_admin_request(g, ADMIN_TRANSFER, known ? 0 : ERROR_NODE_NOT_FOUND, timeout_ns, tag, &token);
  if (a != NULL) {
    a->to = id;
  }
  return token;
}

static void append_members(struct buf *line, const struct node_group *g, const struct raft_configuration *c)
{
  buf_append_str(line, ",\"members\":");
  wire_encode_configuration(line, c, &g->groups->wire);
}

/* Sends a request to a remote leader. It is repeated, since the message may be lost. */
static void send_admin_request(struct admin_request *a, struct leader_hint to)
{
  struct node_group *g = a->group;
  struct raft_status status;
  struct buf *line = group_line(g, to.id, a->kind == ADMIN_CHANGE ? "raft_change" : "raft_transfer");
  if (line == NULL) {
    return;
  }
  raft_status(g->raft, &status);
  wire_write_field(line, ",\"ask\":", a->number);
  if (a->kind == ADMIN_CHANGE) {
    uint64_t at = status.committed_configuration_index;
    append_members(line, g, &a->target);
    wire_write_field(line, ",\"at\":", at > a->at ? at : a->at);
  } else if (a->to != 0) {
    buf_append_str(line, ",\"to\":");
    json_write_string_lossy(line, groups_name(g->groups, a->to));
  }
  wire_write_field(line, ",\"term\":", to.term);
  node_line_send(g->groups->node);
  a->sent |= to.term != 0; /* nobody begins what was sent on a guess */
}

/* ---- a leader is asked, by this node or another ---- */

/* Whether a leader's answer is final. After other errors the request is repeated. */
static bool is_answer(int error)
{
  return error == 0 || error == ERROR_MALFORMED || error == ERROR_NODE_NOT_FOUND;
}

static void answer(struct node_group *g, uint64_t to, uint64_t ask, int error)
{
  struct raft_status status;
  raft_status(g->raft, &status);
  if (to == g->groups->self) {
    admin_request_replied(g, ask, error, status.committed_configuration_index);
    return;
  }
  struct buf *line = group_line(g, to, "raft_done");
  if (line == NULL) {
    return;
  }
  wire_write_field(line, ",\"ask\":", ask);
  buf_append_str(line, ",\"code\":");
  const char *text = error == 0 ? "ok" : error_name(error);
  json_write_string_lossy(line, slice_of(text, strlen(text)));
  wire_write_field(line, ",\"at\":", status.committed_configuration_index);
  group_append_leader(g, line);
  node_line_send(g->groups->node);
}

/* Remembers that a reply is due, and returns the interim answer: in progress, or not confirmed yet. */
static int add_pending_reply(struct node_group *g, const struct admin_reply *reply)
{
  int error = reply->context == 0 ? ERROR_TIMEOUT : ERROR_NO_QUORUM;
  list_each (struct admin_reply, q, &g->replies, link) {
    if (q->from == reply->from && q->request == reply->request) { /* it is asked again */
      return error;
    }
  }
  if (g->admin_reply_count == ADMIN_REPLIES_MAX) {
    return ERROR_BUSY;
  }
  struct admin_reply *q = memory_must(malloc(sizeof *q));
  *q = *reply;
  list_add(g->replies.next, &q->link);
  g->admin_reply_count++;
  if (q->context != 0) {
    group_step(g, &(struct raft_event){.type = RAFT_EVENT_READ, .context = q->context}, NULL);
  }
  return error;
}

static int try_change(struct node_group *g, struct admin_reply *q, uint64_t term, uint64_t at)
{
  struct raft_status status;
  if (!group_is_leader(g)) {
    return ERROR_NOT_LEADER;
  }
  raft_status(g->raft, &status);
  bool settled =
      status.configuration_index == status.committed_configuration_index; /* else others are on their way, or were committed already */
  q->term = status.term;
  q->last = status.last_index;
  if (settled && raft_configuration_equal(raft_committed_configuration(g->raft), &q->target)) {
    q->context = ++g->context;
    return add_pending_reply(g, q);
  }
  if (term != status.term || at != status.committed_configuration_index) { /* with other members in mind, or repeated by the network */
    return ERROR_BUSY;
  }
  int error = group_step(g, &(struct raft_event){.type = RAFT_EVENT_CHANGE, .change = &q->target}, NULL);
  return error == 0 ? add_pending_reply(g, q) : error;
}

void leader_change(struct node_group *g, uint64_t from, uint64_t ask, const struct raft_configuration *target, uint64_t term, uint64_t at)
{
  struct admin_reply q = {.from = from, .request = ask, .target = *target};
  answer(g, from, ask, try_change(g, &q, term, at));
}

static int try_transfer(struct node_group *g, uint64_t from, uint64_t ask, uint64_t to, uint64_t term)
{
  if (!group_is_leader(g)) {
    return ERROR_NOT_LEADER;
  }
  if (to == g->groups->self) {
    return add_pending_reply(g, &(struct admin_reply){.from = from, .request = ask, .term = raft_term(g->raft), .context = ++g->context});
  }
  if (term != raft_term(g->raft)) {
    return ERROR_BUSY;
  }
  int error = group_step(g, &(struct raft_event){.type = RAFT_EVENT_TRANSFER, .to = to}, NULL);
  return error == 0 ? ERROR_TIMEOUT : error;
}

void leader_transfer(struct node_group *g, uint64_t from, uint64_t ask, uint64_t to, uint64_t term)
{
  answer(g, from, ask, try_transfer(g, from, ask, to, term));
}

void admin_replies_confirm(struct node_group *g, uint64_t through)
{
  list_each (struct admin_reply, q, &g->replies, link) {
    q->confirmed |= q->context != 0 && q->context <= through;
  }
}

/* The final answer, or ERROR_TIMEOUT if there is none yet. While the term lasts, entries after `last` are this leader's own. So a
 * configuration committed there was committed after the request, even if it has removed the leader. */
static int outcome_of(const struct node_group *g, const struct admin_reply *q, const struct raft_status *status)
{
  if (status->term != q->term) {
    return ERROR_NOT_LEADER;
  }
  if (q->target.count == 0) {
    return !q->confirmed ? ERROR_TIMEOUT : group_is_leader(g) ? 0 : ERROR_NOT_LEADER;
  }
  if (status->changing || status->configuration_index != status->committed_configuration_index) {
    return ERROR_TIMEOUT;
  }
  if (!raft_configuration_equal(raft_committed_configuration(g->raft), &q->target)) {
    return ERROR_BUSY;
  }
  return q->confirmed || status->committed_configuration_index > q->last ? 0 : ERROR_TIMEOUT;
}

void admin_replies_finish(struct node_group *g)
{
  struct raft_status status;
  if (list_is_empty(&g->replies) || g->groups->stopped) {
    return;
  }
  raft_status(g->raft, &status);
  list_each (struct admin_reply, q, &g->replies, link) {
    int error = outcome_of(g, q, &status);
    if (error == ERROR_TIMEOUT) {
      continue;
    }
    list_remove(&q->link);
    g->admin_reply_count--;
    answer(g, q->from, q->request, error);
    free(q);
  }
}

/* ---- a turn ---- */

/* Whether the leader is another one than when a transfer without a target began. */
static bool has_another(struct admin_request *a, struct leader_hint leader)
{
  if (a->kind != ADMIN_TRANSFER || a->to != 0 || leader.id == 0 || leader.term == 0) {
    return false;
  }
  if (a->from.id == 0) {
    a->from = leader;
  }
  return leader.id != a->from.id;
}

/* Whether to send the request (again): after a timeout, or when the leader or the committed configuration has changed. */
static bool is_time(struct admin_request *a, const struct raft_status *status, struct leader_hint leader, uint64_t now)
{
  bool news = status->committed_configuration_index != a->since || leader.id != a->asked.id || leader.term != a->asked.term;
  a->since = status->committed_configuration_index;
  return news || a->next_ns <= now;
}

static void ask_turn_of(struct admin_request *a, uint64_t now)
{
  struct node_group *g = a->group;
  struct raft_status status;
  if (a->asked.id != 0 && !a->heard && a->next_ns > 0 && a->next_ns <= now) {
    group_leader_fails(g, a->asked);
  }
  struct leader_hint leader = group_find_leader(g);
  if (has_another(a, leader)) {
    finish_admin_request(a, 0);
    return;
  }
  if (leader.id == 0) {
    a->next_ns = 0; /* a leader's coming is a turn of its own: a time that has passed would be waited for over and over */
    return;
  }
  raft_status(g->raft, &status);
  if (!is_time(a, &status, leader, now)) {
    return;
  }
  a->next_ns = now + g->config.election_timeout_ns;
  a->asked = leader;
  a->heard = false;
  if (leader.id != g->groups->self) {
    send_admin_request(a, leader);
  } else if (a->kind == ADMIN_CHANGE) {
    a->at = status.committed_configuration_index;
    leader_change(g, leader.id, a->number, &a->target, leader.term, a->at);
  } else {
    leader_transfer(g, leader.id, a->number, a->to, leader.term);
  }
}

void admin_requests_turn(struct node_group *g, uint64_t now)
{
  list_each (struct admin_request, a, &g->requests, link) {
    ask_turn_of(a, now);
  }
}

uint64_t admin_requests_later(const struct node_group *g)
{
  uint64_t at = UINT64_MAX;
  list_each (struct admin_request, a, &g->requests, link) {
    at = a->next_ns > 0 && a->next_ns < at ? a->next_ns : at;
  }
  return at;
}

void admin_request_replied(struct node_group *g, uint64_t number, int error, uint64_t at)
{
  list_each (struct admin_request, a, &g->requests, link) {
    if (a->number != number) {
      continue;
    }
    a->heard |= error != ERROR_NOT_LEADER;
    a->sent |= error == ERROR_TIMEOUT && a->asked.term != 0;
    if (is_answer(error)) {
      finish_admin_request(a, error);
    } else if (at > a->at) {
      a->at = at;
      a->next_ns = 1;
      group_schedule(g);
    }
    return;
  }
}

/* ---- the end ---- */

void admin_requests_stop(struct node_group *g)
{
  list_each (struct admin_request, a, &g->requests, link) {
    finish_admin_request(a, a->sent ? ERROR_TIMEOUT : ERROR_STOPPED);
  }
}

void admin_requests_free(struct node_group *g)
{
  list_each (struct admin_request, a, &g->requests, link) {
    free(a);
  }
  list_each (struct admin_reply, q, &g->replies, link) {
    free(q);
  }
}
