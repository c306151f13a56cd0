/* vortex.raft{…}: declares Raft groups, and passes the calls of their methods to the node. The state machines are in fsm.c. */
#include "script/raft_api.h"

#include <stdlib.h>

#include "script/guard.h"

#define GROUP_MT           "vortex.raft"
#define PROPOSE_TIMEOUT_NS (900 * NODE_MS_NS) /* a lin-kv client of Maelstrom gives up after 1 s and should get an error first */
#define CHANGE_TIMEOUT_NS  (5 * NODE_S_NS)

/* ---- operations ---- */

struct raft_api_group *raft_api_check(lua_State *L, int index)
{
  struct raft_api_group **handle = lua_touserdata(L, index);
  if (handle != NULL && lua_getmetatable(L, index)) {
    bool same = lua_topointer(L, -1) == script_of(L)->group_mt;
    lua_pop(L, 1);
    if (same) {
      return *handle;
    }
  }
  luaL_typeerror(L, index, GROUP_MT);
  return NULL;
}

static struct raft_api_group *check_group(lua_State *L)
{
  return raft_api_check(L, 1);
}

static enum task_wait wait_kind(lua_State *L)
{
  return script_call_is_try(L) ? WAIT_TRY_RAFT : WAIT_RAFT;
}

/* The current task, which will wait for the group at argument 1. */
static struct task *check_task(lua_State *L, struct raft_api_group *g)
{
  const char *what = script_call_name(L);
  struct task *t = task_check_yield(L, what, 1);
  if (g->group == NULL) {
    luaL_error(L, "%s: this script is not run as a node", what);
  }
  return t;
}

static inline int propose_as(lua_State *L, bool is_switch)
{
  struct script *s = script_of(L);
  struct raft_api_group *g = check_group(L);
  luaL_checkany(L, 2);
  uint64_t timeout_ns = script_check_timeout(L, 3, PROPOSE_TIMEOUT_NS);
  struct task *t = check_task(L, g);
  struct codec_error error;
  codec_error_init(&error);
  buf_clear(&s->encoded);
  if (codec_encode(s, L, 2, &s->encoded, &error) != 0) {
    return luaL_error(L, "%s: command%s: %s", script_call_name(L), error.path, error.reason);
  }
  t->reads = false;
  uint64_t version = is_switch ? SCRIPT_SWITCH : g->version->number;
  struct slice command = buf_slice(&s->encoded);
  t->token = version == 0 ? node_group_propose(g->group, command, timeout_ns, &t->waiter)
                          : node_group_propose_versioned(g->group, version, command, timeout_ns, &t->waiter);
  return task_wait(L, t, wait_kind(L));
}

/* Lua: group:propose(command, {timeout =}) -> what apply returned */
static int propose(lua_State *L)
{
  return propose_as(L, false);
}

int raft_api_propose_switch(lua_State *L)
{
  return propose_as(L, true);
}

/* Continues group:read once the state may be read, or after an error. The stack holds group and function; after an error of try_read
 * also nil and the error. */
static int read_now(lua_State *L, int status, lua_KContext ctx)
{
  (void)status;
  (void)ctx;
  struct script *s = script_of(L);
  if (s->current->raise) {
    s->current->raise = false;
    return lua_error(L);
  }
  if (lua_gettop(L) > 2) {
    return 2;
  }
  struct raft_api_group *g = check_group(L);
  if (g->opener->machine != g) { /* the function was written for another state */
    lua_pushnil(L);
    errors_push(L, error_protocol_code(ERROR_UNAVAILABLE), NULL, SLICE(SCRIPT_CHANGING), false);
    return script_call_is_try(L) ? 2 : lua_error(L);
  }
  fsm_push_state(L, g);
  if (s->config.check_reads) {
    read_check_begin(s, L, g, 2);
  }
  lua_call(L, 1, LUA_MULTRET);
  if (!read_check_end(s, L)) {
    return luaL_error(L, "raft:read: the function has changed the state: only apply may");
  }
  return lua_gettop(L) - 1;
}

/* Lua: group:read(fn, {timeout =}) -> what fn(state) returns */
static int read(lua_State *L)
{
  struct raft_api_group *g = check_group(L);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  uint64_t timeout_ns = script_check_timeout(L, 3, PROPOSE_TIMEOUT_NS);
  struct task *t = check_task(L, g);
  t->reads = true;
  t->token = node_group_read(g->group, timeout_ns, &t->waiter);
  lua_settop(L, 2);
  return task_wait_then(L, t, wait_kind(L), read_now);
}

/* Pushes the names from the array in a field of the table at `index`, as a userdata. It is valid while it is on the stack, and points
 * into the strings of the array. Returns NULL and pushes nil if the field is absent. */
static const struct slice *push_names(lua_State *L, int index, const char *field, size_t *count)
{
  *count = 0;
  if (lua_getfield(L, index, field) == LUA_TNIL) {
    return NULL;
  }
  if (!lua_istable(L, -1)) {
    luaL_error(L, "%s: an array of node ids expected, not a %s", field, luaL_typename(L, -1));
  }
  int array = lua_gettop(L);
  size_t n = lua_rawlen(L, array);
  struct slice *names = lua_newuserdatauv(L, (n + 1) * sizeof *names, 0);
  for (size_t i = 0; i < n; i++) {
    if (lua_rawgeti(L, array, (lua_Integer)i + 1) != LUA_TSTRING) {
      luaL_error(L, "%s: element %d is a %s, not a node id", field, (int)i + 1, luaL_typename(L, -1));
    }
    names[i].ptr = lua_tolstring(L, -1, &names[i].len);
    lua_pop(L, 1);
  }
  lua_remove(L, array);
  *count = n;
  return names;
}

/* Lua: group:change({voters =, learners =}, {timeout =}) -> true */
static int change(lua_State *L)
{
  struct raft_api_group *g = check_group(L);
  size_t voters;
  size_t learners;
  luaL_checktype(L, 2, LUA_TTABLE);
  uint64_t timeout_ns = script_check_timeout(L, 3, CHANGE_TIMEOUT_NS);
  struct task *t = check_task(L, g);
  const struct slice *voter = push_names(L, 2, "voters", &voters);
  const struct slice *learner = push_names(L, 2, "learners", &learners);
  if (voters == 0) {
    return luaL_error(L, "%s: no voters (say who they are to be, all of them)", script_call_name(L));
  }
  t->reads = false;
  t->token = node_group_change(g->group, voter, voters, learner, learners, timeout_ns, &t->waiter);
  return task_wait(L, t, wait_kind(L));
}

/* Lua: group:transfer(id | nil, {timeout =}) -> true */
static int transfer(lua_State *L)
{
  struct raft_api_group *g = check_group(L);
  struct slice to;
  to.ptr = luaL_optlstring(L, 2, "", &to.len);
  uint64_t timeout_ns = script_check_timeout(L, 3, CHANGE_TIMEOUT_NS);
  struct task *t = check_task(L, g);
  t->reads = false;
  t->token = node_group_transfer(g->group, to, timeout_ns, &t->waiter);
  return task_wait(L, t, wait_kind(L));
}

/* Pushes the error of a failed operation. Reads, and proposals that were never sent, certainly had no effect, so they get the definite
 * code 11. */
static void push_failure(lua_State *L, int status, bool reads)
{
  if (reads || status == ERROR_STOPPED) {
    const char *text = error_text(status);
    errors_push(L, error_protocol_code(ERROR_UNAVAILABLE), error_name(status), slice_of(text, strlen(text)), false);
  } else {
    errors_push_code(L, status, false);
  }
}

void raft_api_answer(struct script *s, struct task *t, int status, const struct node_answer *answer)
{
  lua_State *L = s->L; /* the task's own stack may be almost full */
  int pushed = 1;      /* -1 = an error object */
  assert(t->state == TASK_WAITING);
  if (status != 0 && answer != NULL) { /* the node has sent a text for the error */
    errors_push(L, error_protocol_code(status), error_name(status), answer->value, false);
    pushed = -1;
  } else if (status != 0) {
    push_failure(L, status, t->reads);
    pushed = -1;
  } else if (t->reads) {
    pushed = 0;
  } else if (answer == NULL) {
    lua_pushboolean(L, 1);
  } else if (answer->code != 0) {
    errors_push(L, answer->code, NULL, answer->value, false);
    pushed = -1;
  } else {
    fsm_decode(s, L, answer->value);
  }
  t->raise = pushed < 0 && t->wait == WAIT_RAFT;
  if (pushed < 0 && !t->raise) {
    lua_pushnil(L);
    lua_insert(L, -2);
    pushed = 2;
  }
  pushed = pushed < 0 ? 1 : pushed;
  lua_xmove(L, t->co, pushed);
  task_resume(s, t, pushed);
}

/* ---- status ---- */

static struct raft_api_group *check_open(lua_State *L, const char *what)
{
  struct raft_api_group *g = check_group(L);
  if (g->group == NULL) {
    version_gate(L);
    luaL_error(L, "%s: this script is not run as a node", what);
  }
  return g;
}

static void push_status(struct script *s, lua_State *L, struct raft_api_group *g)
{
  buf_clear(&s->encoded);
  node_group_status(g->group, &s->encoded);
  size_t len = s->encoded.len;
  buf_append_char(&s->encoded, '\n');
  codec_decode(s, L, slice_of(s->encoded.data, len));
}

/* Lua: group:status() -> table */
static int l_status(lua_State *L)
{
  struct raft_api_group *g = check_open(L, "raft:status");
  push_status(script_of(L), L, g);
  return 1;
}

/* Lua: raft_snapshot(group) */
int raft_api_snapshot(lua_State *L)
{
  node_group_snapshot(check_open(L, "raft_snapshot")->group);
  return 0;
}

/* Lua: group:leader() -> id | nil */
static int l_leader(lua_State *L)
{
  struct slice leader = node_group_leader(check_open(L, "raft:leader")->group);
  if (leader.len > 0) {
    lua_pushlstring(L, leader.ptr, leader.len);
  } else {
    lua_pushnil(L);
  }
  return 1;
}

/* Lua: group:is_leader() -> boolean */
static int l_is_leader(lua_State *L)
{
  lua_pushboolean(L, node_group_leads(check_open(L, "raft:is_leader")->group));
  return 1;
}

/* Lua: group:on_change(fn(status)) */
static int l_on_change(lua_State *L)
{
  struct raft_api_group *g = check_group(L);
  luaL_checktype(L, 2, LUA_TFUNCTION);
  lua_settop(L, 2);
  lua_rawgeti(L, LUA_REGISTRYINDEX, g->watchers_ref);
  lua_insert(L, 2);
  lua_rawseti(L, 2, (lua_Integer)lua_rawlen(L, 2) + 1);
  return 0;
}

void raft_api_changed(void *self, void *group)
{
  struct script *s = self;
  struct raft_api_group *g = group;
  if (!g->change_due && !s->unusable) {
    g->change_due = true;
    node_timer(s->node, 0, &g->waiter);
  }
}

static void queue_watchers(struct script *s, struct raft_api_group *g)
{
  lua_State *L = s->L;
  lua_rawgeti(L, LUA_REGISTRYINDEX, g->watchers_ref);
  lua_Integer n = node_state(s->node) == NODE_RUNNING ? (lua_Integer)lua_rawlen(L, -1) : 0;
  for (lua_Integer i = 1; i <= n; i++) {
    struct task *t = task_new(s, ROLE_SPAWNED);
    if (t == NULL) {
      node_log(s->node, LOG_ERROR, "on_change did not run: %d tasks are waiting already", SCRIPT_TASKS_MAX);
      break;
    }
    t->version = g->version;
    lua_rawgeti(L, -1, i);
    lua_xmove(L, t->co, 1);
    push_status(s, t->co, g);
    task_enqueue(s, t, 1);
  }
  lua_pop(L, 1);
}

void raft_api_run_on_change(struct script *s, struct raft_api_group *g)
{
  g->change_due = false;
  for (struct raft_api_group *one = s->groups; one != NULL; one = one->next) {
    if (one->opener == g && (one->version == s->versions.serving || one->version == s->versions.library)) {
      queue_watchers(s, one);
    }
  }
  task_run_ready(s);
}

/* ---- declaring ---- */

/* Lua: tostring(group) */
static int l_tostring(lua_State *L)
{
  lua_pushfstring(L, "raft group \"%s\"", check_group(L)->name);
  return 1;
}

static const luaL_Reg waiting_methods[] = {
    {"propose", propose}, {"read", read}, {"change", change}, {"transfer", transfer}, {NULL, NULL},
};

static const luaL_Reg methods[] = {
    {"on_change", l_on_change}, {"status", l_status}, {"leader", l_leader}, {"is_leader", l_is_leader}, {NULL, NULL},
};

static const luaL_Reg meta[] = {{"__tostring", l_tostring}, {NULL, NULL}};

/* Pushes the metatable for groups. */
static void push_meta(lua_State *L)
{
  if (luaL_newmetatable(L, GROUP_MT)) {
    luaL_setfuncs(L, meta, 0);
    luaL_newlib(L, methods);
    script_add_waiting_calls(L, "raft:", waiting_methods);
    guard_raft(L);
    lua_setfield(L, -2, "__index");
    script_of(L)->group_mt = lua_topointer(L, -1);
  }
}

/* A reference to the function in a field of the options at 1; LUA_NOREF if the field is absent. */
static int function_ref(lua_State *L, const char *field)
{
  if (lua_getfield(L, 1, field) == LUA_TNIL) {
    lua_pop(L, 1);
    return LUA_NOREF;
  }
  if (!lua_isfunction(L, -1)) {
    luaL_error(L, "raft: %s: a function expected, not a %s", field, luaL_typename(L, -1));
  }
  return luaL_ref(L, LUA_REGISTRYINDEX);
}

static lua_Number number_field(lua_State *L, const char *field)
{
  lua_getfield(L, 1, field);
  lua_Number number = lua_tonumber(L, -1);
  lua_pop(L, 1);
  return number;
}

struct raft_api_group *raft_api_find(const struct script *s, const char *name)
{
  struct raft_api_group *g = s->groups;
  while (g != NULL && (g->opener != g || strcmp(g->name, name) != 0)) {
    g = g->next;
  }
  return g;
}

/* Takes over the group of this name if another version of the script has opened it. */
static bool take_over(struct raft_api_group *g)
{
  struct raft_api_group *opener = raft_api_find(g->script, g->name);
  if (opener == NULL || opener->version == g->version || opener->version == g->script->versions.library) {
    return false;
  }
  g->opener = opener;
  g->group = opener->group;
  return true;
}

/* Declares the group to the node. The options are at 1. */
static void declare(lua_State *L, struct raft_api_group *g, bool may_be_old)
{
  int error;
  struct node_group_config config = {.name = slice_of(g->name, strlen(g->name)), .may_be_old = may_be_old, .tag = g};
  config.election_timeout_ns = script_seconds_ns(number_field(L, "election_timeout"));
  config.heartbeat_ns = script_seconds_ns(number_field(L, "heartbeat"));
  config.snapshot_bytes = (uint64_t)number_field(L, "snapshot_bytes");
  config.tail_entries = (uint64_t)number_field(L, "tail_entries");
  config.voters = push_names(L, 1, "voters", &config.voter_count);
  config.learners = push_names(L, 1, "learners", &config.learner_count);
  g->group = node_group_open(g->script->node, &config, &error);
  if (g->group == NULL) {
    luaL_where(L, 2); /* the level above this one is vortex.raft */
    lua_pushfstring(L, "raft: group \"%s\": %s", g->name,
                    error == ERROR_TOO_LARGE ? "there are too many groups"
                                             : "invalid or duplicate name, or a heartbeat that is not below half the election timeout");
    lua_concat(L, 2);
    lua_error(L);
  }
  lua_pop(L, 2);
  g->opener = g;
  g->machine = g->version->number == 0 ? g : NULL; /* otherwise its log says who begins */
}

int raft_api_open(lua_State *L)
{
  struct raft_api_group *g = raft_api_check(L, 2);
  if (g->group == NULL && !take_over(g)) {
    declare(L, g, !lua_toboolean(L, 3));
  }
  return 0;
}

int raft_api_declare(lua_State *L)
{
  struct script *s = script_of(L);
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  struct version *v = script_version(s);
  if (v->stage != VERSION_LOADED && v->number > 0) {
    return luaL_error(L, "raft: a script that replaces another declares its groups before on_init waits or sends");
  }
  s->versions.has_late_groups |= v->stage != VERSION_LOADED && (s->init_yielded || s->started || s->versions.has_sent);
  lua_getfield(L, 1, "name");
  size_t len;
  const char *name = luaL_optlstring(L, -1, "main", &len);
  struct raft_api_group **handle = lua_newuserdatauv(L, sizeof(struct raft_api_group *), 0);
  struct raft_api_group *g = memory_zeroed(1, sizeof *g);
  *handle = g;
  g->next = s->groups;
  s->groups = g;
  g->waiter.kind = WAITER_GROUP;
  g->script = s;
  g->version = v;
  g->name = memory_must(malloc(len + 1));
  memcpy(g->name, name, len + 1);
  g->init_ref = function_ref(L, "init");
  g->apply_ref = function_ref(L, "apply");
  g->snapshot_ref = function_ref(L, "snapshot");
  g->restore_ref = function_ref(L, "restore");
  lua_pushboolean(L, 0);
  g->state_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  lua_newtable(L);
  g->watchers_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  push_meta(L);
  lua_setmetatable(L, -2);
  fsm_open(s);
  if (s->node != NULL && !take_over(g) && v->stage != VERSION_LOADED) {
    declare(L, g, false);
  }
  return 1;
}

void raft_api_close(struct script *s)
{
  while (s->groups != NULL) {
    struct raft_api_group *g = s->groups;
    s->groups = g->next;
    buf_free(&g->head);
    free(g->name);
    free(g);
  }
}
