/* Start, turns and stop of a node's Raft groups; all steps of the cores. Within a turn, appends are handed to the log before messages
 * are sent, and the service is answered last: what it requests meanwhile waits for another turn. */
#include <stdlib.h>

#include "replica/raft_internal.h"

/* ---- names: the id of a node in the core depends on its name alone, so it is the same on all nodes ---- */

#define NAMES_TOLD_MAX 10 /* names listed in an error text */

uint64_t node_group_member_id(struct slice name)
{
  uint64_t id = mix_bytes(UINT64_C(0x72616674), name);
  return id == 0 ? 1 : id;
}

struct slice groups_name(const struct groups *gs, uint64_t id)
{
  const struct known *known = map_get(&gs->names, id);
  return known == NULL ? slice_of("", 0) : slice_of(known->name, known->len);
}

bool node_group_members_known(const struct node *n, const struct slice *names, size_t count, struct buf *why)
{
  size_t i = 0;
  while (i < count && node_is_member(n, names[i])) {
    i++;
  }
  if (i == count) {
    return true;
  }
  buf_append_str(why, "\"");
  buf_append_slice(why, names[i]);
  buf_append_str(why, "\" is no member of the cluster, which has ");
  size_t members = node_member_count(n);
  for (size_t k = 0; k < members && k < NAMES_TOLD_MAX; k++) {
    buf_append_str(why, k == 0 ? "" : ", ");
    buf_append_slice(why, node_member(n, k));
  }
  if (members > NAMES_TOLD_MAX) {
    buf_printf(why, " and %zu more", members - NAMES_TOLD_MAX);
  }
  return false;
}

uint64_t groups_intern(struct groups *gs, struct slice name)
{
  uint64_t id = node_group_member_id(name);
  const struct known *known = map_get(&gs->names, id);
  if (known != NULL) {
    return slice_equal(slice_of(known->name, known->len), name) ? id : 0;
  }
  if (name.len == 0 || name.len > NODE_NAME_MAX_BYTES || gs->names.len >= GROUP_NAMES_MAX) {
    return 0;
  }
  struct known *one = memory_must(malloc(sizeof *one + name.len));
  one->lost_ns = 0;
  one->len = name.len;
  memcpy(one->name, name.ptr, name.len);
  map_put(&gs->names, id, one);
  return id;
}

static struct slice wire_name(void *self, uint64_t id)
{
  return groups_name(self, id);
}

static uint64_t wire_id(void *self, struct slice name)
{
  return groups_intern(self, name);
}

/* ---- life ---- */

static const struct node_replica replica;
static void groups_turn(struct node *n, struct op *op);
static void groups_time(struct node *n, struct op *op);

static struct groups *need_groups(struct node *n)
{
  if (n->groups == NULL) {
    struct groups *gs = memory_zeroed(1, sizeof *gs);
    gs->node = n;
    gs->wire = (struct wire_names){gs, wire_name, wire_id};
    map_init(&gs->names);
    dict_init(&gs->by_name);
    n->groups = gs;
    n->replica = &replica;
  }
  return n->groups;
}

static void free_group(struct node_group *g)
{
  const struct node_observer *observer = g->groups->node->config.observer;
  if (observer != NULL && g->raft != NULL) {
    observer->ended(observer->self, buf_slice(&g->name), g->groups->self);
  }
  raft_free(g->raft);
  sessions_free(g->sessions);
  group_forget_delayed(g);
  free(g->delayed);
  proposals_free(g);
  leader_free(g);
  reads_free(g);
  admin_requests_free(g);
  marks_free(g);
  buf_free(&g->repair.data);
  buf_free(&g->incoming);
  buf_free(&g->name);
  free(g);
}

static void groups_free(struct node *n)
{
  struct groups *gs = n->groups;
  for (size_t i = 0; i < gs->count; i++) {
    free_group(gs->list[i]);
  }
  for (size_t i = 0; i < gs->names.cap; i++) {
    free(gs->names.slots[i].value);
  }
  wal_free(gs->wal);
  map_free(&gs->names);
  dict_free(&gs->by_name);
  wire_message_free(&gs->in);
  buf_free(&gs->batch_bytes);
  buf_free(&gs->finished_bytes);
  buf_free(&gs->told_bytes);
  buf_free(&gs->outcome);
  buf_free(&gs->scratch);
  buf_free(&gs->state);
  free(gs->batch);
  free(gs->batch_entries);
  free(gs->batch_payloads);
  free(gs->finished);
  free(gs->entries);
  free(gs->list);
  free(gs);
  n->groups = NULL;
}

struct node_group *groups_find(const struct groups *gs, struct slice name)
{
  return dict_get(&gs->by_name, name);
}

static bool fits_name(struct slice name)
{
  for (size_t i = 0; i < name.len; i++) {
    char c = name.ptr[i];
    bool letter = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (!letter && c != '_' && c != '.' && c != '-') {
      return false;
    }
  }
  return name.len > 0 && name.len <= NODE_GROUP_NAME_MAX_BYTES;
}

static void set_defaults(struct node_group_config *config, const struct node_config *node)
{
  config->name = slice_of("", 0);
  config->voters = NULL;
  config->learners = NULL;
  if (config->election_timeout_ns == 0) {
    config->election_timeout_ns = 300 * NODE_MS_NS;
  }
  if (config->heartbeat_ns == 0) {
    config->heartbeat_ns = 100 * NODE_MS_NS;
  }
  if (config->snapshot_bytes == 0) {
    config->snapshot_bytes = node->snapshot_bytes > 0 ? node->snapshot_bytes : 4u << 20;
  }
  if (config->tail_entries == 0) {
    config->tail_entries = node->tail_entries;
  }
  if (config->snapshot_max_bytes == 0 || config->snapshot_max_bytes > NODE_SNAPSHOT_MAX_BYTES) {
    config->snapshot_max_bytes = NODE_SNAPSHOT_MAX_BYTES;
  }
}

struct node_group *node_group_open(struct node *n, const struct node_group_config *config, int *error)
{
  struct groups *gs = need_groups(n);
  struct slice name = config->name.len == 0 ? SLICE("main") : config->name;
  struct node_group_config mine = *config;
  struct raft_configuration first;
  bool all_members;
  assert(!gs->node->applying);
  set_defaults(&mine, &n->config);
  *error = ERROR_MALFORMED;
  if (!fits_name(name) || groups_find(gs, name) != NULL || mine.heartbeat_ns >= (mine.election_timeout_ns + 1) / 2 ||
      !bootstrap_read(gs, config, &first, &all_members)) {
    return NULL;
  }
  if (gs->count == NODE_GROUPS_MAX) {
    *error = ERROR_TOO_LARGE;
    return NULL;
  }
  *error = 0;
  struct node_group *g = memory_zeroed(1, sizeof *g);
  g->groups = gs;
  buf_append_slice(&g->name, name);
  buf_append_char(&g->name, '\0');
  g->name.len--; /* terminated, for env.applying */
  g->config = mine;
  g->first = first;
  g->all_members = all_members;
  g->sessions = sessions_new();
  list_init(&g->waiting.items);
  list_init(&g->ready.items);
  list_init(&g->in_flight.items);
  list_init(&g->paused.items);
  list_init(&g->forwarded);
  list_init(&g->reads);
  list_init(&g->requests);
  list_init(&g->replies);
  g->grow_more = 1;
  map_init(&g->origins);
  map_init(&g->marks.peers);
  gs->list = memory_grow(gs->list, &gs->cap, gs->count + 1, sizeof(struct node_group *));
  gs->list[gs->count++] = g;
  dict_put(&gs->by_name, name, g);
  if (n->self != NULL) {
    group_schedule(g);
  }
  return g;
}

/* ---- start ---- */

int group_start(struct node_group *g)
{
  struct groups *gs = g->groups;
  int error = gs->wal == NULL ? storage_open(gs) : 0;
  if (error == 0) {
    error = bootstrap_settle(g);
  }
  if (error == 0) {
    error = storage_recover_group(g);
  }
  if (error == 0) {
    g->timer = op_new(gs->node, groups_time, NULL);
    g->timer->subject = g;
    g->changed = g->applied > 0;
    g->leaderless_since_ns = node_now(gs->node);
    skips_tell(g);
    repair_recover(g);
    group_schedule(g);
  }
  return error;
}

static int groups_start(struct node *n)
{
  struct groups *gs = n->groups;
  int error = 0;
  for (size_t i = 0; i < gs->count && error == 0; i++) {
    error = group_start(gs->list[i]);
  }
  return error;
}

void groups_fail(struct groups *gs, const char *format, ...)
{
  if (gs->stopped) {
    return;
  }
  va_list args;
  va_start(args, format);
  node_log_args(gs->node, LOG_ERROR, format, args);
  va_end(args);
  gs->stopped = true;
  if (wal_error(gs->wal) != 0) {
    node_fail_by_disk(gs->node);
  } else {
    node_fail(gs->node);
  }
}

/* ---- what the service waits for ---- */

static void ask_turn(struct groups *gs)
{
  if (gs->turn_asked) {
    return;
  }
  gs->turn_asked = true;
  if (gs->turn == NULL) {
    gs->turn = op_new(gs->node, groups_turn, NULL);
  }
  op_arm(gs->node, gs->turn, node_now(gs->node));
}

void group_schedule(struct node_group *g)
{
  g->due = true;
  ask_turn(g->groups);
}

void groups_answer(struct groups *gs, struct op *op, int status, long long code, const struct slice *value)
{
  if (op == NULL) {
    return;
  }
  op->subject = NULL;
  op_disarm(gs->node, op);
  gs->finished = memory_grow(gs->finished, &gs->finished_cap, gs->finished_count + 1, sizeof *gs->finished);
  struct finished *f = &gs->finished[gs->finished_count++];
  *f = (struct finished){.token = op->token, .status = status, .has_value = value != NULL, .code = code, .at = gs->finished_bytes.len};
  if (value != NULL) {
    f->len = value->len;
    buf_append_slice(&gs->finished_bytes, *value);
  }
  ask_turn(gs);
}

void group_refuse_excluded(struct node_group *g, struct op *op)
{
  struct groups *gs = g->groups;
  buf_clear(&gs->scratch);
  buf_printf(&gs->scratch, "raft %s: the state of this member differs from the majority's: ask another member", g->name.data);
  struct slice text = buf_slice(&gs->scratch);
  groups_answer(gs, op, ERROR_UNAVAILABLE, 0, &text);
}

/* Answers completed operations. Those that complete during the calls wait for the next turn. */
static void answer_finished(struct groups *gs)
{
  struct node *n = gs->node;
  size_t count = gs->finished_count;
  /* Operations that complete meanwhile write to the other buffer, so a value stays valid during its call. */
  struct buf bytes = gs->finished_bytes;
  gs->finished_bytes = gs->told_bytes;
  gs->told_bytes = bytes;
  for (size_t i = 0; i < count; i++) {
    struct finished f = gs->finished[i];
    struct op *op = map_get(&n->ops, f.token);
    if (op == NULL) { /* cancelled */
      continue;
    }
    struct node_answer answer = {.code = f.code, .value = slice_of(f.len > 0 ? bytes.data + f.at : "", f.len)};
    op_answer(n, op, f.status, f.has_value ? &answer : NULL);
  }
  gs->finished_count -= count;
  if (gs->finished_count > 0) {
    memmove(gs->finished, gs->finished + count, gs->finished_count * sizeof *gs->finished);
  }
  buf_clear(&gs->told_bytes);
}

/* ---- steps ---- */

bool group_is_member(const struct node_group *g)
{
  return raft_configuration_find(raft_configuration(g->raft), g->groups->self) != NULL;
}

static void log_members(struct node_group *g)
{
  struct groups *gs = g->groups;
  const struct raft_configuration *c = raft_configuration(g->raft);
  struct raft_status status;
  raft_status(g->raft, &status);
  struct buf text = {0};
  wire_encode_configuration(&text, c, &gs->wire);
  bool committed = status.configuration_index == status.committed_configuration_index;
  node_log(gs->node, LOG_INFO, "raft %.*s: members are %.*s (entry %llu, %s)", (int)g->name.len, g->name.data, (int)text.len, text.data,
           (unsigned long long)status.configuration_index, committed ? "committed" : "not committed yet");
  buf_free(&text);
}

static void note_role(struct node_group *g)
{
  const struct node *n = g->groups->node;
  enum raft_role role = raft_role(g->raft);
  uint64_t leader = raft_leader(g->raft);
  uint64_t term = raft_term(g->raft);
  bool leads = role == RAFT_LEADER;
  int len = (int)g->name.len;
  if (leads && (g->last_role != RAFT_LEADER || g->told_term != term)) {
    node_log(n, LOG_INFO, "raft %.*s: leads in term %llu", len, g->name.data, (unsigned long long)term);
  } else if (!leads && leader != 0 && (g->told_leader != leader || g->told_term != term)) {
    struct slice name = groups_name(g->groups, leader);
    node_log(n, LOG_INFO, "raft %.*s: follows %.*s in term %llu", len, g->name.data, (int)name.len, name.ptr, (unsigned long long)term);
  } else if (leader == 0 && g->told_leader != 0) {
    node_log(n, LOG_INFO, "raft %.*s: knows no leader, term %llu", len, g->name.data, (unsigned long long)term);
  }
  g->changed |= leads != (g->last_role == RAFT_LEADER) || leader != g->told_leader;
  if (leader == 0 && g->told_leader != 0) {
    group_leader_lost(g);
  }
  g->last_role = role;
  g->told_leader = leader;
  g->told_term = term;
  if (!leads) {
    leader_refuse_all(g, ERROR_NOT_LEADER);
  }
  group_schedule(g);
}

/* Carries out an update: first the append, then messages. */
static void carry_out(struct node_group *g, const struct raft_status *before, const struct raft_event *event,
                      const struct raft_update *update, const struct group_payload *payload)
{
  struct groups *gs = g->groups;
  const struct node_observer *observer = gs->node->config.observer;
  assert(g->phase == PHASE_STEP);
  if (update->append.sequence != 0) {
    storage_append(g, &update->append, payload);
  }
  if (event->type == RAFT_EVENT_PERSISTED) {
    g->persisted = event->sequence;
  }
  if (observer != NULL) {
    observer->stepped(observer->self, buf_slice(&g->name), gs->self, before, event, update);
  }
  group_send(g, update->messages, update->message_count);
  g->phase = PHASE_SENT;
  if (update->chunk.present) {
    snapshot_chunk(g, &update->chunk, payload != NULL ? payload->chunk : slice_of("", 0));
  }
  assert(update->commit >= g->commit);
  g->commit = update->commit;
  reads_confirm(g, update->read.through, update->read.index);
  admin_replies_confirm(g, update->read.through);
  if (update->role_changed) {
    note_role(g);
  }
  if (update->configuration_changed) {
    g->changed = true;
    log_members(g);
    group_schedule(g);
  }
}

int group_step(struct node_group *g, struct raft_event *event, const struct group_payload *payload)
{
  struct groups *gs = g->groups;
  struct raft_status before;
  struct raft_update update;
  if (gs->stopped) {
    return ERROR_STOPPED;
  }
  assert(!gs->node->applying && !gs->answering); /* requests of the service are queued for another turn */
  assert(g->phase == PHASE_IDLE || g->phase == PHASE_SENT);
  g->phase = PHASE_STEP;
  event->now_ns = node_now(gs->node);
  if (gs->node->config.observer != NULL) {
    raft_status(g->raft, &before);
  }
  int error = raft_step(g->raft, event, &update);
  if (error == ERROR_INVARIANT) {
    groups_fail(gs, "raft %.*s: %s", (int)g->name.len, g->name.data, raft_failure(g->raft));
  } else if (error == 0) {
    carry_out(g, &before, event, &update, payload);
  }
  g->touched = true;
  g->phase = PHASE_IDLE;
  return error;
}

/* Reports durable appends to the core. Returns whether there were any. */
static bool step_persisted(struct node_group *g)
{
  struct wal_group_state state;
  wal_state(g->groups->wal, g->number, &state);
  if (state.durable <= g->sequence_base + g->persisted) {
    return false;
  }
  uint64_t durable = state.durable - g->sequence_base;
  return group_step(g, &(struct raft_event){.type = RAFT_EVENT_PERSISTED, .sequence = durable}, NULL) == 0;
}

/* Reports durable appends to the core, starts the next flush, and applies committed entries until none is left or the time is used up. */
static void settle(struct node_group *g)
{
  bool again = true;
  while (again && !g->groups->stopped) {
    while (step_persisted(g) || snapshot_settle(g)) {
    }
    storage_pump(g->groups);
    bool left = group_apply(g);
    snapshot_consider(g);
    again = snapshot_is_durable(g);
    if (left) {
      group_schedule(g);
    }
  }
}

/* ---- turns ---- */

/* Sets the timer to the earliest deadline of core, proposals and admin requests. A deadline that had passed when the timer fired, and
 * still has, is not resolved by waking up: it is checked again a little later, since waking at once would never end. */
static void set_timer(struct node_group *g)
{
  struct node *n = g->groups->node;
  uint64_t at = raft_deadline(g->raft);
  uint64_t later = proposals_later(g);
  at = later < at ? later : at;
  later = admin_requests_later(g);
  at = later < at ? later : at;
  if (at <= g->timed_ns) {
    at = g->timed_ns + NODE_MS_NS;
  }
  /* An early wake-up does no harm, and the deadline changes with every message: so the timer is only ever moved forward. */
  if (!heap_contains(&g->timer->timer) || at < g->timer->timer.deadline) {
    op_arm(n, g->timer, at);
  }
}

static void finish(struct groups *gs)
{
  struct node *n = gs->node;
  assert(!gs->answering);
  for (size_t i = 0; i < gs->count; i++) {
    assert(gs->list[i]->phase == PHASE_IDLE);
    reads_finish(gs->list[i]);
    admin_replies_finish(gs->list[i]);
  }
  gs->answering = true;
  answer_finished(gs);
  for (size_t i = 0; i < gs->count; i++) {
    struct node_group *g = gs->list[i];
    if (g->changed && !gs->stopped) {
      g->changed = false;
      n->behavior.changed(n->behavior.self, g->config.tag);
    }
  }
  gs->answering = false;
  if ((gs->rejoining || gs->lost_count > 0) && !gs->stopped) {
    rejoin_settle(gs);
  }
  for (size_t i = 0; i < gs->count && !gs->stopped; i++) {
    struct node_group *g = gs->list[i];
    if (g->raft != NULL && g->touched) {
      g->touched = false;
      set_timer(g);
    }
  }
  if (gs->finished_count > 0) {
    ask_turn(gs);
  }
}

static void turn_of(struct node_group *g)
{
  struct groups *gs = g->groups;
  g->due = false;
  if (gs->node->self == NULL) { /* it starts at init */
    return;
  }
  if (g->raft == NULL && group_start(g) != 0) {
    gs->stopped = true;
    node_fail(gs->node);
    return;
  }
  uint64_t now = node_now(gs->node);
  g->touched = true;
  if (!g->begun) {
    g->begun = true;
    group_step(g, &(struct raft_event){.type = RAFT_EVENT_TICK}, NULL);
    if (gs->full) {
      storage_tell_capacity(g);
    }
  }
  if (g->marks.digests != NULL && now >= g->marks.look_ns) {
    marks_turn(g, now);
  }
  if (gs->excluded_count > 0) {
    repair_turn(g, now);
  }
  proposals_turn(g, now);
  reads_turn(g);
  admin_requests_turn(g, now);
  settle(g);
}

static void groups_turn(struct node *n, struct op *op)
{
  struct groups *gs = n->groups;
  op_disarm(n, op);
  gs->turn_asked = false;
  for (size_t i = 0; i < gs->count && !gs->stopped; i++) {
    if (gs->list[i]->due) {
      turn_of(gs->list[i]);
    }
  }
  finish(gs);
}

static void groups_time(struct node *n, struct op *op)
{
  struct node_group *g = op->subject;
  op_disarm(n, op);
  if (n->groups->stopped) {
    return;
  }
  wal_release_memory(n->groups->wal);
  g->timed_ns = node_now(n);
  if (group_step(g, &(struct raft_event){.type = RAFT_EVENT_TICK}, NULL) == 0) {
    turn_of(g);
  }
  finish(n->groups);
}

/* ---- the end ---- */

static void groups_stop(struct node *n)
{
  struct groups *gs = n->groups;
  gs->stopped = true;
  for (size_t i = 0; i < gs->count; i++) {
    proposals_fail(gs->list[i], ERROR_STOPPED);
    reads_fail(gs->list[i], ERROR_STOPPED);
    admin_requests_stop(gs->list[i]);
  }
  finish(gs);
}

static bool groups_has_group(const struct node *n, struct slice name)
{
  return groups_find(n->groups, name) != NULL;
}

static const struct node_replica replica = {
    .start = groups_start,
    .receive = groups_receive,
    .has_group = groups_has_group,
    .stop = groups_stop,
    .free = groups_free,
};
