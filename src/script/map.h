/* vortex.map: an ordered map whose records lie outside of Lua's heap, in a B+ tree. Private to script.
 *
 * Scalars are stored as bytes. Other values are held by reference, as a table holds them. When a state machine function ends, the small
 * tables that it has stored or read are packed: the map keeps their text (state_codec.h), and the collector has nothing to visit. A state
 * machine function that reads a packed table unpacks it, so `map[k].n = 1` works. All other code gets a copy.
 *
 * Whether a table is packed depends on its content alone, so all replicas do the same, whenever they were restored. */
#ifndef VORTEX_SCRIPT_MAP_H
#define VORTEX_SCRIPT_MAP_H

#include <lua.h>
#include <stdint.h>

#include "base/btree.h"

#define MAP_PACKED_FIELDS 100 /* a table with more fields, those of inner tables included, would take too long at each access */
#define MAP_PACKED_DEPTH  8

struct script;

/* The userdata. Its user value is the table of the values that it holds by reference (luaL_ref), or nil. */
struct script_map {
  struct btree tree; /* records as in map_record.h */
  size_t references;
  uint64_t writes; /* for read_check.c */
};

/* What a script knows of all its maps. Starts zeroed. */
struct script_maps {
  const void *metatable; /* NULL = no map was made yet */
  int touched_ref;       /* map -> set of keys whose tables are to be packed; 0 = none */
  size_t bytes;          /* memory of all trees */
  size_t unreported;     /* bytes allocated since the collector was last told */
};

/* ---- map.c. `map` is an absolute index. Unless noted, functions raise when out of memory. ---- */

/* The map at an index, or NULL. Needs one free slot; raises nothing. */
struct script_map *script_map_of(lua_State *L, int index);

/* Pushes the value of the key on top of the stack, or nil. */
void script_map_get(lua_State *L, int map);

/* Stores the value on top of the stack under the key below it, and pops both. Raises if a map cannot hold them. */
void script_map_set(lua_State *L, int map);

/* The same for a state that is being decoded. Returns NULL, or why the pair cannot be the map's last one. */
const char *script_map_append(lua_State *L, int map);

/* Pushes the first key above the one at `from`, or equal if `inclusive`, and its value. False if there is none below the key at `to`.
 * Either may be nil: no bound. */
bool script_map_next(lua_State *L, int map, int from, bool inclusive, int to);

/* Pushes a value that the map holds by reference. Needs two free slots; raises nothing. */
void script_map_push_reference(lua_State *L, int map, int ref);

/* Frees the records. Raises nothing. */
void script_map_clear(lua_State *L, struct script_map *m);

/* Packs tables at the end of a state machine function. Raises nothing. */
void script_maps_pack(struct script *s, lua_State *L);

/* ---- map_api.c ---- */

void script_map_push_new(lua_State *L);
int script_map_new(lua_State *L); /* Lua: map([table]) -> map */

#endif
