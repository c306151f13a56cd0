/* Anomalies of transactions, one at a time. txn_naive_test.c holds the checker against a search through all orders. */
#include "check/txn.h"

#include <stdio.h>

#include "check/transactions.h"

/* The names of all anomalies that were found, the worst first. */
static const char *found(const struct txn_result *r)
{
  static char names[512];
  names[0] = '\0';
  for (int i = 0; i < TXN_ANOMALY_COUNT; i++) {
    if (r->findings[i].cases > 0) {
      snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", names[0] ? " " : "", txn_anomaly_name((enum txn_anomaly)i));
    }
  }
  return names;
}

static const char *judge(const struct transactions *t, enum txn_data data)
{
  struct txn_result r;
  txn_check(&t->history, data, &r);
  assert_int_equal(r.repeated_op, TXN_NONE);
  const char *names = found(&r);
  txn_result_free(&r);
  return names;
}

/* All at the same time, each by a process of its own: "x+1 | x:1 y+1". */
static struct transactions together(const char *text)
{
  struct transactions t;
  transactions_init(&t);
  char copy[256];
  snprintf(copy, sizeof copy, "%s", text);
  int process = 0;
  for (char *txn = strtok(copy, "|"); txn != NULL; txn = strtok(NULL, "|")) {
    txn += *txn == ' ';
    size_t len = strlen(txn);
    txn[len - (len > 0 && txn[len - 1] == ' ')] = '\0';
    transactions_add(&t, process, (uint32_t)process, (uint32_t)process + TRANSACTIONS_MAX, txn);
    process++;
  }
  return t;
}

struct example {
  const char *text;
  const char *anomalies;
};

static void judge_all(const struct example *examples, size_t count, enum txn_data data)
{
  for (size_t i = 0; i < count; i++) {
    struct transactions t = together(examples[i].text);
    const char *names = judge(&t, data);
    if (strcmp(names, examples[i].anomalies) != 0) {
      fail_msg("%s: \"%s\", not \"%s\"", examples[i].text, names, examples[i].anomalies);
    }
  }
}

#define JUDGE_ALL(examples, data) judge_all(examples, sizeof(examples) / sizeof *(examples), data)

TEST(judges_lists)
{
  static const struct example examples[] = {
      {"", ""},
      {"x+1", ""},
      {"x: | x+1 | x:1 | x+2 | x:12", ""},
      {"x+1 x:1 x+2 | x:12", ""},
      {"x+1 x:21 | x+2", ""},

      /* one read */
      {"x:1", "garbage-read"},
      {"x+1 | x:11", "duplicate-elements"},
      {"!x+1 | x:1", "G1a"},
      {"?x+1 | x:1", ""},
      {"x+1 x+2 | x:1", "G1b G-single"},
      {"x+1 x+2 | x:12", ""},
      {"x+1 x:", "internal"},
      {"x+1 x+2 x:2", "incompatible-order internal"},
      {"x: x+1 x:21 | x+2", "internal G-single"},
      {"x:1 x:12 | x+1 | x+2", "internal"},
      {"x:1 x+1", "future-read"},
      {"x:1 x+1 x+2 | x:12", "future-read"},

      /* the order of versions */
      {"x+1 | x+2 | x:12 | x:21", "incompatible-order"},
      {"x+1 x+2 x+3 | x:213", "incompatible-order"},
      {"x+1 x+2 | x:2", "incompatible-order G-single"},
      {"!x+1 | x+2 | x:12", "G1a dirty-update"},
      {"x+1 | x: x+2 | x: x+3 | x:123", "lost-update G-single"},
      {"x: x+2 | x: x+3", "lost-update G2-item"}, /* nobody saw which came first */

      /* cycles */
      {"x+1 y+1 | x+2 y+2 | x:12 | y:21", "G0"},
      {"x+1 y:1 | x:1 y+1", "G1c"},
      {"x+1 y:1 | x+2 y+1 | x:12", "G1c"},
      {"x+1 y+1 | x:1 y:", "G-single fractured-read"},
      {"x+1 y+1 | x:1 x+2 | x:12 y:", "G-single"}, /* not of one transaction */
      {"y+3 | x+1 y+1 | y+2 | x:1 y:3 | y:312", "G-single fractured-read"},
      {"x+1 | y+1 | x:1 y: | x: y:1", "G-nonadjacent"}, /* a long fork */
      {"x: y+1 | y: x+1", "G2-item"},
      {"x: y+1 | y: z+1 | z: x+1", "G2-item"},

      /* What has an unknown outcome may have happened or not; its reads say nothing. */
      {"?x+1 y+1 | x:1 y:", "G-single fractured-read"},
      {"?x+1 y+1 | x: y:", ""},
      {"?x: y+1 | y: x+1", ""},
      {"!x: y+1 | y: x+1", ""},
  };
  JUDGE_ALL(examples, TXN_LISTS);
}

TEST(judges_registers)
{
  static const struct example examples[] = {
      {"x: | x=1 | x:1 | x=2 | x:2 | x:1", ""}, /* which one came first is not known */
      {"x=1 x:1 x=2 x:2 | x:2", ""},

      {"x:1", "garbage-read"},
      {"!x=1 | x:1", "G1a"},
      {"?x=1 | x:1", ""},
      {"x=1 x=2 | x:1", "G1b"}, /* which of the two came later is not asked */
      {"x=1 x:", "internal"},
      {"x=1 x:2 | x=2", "internal"},
      {"x:1 x:2 | x=1 | x=2", "internal"},
      {"x:1 x=1", "future-read"},

      {"x:1 x=2 | x:2 x=1", "cyclic-versions G0"},
      {"x: x=1 | x: x=2", "lost-update G2-item"},
      {"x=1 | x:1 x=2 | x:1 x=3", "lost-update G2-item"},

      {"x=1 y:1 | x:1 y=1", "G1c"},
      {"x=1 y=1 | x:1 y:", "G-single fractured-read"},
      {"x=1 y=1 | x:1 x=2 y:1 y=2 | x:2 y:1", "G-single fractured-read"},
      {"x=1 | y=1 | x:1 y: | x: y:1", "G-nonadjacent"},
      {"x: y=1 | y: x=1", "G2-item"},
      {"x=1 y=2 | x=2 y=1 | x:1 y:1", ""}, /* nobody can know: a G0 of blind writes leaves no trace */
  };
  JUDGE_ALL(examples, TXN_REGISTERS);
}

/* ---- time ---- */

/* The transactions end before the next one begins, but for a process that is named: "3x+1" is by process 3. */
static struct transactions in_order(const char *const *texts, size_t count)
{
  struct transactions t;
  transactions_init(&t);
  for (size_t i = 0; i < count; i++) {
    transactions_add(&t, texts[i][0] - '0', 2 * (uint32_t)i, 2 * (uint32_t)i + 1, texts[i] + 1);
  }
  return t;
}

#define IN_ORDER(data, ...)                                                                                                                \
  judge(&(struct transactions[]){in_order((const char *const[]){__VA_ARGS__},                                                              \
                                          sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))}[0],                                \
        data)

TEST(a_process_goes_forward)
{
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "1x:1"), "");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "1x:", "2x:1"), "G-single-process");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "1y+1", "1x:"), "G-single-process"); /* with another one in between */
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "1x+2", "2x:21"), "G0-process");
  assert_string_equal(IN_ORDER(TXN_REGISTERS, "1x=1", "1x:"), "G-single-process");
  assert_string_equal(IN_ORDER(TXN_REGISTERS, "1x:1", "1x=1"), "G1c-process");
}

TEST(what_ended_comes_before_what_begins)
{
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "2x:1"), "");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "2x:", "3x:1"), "G-single-realtime");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "2x+2", "3x:21"), "G0-realtime");
  assert_string_equal(IN_ORDER(TXN_REGISTERS, "1x:1", "2x=1"), "G1c-realtime");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x:1", "2x+1"), "G1c-realtime");
  /* An append that is missing later can only have come after everything that is seen. */
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "2x+2", "3x:2"), "G0-realtime");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1x+1", "2x:"), "G-single-realtime");
  /* A transaction of unknown outcome never ends; one that failed has no time. */
  assert_string_equal(IN_ORDER(TXN_LISTS, "1?x+1", "2x:", "3x:1"), "");
  assert_string_equal(IN_ORDER(TXN_LISTS, "1!x+1", "2x:", "3x:"), "");
}

TEST(what_overlaps_has_no_order)
{
  struct transactions t;
  transactions_init(&t);
  transactions_add(&t, 1, 0, 3, "x+1");
  transactions_add(&t, 2, 1, 4, "x:1");
  transactions_add(&t, 3, 2, 5, "x:");
  assert_string_equal(judge(&t, TXN_LISTS), "");
  transactions_add(&t, 4, 6, 7, "x:");
  assert_string_equal(judge(&t, TXN_LISTS), "G-single-realtime");
}

/* ---- witnesses ---- */

TEST(a_cycle_says_which_operations_link_it)
{
  struct transactions t = together("z+1 x+1 y+1 | x:1 z:1 y:");
  struct txn_result r;
  txn_check(&t.history, TXN_LISTS, &r);
  const struct txn_finding *f = &r.findings[TXN_G_SINGLE];
  assert_int_equal(f->witness_count, 2);
  assert_int_equal(f->witnesses[0].txn, 1);
  assert_int_equal(f->witnesses[0].kind, GRAPH_RW);
  assert_int_equal(f->witnesses[0].op, 5);      /* y: */
  assert_int_equal(f->witnesses[0].next_op, 2); /* y+1 */
  assert_int_equal(f->witnesses[1].txn, 0);
  assert_int_equal(f->witnesses[1].kind, GRAPH_WR);
  assert_int_equal(f->witnesses[1].op, 0);      /* z+1 */
  assert_int_equal(f->witnesses[1].next_op, 4); /* z:1 */
  txn_result_free(&r);
}

TEST(cases_are_counted_and_the_first_is_shown)
{
  struct transactions t = together("!x+1 | y+1 | x:1 | x:1 y:1 | x:1");
  struct txn_result r;
  txn_check(&t.history, TXN_LISTS, &r);
  const struct txn_finding *f = &r.findings[TXN_G1A];
  assert_int_equal(f->cases, 3);
  assert_int_equal(f->witness_count, 2);
  assert_int_equal(f->witnesses[0].txn, 2);
  assert_int_equal(f->witnesses[0].op, 2);
  assert_int_equal(f->witnesses[1].txn, 0);
  txn_result_free(&r);
  txn_result_free(&r); /* harmless */
}

TEST(nothing_can_be_said_if_a_value_is_written_twice)
{
  struct transactions t = together("x+1 | y+1 | y+2 x+1 | x:");
  struct txn_result r;
  txn_check(&t.history, TXN_LISTS, &r);
  assert_int_equal(r.repeated_op, 3);
  assert_string_equal(found(&r), "");
  txn_result_free(&r);
}
