/* Runs the functions of state machines for the node: init, apply, snapshot and restore.
 *
 * They run on a separate Lua thread whose stack is empty at each call, so that their maximal recursion depth is the same on every
 * replica. While one runs, script.fsm_callback is set, and guard.c keeps it from functions whose results differ between replicas. A
 * result that other replicas may not share (out of memory, stopped) ends the node. */
#include "script/raft_api.h"
#include "script/state_codec.h"

/* Message handler for lua_pcall. Lua: (error) -> error objects unchanged; others are logged with their traceback and become text. */
static int on_error(lua_State *L)
{
  struct script *s = script_of(L);
  long long code;
  bool remote;
  struct slice text;
  if (errors_get(L, 1, &code, &remote, &text)) {
    return 1;
  }
  size_t len;
  const char *message = script_tostring(L, 1, &len);
  if (!s->call_over) { /* otherwise the hook that stopped it has logged it */
    struct position where = {""};
    mistakes_locate(L, &where);
    mistakes_report_error(s, SCRIPT_RAISED, &where, s->fsm_callback, message);
    lua_pushfstring(L, "error in %s: %s", s->fsm_callback, message);
    luaL_traceback(L, L, lua_tostring(L, -1), 1);
    const char *traceback = lua_tolstring(L, -1, &len);
    script_log(s, LOG_ERROR, slice_of(traceback, len));
    lua_pop(L, 2);
  }
  return 1;
}

void fsm_open(struct script *s)
{
  if (s->fsm_thread == NULL) {
    s->fsm_thread = lua_newthread(s->L);
    s->fsm_thread_ref = luaL_ref(s->L, LUA_REGISTRYINDEX);
    limits_watch(s, s->fsm_thread);
    lua_pushcfunction(s->fsm_thread, on_error);
  }
}

lua_State *script_fsm_thread(struct script *s)
{
  return s->fsm_thread;
}

/* Calls fn(arg) as the state machine function `what`, with arg as a light userdata. Returns Lua's status; an error is on top of
 * fsm_thread's stack. */
static int run(struct script *s, const char *what, lua_CFunction fn, void *arg)
{
  lua_State *L = s->fsm_thread;
  const char *outer = s->fsm_callback;
  assert(outer == NULL);
  s->fsm_callback = what;
  limits_begin_fsm(s);
  /* Slot 1 holds on_error. */
  lua_settop(L, 1);
  lua_pushcfunction(L, fn);
  lua_pushlightuserdata(L, arg);
  int status = lua_pcall(L, 1, 0, 1);
  script_maps_pack(s, L);
  limits_end_fsm(s);
  s->fsm_callback = outer;
  return status;
}

/* Whether the call may have ended differently than on other replicas: out of memory, even if the script caught that, or stopped by a
 * limit. */
static bool is_lost(const struct script *s, int status)
{
  return status == LUA_ERRMEM || s->out_of_memory || s->call_over;
}

/* Logs the failure of a state machine function; the error is on top of its stack. */
static void log_failure(struct script *s, const struct raft_api_group *g, const char *what, int status, const char *so)
{
  lua_State *L = s->fsm_thread;
  struct buf text = {0};
  buf_printf(&text, "raft group \"%s\": %s: ", g->name, what);
  if (status == LUA_ERRMEM || s->out_of_memory) {
    buf_append_str(&text, "not enough memory");
  } else {
    size_t len;
    const char *message = script_tostring(L, -1, &len);
    buf_append(&text, message, len);
    lua_pop(L, 1);
  }
  buf_append_str(&text, so);
  script_log(s, LOG_ERROR, buf_slice(&text));
  buf_free(&text);
}

void fsm_decode(struct script *s, lua_State *L, struct slice text)
{
  /* The decoder finds the end of a number by the byte behind it, which need not exist here. */
  if (text.len > 0 && text.ptr[text.len - 1] >= '0' && text.ptr[text.len - 1] <= '9') {
    buf_clear(&s->encoded);
    buf_append_slice(&s->encoded, text);
    buf_append_char(&s->encoded, '\n');
    text.ptr = s->encoded.data;
  }
  codec_decode(s, L, text);
}

void fsm_ask(struct script *s, void (*work)(struct script *, const void *), const void *arg)
{
  s->in_fsm_call = true;
  script_turn(s, work, arg);
  s->in_fsm_call = false;
}

/* ---- the state ---- */

/* Pops the new state into the registry. */
static void set_state(lua_State *L, struct raft_api_group *g, const char *what)
{
  if (lua_isnil(L, -1)) {
    luaL_error(L, "%s returned no state", what);
  }
  lua_rawseti(L, LUA_REGISTRYINDEX, g->state_ref);
  g->has_state = true;
}

/* Lua: (group): creates the initial state. */
static int make_state(lua_State *L)
{
  struct raft_api_group *g = lua_touserdata(L, 1);
  if (g->init_ref == LUA_NOREF) {
    lua_newtable(L);
  } else {
    lua_rawgeti(L, LUA_REGISTRYINDEX, g->init_ref);
    lua_call(L, 0, 1);
  }
  set_state(L, g, "init");
  return 0;
}

/* Pushes the state for a state machine function. Creates the initial state if necessary. */
static inline void push_state(struct script *s, lua_State *L, struct raft_api_group *g)
{
  if (!g->has_state) {
    const char *outer = s->fsm_callback;
    s->fsm_callback = "init";
    lua_pushcfunction(L, make_state);
    lua_pushlightuserdata(L, g);
    lua_call(L, 1, 0);
    s->fsm_callback = outer;
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, g->state_ref);
}

void fsm_push_state(lua_State *L, struct raft_api_group *g)
{
  struct script *s = g->script;
  if (!g->has_state && run(s, "init", make_state, g) != LUA_OK) {
    lua_xmove(s->fsm_thread, L, 1);
    lua_error(L);
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, g->state_ref);
}

/* ---- applying ---- */

struct apply_call {
  struct raft_api_group *group;
  uint64_t index;
  struct slice command;
  struct node_apply_result *outcome;
  int result;
};

/* Lua: (struct apply_call *) */
static int apply_command(lua_State *L)
{
  struct script *s = script_of(L);
  struct apply_call *a = lua_touserdata(L, 1);
  lua_rawgeti(L, LUA_REGISTRYINDEX, a->group->apply_ref);
  push_state(s, L, a->group);
  fsm_decode(s, L, a->command);
  lua_pushinteger(L, (lua_Integer)a->index);
  lua_call(L, 3, 1);
  if (lua_isnil(L, -1)) {
    buf_append_str(a->outcome->value, "{}");
    return 0;
  }
  struct codec_error error;
  codec_error_init(&error);
  size_t begin = a->outcome->value->len;
  if (codec_encode(s, L, -1, a->outcome->value, &error) != 0) {
    a->outcome->value->len = begin;
    a->outcome->code = error_protocol_code(ERROR_CRASH);
    buf_printf(a->outcome->value, "what apply returned cannot be encoded: result%s: %s", error.path, error.reason);
    struct slice text = slice_of(a->outcome->value->data + begin, a->outcome->value->len - begin);
    struct position where = {""};
    lua_rawgeti(L, LUA_REGISTRYINDEX, a->group->apply_ref);
    mistakes_locate_function(L, -1, &where);
    mistakes_report(s, SCRIPT_UNSENDABLE, &where, "%.*s", (int)text.len, text.ptr);
    script_log(s, LOG_ERROR, text);
  }
  return 0;
}

/* Stores the error on top of the stack as the result of the command. It is the same on every replica. */
static void keep_error(lua_State *L, struct node_apply_result *result, size_t begin)
{
  bool remote;
  struct slice text;
  result->value->len = begin;
  if (!errors_get(L, -1, &result->code, &remote, &text)) {
    result->code = error_protocol_code(ERROR_CRASH);
    text.ptr = script_tostring(L, -1, &text.len);
  } else if (result->code == 0) { /* code 0 (timeout) means an unknown outcome, but this one is known */
    result->code = error_protocol_code(ERROR_CRASH);
  }
  buf_append_slice(result->value, text);
}

static void apply(struct script *s, const void *arg)
{
  struct apply_call *a = *(struct apply_call *const *)arg;
  size_t begin = a->outcome->value->len;
  collector_count(s);
  int status = run(s, "apply", apply_command, a);
  if (is_lost(s, status)) {
    log_failure(s, a->group, "apply", status, "; stopping: this replica's state may differ from the others");
    return;
  }
  if (status != LUA_OK) {
    keep_error(s->fsm_thread, a->outcome, begin);
  }
  a->result = 0;
}

int fsm_apply_command(void *self, void *group, uint64_t index, struct slice command, struct node_apply_result *result)
{
  struct apply_call a = {group, index, command, result, ERROR_CRASH};
  struct apply_call *at = &a;
  result->code = 0;
  fsm_ask(self, apply, &at);
  return a.result;
}

int fsm_apply(void *self, void *group, uint64_t index, struct slice command, struct node_apply_result *result)
{
  return switch_apply(self, group, index, 0, command, result);
}

/* ---- snapshots ---- */

struct snapshot_call {
  struct raft_api_group *group;
  struct buf *out;   /* for fsm_snapshot */
  struct slice text; /* for fsm_restore */
  struct state_error error;
  int result;
};

/* Lua: (struct snapshot_call *): appends the encoded state. */
static int take_snapshot(lua_State *L)
{
  struct script *s = script_of(L);
  struct snapshot_call *p = lua_touserdata(L, 1);
  bool custom = p->group->snapshot_ref != LUA_NOREF;
  if (custom) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, p->group->snapshot_ref);
    push_state(s, L, p->group);
    lua_call(L, 1, 1);
  } else {
    push_state(s, L, p->group);
  }
  if (state_encode(s, L, -1, custom ? "snapshot" : "state", p->out, &p->error) != 0) {
    lua_pushstring(L, p->error.text);
    return lua_error(L);
  }
  return 0;
}

static void save_state(struct script *s, const void *arg)
{
  struct snapshot_call *p = *(struct snapshot_call *const *)arg;
  size_t begin = p->out->len;
  int status = run(s, "snapshot", take_snapshot, p);
  if (status == LUA_OK && !is_lost(s, status)) {
    p->group->snapshot_failed = false;
    p->result = 0;
    return;
  }
  p->out->len = begin;
  if (!p->group->snapshot_failed) {
    p->group->snapshot_failed = true;
    log_failure(s, p->group, "no snapshot", status, "");
  }
}

int fsm_snapshot(void *self, void *group, struct buf *out)
{
  struct snapshot_call p = {.group = group, .out = out, .result = ERROR_CRASH};
  struct snapshot_call *at = &p;
  fsm_ask(self, save_state, &at);
  return p.result;
}

/* Lua: (struct snapshot_call *): replaces the state. */
static int restore_state(lua_State *L)
{
  struct script *s = script_of(L);
  struct snapshot_call *p = lua_touserdata(L, 1);
  struct raft_api_group *g = p->group;
  bool custom = g->restore_ref != LUA_NOREF;
  g->has_state = false;
  if (p->text.len == 0) {
    push_state(s, L, g);
    return 0;
  }
  if (custom) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, g->restore_ref);
  }
  if (state_decode(s, L, p->text, &p->error) != 0) {
    return luaL_error(L, "the snapshot is damaged: %s", p->error.text);
  }
  if (custom) {
    lua_call(L, 1, 1);
  }
  set_state(L, g, "restore");
  return 0;
}

static void restore(struct script *s, const void *arg)
{
  struct snapshot_call *p = *(struct snapshot_call *const *)arg;
  int status = run(s, "restore", restore_state, p);
  if (status != LUA_OK || is_lost(s, status)) {
    log_failure(s, p->group, p->text.len == 0 ? "init" : "restore", status, "; this replica has no state, and stops");
    return;
  }
  p->result = 0;
}

int fsm_restore(void *self, void *group, struct slice state)
{
  struct snapshot_call p = {.group = group, .text = state, .result = ERROR_CRASH};
  struct snapshot_call *at = &p;
  fsm_ask(self, restore, &at);
  return p.result;
}

/* ---- migrating ---- */

struct migrate_call {
  struct raft_api_group *group; /* NULL = there is no state */
  int ref;                      /* the function, then its result */
};

/* Lua: (struct migrate_call *) */
static int migrate_state(lua_State *L)
{
  const struct migrate_call *m = lua_touserdata(L, 1);
  lua_rawgeti(L, LUA_REGISTRYINDEX, m->ref);
  if (m->group != NULL) {
    push_state(script_of(L), L, m->group);
  }
  lua_call(L, m->group != NULL, 1);
  if (lua_isnil(L, -1)) {
    return luaL_error(L, "init or restore returned no state");
  }
  lua_rawseti(L, LUA_REGISTRYINDEX, m->ref);
  return 0;
}

int fsm_migrate(lua_State *L)
{
  struct script *s = script_of(L);
  struct migrate_call m = {.group = lua_isnoneornil(L, 2) ? NULL : raft_api_check(L, 2)};
  lua_settop(L, 1);
  m.ref = luaL_ref(L, LUA_REGISTRYINDEX);
  int status = run(s, "migrate", migrate_state, &m);
  lua_rawgeti(L, LUA_REGISTRYINDEX, m.ref);
  luaL_unref(L, LUA_REGISTRYINDEX, m.ref);
  if (is_lost(s, status)) {
    return luaL_error(L, "migrate has run out of time or memory");
  }
  if (status == LUA_OK) {
    return 1;
  }
  lua_pushnil(L);
  script_tostring(s->fsm_thread, -1, NULL);
  lua_xmove(s->fsm_thread, L, 1);
  return 2;
}
