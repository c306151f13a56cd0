/* What the journal knows of a run: endpoints that talk in a simulated world, watched as a trial is. */
#include "lab/run/journal.h"

#include <lauxlib.h>
#include <lualib.h>
#include <stdio.h>

#include "lab/run/recorder.h"
#include "test.h"

enum {
  C1,
  N0,
  N1,
  ENDS
};

struct world {
  struct lab_config config;
  struct recorder recorder;
  struct sim *sim;
  struct sim_endpoint ends[ENDS];
};

static void say(struct world *w, int from, const char *to, const char *body)
{
  char line[200];
  int len = snprintf(line, sizeof line, "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{%s}}\n", w->ends[from].name, to, body);
  sim_send(w->sim, &w->ends[from], slice_of(line, (size_t)len));
}

/* n0 asks n1 before it answers a read; a write it answers later, when something else happens. */
static void receive(void *self, struct slice line, const struct json_envelope *e)
{
  struct world *w = self;
  (void)line;
  if (slice_equal(e->type, SLICE("read"))) {
    say(w, N0, "n1", "\"type\":\"look\",\"msg_id\":1");
  } else if (slice_equal(e->type, SLICE("look"))) {
    say(w, N1, "n0", "\"type\":\"look_ok\",\"in_reply_to\":1");
  } else if (slice_equal(e->type, SLICE("look_ok"))) {
    say(w, N0, "c1", "\"type\":\"read_ok\",\"in_reply_to\":1");
  }
}

static void open_world(struct world *w, bool journal)
{
  static const char *const names[ENDS] = {"c1", "n0", "n1"};
  struct buf why = {0};
  *w = (struct world){.config = {.nodes = 2, .journal = journal}};
  assert_int_equal(recorder_open(&w->recorder, &w->config, &why), 0);
  w->sim = sim_new(&(struct sim_config){.seed = 1, .nodes = 2, .latency = {SIM_CONSTANT, SIM_MS}, .observer = &w->recorder.observer});
  recorder_attach(&w->recorder, w->sim);
  for (unsigned i = 0; i < ENDS; i++) {
    w->ends[i] = (struct sim_endpoint){.kind = i == C1 ? SIM_CLIENT : SIM_NODE, .self = w, .receive = receive};
    w->ends[i].index = i == C1 ? 0 : i - N0;
    snprintf(w->ends[i].name, sizeof w->ends[i].name, "%s", names[i]);
    sim_join(w->sim, &w->ends[i]);
  }
}

static void close_world(struct world *w)
{
  sim_free(w->sim);
  recorder_close(&w->recorder);
}

static void run_ms(struct world *w, uint64_t ms)
{
  sim_run(w->sim, sim_now(w->sim) + ms * SIM_MS);
}

static void ask(struct world *w, uint64_t operation, const char *body)
{
  sim_set_origin(w->sim, operation + 1);
  say(w, C1, "n0", body);
}

static void expect_message(const struct world *w, size_t i, const char *type, const char *from, const char *to, enum sim_fate fate,
                           int64_t operation)
{
  const struct journal *j = w->recorder.journal;
  assert_true(i < j->message_count);
  const struct journal_message *m = &j->messages[i];
  char found[100];
  char wanted[100];
  struct slice of[3] = {journal_name(j, m->type), journal_name(j, m->from), journal_name(j, m->to)};
  snprintf(found, sizeof found, "%.*s %.*s>%.*s %d for %lld", (int)of[0].len, of[0].ptr, (int)of[1].len, of[1].ptr, (int)of[2].len,
           of[2].ptr, (int)m->fate, (long long)m->operation);
  snprintf(wanted, sizeof wanted, "%s %s>%s %d for %lld", type, from, to, (int)fate, (long long)operation);
  assert_string_equal(found, wanted);
}

TEST(test_none_without_being_asked_for)
{
  struct world w;
  open_world(&w, false);
  ask(&w, 0, "\"type\":\"read\",\"msg_id\":1");
  run_ms(&w, 10);
  assert_null(w.recorder.journal);
  close_world(&w);
}

TEST(test_messages_belong_to_the_operation_that_brought_them_about)
{
  struct world w;
  open_world(&w, true);
  say(&w, N1, "n0", "\"type\":\"heartbeat\"");
  ask(&w, 4, "\"type\":\"read\",\"msg_id\":1");
  run_ms(&w, 10);
  expect_message(&w, 0, "heartbeat", "n1", "n0", SIM_DELIVERED, JOURNAL_NO_OPERATION);
  expect_message(&w, 1, "read", "c1", "n0", SIM_DELIVERED, 4);
  expect_message(&w, 2, "look", "n0", "n1", SIM_DELIVERED, 4);
  expect_message(&w, 3, "look_ok", "n1", "n0", SIM_DELIVERED, 4);
  expect_message(&w, 4, "read_ok", "n0", "c1", SIM_DELIVERED, 4);
  assert_int_equal(w.recorder.journal->message_count, 5);
  const struct journal_message *look = &w.recorder.journal->messages[2];
  assert_int_equal(look->ended_ns - look->sent_ns, SIM_MS);
  close_world(&w);
}

TEST(test_a_reply_belongs_to_what_it_answers)
{
  struct world w;
  open_world(&w, true);
  ask(&w, 4, "\"type\":\"write\",\"msg_id\":8");
  run_ms(&w, 1);
  ask(&w, 9, "\"type\":\"write\",\"msg_id\":9");
  run_ms(&w, 1);
  sim_set_origin(w.sim, 0);
  say(&w, N0, "c1", "\"type\":\"write_ok\",\"in_reply_to\":8"); /* by a timer */
  sim_set_origin(w.sim, 5);
  say(&w, N0, "c1", "\"type\":\"write_ok\",\"in_reply_to\":9"); /* as another one was committed */
  expect_message(&w, 2, "write_ok", "n0", "c1", SIM_SENT, 4);
  expect_message(&w, 3, "write_ok", "n0", "c1", SIM_SENT, 9);
  close_world(&w);
}

TEST(test_every_fate_is_noted_with_its_message)
{
  struct world w;
  open_world(&w, true);
  sim_net_lose(w.sim, 0, 1000000);
  say(&w, N0, "n1", "\"type\":\"a\"");
  sim_net_lose(w.sim, 0, 0);
  sim_net_duplicate(w.sim, 0, 1000000);
  say(&w, N0, "n1", "\"type\":\"b\"");
  sim_net_duplicate(w.sim, 0, 0);
  run_ms(&w, 2);
  sim_net_cut(w.sim, 0, 1, true);
  say(&w, N0, "n1", "\"type\":\"c\"");
  run_ms(&w, 2);
  sim_net_heal(w.sim);
  w.ends[N1].down = true;
  say(&w, N0, "n1", "\"type\":\"d\"");
  run_ms(&w, 2);
  sim_send(w.sim, &w.ends[N0], SLICE("what?\n"));
  expect_message(&w, 0, "a", "n0", "n1", SIM_LOST, JOURNAL_NO_OPERATION);
  expect_message(&w, 1, "b", "n0", "n1", SIM_DELIVERED, JOURNAL_NO_OPERATION);
  expect_message(&w, 2, "b", "n0", "n1", SIM_DELIVERED, JOURNAL_NO_OPERATION);
  expect_message(&w, 3, "c", "n0", "n1", SIM_CUT, JOURNAL_NO_OPERATION);
  expect_message(&w, 4, "d", "n0", "n1", SIM_GONE, JOURNAL_NO_OPERATION);
  expect_message(&w, 5, "", "n0", "", SIM_REFUSED, JOURNAL_NO_OPERATION);
  assert_false(w.recorder.journal->messages[1].copy);
  assert_true(w.recorder.journal->messages[2].copy);
  assert_non_null(w.recorder.journal->messages[5].why);
  close_world(&w);
}

TEST(test_lua_reads_a_stretch_of_it)
{
  static const char script[] = "local j = ...\n"
                               "local all, late = j.messages(), j.messages(3000000)\n"
                               "assert(#all == 6 and j.count() == 6 and #late == 1 and j.count(3000000) == 1 and #j.messages(0, 0) == 2)\n"
                               "local m = all[3]\n"
                               "assert(m.id == 3 and m.type == 'look' and m.src == 'n0' and m.dest == 'n1' and m.operation == 4)\n"
                               "assert(m.sent == 0 and m.ended == 1000000 and m.fate == 'delivered' and not m.copy)\n"
                               "assert(m.line == '{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"type\":\"look\",\"msg_id\":1}}')\n"
                               "assert(all[1].sent == -2000000 and all[1].operation == nil)\n"
                               "assert(all[1].place < j.events()[1].place and j.events()[1].place < all[1].end_place)\n"
                               "assert(all[2].place < all[2].end_place and all[2].end_place < m.place)\n"
                               "assert(late[1].fate == 'pending' and late[1].ended == nil)\n"
                               "assert(#j.of(4) == 4 and j.of(4)[1].type == 'read' and #j.of(5) == 0)\n"
                               "local e = j.events()\n"
                               "assert(#e == 1 and #j.events(0) == 0 and e[1].time == -2000000 and e[1].kind == 'fault')\n"
                               "assert(e[1].who == 'nemesis' and e[1].text == 'slow one: n1')\n";
  struct world w;
  open_world(&w, true);
  say(&w, N1, "n0", "\"type\":\"heartbeat\"");
  recorder_event(&w.recorder, "fault", "nemesis", SLICE("slow one: n1"));
  run_ms(&w, 2);
  uint64_t start_ns = sim_now(w.sim);
  ask(&w, 4, "\"type\":\"read\",\"msg_id\":1");
  run_ms(&w, 2);
  sim_set_origin(w.sim, 0);
  say(&w, N0, "n1", "\"type\":\"last\"");
  lua_State *L = luaL_newstate();
  luaL_openlibs(L);
  assert_int_equal(luaL_loadstring(L, script), LUA_OK);
  journal_push(L, w.recorder.journal, start_ns);
  if (lua_pcall(L, 1, 0, 0) != LUA_OK) {
    fail_msg("%s", lua_tostring(L, -1));
  }
  lua_close(L);
  close_world(&w);
}
