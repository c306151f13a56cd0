/* Compares each application of a command with the first one of its entry. A call hook collects the suspects: it sees which of the script's
 * functions really run, and reads their variables before they do. It creates no Lua object, so that the run stays the same. */
#include "lab/run/difference.h"

#include <lauxlib.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/escape.h"
#include "base/memory.h"
#include "base/mix.h"
#include "base/utf8.h"
#include "script/script.h"

enum {
  VARIABLES_MAX = 48,
  FUNCTIONS_MAX = 32,
  TABLE_DEPTH = 3, /* levels of a variable's tables that are compared */
  SHOWN_BYTES = 160,
};

struct variable {
  char name[160]; /* with the function that uses it */
  uint64_t hash;
};

/* A command on one replica. */
struct application {
  char node[24]; /* "" = not seen */
  uint64_t before;
  uint64_t after;
  uint64_t result;
  char iteration[96]; /* its first call of pairs or next; "" = none */
  struct variable variables[VARIABLES_MAX];
  size_t variable_count;
};

struct difference {
  struct buf group;
  uint64_t first;
  uint64_t last;
  struct application *firsts; /* by index - first */
  struct application current;
  const void *functions[FUNCTIONS_MAX]; /* that `current` has called */
  size_t function_count;
  struct buf code; /* of the function that is being called */
  lua_Hook hook;   /* the thread's own */
  int hook_mask;
  int hook_count;
  struct buf text;
};

static struct difference *hooked; /* a Lua hook has no argument */

struct difference *difference_new(struct slice group, uint64_t first, uint64_t last)
{
  struct difference *d = memory_zeroed(1, sizeof *d);
  buf_append_slice(&d->group, group);
  d->first = first;
  d->last = last;
  d->firsts = memory_zeroed((size_t)(last + 1 - first), sizeof *d->firsts);
  return d;
}

void difference_free(struct difference *d)
{
  if (d != NULL) {
    buf_free(&d->group);
    buf_free(&d->code);
    buf_free(&d->text);
    free(d->firsts);
    free(d);
  }
}

/* ---- suspects ---- */

/* Independent of addresses and of the order of keys. */
static uint64_t hash_value(lua_State *L, int index, int depth)
{
  uint64_t hash = (uint64_t)lua_type(L, index) * 2 + (uint64_t)lua_toboolean(L, index);
  index = lua_absindex(L, index);
  if (lua_type(L, index) == LUA_TNUMBER) {
    lua_Number real = lua_tonumber(L, index);
    return mix_bytes((uint64_t)lua_tointeger(L, index), slice_of((const char *)&real, sizeof real));
  }
  if (lua_type(L, index) == LUA_TSTRING) {
    return mix_bytes(hash, slice_of(lua_tostring(L, index), (size_t)lua_rawlen(L, index)));
  }
  if (lua_istable(L, index) && depth > 0) {
    for (lua_pushnil(L); lua_next(L, index) != 0; lua_pop(L, 1)) {
      hash += mix_pair(hash_value(L, -2, 0), hash_value(L, -1, depth - 1));
    }
  }
  return hash;
}

/* Whether the value on top is the table of globals or of a module. */
static bool is_module(lua_State *L)
{
  bool found = false;
  lua_getfield(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
  for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
    found |= lua_istable(L, -1) && lua_rawequal(L, -1, -4);
  }
  lua_pop(L, 1);
  return found;
}

/* Records the value on top. */
static void add_variable(struct application *a, lua_State *L, const lua_Debug *ar, const char *upvalue, const char *field)
{
  if (a->variable_count == VARIABLES_MAX || lua_isfunction(L, -1) || is_module(L)) {
    return;
  }
  struct variable *v = &a->variables[a->variable_count++];
  bool global = field != NULL && strcmp(upvalue, "_ENV") == 0;
  snprintf(v->name, sizeof v->name, "the %s `%.20s%s%.30s` in the function at %s:%d", global ? "global" : "variable", global ? "" : upvalue,
           field != NULL && !global ? "." : "", field != NULL ? field : "", ar->short_src, ar->linedefined);
  v->hash = hash_value(L, -1, TABLE_DEPTH);
}

static int keep_code(lua_State *L, const void *bytes, size_t len, void *code)
{
  (void)L;
  buf_append(code, bytes, len);
  return 0;
}

/* Whether the function has this constant. Lua 5.4 dumps a short string behind one byte: its length plus one, with the top bit set. */
static bool mentions(const struct buf *code, const char *name)
{
  char constant[48];
  size_t len = strlen(name);
  snprintf(constant, sizeof constant, "%c%s", (char)(0x80 | (len + 1)), name);
  return len + 1 < sizeof constant && memmem(code->data, code->len, constant, len + 1) != NULL;
}

/* Records the upvalues of the function on top; of globals and modules, the fields that it names. */
static void add_variables(struct difference *d, lua_State *L, const lua_Debug *ar)
{
  const char *name;
  buf_clear(&d->code);
  lua_dump(L, keep_code, &d->code, true);
  for (int i = 1; (name = lua_getupvalue(L, -1, i)) != NULL; i++, lua_pop(L, 1)) {
    if (!lua_istable(L, -1) || (strcmp(name, "_ENV") != 0 && !is_module(L))) {
      add_variable(&d->current, L, ar, name, NULL);
      continue;
    }
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
      if (lua_type(L, -2) == LUA_TSTRING && mentions(&d->code, lua_tostring(L, -2))) {
        add_variable(&d->current, L, ar, name, lua_tostring(L, -2));
      }
    }
  }
}

static bool is_of_script(const lua_Debug *ar)
{
  return ar->what[0] != 'C' && strncmp(ar->short_src, "vortex/", strlen("vortex/")) != 0;
}

static bool is_global(lua_State *L, const char *name)
{
  lua_getglobal(L, name);
  bool same = lua_rawequal(L, -1, -2);
  lua_pop(L, 1);
  return same;
}

/* Whether the function is called for the first time, and there is room to remember it. */
static bool is_new(struct difference *d, const void *function)
{
  size_t i = 0;
  while (i < d->function_count && d->functions[i] != function) {
    i++;
  }
  if (i < d->function_count || i == FUNCTIONS_MAX) {
    return false;
  }
  d->functions[d->function_count++] = function;
  return true;
}

static void on_call(lua_State *L, lua_Debug *ar)
{
  struct difference *d = hooked;
  lua_Debug caller;
  if (d == NULL) { /* a coroutine has inherited the hook */
    return;
  }
  if (ar->event != LUA_HOOKCALL && ar->event != LUA_HOOKTAILCALL) {
    d->hook(L, ar);
    return;
  }
  lua_getinfo(L, "Sf", ar);
  if (is_of_script(ar) && is_new(d, lua_topointer(L, -1))) {
    add_variables(d, L, ar);
  } else if (d->current.iteration[0] == '\0' && is_global(L, "next") && lua_getstack(L, 1, &caller) && lua_getinfo(L, "Sl", &caller) &&
             is_of_script(&caller)) { /* a loop over pairs calls next, unless the value has an order of its own */
    snprintf(d->current.iteration, sizeof d->current.iteration, "%s:%d", caller.short_src, caller.currentline);
  }
  lua_pop(L, 1);
}

/* ---- comparing ---- */

/* A variable of `a` that `b` has with another value, or (`missing`) not at all. NULL = none. */
static const char *other_variable(const struct application *a, const struct application *b, bool missing)
{
  for (size_t i = 0; i < a->variable_count; i++) {
    size_t k = 0;
    while (k < b->variable_count && strcmp(a->variables[i].name, b->variables[k].name) != 0) {
      k++;
    }
    if (k == b->variable_count ? missing : a->variables[i].hash != b->variables[k].hash) {
      return a->variables[i].name;
    }
  }
  return NULL;
}

static void write_reason(const struct application *a, const struct application *b, struct buf *out)
{
  const char *iteration = a->iteration[0] != '\0' ? a->iteration : b->iteration;
  const char *variable = other_variable(a, b, iteration[0] == '\0');
  variable = variable != NULL ? variable : other_variable(b, a, iteration[0] == '\0');
  if (a->before != b->before) {
    buf_append_str(out, "snapshot depends on the order of pairs, restore does not undo it, or the state is written outside of apply");
    return;
  }
  if (variable != NULL) {
    buf_printf(out, "%s differs between them: keep it in the state or in the command%s", variable, iteration[0] != '\0' ? "; or " : "");
  }
  if (iteration[0] != '\0') {
    buf_printf(out, "the order of pairs or next at %s: use vortex.sorted_pairs", iteration);
  } else if (variable == NULL) {
    buf_append_str(out, "an address (tostring of a table), # of a table with holes, or a part of the state that snapshot leaves out");
  }
}

static void compare(struct difference *d, const struct observer_command *c)
{
  struct application *a = &d->firsts[c->index - d->first];
  const struct application *b = &d->current;
  if (a->node[0] == '\0') {
    *a = *b;
  }
  if (a->before == b->before && a->after == b->after && a->result == b->result) {
    return;
  }
  struct slice shown = utf8_cut(c->command, SHOWN_BYTES);
  struct buf reason = {0};
  buf_printf(&d->text, "  %s and %s%s %s entry %llu, the command ", a->node, b->node,
             strcmp(a->node, b->node) == 0 ? " after a restart" : "",
             a->before != b->before ? "have different states before"
             : a->after != b->after ? "get different states from"
                                    : "get different results from",
             (unsigned long long)c->index);
  escape_text(&d->text, shown, ESCAPE_IN_LINE);
  buf_append_str(&d->text, shown.len < c->command.len ? "...\n  likely reason: " : "\n  likely reason: ");
  write_reason(a, b, &reason);
  escape_text(&d->text, buf_slice(&reason), ESCAPE_IN_LINE);
  buf_append_char(&d->text, '\n');
  buf_free(&reason);
}

void difference_watch(struct difference *d, struct slice group, const char *node, const struct observer_command *c)
{
  if (c->index < d->first || c->index > d->last || d->text.len > 0 || !slice_equal(group, buf_slice(&d->group))) {
    return;
  }
  lua_State *L = script_fsm_thread(c->service);
  if (c->result == NULL) {
    d->current = (struct application){.before = observer_state_hash(c->group)};
    snprintf(d->current.node, sizeof d->current.node, "%s", node);
    d->function_count = 0;
    d->hook = lua_gethook(L);
    d->hook_mask = lua_gethookmask(L);
    d->hook_count = lua_gethookcount(L);
    hooked = d;
    lua_sethook(L, on_call, d->hook_mask | LUA_MASKCALL, d->hook_count);
    return;
  }
  hooked = NULL;
  lua_sethook(L, d->hook, d->hook_mask, d->hook_count);
  d->current.result = c->result->code != 0 ? (uint64_t)c->result->code : mix_bytes(0, buf_slice(c->result->value));
  d->current.after = observer_state_hash(c->group);
  compare(d, c);
}

void difference_explain(const struct difference *d, const char *anchor, struct buf *text)
{
  const char *line = text->len > 0 ? memmem(text->data, text->len, anchor, strlen(anchor)) : NULL;
  const char *end = line != NULL ? memchr(line, '\n', (size_t)(text->data + text->len - line)) : NULL;
  if (end != NULL && d->text.len > 0) {
    size_t at = (size_t)(end + 1 - text->data);
    size_t rest = text->len - at;
    buf_append_slice(text, buf_slice(&d->text));
    memmove(text->data + at + d->text.len, text->data + at, rest);
    memcpy(text->data + at, d->text.data, d->text.len);
  }
}
