/* The life of a version: loaded, serving, retired. Tasks of a retired version get some time to finish, and not for ever: a loop around
 * vortex.sleep would otherwise run beside that of each later version. */
#include <stdlib.h>

#include "script/raft_api.h"

#define GRACE_NS (10 * NODE_S_NS) /* after its retirement, in which a version's tasks may begin to wait or send */

struct version *version_new(struct script *s, uint64_t number, enum version_stage stage)
{
  struct version *v = memory_must(malloc(sizeof *v));
  *v = (struct version){.next = s->versions.all, .number = number, .stage = stage, .default_handler = LUA_NOREF};
  s->versions.all = v;
  dict_init(&v->handlers);
  lua_newtable(s->L);
  v->inits_ref = luaL_ref(s->L, LUA_REGISTRYINDEX);
  lua_newtable(s->L);
  v->exits_ref = luaL_ref(s->L, LUA_REGISTRYINDEX);
  return v;
}

void versions_open(struct script *s)
{
  struct versions *all = &s->versions;
  all->held_last = &all->held;
  all->library = version_new(s, 0, VERSION_SERVING);
  all->serving = all->file = version_new(s, 0, VERSION_SERVING);
}

void versions_close(struct script *s)
{
  while (s->versions.all != NULL) {
    struct version *v = s->versions.all;
    s->versions.all = v->next;
    for (size_t i = dict_next(&v->handlers, 0); i < v->handlers.cap; i = dict_next(&v->handlers, i + 1)) {
      struct handler *h = v->handlers.slots[i].value;
      buf_free(&h->ok);
      free(h->name);
      free(h);
    }
    dict_free(&v->handlers);
    buf_free(&v->name);
    free(v);
  }
  buf_free(&s->versions.first_hash);
}

/* ---- held tasks ---- */

void version_hold(struct script *s, struct task *t)
{
  t->next = NULL;
  *s->versions.held_last = t;
  s->versions.held_last = &t->next;
  s->versions.held_count++;
}

void versions_release(struct script *s)
{
  struct task *next = s->versions.held;
  s->versions.held = NULL;
  s->versions.held_last = &s->versions.held;
  s->versions.held_count = 0;
  while (next != NULL) {
    struct task *t = next;
    next = t->next;
    if (t->version == NULL) {
      message_release(s, t);
    } else if (t->version->stage == VERSION_RETIRED) { /* it has never served */
      task_drop(s, t);
    } else {
      task_enqueue(s, t, t->nargs);
    }
  }
  timer_arm_pending(s);
}

bool version_is_over(const struct script *s, const struct version *v)
{
  return v->stage == VERSION_RETIRED && node_now(s->node) - v->retired_ns > GRACE_NS;
}

/* Calls the C function again that has yielded; its arguments are still on the stack. */
static int call_again(lua_State *L, int status, lua_KContext ctx)
{
  (void)status;
  (void)ctx;
  lua_Debug frame;
  lua_getstack(L, 0, &frame);
  lua_getinfo(L, "f", &frame);
  lua_CFunction function = lua_tocfunction(L, -1);
  lua_pop(L, 1);
  return function(L);
}

void version_gate(lua_State *L)
{
  struct script *s = script_of(L);
  const struct version *v = script_version(s);
  struct task *t = s->current;
  if (v->stage != VERSION_LOADED && !version_is_over(s, v)) {
    s->versions.has_sent = true;
    return;
  }
  if (t != NULL && t->co == L && lua_isyieldable(L)) {
    task_wait_then(L, t, WAIT_VERSION, call_again);
  }
  luaL_error(L, v->stage == VERSION_LOADED ? "this script does not serve yet (use vortex.on_init)" : "this script has been replaced");
}

/* ---- stages ---- */

/* Lets the node pass on its requests. */
static void start_node(struct script *s)
{
  if (!s->started) {
    s->started = true;
    timer_arm_pending(s);
    if (s->init_yielded) { /* the init callback has returned before, so the node has to be told */
      node_ready(s->node);
    }
  }
}

/* Only the first script ends the node by failing, and only while it is the cluster's. A later one would end all members at each start, and
 * nobody could take the next script. */
void version_init_ended(struct script *s, struct version *v, bool failed)
{
  v->init_ended = true;
  if (v != s->versions.serving) {
    return;
  }
  if (failed && v == s->versions.file && !switch_has_happened(s)) {
    s->init_failed = true;
    if (s->init_yielded) {
      node_fail(s->node);
    }
    return;
  }
  v->stage = failed ? VERSION_FAILED : VERSION_SERVING;
  start_node(s);
  versions_release(s);
}

static void retire(struct script *s, struct version *v)
{
  if (v->stage != VERSION_RETIRED) {
    v->stage = VERSION_RETIRED;
    v->retired_ns = node_now(s->node);
  }
}

void version_serve(struct script *s, struct version *v)
{
  struct task *caller = s->current;
  s->current = NULL; /* on_exit runs as at the end of the node: outside of a task, and as the old version */
  script_run_exits(s);
  s->current = caller;
  retire(s, s->versions.serving);
  s->versions.serving = v;
  v->stage = v->init_ended ? VERSION_SERVING : VERSION_STARTING;
  for (struct raft_api_group *g = s->groups; g != NULL; g = g->next) {
    if (g->version == v && g->opener != NULL && node_group_leader(g->group).len > 0) { /* its on_change has missed the election */
      raft_api_changed(s, g->opener);
    }
  }
  start_node(s);
  versions_release(s);
}

static void drop_function(lua_State *L, int *ref)
{
  luaL_unref(L, LUA_REGISTRYINDEX, *ref);
  *ref = LUA_NOREF;
}

/* The list itself stays: a task of the version may still add to it. */
static void empty_list(lua_State *L, int ref)
{
  lua_newtable(L);
  lua_rawseti(L, LUA_REGISTRYINDEX, ref);
}

void version_unload(struct script *s, struct version *v)
{
  lua_State *L = s->L;
  assert(v != s->versions.serving);
  retire(s, v);
  for (size_t i = dict_next(&v->handlers, 0); i < v->handlers.cap; i = dict_next(&v->handlers, i + 1)) {
    drop_function(L, &((struct handler *)v->handlers.slots[i].value)->ref);
  }
  drop_function(L, &v->default_handler);
  empty_list(L, v->inits_ref);
  empty_list(L, v->exits_ref);
  for (struct raft_api_group *g = s->groups; g != NULL; g = g->next) {
    if (g->version == v) {
      drop_function(L, &g->init_ref);
      drop_function(L, &g->apply_ref);
      drop_function(L, &g->snapshot_ref);
      drop_function(L, &g->restore_ref);
      empty_list(L, g->watchers_ref);
    }
  }
  versions_release(s);
}
