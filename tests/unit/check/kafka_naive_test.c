/* check/kafka against a second checker: Jepsen's definitions written down one by one, over small histories drawn at random. It says of one
 * fault all that follows from it, so that what is compared is whether anything is wrong at all, and which faults have no other behind them.
 */
#include "base/prng.h"
#include <stdio.h>
#include <string.h>

#include "check/kafka.h"
#include "test.h"

enum {
  KEYS = 2,
  VALUES = 8,
  OFFSETS = 12,
  OPS = 12,
  ITEMS = 5,
  PROCESSES = 3,
  ROUNDS = 100000
};

struct item {
  bool sent;
  int key;
  int value;
  int offset; /* -1 = unknown */
};

struct op {
  int process;
  enum kafka_outcome outcome;
  bool assigns;
  unsigned keys; /* assigned: a bit each */
  int invoked;
  int completed;
  int count;
  struct item items[ITEMS];
};

struct history {
  int count;
  struct op ops[OPS];
};

/* ---- the second checker ---- */

struct naive {
  const struct history *h;
  bool found[KAFKA_ANOMALIES];
  unsigned read[KEYS];         /* values that operations that succeeded polled */
  unsigned log[KEYS][OFFSETS]; /* values at each offset */
  int index[KEYS][VALUES];     /* of a value among the offsets that hold something; -1 = nowhere */
  int order[KEYS][OFFSETS];    /* the value at an index */
};

static const struct op *sender_of(const struct naive *n, int key, int value)
{
  const struct op *found = NULL;
  for (int i = 0; i < n->h->count; i++) {
    for (int j = 0; j < n->h->ops[i].count; j++) {
      const struct item *it = &n->h->ops[i].items[j];
      found = it->sent && it->key == key && it->value == value ? &n->h->ops[i] : found;
    }
  }
  return found;
}

static bool happened(const struct naive *n, const struct op *op)
{
  bool seen = false;
  for (int j = 0; j < op->count; j++) {
    seen |= op->items[j].sent && (n->read[op->items[j].key] >> op->items[j].value & 1);
  }
  return op->outcome == KAFKA_OK || (op->outcome == KAFKA_INFO && seen);
}

/* How many of these messages somebody sent; the others are phantoms, and said to be. */
static int count_sent(const struct naive *n, int key, unsigned values)
{
  int count = 0;
  for (int v = 0; v < VALUES; v++) {
    count += (values >> v & 1) && sender_of(n, key, v) != NULL;
  }
  return count;
}

static void make_logs(struct naive *n)
{
  for (int i = 0; i < n->h->count; i++) {
    const struct op *op = &n->h->ops[i];
    for (int j = 0; j < op->count; j++) {
      const struct item *it = &op->items[j];
      if (it->offset >= 0 && (!it->sent || happened(n, op))) {
        n->log[it->key][it->offset] |= 1u << it->value;
      }
    }
  }
  for (int k = 0; k < KEYS; k++) {
    int index = 0;
    memset(n->index[k], -1, sizeof n->index[k]);
    for (int o = 0; o < OFFSETS; o++) {
      if (n->log[k][o] != 0) {
        int value = __builtin_ctz(n->log[k][o]);
        n->found[KAFKA_INCONSISTENT_OFFSETS] |= count_sent(n, k, n->log[k][o]) > 1;
        n->index[k][value] = index;
        n->order[k][index++] = value;
      }
    }
  }
}

static void judge_values(struct naive *n)
{
  for (int k = 0; k < KEYS; k++) {
    int bound = -1;
    for (int v = 0; v < VALUES; v++) {
      int places = 0;
      int first = OFFSETS;
      for (int o = OFFSETS - 1; o >= 0; o--) {
        places += n->log[k][o] >> v & 1;
        first = n->log[k][o] >> v & 1 ? o : first;
      }
      n->found[KAFKA_DUPLICATE] |= places > 1;
      bound = (n->read[k] >> v & 1) && first < OFFSETS && first > bound ? first : bound;
    }
    for (int v = 0; v < VALUES; v++) {
      const struct op *sender = sender_of(n, k, v);
      int last = -1;
      for (int o = 0; o < OFFSETS; o++) {
        last = n->log[k][o] >> v & 1 ? o : last;
      }
      bool unread = sender != NULL && !(n->read[k] >> v & 1);
      n->found[KAFKA_LOST_WRITE] |= unread && last >= 0 && last <= bound && happened(n, sender);
      n->found[KAFKA_UNSEEN] |= unread && sender->outcome == KAFKA_OK;
    }
  }
}

static void judge_reads(struct naive *n)
{
  for (int i = 0; i < n->h->count; i++) {
    const struct op *op = &n->h->ops[i];
    for (int j = 0; j < op->count; j++) {
      if (!op->items[j].sent) {
        const struct op *sender = sender_of(n, op->items[j].key, op->items[j].value);
        n->found[KAFKA_PHANTOM] |= sender == NULL;
        n->found[KAFKA_PRECOMMITTED_READ] |= sender == op;
        n->found[KAFKA_ABORTED_READ] |= sender != NULL && op->outcome == KAFKA_OK && sender->outcome == KAFKA_FAIL;
      }
    }
  }
}

/* Whether there is a cycle of "sent what that one polled" and, if `with_time`, "was over before that one began". */
static bool has_cycle(const struct naive *n, bool with_time)
{
  bool after[OPS][OPS] = {0};
  int count = n->h->count;
  for (int a = 0; a < count; a++) {
    const struct op *x = &n->h->ops[a];
    for (int b = 0; b < count; b++) {
      after[a][b] |= with_time && x->outcome == KAFKA_OK && x->completed < n->h->ops[b].invoked;
    }
    for (int j = 0; j < x->count; j++) {
      const struct op *sender = x->items[j].sent ? NULL : sender_of(n, x->items[j].key, x->items[j].value);
      if (sender != NULL && sender != x && sender->outcome != KAFKA_FAIL && happened(n, x)) {
        after[sender - n->h->ops][a] = true;
      }
    }
  }
  for (int via = 0; via < count; via++) {
    for (int a = 0; a < count; a++) {
      for (int b = 0; b < count; b++) {
        after[a][b] |= after[a][via] && after[via][b];
      }
    }
  }
  bool found = false;
  for (int a = 0; a < count; a++) {
    found = found || after[a][a];
  }
  return found;
}

/* How far it is from one value to another in the order of their key; 1 if that is not known. */
static int distance(const struct naive *n, int key, int from, int to)
{
  int i = n->index[key][from];
  int j = n->index[key][to];
  return i < 0 || j < 0 ? 1 : j - i;
}

static void step(struct naive *n, bool sent, bool internal, int key, int from, int to)
{
  int d = from < 0 ? 1 : distance(n, key, from, to);
  enum kafka_anomaly back = sent ? (internal ? KAFKA_INTERNAL_NONMONOTONIC_SEND : KAFKA_NONMONOTONIC_SEND)
                                 : (internal ? KAFKA_INTERNAL_NONMONOTONIC_POLL : KAFKA_NONMONOTONIC_POLL);
  enum kafka_anomaly skip = sent ? KAFKA_INTERNAL_SEND_SKIP : internal ? KAFKA_INTERNAL_POLL_SKIP : KAFKA_POLL_SKIP;
  n->found[back] |= d < 1;
  n->found[skip] |= d > 1 && (internal || !sent);
}

static void judge_process(struct naive *n, int process, bool sent)
{
  int last[KEYS] = {-1, -1};
  for (int i = 0; i < n->h->count; i++) {
    const struct op *op = &n->h->ops[i];
    int now[KEYS] = {-1, -1};
    if (op->process != process) {
      continue;
    }
    for (int j = 0; j < op->count; j++) {
      const struct item *it = &op->items[j];
      if (it->sent == sent) {
        bool internal = now[it->key] >= 0;
        if (internal || !sent || op->outcome != KAFKA_FAIL) {
          step(n, sent, internal, it->key, internal ? now[it->key] : last[it->key], it->value);
        }
        now[it->key] = it->value;
      }
    }
    for (int k = 0; k < KEYS; k++) {
      bool counts = op->outcome == KAFKA_OK || (sent && op->outcome == KAFKA_INFO);
      last[k] = counts && now[k] >= 0 ? now[k] : last[k];
      last[k] = op->assigns && op->outcome != KAFKA_FAIL && !(op->keys >> k & 1) ? -1 : last[k];
    }
  }
}

static void judge_naively(struct naive *n, const struct history *h)
{
  *n = (struct naive){.h = h};
  for (int i = 0; i < h->count; i++) {
    for (int j = 0; j < h->ops[i].count; j++) {
      const struct item *it = &h->ops[i].items[j];
      n->read[it->key] |= !it->sent && h->ops[i].outcome == KAFKA_OK ? 1u << it->value : 0;
    }
  }
  make_logs(n);
  judge_values(n);
  judge_reads(n);
  n->found[KAFKA_CYCLE] = has_cycle(n, false);
  n->found[KAFKA_TIME_CYCLE] = has_cycle(n, true);
  for (int p = 0; p < PROCESSES; p++) {
    judge_process(n, p, true);
    judge_process(n, p, false);
  }
}

/* ---- histories: those of a log that works, with a few things changed ---- */

struct service {
  struct prng *r;
  int length[KEYS];
  int end[KEYS]; /* the next offset */
  int offset_of[KEYS][VALUES];
  int at[PROCESSES][KEYS]; /* the next message to poll */
};

static int draw(struct prng *r, int n)
{
  return (int)prng_below(r, (uint64_t)n);
}

static void serve_send(struct service *s, struct op *op, int key)
{
  int count = 1 + draw(s->r, 2);
  for (int i = 0; i < count && s->length[key] < VALUES && s->end[key] < OFFSETS - 2; i++) {
    int value = s->length[key];
    op->items[op->count] = (struct item){.sent = true, .key = key, .value = value, .offset = s->end[key]};
    s->length[key]++;
    s->offset_of[key][value] = s->end[key];
    s->end[key] += 1 + (draw(s->r, 4) == 0);
    op->count++;
  }
}

static void serve_poll(struct service *s, struct op *op, int key)
{
  int *at = &s->at[op->process][key];
  for (int i = draw(s->r, 4); i >= 0 && *at < s->length[key] && op->count < ITEMS; i--) {
    op->items[op->count++] = (struct item){.key = key, .value = *at, .offset = s->offset_of[key][*at]};
    ++*at;
  }
}

static void make_history(struct history *h, struct prng *r)
{
  struct service s = {.r = r};
  bool mixes = draw(r, 4) == 0; /* operations that send and poll */
  *h = (struct history){.count = 2 + draw(r, OPS - 1)};
  for (int i = 0; i < h->count; i++) {
    struct op *op = &h->ops[i];
    *op = (struct op){.process = draw(r, PROCESSES), .invoked = 4 * i, .completed = 4 * i + 1};
    int kind = draw(r, 8);
    if (kind == 0) {
      op->assigns = true;
      op->keys = (unsigned)draw(r, 4);
      for (int k = 0; k < KEYS; k++) {
        s.at[op->process][k] = op->keys >> k & 1 ? s.at[op->process][k] : 0;
      }
    } else if (kind < 4) {
      serve_send(&s, op, draw(r, KEYS));
      if (mixes) {
        serve_poll(&s, op, draw(r, KEYS));
      }
    } else {
      serve_poll(&s, op, 0);
      serve_poll(&s, op, 1);
    }
  }
}

/* Nothing is sent twice: that is not what the checker is made for. */
static void change(struct history *h, struct prng *r)
{
  struct op *op = &h->ops[draw(r, h->count)];
  struct item *item = op->count > 0 ? &op->items[draw(r, op->count)] : NULL;
  switch (draw(r, 7)) {
  case 0:
    op->outcome = (enum kafka_outcome)draw(r, 3);
    break;
  case 1:
    op->invoked -= draw(r, 12);
    break;
  case 2:
    op->count -= op->count > 0;
    break;
  case 3:
    op->process = draw(r, PROCESSES);
    break;
  case 4:
    if (item != NULL) {
      item->offset = draw(r, OFFSETS);
    }
    break;
  case 5:
    if (item != NULL && !item->sent) {
      item->value = draw(r, VALUES);
    }
    break;
  default:
    if (item != NULL) {
      struct item first = op->items[0];
      op->items[0] = *item;
      *item = first;
    }
    break;
  }
}

static void tell(struct kafka *k, const struct history *h)
{
  kafka_init(k);
  for (int i = 0; i < h->count; i++) {
    const struct op *op = &h->ops[i];
    kafka_add_op(k, op->process, op->outcome, (uint64_t)(op->invoked + 100), (uint64_t)(op->completed + 100));
    if (op->assigns) {
      kafka_mark_assign(k);
    }
    for (int key = 0; key < KEYS; key++) {
      if (op->assigns && (op->keys >> key & 1)) {
        kafka_add_assigned(k, (uint32_t)key);
      }
    }
    for (int j = 0; j < op->count; j++) {
      const struct item *it = &op->items[j];
      int64_t offset = it->offset < 0 ? KAFKA_NO_OFFSET : it->offset;
      (it->sent ? kafka_add_sent : kafka_add_polled)(k, (uint32_t)it->key, (uint32_t)it->value, offset);
    }
  }
  kafka_check(k);
}

/* For whoever looks into a difference. */
static void print(const struct history *h)
{
  for (int i = 0; i < h->count; i++) {
    const struct op *op = &h->ops[i];
    fprintf(stderr, "%d %s %d-%d", op->process,
            op->outcome == KAFKA_OK     ? "ok"
            : op->outcome == KAFKA_FAIL ? "fail"
                                        : "info",
            op->invoked, op->completed);
    if (op->assigns) {
      fprintf(stderr, " assign %u", op->keys);
    }
    for (int j = 0; j < op->count; j++) {
      const struct item *it = &op->items[j];
      fprintf(stderr, " %s%c%d@%d", it->sent ? ">" : "<", 'x' + it->key, it->value, it->offset);
    }
    fprintf(stderr, "\n");
  }
}

TEST(both_find_the_same)
{
  static const enum kafka_anomaly roots[] = {KAFKA_INCONSISTENT_OFFSETS, KAFKA_PHANTOM,   KAFKA_ABORTED_READ,
                                             KAFKA_PRECOMMITTED_READ,    KAFKA_DUPLICATE, KAFKA_CYCLE};
  struct prng r;
  prng_init(&r, 1);
  size_t valid_count = 0;
  size_t seen[KAFKA_ANOMALIES] = {0};
  for (int round = 0; round < ROUNDS; round++) {
    struct history h;
    struct naive n;
    struct kafka k;
    make_history(&h, &r);
    for (int changes = draw(&r, 4); changes > 0; changes--) {
      change(&h, &r);
    }
    judge_naively(&n, &h);
    tell(&k, &h);
    k.found[KAFKA_TIME_CYCLE].count += k.found[KAFKA_FUTURE_READ].count + k.found[KAFKA_CYCLE].count;
    k.found[KAFKA_FUTURE_READ].count = 0;
    bool valid = true;
    bool naive_valid = true;
    bool distinct = !n.found[KAFKA_INCONSISTENT_OFFSETS] && !n.found[KAFKA_DUPLICATE] && !n.found[KAFKA_PHANTOM];
    for (int a = 0; a < KAFKA_ANOMALIES; a++) {
      valid = valid && (k.found[a].count == 0 || a >= KAFKA_REFUSED_READ);
      naive_valid = naive_valid && (!n.found[a] || a >= KAFKA_REFUSED_READ);
      seen[a] += k.found[a].count > 0;
      if (distinct && k.found[a].count > 0 && !n.found[a]) {
        print(&h);
        fail_msg("round %d: %s, which the second checker does not see", round, kafka_anomaly_name((enum kafka_anomaly)a));
      }
    }
    if (valid != naive_valid) {
      print(&h);
      fail_msg("round %d: %s, but the second checker says otherwise", round, valid ? "valid" : "invalid");
    }
    for (size_t i = 0; i < sizeof roots / sizeof *roots; i++) {
      if (n.found[roots[i]] != (k.found[roots[i]].count > 0)) {
        print(&h);
        fail_msg("round %d: %s, by one of both", round, kafka_anomaly_name(roots[i]));
      }
    }
    valid_count += valid;
    kafka_free(&k);
  }
  assert_true(valid_count > ROUNDS / 20 && valid_count < ROUNDS / 2);
  for (int a = 0; a < KAFKA_ANOMALIES; a++) {
    if (seen[a] < 10 && a != KAFKA_FUTURE_READ && a != KAFKA_REFUSED_READ) {
      fail_msg("%s came up %zu times only", kafka_anomaly_name((enum kafka_anomaly)a), seen[a]);
    }
  }
}
