/* The module vortex.upgrade.core: what lua/vortex/upgrade needs of C. Versions are light userdata. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/mix.h"
#include "script/raft_api.h"

static struct version *check_version(lua_State *L)
{
  luaL_checktype(L, 1, LUA_TLIGHTUSERDATA);
  return lua_touserdata(L, 1);
}

/* Lua: load(number, name, chunk, arguments …) -> version; or nil, why. Runs the chunk, and on_init up to its first wait. */
static int l_load(lua_State *L)
{
  struct script *s = script_of(L);
  struct version *v = version_new(s, (uint64_t)luaL_checkinteger(L, 1), VERSION_LOADED);
  struct task *caller = s->current;
  buf_printf(&v->name, "%s%c", luaL_checkstring(L, 2), '\0');
  if (!s->initialized) { /* a snapshot is restored right before init, when the members are known */
    s->initialized = true;
    identity_publish(s);
  }
  s->current = NULL;
  s->versions.loading = v;
  bool loaded = script_run_main(L, lua_gettop(L) - 3) == LUA_OK && task_try(s, script_init_task(s, v), L);
  s->versions.loading = NULL;
  s->current = caller;
  if (loaded) {
    lua_pushlightuserdata(L, v);
    return 1;
  }
  version_unload(s, v);
  lua_pushnil(L);
  lua_insert(L, -2);
  return 2;
}

/* Lua: serve(version) */
static int l_serve(lua_State *L)
{
  version_serve(script_of(L), check_version(L));
  return 0;
}

/* Lua: unload(version) */
static int l_unload(lua_State *L)
{
  version_unload(script_of(L), check_version(L));
  return 0;
}

/* Lua: stage() -> that of the serving version, and its call_failed */
static int l_stage(lua_State *L)
{
  enum version_stage stage = script_of(L)->versions.serving->stage;
  lua_pushstring(L, stage == VERSION_STARTING ? "starting" : stage == VERSION_FAILED ? "failed" : "serving");
  lua_pushboolean(L, script_of(L)->versions.serving->call_failed);
  return 2;
}

/* Lua: is_deaf(version) -> whether it has started without any handler */
static int l_is_deaf(lua_State *L)
{
  const struct version *v = check_version(L);
  lua_pushboolean(L, v->init_ended && v->handlers.len == 0 && v->default_handler == LUA_NOREF);
  return 1;
}

/* Lua: has_late_groups() -> boolean (struct versions) */
static int l_has_late_groups(lua_State *L)
{
  lua_pushboolean(L, script_of(L)->versions.has_late_groups);
  return 1;
}

/* Lua: hold_requests(boolean). Call it in a task. */
static int l_hold_requests(lua_State *L)
{
  script_of(L)->versions.holds_requests = lua_toboolean(L, 1);
  versions_release(script_of(L));
  return 0;
}

/* Lua: defer(fn): runs fn in a task of the library, unless there are too many; also for state machines */
static int l_defer(lua_State *L)
{
  struct script *s = script_of(L);
  lua_settop(L, 1);
  struct task *t = task_new(s, ROLE_SPAWNED);
  if (t != NULL) {
    t->version = s->versions.library;
    lua_xmove(L, t->co, 1);
    task_enqueue(s, t, 0);
    node_timer(s->node, 0, &s->run_waiter);
  }
  return 0;
}

/* Lua: fail(): ends the node */
static int l_fail(lua_State *L)
{
  node_fail(script_of(L)->node);
  return 0;
}

/* Lua: begin_trial(): this process is a forked child, without the node's log and connections */
static int l_begin_trial(lua_State *L)
{
  script_of(L)->versions.is_trial = true;
  script_of(L)->config.flush = NULL;
  return 0;
}

/* Lua: first_hash(text | nil) -> what script_hash() gives; a text replaces it */
static int l_first_hash(lua_State *L)
{
  struct buf *hash = &script_of(L)->versions.first_hash;
  if (lua_isstring(L, 1)) {
    buf_clear(hash);
    buf_append_str(hash, lua_tostring(L, 1));
  }
  lua_pushlstring(L, hash->data, hash->len);
  return 1;
}

/* Lua: hash(text) -> 16 hex digits */
static int l_hash(lua_State *L)
{
  char hex[17];
  struct slice text;
  text.ptr = luaL_checklstring(L, 1, &text.len);
  snprintf(hex, sizeof hex, "%016" PRIx64, mix_bytes(0, text));
  lua_pushlstring(L, hex, sizeof hex - 1);
  return 1;
}

/* Lua: read(path) -> the text of a regular file, as UTF-8; or nil, why, whether it is missing. A pipe stays unread for script_load(). */
static int l_read(lua_State *L)
{
  const char *path = luaL_checkstring(L, 1);
  struct buf *text = &script_of(L)->encoded;
  struct stat file;
  const char *step = "open";
  buf_clear(text);
  int error = stat(path, &file) != 0 ? errno : S_ISREG(file.st_mode) ? script_read_file(path, text, &step) : -1;
  if (error == 0) {
    lua_pushlstring(L, text->data, text->len);
    return 1;
  }
  lua_pushnil(L);
  lua_pushfstring(L, "cannot %s %s: %s", step, path, error < 0 ? "it is no regular file" : strerror(error));
  lua_pushboolean(L, error == ENOENT);
  return 3;
}

/* Lua: beside(path) -> the part of package.path for the modules beside this script */
static int l_beside(lua_State *L)
{
  script_push_beside(L, luaL_checkstring(L, 1), SCRIPT_LUA_BESIDE);
  return 1;
}

int version_api_open(lua_State *L)
{
  static const luaL_Reg functions[] = {
      {"load", l_load},
      {"serve", l_serve},
      {"unload", l_unload},
      {"stage", l_stage},
      {"is_deaf", l_is_deaf},
      {"has_late_groups", l_has_late_groups},
      {"hold_requests", l_hold_requests},
      {"defer", l_defer},
      {"fail", l_fail},
      {"begin_trial", l_begin_trial},
      {"first_hash", l_first_hash},
      {"hash", l_hash},
      {"read", l_read},
      {"beside", l_beside},
      {"open_group", raft_api_open},
      {"assign", switch_assign},
      {"migrate", fsm_migrate},
      {NULL, NULL},
  };
  struct script *s = script_of(L);
  luaL_newlib(L, functions);
  script_add_waiting_calls(L, "", (const luaL_Reg[]){{"switch", raft_api_propose_switch}, {NULL, NULL}});
  lua_pushlightuserdata(L, s->versions.file);
  lua_setfield(L, -2, "file_version");
  script_push_arg(s, L);
  lua_setfield(L, -2, "arg");
  return 1;
}
