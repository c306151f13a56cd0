/* Finds the script's line for a mistake, adds the likely cause to uncaught errors, and reports mistakes to script_config.mistake.
 *
 * Nothing here runs until something has gone wrong. Misspelt fields stay nil, and pcall gets Lua's own messages: a script cannot tell
 * that its errors are explained. The causes themselves are in lua/vortex/hints.lua. */
#include <stdio.h>

#include "script/internal.h"

#define LEVELS_MAX 50 /* stack frames searched for a line of the script */

/* ---- positions ---- */

/* Whether a function belongs to the script or its modules, not to C or to vortex's library. */
static bool is_the_scripts(const struct script *s, const lua_Debug *function)
{
  const char *file = function->source + 1;
  if (*function->what == 'C' || *function->source != '@' || strcmp(file, s->config.path) == 0) {
    return *function->what != 'C';
  }
  size_t len = s->config.library != NULL ? strlen(s->config.library) : 0;
  if (len > 0 && strncmp(file, s->config.library, len) == 0 && file[len] == '/') {
    file += len + 1;
  }
  return strncmp(file, "vortex/", 7) != 0;
}

int mistakes_locate(lua_State *L, struct position *out)
{
  lua_Debug frame;
  for (int level = 0; level < LEVELS_MAX && lua_getstack(L, level, &frame) && lua_getinfo(L, "Sl", &frame); level++) {
    if (is_the_scripts(script_of(L), &frame)) {
      snprintf(out->text, sizeof out->text, "%s:%d", frame.short_src, frame.currentline);
      return level;
    }
  }
  return -1;
}

void mistakes_locate_function(lua_State *L, int index, struct position *out)
{
  lua_Debug function;
  lua_pushvalue(L, index);
  if (lua_getinfo(L, ">S", &function) && is_the_scripts(script_of(L), &function)) {
    snprintf(out->text, sizeof out->text, "%s:%d", function.short_src, function.linedefined);
  } else {
    mistakes_locate(L, out);
  }
}

const char *script_handler_position(const struct script *s, struct slice type)
{
  const struct handler *h = dict_get(&s->versions.serving->handlers, type);
  return h != NULL && h->position.text[0] != '\0' ? h->position.text : NULL;
}

/* ---- reports ---- */

void mistakes_report(struct script *s, enum script_mistake_kind kind, const struct position *where, const char *format, ...)
{
  if (s->config.mistake == NULL) {
    return;
  }
  struct buf text = {0};
  va_list args;
  va_start(args, format);
  buf_vprintf(&text, format, args);
  va_end(args);
  buf_append_char(&text, '\0');
  s->config.mistake(s->config.mistake_arg, &(struct script_mistake){kind, where->text, text.data});
  buf_free(&text);
}

void mistakes_report_error(struct script *s, enum script_mistake_kind kind, const struct position *where, const char *what,
                           const char *message)
{
  size_t len = strlen(where->text);
  bool has_position = strncmp(message, where->text, len) == 0 && strncmp(message + len, ": ", 2) == 0;
  mistakes_report(s, kind, where, "error in %s: %s", what, has_position ? message + len + 2 : message);
}

/* ---- likely causes ---- */

void mistakes_note_missing(lua_State *L, const char *owner, const char *key, struct missing_field *out)
{
  struct missing_field field = {.call = script_of(L)->calls};
  if (mistakes_locate(L, &field.position) == 1) { /* level 0 is the __index function */
    snprintf(field.name, sizeof field.name, "%s.%s", owner, key);
    *out = field;
  }
}

/* Sets a field of the table on top of the stack, unless the text is empty. */
static void set_text(lua_State *L, const char *field, const char *text)
{
  if (text[0] != '\0') {
    lua_pushlstring(L, text, strlen(text)); /* lua_pushstring caches by address, so its allocations would differ between runs */
    lua_setfield(L, -2, field);
  }
}

/* Lua: (error, its text, thread, struct position *) -> text */
static int explain(lua_State *L)
{
  const struct script *s = script_of(L);
  struct position *where = lua_touserdata(L, 4);
  lua_State *co = lua_tothread(L, 3);
  int level = mistakes_locate(co, where);
  lua_getglobal(L, "require");
  lua_pushliteral(L, "vortex.hints");
  lua_call(L, 1, 1);
  lua_insert(L, 1);
  lua_settop(L, 4);
  lua_newtable(L);
  /* On the same thread, this function and the message handler are above the one that has raised. */
  lua_pushinteger(L, level < 0 ? -1 : co == L ? level - 2 : level);
  lua_setfield(L, -2, "depth");
  set_text(L, "where", where->text);
  set_text(L, "missing", s->missing.call == s->calls ? s->missing.name : "");
  set_text(L, "missing_at", s->missing.position.text);
  set_text(L, "early", s->early.name);
  set_text(L, "early_at", s->early.position.text);
  lua_call(L, 4, 1);
  return 1;
}

const char *mistakes_explain(lua_State *L, lua_State *co, struct position *where)
{
  script_tostring(L, -1, NULL);
  if (!script_of(L)->call_over && lua_checkstack(co, 1)) {
    lua_pushcfunction(L, explain);
    lua_pushvalue(L, -3);
    lua_pushvalue(L, -3);
    lua_pushthread(co);
    lua_xmove(co, L, 1);
    lua_pushlightuserdata(L, where);
    /* This fails without memory, or if the script has removed parts of the standard library. The plain text is left then. */
    bool explained = lua_pcall(L, 4, 1, 0) == LUA_OK && lua_type(L, -1) == LUA_TSTRING;
    lua_remove(L, explained ? -2 : -1);
  }
  return lua_tostring(L, -1);
}

/* ---- accidental globals ---- */

/* Lua: __newindex(_G, name, value). Main chunks and on_init declare a global by assigning to it, even nil. */
static int create_global(lua_State *L)
{
  struct script *s = script_of(L);
  struct slice name = {0};
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 3);
  if (lua_type(L, 2) == LUA_TSTRING) {
    name.ptr = lua_tolstring(L, 2, &name.len);
  }
  bool is_new = name.len > 0 && dict_put(&s->globals, name, s) == NULL;
  struct position where;
  lua_Debug frame;
  if (is_new && script_version(s)->init_ended && mistakes_locate(L, &where) == 1 && lua_getstack(L, 1, &frame) &&
      lua_getinfo(L, "S", &frame) && strcmp(frame.what, "main") != 0) {
    mistakes_report(s, SCRIPT_GLOBAL, &where,
                    "\"%s\" is a new global variable, which all requests share: write local, or assign it in the main chunk first",
                    name.ptr);
  }
  lua_rawset(L, 1);
  return 0;
}

void mistakes_watch_globals(lua_State *L)
{
  lua_pushglobaltable(L);
  lua_createtable(L, 0, 1);
  lua_pushcfunction(L, create_global);
  lua_setfield(L, -2, "__newindex");
  lua_setmetatable(L, -2);
  lua_pop(L, 1);
}
