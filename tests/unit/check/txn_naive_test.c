/* The checker of transactions against a search through all orders, on small random histories. */
#include <stdio.h>

#include "base/prng.h"
#include "check/transactions.h"

#define KEYS 2

/* ---- is there an order that explains every read? ---- */

struct naive {
  const struct txn_history *h;
  enum txn_data data;
  enum {
    ANY_ORDER,
    PROCESS_ORDER,
    REAL_ORDER
  } order;
};

struct state {
  uint32_t len[KEYS];
  uint32_t elements[KEYS][16];
};

static uint32_t ops_end(const struct txn_history *h, uint32_t txn)
{
  return txn + 1 < h->txn_count ? h->txns[txn + 1].first_op : h->op_count;
}

static bool apply(const struct naive *n, uint32_t txn, struct state *s)
{
  const struct txn_history *h = n->h;
  for (uint32_t i = h->txns[txn].first_op; i < ops_end(h, txn); i++) {
    const struct txn_op *op = &h->ops[i];
    uint32_t key = op->key - 'x';
    if (op->is_write) {
      s->len[key] = n->data == TXN_REGISTERS ? 0 : s->len[key];
      s->elements[key][s->len[key]++] = h->elements[op->at];
    } else if (h->txns[txn].outcome == TXN_OK &&
               (op->len != s->len[key] || memcmp(h->elements + op->at, s->elements[key], op->len * sizeof(uint32_t)) != 0)) {
      return false;
    }
  }
  return true;
}

/* Whether one has to come before the other. */
static bool precedes(const struct naive *n, uint32_t a, uint32_t b)
{
  const struct txn *x = &n->h->txns[a];
  const struct txn *y = &n->h->txns[b];
  bool is_ordered = n->order == REAL_ORDER || (n->order == PROCESS_ORDER && x->process == y->process);
  return is_ordered && x->outcome == TXN_OK && x->complete < y->invoke;
}

static bool has_order(const struct naive *n, uint32_t placed, const struct state *before)
{
  const struct txn_history *h = n->h;
  bool is_complete = true;
  for (uint32_t txn = 0; txn < h->txn_count; txn++) {
    is_complete = is_complete && (placed >> txn & 1 || h->txns[txn].outcome != TXN_OK);
  }
  if (is_complete) {
    return true;
  }
  for (uint32_t txn = 0; txn < h->txn_count; txn++) {
    bool may_come = !(placed >> txn & 1) && h->txns[txn].outcome != TXN_FAILED;
    for (uint32_t other = 0; other < h->txn_count; other++) {
      may_come = may_come && (placed >> other & 1 || !precedes(n, other, txn));
    }
    struct state s = *before;
    if (may_come && apply(n, txn, &s) && has_order(n, placed | 1u << txn, &s)) {
      return true;
    }
  }
  return false;
}

/* ---- random histories ---- */

static uint32_t below(struct prng *random, uint32_t n)
{
  return (uint32_t)prng_below(random, n);
}

/* Two to five transactions. Every key has an order of its appends, mostly that of the transactions, and a read shows a beginning of it. */
static void draw(struct prng *random, enum txn_data data, struct transactions *t)
{
  static const char elements[] = "123456789";
  char lists[KEYS][16];
  uint32_t len[KEYS] = {0};
  char texts[5][64];
  uint32_t count = 2 + below(random, 4);
  uint32_t next = 0;
  for (uint32_t i = 0; i < count; i++) { /* the writes; reads are '?' at first */
    char *text = texts[i];
    *text = '\0';
    for (uint32_t ops = 1 + below(random, 3); ops > 0; ops--) {
      uint32_t key = below(random, KEYS);
      bool is_write = below(random, 2) == 0 && next < 8;
      if (is_write) {
        uint32_t place = below(random, 8) == 0 ? below(random, len[key] + 1) : len[key];
        memmove(lists[key] + place + 1, lists[key] + place, len[key]++ - place);
        lists[key][place] = elements[next];
      }
      sprintf(text + strlen(text), "%s%c%c%c", *text ? " " : "", 'x' + (char)key, is_write ? '+' : ':', is_write ? elements[next++] : '_');
    }
  }
  transactions_init(t);
  uint32_t time = 0;
  for (uint32_t i = 0; i < count; i++) {
    char text[256];
    uint32_t outcome = below(random, 12);
    char *end = text + sprintf(text, "%s", outcome == 0 ? "!" : outcome == 1 ? "?" : "");
    for (const char *p = texts[i]; *p != '\0'; p++) {
      if (*p != '_') {
        *end++ = *p;
        continue;
      }
      uint32_t key = (uint32_t)(p[-2] - 'x');
      uint32_t shown = below(random, 3) == 0 ? below(random, len[key] + 1) : len[key] * (i + 1) / count;
      uint32_t from = data == TXN_REGISTERS && shown > 0 ? shown - 1 : 0;
      end += sprintf(end, "%.*s", (int)(shown - from), lists[key] + from);
    }
    *end = '\0';
    transactions_add(t, (int)below(random, 2) + (outcome < 2 ? 10 * (int)i : 0), time, 100 + time, text);
    time++;
  }
}

/* Lets reads show anything: elements that are not there, twice there, of failed transactions, of the future. */
static void spoil(struct prng *random, struct transactions *t)
{
  for (uint32_t i = 0; i < t->history.op_count; i++) {
    const struct txn_op *op = &t->ops[i];
    for (uint32_t e = 0; e < op->len && !op->is_write; e++) {
      t->elements[op->at + e] = below(random, 4) == 0 ? 1 + below(random, 9) : t->elements[op->at + e];
    }
  }
}

/* Gives the transactions times: each begins after the one before it, and ends before or after the next one begins. */
static void draw_times(struct prng *random, struct transactions *t)
{
  struct txn_history *h = &t->history;
  uint32_t place = 0;
  for (uint32_t i = 0; i < h->txn_count; i++) {
    t->txns[i].complete = TXN_NONE;
  }
  for (uint32_t i = 0; i < h->txn_count; i++) {
    for (uint32_t j = 0; j < i; j++) { /* a process does one thing at a time */
      if (t->txns[j].complete == TXN_NONE && (below(random, 2) == 0 || t->txns[j].process == t->txns[i].process)) {
        t->txns[j].complete = place++;
      }
    }
    t->txns[i].invoke = place++;
  }
  for (uint32_t i = 0; i < h->txn_count; i++) {
    t->txns[i].complete = t->txns[i].complete == TXN_NONE ? place++ : t->txns[i].complete;
  }
  h->length = place;
}

static bool is_found(const struct txn_result *r, int from, int to)
{
  for (int i = from; i < to; i++) {
    if (r->findings[i].cases > 0) {
      return true;
    }
  }
  return false;
}

static void compare(struct prng *random, enum txn_data data, bool is_spoilt, size_t verdicts[3][2])
{
  struct transactions t;
  draw(random, data, &t);
  if (is_spoilt) {
    spoil(random, &t);
  }
  draw_times(random, &t);
  t.history.inferences = below(random, 4);
  struct txn_result r;
  txn_check(&t.history, data, &r);
  assert_int_equal(r.repeated_op, TXN_NONE);
  static const int ends[] = {TXN_G0_PROCESS, TXN_G0_REALTIME, TXN_ANOMALY_COUNT};
  for (int order = ANY_ORDER; order <= REAL_ORDER; order++) {
    struct naive n = {.h = &t.history, .data = data, .order = order};
    bool is_possible = has_order(&n, 0, &(struct state){0});
    bool is_convicted = is_found(&r, 0, ends[order]);
    if (is_convicted) {
      assert_false(is_possible);
    } else if (data == TXN_LISTS && (t.history.inferences & TXN_ATOMIC)) {
      assert_true(is_possible); /* lists tell everything */
    }
    verdicts[order][is_convicted]++;
  }
  txn_result_free(&r);
}

TEST(lists_are_judged_as_by_trying_all_orders)
{
  struct prng random;
  size_t verdicts[3][2] = {0};
  prng_init(&random, 1);
  for (int i = 0; i < 30000; i++) {
    compare(&random, TXN_LISTS, false, verdicts);
  }
  for (int order = 0; order < 3; order++) {
    assert_true(verdicts[order][false] > 3000 && verdicts[order][true] > 3000);
  }
  assert_true(verdicts[REAL_ORDER][true] > verdicts[PROCESS_ORDER][true] && verdicts[PROCESS_ORDER][true] > verdicts[ANY_ORDER][true]);
}

TEST(registers_are_never_convicted_wrongly)
{
  struct prng random;
  size_t verdicts[3][2] = {0};
  prng_init(&random, 2);
  for (int i = 0; i < 30000; i++) {
    compare(&random, TXN_REGISTERS, false, verdicts);
  }
  for (int order = 0; order < 3; order++) {
    assert_true(verdicts[order][false] > 3000 && verdicts[order][true] > 3000);
  }
}

/* Transactions of one operation are strict-serializable if each register is linearizable, and the inferences decide that. */
TEST(single_operations_on_registers_are_judged_as_by_trying_all_orders)
{
  struct prng random;
  size_t verdicts[2] = {0};
  prng_init(&random, 4);
  for (int i = 0; i < 30000; i++) {
    struct transactions t;
    transactions_init(&t);
    t.history.inferences = TXN_THOROUGH;
    for (uint32_t n = 0, written = 0; n < 8; n++) {
      char text[32];
      if (written == 0 || below(&random, 2) == 0) {
        snprintf(text, sizeof text, "%sx=%u", below(&random, 8) == 0 ? "?" : "", ++written);
      } else {
        snprintf(text, sizeof text, "x:%u", written - below(&random, written < 3 ? written : 3));
      }
      transactions_add(&t, (int)n, n, 100 + n, text);
    }
    draw_times(&random, &t);
    struct txn_result r;
    txn_check(&t.history, TXN_REGISTERS, &r);
    bool is_possible = has_order(&(struct naive){.h = &t.history, .data = TXN_REGISTERS, .order = REAL_ORDER}, 0, &(struct state){0});
    assert_int_equal(is_found(&r, 0, TXN_ANOMALY_COUNT), !is_possible);
    verdicts[is_possible]++;
    txn_result_free(&r);
  }
  assert_true(verdicts[false] > 3000 && verdicts[true] > 3000);
}

TEST(nonsense_is_judged_as_well)
{
  struct prng random;
  size_t verdicts[3][2] = {0};
  prng_init(&random, 3);
  for (int i = 0; i < 15000; i++) {
    compare(&random, TXN_LISTS, true, verdicts);
    compare(&random, TXN_REGISTERS, true, verdicts);
  }
  assert_true(verdicts[ANY_ORDER][true] > 3000);
}
