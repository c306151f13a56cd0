/* Connects the run to the workload in Lua. Each call goes to a function of vortex.lab.trial in protected mode, because a user's workload
 * may raise an error at any point. */
#include "lab/run/workload.h"

#include <lauxlib.h>
#include <lua.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "lab/history/field.h"
#include "lab/run/arena.h"
#include "lab/run/packed_list.h"
#include "lab/run/pictures.h"
#include "lab/run/print.h"
#include "lab/run/sandbox.h"
#include "script/codec.h"
#include "script/script.h"

struct workload {
  const struct lab_config *config;
  struct workload_hooks hooks;
  struct arena *arena;
  struct script *script;
  lua_State *L;
  int trial_ref;         /* registry reference of the module vortex.lab.trial */
  uint64_t instructions; /* executed in the current call */
  bool judging;
  bool full; /* the error is a lack of memory */
  struct buf error;
  struct buf body;
  uint64_t reply_timeout_ns;
  bool has_final;
};

/* The upvalue of the functions below. */
static struct workload *workload_of(lua_State *L)
{
  return lua_touserdata(L, lua_upvalueindex(1));
}

/* ---- vortex.lab.core ---- */

static unsigned check_client(lua_State *L, const struct workload *w)
{
  lua_Integer client = luaL_checkinteger(L, 1);
  luaL_argcheck(L, client >= 0 && client < (lua_Integer)w->config->clients, 1, "no such client");
  return (unsigned)client;
}

/* Lua: request(client, body, operation) */
static int l_request(lua_State *L)
{
  struct workload *w = workload_of(L);
  unsigned client = check_client(L, w);
  struct codec_error error;
  codec_error_init(&error);
  buf_clear(&w->body);
  luaL_checktype(L, 2, LUA_TTABLE);
  if (codec_encode_body(w->script, L, 2, (struct slice){0}, CODEC_RPC, &w->body, &error) != 0) {
    return luaL_error(L, "the workload's request cannot be encoded: %s: %s", error.path, error.reason);
  }
  w->hooks.request(w->hooks.self, client, buf_slice(&w->body), (uint64_t)luaL_checkinteger(L, 3));
  return 0;
}

/* Lua: leave(client) */
static int l_leave(lua_State *L)
{
  struct workload *w = workload_of(L);
  w->hooks.leave(w->hooks.self, check_client(L, w));
  return 0;
}

/* Lua: now() -> ns */
static int l_now(lua_State *L)
{
  struct workload *w = workload_of(L);
  lua_pushinteger(L, (lua_Integer)w->hooks.now(w->hooks.self));
  return 1;
}

/* Lua: random(a, b) -> integer */
static int l_random(lua_State *L)
{
  struct workload *w = workload_of(L);
  uint64_t a = (uint64_t)luaL_checkinteger(L, 1);
  uint64_t b = (uint64_t)luaL_checkinteger(L, 2);
  lua_pushinteger(L, (lua_Integer)w->hooks.random(w->hooks.self, a, b));
  return 1;
}

static int open_core(lua_State *L)
{
  static const luaL_Reg functions[] = {
      {"request", l_request},         {"leave", l_leave}, {"now", l_now}, {"random", l_random}, {"pack", packed_list_pack},
      {"unpack", packed_list_unpack}, {NULL, NULL}};
  luaL_newlibtable(L, functions);
  lua_pushvalue(L, lua_upvalueindex(1));
  luaL_setfuncs(L, functions, 1);
  return 1;
}

static void open_state(lua_State *L, void *arg)
{
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  lua_pushlightuserdata(L, arg);
  lua_pushcclosure(L, open_core, 1);
  lua_setfield(L, -2, "vortex.lab.core");
  lua_pop(L, 1);
  sandbox_open(L, NULL);
}

/* ---- calls ---- */

#define HOOK_EVERY 100000            /* instructions */
#define COUNTED    "vortex.workload" /* registry key of the struct workload for the hook, which has no upvalues */

/* Counts the instructions of a call (config.exact). Checking the history has no limit. */
static void on_count(lua_State *L, lua_Debug *event)
{
  (void)event;
  lua_getfield(L, LUA_REGISTRYINDEX, COUNTED);
  struct workload *w = lua_touserdata(L, -1);
  lua_pop(L, 1);
  w->instructions += HOOK_EVERY;
  if (w->instructions > LAB_TURN_INSTRUCTIONS && !w->judging) {
    lua_pushliteral(L, "the workload ran more than " LAB_TURN_INSTRUCTIONS_TEXT " instructions without a pause");
    lua_error(L); /* call() adds a traceback */
  }
}

static int traceback(lua_State *L)
{
  if (lua_type(L, 1) != LUA_TSTRING) {
    luaL_tolstring(L, 1, NULL);
  }
  luaL_traceback(L, L, lua_tostring(L, -1), 1);
  return 1;
}

/* Stores the error on top of the stack. A lack of memory is recognized by its text, since coroutines and checkers raise it anew. */
static void keep_error(struct workload *w)
{
  size_t len;
  const char *text = luaL_tolstring(w->L, -1, &len);
  if (w->error.len == 0) {
    buf_append(&w->error, text, len);
    w->full = strstr(text, "not enough memory") != NULL;
  }
}

struct pushing {
  void (*push)(void *L, void *arg);
  void *arg;
};

static int l_push(lua_State *L)
{
  const struct pushing *p = lua_touserdata(L, 1);
  p->push(L, p->arg);
  return 1;
}

/* Pushes an argument for call() that needs memory. If there is none, call() will fail. */
static void push_protected(struct workload *w, void (*push)(void *L, void *arg), void *arg)
{
  lua_pushcfunction(w->L, l_push);
  lua_pushlightuserdata(w->L, &(struct pushing){push, arg});
  if (lua_pcall(w->L, 1, 1, 0) != LUA_OK) {
    keep_error(w);
    lua_pop(w->L, 1);
  }
}

struct text {
  struct slice bytes;
  struct script *decoder; /* for JSON; NULL = a string */
};

static void push_text(void *L, void *arg)
{
  const struct text *text = arg;
  if (text->decoder != NULL) {
    codec_decode(text->decoder, L, text->bytes);
  } else {
    lua_pushlstring(L, text->bytes.ptr, text->bytes.len);
  }
}

static void push_json(struct workload *w, struct slice json)
{
  push_protected(w, push_text, &(struct text){json, w->script});
}

static void push_string(struct workload *w, const char *string)
{
  push_protected(w, push_text, &(struct text){slice_of(string, strlen(string)), NULL});
}

/* Calls trial.<name> with the nargs values on top of the stack. On an error, stores it, removes all values and returns false. `plain` =
 * without a traceback. */
static bool call(struct workload *w, const char *name, int nargs, int nresults, bool plain)
{
  lua_State *L = w->L;
  int base = lua_gettop(L) - nargs;
  if (w->error.len > 0) {
    lua_settop(L, base);
    return false;
  }
  w->instructions = 0;
  lua_rawgeti(L, LUA_REGISTRYINDEX, w->trial_ref);
  lua_getfield(L, -1, name);
  lua_remove(L, -2);
  lua_insert(L, base + 1);
  if (!plain) {
    lua_pushcfunction(L, traceback);
    lua_insert(L, base + 1);
  }
  int status = lua_pcall(L, nargs, nresults, plain ? 0 : base + 1);
  if (!plain) {
    lua_remove(L, base + 1);
  }
  if (status != LUA_OK) {
    keep_error(w);
    lua_settop(L, base);
    return false;
  }
  return true;
}

static void set_seconds(lua_State *L, const char *key, uint64_t ns)
{
  lua_pushnumber(L, (lua_Number)ns / 1e9);
  lua_setfield(L, -2, key);
}

static void set_text(lua_State *L, const char *key, const char *value)
{
  if (value != NULL) {
    lua_pushstring(L, value);
    lua_setfield(L, -2, key);
  }
}

static void push_config(lua_State *L, const struct lab_config *c, const char *const *names)
{
  lua_createtable(L, 0, 24);
  set_text(L, "workload", c->workload);
  set_text(L, "topology", c->topology);
  set_text(L, "availability", c->availability);
  set_text(L, "consistency_models", c->consistency_models);
  field_set_integer(L, "clients", (lua_Integer)c->clients);
  set_seconds(L, "time_limit", c->time_limit_ns);
  set_seconds(L, "latency", c->latency.mean_ns);
  field_set_integer(L, "max_txn_length", (lua_Integer)c->max_txn_length);
  field_set_integer(L, "max_writes_per_key", (lua_Integer)c->max_writes_per_key);
  field_set_integer(L, "seed", (lua_Integer)c->seed);
  if (c->key_count != 0) {
    field_set_integer(L, "key_count", (lua_Integer)c->key_count);
  }
  lua_pushnumber(L, c->rate);
  lua_setfield(L, -2, "rate");
  lua_pushboolean(L, c->strict);
  lua_setfield(L, -2, "strict");
  set_text(L, "story", c->story == LAB_STORY_NONE ? NULL : c->story == LAB_STORY_ALONE ? "alone" : "too");
  lua_pushboolean(L, c->detail != LAB_SCENARIO_NOTHING);
  lua_setfield(L, -2, "noted");
  lua_pushboolean(L, c->fault_count > 0);
  lua_setfield(L, -2, "nemesis");
  lua_createtable(L, (int)c->nodes, 0);
  for (unsigned i = 0; i < c->nodes; i++) {
    lua_pushstring(L, names[i]);
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_setfield(L, -2, "nodes");
  lua_createtable(L, (int)c->fault_count, 0);
  for (size_t i = 0; i < c->fault_count; i++) {
    lua_pushstring(L, sim_fault_name(c->faults[i].fault));
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
  lua_setfield(L, -2, "faults");
}

/* Prints the workload's log to stderr. */
static void log_line(void *arg, enum log_level level, struct slice text)
{
  (void)arg;
  (void)level;
  lab_print(stderr, "workload: %.*s", (int)text.len, text.ptr);
}

static bool require_trial(struct workload *w)
{
  lua_State *L = w->L;
  lua_pushcfunction(L, traceback);
  lua_getglobal(L, "require");
  lua_pushliteral(L, "vortex.lab.trial");
  bool ok = lua_pcall(L, 1, 1, -3) == LUA_OK;
  if (ok) {
    w->trial_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  } else {
    buf_append_str(&w->error, lua_tostring(L, -1));
  }
  lua_settop(L, 0);
  return ok;
}

struct workload *workload_new(const struct lab_config *config, const struct workload_hooks *hooks, const char *const *names,
                              struct script_cache *cache)
{
  struct workload *w = calloc(1, sizeof *w);
  if (w == NULL) {
    abort();
  }
  w->config = config;
  w->hooks = *hooks;
  w->arena = arena_open(0);
  script_set_fake_time(0);
  w->script = script_new(&(struct script_config){
      .path = "vortex-lua",
      .library = config->library,
      .alloc = arena_realloc,
      .alloc_arg = w->arena,
      .newstate = arena_newstate,
      .cache = cache,
      .no_environment = true,
      .log = log_line,
      .open = open_state,
      .open_arg = w,
  });
  assert(w->script != NULL);
  w->L = script_lua(w->script);
  if (!require_trial(w)) {
    return w;
  }
  if (config->exact) {
    lua_pushlightuserdata(w->L, w);
    lua_setfield(w->L, LUA_REGISTRYINDEX, COUNTED);
    lua_sethook(w->L, on_count, LUA_MASKCOUNT, HOOK_EVERY);
  }
  push_config(w->L, config, names);
  if (call(w, "open", 1, 1, true)) {
    lua_getfield(w->L, -1, "reply_timeout");
    w->reply_timeout_ns = (uint64_t)lua_tointeger(w->L, -1);
    lua_getfield(w->L, -2, "final");
    w->has_final = lua_toboolean(w->L, -1);
    lua_settop(w->L, 0);
  }
  return w;
}

void workload_free(struct workload *w)
{
  script_abandon(w->script);
  arena_reset(w->arena);
  buf_free(&w->error);
  buf_free(&w->body);
  free(w);
}

struct slice workload_error(const struct workload *w)
{
  return buf_slice(&w->error);
}

bool workload_is_full(const struct workload *w)
{
  return w->full;
}

uint64_t workload_reply_timeout_ns(const struct workload *w)
{
  return w->reply_timeout_ns;
}

bool workload_has_final(const struct workload *w)
{
  return w->has_final;
}

bool workload_setup(struct workload *w, unsigned index, struct buf *out)
{
  lua_State *L = w->L;
  bool some = false;
  lua_pushinteger(L, (lua_Integer)index);
  if (call(w, "setup", 1, 1, false) && lua_istable(L, -1)) {
    struct codec_error error;
    codec_error_init(&error);
    some = codec_encode_body(w->script, L, -1, (struct slice){0}, CODEC_RPC, out, &error) == 0;
    if (!some) {
      buf_printf(&w->error, "the workload's set-up request cannot be encoded: %s: %s", error.path, error.reason);
    }
  }
  lua_settop(L, 0);
  return some;
}

void workload_setup_done(struct workload *w, unsigned index, const struct slice *body)
{
  lua_pushinteger(w->L, (lua_Integer)index);
  if (body != NULL) {
    push_json(w, *body);
  } else {
    lua_pushnil(w->L);
  }
  call(w, "setup_done", 2, 0, false);
  lua_settop(w->L, 0);
}

void workload_nemesis(struct workload *w, bool begins, const char *what)
{
  char f[40];
  snprintf(f, sizeof f, "%s-%.*s", begins ? "start" : "stop", (int)strcspn(what, " :"), what);
  push_string(w, f);
  push_string(w, what);
  call(w, "nemesis", 2, 0, false);
  lua_settop(w->L, 0);
}

void workload_mistake(struct workload *w, unsigned node, uint64_t at_ns, const struct script_mistake *m)
{
  static const char *const kinds[] = {
      [SCRIPT_UNANSWERED] = "unanswered", [SCRIPT_RAISED] = "raised",         [SCRIPT_CALL_FAILED] = "failed",
      [SCRIPT_GLOBAL] = "global",         [SCRIPT_UNSENDABLE] = "unsendable",
  };
  lua_pushinteger(w->L, (lua_Integer)node);
  lua_pushinteger(w->L, (lua_Integer)at_ns);
  push_string(w, kinds[m->kind]);
  push_string(w, m->where);
  push_string(w, m->text);
  call(w, "mistake", 5, 0, false);
}

/* Calls trial.<name>(client, nth), and returns the result as a boolean. */
static bool turn(struct workload *w, const char *name, unsigned client, uint64_t nth)
{
  lua_pushinteger(w->L, (lua_Integer)client);
  lua_pushinteger(w->L, (lua_Integer)nth);
  bool result = call(w, name, 2, 1, false) && lua_toboolean(w->L, -1);
  lua_settop(w->L, 0);
  return result;
}

bool workload_next(struct workload *w, unsigned client, uint64_t nth)
{
  return turn(w, "next", client, nth);
}

enum workload_final workload_final(struct workload *w, unsigned client, uint64_t nth)
{
  enum workload_final result = WORKLOAD_DONE;
  lua_pushinteger(w->L, (lua_Integer)client);
  lua_pushinteger(w->L, (lua_Integer)nth);
  if (call(w, "final", 2, 1, false) && !lua_isnil(w->L, -1)) {
    result = lua_toboolean(w->L, -1) ? WORKLOAD_WAITS : WORKLOAD_LATER;
  }
  lua_settop(w->L, 0);
  return result;
}

bool workload_replay(struct workload *w, const struct lab_operation *o, uint64_t nth, bool again)
{
  lua_State *L = w->L;
  lua_pushinteger(L, (lua_Integer)o->client);
  lua_pushinteger(L, (lua_Integer)nth);
  push_json(w, o->text);
  lua_pushinteger(L, o - w->config->scenario->operations);
  lua_pushboolean(L, again);
  bool result = call(w, "replay", 5, 1, true) && lua_toboolean(L, -1);
  lua_settop(L, 0);
  return result;
}

void workload_operations(struct workload *w, struct buf *list)
{
  lua_State *L = w->L;
  if (w->error.len == 0 && call(w, "operations", 0, 1, false)) {
    for (lua_Integer i = 1; lua_rawgeti(L, -1, i) == LUA_TSTRING; i++) {
      size_t len;
      const char *operation = lua_tolstring(L, -1, &len);
      lab_scenario_add(list, slice_of(operation, len));
      lua_pop(L, 1);
    }
  }
  lua_settop(L, 0);
}

void workload_timeout(struct workload *w, unsigned client)
{
  turn(w, "timeout", client, 0);
}

void workload_abandon(struct workload *w, unsigned client)
{
  turn(w, "abandon", client, 0);
}

bool workload_reply(struct workload *w, unsigned client, struct slice body)
{
  lua_pushinteger(w->L, (lua_Integer)client);
  push_json(w, body);
  bool result = call(w, "reply", 2, 1, false) && lua_toboolean(w->L, -1);
  lua_settop(w->L, 0);
  return result;
}

static void append_field(lua_State *L, const char *key, struct buf *out)
{
  lua_getfield(L, -1, key);
  size_t len;
  const char *text = lua_tolstring(L, -1, &len);
  if (text != NULL) {
    buf_append(out, text, len);
  }
  lua_pop(L, 1);
}

void workload_verdict(struct workload *w, void (*facts)(void *L, void *arg), void *arg, struct lab_result *result)
{
  lua_State *L = w->L;
  w->judging = true;
  push_protected(w, facts, arg);
  if (call(w, "verdict", 1, 1, false)) {
    int type = lua_getfield(L, -1, "valid");
    result->verdict = type == LUA_TSTRING ? LAB_UNKNOWN : lua_toboolean(L, -1) ? LAB_VALID : LAB_INVALID;
    lua_pop(L, 1);
    append_field(L, "text", &result->text);
    append_field(L, "reason", &result->reason);
    append_field(L, "warning", &result->warning);
    append_field(L, "kind", &result->kind);
  }
  lua_settop(L, 0);
}

static void push_files(lua_State *L)
{
  lua_newtable(L);
  for (const struct script_library_file *f = lab_page_files; f->module != NULL; f++) {
    lua_pushlstring(L, f->source, f->len);
    lua_setfield(L, -2, f->module);
  }
}

bool workload_picture(struct workload *w, const char *form, const struct lab_pictures *p, struct buf *out)
{
  lua_State *L = w->L;
  if (w->error.len > 0) {
    return false;
  }
  lua_createtable(L, 0, 4);
  set_text(L, "form", form);
  set_text(L, "about", p->about);
  set_text(L, "command", p->command);
  push_files(L);
  lua_setfield(L, -2, "files");
  bool drawn = call(w, "picture", 1, 1, false);
  if (drawn) {
    size_t len;
    const char *text = lua_tolstring(L, -1, &len);
    buf_append(out, text, len);
  }
  lua_settop(L, 0);
  return drawn;
}

void workload_history(struct workload *w, const char *form, FILE *out)
{
  size_t len = 1;
  w->judging = true;
  for (lua_Integer part = 0; len > 0 && w->error.len == 0; part++) {
    push_string(w, form);
    lua_pushinteger(w->L, part);
    if (call(w, "history_text", 2, 1, false)) {
      const char *text = lua_tolstring(w->L, -1, &len);
      fwrite(text, 1, len, out);
    }
    lua_settop(w->L, 0);
  }
}
