/* Snapshots: taking, receiving and restoring them. Large states are encoded in a forked child, so that the event loop goes on.
 *
 * The data is a line of JSON, {"digest":"…","sessions":[…]}, followed by the service's state. Sessions are included because a restored
 * replica must recognize repeated proposals, too. The metadata has the members at that index:
 * {"configuration":{…},"configuration_index":…}. */
#include <inttypes.h>
#include <stdio.h>

#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"
#include "json/scan.h"
#include "json/write.h"

/* ---- the form ---- */

static void write_head(struct node_group *g, struct buf *out)
{
  buf_printf(out, "{\"digest\":\"%016" PRIx64 "\",\"sessions\":", g->digest);
  sessions_encode(g->sessions, out);
  buf_append_str(out, "}\n");
}

static bool read_digest(struct slice value, uint64_t *out)
{
  *out = 0;
  for (size_t i = 1; i + 1 < value.len; i++) {
    char c = value.ptr[i];
    unsigned digit = c >= '0' && c <= '9' ? (unsigned)(c - '0') : c >= 'a' && c <= 'f' ? (unsigned)(c - 'a') + 10 : 16;
    if (digit == 16) {
      return false;
    }
    *out = *out << 4 | digit;
  }
  return value.len == 18;
}

/* Splits a snapshot into its first line, with digest and sessions, and the state. */
static bool read_head(struct slice data, uint64_t *digest, struct slice *sessions, struct slice *state)
{
  const char *end = data.len > 0 ? memchr(data.ptr, '\n', data.len) : NULL;
  struct json_error error;
  if (end == NULL) {
    return false;
  }
  struct slice head = slice_of(data.ptr, (size_t)(end - data.ptr));
  if (head.len == 0 || head.ptr[0] != '{' || json_scan(head, &error) != 0) {
    return false;
  }
  struct slice hex;
  json_find(head, {SLICE("digest"), &hex}, {SLICE("sessions"), sessions});
  *state = slice_of(end + 1, data.len - head.len - 1);
  return read_digest(hex, digest) && sessions->len > 0;
}

static void write_meta(struct groups *gs, const struct raft_configuration *c, uint64_t index, struct buf *out)
{
  buf_append_str(out, "{\"configuration\":");
  wire_encode_configuration(out, c, &gs->wire);
  buf_append_str(out, ",\"configuration_index\":");
  wire_write_number(out, index);
  buf_append_char(out, '}');
}

int snapshot_read_meta(struct groups *gs, struct slice meta, struct raft_configuration *configuration, uint64_t *configuration_index)
{
  struct json_error error;
  struct slice members, index;
  bool found = meta.len > 0 && json_scan(meta, &error) == 0 &&
               json_find(meta, {SLICE("configuration"), &members}, {SLICE("configuration_index"), &index});
  if (!found || members.len == 0 || index.len == 0 || wire_decode_configuration(members, configuration, &gs->wire) != 0 ||
      !wire_read_number(index, configuration_index)) {
    node_log(gs->node, LOG_ERROR, "a snapshot's members cannot be read: %.*s", (int)meta.len, meta.ptr);
    return ERROR_CORRUPT;
  }
  return 0;
}

/* ---- restoring ---- */

int snapshot_restore(struct node_group *g, uint64_t index, uint64_t term, struct slice data, const struct raft_configuration *members)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  uint64_t digest = 0;
  struct slice sessions;
  struct slice state = slice_of("", 0);
  if (index > 0 && (!read_head(data, &digest, &sessions, &state) || sessions_decode(g->sessions, sessions) != 0)) {
    node_log(n, LOG_ERROR, "raft %.*s: the snapshot of entry %llu cannot be read", (int)g->name.len, g->name.data,
             (unsigned long long)index);
    return ERROR_CORRUPT;
  }
  gs->node->applying = true;
  int error = n->behavior.restore(n->behavior.self, g->config.tag, state);
  gs->node->applying = false;
  if (error != 0) {
    node_log(n, LOG_ERROR, "raft %.*s: the state of entry %llu could not be restored: %s", (int)g->name.len, g->name.data,
             (unsigned long long)index, error_text(error));
    return error;
  }
  g->digest = digest;
  g->applied = index;
  g->applied_term = term;
  g->members = *members;
  g->bytes_since_snapshot = 0;
  g->last_size = data.len;
  return 0;
}

uint64_t snapshot_outcome(struct node_group *g, struct slice data)
{
  uint64_t digest;
  struct slice sessions;
  struct slice state;
  return read_head(data, &digest, &sessions, &state) ? group_outcome(g, g->applied, &state) : 0;
}

/* ---- taking ---- */

static uint64_t growth_wanted(const struct node_group *g)
{
  uint64_t bytes = g->config.snapshot_bytes > g->last_size ? g->config.snapshot_bytes : g->last_size;
  return bytes > UINT64_MAX / g->grow_more ? UINT64_MAX : bytes * g->grow_more;
}

static int encode(struct node_group *g, struct buf *out)
{
  const struct node *n = g->groups->node;
  write_head(g, out);
  g->groups->node->applying = true;
  int error = n->behavior.snapshot(n->behavior.self, g->config.tag, out);
  g->groups->node->applying = false;
  if (error != 0) {
    return ERROR_ABORT; /* not the service's own code: ERROR_CRASH means that the child has died */
  }
  return out->len > g->config.snapshot_max_bytes ? ERROR_TOO_LARGE : 0;
}

/* A node_child_fn. The child's log lines would be lost, so they are returned if there is no snapshot. */
static int encode_in_child(void *arg, struct buf *out)
{
  struct node_group *g = arg;
  struct node *n = g->groups->node;
  struct buf said = {0};
  n->captured_log = &said;
  int error = encode(g, out);
  n->captured_log = NULL;
  if (error != 0) {
    buf_clear(out);
    buf_append_slice(out, buf_slice(&said));
  }
  buf_free(&said);
  return error;
}

/* Stores the encoded state of g->snapshot_index. */
static void keep(struct node_group *g, struct buf *data)
{
  struct groups *gs = g->groups;
  uint64_t made_at;
  const struct raft_configuration *c = raft_configuration_at(g->raft, g->snapshot_index, &made_at);
  buf_clear(&gs->scratch);
  write_meta(gs, c, made_at, &gs->scratch);
  g->grow_more = 1;
  g->last_size = data->len;
  g->snapshot = SNAPSHOT_OWN;
  wal_snapshot_save(gs->wal, g->number, g->snapshot_index, g->snapshot_term, buf_slice(&gs->scratch), data);
  storage_pump(gs);
}

/* Continues without a snapshot. The next one is taken after twice the log growth. */
static void skip_snapshot(struct node_group *g, int error)
{
  node_log(g->groups->node, LOG_WARN, "raft %.*s: no snapshot of entry %llu: %s. The log keeps growing.", (int)g->name.len, g->name.data,
           (unsigned long long)g->snapshot_index, error_text(error));
  g->grow_more *= g->grow_more < UINT64_C(1) << 32 ? 2 : 1;
}

static void take_here(struct node_group *g)
{
  struct buf data = {0};
  g->snapshot_index = g->applied;
  g->snapshot_term = g->applied_term;
  int error = encode(g, &data);
  if (error != 0) {
    skip_snapshot(g, error);
    buf_free(&data);
    return;
  }
  g->bytes_since_snapshot = 0;
  keep(g, &data);
}

static void tell_copied(const struct groups *gs, bool begins)
{
  const struct node_behavior *b = &gs->node->behavior;
  if (b->child_running != NULL) {
    b->child_running(b->self, begins);
  }
}

/* A child process has finished. Its snapshot is dropped if the leader has sent another one meanwhile. */
static void on_child_done(void *arg, int error, struct buf *data)
{
  struct node_group *g = arg;
  struct groups *gs = g->groups;
  if (gs->stopped || gs->node->state == NODE_STOPPED) {
    return;
  }
  gs->making = false;
  tell_copied(gs, false);
  if (g->snapshot == SNAPSHOT_MAKING) {
    g->snapshot = SNAPSHOT_NONE;
    if (error == 0) {
      keep(g, data);
    } else if (error == ERROR_CRASH) {
      take_here(g);
    } else {
      if (data->len > 0) {
        node_log_text(gs->node, LOG_ERROR, buf_slice(data));
      }
      skip_snapshot(g, error);
    }
  }
  for (size_t i = 0; i < gs->count; i++) {
    group_schedule(gs->list[i]); /* other groups may be waiting to take theirs */
  }
  node_stop_if_idle(gs->node);
}

static void take(struct node_group *g)
{
  struct groups *gs = g->groups;
  const struct node_env *env = &gs->node->env;
  /* what has been applied since has mostly replaced what was there */
  uint64_t about = g->last_size > 0 ? g->last_size : g->bytes_since_snapshot;
  if (env->run_in_child == NULL || !env->run_in_child(env->self, (size_t)about, encode_in_child, on_child_done, g)) {
    take_here(g);
    return;
  }
  gs->making = true;
  tell_copied(gs, true);
  g->snapshot = SNAPSHOT_MAKING;
  g->snapshot_index = g->applied;
  g->snapshot_term = g->applied_term;
  g->bytes_since_snapshot = 0;
}

/* Whether a requested snapshot would contain new entries. */
static bool is_asked(const struct node_group *g)
{
  struct raft_status status;
  if (!g->snapshot_asked) {
    return false;
  }
  raft_status(g->raft, &status);
  return g->applied > status.snapshot_index;
}

void snapshot_consider(struct node_group *g)
{
  if (g->snapshot == SNAPSHOT_NONE && !g->groups->stopped && !g->groups->making) {
    bool wanted = g->bytes_since_snapshot >= growth_wanted(g) || is_asked(g);
    g->snapshot_asked = false;
    if (wanted) {
      take(g);
    }
  }
}

void node_group_snapshot(struct node_group *g)
{
  if (g->raft != NULL && !g->groups->stopped) {
    g->snapshot_asked = true;
    group_schedule(g);
  }
}

/* ---- receiving ---- */

void snapshot_chunk(struct node_group *g, const struct raft_chunk *chunk, struct slice bytes)
{
  struct groups *gs = g->groups;
  assert(chunk->length == bytes.len);
  if (chunk->offset == 0) {
    buf_clear(&g->incoming);
  }
  assert(chunk->offset == g->incoming.len);
  buf_append_slice(&g->incoming, bytes);
  if (!chunk->last) {
    return;
  }
  buf_clear(&gs->scratch);
  write_meta(gs, chunk->configuration, chunk->configuration_index, &gs->scratch);
  g->incoming_members = chunk->configuration_index > 0 ? *chunk->configuration : g->first;
  g->snapshot = SNAPSHOT_RECEIVED;
  g->snapshot_index = chunk->index;
  g->snapshot_term = chunk->log_term;
  wal_snapshot_save(gs->wal, g->number, chunk->index, chunk->log_term, buf_slice(&gs->scratch), &g->incoming);
  storage_pump(gs);
}

/* Whether the received bytes are a valid snapshot. */
static bool is_snapshot(struct node_group *g, struct slice data)
{
  uint64_t digest;
  struct slice sessions;
  struct slice state;
  if (read_head(data, &digest, &sessions, &state)) {
    return true;
  }
  node_log(g->groups->node, LOG_WARN, "raft %.*s: a snapshot of entry %llu that was received cannot be read", (int)g->name.len,
           g->name.data, (unsigned long long)g->snapshot_index);
  return false;
}

/* Restores the received snapshot, with which the log now begins. */
static void install(struct node_group *g, struct slice data)
{
  struct groups *gs = g->groups;
  const struct node_observer *observer = gs->node->config.observer;
  if (snapshot_restore(g, g->snapshot_index, g->snapshot_term, data, &g->incoming_members) != 0) {
    groups_fail(gs, "raft %.*s: the node stops: its state is lost", (int)g->name.len, g->name.data);
    return;
  }
  node_log(gs->node, LOG_INFO, "raft %.*s: installed a snapshot of entry %llu, %zu bytes", (int)g->name.len, g->name.data,
           (unsigned long long)g->snapshot_index, data.len);
  if (observer != NULL) {
    observer->restored(observer->self, buf_slice(&g->name), gs->self, g->applied, snapshot_outcome(g, data));
  }
  proposals_check_session(g, g->applied);
}

/* Data of the snapshot that has become durable. */
static struct slice settled_data(const struct node_group *g, uint64_t index)
{
  struct slice meta;
  struct slice data;
  bool there = wal_snapshot_get(g->groups->wal, g->number, index, &meta, &data);
  assert(there);
  (void)there;
  return data;
}

/* The core decides whether the snapshot is still needed: its log may have passed that index meanwhile. */
static void settle_received(struct node_group *g)
{
  uint64_t index = g->snapshot_index;
  bool ok = is_snapshot(g, settled_data(g, index));
  struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_RESTORED, .install = {.index = index, .ok = ok}};
  if (group_step(g, &event, NULL) == 0 && g->applied < index && g->commit >= index) {
    install(g, settled_data(g, index));
  }
}

static void settle_own(struct node_group *g)
{
  uint64_t index = g->snapshot_index;
  size_t size = settled_data(g, index).len;
  node_log(g->groups->node, LOG_INFO, "raft %.*s: took a snapshot of entry %llu, %zu bytes", (int)g->name.len, g->name.data,
           (unsigned long long)index, size);
  group_step(g, &(struct raft_event){.type = RAFT_EVENT_SNAPSHOT_TAKEN, .snapshot = {.index = index, .size = size}}, NULL);
}

bool snapshot_is_durable(const struct node_group *g)
{
  return (g->snapshot == SNAPSHOT_OWN || g->snapshot == SNAPSHOT_RECEIVED) &&
         wal_snapshot_durable(g->groups->wal, g->number, g->snapshot_index);
}

bool snapshot_settle(struct node_group *g)
{
  struct groups *gs = g->groups;
  if (gs->stopped || !snapshot_is_durable(g)) {
    return false;
  }
  bool own = g->snapshot == SNAPSHOT_OWN;
  g->snapshot_lacks_space = false;
  g->snapshot = SNAPSHOT_NONE;
  if (own) {
    settle_own(g);
  } else {
    settle_received(g);
  }
  return true;
}
