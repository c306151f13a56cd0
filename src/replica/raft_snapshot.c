/* Snapshots: taking, receiving and restoring them. Large states are encoded in a forked child, so that the event loop goes on.
 *
 * The data is a line of JSON, {"digest":"…","sessions":[…]}, followed by the service's state. Sessions are included because a restored
 * replica must recognize repeated proposals, too. The metadata has the members at that index:
 * {"configuration":{…},"configuration_index":…}. */
#include <inttypes.h>
#include <stdio.h>

#include "base/huge_pages.h"
#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"
#include "json/scan.h"
#include "json/write.h"

#define OLD_MAX_BYTES (1u << 30) /* builds without marks accept no larger snapshot */

enum {
  MEMORY_PER_BYTE = 4,    /* bytes of the service's memory, garbage included, that count as one of an encoded state */
  FORKS_REFUSED_MAX = 30, /* attempts to get a child, one a second, until a large state is encoded on the loop after all */
  SENDING_GROWTH = 4,     /* factor on the log growth while a large snapshot is sent: a newer one makes the transfer begin again */
};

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
  g->state_bytes = state.len;
  g->state_memory = index > 0 ? snapshot_service_memory(g) : 0;
  marks_restored(g);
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

size_t snapshot_service_memory(const struct node_group *g)
{
  const struct node_behavior *b = &g->groups->node->behavior;
  return b->memory != NULL ? b->memory(b->self) : 0;
}

/* The log says nothing about the size: one command may create a million keys, and a million may overwrite one. */
uint64_t snapshot_estimate(const struct node_group *g)
{
  size_t memory = snapshot_service_memory(g);
  return g->state_bytes + (memory > g->state_memory ? (memory - g->state_memory) / MEMORY_PER_BYTE : 0);
}

/* What is known of an encoded state. It follows the snapshot, if any, in the output of a child. */
struct measure {
  uint64_t bytes;
  uint64_t hash; /* 0 = not wanted */
};

static void append_measure(struct buf *out, size_t begin, bool hashes)
{
  struct slice state = slice_of(buf_reserve(out, 1) - (out->len - begin), out->len - begin);
  struct measure measure = {state.len, hashes ? mix_bytes(0, state) | 1 : 0};
  buf_append(out, &measure, sizeof measure);
}

static void take_measure(struct node_group *g, uint64_t index, struct buf *data)
{
  struct measure measure;
  data->len -= sizeof measure;
  memcpy(&measure, data->data + data->len, sizeof measure);
  g->state_bytes = measure.bytes;
  g->state_memory = g->encoding_memory;
  if (measure.hash != 0) {
    marks_hashed(g, index, measure.hash);
  }
}

static uint64_t growth_wanted(const struct node_group *g)
{
  uint64_t bytes = g->config.snapshot_bytes > g->last_size ? g->config.snapshot_bytes : g->last_size;
  return bytes > UINT64_MAX / g->grow_more ? UINT64_MAX : bytes * g->grow_more;
}

static int encode(struct node_group *g, struct buf *out)
{
  const struct node *n = g->groups->node;
  write_head(g, out);
  size_t begin = out->len;
  g->groups->node->applying = true;
  int error = n->behavior.snapshot(n->behavior.self, g->config.tag, out);
  g->groups->node->applying = false;
  if (error != 0) {
    return ERROR_ABORT; /* not the service's own code: ERROR_CRASH means that the child has died */
  }
  if (out->len > OLD_MAX_BYTES && marks_have_old_member(g)) {
    node_log(n, LOG_ERROR, "raft %s: a member runs an older vortex-lua, which accepts no snapshot above 1 GiB: upgrade it", g->name.data);
    return ERROR_TOO_LARGE;
  }
  if (out->len > g->config.snapshot_max_bytes) {
    return ERROR_TOO_LARGE;
  }
  append_measure(out, begin, g->marks.own.index == g->applied);
  return 0;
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
static void store(struct node_group *g, enum snapshot_kind kind, struct buf *data)
{
  struct groups *gs = g->groups;
  uint64_t made_at;
  const struct raft_configuration *c = raft_configuration_at(g->raft, g->snapshot_index, &made_at);
  buf_clear(&gs->scratch);
  write_meta(gs, c, made_at, &gs->scratch);
  g->grow_more = 1;
  g->last_size = data->len;
  g->snapshot = kind;
  wal_snapshot_save(gs->wal, g->number, g->snapshot_index, g->snapshot_term, buf_slice(&gs->scratch), data);
  storage_pump(gs);
}

static void keep(struct node_group *g, struct buf *data)
{
  take_measure(g, g->snapshot_index, data);
  store(g, SNAPSHOT_OWN, data);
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
  if (g->hash_index != 0 && error == 0) {
    take_measure(g, g->hash_index, data);
  }
  g->hash_index = 0;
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

static bool start_child(struct node_group *g, node_child_fn make)
{
  struct groups *gs = g->groups;
  const struct node_env *env = &gs->node->env;
  if (gs->making || env->run_in_child == NULL || !env->run_in_child(env->self, (size_t)snapshot_estimate(g), make, on_child_done, g)) {
    return false;
  }
  gs->making = true;
  g->forks_refused = 0;
  tell_copied(gs, true);
  return true;
}

static void take(struct node_group *g)
{
  const struct node *n = g->groups->node;
  g->encoding_memory = snapshot_service_memory(g);
  if (!start_child(g, encode_in_child)) {
    if (n->env.run_in_child != NULL && snapshot_estimate(g) >= SNAPSHOT_LARGE_BYTES && g->forks_refused < FORKS_REFUSED_MAX) {
      g->forks_refused++;
      g->fork_ns = node_now(n) + NODE_S_NS;
      g->snapshot_asked = true;
    } else {
      take_here(g);
    }
    return;
  }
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

static bool is_being_sent(const struct node_group *g)
{
  return g->last_size >= SNAPSHOT_LARGE_BYTES && g->bytes_since_snapshot / SENDING_GROWTH < growth_wanted(g) && g->snapshot_sent_ns != 0 &&
         node_now(g->groups->node) < g->snapshot_sent_ns + g->config.election_timeout_ns;
}

static bool may_take(const struct node_group *g)
{
  const struct groups *gs = g->groups;
  return g->snapshot == SNAPSHOT_NONE && !gs->stopped && !gs->making && !g->repair.paused &&
         (g->forks_refused == 0 || node_now(gs->node) >= g->fork_ns);
}

void snapshot_consider(struct node_group *g)
{
  if (may_take(g)) {
    bool wanted = (g->bytes_since_snapshot >= growth_wanted(g) && !is_being_sent(g)) || is_asked(g);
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

/* ---- hashing ---- */

static int measure_state(void *arg, struct buf *out)
{
  struct node_group *g = arg;
  struct node *n = g->groups->node;
  struct buf state = {0};
  n->applying = true;
  int error = n->behavior.snapshot(n->behavior.self, g->config.tag, &state);
  n->applying = false;
  append_measure(&state, 0, error == 0);
  buf_append(out, state.data + state.len - sizeof(struct measure), sizeof(struct measure));
  buf_free(&state);
  return error == 0 ? 0 : ERROR_ABORT;
}

static int measure_in_child(void *arg, struct buf *out)
{
  struct node *n = ((struct node_group *)arg)->groups->node;
  struct buf said = {0};
  n->captured_log = &said;
  int error = measure_state(arg, out);
  n->captured_log = NULL;
  buf_free(&said);
  return error;
}

/* If a snapshot is due soon, one encoding serves both. A large state gets no hash while another child runs. */
void snapshot_hash(struct node_group *g)
{
  bool large = snapshot_estimate(g) >= SNAPSHOT_LARGE_BYTES;
  if (may_take(g) && g->grow_more == 1 && g->bytes_since_snapshot >= growth_wanted(g) / 2 && !is_being_sent(g)) {
    take(g);
  } else if (start_child(g, measure_in_child)) {
    g->encoding_memory = snapshot_service_memory(g);
    g->hash_index = g->applied;
  } else if (!large) {
    struct buf out = {0};
    g->encoding_memory = snapshot_service_memory(g);
    if (measure_state(g, &out) == 0) {
      take_measure(g, g->applied, &out);
    }
    buf_free(&out);
  }
}

/* ---- receiving ---- */

void snapshot_chunk(struct node_group *g, const struct raft_chunk *chunk, struct slice bytes)
{
  struct groups *gs = g->groups;
  assert(chunk->length == bytes.len);
  if (chunk->offset == 0) {
    buf_clear(&g->incoming);
    huge_pages_reserve(&g->incoming, (size_t)chunk->size);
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

void snapshot_adopt(struct node_group *g, uint64_t index, struct buf *data)
{
  struct raft_entry entry;
  uint64_t made_at;
  g->snapshot_index = index;
  if (raft_entry(g->raft, index, &entry) && is_snapshot(g, buf_slice(data))) {
    const struct raft_configuration *members = raft_configuration_at(g->raft, index, &made_at);
    g->incoming_members = made_at > 0 ? *members : g->first;
    g->snapshot_term = entry.term;
    store(g, SNAPSHOT_FETCHED, data);
  }
}

static void settle_fetched(struct node_group *g)
{
  uint64_t index = g->snapshot_index;
  struct raft_status status;
  struct raft_event event = {.type = RAFT_EVENT_SNAPSHOT_TAKEN, .snapshot = {.index = index, .size = settled_data(g, index).len}};
  if (!g->repair.paused || group_step(g, &event, NULL) != 0) {
    return;
  }
  raft_status(g->raft, &status);
  if (status.snapshot_index == index) {
    install(g, settled_data(g, index));
  }
  if (status.snapshot_index == index && !g->groups->stopped) {
    repair_end(g);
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
  return g->snapshot != SNAPSHOT_NONE && g->snapshot != SNAPSHOT_MAKING &&
         wal_snapshot_durable(g->groups->wal, g->number, g->snapshot_index);
}

bool snapshot_settle(struct node_group *g)
{
  struct groups *gs = g->groups;
  if (gs->stopped || !snapshot_is_durable(g)) {
    return false;
  }
  enum snapshot_kind kind = g->snapshot;
  g->snapshot_lacks_space = false;
  g->snapshot = SNAPSHOT_NONE;
  if (kind == SNAPSHOT_OWN) {
    settle_own(g);
  } else if (kind == SNAPSHOT_FETCHED) {
    settle_fetched(g);
  } else {
    settle_received(g);
  }
  return true;
}
