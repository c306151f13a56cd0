/* The functions of the Lua module "vortex.host" for metrics and backups. Their upvalue is the struct cluster. */
#ifndef VORTEX_APP_SERVICE_MODULE_H
#define VORTEX_APP_SERVICE_MODULE_H

#include <lauxlib.h>

extern const luaL_Reg app_service_functions[];

#endif
