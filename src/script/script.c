/* Creates the Lua state, runs the main chunk, and implements the callbacks for the node (node/behavior.h). Each callback goes through
 * script_turn, so that limits, the collector and the watchdog see each call from the node as one unit. */
#include "script/script.h"

#include <limits.h>
#include <lualib.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "script/codec.h"
#include "script/guard.h"
#include "script/internal.h"
#include "script/library.h"
#include "script/raft_api.h"

struct script *script_of(lua_State *L)
{
  return *(struct script **)lua_getextraspace(L);
}

struct node *script_node(const struct script *s)
{
  return s->node;
}

void script_log(struct script *s, enum log_level level, struct slice text)
{
  if (s->versions.is_trial) {
    return;
  }
  if (s->node != NULL) {
    node_log_text(s->node, level, text);
  } else if (s->config.log != NULL) {
    s->config.log(s->config.log_arg, level, text);
  }
}

lua_State *script_lua(struct script *s)
{
  return s->L;
}

/* Pushes the table at 1 as JSON. If it cannot be encoded, its field `message` or `text` is the next best thing. */
static void push_table_text(lua_State *L)
{
  struct script *s = script_of(L);
  struct codec_error error;
  codec_error_init(&error);
  buf_clear(&s->encoded);
  if (codec_encode(s, L, 1, &s->encoded, &error) == 0) {
    lua_pushlstring(L, s->encoded.data, s->encoded.len);
  } else if (lua_getfield(L, 1, "message") != LUA_TSTRING && lua_getfield(L, 1, "text") != LUA_TSTRING) {
    lua_pushliteral(L, "a table that cannot be shown as JSON");
  }
}

/* Lua: (value) -> text. An address tells a client nothing, and as the result of apply it would differ between replicas. */
static int to_text(lua_State *L)
{
  if (lua_type(L, 1) < LUA_TTABLE || luaL_getmetafield(L, 1, "__tostring") != LUA_TNIL) {
    luaL_tolstring(L, 1, NULL);
  } else if (lua_istable(L, 1)) {
    push_table_text(L);
  } else {
    lua_pushfstring(L, "a %s", luaL_typename(L, 1));
  }
  return 1;
}

const char *script_tostring(lua_State *L, int index, size_t *len)
{
  index = lua_absindex(L, index);
  lua_pushcfunction(L, to_text);
  lua_pushvalue(L, index);
  if (lua_pcall(L, 1, 1, 0) != LUA_OK) {
    lua_pop(L, 1);
    lua_pushfstring(L, "(an error object of type %s whose __tostring raised)", luaL_typename(L, index));
  }
  return lua_tolstring(L, -1, len);
}

/* Called for an error outside of all protected calls: out of memory, or a bug in vortex. */
static int panic(lua_State *L)
{
  struct script *s = script_of(L);
  if (lua_type(L, -1) == LUA_TSTRING && strcmp(lua_tostring(L, -1), "not enough memory") == 0) {
    limits_throw_oom(s);
  }
  if (s->node != NULL && lua_type(L, -1) == LUA_TSTRING) {
    node_log(s->node, LOG_ERROR, "Lua error outside every protected call: %s", lua_tostring(L, -1));
  }
  abort();
}

/* Receives warn() and errors in finalisers, in parts; the last part has tocont = 0. "@off" and "@on" are Lua's control messages. */
static void warned(void *arg, const char *piece, int tocont)
{
  struct script *s = arg;
  if (s->warning.len == 0 && !tocont && piece[0] == '@') {
    s->warnings_off = strcmp(piece, "@off") == 0 || (s->warnings_off && strcmp(piece, "@on") != 0);
    return;
  }
  buf_append_str(&s->warning, piece);
  if (!tocont) {
    if (!s->warnings_off) {
      script_log(s, LOG_WARN, buf_slice(&s->warning));
    }
    buf_clear(&s->warning);
  }
}

struct script *script_new(const struct script_config *config)
{
  struct script *s = memory_must(calloc(1, sizeof *s));
  s->config = *config;
  s->config.rpc_timeout_ns = config->rpc_timeout_ns != 0 ? config->rpc_timeout_ns : NODE_S_NS;
  s->queue_last = &s->queue_first;
  s->module_ref = LUA_NOREF;
  s->check_ref = LUA_NOREF;
  s->collect_waiter.kind = WAITER_COLLECT;
  s->run_waiter.kind = WAITER_RUN;
  script_alloc_init(&s->alloc);
  map_init(&s->by_id);
  map_init(&s->by_thread);
  bool own = config->alloc == NULL;
  lua_State *L = (config->newstate != NULL ? config->newstate : lua_newstate)(own ? script_alloc_realloc : config->alloc,
                                                                              own ? &s->alloc : config->alloc_arg);
  if (L == NULL) {
    free(s);
    return NULL;
  }
  s->L = L;
  *(struct script **)lua_getextraspace(L) = s; /* coroutines inherit it */
  lua_atpanic(L, panic);
  lua_setwarnf(L, warned, s);
  limits_open(s);
  if (config->no_environment) {
    lua_pushboolean(L, 1);
    lua_setfield(L, LUA_REGISTRYINDEX, "LUA_NOENV");
  }
  luaL_openlibs(L);
  lua_getglobal(L, "math");
  lua_getfield(L, -1, "randomseed");
  s->randomseed_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  lua_pop(L, 1);
  versions_open(s);
  codec_open(s);
  errors_open(s);
  message_open(s);
  timer_open(L);
  stdlib_open(s);
  script_library_open(L, config->library);
  if (config->open != NULL) {
    config->open(L, config->open_arg);
  }
  /* After config.open, so that the host's libraries are guarded, too. */
  guard_libraries(s);
  collector_open(s);
  if (config->mistake != NULL) {
    mistakes_watch_globals(L);
  }
  return s;
}

/* Frees memory outside the Lua state. */
static void free_rest(struct script *s)
{
  task_free_all(s);
  raft_api_close(s);
  versions_close(s);
  dict_free(&s->globals);
  map_free(&s->by_id);
  map_free(&s->by_thread);
  free(s->fields);
  buf_free(&s->text);
  buf_free(&s->encoded);
  buf_free(&s->written);
  buf_free(&s->warning);
  script_alloc_free(&s->alloc);
  free(s);
}

void script_free(struct script *s)
{
  if (s != NULL) {
    s->config.mistake = NULL; /* lua_close finalises the requests that the script still meant to answer */
    lua_close(s->L);
    free_rest(s);
  }
}

void script_abandon(struct script *s)
{
  assert(s->config.alloc != NULL);
  free_rest(s);
}

void script_attach(struct script *s, struct node *n)
{
  s->node = n;
  /* Seeds math.random from the node, not from the clock, so that simulated runs are reproducible. */
  lua_State *L = s->L;
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->randomseed_ref);
  lua_pushinteger(L, (lua_Integer)node_random(n));
  lua_pushinteger(L, (lua_Integer)node_random(n));
  lua_call(L, 2, 0);
}

/* ---- the main chunk ---- */

/* Ends a call from the node: resets the limits and removes the watchdog's hook. If the hook has not run, the loop was blocked in C code,
 * or in a coroutine created by the script, where the hook is not set. */
static void end_call(struct script *s)
{
  if (s->watchdog_thread != NULL) {
    script_unhook(s);
    script_log(s, LOG_WARN, SLICE("a handler blocked the event loop for over 1 s, in C or in a coroutine of the script's own"));
  }
  s->call_used = 0;
  s->call_over = false;
  s->end_asked = false;
}

static int traceback(lua_State *L)
{
  struct position where = {""};
  luaL_traceback(L, L, mistakes_explain(L, L, &where), 1);
  return 1;
}

/* The script's folder, for package.path: "." if the path has none. */
static struct slice folder_of(const char *path)
{
  const char *slash = strrchr(path, '/');
  return slash == NULL ? SLICE(".") : slash == path ? SLICE("/") : slice_of(path, (size_t)(slash - path));
}

static void add_beside(luaL_Buffer *text, const char *path, const char *pattern)
{
  struct slice folder = folder_of(path);
  for (const char *p = pattern; *p != '\0'; p++) {
    luaL_addlstring(text, *p == '%' ? folder.ptr : p, *p == '%' ? folder.len : 1);
  }
}

void script_push_beside(lua_State *L, const char *path, const char *pattern)
{
  struct stat file;
  char target[PATH_MAX];
  luaL_Buffer text;
  luaL_buffinit(L, &text);
  add_beside(&text, path, pattern);
  if (lstat(path, &file) == 0 && S_ISLNK(file.st_mode) && realpath(path, target) != NULL) {
    add_beside(&text, target, pattern);
  }
  luaL_pushresult(&text);
}

/* Lets `require` look beside this file first. */
static void search_beside(lua_State *L, const char *path, const char *field, const char *pattern)
{
  lua_getglobal(L, "package");
  script_push_beside(L, path, pattern);
  lua_getfield(L, -2, field);
  lua_concat(L, 2);
  lua_setfield(L, -2, field);
  lua_pop(L, 1);
}

void script_push_arg(const struct script *s, lua_State *L)
{
  lua_createtable(L, s->config.argc, 1);
  /* lua_pushstring caches strings by address, so its allocations would differ between runs */
  lua_pushlstring(L, s->config.path, strlen(s->config.path));
  lua_rawseti(L, -2, 0);
  for (int i = 0; i < s->config.argc; i++) {
    lua_pushlstring(L, s->config.argv[i], strlen(s->config.argv[i]));
    lua_rawseti(L, -2, i + 1);
  }
}

/* Sets the global `arg` and pushes the script's arguments. Returns their number. */
static int push_arguments(struct script *s)
{
  lua_State *L = s->L;
  script_push_arg(s, L);
  lua_setglobal(L, "arg");
  luaL_checkstack(L, s->config.argc + 2, "too many arguments");
  for (int i = 0; i < s->config.argc; i++) {
    lua_pushlstring(L, s->config.argv[i], strlen(s->config.argv[i]));
  }
  return s->config.argc;
}

void script_require(lua_State *L, const char *module)
{
  lua_getglobal(L, "require");
  lua_pushlstring(L, module, strlen(module));
  lua_call(L, 1, 1);
}

/* Starts a service with the functions create and step, which the main chunk has returned. Lua: (service) */
static int start_service(lua_State *L)
{
  script_require(L, "vortex.step");
  lua_getfield(L, -1, "start");
  lua_pushvalue(L, 1);
  lua_call(L, 1, 0);
  return 0;
}

/* Runs the main chunk; called in protected mode. Lua: (chunk, arguments …) */
static int run_main(lua_State *L)
{
  lua_call(L, lua_gettop(L) - 1, 1);
  if (lua_istable(L, -1)) {
    int step = lua_getfield(L, -1, "step");
    lua_pop(L, 1);
    if (step != LUA_TNIL && step != LUA_TFUNCTION) {
      return luaL_error(L, "the script returns a table whose field \"step\" is no function but a %s", lua_typename(L, step));
    }
    if (step == LUA_TFUNCTION) {
      lua_pushcfunction(L, start_service);
      lua_insert(L, -2);
      lua_call(L, 1, 0);
    }
  }
  return 0;
}

int script_run_main(lua_State *L, int nargs)
{
  int base = lua_gettop(L) - nargs;
  lua_pushcfunction(L, traceback);
  lua_pushcfunction(L, run_main);
  lua_rotate(L, base, 2);
  script_of(L)->loading = true;
  int status = lua_pcall(L, 1 + nargs, 0, base);
  script_of(L)->loading = false;
  lua_remove(L, base);
  return status;
}

/* Lua: () -> whether the script of the data folder runs instead of the file */
static int load_library(lua_State *L)
{
  struct script *s = script_of(L);
  script_require(L, "vortex");
  if (s->config.preload != NULL) {
    s->versions.loading = s->versions.library;
    script_require(L, s->config.preload);
    s->versions.loading = NULL;
  }
  if (s->config.folder == NULL) {
    return 0;
  }
  script_require(L, "vortex.upgrade.folder");
  lua_getfield(L, -1, "open");
  lua_pushstring(L, s->config.folder);
  lua_call(L, 1, 1);
  return 1;
}

int script_load(struct script *s, struct buf *message)
{
  lua_State *L = s->L;
  search_beside(L, s->config.path, "path", SCRIPT_LUA_BESIDE);
  search_beside(L, s->config.path, "cpath", "%/?.so;");
  /* Loaded without a traceback: an error here concerns the command line (--check) or the folder, not the script. */
  lua_pushcfunction(L, load_library);
  int status = lua_pcall(L, 0, 1, 0);
  if (status == LUA_OK && !lua_toboolean(L, -1)) {
    status = script_load_file(L, s->config.path);
    status = status == LUA_OK ? script_run_main(L, push_arguments(s)) : status;
  }
  if (status != LUA_OK) {
    stdlib_flush(s);
    size_t len;
    const char *text = script_tostring(L, -1, &len);
    buf_append(message, text, len);
  }
  lua_settop(L, 0);
  collector_tune(s);
  collector_rest(s);
  end_call(s);
  return status == LUA_OK ? 0 : -1;
}

/* ---- the behavior ---- */

/* Runs the functions of a list in order; each may yield. Lua: (list) */
static int run_hooks(lua_State *L, int status, lua_KContext next)
{
  (void)status;
  lua_Integer n = (lua_Integer)lua_rawlen(L, 1);
  for (lua_Integer i = (lua_Integer)next; i <= n; i++) {
    lua_rawgeti(L, 1, i);
    lua_callk(L, 0, 0, (lua_KContext)(i + 1), run_hooks);
  }
  return 0;
}

static int run_inits(lua_State *L)
{
  return run_hooks(L, LUA_OK, 1);
}

struct task *script_init_task(struct script *s, struct version *v)
{
  struct task *t = task_new(s, ROLE_INIT);
  v->init_begun = true;
  if (t != NULL) {
    lua_pushcfunction(t->co, run_inits);
    lua_rawgeti(t->co, LUA_REGISTRYINDEX, v->inits_ref);
  }
  return t;
}

void script_turn(struct script *s, void (*work)(struct script *, const void *), const void *arg)
{
  if (s->config.alloc == NULL) {
    work(s, arg);
  } else if (!s->unusable) {
    limits_catch_oom(s, work, arg);
  }
  if (s->reading != NULL && !s->unusable) {
    read_check_end(s, s->L);
  }
  collector_rest(s);
  end_call(s);
}

static void init(struct script *s, const void *arg)
{
  (void)arg;
  s->initialized = true;
  identity_publish(s);
  struct task *t = script_init_task(s, s->versions.file);
  if (t == NULL) { /* the main chunk has spawned SCRIPT_TASKS_MAX tasks */
    node_log(s->node, LOG_ERROR, "on_init cannot run: %d tasks are waiting already", SCRIPT_TASKS_MAX);
    s->init_failed = true;
    return;
  }
  task_start(s, t, 1);
}

static enum node_init_result on_init(void *self)
{
  struct script *s = self;
  script_turn(s, init, NULL);
  s->init_yielded = true;
  return s->init_failed || s->unusable ? NODE_INIT_FAILED : s->started ? NODE_INIT_DONE : NODE_INIT_PENDING;
}

static void handle(struct script *s, const void *in)
{
  collector_count(s);
  message_receive(s, in);
}

static void on_message(void *self, const struct node_message *in)
{
  script_turn(self, handle, in);
}

struct completion {
  struct waiter *waiter;
  int status;
  const struct node_message *reply;
};

static void complete(struct script *s, const void *arg)
{
  const struct completion *c = arg;
  collector_count(s);
  switch (c->waiter->kind) {
  case WAITER_TASK:
    task_complete(s, (struct task *)c->waiter, c->status, c->reply);
    break;
  case WAITER_TIMER:
    timer_complete(s, (struct script_timer *)c->waiter);
    break;
  case WAITER_COLLECT:
    message_collect(s);
    break;
  case WAITER_RUN:
    task_run_ready(s);
    break;
  case WAITER_GROUP:
    raft_api_run_on_change(s, (struct raft_api_group *)c->waiter);
    break;
  }
}

static void on_complete(void *self, uint64_t token, void *tag, int status, const struct node_message *reply)
{
  (void)token;
  script_turn(self, complete, &(struct completion){tag, status, reply});
}

struct answered {
  struct task *task;
  int status;
  const struct node_answer *answer;
};

static void answered(struct script *s, const void *arg)
{
  const struct answered *a = arg;
  collector_count(s);
  raft_api_answer(s, a->task, a->status, a->answer);
}

static void on_answer(void *self, uint64_t token, void *tag, int status, const struct node_answer *answer)
{
  (void)token;
  script_turn(self, answered, &(struct answered){tag, status, answer});
}

static bool on_busy(void *self)
{
  struct script *s = self;
  return s->live > s->versions.held_count && !s->unusable;
}

void script_run_exits(struct script *s)
{
  lua_State *L = s->L;
  stdlib_flush(s);
  lua_pushcfunction(L, traceback);
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->versions.serving->exits_ref);
  lua_Integer n = (lua_Integer)lua_rawlen(L, -1);
  for (lua_Integer i = 1; i <= n; i++) {
    lua_rawgeti(L, -1, i);
    if (lua_pcall(L, 0, 0, -3) != LUA_OK) {
      script_report(s, L, "on_exit");
    }
  }
  lua_pop(L, 2);
  stdlib_flush(s);
}

static void stop(struct script *s, const void *arg)
{
  (void)arg;
  script_run_exits(s);
}

static void on_stop(void *self)
{
  script_turn(self, stop, NULL);
}

static size_t on_memory(void *self)
{
  const struct script *s = self;
  return ((size_t)lua_gc(s->L, LUA_GCCOUNT) << 10) + s->maps.bytes;
}

static const char *on_name(void *self)
{
  const struct script *s = self;
  const struct buf *name = &s->versions.serving->name;
  return name->len > 0 ? name->data : s->config.path;
}

struct node_behavior script_behavior(struct script *s)
{
  return (struct node_behavior){
      .self = s,
      .init = on_init,
      .message = on_message,
      .complete = on_complete,
      .apply = fsm_apply,
      .apply_versioned = switch_apply,
      .snapshot = switch_snapshot,
      .restore = switch_restore,
      .child_running = collector_copied,
      .memory = on_memory,
      .name = on_name,
      .changed = raft_api_changed,
      .answer = on_answer,
      .busy = on_busy,
      .stop = on_stop,
  };
}

void script_run_ready(struct script *s)
{
  task_run_ready(s);
  end_call(s);
}

void script_report(struct script *s, lua_State *L, const char *where)
{
  const char *message = script_tostring(L, -1, NULL);
  if (!s->call_over) { /* otherwise the hook that stopped it has logged it */
    node_log(s->node, LOG_ERROR, "error in %s: %s", where, message);
  }
  lua_pop(L, 2);
}
