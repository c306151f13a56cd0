/* Creation, stop and identity of a node. When it is stopped, running tasks get up to NODE_STOP_TIMEOUT_NS to finish. */
#include "node/node.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/memory.h"
#include "node/internal.h"

struct node_config node_config_default(void)
{
  return (struct node_config){
      .line_max_bytes = 16u << 20,
      .late_reply_ns = 4500 * NODE_MS_NS,
      .hold_ns = NODE_S_NS,
  };
}

struct node *node_new(const struct node_config *config, const struct node_env *env, const struct node_behavior *behavior)
{
  struct node *n = calloc(1, sizeof *n);
  if (n == NULL) {
    abort();
  }
  n->config = *config;
  n->env = *env;
  n->behavior = *behavior;
  endpoints_init(&n->endpoints, NODE_CLIENTS_MAX);
  heap_init(&n->timers);
  map_init(&n->ops);
  n->wake_asked_ns = UINT64_MAX;
  list_init(&n->held);
  list_init(&n->waiting);
  /* Message ids begin at a random number, so that a late reply to an earlier process does not match, and above the ids that scripts
   * choose by counting from 1. */
  n->first_rpc_id = (UINT64_C(1) << 30) + n->env.random(n->env.self) % (UINT64_C(1) << 30);
  n->next_rpc_id = n->first_rpc_id;
  return n;
}

void node_free(struct node *n)
{
  if (n == NULL) {
    return;
  }
  if (n->replica != NULL) {
    n->replica->free(n);
  }
  send_forget_held(n);
  receive_forget_waiting(n);
  for (size_t i = 0; i < n->ops.cap; i++) {
    free(n->ops.slots[i].value);
  }
  while (n->free_ops != NULL) {
    struct op *op = n->free_ops;
    n->free_ops = op->next_free;
    free(op);
  }
  map_free(&n->ops);
  heap_free(&n->timers);
  endpoints_free(&n->endpoints);
  free(n->founders);
  buf_free(&n->line_head);
  buf_free(&n->line);
  buf_free(&n->scratch);
  buf_free(&n->names);
  buf_free(&n->init_token);
  free(n);
}

/* Logs the number of suppressed warnings. */
static void report_suppressed(struct node *n)
{
  if (n->warn_suppressed > 0) {
    node_log(n, LOG_WARN, "%llu more warnings of this kind were not written", (unsigned long long)n->warn_suppressed);
    n->warn_suppressed = 0;
  }
}

bool node_may_warn(struct node *n)
{
  uint64_t now = n->env.now(n->env.self);
  if (n->warn_window_ns == 0 || now - n->warn_window_ns >= NODE_S_NS) {
    report_suppressed(n);
    n->warn_window_ns = now;
    n->warn_count = 0;
  }
  if (n->warn_count == NODE_WARNINGS_PER_S) {
    n->warn_suppressed++;
    return false;
  }
  n->warn_count++;
  return true;
}

static void stop_replica(struct node *n)
{
  if (n->replica != NULL) {
    n->replica->stop(n);
  }
}

/* Ends the node. The service's stop callback runs last, when all held lines have been sent. */
static void finish(struct node *n)
{
  if (n->state == NODE_STOPPED) {
    return;
  }
  stop_replica(n);
  receive_refuse_waiting(n);
  send_release(n, NULL);
  if (n->env.leaving != NULL) {
    n->env.leaving(n->env.self);
  }
  n->behavior.stop(n->behavior.self);
  n->state = NODE_STOPPED;
  report_suppressed(n);
}

static void stop_due(struct node *n, struct op *op)
{
  op_free(n, op);
  node_stop(n);
}

void node_stop(struct node *n)
{
  if (n->state >= NODE_STOPPING) {
    finish(n);
    return;
  }
  bool began = n->state == NODE_RUNNING;
  n->state = NODE_STOPPING;
  if (!began) {
    finish(n);
    return;
  }
  op_arm(n, op_new(n, stop_due, NULL), n->env.now(n->env.self) + NODE_STOP_TIMEOUT_NS);
  op_fail_rpcs(n);
  stop_replica(n);
  node_stop_if_idle(n);
}

void node_stop_if_idle(struct node *n)
{
  if (n->state == NODE_STOPPED) {
    return;
  }
  bool replays = n->ready && n->waiting_count > 0; /* deferred requests are still to be handled */
  if (n->failed || (n->state == NODE_STOPPING && !replays && !n->behavior.busy(n->behavior.self))) {
    finish(n);
  }
}

void node_wake(struct node *n)
{
  if (n->state == NODE_STOPPED) {
    return;
  }
  op_run_due(n);
  node_stop_if_idle(n);
}

void node_fail(struct node *n)
{
  n->failed = true;
  /* This may be a call from within the service, so the node ends in the next call from its environment. */
  op_arm(n, op_new(n, stop_due, NULL), 0);
}

void node_fail_by_disk(struct node *n)
{
  n->failed_by_disk = n->failed_by_disk || !n->failed;
  node_fail(n);
}

void node_flush(struct node *n)
{
  send_release(n, NULL);
}

enum node_state node_state(const struct node *n)
{
  return n->state;
}

bool node_failed(const struct node *n)
{
  return n->failed;
}

bool node_failed_by_disk(const struct node *n)
{
  return n->failed_by_disk;
}

const struct node_stats *node_stats(const struct node *n)
{
  return &n->stats;
}

struct slice node_id(const struct node *n)
{
  assert(n->self != NULL);
  return endpoint_name(n->self);
}

size_t node_member_count(const struct node *n)
{
  return n->endpoints.member_count;
}

struct slice node_member(const struct node *n, size_t i)
{
  assert(i < n->endpoints.member_count);
  return endpoint_name(n->endpoints.members[i]);
}

bool node_is_member(const struct node *n, struct slice name)
{
  const struct endpoint *endpoint = endpoints_find(&n->endpoints, name);
  return endpoint != NULL && endpoint->kind == ENDPOINT_MEMBER;
}

/* Fixes the founding members before the members change for the first time. */
static void keep_founders(struct node *n)
{
  if (n->founders == NULL) {
    n->founder_count = n->endpoints.member_count;
    n->founders = memory_zeroed(n->founder_count, sizeof *n->founders);
    memcpy(n->founders, n->endpoints.members, n->founder_count * sizeof *n->founders);
  }
}

size_t node_founder_count(const struct node *n)
{
  return n->founders == NULL ? n->endpoints.member_count : n->founder_count;
}

struct slice node_founder(const struct node *n, size_t i)
{
  assert(i < node_founder_count(n));
  return endpoint_name(n->founders == NULL ? n->endpoints.members[i] : n->founders[i]);
}

static bool is_among(struct slice name, const struct slice *names, size_t count)
{
  for (size_t i = 0; i < count; i++) {
    if (slice_equal(names[i], name)) {
      return true;
    }
  }
  return false;
}

void node_set_members(struct node *n, const struct slice *names, size_t count)
{
  struct endpoints *p = &n->endpoints;
  assert(n->self != NULL);
  keep_founders(n);
  for (size_t i = p->member_count; i-- > 0;) {
    if (p->members[i] != n->self && !is_among(endpoint_name(p->members[i]), names, count)) {
      endpoints_remove_member(p, endpoint_name(p->members[i]));
    }
  }
  for (size_t i = 0; i < count; i++) {
    endpoints_add_member(p, names[i]);
  }
  for (size_t i = 0, at = 0; i < count; i++) { /* the same order on all nodes: scripts may choose members by position */
    struct endpoint *member = endpoints_find(p, names[i]);
    for (size_t j = at; j < p->member_count; j++) {
      if (p->members[j] == member) {
        p->members[j] = p->members[at];
        p->members[at++] = member;
        break;
      }
    }
  }
}

uint64_t node_now(const struct node *n)
{
  return n->env.now(n->env.self);
}

uint64_t node_random(const struct node *n)
{
  return n->env.random(n->env.self);
}

void node_log_text(const struct node *n, enum log_level level, struct slice text)
{
  if (n->captured_log == NULL) {
    n->env.log(n->env.self, level, text);
    return;
  }
  if (n->captured_log->len > 0) {
    buf_append_char(n->captured_log, '\n');
  }
  buf_append_slice(n->captured_log, text);
}

void node_log_args(const struct node *n, enum log_level level, const char *format, va_list args)
{
  struct buf text = {0};
  buf_vprintf(&text, format, args);
  node_log_text(n, level, buf_slice(&text));
  buf_free(&text);
}

void node_log(const struct node *n, enum log_level level, const char *format, ...)
{
  va_list args;
  va_start(args, format);
  node_log_args(n, level, format, args);
  va_end(args);
}
