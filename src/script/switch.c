/* Passes the node's calls for a Raft group to the state machine of the version that the group runs. A command that another version has
 * proposed is refused: this one might mean something else by it. The entries that switch a group, and the line of its snapshots that has
 * the script, are handled in lua/vortex/upgrade/switch.lua. */
#include "script/raft_api.h"

#define HEAD "script " /* no encoded state begins so */

/* A call of a function of switch.lua: (group's name, text) -> why it refuses | nil */
struct call {
  const char *function;
  struct raft_api_group *group;
  struct slice text;
  struct node_apply_result *result; /* gets the refusal; NULL = it is an error */
  int error;
};

/* Lua: (struct call *) */
static int call_protected(lua_State *L)
{
  struct call *c = lua_touserdata(L, 1);
  script_require(L, "vortex.upgrade.switch");
  lua_getfield(L, -1, c->function);
  lua_pushlstring(L, c->group->name, strlen(c->group->name));
  lua_pushlstring(L, c->text.ptr, c->text.len);
  lua_call(L, 2, 1);
  const char *refusal = lua_tostring(L, -1);
  if (c->result == NULL) {
    return refusal != NULL ? lua_error(L) : 0;
  }
  c->result->code = refusal != NULL ? error_protocol_code(ERROR_PRECONDITION_FAILED) : 0;
  buf_append_str(c->result->value, refusal != NULL ? refusal : "{}");
  return 0;
}

static void call_in_turn(struct script *s, const void *arg)
{
  struct call *c = *(struct call *const *)arg;
  lua_pushcfunction(s->L, call_protected);
  lua_pushlightuserdata(s->L, c);
  if (lua_pcall(s->L, 1, 0, 0) == LUA_OK) {
    c->error = 0;
    return;
  }
  node_log(s->node, LOG_ERROR, "raft group \"%s\": %s", c->group->name, script_tostring(s->L, -1, NULL));
  lua_pop(s->L, 2);
}

/* 0, or an error that has been logged. */
static int call(const char *function, struct raft_api_group *g, struct slice text, struct node_apply_result *result)
{
  struct call c = {function, g, text, result, ERROR_CRASH};
  struct call *at = &c;
  fsm_ask(g->script, call_in_turn, &at);
  return c.error;
}

int switch_apply(void *self, void *group, uint64_t index, uint64_t version, struct slice command, struct node_apply_result *result)
{
  struct raft_api_group *g = group;
  struct raft_api_group *machine = g->machine;
  if (version == SCRIPT_SWITCH) {
    int error = call("apply", g, command, result);
    result->switched = g->machine != machine;
    return error;
  }
  if (machine == NULL || g->is_prepared || machine->version->number != version) {
    result->code = error_protocol_code(ERROR_UNAVAILABLE);
    buf_append_str(result->value, SCRIPT_CHANGING);
    return 0;
  }
  return fsm_apply_command(self, machine, index, command, result);
}

int switch_snapshot(void *self, void *group, struct buf *out)
{
  struct raft_api_group *g = group;
  size_t begin = out->len;
  buf_append_slice(out, buf_slice(&g->head));
  int error = g->machine != NULL ? fsm_snapshot(self, g->machine, out) : 0;
  out->len = error != 0 ? begin : out->len;
  return error;
}

/* Removes the script's line from the front of a state, and returns it; empty = there is none. */
static struct slice take_head(struct slice *state)
{
  bool has_head = state->len > strlen(HEAD) && memcmp(state->ptr, HEAD, strlen(HEAD)) == 0;
  const char *end = has_head ? memchr(state->ptr, '\n', state->len) : NULL;
  if (end == NULL) {
    return SLICE("");
  }
  struct slice head = slice_of(state->ptr, (size_t)(end + 1 - state->ptr));
  *state = slice_of(end + 1, state->len - head.len);
  return head;
}

int switch_restore(void *self, void *group, struct slice state)
{
  struct raft_api_group *g = group;
  struct slice head = take_head(&state);
  int error = head.len > 0 || g->head.len > 0 || g->machine == NULL ? call("restore", g, head, NULL) : 0;
  return error != 0 || g->machine == NULL ? error : fsm_restore(self, g->machine, state);
}

int script_adopt(void *self, void *group, struct slice state)
{
  struct slice rest = state;
  take_head(&rest);
  return rest.len == 0 ? fsm_restore(self, group, rest) : call("adopt", group, state, NULL);
}

int switch_assign(lua_State *L)
{
  struct raft_api_group *g = raft_api_find(script_of(L), luaL_checkstring(L, 1));
  struct raft_api_group *machine = lua_isnil(L, 2) ? NULL : raft_api_check(L, 2);
  struct slice head;
  head.ptr = luaL_checklstring(L, 4, &head.len);
  lua_settop(L, 5);
  luaL_argcheck(L, g != NULL, 1, "no such group is open");
  if (g->machine != NULL && g->machine != machine) {
    lua_pushboolean(L, 0);
    lua_rawseti(L, LUA_REGISTRYINDEX, g->machine->state_ref);
    g->machine->has_state = false;
  }
  if (machine != NULL && !lua_isnil(L, 5)) {
    lua_rawseti(L, LUA_REGISTRYINDEX, machine->state_ref);
    machine->has_state = true;
  }
  g->machine = machine;
  g->is_prepared = lua_toboolean(L, 3);
  buf_clear(&g->head);
  buf_append_slice(&g->head, head);
  return 0;
}

bool switch_has_happened(const struct script *s)
{
  const struct raft_api_group *g = s->groups;
  while (g != NULL && (g->machine == NULL || g->machine->version->number == 0)) {
    g = g->next;
  }
  return g != NULL;
}
