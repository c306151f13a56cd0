/* Guarded functions. Each is a closure with the same upvalues as the original, so that it can call the original directly, without
 * another stack frame. Two more upvalues hold the original and the error: a struct guard as a light userdata, or a text. */
#include "script/guard.h"

#include "script/internal.h"

struct guard {
  const char *name;    /* the function's name in its table */
  const char *instead; /* the reason, and an alternative */
};

#define CLOCK "differs between replicas: put the time into the command"
#define DRAW  "differs between replicas: draw before proposing, and put what was drawn into the command"
#define OUTSIDE                                                                                                                            \
  "differs between replicas, as all that is outside of the state: look before proposing, and put what is needed into the command"
#define EFFECT  "would happen on every replica: do it in the task that proposes, with what propose returns"
#define WAITING "cannot be used: a state machine's functions run to their end at once; do it in the task that proposes"
#define LATER   "is for the main chunk and for tasks"

static const struct guard in_os[] = {
    {"time", CLOCK},
    {"clock", CLOCK},
    {"date", "differs between replicas, by clock, time zone and locale: put what is needed into the command"},
    {"getenv", OUTSIDE},
    {"tmpname", OUTSIDE},
    {"execute", EFFECT},
    {"remove", EFFECT},
    {"rename", EFFECT},
    {"setlocale", EFFECT},
    {"exit", EFFECT},
};

static const struct guard in_io[] = {
    {"open", OUTSIDE},    {"lines", OUTSIDE},
    {"read", OUTSIDE},    {"input", OUTSIDE},
    {"output", OUTSIDE},  {"popen", OUTSIDE},
    {"tmpfile", OUTSIDE}, {"close", OUTSIDE},
    {"flush", EFFECT},    {"write", "may write to a file: use print or vortex.log"},
};

static const struct guard in_math[] = {{"random", DRAW}, {"randomseed", DRAW}};

static const struct guard in_globals[] = {
    {"collectgarbage", "differs between replicas, and belongs to the whole node"},
    {"dofile", OUTSIDE},
    {"loadfile", OUTSIDE},
};

static const struct guard in_debug[] = {{"debug", OUTSIDE}};

static const struct guard in_package[] = {{"searchpath", OUTSIDE}, {"loadlib", OUTSIDE}};

static const struct guard in_files[] = {
    {"read", OUTSIDE}, {"lines", OUTSIDE}, {"seek", OUTSIDE}, {"write", EFFECT}, {"close", EFFECT}, {"flush", EFFECT}, {"setvbuf", EFFECT},
};

static const struct guard in_core[] = {
    {"now", CLOCK},       {"random", DRAW},    {"send", EFFECT},          {"broadcast", EFFECT}, {"spawn", EFFECT},  {"after", EFFECT},
    {"every", EFFECT},    {"unpark", EFFECT},  {"rpc", WAITING},          {"try_rpc", WAITING},  {"sleep", WAITING}, {"park", WAITING},
    {"task", WAITING},    {"on", LATER},       {"on_default", LATER},     {"on_init", LATER},    {"on_exit", LATER}, {"set_check", LATER},
    {"raft_open", LATER}, {"unique_id", DRAW}, {"raft_snapshot", EFFECT},
};

static const struct guard in_messages[] = {{"reply", EFFECT}, {"forward", EFFECT}};

static const struct guard in_timers[] = {{"cancel", EFFECT}};

static const struct guard in_groups[] = {
    {"propose", WAITING}, {"try_propose", WAITING}, {"read", WAITING},     {"try_read", WAITING},
    {"change", WAITING},  {"try_change", WAITING},  {"transfer", WAITING}, {"try_transfer", WAITING},
    {"on_change", LATER}, {"status", OUTSIDE},      {"leader", OUTSIDE},   {"is_leader", OUTSIDE},
};

/* A table with guarded functions. */
struct guarded_table {
  const char *prefix; /* written before a function's name in errors */
  const struct guard *guards;
  size_t count;
};

#define PLACE(prefix, guards) {prefix, guards, sizeof(guards) / sizeof *(guards)}

enum {
  IN_OS,
  IN_IO,
  IN_MATH,
  IN_GLOBALS,
  IN_DEBUG,
  IN_PACKAGE,
  IN_FILES,
  IN_CORE,
  IN_MESSAGES,
  IN_TIMERS,
  IN_GROUPS,
  PLACES,
};

static const struct guarded_table places[PLACES] = {
    [IN_OS] = PLACE("os.", in_os),
    [IN_IO] = PLACE("io.", in_io),
    [IN_MATH] = PLACE("math.", in_math),
    [IN_GLOBALS] = PLACE("", in_globals),
    [IN_DEBUG] = PLACE("debug.", in_debug),
    [IN_PACKAGE] = PLACE("package.", in_package),
    [IN_FILES] = PLACE("file:", in_files),
    [IN_CORE] = PLACE("vortex.", in_core),
    [IN_MESSAGES] = PLACE("msg:", in_messages),
    [IN_TIMERS] = PLACE("timer:", in_timers),
    [IN_GROUPS] = PLACE("raft:", in_groups),
};

/* ---- the closures ---- */

#define UPVALUES_MAX 3

/* `what` is the index of the upvalue with the error. */
static int refuse(lua_State *L, int what)
{
  if (lua_type(L, what) == LUA_TSTRING) {
    return luaL_error(L, "%s: %s", script_of(L)->fsm_callback, lua_tostring(L, what));
  }
  const struct guard *g = lua_touserdata(L, what);
  const struct guarded_table *p = places;
  while (g < p->guards || g >= p->guards + p->count) {
    p++;
  }
  return luaL_error(L, "%s: %s%s %s", script_of(L)->fsm_callback, p->prefix, g->name, g->instead);
}

static inline int guarded(lua_State *L, int upvalues)
{
  if (script_of(L)->fsm_callback != NULL) {
    return refuse(L, lua_upvalueindex(upvalues + 2));
  }
  return lua_tocfunction(L, lua_upvalueindex(upvalues + 1))(L);
}

static int guarded_0(lua_State *L)
{
  return guarded(L, 0);
}

static int guarded_1(lua_State *L)
{
  return guarded(L, 1);
}

static int guarded_2(lua_State *L)
{
  return guarded(L, 2);
}

static int guarded_3(lua_State *L)
{
  return guarded(L, 3);
}

/* Replaces the C function below the top of the stack by its guarded form, unless it is one already. Pops the top, which is the error. */
static void guard_function(lua_State *L)
{
  static const lua_CFunction closures[UPVALUES_MAX + 1] = {guarded_0, guarded_1, guarded_2, guarded_3};
  int what = lua_gettop(L);
  int function = what - 1;
  int n = 0;
  assert(lua_iscfunction(L, function));
  for (int i = 0; i <= UPVALUES_MAX; i++) {
    if (lua_tocfunction(L, function) == closures[i]) {
      lua_pop(L, 1);
      return;
    }
  }
  while (lua_getupvalue(L, function, n + 1) != NULL) {
    n++;
  }
  assert(n <= UPVALUES_MAX);
  lua_pushvalue(L, function);
  lua_pushvalue(L, what);
  lua_pushcclosure(L, closures[n], n + 2);
  lua_replace(L, function);
  lua_pop(L, 1);
}

/* Guards the functions of `place` that exist in the table on top of the stack. */
static void guard_place(lua_State *L, int place)
{
  for (size_t i = 0; i < places[place].count; i++) {
    const struct guard *g = &places[place].guards[i];
    if (lua_getfield(L, -1, g->name) == LUA_TFUNCTION) {
      lua_pushlightuserdata(L, (void *)(uintptr_t)g);
      guard_function(L);
      lua_setfield(L, -2, g->name);
    } else {
      lua_pop(L, 1);
    }
  }
}

/* ---- modules ---- */

/* Guards luv and cjson. Both are loaded on demand from package.preload, so their loaders are wrapped and guard the module once it
 * exists. */

#define HANDLES "uv_" /* prefix of the names of luv's metatables in the registry */

/* Guards all functions in the table on top of the stack. Errors name them with this prefix. */
static void guard_all(lua_State *L, const char *prefix)
{
  lua_pushnil(L);
  while (lua_next(L, -2) != 0) {
    if (lua_type(L, -2) == LUA_TSTRING && lua_iscfunction(L, -1)) {
      lua_pushfstring(L, "%s%s " OUTSIDE, prefix, lua_tostring(L, -2));
      guard_function(L);
      lua_pushvalue(L, -2);
      lua_insert(L, -2);
      lua_rawset(L, -4);
    } else {
      lua_pop(L, 1);
    }
  }
}

/* Calls the loader in upvalue 1 with all arguments and leaves its result on top of the stack. */
static void load(lua_State *L)
{
  lua_pushvalue(L, lua_upvalueindex(1));
  lua_insert(L, 1);
  lua_call(L, lua_gettop(L) - 1, 1);
}

/* Guards the methods in the metatable of this name, which is on top of the stack. */
static void guard_methods(lua_State *L, const char *name)
{
  if (lua_getfield(L, -1, "__index") == LUA_TTABLE) {
    lua_pushfstring(L, "%s:", name);
    lua_insert(L, -2);
    guard_all(L, lua_tostring(L, -2));
    lua_remove(L, -2);
  }
  lua_pop(L, 1);
}

/* Lua: the loader of luv. Everything in it is outside of the state: clocks, files, the network and the methods of its objects. */
static int load_luv(lua_State *L)
{
  load(L);
  guard_all(L, "luv.");
  lua_pushnil(L);
  while (lua_next(L, LUA_REGISTRYINDEX) != 0) {
    const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
    if (strncmp(name, HANDLES, strlen(HANDLES)) == 0 && lua_istable(L, -1)) {
      guard_methods(L, name);
    }
    lua_pop(L, 1);
  }
  return 1;
}

/* Lua: the loader of cjson; also guards its new(). cjson writes keys in table order, which depends on the hash seed and thus differs
 * between replicas. */
static int load_cjson(lua_State *L)
{
  load(L);
  if (lua_getfield(L, -1, "encode") == LUA_TFUNCTION) {
    lua_pushliteral(L, "cjson.encode writes keys in an order that differs between replicas: use vortex.json.encode, which sorts them");
    guard_function(L);
    lua_setfield(L, -2, "encode");
    lua_getfield(L, -1, "new");
    lua_pushcclosure(L, load_cjson, 1);
    lua_setfield(L, -2, "new");
  } else {
    lua_pop(L, 1);
  }
  return 1;
}

static void guard_modules(lua_State *L)
{
  static const struct {
    const char *name;
    lua_CFunction loader;
  } modules[] = {{"luv", load_luv}, {"cjson", load_cjson}, {"cjson.safe", load_cjson}};
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
    if (lua_getfield(L, -1, modules[i].name) == LUA_TNIL) {
      lua_pop(L, 1);
      continue;
    }
    lua_pushcclosure(L, modules[i].loader, 1);
    lua_setfield(L, -2, modules[i].name);
  }
  lua_pop(L, 1);
}

/* ---- texts ---- */

/* tostring and string.format. They show the address of a value without a text of its own, and no two replicas have the same addresses.
 * In a state machine that raises. print and vortex.log may show addresses: their text goes to the log, not to the state. */

#define ADDRESS "shows an address, which differs between replicas: use vortex.json.encode for what is in it, or a key from the command"

/* Whether the value's text would be its address. Userdata always count as such: a __tostring written in C mostly shows the address. */
static bool shows_address(lua_State *L, int index)
{
  switch (lua_type(L, index)) {
  case LUA_TTABLE:
    if (luaL_getmetafield(L, index, "__tostring") != LUA_TNIL) {
      lua_pop(L, 1);
      return false;
    }
    return true;
  case LUA_TFUNCTION:
  case LUA_TTHREAD:
  case LUA_TUSERDATA:
    return true;
  case LUA_TLIGHTUSERDATA:
    return lua_touserdata(L, index) != NULL; /* vortex.null has the same text everywhere */
  default:
    return false;
  }
}

static int refuse_address(lua_State *L, const char *function, int index)
{
  return luaL_error(L, "%s: %s of a %s " ADDRESS, script_of(L)->fsm_callback, function, luaL_typename(L, index));
}

/* Lua: tostring(value) */
static int l_tostring(lua_State *L)
{
  luaL_checkany(L, 1);
  if (script_of(L)->fsm_callback != NULL && shows_address(L, 1)) {
    return refuse_address(L, "tostring", 1);
  }
  luaL_tolstring(L, 1, NULL);
  return 1;
}

/* Raises if the format at 1 would show the address of an argument. The original reports all other errors in it. */
static void check_format(lua_State *L)
{
  size_t len;
  const char *at = luaL_checklstring(L, 1, &len);
  const char *end = at + len;
  int top = lua_gettop(L);
  int arg = 1;
  while ((at = memchr(at, '%', (size_t)(end - at))) != NULL) {
    at += 1 + strspn(at + 1, "-+ #0123456789.");
    if (*at != '%') {
      arg++;
    }
    if (arg <= top && ((*at == 's' && shows_address(L, arg)) || (*at == 'p' && lua_topointer(L, arg) != NULL))) {
      refuse_address(L, "string.format", arg);
    }
    at += at < end;
  }
}

/* Lua: string.format(format, …). Upvalue: the original, which has no upvalues. */
static int l_format(lua_State *L)
{
  if (script_of(L)->fsm_callback != NULL) {
    check_format(L);
  }
  return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static void guard_texts(lua_State *L)
{
  lua_pushcfunction(L, l_tostring);
  lua_setglobal(L, "tostring");
  lua_getglobal(L, "string");
  lua_getfield(L, -1, "format");
  lua_pushcclosure(L, l_format, 1);
  lua_setfield(L, -2, "format");
  lua_pop(L, 1);
}

/* ---- tables ---- */

void guard_libraries(struct script *s)
{
  static const struct {
    const char *name;
    int place;
  } libraries[] = {{"os", IN_OS}, {"io", IN_IO}, {"math", IN_MATH}, {LUA_GNAME, IN_GLOBALS}, {"debug", IN_DEBUG}, {"package", IN_PACKAGE}};
  lua_State *L = s->L;
  for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
    lua_getglobal(L, libraries[i].name);
    guard_place(L, libraries[i].place);
    lua_pop(L, 1);
  }
  luaL_getmetatable(L, LUA_FILEHANDLE);
  lua_getfield(L, -1, "__index");
  guard_place(L, IN_FILES);
  lua_pop(L, 2);
  guard_texts(L);
  guard_modules(L);
}

void guard_core(lua_State *L)
{
  guard_place(L, IN_CORE);
}

void guard_message(lua_State *L)
{
  guard_place(L, IN_MESSAGES);
}

void guard_timer(lua_State *L)
{
  guard_place(L, IN_TIMERS);
}

void guard_raft(lua_State *L)
{
  guard_place(L, IN_GROUPS);
}
