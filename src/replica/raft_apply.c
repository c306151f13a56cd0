/* Applies entries that are committed and durable here to the service, in log order. Everything that decides an outcome comes from the log
 * alone, so all replicas arrive at the same state, results and digest. */
#include "replica/raft_internal.h"

#define ENTRY_OVERHEAD 64 /* bytes per entry in the log besides its content */

/* Effect of applying an entry. */
enum effect {
  EFFECT_NOTHING, /* a no-op or an invalid entry */
  EFFECT_MEMBERS,
  EFFECT_OPENED,
  EFFECT_APPLIED,
  EFFECT_REPEATED,
  EFFECT_SKIPPED,
};

/* Adds an entry's effect to the running hash of all effects, by which replicas can be compared. */
static void digest(struct node_group *g, uint64_t index, enum effect effect, uint64_t session, uint64_t sequence, long long code,
                   struct slice value)
{
  uint64_t h = mix_pair(mix_pair(g->digest, index), (uint64_t)effect);
  h = mix_pair(mix_pair(h, session), sequence);
  h = mix_pair(h, (uint64_t)code);
  g->digest = code == 0 ? mix_bytes(h, value) : h;
}

/* ---- commands ---- */

/* The result of a skipped entry. It is equal on every replica and says that the command had no effect. */
static void leave_out(struct node_group *g, uint64_t index, struct node_apply_result *result)
{
  result->code = error_protocol_code(ERROR_ABORT);
  buf_append_str(result->value, "this command cannot be applied, and is left out");
  node_log(g->groups->node, LOG_WARN, "raft %s: entry %llu is left out, as --skip says", g->name.data, (unsigned long long)index);
}

/* Stops the node: a restart would fail at the same entry, so a person has to decide. */
static void fail(struct node_group *g, uint64_t index, int error)
{
  struct groups *gs = g->groups;
  struct buf advice = {0};
  if (gs->node->config.skips != NULL) {
    buf_printf(&advice, ". " NODE_SKIP_ADVICE, g->name.data, (unsigned long long)index);
  }
  groups_fail(gs, "raft %s: entry %llu could not be applied, and the node stops: %s%.*s", g->name.data, (unsigned long long)index,
              error_text(error), (int)advice.len, advice.data != NULL ? advice.data : "");
  buf_free(&advice);
}

static void observe(struct node_group *g, uint64_t index, struct slice command, const struct node_apply_result *result)
{
  const struct node *n = g->groups->node;
  const struct node_observer *observer = n->config.observer;
  if (observer != NULL && observer->command != NULL) {
    observer->command(observer->self, buf_slice(&g->name), g->groups->self,
                      &(struct observer_command){g, n->behavior.self, index, command, result});
  }
}

static int apply_command(struct node_group *g, uint64_t index, const struct wire_command *c, struct node_apply_result *result)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  buf_clear(&gs->outcome);
  *result = (struct node_apply_result){.value = &gs->outcome};
  if (skips_has(g, index)) {
    leave_out(g, index, result);
    return 0;
  }
  observe(g, index, c->command, NULL);
  gs->node->applying = true;
  if (n->env.applying != NULL) {
    n->env.applying(n->env.self, g->name.data, index);
  }
  int error = c->version == 0 || n->behavior.apply_versioned == NULL
                  ? n->behavior.apply(n->behavior.self, g->config.tag, index, c->command, result)
                  : n->behavior.apply_versioned(n->behavior.self, g->config.tag, index, c->version, c->command, result);
  if (n->env.applying != NULL) {
    n->env.applying(n->env.self, g->name.data, 0);
  }
  gs->node->applying = false;
  observe(g, index, c->command, result);
  if (gs->replayed != NULL) {
    *gs->replayed = (struct replay_step){true, result->switched, c->version, c->command, result->code, buf_slice(result->value)};
  }
  if (error != 0) {
    fail(g, index, error);
  }
  return error;
}

/* Limits a result to what sessions and messages can hold. It depends only on the result and the stored bytes, so it is equal on every
 * replica. The command has taken effect in any case. */
static struct slice settle_result(struct slice value, size_t kept, long long *code)
{
  if (*code != 0) {
    size_t len = value.len < NODE_RESULT_TEXT_MAX ? value.len : NODE_RESULT_TEXT_MAX;
    while (len > 0 && len < value.len && ((unsigned char)value.ptr[len] & 0xC0) == 0x80) { /* not within a character */
      len--;
    }
    return slice_of(value.ptr, len);
  }
  if (value.len > NODE_RESULT_MAX_BYTES) {
    *code = error_protocol_code(ERROR_CRASH);
    return SLICE("the result is larger than 4 MiB");
  }
  if (kept + value.len > NODE_RESULTS_MAX_BYTES) {
    *code = error_protocol_code(ERROR_CRASH);
    return SLICE("the results that this node has not taken yet are larger than 64 MiB");
  }
  if (!wire_fits(value)) { /* no message could carry it */
    *code = error_protocol_code(ERROR_CRASH);
    return SLICE("the result is nested too deeply");
  }
  return value;
}

static int apply_proposal(struct node_group *g, uint64_t index, const struct wire_command *c)
{
  struct groups *gs = g->groups;
  const struct node_observer *observer = gs->node->config.observer;
  long long code = 0;
  struct slice value = {0};
  enum effect effect = EFFECT_REPEATED;
  switch (sessions_look(g->sessions, c->session, c->sequence, c->below, &code, &value)) {
  case SESSION_STALE:
    digest(g, index, EFFECT_SKIPPED, c->session, c->sequence, 0, slice_of("", 0));
    leader_applied(g, c, true, 0, value);
    proposals_stale(g, c->session, c->sequence);
    return 0;
  case SESSION_APPLY: {
    struct node_apply_result result;
    int error = apply_command(g, index, c, &result);
    if (error != 0) {
      return error;
    }
    if (result.switched) { /* what the old script has done is not held against the new one */
      g->digest = 0;
      repair_allow(g);
    }
    code = result.code;
    value = settle_result(buf_slice(&gs->outcome), sessions_kept(g->sessions, c->session), &code);
    effect = EFFECT_APPLIED;
    sessions_store_result(g->sessions, c->session, c->sequence, code, value);
    if (observer != NULL) {
      observer->effect(observer->self, buf_slice(&g->name), gs->self, c->session, c->sequence, index);
    }
    break;
  }
  case SESSION_REPEAT:
    break;
  }
  digest(g, index, effect, c->session, c->sequence, code, value);
  leader_applied(g, c, false, code, value);
  proposals_result(g, c->session, c->sequence, code, value);
  return 0;
}

static void apply_open(struct node_group *g, uint64_t index, uint64_t term, const struct wire_command *c)
{
  uint64_t session = sessions_open(g->sessions, c->node, c->nonce, index);
  digest(g, index, EFFECT_OPENED, session, c->nonce, 0, c->node);
  if (term == raft_term(g->raft)) {
    leader_opened(g, c, session);
  }
  proposals_check_session(g, index);
}

/* ---- members ---- */

/* Ends the sessions of removed members. */
static void apply_members(struct node_group *g, uint64_t index, struct slice bytes)
{
  struct groups *gs = g->groups;
  struct raft_configuration now;
  if (wire_decode_configuration(bytes, &now, &gs->wire) != 0) {
    digest(g, index, EFFECT_NOTHING, 0, 0, 0, bytes);
    return;
  }
  for (size_t i = 0; i < g->members.count; i++) {
    uint64_t id = g->members.members[i].id;
    if (raft_configuration_find(&now, id) == NULL) {
      sessions_end(g->sessions, groups_name(gs, id));
    }
  }
  g->members = now;
  digest(g, index, EFFECT_MEMBERS, 0, 0, 0, bytes);
  proposals_check_session(g, index);
}

/* ---- entries ---- */

static uint64_t state_hash(struct node_group *g)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  buf_clear(&gs->state);
  gs->node->applying = true;
  int error = n->behavior.snapshot(n->behavior.self, g->config.tag, &gs->state);
  gs->node->applying = false;
  return error == 0 ? mix_bytes(0, buf_slice(&gs->state)) : 0;
}

uint64_t observer_state_hash(struct node_group *g)
{
  struct node *n = g->groups->node;
  struct buf said = {0};
  n->captured_log = &said;
  uint64_t hash = g->groups->stopped ? 0 : state_hash(g);
  n->captured_log = NULL;
  buf_free(&said);
  return hash;
}

uint64_t observer_applied(const struct node_group *g)
{
  return g->applied;
}

uint64_t group_outcome(struct node_group *g, uint64_t index, const struct slice *state)
{
  const struct node_observer *observer = g->groups->node->config.observer;
  uint64_t outcome = g->digest;
  if (observer->state_every > 0 && index % observer->state_every == 0) {
    uint64_t hash = state != NULL ? mix_bytes(0, *state) : state_hash(g);
    if (hash == 0) { /* it cannot be had */
      return 0;
    }
    outcome = mix_pair(outcome, hash);
  }
  return outcome == 0 ? 1 : outcome;
}

/* Entries that this process has appended were checked then. Those from the disk may be anything. */
static int decode_command(const struct node_group *g, uint64_t index, struct slice bytes, struct wire_command *out)
{
  return g->checked_from != 0 && index >= g->checked_from ? wire_decode_valid_command(bytes, out) : wire_decode_command(bytes, out);
}

int group_apply_entry(struct node_group *g, uint64_t index, const struct wal_entry *e)
{
  struct wire_command c;
  if (e->type == RAFT_CONFIGURATION) {
    apply_members(g, index, e->bytes);
  } else if (e->type != RAFT_COMMAND || decode_command(g, index, e->bytes, &c) != 0) {
    digest(g, index, EFFECT_NOTHING, 0, 0, 0, e->bytes);
  } else if (c.kind == WIRE_OPEN) {
    apply_open(g, index, e->term, &c);
  } else {
    *(c.session == 0 && mark_is_entry(&c) ? &g->marks.reached : &g->marks.command) = index;
    return apply_proposal(g, index, &c);
  }
  return 0;
}

static bool apply_next(struct node_group *g)
{
  struct groups *gs = g->groups;
  const struct node_observer *observer = gs->node->config.observer;
  struct wal_entry e;
  uint64_t index = g->applied + 1;
  bool there = wal_entry(gs->wal, g->number, index, &e);
  assert(there);
  (void)there;
  if (group_apply_entry(g, index, &e) != 0) {
    return false;
  }
  g->applied = index;
  g->applied_term = e.term;
  g->bytes_since_snapshot += e.bytes.len + ENTRY_OVERHEAD;
  if (g->marks.digests != NULL) {
    g->marks.digests[index % MARK_DIGESTS] = g->digest;
    if (g->marks.reached == index) {
      marks_hash(g);
    }
  }
  if (observer != NULL) {
    observer->applied(observer->self, buf_slice(&g->name), gs->self, index, e.term, group_outcome(g, index, NULL));
  }
  return true;
}

bool group_apply(struct node_group *g)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  struct raft_status status;
  if (g->applied >= g->commit || gs->stopped || g->repair.paused) {
    return false;
  }
  assert(g->phase == PHASE_IDLE); /* the last update has been carried out */
  raft_status(g->raft, &status);
  uint64_t until = status.durable_index < g->commit ? status.durable_index : g->commit;
  uint64_t begun = node_now(n);
  g->phase = PHASE_APPLY;
  while (g->applied < until && apply_next(g)) {
    if (node_now(n) - begun >= NODE_APPLY_TURN_NS) {
      break;
    }
  }
  g->phase = PHASE_IDLE;
  leader_results(g);
  return g->applied < until && !gs->stopped;
}
