/* Starts and ends scripts for the simulator. A killed node loses its state without running any Lua code, as a killed process would: its
 * arena is reset as a whole. */
#include "lab/run/lua_nodes.h"

#include <lauxlib.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mix.h"
#include "lab/run/arena.h"
#include "lab/run/sandbox.h"

#define THRIFTY_NODES   256          /* from this cluster size on, arenas return memory after each collection, at the cost of time */
#define CROWDED_NODES   768          /* from this size on, they collect when a heap has grown by an eighth, not when it has doubled */
#define SEGMENT_BYTES   (256u << 10) /* small, so that a run fills several log segments and tests the change between them */
#define SNAPSHOT_BYTES  (8u << 10)   /* about a hundred commands */
#define TAIL_ENTRIES    16           /* few, so that a node that was away needs the leader's snapshot */
#define CAUSE_HASH_SEED UINT64_C(0x68617368)

struct lua_node {
  struct lua_nodes *all;
  struct sim_node *sim_node;
  struct arena *arena; /* NULL = not running */
  struct script *script;
  struct node *node;
  bool ran_away;
};

struct lua_nodes {
  struct sim *sim;
  const struct lab_config *config;
  struct script_cache *cache;
  struct safety_monitor *monitor;
  struct assertions *assertions;
  struct sim_factory factory;
  lua_nodes_mistake_fn on_mistake;
  void *on_mistake_arg;
  struct buf load_error;
  bool upgrade_due;
  bool upgraded;
  unsigned count;
  struct lua_node *list;
  struct sim_node **nodes; /* the sim_node of each member of `list`, as an array for the nemesis */
};

static void drop(struct lua_node *m)
{
  script_abandon(m->script);
  node_free(m->node);
  arena_reset(m->arena);
  m->script = NULL;
  m->node = NULL;
  m->arena = NULL;
}

static void trim(void *arena)
{
  arena_trim(arena);
}

static void report_mistake(void *arg, const struct script_mistake *mistake)
{
  const struct lua_node *m = arg;
  m->all->on_mistake(m->all->on_mistake_arg, sim_node_index(m->sim_node), mistake);
}

/* Lua: due(whether the new script serves here) -> its path, from the moment of the change on. Upvalue: the nodes. */
static int upgrade_due(lua_State *L)
{
  struct lua_nodes *all = lua_touserdata(L, lua_upvalueindex(1));
  all->upgraded |= lua_toboolean(L, 1);
  lua_pushlstring(L, all->config->script, strlen(all->config->script));
  return all->upgrade_due ? 1 : 0;
}

/* Arguments of open_state. */
struct opening {
  struct lua_nodes *all;
  struct sim_node *sn;
};

static void open_state(lua_State *L, void *arg)
{
  const struct opening *o = arg;
  sandbox_open(L, o->sn);
  assertions_open(o->all->assertions, L, sim_node_index(o->sn));
  if (o->all->config->old_script != NULL) {
    luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_LOADED_TABLE);
    lua_pushlightuserdata(L, o->all);
    lua_pushcclosure(L, upgrade_due, 1);
    lua_setfield(L, -2, "vortex.upgrade.due");
    lua_pop(L, 1);
  }
}

static void *start(void *self, struct sim_node *sn, unsigned index, unsigned incarnation, const struct node_env *env)
{
  struct lua_nodes *all = self;
  struct lua_node *m = &all->list[index];
  const struct lab_config *c = all->config;
  m->arena = arena_open(index + 1); /* arena 0 belongs to the workload */
  script_set_fake_time((uint32_t)sim_random_of(all->sim, CAUSE_HASH_SEED, index, incarnation));
  m->script = script_new(&(struct script_config){
      .path = c->old_script != NULL ? c->old_script : c->script,
      .preload = c->old_script != NULL ? "vortex.upgrade.simulated" : NULL,
      .argv = c->argv,
      .argc = c->argc,
      .rpc_timeout_ns = c->rpc_timeout_ns,
      .check_reads = true,
      .library = c->library,
      .alloc = arena_realloc,
      .alloc_arg = m->arena,
      .trim = c->nodes >= THRIFTY_NODES ? trim : NULL,
      .trim_percent = c->nodes >= CROWDED_NODES ? 12 : 100,
      .generational = c->nodes < THRIFTY_NODES,
      .newstate = arena_newstate,
      .cache = all->cache,
      .no_environment = true,
      .turn_instructions = c->exact ? LAB_TURN_INSTRUCTIONS : 0,
      .mistake = all->on_mistake != NULL ? report_mistake : NULL,
      .mistake_arg = m,
      .open = open_state,
      .open_arg = &(struct opening){all, sn},
  });
  assert(m->script != NULL);
  script_set_fake_time(0); /* table.sort uses time() as well, and must not depend on which node started last */
  struct node_config node_config = node_config_default();
  node_config.late_reply_ns = c->late_reply_ns;
  node_config.segment_bytes = SEGMENT_BYTES;
  node_config.block_bytes = SIM_SECTOR_BYTES;
  struct sim_traits traits = sim_traits_draw(all->sim);
  node_config.snapshot_bytes = traits.snapshots ? SNAPSHOT_BYTES : 0;
  node_config.tail_entries = traits.snapshots ? TAIL_ENTRIES : 0;
  node_config.marker_idle_ns = traits.marker ? NODE_MARKER_IDLE_NS : 0;
  node_config.observer = safety_monitor_hooks(all->monitor);
  struct node_behavior behavior = script_behavior(m->script);
  m->node = node_new(&node_config, env, &behavior);
  script_attach(m->script, m->node);
  struct buf message = {0};
  if (script_load(m->script, &message) != 0) {
    buf_clear(&all->load_error);
    buf_append_slice(&all->load_error, buf_slice(&message));
    buf_free(&message);
    drop(m);
    return NULL;
  }
  buf_free(&message);
  return m->node;
}

static void end(void *self, unsigned index)
{
  struct lua_nodes *all = self;
  struct lua_node *m = &all->list[index];
  m->ran_away |= script_ran_away(m->script);
  drop(m);
}

struct lua_nodes *lua_nodes_new(struct sim *sim, const struct lab_config *config, struct script_cache *cache,
                                struct safety_monitor *monitor, struct assertions *assertions)
{
  struct lua_nodes *m = calloc(1, sizeof *m);
  if (m == NULL) {
    abort();
  }
  m->sim = sim;
  m->config = config;
  m->cache = cache;
  m->monitor = monitor;
  m->assertions = assertions;
  m->factory = (struct sim_factory){.self = m, .start = start, .end = end};
  m->count = config->nodes;
  m->list = calloc(m->count, sizeof *m->list);
  m->nodes = calloc(m->count, sizeof *m->nodes);
  if (m->list == NULL || m->nodes == NULL) {
    abort();
  }
  for (unsigned i = 0; i < m->count; i++) {
    char name[16];
    snprintf(name, sizeof name, "n%u", config->first_name + i);
    m->nodes[i] = sim_node_new(sim, i, name, &m->factory);
    sim_node_set_traits(m->nodes[i], sim_traits_draw(sim));
    m->list[i].all = m;
    m->list[i].sim_node = m->nodes[i];
    safety_monitor_name(monitor, i, name);
  }
  return m;
}

void lua_nodes_free(struct lua_nodes *m)
{
  for (unsigned i = 0; i < m->count; i++) {
    sim_node_free(m->nodes[i]);
  }
  buf_free(&m->load_error);
  free(m->list);
  free(m->nodes);
  free(m);
}

struct sim_node *lua_nodes_node(struct lua_nodes *m, unsigned index)
{
  return m->nodes[index];
}

struct sim_node *const *lua_nodes_nodes(struct lua_nodes *m)
{
  return m->nodes;
}

struct slice lua_nodes_load_error(const struct lua_nodes *m)
{
  return buf_slice(&m->load_error);
}

bool lua_nodes_ran_away(const struct lua_nodes *m, unsigned index)
{
  const struct lua_node *member = &m->list[index];
  return member->ran_away || (member->script != NULL && script_ran_away(member->script));
}

const struct script *lua_nodes_script(const struct lua_nodes *m, unsigned index)
{
  return m->list[index].script;
}

void lua_nodes_upgrade(struct lua_nodes *m)
{
  m->upgrade_due = true;
}

bool lua_nodes_are_upgraded(const struct lua_nodes *m)
{
  return m->upgraded;
}

void lua_nodes_on_mistake(struct lua_nodes *m, lua_nodes_mistake_fn fn, void *arg)
{
  m->on_mistake = fn;
  m->on_mistake_arg = arg;
}
