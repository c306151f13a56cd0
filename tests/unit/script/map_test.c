/* vortex.map as the state of a state machine: packed tables, snapshots, reads and memory. */
#include "raft_world.h"

/* Commands and reads are Lua code, with the state as `m`. */
static const char service[] = "local function run(m, code) return assert(load('local v, m = ... ' .. code))(v, m) end\n"
                              "local raft = v.raft { init = v.map, apply = run }\n"
                              "v.on('read', function(msg) return raft:read(function(m) return { r = run(m, msg.body.code) } end) end)\n";

static struct world *start(void **state)
{
  load(*state, service);
  init(*state, "[\"n1\"]");
  return *state;
}

#define RUN(code, result) apply(w, w->script->groups, 1, "\"" code "\"", result)
#define READ(code)        "\"type\":\"read\",\"code\":\"" code "\""

static void snapshot_and_restore(struct world *w, const char *expected)
{
  struct buf text = {0};
  assert_int_equal(w->behavior.snapshot(w->script, w->script->groups, &text), 0);
  assert_int_equal(w->behavior.restore(w->script, w->script->groups, buf_slice(&text)), 0);
  buf_append_char(&text, '\0');
  if (expected != NULL) {
    assert_string_equal(text.data, expected);
  }
  buf_free(&text);
}

static int heap_kb(struct world *w)
{
  lua_gc(w->script->L, LUA_GCCOLLECT);
  lua_gc(w->script->L, LUA_GCCOLLECT);
  return lua_gc(w->script->L, LUA_GCCOUNT);
}

TEST_IN(setup, teardown, tables_are_changed_in_place)
{
  struct world *w = start(state);
  RUN("local t = {} m.a = t t.n = 1 m.b = { list = v.array {} } m.sub = v.map { k = {} }", "{}");
  RUN("m.a.n = m.a.n + 1 table.insert(m.b.list, 'x') m.sub.k.n = 5 return m.a == m.a", "true");
  RUN("for _, t in m:range('a', 'c') do t.seen = true end m.c, m.b = m.b, nil", "{}");
  snapshot_and_restore(w, "map{\"a\":{\"n\":2,\"seen\":true},\"c\":{\"list\":[\"x\"],\"seen\":true},\"sub\":map{\"k\":{\"n\":5}}}");
  RUN("for i = 1, 200 do m.c.list[i] = i end", "{}"); /* too large to be packed */
  RUN("table.insert(m.c.list, 0)", "{}");
  expect(w, READ("return #m.c.list + m.a.n"), "\"r\":203");
}

TEST_IN(setup, teardown, an_error_undoes_nothing)
{
  struct world *w = start(state);
  struct buf value = {0};
  struct node_apply_result outcome = {.value = &value};
  assert_int_equal(w->behavior.apply(w->script, w->script->groups, 1, SLICE("\"m.a = {} m.a.n = 1 v.error(22)\""), &outcome), 0);
  assert_int_equal(outcome.code, 22);
  buf_free(&value);
  snapshot_and_restore(w, "map{\"a\":{\"n\":1}}");
}

TEST_IN(setup, teardown, packing_depends_on_the_content_alone)
{
  struct world *w = start(state);
  RUN("m.a = {} for i = 1, 101 do m.a[i] = i end", "{}");
  expect(w, READ("return m.a == m.a"), "\"r\":true");
  RUN("m.a[101] = nil m.b = m.a", "{}");
  RUN("m.a[1] = 0 return m.b[1]", "1");
}

TEST_IN(setup, teardown, the_collector_has_nothing_to_visit)
{
  struct world *w = start(state);
  int before = heap_kb(w);
  RUN("for i = 1, 5000 do m['k' .. i] = { name = ('n'):rep(100) .. i } m[i] = ('v'):rep(100) .. i end", "{}");
  assert_in_range(heap_kb(w), 0, before + 50);
  RUN("for _ in pairs(m) do end", "{}");
  assert_in_range(heap_kb(w), 0, before + 50);
  snapshot_and_restore(w, NULL);
  assert_in_range(heap_kb(w), 0, before + 50);
  assert_in_range(w->script->maps.bytes, 10000 * 110, 10000 * 135); /* the replaced map has been freed */
}

TEST_IN(setup, teardown, maps_that_are_garbage_do_not_pile_up)
{
  struct world *w = start(state);
  RUN("local value = ('v'):rep(100000) for _ = 1, 500 do v.map().k = value end", "{}");
  assert_in_range(w->script->maps.bytes, 0, 10 << 20);
}

TEST_IN(setup, teardown, a_read_that_writes_is_noticed)
{
  struct world *w = start(state);
  RUN("m.sub = v.map { k = { n = 1 } }", "{}");
  expect(w, READ("m.sub.k.n = 2 return m.sub.k.n"), "\"r\":1"); /* a copy */
  assert_int_equal(occurrences(&w->env.log, "has changed the state"), 0);
  ask(w, READ("m.sub.k = 2"));
  assert_true(occurrences(&w->env.log, "has changed the state") > 0);
}

TEST_IN(setup, teardown, out_of_memory_stops_the_replica_even_if_it_is_caught)
{
  struct world *w = *state;
  w->memory_left = 2 << 20;
  start(state);
  struct buf value = {0};
  struct slice fill = SLICE("\"pcall(function() for i = 1, 1e9 do m[i] = i end end)\"");
  assert_int_equal(w->behavior.apply(w->script, w->script->groups, 1, fill, &(struct node_apply_result){.value = &value}), ERROR_CRASH);
  assert_true(occurrences(&w->env.log, "not enough memory") > 0);
  buf_free(&value);
}
