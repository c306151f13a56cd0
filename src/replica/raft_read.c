/* Linearizable reads (ReadIndex, thesis 6.4): a read completes when the local state includes everything that was committed when it
 * began. */
#include <stdlib.h>

#include "replica/raft_internal.h"

static void unlink_read(struct read *r)
{
  struct node_group *g = r->group;
  assert(implies(g->reads == r, r->prev == NULL) && implies(g->reads_last == r, r->next == NULL));
  *(r->prev != NULL ? &r->prev->next : &g->reads) = r->next;
  *(r->next != NULL ? &r->next->prev : &g->reads_last) = r->prev;
}

static void read_free(void *subject)
{
  struct read *r = subject;
  unlink_read(r);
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
  struct read *r = memory_must(malloc(sizeof *r));
  *r = (struct read){.group = g, .op = op, .prev = g->reads_last, .index = UINT64_MAX};
  *(g->reads_last != NULL ? &g->reads_last->next : &g->reads) = r;
  g->reads_last = r;
  op->subject = r;
  op->forget = read_free;
  op_arm_after(n, op, timeout_ns);
  group_schedule(g);
  return token;
}

/* All reads since the last turn share one context, and so one round of confirmation. */
void reads_turn(struct node_group *g)
{
  struct read *first = g->reads_last;
  if (first == NULL || first->context != 0) {
    return;
  }
  if (!group_is_member(g)) {
    while (g->reads_last != NULL && g->reads_last->context == 0) { // NOLINT(clang-analyzer-unix.Malloc): what is freed leaves the list
      finish_read(g->reads_last, ERROR_UNAVAILABLE);
    }
    return;
  }
  uint64_t context = ++g->context;
  for (; first != NULL && first->context == 0; first = first->prev) {
    first->context = context;
  }
  group_step(g, &(struct raft_event){.type = RAFT_EVENT_READ, .context = context}, NULL);
}

void reads_confirm(struct node_group *g, uint64_t through, uint64_t index)
{
  if (through == 0) {
    return;
  }
  for (struct read *r = g->reads; r != NULL && r->context != 0 && r->context <= through; r = r->next) {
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
  for (struct read *r = g->reads; r != NULL && r->index != UINT64_MAX;) {
    struct read *next = r->next;
    if (r->index > status.last_index) {
      finish_read(r, ERROR_DISK_FULL);
    }
    r = next;
  }
}

void reads_finish(struct node_group *g)
{
  while (g->reads != NULL && g->reads->index <= g->applied) { // NOLINT(clang-analyzer-unix.Malloc): what is freed leaves the list
    finish_read(g->reads, 0);
  }
  if (g->reads != NULL && g->raft != NULL && g->groups->full) {
    refuse_late(g);
  }
}

void reads_stop(struct node_group *g)
{
  while (g->reads != NULL) {
    finish_read(g->reads, ERROR_STOPPED); // NOLINT(clang-analyzer-unix.Malloc): what is freed leaves the list
  }
}

void reads_free(struct node_group *g)
{
  while (g->reads != NULL) {
    read_free(g->reads); // NOLINT(clang-analyzer-unix.Malloc): what is freed leaves the list
  }
}
