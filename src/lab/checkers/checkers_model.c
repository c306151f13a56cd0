/* Binding for linearizability checks with a model written in Lua (lua/vortex/check/model.lua).
 *
 * Lua numbers the operations, keys and states. The results of `step` are cached, so that Lua is called only once per pair of state and
 * operation. */
#include <lauxlib.h>

#include "base/memory.h"
#include "lab/checkers/checkers_walk.h"
#include "script/script.h"
#include "script/state_codec.h"

/* Stack slots after those of the walk. */
enum {
  READ = CHECKERS_TOP + 1,
  INIT,
  STEP,
  ERROR, /* first error raised by a function of the model; nil = none. All later steps are refused then, which soon ends the search. */
};

/* The default budget, in configurations. The model may run for each of them, so a short history is given up after some seconds. */
#define BUDGET_MIN    200000
#define BUDGET_PER_OP 512

#define REFUSED ((void *)(uintptr_t)1) /* cached result of an impossible step; otherwise the next state plus two */

static void take_function(lua_State *L, const char *name)
{
  if (lua_getfield(L, CHECKERS_OPTIONS, name) != LUA_TFUNCTION) {
    luaL_error(L, "%s is no function", name);
  }
}

/* Calls the function in `slot` with two numbers. Returns false if it returns nil or raises an error. In protected mode, since an error
 * would leak the memory of the search. */
static bool ask(lua_State *L, int slot, uint64_t a, uint64_t b, uint64_t *answer)
{
  if (!lua_isnil(L, ERROR)) {
    return false;
  }
  lua_pushvalue(L, slot);
  lua_pushinteger(L, (lua_Integer)a);
  lua_pushinteger(L, (lua_Integer)b);
  if (lua_pcall(L, 2, 1, 0) != LUA_OK) {
    lua_replace(L, ERROR);
    return false;
  }
  bool is_some = lua_isinteger(L, -1);
  *answer = (uint64_t)lua_tointeger(L, -1);
  lua_pop(L, 1);
  return is_some;
}

static uint64_t key_of(void *arg, const struct linear_op *op)
{
  (void)arg;
  return op->key;
}

static uint64_t init(void *arg, uint64_t key)
{
  struct checkers_walk *w = arg;
  uint64_t state = 0;
  ask(w->L, INIT, key, 0, &state);
  return state;
}

static bool step(void *arg, uint64_t state, const struct linear_op *op, uint64_t *next)
{
  struct checkers_walk *w = arg;
  uint64_t both = state << 32 | op->a;
  void *known = map_get(&w->steps, both);
  if (known == NULL) {
    uint64_t reached;
    known = ask(w->L, STEP, state, op->a, &reached) ? (void *)(uintptr_t)(reached + 2) : REFUSED;
    map_put(&w->steps, both, known);
  }
  *next = (uint64_t)(uintptr_t)known - 2;
  return known != REFUSED;
}

/* Lets Lua translate each operation to numbers, and removes those for which it returns nil. Returns the number left. */
static size_t describe(struct checkers_walk *w)
{
  lua_State *L = w->L;
  size_t kept = 0;
  for (size_t i = 0; i < w->op_count; i++) {
    struct linear_op *op = &w->ops[i];
    lua_pushvalue(L, READ);
    lua_pushinteger(L, (lua_Integer)op->invoke);
    lua_pushinteger(L, op->complete == LINEAR_NEVER ? 0 : (lua_Integer)op->complete);
    lua_call(L, 2, 3);
    if (!lua_isnil(L, -3)) {
      w->ops[kept++] = (struct linear_op){
          .invoke = op->invoke,
          .complete = op->f == CHECKERS_INFO ? LINEAR_NEVER : op->complete,
          .key = (uint64_t)lua_tointeger(L, -3),
          .a = (uint64_t)lua_tointeger(L, -2),
          .is_read_only = lua_toboolean(L, -1),
      };
    }
    lua_pop(L, 3);
  }
  return kept;
}

int checkers_search(lua_State *L)
{
  struct checkers_walk *w = checkers_begin(L);
  w->has_own_numbers = true;
  take_function(L, "read");
  take_function(L, "init");
  take_function(L, "step");
  lua_pushnil(L);
  while (checkers_next(w)) {
    w->ops = memory_grow(w->ops, &w->ops_cap, w->op_count, sizeof *w->ops);
    struct linear_op *op = &w->ops[w->op];
    if (w->type == CHECKERS_INVOKE) {
      *op = (struct linear_op){.invoke = w->place, .complete = LINEAR_NEVER, .f = CHECKERS_INFO};
    } else {
      op->complete = w->place;
      op->f = (int)w->type;
    }
  }
  size_t op_count = describe(w);
  struct linear_model model = {.key = key_of, .init = init, .step = step, .arg = w};
  size_t base = BUDGET_MIN + BUDGET_PER_OP * op_count;
  linear_check(&model, w->ops, op_count, checkers_budget(L, base < LINEAR_BUDGET_DEFAULT ? base : LINEAR_BUDGET_DEFAULT, op_count),
               &w->linear);
  if (!lua_isnil(L, ERROR)) {
    lua_pushvalue(L, ERROR);
    return lua_error(L);
  }
  checkers_push_linear(w, true, op_count);
  checkers_end(w);
  return 1;
}

/* Lua: freeze(value, name) -> text, equal for equal values. Raises an error with `name` if the value cannot be encoded. */
int checkers_freeze(lua_State *L)
{
  luaL_checkany(L, 1);
  const char *name = luaL_checkstring(L, 2);
  struct buf text = {0};
  struct state_error error;
  bool ok = state_encode(script_of(L), L, 1, name, &text, &error) == 0;
  if (ok) {
    lua_pushlstring(L, text.data, text.len); /* out of memory, the process ends */
  }
  buf_free(&text);
  return ok ? 1 : luaL_error(L, "%s", error.text);
}

/* Lua: thaw(text) -> value, a new one each time. */
int checkers_thaw(lua_State *L)
{
  size_t len;
  const char *text = luaL_checklstring(L, 1, &len);
  struct state_error error;
  if (state_decode(script_of(L), L, slice_of(text, len), &error) != 0) {
    return luaL_error(L, "%s", error.text);
  }
  return 1;
}
