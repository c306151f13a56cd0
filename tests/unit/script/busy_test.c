/* Who holds the loop, and what becomes of it when the process is to end. */
#include "raft_world.h"

TEST_IN(setup, teardown, test_who_it_is)
{
  struct world *w = *state;
  load(w, "assert(interrupt() == 'the main chunk')\n"
          "local raft = v.raft { apply = function() return interrupt() end }\n"
          "local seen = {}\n"
          "v.on_init(function() seen.init = interrupt() end)\n"
          "v.on('x', function(msg)\n"
          "  v.after(0.01, function() seen.timer = interrupt() end)\n"
          "  v.spawn(function() seen.task = interrupt() end)\n"
          "  v.sleep(0.05)\n"
          "  seen.apply, seen.handler = raft:propose(1), interrupt()\n"
          "  return seen\n"
          "end)\n"
          "v.on('a type that is longer than there is room for', function() return { who = interrupt() } end)");
  init(w, "[\"n1\"]");
  expect(w, "\"type\":\"x\"",
         "\"apply\":\"apply\",\"handler\":\"the handler for \\\"x\\\"\",\"init\":\"on_init\",\"task\":\"a spawned task\",\"timer\":\"a "
         "timer\"");
  expect(w, "\"type\":\"a type that is longer than there is room for\"", "\"who\":\"the handler for \\\"a type that i\\\"\"");
}

TEST_IN(setup, teardown, test_what_is_in_the_way_of_the_end_is_stopped)
{
  static const char *const endless[] = {
      "interrupt(true) while true do end",
      "interrupt() interrupt(true) while true do end",
      "while true do pcall(function() interrupt(true) while true do end end) end",
      "table.sort({ 3, 1, 2 }, function() interrupt(true) while true do end end)",
  };
  struct world *w = *state;
  struct buf source = {0};
  buf_printf(&source, "v.on('x', function(msg) return { done = true } end)\n");
  for (size_t i = 0; i < sizeof endless / sizeof *endless; i++) {
    buf_printf(&source, "v.on('%zu', function() %s end)\n", i, endless[i]);
  }
  buf_append_char(&source, '\0');
  load(w, source.data);
  buf_free(&source);
  init(w, "[\"n1\"]");
  for (size_t i = 0; i < sizeof endless / sizeof *endless; i++) {
    char type[32];
    snprintf(type, sizeof type, "\"type\":\"%zu\"", i);
    buf_clear(&w->env.log);
    expect(w, type, "\"code\":13,\"text\":\"stopped: this handler did not let the process end\"");
    assert_int_equal(occurrences(&w->env.log, "a handler does not let the process end, at:\nstack traceback:"), 1);
    expect(w, "\"type\":\"x\"", "\"done\":true");
  }
  assert_false(node_failed(w->node));
}

/* Their end would be a result on one replica alone, or a failure of the script's. */
TEST_IN(setup, teardown, test_a_state_machine_and_on_init_go_on)
{
  struct world *w = *state;
  load(w, "local raft = v.raft { apply = function() interrupt(true) local n = 0 for i = 1, 1000 do n = n + 1 end return n end }\n"
          "local ready\n"
          "v.on_init(function() interrupt(true) for i = 1, 1000 do end ready = true end)\n"
          "v.on('x', function() return { n = raft:propose(1), ready = ready } end)");
  init(w, "[\"n1\"]");
  expect(w, "\"type\":\"x\"", "\"n\":1000,\"ready\":true");
  assert_int_equal(occurrences(&w->env.log, "apply does not let the process end, at:"), 1);
}
