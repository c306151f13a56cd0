/* The typed encoding of states, for snapshots of Raft groups and for comparing the states of models.
 *
 *   nil  true  false  null  42  0.5  3.0  -0.0  inf  -inf  nan:7ff8000000000000  "text, as in JSON"  'bytes, not UTF-8: \xff'
 *   {1,2,3,"key":"value",0.5:true}     a table: its elements 1..n, then its other keys with their values
 *   ["a","b"]                          the same, marked by vortex.array
 *   object{"a":1}                      the same, marked by vortex.object
 *   map{0.5:true,1:"a","key":{}}       a vortex.map: all keys with their values, in the map's order
 *
 * Integers stay integers, and floats keep every bit. Keys are sorted: booleans, null, integers, floats, strings, each by value. Each
 * value has exactly one text, so equal states have equal bytes on every replica, in whatever order their tables were filled. The reader
 * rejects any other text.
 *
 * Values that cannot be restored unchanged have no encoding: functions, coroutines, other userdata, tables with other metatables, tables as
 * keys, tables and maps that are reachable twice (a restored state would have two), and nesting deeper than STATE_DEPTH_MAX. A map must
 * leave MAP_PACKED_DEPTH levels free. */
#ifndef VORTEX_SCRIPT_STATE_CODEC_H
#define VORTEX_SCRIPT_STATE_CODEC_H

#include <lua.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/slice.h"

#define STATE_DEPTH_MAX 200

struct script;

/* A text for the user: "state.users[3].fn: a function", "byte 17: unexpected end". */
struct state_error {
  char text[640];
};

/* Appends the value at `index`; errors call it `name`. Returns 0, or -1 with *error set; out may then end with a partial value, which
 * the caller removes. Raises nothing and runs no Lua code. */
int state_encode(struct script *s, lua_State *L, int index, const char *name, struct buf *out, struct state_error *error);

/* Pushes the value of a text. Returns 0, or -1 with *error set and nothing pushed. Raises when out of memory. */
int state_decode(struct script *s, lua_State *L, struct slice text, struct state_error *error);

/* ---- shared by both directions ---- */

/* Kinds of values, in the order in which keys are sorted. */
enum state_kind {
  STATE_NIL,
  STATE_BOOLEAN,
  STATE_NULL,
  STATE_INTEGER,
  STATE_FLOAT,
  STATE_STRING,
  STATE_TABLE,
  STATE_OTHER, /* a map, or a value without an encoding */
};

struct state_value {
  enum state_kind kind;
  union {
    int boolean;
    lua_Integer integer;
    lua_Number real;
    struct slice string; /* borrowed from Lua */
    int slot;            /* stack slot of a table */
  } as;
};

/* Reads the value at `index`, which must be absolute. Cannot fail. */
void state_read_value(lua_State *L, int index, struct state_value *out);

/* Compares two keys: negative, 0 or positive. */
int state_compare(const struct state_value *a, const struct state_value *b);

/* Appends a value that is not a table. Cannot fail. */
void state_write(const struct state_value *v, struct buf *out);

#endif
