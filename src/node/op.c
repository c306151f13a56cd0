/* Pending operations: RPCs, timers and those of Raft groups.
 * They complete in the order of deadline and start, never in that of a hash table: a simulated run must be reproducible. */
#include <stdlib.h>

#include "base/memory.h"
#include "node/internal.h"

#define TIMER_TOKEN (UINT64_C(1) << 63)

static struct op *add(struct node *n, uint64_t token, op_fn due, void *tag)
{
  struct op *op = n->free_ops;
  if (op != NULL) {
    n->free_ops = op->next_free;
  } else {
    op = memory_must(malloc(sizeof *op));
  }
  *op = (struct op){.due = due, .token = token, .tag = tag};
  map_put(&n->ops, op->token, op);
  return op;
}

struct op *op_new(struct node *n, op_fn due, void *tag)
{
  assert(due == op_expire || !n->applying);
  return add(n, TIMER_TOKEN | n->next_timer++, due, tag);
}

struct op *op_new_rpc(struct node *n, struct endpoint *peer, void *tag)
{
  assert(!n->applying);
  struct op *op = add(n, n->next_rpc_id++, op_expire, tag);
  op->peer = peer;
  peer->refs++;
  return op;
}

void op_free(struct node *n, struct op *op)
{
  op_disarm(n, op);
  map_remove(&n->ops, op->token);
  if (op->peer != NULL) {
    op->peer->refs--;
  }
  op->next_free = n->free_ops;
  n->free_ops = op;
}

/* Requests a wake-up, unless an early enough one was requested already. */
static void ask_wake(struct node *n)
{
  struct heap_entry *first = heap_min(&n->timers);
  if (first != NULL && first->deadline < n->wake_asked_ns) {
    n->wake_asked_ns = first->deadline;
    n->env.wake_at(n->env.self, first->deadline);
  }
}

void op_arm(struct node *n, struct op *op, uint64_t deadline_ns)
{
  op_disarm(n, op);
  op->timer.deadline = deadline_ns > n->turn_ns ? deadline_ns : n->turn_ns;
  heap_push(&n->timers, &op->timer);
  ask_wake(n);
}

void op_disarm(struct node *n, struct op *op)
{
  if (heap_contains(&op->timer)) {
    heap_remove(&n->timers, &op->timer);
  }
}

void op_arm_after(struct node *n, struct op *op, uint64_t delay_ns)
{
  uint64_t now = n->env.now(n->env.self);
  op_arm(n, op, delay_ns > UINT64_MAX - 1 - now ? UINT64_MAX - 1 : now + delay_ns);
}

void op_complete(struct node *n, struct op *op, int status, const struct node_message *reply)
{
  assert(op->due == op_expire);
  uint64_t token = op->token;
  void *tag = op->tag;
  op_free(n, op);
  n->behavior.complete(n->behavior.self, token, tag, status, reply);
}

void op_answer(struct node *n, struct op *op, int status, const struct node_answer *answer)
{
  uint64_t token = op->token;
  void *tag = op->tag;
  op_free(n, op);
  n->behavior.answer(n->behavior.self, token, tag, status, answer);
}

void op_expire(struct node *n, struct op *op)
{
  op_complete(n, op, op->status, NULL);
}

void op_run_due(struct node *n)
{
  uint64_t now = n->env.now(n->env.self);
  n->wake_asked_ns = UINT64_MAX;
  /* Timers set during this loop sort after all that are due, even if their deadline has passed (op_arm), and wait for the next wake-up.
   * So every due timer runs, and the loop ends. */
  n->turn_ns = now;
  uint64_t until_sequence = n->timers.next_sequence;
  struct heap_entry *e;
  while (n->state != NODE_STOPPED && (e = heap_min(&n->timers)) != NULL && e->deadline <= now && e->sequence < until_sequence) {
    struct op *op = (struct op *)e;
    op->due(n, op);
  }
  ask_wake(n);
}

static int by_token(const void *a, const void *b)
{
  uint64_t left = *(const uint64_t *)a;
  uint64_t right = *(const uint64_t *)b;
  return left < right ? -1 : left > right;
}

void op_fail_rpcs(struct node *n)
{
  uint64_t *tokens = malloc((n->ops.len + 1) * sizeof *tokens);
  if (tokens == NULL) {
    abort();
  }
  size_t count = 0;
  for (size_t i = 0; i < n->ops.cap; i++) {
    struct op *op = n->ops.slots[i].value;
    if (op != NULL && op->peer != NULL) {
      tokens[count++] = op->token;
    }
  }
  qsort(tokens, count, sizeof *tokens, by_token);
  for (size_t i = 0; i < count; i++) {
    struct op *op = map_get(&n->ops, tokens[i]);
    if (op != NULL) {
      op_complete(n, op, ERROR_STOPPED, NULL);
    }
  }
  free(tokens);
}

uint64_t node_timer(struct node *n, uint64_t delay_ns, void *tag)
{
  struct op *op = op_new(n, op_expire, tag);
  op_arm_after(n, op, delay_ns);
  return op->token;
}

void node_cancel(struct node *n, uint64_t token)
{
  struct op *op = map_get(&n->ops, token);
  assert(!n->applying);
  if (op != NULL) {
    if (op->subject != NULL && op->forget != NULL) {
      op->forget(op->subject);
    }
    op_free(n, op);
  }
}
