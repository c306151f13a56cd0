/* Finds isolation anomalies in a history of transactions over lists or registers.
 *
 * A transaction is a list of operations on keys: reads, and appends to a key's list or writes to a key's register. Each value is written to
 * a key at most once, so a read value identifies its writer. The inferences are those of Elle (Kingsbury and Alvaro, "Elle: Inferring
 * Isolation Anomalies from Experimental Observations", VLDB 2020):
 *
 *   lists      a read shows the order of the appends before it, so the longest read of a key gives its version order. Committed appends
 *              that no read contains come after those that a read does.
 *   registers  a key is empty at first, and a transaction that reads a version and writes the key creates the next version. No other order
 *              is inferred, except by TXN_THOROUGH.
 *
 * The version order gives the dependencies between transactions (ww, wr, rw), and a cycle of dependencies is an anomaly. The names follow
 * Adya's thesis ("Weak Consistency", MIT 1999). A cycle may also include process order or real-time order (one transaction ended before the
 * other began). Only the results of successful transactions are trusted. A failed transaction must have no effect; one with an unknown
 * outcome took effect if a read shows it.
 *
 * Takes linear time and memory, except for the search for short cycles, which has a budget. */
#ifndef VORTEX_CHECK_TXN_H
#define VORTEX_CHECK_TXN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "check/graph.h"

#define TXN_NONE UINT32_MAX

enum txn_data {
  TXN_LISTS,
  TXN_REGISTERS,
};

/* Further inferences; bits. */
enum txn_inference {
  TXN_ATOMIC = 1, /* a transaction of unknown outcome made all of its appends if a read shows one */
  TXN_THOROUGH =
      2, /* beyond Maelstrom's checker: every read of another's write counts, and the versions of registers are ordered by time */
};

enum txn_outcome {
  TXN_OK,
  TXN_FAILED, /* must have had no effect */
  TXN_UNKNOWN,
};

struct txn_op {
  uint32_t txn;
  uint32_t key;
  uint32_t at; /* index in `elements` of the value written or read. A register is a list of one element, an empty register an empty list. */
  uint32_t len; /* 1 for a write; 0 for a read of a transaction that did not succeed */
  bool is_write;
};

struct txn {
  uint32_t first_op; /* its operations end at those of the next transaction */
  enum txn_outcome outcome;
  int64_t process;
  uint32_t invoke;   /* position in the history; all positions are distinct */
  uint32_t complete; /* likewise, if it succeeded */
};

/* The transactions are sorted by invocation. All arrays are borrowed. */
struct txn_history {
  const struct txn *txns;
  const struct txn_op *ops;
  const uint32_t *elements;
  uint32_t txn_count;
  uint32_t op_count;
  uint32_t id_count;   /* keys and elements are numbers below this */
  uint32_t length;     /* positions in the history are below this */
  unsigned inferences; /* enum txn_inference */
};

/* The worst anomaly comes first. */
enum txn_anomaly {
  TXN_GARBAGE_READ,       /* a read of a value that was never written */
  TXN_DUPLICATE_ELEMENTS, /* a list with an element twice */
  TXN_CYCLIC_VERSIONS,    /* a cycle in the version order of a register */
  TXN_INCOMPATIBLE_ORDER, /* two reads of a list, neither a prefix of the other; or appends that are not in the order of their transaction
                           */
  TXN_G0,                 /* a cycle of ww */
  TXN_G1A,                /* aborted read: a value written by a failed transaction */
  TXN_DIRTY_UPDATE,       /* an append to a list that contains an element of a failed transaction */
  TXN_G1B,                /* intermediate read: a value that its own writer overwrote in the same transaction */
  TXN_INTERNAL,           /* a read that contradicts an earlier read or write of its own transaction */
  TXN_FUTURE_READ,        /* a read of a value that its own transaction writes later */
  TXN_G1C,                /* a cycle of ww and wr */
  TXN_LOST_UPDATE,        /* two transactions read the same version and wrote the key */
  TXN_G_SINGLE,           /* a cycle with exactly one rw */
  TXN_FRACTURED_READ,     /* a transaction read one write of another one, and a version older than another of its writes */
  TXN_G_NONADJACENT,      /* a cycle with several rw, no two of them adjacent */
  TXN_G2_ITEM,            /* a cycle with any number of rw */
  TXN_G0_PROCESS,         /* from here on: the same cycles, with process order */
  TXN_G1C_PROCESS,
  TXN_G_SINGLE_PROCESS,
  TXN_G_NONADJACENT_PROCESS,
  TXN_G2_ITEM_PROCESS,
  TXN_G0_REALTIME, /* from here on: the same cycles, with real-time order */
  TXN_G1C_REALTIME,
  TXN_G_SINGLE_REALTIME,
  TXN_G_NONADJACENT_REALTIME,
  TXN_G2_ITEM_REALTIME,
  TXN_ANOMALY_COUNT,
};

/* The name in the literature: "G1a", "G-single-realtime", "lost-update". Static. */
const char *txn_anomaly_name(enum txn_anomaly anomaly);

/* Whether the anomaly is a cycle of dependencies. */
bool txn_is_cycle(enum txn_anomaly anomaly);

/* A transaction that is part of an anomaly. In a cycle, each one has an edge to the next, and the last one to the first. */
struct txn_witness {
  uint32_t txn;
  uint32_t op;          /* the operation concerned: for ww, wr and rw, the source of the edge. TXN_NONE = the whole transaction */
  uint32_t next_op;     /* for ww, wr and rw, the operation of the next transaction; otherwise TXN_NONE */
  enum graph_kind kind; /* of the edge, in a cycle */
  bool is_unseen;       /* next_op is an append that no read contains */
  bool is_inferred;     /* an rw whose order of versions TXN_THOROUGH has inferred */
};

struct txn_finding {
  size_t cases;                  /* number of instances, 0 = none; for cycles at most 1, whatever their number */
  struct txn_witness *witnesses; /* of the first instance; for cycles, of the shortest one found. Owned. */
  size_t witness_count;
};

/* A cycle is reported only if it is worse than those found without its order: no G1c besides a G0, no G-single-realtime besides a G-single.
 */
struct txn_result {
  struct txn_finding findings[TXN_ANOMALY_COUNT];
  uint32_t repeated_op; /* a write that repeats an earlier value of its key: the history cannot be checked then. TXN_NONE = none */
};

/* Checks a history. *result is owned by the caller (txn_result_free). */
void txn_check(const struct txn_history *history, enum txn_data data, struct txn_result *result);
void txn_result_free(struct txn_result *result);

#endif
