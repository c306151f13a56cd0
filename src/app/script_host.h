/* The functions of the module vortex.host for changes of the script (lua/vortex/upgrade). */
#ifndef VORTEX_APP_SCRIPT_HOST_H
#define VORTEX_APP_SCRIPT_HOST_H

#include <lua.h>

#define SCRIPT_HOST_FILE "scripts" /* in the data folder (lua/vortex/upgrade/folder.lua) */

struct host;

/* Adds them to the table on top of the stack. Borrows the host of a member for the life of the Lua state. */
void script_host_open(lua_State *L, struct host *host);

#endif
