/* The Lua module `vortex.host`: functions of the program for lua/vortex/cluster.lua. Exists only in members of a real cluster. */
#ifndef VORTEX_APP_CLUSTER_MODULE_H
#define VORTEX_APP_CLUSTER_MODULE_H

#include <lua.h>

#include "cluster/cluster.h"

/* Adds the module to package.preload. The member's host must outlive the Lua state. */
void app_cluster_preload(lua_State *L, struct host *host);

#endif
