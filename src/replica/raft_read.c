/* Linearizable reads (ReadIndex, thesis 6.4): a read completes when the local state includes everything that was committed when it
 * began. */
#include <stdlib.h>

#include "replica/raft_internal.h"

static void read_free(void *subject)
{
  struct read *r = subject;
  list_remove(&r->link);
  free(r);
}

static void finish_read(struct read *r, int status)
{
  groups_answer(r->group->groups, r->op, status, 0, NULL);
  read_free(r);
}

static void read_due(struct node *n, struct op *op)
{
  const struct node_group *g = ((struct read *)op->subject)->group;
  int status = g->raft == NULL ? ERROR_UNAVAILABLE : ERROR_NO_QUORUM;
  read_free(op->subject);
  op_answer(n, op, status, NULL);
}

uint64_t node_group_read(struct node_group *g, uint64_t timeout_ns, void *tag)
{
  struct groups *gs = g->groups;
  struct node *n = gs->node;
  struct op *op = op_new(n, read_due, tag);
  uint64_t token = op->token;
  if (gs->stopped || n->state > NODE_RUNNING) {
    groups_answer(gs, op, ERROR_STOPPED, 0, NULL);
    return token;
  }
  if (group_is_excluded(g)) {
    group_refuse_excluded(g, op);
    return token;
  }
  struct read *r = memory_must(malloc(sizeof *r));
  *r = (struct read){.group = g, .op = op, .index = UINT64_MAX};
  list_add(&g->reads, &r->link);
  op->subject = r;
  op->forget = read_free;
  op_arm_after(n, op, timeout_ns);
  group_schedule(g);
  return token;
}

/* All reads since the last turn share one context, and so one round of confirmation. */
void reads_turn(struct node_group *g)
{
  bool any = false;
  for (struct read *r = list_last(struct read, &g->reads, link), *prev; r != NULL && r->context == 0; r = prev) {
    prev = list_prev(struct read, &g->reads, r, link);
    if (any || group_is_member(g)) {
      r->context = g->context + 1;
      any = true;
    } else {
      finish_read(r, ERROR_UNAVAILABLE);
    }
  }
  if (any) {
    group_step(g, &(struct raft_event){.type = RAFT_EVENT_READ, .context = ++g->context}, NULL);
  }
}

void reads_confirm(struct node_group *g, uint64_t through, uint64_t index)
{
  list_each (struct read, r, &g->reads, link) {
    if (r->context == 0 || r->context > through) {
      break;
    }
    if (r->index == UINT64_MAX) {
      r->index = index;
    }
  }
}

/* A full log may never receive the entries that a read waits for. It is refused at once, since another member may have them. */
static void refuse_late(struct node_group *g)
{
  struct raft_status status;
  raft_status(g->raft, &status);
  list_each (struct read, r, &g->reads, link) { // NOLINT(clang-analyzer-unix.Malloc): what is freed leaves the list
    if (r->index == UINT64_MAX) {
      break;
    }
    if (r->index > status.last_index) {
      finish_read(r, ERROR_DISK_FULL);
    }
  }
}

void reads_finish(struct node_group *g)
{
  list_each (struct read, r, &g->reads, link) {
    if (r->index > g->applied) {
      break;
    }
    finish_read(r, 0);
  }
  if (!list_is_empty(&g->reads) && g->raft != NULL && g->groups->full) {
    refuse_late(g);
  }
}

void reads_fail(struct node_group *g, int error)
{
  list_each (struct read, r, &g->reads, link) {
    finish_read(r, error);
  }
}

void reads_free(struct node_group *g)
{
  list_each (struct read, r, &g->reads, link) {
    free(r);
  }
}
