/* Finds the cycles of the dependency graph, from the worst anomaly to the mildest, and the operations behind each edge. Data dependencies
 * are tried alone first, then with process order, then with real-time order: each addition needs a stronger model to forbid the cycle. */
#include "base/assert.h"
#include "base/memory.h"
#include "check/txn_internal.h"

enum {
  BUDGET = 5000000, /* edges examined per pattern: 0.4 s on a graph with random memory access, much less on a real history */
  PATTERNS = 5,
  ORDERS = TXN_ORDER_COUNT,
};

#define WRITES            GRAPH_BIT(GRAPH_WW)
#define DATA              (WRITES | GRAPH_BIT(GRAPH_WR))
#define ANTI_DEPENDENCIES GRAPH_BIT(GRAPH_RW)

/* G0, G1c, G-single, G-nonadjacent, G2-item: the worst first. */
static const struct graph_pattern patterns[PATTERNS] = {
    {.first = WRITES, .rest = WRITES},
    {.first = GRAPH_BIT(GRAPH_WR), .rest = DATA},
    {.first = ANTI_DEPENDENCIES, .rest = DATA},
    {.first = ANTI_DEPENDENCIES, .rest = DATA | ANTI_DEPENDENCIES, .nonadjacent = ANTI_DEPENDENCIES},
    {.first = ANTI_DEPENDENCIES, .rest = DATA | ANTI_DEPENDENCIES},
};

static const unsigned orders[ORDERS] = {0, GRAPH_BIT(GRAPH_PROCESS), GRAPH_BIT(GRAPH_REALTIME)};

static const enum txn_anomaly anomalies[ORDERS][PATTERNS] = {
    {TXN_G0, TXN_G1C, TXN_G_SINGLE, TXN_G_NONADJACENT, TXN_G2_ITEM},
    {TXN_G0_PROCESS, TXN_G1C_PROCESS, TXN_G_SINGLE_PROCESS, TXN_G_NONADJACENT_PROCESS, TXN_G2_ITEM_PROCESS},
    {TXN_G0_REALTIME, TXN_G1C_REALTIME, TXN_G_SINGLE_REALTIME, TXN_G_NONADJACENT_REALTIME, TXN_G2_ITEM_REALTIME},
};

bool txn_is_cycle(enum txn_anomaly anomaly)
{
  for (int i = 0; i < ORDERS * PATTERNS; i++) {
    if (anomalies[i / PATTERNS][i % PATTERNS] == anomaly) {
      return true;
    }
  }
  return false;
}

/* Whether an edge of this kind holds between two operations. */
static bool links(const struct txn_checker *j, enum graph_kind kind, uint32_t op, uint32_t next_op)
{
  const struct txn_op *next = &j->h->ops[next_op];
  switch (kind) {
  case GRAPH_WW:
    return next->is_write && j->infos[next_op].version == op;
  case GRAPH_WR:
    return txn_is_linked_read(j, next_op) && j->infos[next_op].version == op;
  default:
    return next->is_write && txn_is_linked_read(j, op) && j->infos[op].version == j->infos[next_op].version;
  }
}

static struct txn_witness explain(const struct txn_checker *j, struct graph_step step, uint32_t next)
{
  struct txn_witness w = {.txn = step.vertex, .op = TXN_NONE, .next_op = TXN_NONE, .kind = step.kind};
  if (step.kind == GRAPH_PROCESS || step.kind == GRAPH_REALTIME) {
    return w;
  }
  for (uint32_t op = j->h->txns[step.vertex].first_op; op < txn_end(j->h, step.vertex) && w.op == TXN_NONE; op++) {
    for (uint32_t next_op = j->h->txns[next].first_op; next_op < txn_end(j->h, next) && w.op == TXN_NONE; next_op++) {
      if (links(j, step.kind, op, next_op)) {
        w.op = op;
        w.next_op = next_op;
      }
    }
  }
  for (size_t i = 0; i < j->overwrite_count[TXN_REAL_TIME] && w.op == TXN_NONE; i++) {
    struct txn_overwrite o = j->overwrites[i];
    if (j->h->ops[o.read].txn == step.vertex && j->h->ops[o.write].txn == next) {
      w.op = o.read;
      w.next_op = o.write;
      w.is_inferred = true;
    }
  }
  assert(w.op != TXN_NONE);
  w.is_unseen = j->data == TXN_LISTS && j->h->ops[w.next_op].is_write && j->infos[w.next_op].rank == 0;
  return w;
}

static void keep(struct txn_checker *j, enum txn_anomaly anomaly, const struct graph_cycle *cycle)
{
  struct txn_finding *f = &j->result->findings[anomaly];
  f->cases = 1;
  f->witness_count = cycle->len;
  f->witnesses = memory_zeroed(cycle->len, sizeof *f->witnesses);
  for (size_t i = 0; i < cycle->len; i++) {
    f->witnesses[i] = explain(j, cycle->steps[i], cycle->steps[(i + 1) % cycle->len].vertex);
  }
}

/* Corrects the class of a cycle: if the search for G-single ran out of budget, a later pattern may still find a cycle with a single rw. */
static int classify(const struct graph_cycle *cycle, int pattern)
{
  size_t missed = 0;
  for (size_t i = 0; i < cycle->len; i++) {
    missed += cycle->steps[i].kind == GRAPH_RW;
  }
  return missed == 1 ? 2 : pattern;
}

/* A cycle found without an order exists with it, too. So after a finding, only worse patterns are tried with the next order. */
void txn_check_cycles(struct txn_checker *j)
{
  txn_build_graph(j, TXN_REAL_TIME);
  int worst = PATTERNS;
  bool has_cycles = graph_prune(&j->graph);
  for (int order = 0; order < ORDERS && has_cycles; order++) {
    if (j->overwrite_count[TXN_REAL_TIME] > 0) {
      graph_free(&j->graph);
      txn_build_graph(j, (enum txn_order)order);
      graph_prune(&j->graph);
    }
    for (int i = 0; i < worst; i++) {
      struct graph_pattern p = patterns[i];
      p.rest |= orders[order];
      struct graph_cycle cycle;
      if (graph_find_cycle(&j->graph, p, BUDGET, &cycle) == GRAPH_FOUND) {
        worst = classify(&cycle, i);
        keep(j, anomalies[order][worst], &cycle);
      }
      graph_cycle_free(&cycle);
    }
  }
  graph_free(&j->graph);
}
