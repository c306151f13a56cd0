/* Shared by the parts of txn_check (internal to txn).
 *
 * A *version* is identified by the index of the operation that wrote it. The initial version of a key, which no operation wrote, is
 * op_count + key. */
#ifndef VORTEX_CHECK_TXN_INTERNAL_H
#define VORTEX_CHECK_TXN_INTERNAL_H

#include "base/map.h"
#include "check/txn.h"

/* Inferred facts about an operation. */
struct txn_op_info {
  uint32_t before;       /* previous operation of the transaction on the key, or TXN_NONE */
  uint32_t first_on_key; /* first operation of the transaction on the key */
  uint32_t version;      /* for a read, the version it returned; for a write, the version it follows; TXN_NONE = unknown */
  uint32_t rank;         /* lists: position of the appended element in the longest read, from 1; 0 = no read contains it */
  bool is_final;         /* last write of the transaction to the key */
};

/* A read of a register, and a write of a later version than it returned. */
struct txn_overwrite {
  uint32_t read;
  uint32_t write;
};

/* What a model makes transactions obey besides their data. */
enum txn_order {
  TXN_NO_ORDER,
  TXN_PROCESS_ORDER,
  TXN_REAL_TIME,
  TXN_ORDER_COUNT,
};

struct txn_checker {
  const struct txn_history *h;
  enum txn_data data;
  struct txn_result *result;
  struct map writers; /* key and element -> index of the write plus one */
  struct txn_op_info *infos;
  uint32_t *longest;  /* by key: the first of the longest reads; TXN_NONE = no read returned an element */
  struct graph graph; /* dependencies between transactions */

  struct txn_overwrite *overwrites; /* the first overwrite_count[order] hold under that order */
  size_t overwrite_count[TXN_ORDER_COUNT];
};

static inline uint32_t txn_end(const struct txn_history *h, uint32_t txn)
{
  return txn + 1 < h->txn_count ? h->txns[txn + 1].first_op : h->op_count;
}

static inline enum txn_outcome txn_outcome_of(const struct txn_history *h, uint32_t op)
{
  return h->txns[h->ops[op].txn].outcome;
}

/* Whether the operation is a successful read and the first operation of its transaction on the key: it returns the writes of others. */
static inline bool txn_is_external_read(const struct txn_checker *j, uint32_t op)
{
  return !j->h->ops[op].is_write && j->infos[op].before == TXN_NONE && txn_outcome_of(j->h, op) == TXN_OK;
}

static inline uint32_t txn_initial_version(const struct txn_checker *j, uint32_t key)
{
  return j->h->op_count + key;
}

/* The transaction that wrote a version; TXN_NONE for an initial version and for TXN_NONE. */
static inline uint32_t txn_of_version(const struct txn_checker *j, uint32_t version)
{
  return version < j->h->op_count ? j->h->ops[version].txn : TXN_NONE;
}

/* Whether the operation is a read from which dependencies are inferred. */
static inline bool txn_is_linked_read(const struct txn_checker *j, uint32_t op)
{
  uint32_t version = j->infos[op].version;
  return !j->h->ops[op].is_write && version != TXN_NONE && txn_of_version(j, version) != j->h->ops[op].txn &&
         (j->infos[op].before == TXN_NONE || (j->h->inferences & TXN_THOROUGH));
}

/* Whether the value of operation `op` is a prefix of the value of operation `of`. */
bool txn_is_prefix(const struct txn_history *h, uint32_t op, uint32_t of);

/* The operation that wrote an element to a key, or TXN_NONE. */
uint32_t txn_writer(const struct txn_checker *j, uint32_t key, uint32_t element);

/* Counts an instance of an anomaly. `other` is a second operation involved, or TXN_NONE. */
void txn_found(struct txn_checker *j, enum txn_anomaly anomaly, uint32_t op, uint32_t other);

/* Checks each read on its own: garbage, duplicates, G1a, G1b, internal consistency. Fills in `longest`. */
void txn_check_reads(struct txn_checker *j);

/* Infers the version order: fills in `version` and `rank`. Finds incompatible orders, future reads, dirty and lost updates, cyclic versions
 * and fractured reads. */
void txn_check_versions(struct txn_checker *j);

/* Fills in `overwrites`. */
void txn_find_overwrites(struct txn_checker *j);

/* Builds and freezes the dependency graph: ww, wr, rw, process order and real-time order, with the overwrites that hold under `order`. */
void txn_build_graph(struct txn_checker *j, enum txn_order order);

/* Builds the graph and finds its cycles. */
void txn_check_cycles(struct txn_checker *j);

#endif
