/* Builds the dependency graph of the transactions. Reads of a version that many writes follow share hubs (check/graph.h): one edge per pair
 * would make the graph quadratic. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "check/graph_order.h"
#include "check/txn_internal.h"

/* The writes that directly follow each version; usually one. */
struct followers {
  uint32_t *first;        /* by version: head of the list of its followers, plus one; 0 = none */
  uint32_t *other;        /* by write: next write in the same list, plus one; 0 = none */
  struct graph_fan *fans; /* by version; created at the first read of a version with several followers */
  uint32_t *place;        /* by write: index of its transaction in the fan */
};

static void link_writes(struct txn_checker *j, struct followers *f)
{
  for (uint32_t op = 0; op < j->h->op_count; op++) {
    uint32_t version = j->infos[op].version;
    if (!j->h->ops[op].is_write || version == TXN_NONE) {
      continue;
    }
    f->other[op] = f->first[version];
    f->first[version] = op + 1;
    if (txn_of_version(j, version) != TXN_NONE) {
      graph_add_edge(&j->graph, txn_of_version(j, version), j->h->ops[op].txn, GRAPH_WW);
    }
  }
}

static struct graph_fan fan_of(struct txn_checker *j, struct followers *f, uint32_t version)
{
  if (f->fans[version].len > 0) {
    return f->fans[version];
  }
  uint32_t count = 0;
  for (uint32_t write = f->first[version]; write != 0; write = f->other[write - 1]) {
    f->place[write - 1] = count++;
  }
  uint32_t *txns = memory_zeroed(count, sizeof *txns);
  for (uint32_t write = f->first[version]; write != 0; write = f->other[write - 1]) {
    txns[f->place[write - 1]] = j->h->ops[write - 1].txn;
  }
  f->fans[version] = graph_fan(&j->graph, txns, count);
  free(txns);
  return f->fans[version];
}

/* Adds rw edges from a read to the writes that follow the version it returned, except the write of its own transaction. */
static void link_to_followers(struct txn_checker *j, struct followers *f, uint32_t read)
{
  const struct txn_history *h = j->h;
  uint32_t version = j->infos[read].version;
  uint32_t txn = h->ops[read].txn;
  uint32_t write = f->first[version];
  if (write == 0) {
    return;
  }
  if (f->other[write - 1] == 0) {
    graph_add_edge(&j->graph, txn, h->ops[write - 1].txn, GRAPH_RW);
    return;
  }
  struct graph_fan fan = fan_of(j, f, version);
  uint32_t except = fan.len;
  for (uint32_t op = h->txns[txn].first_op; op < txn_end(h, txn); op++) {
    if (h->ops[op].is_write && j->infos[op].version == version) {
      except = f->place[op];
    }
  }
  graph_link_fan(&j->graph, txn, fan, except, GRAPH_RW);
}

static void link_reads(struct txn_checker *j, struct followers *f)
{
  for (uint32_t op = 0; op < j->h->op_count; op++) {
    uint32_t version = j->infos[op].version;
    if (!txn_is_linked_read(j, op)) {
      continue;
    }
    if (txn_of_version(j, version) != TXN_NONE) {
      graph_add_edge(&j->graph, txn_of_version(j, version), j->h->ops[op].txn, GRAPH_WR);
    }
    link_to_followers(j, f, op);
  }
}

static void link_data(struct txn_checker *j)
{
  size_t version_count = (size_t)j->h->op_count + j->h->id_count;
  struct followers f = {
      .first = memory_zeroed(version_count, sizeof *f.first),
      .other = memory_zeroed(j->h->op_count, sizeof *f.other),
      .fans = memory_zeroed(version_count, sizeof *f.fans),
      .place = memory_zeroed(j->h->op_count, sizeof *f.place),
  };
  link_writes(j, &f);
  link_reads(j, &f);
  free(f.first);
  free(f.other);
  free(f.fans);
  free(f.place);
}

/* ---- order in time ---- */

struct processes {
  struct map numbers; /* process -> index in `orders` plus one */
  struct graph_order *orders;
  size_t len;
  size_t cap;
};

static struct graph_order *order_of(struct processes *p, int64_t process)
{
  uintptr_t number = (uintptr_t)map_get(&p->numbers, (uint64_t)process);
  if (number == 0) {
    p->orders = memory_grow(p->orders, &p->cap, p->len + 1, sizeof *p->orders);
    p->orders[p->len++] = (struct graph_order){0};
    number = p->len;
    map_put(&p->numbers, (uint64_t)process, (void *)number);
  }
  return &p->orders[number - 1];
}

/* Adds process order and real-time order in one pass over the history. Failed transactions are left out; those with an unknown outcome
 * never end, so no transaction follows them. */
static void link_times(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  uint32_t *ended = memory_zeroed(h->length, sizeof *ended); /* by position: the transaction that completes there, plus one */
  struct processes processes = {0};
  struct graph_order all = {0};
  uint32_t txn = 0;
  for (uint32_t i = 0; i < h->txn_count; i++) {
    if (h->txns[i].outcome == TXN_OK) {
      assert(h->txns[i].complete < h->length);
      ended[h->txns[i].complete] = i + 1;
    }
  }
  for (uint32_t place = 0; place < h->length; place++) {
    if (ended[place] != 0) {
      graph_order_end(&j->graph, order_of(&processes, h->txns[ended[place] - 1].process), ended[place] - 1, GRAPH_PROCESS);
      graph_order_end(&j->graph, &all, ended[place] - 1, GRAPH_REALTIME);
    } else if (txn < h->txn_count && h->txns[txn].invoke == place) {
      if (h->txns[txn].outcome != TXN_FAILED) {
        graph_order_begin(&j->graph, order_of(&processes, h->txns[txn].process), txn);
        graph_order_begin(&j->graph, &all, txn);
      }
      txn++;
    }
  }
  assert(txn == h->txn_count);
  free(ended);
  map_free(&processes.numbers);
  free(processes.orders);
}

void txn_build_graph(struct txn_checker *j, enum txn_order order)
{
  graph_init(&j->graph, j->h->txn_count);
  link_data(j);
  for (size_t i = 0; i < j->overwrite_count[order]; i++) {
    graph_add_edge(&j->graph, j->h->ops[j->overwrites[i].read].txn, j->h->ops[j->overwrites[i].write].txn, GRAPH_RW);
  }
  link_times(j);
  graph_freeze(&j->graph);
}
