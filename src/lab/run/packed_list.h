/* Lists of integers as short strings, for the history of a long run (lua/vortex/lab/packed_reads.lua). */
#ifndef VORTEX_LAB_RUN_PACKED_LIST_H
#define VORTEX_LAB_RUN_PACKED_LIST_H

#include <lua.h>

/* Lua: pack(list) -> string, or nil if an element is no integer. */
int packed_list_pack(lua_State *L);

/* Lua: unpack(string) -> the list. */
int packed_list_unpack(lua_State *L);

#endif
