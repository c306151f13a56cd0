/* Raft groups of a script, shared by raft_api.c, fsm.c and read_check.c. Private to script. */
#ifndef VORTEX_SCRIPT_RAFT_API_H
#define VORTEX_SCRIPT_RAFT_API_H

#include "script/internal.h"

/* One call of vortex.raft. Each version of the script declares its groups anew, and the first one opens them at the node. */
struct raft_api_group {
  struct waiter waiter; /* first, so that a pointer to it is a pointer to the group */
  struct script *script;
  struct raft_api_group *next;
  struct node_group *group;      /* NULL = the script has no node, or its version is only loaded */
  struct raft_api_group *opener; /* the declaration that has opened `group`, and is its tag */
  struct version *version;
  char *name;
  int init_ref; /* references into the registry; LUA_NOREF = none, here and below */
  int apply_ref;
  int snapshot_ref;
  int restore_ref;
  int state_ref;
  int watchers_ref; /* a table with the on_change functions */
  bool has_state;
  bool change_due;      /* the on_change functions will be called soon */
  bool snapshot_failed; /* the failure was logged */

  /* of an opener */
  struct raft_api_group *machine; /* the declaration that has the state and applies entries; NULL = none yet */
  bool is_prepared;               /* for a switch: the state must not change */
  struct buf head;                /* first line of its snapshots; empty = it runs the first script */
};

struct raft_api_group *raft_api_check(lua_State *L, int index);
struct raft_api_group *raft_api_find(const struct script *s, const char *name); /* the opener; NULL = none */
int raft_api_open(lua_State *L);           /* Lua: open_group(options, group, is_new): for the groups of a version that is only loaded */
int raft_api_propose_switch(lua_State *L); /* Lua: switch(group, command, {timeout =}): proposes with SCRIPT_SWITCH */

/* Lua: assign(name, machine | nil, is_prepared, head, state | nil): sets these fields of an opener, and the machine's state. */
int switch_assign(lua_State *L);

/* Whether any group runs a later script than the first. */
bool switch_has_happened(const struct script *s);

/* Creates the thread for state machine functions if it does not exist yet. */
void fsm_open(struct script *s);

/* Pushes the group's state for a task on L that reads it. Creates the initial state if necessary; raises the errors of init. */
void fsm_push_state(lua_State *L, struct raft_api_group *g);

/* ---- read_check.c, if script_config.check_reads ---- */

/* Call it before a function (at `function`) reads the state, which is on top of the stack. */
void read_check_begin(struct script *s, lua_State *L, struct raft_api_group *g, int function);

/* Call it after the function has returned; after an error it is called at the end of the current call from the node. If the state has
 * changed, this is logged, the node fails, and false is returned. Does nothing if no read has begun. */
bool read_check_end(struct script *s, lua_State *L);

/* ---- fsm.c ---- */

/* Runs `work` as script_turn does, for a call whose failure the node learns from its result. */
void fsm_ask(struct script *s, void (*work)(struct script *, const void *), const void *arg);

/* Lua: migrate(fn, group | nil) -> what fn(the group's state) returns; or nil, its error. fn runs as a state machine's function. Raises if
 * other replicas may get another result. */
int fsm_migrate(lua_State *L);

/* Pushes the value of a JSON text from the node. */
void fsm_decode(struct script *s, lua_State *L, struct slice text);

#endif
