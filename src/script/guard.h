/* Functions that a replicated state machine (apply, init, snapshot, restore) must not call: their results differ between replicas, or
 * they have effects outside of the state. Guarded functions raise while struct script's `fsm_callback` is set. Private to script. */
#ifndef VORTEX_SCRIPT_GUARD_H
#define VORTEX_SCRIPT_GUARD_H

#include <lua.h>

struct script;

/* Guards the standard libraries as they are at this moment. luv and cjson, if they are in package.preload, are guarded when they are
 * loaded. */
void guard_libraries(struct script *s);

/* Each guards the functions in the table on top of the stack: of vortex.core, of a msg, of a timer, of a Raft group. Other functions in
 * it stay as they are. */
void guard_core(lua_State *L);
void guard_message(lua_State *L);
void guard_timer(lua_State *L);
void guard_raft(lua_State *L);

#endif
