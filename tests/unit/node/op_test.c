/* Timers: who is due gets its turn, whatever is armed meanwhile. */
#include <stdlib.h>

#include "base/error.h"
#include "node/internal.h"
#include "string_world.h"
#include "test.h"

/* The service's timers, by the letter they write. */
struct world {
  struct node *node;
  struct string_world env;
  struct buf fired;
  bool stubborn; /* 'a' arms itself again, for a time that has passed */
};

static enum node_init_result on_init(void *self)
{
  (void)self;
  return NODE_INIT_DONE;
}

static void arm(struct world *w, const char *letter, uint64_t deadline_ns)
{
  op_arm(w->node, op_new(w->node, op_expire, (void *)letter), deadline_ns);
}

static void on_complete(void *self, uint64_t token, void *tag, int status, const struct node_message *reply)
{
  struct world *w = self;
  const char *letter = tag;
  (void)token;
  (void)status;
  (void)reply;
  buf_append_char(&w->fired, *letter);
  if (w->stubborn && *letter == 'a') {
    arm(w, letter, 1);
  }
}

static int setup(void **state)
{
  struct world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  w->env.now = 100 * NODE_S_NS;
  struct node_config config = node_config_default();
  struct node_env env = string_world_env(&w->env);
  w->node = node_new(&config, &env, &(struct node_behavior){.self = w, .init = on_init, .complete = on_complete});
  *state = w;
  return 0;
}

static int teardown(void **state)
{
  struct world *w = *state;
  node_free(w->node);
  string_world_free(&w->env);
  buf_free(&w->fired);
  free(w);
  return 0;
}

static void expect_fired(struct world *w, const char *letters)
{
  node_wake(w->node);
  buf_append_char(&w->fired, '\0');
  assert_string_equal(w->fired.data, letters);
  buf_clear(&w->fired);
}

TEST_IN(setup, teardown, test_order)
{
  struct world *w = *state;
  uint64_t now = w->env.now;
  arm(w, "c", now);
  arm(w, "b", now - 1);
  arm(w, "a", 0);
  arm(w, "d", now);
  arm(w, "e", now + 1);
  expect_fired(w, "abcd");
  expect_fired(w, "");
  w->env.now++;
  expect_fired(w, "e");
}

TEST_IN(setup, teardown, test_one_that_is_always_due_starves_nobody)
{
  struct world *w = *state;
  uint64_t now = w->env.now;
  w->stubborn = true;
  arm(w, "a", now - 5);
  arm(w, "b", now - 2);
  arm(w, "c", now);
  arm(w, "d", now + NODE_MS_NS);
  expect_fired(w, "abc"); /* and the turn ends */
  expect_fired(w, "a");
  w->env.now += NODE_MS_NS;
  expect_fired(w, "ad");
  w->stubborn = false;
  expect_fired(w, "a");
  expect_fired(w, "");
}
