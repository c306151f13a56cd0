/* Histories of transactions, written down by hand.
 *
 * "x+1 y:12" appends 1 to list x and reads list y as [1, 2]; "x=1 y:2 z:" writes register x, reads y as 2, and z as empty. Keys are
 * letters, elements digits. A transaction that begins with '!' failed, with '?' it has an unknown outcome; the values it read do not count
 * then. */
#ifndef VORTEX_TESTS_CHECK_TRANSACTIONS_H
#define VORTEX_TESTS_CHECK_TRANSACTIONS_H

#include <string.h>

#include "check/txn.h"
#include "test.h"

#define TRANSACTIONS_MAX 32
#define OPS_MAX          256

struct transactions {
  struct txn_history history;
  struct txn txns[TRANSACTIONS_MAX];
  struct txn_op ops[OPS_MAX];
  uint32_t elements[16 * OPS_MAX];
  uint32_t element_count;
};

static void transactions_init(struct transactions *t)
{
  memset(t, 0, sizeof *t);
  t->history = (struct txn_history){.txns = t->txns, .ops = t->ops, .elements = t->elements, .id_count = 128, .inferences = TXN_ATOMIC};
}

/* Adds a transaction; times are places in the history, in which later ones begin later. */
static void transactions_add(struct transactions *t, int process, uint32_t invoke, uint32_t complete, const char *text)
{
  struct txn_history *h = &t->history;
  assert_true(h->txn_count < TRANSACTIONS_MAX && complete > invoke);
  struct txn *txn = &t->txns[h->txn_count];
  *txn = (struct txn){.first_op = h->op_count, .process = process, .invoke = invoke, .complete = complete};
  txn->outcome = *text == '!' ? TXN_FAILED : *text == '?' ? TXN_UNKNOWN : TXN_OK;
  text += txn->outcome != TXN_OK;
  while (*text != '\0') {
    assert_true(h->op_count < OPS_MAX);
    struct txn_op *op = &t->ops[h->op_count++];
    *op = (struct txn_op){.txn = h->txn_count, .key = (unsigned char)text[0], .at = t->element_count, .is_write = text[1] != ':'};
    for (text += 2; *text != ' ' && *text != '\0'; text++) {
      t->elements[t->element_count++] = (uint32_t)(*text - '0');
    }
    op->len = op->is_write || txn->outcome == TXN_OK ? t->element_count - op->at : 0;
    text += *text == ' ';
  }
  h->txn_count++;
  h->length = complete + 1 > h->length ? complete + 1 : h->length;
}

#endif
