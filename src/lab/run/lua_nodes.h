/* The nodes of a simulated cluster with their scripts: one Lua state per node, in its own arena, created when the node starts and discarded
 * when it is killed. */
#ifndef VORTEX_LAB_RUN_LUA_NODES_H
#define VORTEX_LAB_RUN_LUA_NODES_H

#include "base/buf.h"
#include "lab/run/assertions.h"
#include "lab/run/safety_monitor.h"
#include "lab/scenario/config.h"
#include "script/script.h"
#include "sim/node.h"

struct lua_nodes;

/* Creates config->nodes nodes, not started yet, observed by `monitor`. `cache` may be NULL. Borrows all arguments. Returns owned. */
struct lua_nodes *lua_nodes_new(struct sim *sim, const struct lab_config *config, struct script_cache *cache,
                                struct safety_monitor *monitor, struct assertions *assertions);
void lua_nodes_free(struct lua_nodes *m);

struct sim_node *lua_nodes_node(struct lua_nodes *m, unsigned index);
struct sim_node *const *lua_nodes_nodes(struct lua_nodes *m);

/* The last error of loading a script; empty = none. */
struct slice lua_nodes_load_error(const struct lua_nodes *m);

/* Whether the script of this node exceeded LAB_TURN_INSTRUCTIONS in one turn, in any of its starts. Needs config.exact. */
bool lua_nodes_ran_away(const struct lua_nodes *m, unsigned index);

/* The script of a node; NULL = it is not running. */
const struct script *lua_nodes_script(const struct lua_nodes *m, unsigned index);

/* Has the nodes change from config->old_script to config->script, as soon as they can. */
void lua_nodes_upgrade(struct lua_nodes *m);

/* Whether the new script has served on any node. */
bool lua_nodes_are_upgraded(const struct lua_nodes *m);

/* Reports script_config.mistake of all nodes that start afterwards. */
typedef void (*lua_nodes_mistake_fn)(void *arg, unsigned node, const struct script_mistake *mistake);
void lua_nodes_on_mistake(struct lua_nodes *m, lua_nodes_mistake_fn fn, void *arg);

#endif
