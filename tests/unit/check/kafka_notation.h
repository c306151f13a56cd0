/* Histories of logs in short, one text per operation, in the order of completion:
 *
 *   "0 ok send xa0"       process 0 sent message a to key x, and was told offset 0; "xa" if it was told none
 *   "1 ok poll xa0 xb3"   process 1 polled a at offset 0 and b at offset 3 of x
 *   "1 info txn ..."      both, as ">xa0" and "<xb3"
 *   "0 ok assign x y"     process 0 follows x and y now
 *   "1 ok txn !x <xa0"    meanwhile x was taken from it and given back
 *
 * Each operation begins after the one before it has ended. */
#ifndef VORTEX_TESTS_CHECK_KAFKA_NOTATION_H
#define VORTEX_TESTS_CHECK_KAFKA_NOTATION_H

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "check/kafka.h"
#include "test.h"

static void kafka_notation_item(struct kafka *k, const char *f, const char *word)
{
  if (strcmp(f, "assign") == 0) {
    kafka_add_assigned(k, (uint32_t)word[0]);
    return;
  }
  if (word[0] == '!') {
    kafka_add_rebalanced(k, (uint32_t)word[1]);
    return;
  }
  bool is_sent = word[0] == '>' || strcmp(f, "send") == 0;
  word += word[0] == '>' || word[0] == '<';
  int64_t offset = word[2] == '\0' ? KAFKA_NO_OFFSET : strtoll(word + 2, NULL, 10);
  (is_sent ? kafka_add_sent : kafka_add_polled)(k, (uint32_t)word[0], (uint32_t)word[1], offset);
}

static void kafka_notation_tell(struct kafka *k, const char *text, uint64_t place)
{
  char words[256];
  assert_true(strlen(text) < sizeof words);
  strcpy(words, text);
  char *rest = NULL;
  int64_t process = strtoll(strtok_r(words, " ", &rest), NULL, 10);
  const char *type = strtok_r(NULL, " ", &rest);
  enum kafka_outcome outcome = strcmp(type, "ok") == 0        ? KAFKA_OK
                               : strcmp(type, "fail") == 0    ? KAFKA_FAIL
                               : strcmp(type, "refused") == 0 ? KAFKA_REFUSED
                                                              : KAFKA_INFO;
  const char *f = strtok_r(NULL, " ", &rest);
  kafka_add_op(k, process, outcome, 2 * place, 2 * place + 1);
  if (strcmp(f, "assign") == 0) {
    kafka_mark_assign(k);
  }
  for (const char *word = strtok_r(NULL, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
    kafka_notation_item(k, f, word);
  }
}

/* Judges a history. */
static void kafka_notation_judge(struct kafka *k, const char *const *ops, size_t count)
{
  kafka_init(k);
  for (size_t i = 0; i < count; i++) {
    kafka_notation_tell(k, ops[i], i);
  }
  kafka_check(k);
}

/* What was found, with how often: "lost-write 2, unseen 1". Appends. */
static void kafka_notation_found(const struct kafka *k, struct buf *out)
{
  for (int a = 0; a < KAFKA_ANOMALIES; a++) {
    if (k->found[a].count > 0) {
      buf_printf(out, "%s%s %zu", out->len > 0 ? ", " : "", kafka_anomaly_name((enum kafka_anomaly)a), k->found[a].count);
    }
  }
  buf_append_char(out, '\0');
}

#endif
