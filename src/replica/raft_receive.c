/* Receives messages whose types begin with "raft_", from members of the cluster only: those of the core (raft_wire.h), and these:
 *
 *   raft_propose   {group, term, attempt, session, sequence, below, command, version?, more?} or {group, term, attempt, open, nonce}:
 *                  append this proposal. "more" has the commands of the next sequences, each with the next attempt
 *   raft_refused   {group, session, sequence, attempt, code, unsure?, leader?, term?}: the attempt was not appended and never will be.
 *   With
 *                  "unsure", the network may have repeated it, and the original may have been appended
 *   raft_result    {group, session, sequence, code, value | text, more?}: the proposal was applied. With "skipped", it was not, since
 *   its
 *                  session has ended. With sequence 0 and "nonce", the session is open. "more" has further results of the session:
 *                  [sequence, code, value | text]
 *   raft_change    {group, ask, term, members, at}: change the members, unless they have changed since entry `at`
 *   raft_transfer  {group, ask, term, to?}: transfer leadership
 *   raft_done      {group, ask, code, at, leader?, term?}: state of a change or transfer so far; code is "ok" or the name of an error
 *   raft_fetch, raft_fetched   see repair.c
 *
 * A request names the term in which the receiver is expected to lead, and has no effect in any other. Term 0 is a guess: it is refused,
 * and the refusal names the leader. */
#include <stddef.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"
#include "json/write.h"

/* ---- fields ---- */

/* The fields of these messages as JSON text; empty = missing. */
struct fields {
  struct slice group;
  struct slice term;
  struct slice attempt;
  struct slice session;
  struct slice sequence;
  struct slice below;
  struct slice command;
  struct slice open;
  struct slice nonce;
  struct slice code;
  struct slice value;
  struct slice text;
  struct slice skipped;
  struct slice unsure;
  struct slice leader;
  struct slice ask;
  struct slice members;
  struct slice at;
  struct slice to;
  struct slice more;
  struct slice version;
};

static void read_fields(struct slice body, struct fields *f)
{
#define FIELD(name) ((struct json_field){SLICE(#name), &f->name})
  json_find(body, FIELD(group), FIELD(term), FIELD(attempt), FIELD(session), FIELD(sequence), FIELD(below), FIELD(command), FIELD(open),
            FIELD(nonce), FIELD(code), FIELD(value), FIELD(text), FIELD(skipped), FIELD(unsure), FIELD(leader), FIELD(ask), FIELD(members),
            FIELD(at), FIELD(to), FIELD(more), FIELD(version));
#undef FIELD
}

static bool number(struct slice value, uint64_t *out)
{
  return value.len > 0 && wire_read_number(value, out) && (int64_t)*out >= 0;
}

/* The id of the name in a JSON string; 0 = invalid. */
static uint64_t name(struct groups *gs, struct slice value)
{
  bool is = value.len > 0 && json_value_string(value, &gs->scratch);
  return is ? groups_intern(gs, buf_slice(&gs->scratch)) : 0;
}

/* The error code of a name: 0 for "ok", ERROR_UNAVAILABLE for an unknown one. False: not a string. */
static bool code_named(struct groups *gs, struct slice value, int *out)
{
  if (!json_value_string(value, &gs->scratch) || gs->scratch.len == 0) {
    return false;
  }
  buf_append_char(&gs->scratch, '\0');
  const char *text = gs->scratch.data;
  *out = strcmp(text, "ok") == 0 ? 0 : error_from_name(text);
  if (*out == 0 && strcmp(text, "ok") != 0) {
    *out = ERROR_UNAVAILABLE;
  }
  return true;
}

static void take_hint(struct node_group *g, const struct fields *f)
{
  uint64_t term;
  if (f->leader.len > 0 && number(f->term, &term)) {
    group_hint(g, name(g->groups, f->leader), term);
  }
}

/* ---- messages of the driver: the functions return NULL, or what is wrong ---- */

/* The elements of "more", which may be missing. */
static struct json_iter more(const struct fields *f)
{
  struct json_iter it;
  json_iter_init(&it, f->more.len > 0 && f->more.ptr[0] == '[' ? f->more : SLICE("[]"));
  return it;
}

static bool in_window(const struct wire_command *c)
{
  return c->sequence >= c->below && c->sequence - c->below < NODE_PROPOSALS_IN_FLIGHT;
}

static const char *on_propose(struct node_group *g, uint64_t from, const struct fields *f)
{
  struct groups *gs = g->groups;
  uint64_t term;
  uint64_t attempt;
  struct wire_command c = {.kind = WIRE_PROPOSAL};
  if (!number(f->term, &term) || !number(f->attempt, &attempt) || attempt == 0) {
    return "term or attempt is not a number";
  }
  if (f->open.len > 0) {
    c.kind = WIRE_OPEN;
    if (name(gs, f->open) != from) {
      return "open is not the name of the sender";
    }
    c.node = groups_name(gs, from);
    if (!number(f->nonce, &c.nonce)) {
      return "nonce is not a number";
    }
  } else {
    bool good = number(f->session, &c.session) && number(f->sequence, &c.sequence) && number(f->below, &c.below);
    if (!good || c.session == 0 || c.below == 0 || !in_window(&c)) {
      return "session, sequence or below is not a number in its range";
    }
    if (f->command.len == 0) {
      return "command is missing";
    }
    if (f->version.len > 0 && !number(f->version, &c.version)) {
      return "version is not a number";
    }
    c.command = f->command;
  }
  leader_receive_proposal(g, from, attempt, term, &c);
  struct json_iter it = more(f);
  while (c.kind == WIRE_PROPOSAL && json_iter_element(&it, &c.command)) {
    c.sequence++;
    if (!in_window(&c)) {
      return "more has too many commands";
    }
    leader_receive_proposal(g, from, ++attempt, term, &c);
  }
  return NULL;
}

static const char *on_refused(struct node_group *g, const struct fields *f)
{
  uint64_t session;
  uint64_t sequence;
  uint64_t attempt;
  int code;
  if (!number(f->session, &session) || !number(f->sequence, &sequence) || !number(f->attempt, &attempt) ||
      !code_named(g->groups, f->code, &code) || code == 0) {
    return "session, sequence, attempt or code is missing";
  }
  proposals_refused(g, session, sequence, attempt, code, f->unsure.len > 0);
  take_hint(g, f);
  return NULL;
}

/* One result: its value, or its text. */
static const char *take_result(struct node_group *g, uint64_t session, uint64_t sequence, struct slice code, struct slice value,
                               struct slice text)
{
  struct buf *scratch = &g->groups->scratch;
  uint64_t number;
  if (code.len == 0 || !wire_read_number(code, &number)) {
    return "code is not a number";
  }
  if (number == 0) {
    if (value.len == 0) {
      return "value is missing";
    }
    proposals_result(g, session, sequence, 0, value);
    return NULL;
  }
  buf_clear(scratch);
  if (text.len > 0 && !json_value_string(text, scratch)) {
    return "text is not a string";
  }
  proposals_result(g, session, sequence, (long long)number, buf_slice(scratch));
  return NULL;
}

static const char *on_result(struct node_group *g, const struct fields *f)
{
  uint64_t session;
  uint64_t sequence;
  uint64_t value;
  if (!number(f->session, &session) || !number(f->sequence, &sequence)) {
    return "session or sequence is not a number";
  }
  if (sequence == 0) {
    if (!number(f->nonce, &value)) {
      return "nonce is not a number";
    }
    proposals_opened(g, session, value);
    return NULL;
  }
  if (f->skipped.len > 0) {
    proposals_stale(g, session, sequence);
    return NULL;
  }
  const char *wrong = take_result(g, session, sequence, f->code, f->value, f->text);
  struct json_iter it = more(f);
  struct slice one;
  while (wrong == NULL && json_iter_element(&it, &one)) {
    struct json_iter parts;
    struct slice part[3] = {{0}};
    json_iter_init(&parts, one.ptr[0] == '[' ? one : SLICE("[]"));
    for (size_t i = 0; i < 3 && json_iter_element(&parts, &part[i]); i++) {
    }
    wrong = number(part[0], &sequence) ? take_result(g, session, sequence, part[1], part[2], part[2]) : "more has no sequence";
  }
  return wrong;
}

static const char *on_change(struct node_group *g, uint64_t from, const struct fields *f)
{
  uint64_t ask;
  uint64_t term;
  uint64_t at;
  struct raft_configuration target;
  if (!number(f->ask, &ask) || !number(f->term, &term) || !number(f->at, &at)) {
    return "ask, term or at is not a number";
  }
  if (f->members.len == 0 || wire_decode_configuration(f->members, &target, &g->groups->wire) != 0 ||
      raft_configuration_is_joint(&target)) {
    return "members is no configuration";
  }
  leader_change(g, from, ask, &target, term, at);
  return NULL;
}

static const char *on_transfer(struct node_group *g, uint64_t from, const struct fields *f)
{
  uint64_t ask;
  uint64_t term;
  uint64_t to = f->to.len == 0 ? 0 : name(g->groups, f->to);
  if (!number(f->ask, &ask) || !number(f->term, &term) || (f->to.len > 0 && to == 0)) {
    return "ask, term or to does not fit";
  }
  leader_transfer(g, from, ask, to, term);
  return NULL;
}

static const char *on_done(struct node_group *g, const struct fields *f)
{
  uint64_t ask;
  uint64_t at;
  int code;
  if (!number(f->ask, &ask) || !number(f->at, &at) || !code_named(g->groups, f->code, &code)) {
    return "ask, at or code is missing";
  }
  take_hint(g, f);
  admin_request_replied(g, ask, code, at);
  return NULL;
}

/* ---- dispatch ---- */

static void unknown_group(struct node *n, struct slice group)
{
  n->stats.skipped++;
  node_log(n, LOG_DEBUG, "dropped a message of the Raft group \"%.*s\", which is not open here", (int)group.len, group.ptr);
}

static const char *receive_core(struct groups *gs, uint64_t from, const struct node_message *m)
{
  const char *why = NULL;
  int error = wire_decode(&gs->in, m->type, m->body, &gs->wire, &why);
  struct node_group *g = groups_find(gs, gs->in.group);
  if (gs->in.group.len > 0 && (g == NULL || g->raft == NULL)) {
    unknown_group(gs->node, gs->in.group);
    return NULL;
  }
  if (error != 0) {
    return why;
  }
  struct raft_message *message = &gs->in.message;
  for (size_t i = 0; i < (message->type == RAFT_APPEND ? message->append.count : 0); i++) {
    gs->in.entries[i].size = wire_entry_size(gs->in.entries[i].type, gs->in.payloads[i].bytes);
  }
  if (message->type == RAFT_INSTALL_SNAPSHOT && message->install.size > g->config.snapshot_max_bytes) {
    return "the snapshot is larger than its limit";
  }
  message->from = from;
  message->to = gs->self;
  if (message->type == RAFT_REJOIN) {
    rejoin_warn(gs, from);
  }
  struct group_payload payload = {
      .entries = gs->in.payloads,
      .count = message->type == RAFT_APPEND ? message->append.count : 0,
      .chunk = message->type == RAFT_INSTALL_SNAPSHOT ? buf_slice(&gs->in.bytes) : slice_of("", 0),
  };
  group_step(g, &(struct raft_event){.type = RAFT_EVENT_RECEIVE, .message = message}, &payload);
  if (g->marks.digests != NULL && !gs->stopped && (message->type == RAFT_APPEND || message->type == RAFT_APPEND_RESPONSE)) {
    marks_read_note(g, message, gs->in.mark);
  }
  group_schedule(g);
  return NULL;
}

static const char *receive_own(struct groups *gs, uint64_t from, const struct node_message *m)
{
  struct fields f;
  read_fields(m->body, &f);
  if (f.group.len == 0 || !json_value_string(f.group, &gs->scratch)) {
    return "group is not a name";
  }
  struct node_group *g = groups_find(gs, buf_slice(&gs->scratch));
  if (g == NULL || g->raft == NULL) {
    unknown_group(gs->node, buf_slice(&gs->scratch));
    return NULL;
  }
  g->touched = true;
  const char *wrong = "no such type of Raft's";
  if (slice_equal(m->type, SLICE("raft_propose"))) {
    wrong = on_propose(g, from, &f);
  } else if (slice_equal(m->type, SLICE("raft_refused"))) {
    wrong = on_refused(g, &f);
  } else if (slice_equal(m->type, SLICE("raft_result"))) {
    wrong = on_result(g, &f);
  } else if (slice_equal(m->type, SLICE("raft_change"))) {
    wrong = on_change(g, from, &f);
  } else if (slice_equal(m->type, SLICE("raft_transfer"))) {
    wrong = on_transfer(g, from, &f);
  } else if (slice_equal(m->type, SLICE("raft_done"))) {
    wrong = on_done(g, &f);
  } else if (slice_equal(m->type, SLICE("raft_fetch"))) {
    wrong = repair_on_fetch(g, from, m->body);
  } else if (slice_equal(m->type, SLICE("raft_fetched"))) {
    wrong = repair_on_fetched(g, from, m->body);
  }
  group_schedule(g);
  return wrong;
}

bool groups_receive(struct node *n, struct slice line, const struct endpoint *from, const struct node_message *m)
{
  struct groups *gs = n->groups;
  if (m->type.len < 5 || memcmp(m->type.ptr, "raft_", 5) != 0) {
    return false;
  }
  if (from->kind != ENDPOINT_MEMBER || from == n->self) {
    n->stats.skipped++;
    node_log(n, LOG_DEBUG, "refused a %.*s of %.*s: it is no other member", (int)m->type.len, m->type.ptr, (int)m->src.len, m->src.ptr);
    receive_refuse(n, m, ERROR_NOT_SUPPORTED, SLICE("raft_ messages are for members of the cluster only"));
    return true;
  }
  if (gs->stopped || gs->wal == NULL) {
    return true;
  }
  uint64_t id = groups_intern(gs, endpoint_name(from));
  const char *wrong = id == 0 ? "too many names are known" : wire_is_core(m->type) ? receive_core(gs, id, m) : receive_own(gs, id, m);
  if (wrong != NULL) {
    receive_skip(n, line, (size_t)(m->body.ptr - line.ptr), wrong);
  }
  return true;
}
