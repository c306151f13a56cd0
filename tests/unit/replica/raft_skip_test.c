/* Entries that no member can apply, and that all leave out. */
#include "replica/raft_world.h"

/* The last entry that the log says could not be applied. */
static uint64_t failed_entry(struct world *w)
{
  unsigned long long entry = 0;
  buf_append_char(&w->log, '\0');
  for (const char *at = w->log.data; (at = strstr(at, "raft main: entry ")) != NULL; at++) {
    unsigned long long one;
    int end = 0;
    if (sscanf(at, "raft main: entry %llu could not be applied%n", &one, &end) == 1 && end > 0) {
      entry = one;
    }
  }
  w->log.len--;
  assert_true(entry > 0);
  return entry;
}

static void restart(struct world *w)
{
  for (unsigned i = 0; i < w->count; i++) {
    kill_member(w, i);
  }
  run_for(w, 50);
  start_all(w);
}

static void write_one(struct world *w, const char *command, long long code)
{
  struct outcome *o = propose(w, leader(w), command, 2000);
  run_until(w, o, 2000);
  assert_int_equal(o->status, 0);
  assert_int_equal(o->code, code);
}

/* One after the other leads, applies it, and stops, until there is no majority. */
static void await_standstill(struct world *w)
{
  unsigned failed = 0;
  for (unsigned i = 0; i < 100 && failed < 2; i++) {
    run_for(w, 100);
    failed = 0;
    for (unsigned k = 0; k < w->count; k++) {
      failed += node_failed(w->members[k].node);
    }
  }
  assert_int_equal(failed, 2);
}

WORLD_TEST(test_all_get_past_an_entry, world_new(3, true))
{
  struct node_skips none = {0};
  w->skips = &none;
  for (unsigned i = 0; i < 3; i++) {
    w->members[i].refuses = "poison";
  }
  start_all(w);
  write_one(w, "1", 0);
  propose(w, leader(w), "\"poison\"", 1000);
  await_standstill(w);
  uint64_t entry = failed_entry(w);
  char advice[100];
  snprintf(advice, sizeof advice, "start all of them with --skip main:%llu", (unsigned long long)entry);
  expect_log(w, advice);
  restart(w);
  w->log.len = 0;
  await_standstill(w); /* again, and it says the same */
  assert_int_equal(failed_entry(w), entry);
  expect_log(w, advice);

  struct node_skip list[] = {{SLICE("main"), entry}};
  struct node_skips skips = {list, 1};
  w->skips = &skips;
  for (unsigned round = 0; round < 3; round++) {
    restart(w);
    write_one(w, "2", 0);
  }
  run_for(w, 300);
  for (unsigned i = 0; i < 3; i++) {
    expect_text(w, i, "1222");
  }
  expect_log(w, "is left out, as --skip says");
}

/* Whoever proposes it hears that it had no effect. Until then the log does not have it, which is said. */
WORLD_TEST(test_it_ends_with_an_error, world_new(3, true))
{
  start_all(w);
  write_one(w, "1", 0);
  struct buf status_text = {0};
  status(w, 0, &status_text);
  buf_append_char(&status_text, '\0');
  unsigned long long last = strtoull(strstr(status_text.data, "\"last\":") + strlen("\"last\":"), NULL, 10);
  buf_free(&status_text);
  struct node_skip list[10]; /* the next ones: one is a command */
  for (unsigned i = 0; i < 10; i++) {
    list[i] = (struct node_skip){SLICE("main"), last + 1 + i};
  }
  struct node_skips skips = {list, 10};
  w->skips = &skips;
  restart(w);
  expect_log(w, "yet; when it comes, it is left out");
  write_one(w, "2", 14);
  write_one(w, "3", 14);
  run_for(w, 300);
  for (unsigned i = 0; i < 3; i++) {
    expect_text(w, i, "1");
  }
  for (long long code = 14; code != 0;) { /* those behind them are as ever */
    struct outcome *o = propose(w, leader(w), "4", 2000);
    run_until(w, o, 2000);
    code = o->code;
  }
  expect_text(w, leader(w), "14");
}

WORLD_TEST(test_an_unknown_group_is_refused, world_new(1, true))
{
  struct node_skip list[] = {{SLICE("main"), 1}, {SLICE("mian"), 7}};
  struct node_skips skips = {list, 2};
  w->skips = &skips;
  start_all(w);
  run_for(w, 100);
  assert_true(node_failed(w->members[0].node));
  expect_log(w, "--skip mian:7: the script has no Raft group of this name");
}

WORLD_TEST(test_what_no_log_has_is_said, world_new(1, true))
{
  w->config.snapshot_bytes = 1;
  w->config.tail_entries = 1;
  start_all(w);
  for (unsigned i = 0; i < 20; i++) {
    write_one(w, "1", 0);
    run_for(w, 50);
  }
  struct node_skip list[] = {{SLICE("main"), 3}};
  struct node_skips skips = {list, 1};
  w->skips = &skips;
  restart(w);
  expect_log(w, "raft main: entry 3 is in the log here no more: once all members say so, all can be started without --skip main:3");
  write_one(w, "2", 0);
  expect_text(w, 0, "111111111111111111112");
}
