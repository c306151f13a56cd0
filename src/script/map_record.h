/* Keys and values of a vortex.map as bytes. They exist in memory only: snapshots have the text of state_codec.h. Private to script. */
#ifndef VORTEX_SCRIPT_MAP_RECORD_H
#define VORTEX_SCRIPT_MAP_RECORD_H

#include "script/state_codec.h"

/* Appends a key. The order of the bytes is that of the keys: false, true, null, numbers by value, strings. As in a table, a float without a
 * fraction is an integer. False if the value is of another kind, or NaN. */
bool map_record_write_key(const struct state_value *key, struct buf *out);

/* Appends a value. STATE_OTHER stands for a value that the map holds by reference, with the reference in as.slot. STATE_TABLE stands for
 * a packed table, whose text the caller appends. */
void map_record_write_value(const struct state_value *value, struct buf *out);

/* Strings are borrowed from `bytes`. So is the text of a table, in as.string. */
struct state_value map_record_read_key(struct slice bytes);
struct state_value map_record_read_value(struct slice bytes);

#endif
