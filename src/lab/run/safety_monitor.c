/* Passes the observations of all nodes to one raft_safety per group. The table of effects is separate: only the simulator sees both the
 * answer that a client got and whether the proposal took effect on any node. */
#include "lab/run/safety_monitor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/mix.h"
#include "replica/group.h"
#include "sim/random.h"

#define SEQUENCE_MAX (UINT64_C(1) << 24) /* proposals per session that are checked; bounds the memory for a wrong sequence number */
#define DENIED       UINT64_MAX          /* instead of an index: the proposer was told that the proposal never takes effect */

/* The log indices at which the proposals of a session took effect. */
struct session {
  struct session *next;
  uint64_t id;
  uint64_t *index; /* by sequence number; 0 = not yet; or DENIED */
  uint64_t count;
};

struct group {
  struct group *next;
  struct raft_safety *watch;
  struct map sessions;
  struct session *first;
  struct map replicas; /* the struct node_group of each running member, by id */
  size_t name_len;
  char name[];
};

struct watched {
  uint64_t id;
  char name[24];
};

struct safety_monitor {
  struct sim *sim;
  struct node_observer hooks;
  struct group *groups; /* in the order of their first members */
  size_t group_count;
  struct watched *nodes;
  unsigned node_count;
  struct buf failure;
  const char *advice;
  uint64_t index;                 /* of the last entry or snapshot that was compared */
  struct difference **difference; /* NULL = nobody asks for an explanation */
  void (*failed)(void *arg);
  void *arg;
};

/* ---- groups ---- */

static struct group *need_group(struct safety_monitor *w, struct slice name)
{
  struct group **at = &w->groups;
  for (; *at != NULL; at = &(*at)->next) {
    if ((*at)->name_len == name.len && memcmp((*at)->name, name.ptr, name.len) == 0) {
      return *at;
    }
  }
  struct group *g = memory_must(calloc(1, sizeof *g + name.len + 1));
  g->watch = raft_safety_new();
  map_init(&g->sessions);
  map_init(&g->replicas);
  g->name_len = name.len;
  memcpy(g->name, name.ptr, name.len);
  w->group_count++;
  *at = g;
  return g;
}

static void free_group(struct group *g)
{
  while (g->first != NULL) {
    struct session *s = g->first;
    g->first = s->next;
    free(s->index);
    free(s);
  }
  map_free(&g->sessions);
  map_free(&g->replicas);
  raft_safety_free(g->watch);
  free(g);
}

static unsigned node_of(const struct safety_monitor *w, uint64_t id)
{
  unsigned i = 0;
  while (i < w->node_count && w->nodes[i].id != id) {
    i++;
  }
  return i < w->node_count ? i : SIM_NO_NODE;
}

/* ---- violations ---- */

/* Appends a message of raft_safety, with the member ids replaced by node names. */
static void append_named(const struct safety_monitor *w, const char *text, struct buf *out)
{
  while (*text != '\0') {
    size_t digits = strspn(text, "0123456789");
    unsigned node = digits == 0 ? SIM_NO_NODE : node_of(w, strtoull(text, NULL, 10));
    if (node != SIM_NO_NODE) {
      buf_append_str(out, w->nodes[node].name);
    } else {
      buf_append(out, text, digits == 0 ? 1 : digits);
    }
    text += digits == 0 ? 1 : digits;
  }
}

static const char *advice_of(const char *text)
{
  if (strstr(text, "outcome") != NULL || strstr(text, "state than elsewhere") != NULL) {
    return "the same commands came to something else on another replica: apply (or snapshot and restore) depends on more than the state "
           "and the command, such as the order of pairs, a variable outside the state, or the node; or a function given to raft:read has "
           "written to it";
  }
  return NULL;
}

static void note_failure(struct safety_monitor *w, const struct group *g, const char *text)
{
  buf_printf(&w->failure, "raft: group %s: ", g->name);
  append_named(w, text, &w->failure);
  w->advice = advice_of(text);
  if (w->advice != NULL && w->difference != NULL && *w->difference == NULL) {
    uint64_t first = w->index > SAFETY_MONITOR_STATE_EVERY ? w->index - SAFETY_MONITOR_STATE_EVERY : 1;
    *w->difference = difference_new(slice_of(g->name, g->name_len), first, w->index);
  }
  w->failed(w->arg);
}

static void look(struct safety_monitor *w, struct group *g)
{
  const char *failure = w->failure.len > 0 ? NULL : raft_safety_failure(g->watch);
  if (failure != NULL) {
    note_failure(w, g, failure);
  }
}

/* ---- replica/observer.h ---- */

static void on_started(void *self, struct slice group, const struct raft *r, const struct raft_recovered *recovered, uint64_t id,
                       uint64_t (*hash)(void *arg, uint64_t index), void *arg)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  sim_trace_mix(w->sim, mix_pair(id, recovered->term) ^ recovered->count);
  if (arg != NULL) {
    map_put(&g->replicas, id, arg);
  }
  raft_safety_started(g->watch, r, recovered, id, hash, arg);
  look(w, g);
}

static void on_stepped(void *self, struct slice group, uint64_t id, const struct raft_status *before, const struct raft_event *event,
                       const struct raft_update *update)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  sim_trace_mix(w->sim, mix_pair(mix_pair(id, event->type), update->commit) ^ update->append.sequence);
  raft_safety_stepped(g->watch, id, before, event, update);
  look(w, g);
}

static void on_sent(void *self, struct slice group, uint64_t id, const struct raft_message *message)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  raft_safety_sent(g->watch, id, message);
  look(w, g);
}

static void on_applied(void *self, struct slice group, uint64_t id, uint64_t index, uint64_t term, uint64_t outcome)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  sim_trace_mix(w->sim, mix_pair(mix_pair(id, index), outcome));
  w->index = index;
  raft_safety_applied(g->watch, id, index, term, outcome);
  look(w, g);
}

static void on_restored(void *self, struct slice group, uint64_t id, uint64_t index, uint64_t outcome)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  sim_trace_mix(w->sim, mix_pair(mix_pair(id, index), outcome));
  w->index = index;
  raft_safety_restored(g->watch, id, index, outcome);
  look(w, g);
}

static void on_ended(void *self, struct slice group, uint64_t id)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  map_remove(&g->replicas, id);
  raft_safety_ended(g->watch, id);
  look(w, g);
}

/* ---- effects ---- */

static struct session *need_session(struct group *g, uint64_t id)
{
  struct session *s = map_get(&g->sessions, id);
  if (s == NULL) {
    s = memory_must(calloc(1, sizeof *s));
    s->id = id;
    s->next = g->first;
    g->first = s;
    map_put(&g->sessions, id, s);
  }
  return s;
}

static void make_room(struct session *s, uint64_t sequence)
{
  uint64_t count = s->count < 64 ? 64 : s->count;
  while (count <= sequence) {
    count *= 2;
  }
  if (count > s->count) {
    s->index = memory_must(realloc(s->index, (size_t)count * sizeof *s->index));
    memset(s->index + s->count, 0, (size_t)(count - s->count) * sizeof *s->index);
    s->count = count;
  }
}

static void note_twice(struct safety_monitor *w, const struct group *g, uint64_t id, const struct session *s, uint64_t sequence,
                       uint64_t index)
{
  char text[240];
  snprintf(text, sizeof text,
           "member %" PRIu64 ": proposal %" PRIu64 " of session %" PRIu64 " took effect at index %" PRIu64 " and at index %" PRIu64
           " (at most one result per proposal)",
           id, sequence, s->id, s->index[sequence], index);
  note_failure(w, g, text);
}

static void note_denied(struct safety_monitor *w, const struct group *g, uint64_t id, const struct session *s, uint64_t sequence,
                        uint64_t index)
{
  char text[240];
  snprintf(text, sizeof text,
           "member %" PRIu64 ": proposal %" PRIu64 " of session %" PRIu64 " took effect at index %" PRIu64
           ", and was answered with an error that says it never does",
           id, sequence, s->id, index);
  note_failure(w, g, text);
}

/* The entry of a proposal in the session's table; NULL = not checked, after a first violation or beyond SEQUENCE_MAX. */
static uint64_t *place_of(struct safety_monitor *w, struct session *s, uint64_t sequence)
{
  if (sequence >= SEQUENCE_MAX || w->failure.len > 0) {
    return NULL;
  }
  make_room(s, sequence);
  return &s->index[sequence];
}

static void on_effect(void *self, struct slice group, uint64_t id, uint64_t session, uint64_t sequence, uint64_t index)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  struct session *s = need_session(g, session);
  uint64_t *known = place_of(w, s, sequence);
  if (known == NULL) {
    return;
  }
  if (*known == DENIED) {
    note_denied(w, g, id, s, sequence, index);
  } else if (*known != 0 && *known != index) {
    note_twice(w, g, id, s, sequence, index);
  }
  *known = index;
}

static void on_denied(void *self, struct slice group, uint64_t id, uint64_t session, uint64_t sequence)
{
  struct safety_monitor *w = self;
  struct group *g = need_group(w, group);
  struct session *s = need_session(g, session);
  uint64_t *known = place_of(w, s, sequence);
  if (known == NULL) {
    return;
  }
  if (*known != 0 && *known != DENIED) {
    note_denied(w, g, id, s, sequence, *known);
  }
  *known = DENIED;
}

/* ---- replicas that differ ---- */

static void on_command(void *self, struct slice group, uint64_t id, const struct observer_command *command)
{
  const struct safety_monitor *w = self;
  difference_watch(*w->difference, group, w->nodes[node_of(w, id)].name, command);
}

void safety_monitor_examine(struct safety_monitor *w, struct difference **difference)
{
  w->difference = difference;
  w->hooks.command = *difference != NULL ? on_command : NULL;
}

/* Compares each replica with the one before it that has applied as much. */
static void compare_states(struct safety_monitor *w, const struct group *g)
{
  uint64_t *hashes = memory_zeroed(w->node_count, sizeof *hashes);
  struct map by_index;
  map_init(&by_index);
  for (unsigned i = 0; i < w->node_count && w->failure.len == 0; i++) {
    struct node_group *replica = map_get(&g->replicas, w->nodes[i].id);
    w->index = replica != NULL ? observer_applied(replica) : 0;
    hashes[i] = w->index > 0 ? observer_state_hash(replica) : 0;
    const uint64_t *other = hashes[i] != 0 ? map_put(&by_index, w->index, &hashes[i]) : NULL;
    if (other != NULL && *other != hashes[i]) {
      char text[160];
      snprintf(text, sizeof text, "member %s, index %" PRIu64 ": ends with another state than elsewhere (state machine safety)",
               w->nodes[i].name, w->index);
      note_failure(w, g, text);
    }
  }
  map_free(&by_index);
  free(hashes);
}

void safety_monitor_finish(struct safety_monitor *w)
{
  for (const struct group *g = w->groups; g != NULL; g = g->next) {
    compare_states(w, g);
  }
}

/* ---- the whole ---- */

struct safety_monitor *safety_monitor_new(struct sim *sim, unsigned count, void (*failed)(void *arg), void *arg)
{
  struct safety_monitor *w = memory_must(calloc(1, sizeof *w));
  w->sim = sim;
  w->nodes = memory_must(calloc(count, sizeof *w->nodes));
  w->node_count = count;
  w->failed = failed;
  w->arg = arg;
  w->hooks = (struct node_observer){
      .self = w,
      .state_every = SAFETY_MONITOR_STATE_EVERY,
      .started = on_started,
      .stepped = on_stepped,
      .sent = on_sent,
      .applied = on_applied,
      .restored = on_restored,
      .effect = on_effect,
      .denied = on_denied,
      .ended = on_ended,
  };
  return w;
}

void safety_monitor_free(struct safety_monitor *w)
{
  while (w->groups != NULL) {
    struct group *g = w->groups;
    w->groups = g->next;
    free_group(g);
  }
  buf_free(&w->failure);
  free(w->nodes);
  free(w);
}

void safety_monitor_name(struct safety_monitor *w, unsigned node, const char *name)
{
  struct watched *n = &w->nodes[node];
  snprintf(n->name, sizeof n->name, "%s", name);
  n->id = node_group_member_id(slice_of(name, strlen(name)));
}

const struct node_observer *safety_monitor_hooks(const struct safety_monitor *w)
{
  return &w->hooks;
}

size_t safety_monitor_groups(const struct safety_monitor *w)
{
  return w->group_count;
}

unsigned safety_monitor_leader(const struct safety_monitor *w, uint64_t word)
{
  unsigned count = 0;
  for (const struct group *g = w->groups; g != NULL; g = g->next) {
    count += raft_safety_leader(g->watch) != 0;
  }
  if (count == 0) {
    return SIM_NO_NODE;
  }
  uint64_t left = random_below(word, count);
  for (const struct group *g = w->groups;; g = g->next) {
    assert(g != NULL);
    uint64_t leader = raft_safety_leader(g->watch);
    if (leader != 0 && left-- == 0) {
      return node_of(w, leader);
    }
  }
}

bool safety_monitor_spares_one(const struct safety_monitor *w)
{
  bool spares = true;
  for (const struct group *g = w->groups; g != NULL; g = g->next) {
    spares &= raft_safety_survives_disk_loss(g->watch);
  }
  return spares;
}

struct slice safety_monitor_failure(const struct safety_monitor *w)
{
  return buf_slice(&w->failure);
}

const char *safety_monitor_advice(const struct safety_monitor *w)
{
  return w->advice;
}

void safety_monitor_stats(const struct safety_monitor *w, struct raft_safety_stats *out)
{
  *out = (struct raft_safety_stats){0};
  for (const struct group *g = w->groups; g != NULL; g = g->next) {
    const struct raft_safety_stats *s = raft_safety_stats(g->watch);
    out->steps += s->steps;
    out->leaders += s->leaders;
    out->committed += s->committed;
    out->applied += s->applied;
    out->restored += s->restored;
    out->starts += s->starts;
  }
}
