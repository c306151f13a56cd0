/* Entry point of the transaction checker. It first maps each written value to its writer, which all inferences need: a value written twice
 * ends the check, since its reads could not be attributed. */
#include "check/txn.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "check/txn_internal.h"

const char *txn_anomaly_name(enum txn_anomaly anomaly)
{
  static const char *const names[TXN_ANOMALY_COUNT] = {
      [TXN_GARBAGE_READ] = "garbage-read",
      [TXN_DUPLICATE_ELEMENTS] = "duplicate-elements",
      [TXN_CYCLIC_VERSIONS] = "cyclic-versions",
      [TXN_INCOMPATIBLE_ORDER] = "incompatible-order",
      [TXN_G0] = "G0",
      [TXN_G1A] = "G1a",
      [TXN_DIRTY_UPDATE] = "dirty-update",
      [TXN_G1B] = "G1b",
      [TXN_INTERNAL] = "internal",
      [TXN_FUTURE_READ] = "future-read",
      [TXN_G1C] = "G1c",
      [TXN_LOST_UPDATE] = "lost-update",
      [TXN_G_SINGLE] = "G-single",
      [TXN_FRACTURED_READ] = "fractured-read",
      [TXN_G_NONADJACENT] = "G-nonadjacent",
      [TXN_G2_ITEM] = "G2-item",
      [TXN_G0_PROCESS] = "G0-process",
      [TXN_G1C_PROCESS] = "G1c-process",
      [TXN_G_SINGLE_PROCESS] = "G-single-process",
      [TXN_G_NONADJACENT_PROCESS] = "G-nonadjacent-process",
      [TXN_G2_ITEM_PROCESS] = "G2-item-process",
      [TXN_G0_REALTIME] = "G0-realtime",
      [TXN_G1C_REALTIME] = "G1c-realtime",
      [TXN_G_SINGLE_REALTIME] = "G-single-realtime",
      [TXN_G_NONADJACENT_REALTIME] = "G-nonadjacent-realtime",
      [TXN_G2_ITEM_REALTIME] = "G2-item-realtime",
  };
  assert(anomaly < TXN_ANOMALY_COUNT);
  return names[anomaly];
}

static uint64_t write_key(uint32_t key, uint32_t element)
{
  return (uint64_t)key << 32 | element;
}

uint32_t txn_writer(const struct txn_checker *j, uint32_t key, uint32_t element)
{
  uintptr_t found = (uintptr_t)map_get(&j->writers, write_key(key, element));
  return found == 0 ? TXN_NONE : (uint32_t)(found - 1);
}

bool txn_is_prefix(const struct txn_history *h, uint32_t op, uint32_t of)
{
  const struct txn_op *a = &h->ops[op];
  const struct txn_op *b = &h->ops[of];
  return a->len <= b->len && (a->len == 0 || memcmp(h->elements + a->at, h->elements + b->at, a->len * sizeof *h->elements) == 0);
}

void txn_found(struct txn_checker *j, enum txn_anomaly anomaly, uint32_t op, uint32_t other)
{
  struct txn_finding *f = &j->result->findings[anomaly];
  if (f->cases++ > 0) {
    return;
  }
  f->witnesses = memory_zeroed(2, sizeof *f->witnesses);
  f->witnesses[f->witness_count++] = (struct txn_witness){.txn = j->h->ops[op].txn, .op = op, .next_op = TXN_NONE};
  if (other != TXN_NONE) {
    f->witnesses[f->witness_count++] = (struct txn_witness){.txn = j->h->ops[other].txn, .op = other, .next_op = TXN_NONE};
  }
}

/* The operations of the current transaction on a key so far. */
struct touch {
  uint32_t txn; /* plus one; 0 = none */
  uint32_t first;
  uint32_t last;
  uint32_t last_write; /* or TXN_NONE */
};

static void trace_op(struct txn_checker *j, struct touch *touch, uint32_t op)
{
  const struct txn_op *o = &j->h->ops[op];
  struct txn_op_info *t = &j->infos[op];
  if (touch->txn != o->txn + 1) {
    *touch = (struct touch){.txn = o->txn + 1, .first = op, .last = TXN_NONE, .last_write = TXN_NONE};
  }
  *t = (struct txn_op_info){.before = touch->last, .first_on_key = touch->first, .version = TXN_NONE, .is_final = o->is_write};
  touch->last = op;
  if (o->is_write) {
    if (touch->last_write != TXN_NONE) {
      j->infos[touch->last_write].is_final = false;
    }
    touch->last_write = op;
  }
}

/* Maps each value to its write, and links the operations of a transaction on the same key. Returns false if a value was written twice. */
static bool trace_history(struct txn_checker *j)
{
  const struct txn_history *h = j->h;
  struct touch *touches = memory_zeroed(h->id_count, sizeof *touches);
  bool is_unique = true;
  for (uint32_t op = 0; op < h->op_count && is_unique; op++) {
    const struct txn_op *o = &h->ops[op];
    assert(o->key < h->id_count && (!o->is_write || o->len == 1));
    trace_op(j, &touches[o->key], op);
    if (o->is_write && map_put(&j->writers, write_key(o->key, h->elements[o->at]), (void *)(uintptr_t)(op + 1)) != NULL) {
      j->result->repeated_op = op;
      is_unique = false;
    }
  }
  free(touches);
  return is_unique;
}

void txn_check(const struct txn_history *history, enum txn_data data, struct txn_result *result)
{
  *result = (struct txn_result){.repeated_op = TXN_NONE};
  struct txn_checker j = {
      .h = history,
      .data = data,
      .result = result,
      .infos = memory_zeroed(history->op_count, sizeof *j.infos),
      .longest = memory_zeroed(history->id_count, sizeof *j.longest),
  };
  map_init(&j.writers);
  if (trace_history(&j)) {
    txn_check_reads(&j);
    txn_check_versions(&j);
    map_free(&j.writers); /* before the graph takes its memory */
    if (data == TXN_REGISTERS && (history->inferences & TXN_THOROUGH)) {
      txn_find_overwrites(&j);
    }
    txn_check_cycles(&j);
  }
  map_free(&j.writers);
  free(j.overwrites);
  free(j.infos);
  free(j.longest);
}

void txn_result_free(struct txn_result *result)
{
  for (size_t i = 0; i < TXN_ANOMALY_COUNT; i++) {
    free(result->findings[i].witnesses);
  }
  *result = (struct txn_result){.repeated_op = TXN_NONE};
}
