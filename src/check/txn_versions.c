/* Infers the version order of each key, and finds the anomalies that need it but no cycle. For lists the longest read gives the order; for
 * registers only writes after a read of the same transaction do. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "check/txn_internal.h"

/* ---- lists ---- */

/* The previous append of the transaction to the key, or TXN_NONE. */
static uint32_t own_append_before(const struct txn_checker *j, uint32_t op)
{
  uint32_t before = j->infos[op].before;
  while (before != TXN_NONE && !j->h->ops[before].is_write) {
    before = j->infos[before].before;
  }
  return before;
}

/* Ranks the versions in the longest read of a key. Returns the last version. */
static uint32_t rank_versions(struct txn_checker *j, uint32_t key)
{
  const struct txn_history *h = j->h;
  const struct txn_op *longest = &h->ops[j->longest[key]];
  uint32_t version = txn_initial_version(j, key);
  uint32_t aborted = TXN_NONE;
  for (uint32_t i = 0; i < longest->len; i++) {
    uint32_t writer = txn_writer(j, key, h->elements[longest->at + i]);
    if (writer == TXN_NONE || j->infos[writer].rank != 0) {
      continue; /* garbage, or a duplicate */
    }
    j->infos[writer].rank = i + 1;
    uint32_t before = own_append_before(j, writer);
    if (before != TXN_NONE && j->infos[before].rank == 0) { /* missing in the read, or after this append */
      txn_found(j, TXN_INCOMPATIBLE_ORDER, j->longest[key], before);
    }
    if (txn_outcome_of(h, writer) == TXN_FAILED) {
      aborted = writer;
      continue; /* reported as G1a or dirty update; creates no dependency */
    }
    if (aborted != TXN_NONE && txn_outcome_of(h, writer) == TXN_OK) {
      txn_found(j, TXN_DIRTY_UPDATE, writer, aborted);
      aborted = TXN_NONE;
    }
    j->infos[writer].version = version;
    version = writer;
  }
  return version;
}

/* The version that a read returned: the write of its last element. TXN_NONE if that is garbage, failed, or a later write of the same
 * transaction: those are anomalies of their own. */
static uint32_t version_read(const struct txn_checker *j, uint32_t op)
{
  const struct txn_op *o = &j->h->ops[op];
  if (o->len == 0) {
    return txn_initial_version(j, o->key);
  }
  uint32_t writer = txn_writer(j, o->key, j->h->elements[o->at + o->len - 1]);
  bool is_future = writer != TXN_NONE && writer > op && j->h->ops[writer].txn == o->txn;
  return writer == TXN_NONE || is_future || txn_outcome_of(j->h, writer) == TXN_FAILED ? TXN_NONE : writer;
}

/* The version that an unseen append follows: the previous unseen append of its transaction, or else the last version that a read contains.
 * So at most one write of a transaction follows any version, which graph_link_fan relies on. */
static uint32_t version_before_unseen(const struct txn_checker *j, uint32_t op, uint32_t last_seen)
{
  uint32_t before = j->infos[op].before;
  while (before != TXN_NONE && !(j->h->ops[before].is_write && j->infos[before].rank == 0)) {
    before = j->infos[before].before;
  }
  return before == TXN_NONE ? last_seen : before;
}

static void order_lists(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  uint32_t *last_seen = memory_zeroed(h->id_count, sizeof *last_seen);
  for (uint32_t key = 0; key < h->id_count; key++) {
    last_seen[key] = j->longest[key] == TXN_NONE ? txn_initial_version(j, key) : rank_versions(j, key);
  }
  for (uint32_t op = 0; op < h->op_count; op++) {
    const struct txn_op *o = &h->ops[op];
    struct txn_op_info *t = &j->infos[op];
    bool is_done = txn_outcome_of(h, op) == TXN_OK || (txn_outcome_of(h, op) == TXN_UNKNOWN && (h->inferences & TXN_ATOMIC));
    if (o->is_write && t->rank == 0 && is_done) {
      t->version = version_before_unseen(j, op, last_seen[o->key]);
    } else if (!o->is_write && txn_outcome_of(h, op) == TXN_OK) {
      t->version = version_read(j, op);
      if (o->len > 0 && !txn_is_prefix(h, op, j->longest[o->key])) {
        txn_found(j, TXN_INCOMPATIBLE_ORDER, op, j->longest[o->key]);
      }
    }
  }
  free(last_seen);
}

/* ---- registers ---- */

/* Only the last write of a transaction to a key creates a version that others may read. It follows the version that the transaction read
 * there first; without such a read, it is only known to follow the initial version. */
static void order_registers(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  for (uint32_t op = 0; op < h->op_count; op++) {
    const struct txn_op *o = &h->ops[op];
    struct txn_op_info *t = &j->infos[op];
    if (!o->is_write && txn_outcome_of(h, op) == TXN_OK) {
      t->version = version_read(j, op);
    } else if (o->is_write && t->is_final && txn_outcome_of(h, op) != TXN_FAILED) {
      t->version = txn_is_external_read(j, t->first_on_key) ? j->infos[t->first_on_key].version : txn_initial_version(j, o->key);
    }
  }
}

/* Finds cycles in the version order. Each version follows exactly one other, so a walk back that meets itself is a cycle. */
static void find_cyclic_versions(struct txn_checker *j)
{
  /* By version: the walk that passed it, as the walk's first version plus one. */
  uint32_t *walked = memory_zeroed(j->h->op_count, sizeof *walked);
  for (uint32_t op = 0; op < j->h->op_count; op++) {
    uint32_t version = op;
    while (version < j->h->op_count && j->h->ops[version].is_write && walked[version] == 0) {
      walked[version] = op + 1;
      version = j->infos[version].version;
    }
    if (version < j->h->op_count && walked[version] == op + 1) {
      txn_found(j, TXN_CYCLIC_VERSIONS, version, j->infos[version].version);
    }
  }
  free(walked);
}

/* ---- both ---- */

/* Whether a read contains the value of a write. */
static bool shows(const struct txn_checker *j, uint32_t read, uint32_t write)
{
  const struct txn_history *h = j->h;
  const struct txn_op *r = &h->ops[read];
  uint32_t rank = j->data == TXN_REGISTERS ? 1 : j->infos[write].rank;
  return rank != 0 && rank <= r->len && h->elements[r->at + rank - 1] == h->elements[h->ops[write].at];
}

/* Finds reads that contain a later write of their own transaction. Checking the last read before each write suffices: an earlier read that
 * contains more is an internal anomaly. */
static void find_future_reads(struct txn_checker *j)
{
  for (uint32_t op = 0; op < j->h->op_count; op++) {
    uint32_t before = j->h->ops[op].is_write ? j->infos[op].before : TXN_NONE;
    while (before != TXN_NONE && j->h->ops[before].is_write) {
      before = j->infos[before].before;
    }
    if (before != TXN_NONE && shows(j, before, op)) {
      txn_found(j, TXN_FUTURE_READ, before, op);
    }
  }
}

/* Two transactions that succeeded read the same version and then wrote the key. */
static void find_lost_updates(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  uint32_t *updated_by =
      memory_zeroed((size_t)h->op_count + h->id_count, sizeof *updated_by); /* by version: the first read for an update, plus one */
  for (uint32_t op = 0; op < h->op_count; op++) {
    uint32_t read = j->infos[op].first_on_key;
    if (!h->ops[op].is_write || !j->infos[op].is_final || !txn_is_external_read(j, read) || j->infos[read].version == TXN_NONE) {
      continue;
    }
    uint32_t *first = &updated_by[j->infos[read].version];
    if (*first == 0) {
      *first = read + 1;
    } else {
      txn_found(j, TXN_LOST_UPDATE, *first - 1, read);
    }
  }
  free(updated_by);
}

/* Whether a version is known to precede the version of `write`. */
static bool is_older(const struct txn_checker *j, uint32_t version, uint32_t write)
{
  if (version == txn_initial_version(j, j->h->ops[write].key) || version == j->infos[write].version) {
    return true;
  }
  uint32_t rank = j->infos[write].rank; /* 0 for registers, and for unseen appends, which come last */
  return j->data == TXN_LISTS && version != write && (rank == 0 || j->infos[version].rank < rank);
}

/* Finds fractured reads: a transaction that reads one write of another must not read a version older than another of its writes (Bailis et
 * al., "Scalable Atomic Visibility with RAMP Transactions", SIGMOD 2014). */
static void find_fractured_reads(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  uint32_t *read_of = memory_zeroed(h->id_count, sizeof *read_of);    /* by key: last external read plus one */
  uint32_t *asked_by = memory_zeroed(h->txn_count, sizeof *asked_by); /* by transaction: the last one that read from it, plus one */
  for (uint32_t txn = 0; txn < h->txn_count; txn++) {
    for (uint32_t op = h->txns[txn].first_op; op < txn_end(h, txn); op++) {
      if (txn_is_external_read(j, op) && j->infos[op].version != TXN_NONE) {
        read_of[h->ops[op].key] = op + 1;
      }
    }
    for (uint32_t op = h->txns[txn].first_op; op < txn_end(h, txn); op++) {
      uint32_t maker = txn_is_external_read(j, op) ? txn_of_version(j, j->infos[op].version) : TXN_NONE;
      if (maker == TXN_NONE || maker == txn || asked_by[maker] == txn + 1) {
        continue;
      }
      asked_by[maker] = txn + 1;
      for (uint32_t write = h->txns[maker].first_op; write < txn_end(h, maker); write++) {
        uint32_t other = read_of[h->ops[write].key];
        bool is_read = other != 0 && other - 1 != op && h->ops[other - 1].txn == txn;
        if (is_read && h->ops[write].is_write && j->infos[write].is_final && is_older(j, j->infos[other - 1].version, write)) {
          txn_found(j, TXN_FRACTURED_READ, op, other - 1);
        }
      }
    }
  }
  free(read_of);
  free(asked_by);
}

void txn_check_versions(struct txn_checker *j)
{
  if (j->data == TXN_LISTS) {
    order_lists(j);
  } else {
    order_registers(j);
    find_cyclic_versions(j);
  }
  find_future_reads(j);
  find_lost_updates(j);
  find_fractured_reads(j);
}
