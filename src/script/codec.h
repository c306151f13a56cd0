/* The codec between JSON text and Lua values (docs/api.md, "Values").
 *
 *   JSON                      Lua
 *   null                      the light userdata NULL (vortex.null, cjson.null)
 *   integer within int64      integer
 *   other number              float
 *   array                     table with the array metatable, so that an empty one stays an array
 *   object                    table
 *
 * When encoding, a table with the array or object metatable is what that says. Without one, a table with exactly the keys 1..n, n > 0,
 * is an array; an empty table or one with only string keys is an object; others cannot be encoded. Keys are sorted by their bytes, so
 * equal values have equal text in every process. */
#ifndef VORTEX_SCRIPT_CODEC_H
#define VORTEX_SCRIPT_CODEC_H

#include <lua.h>
#include <stdbool.h>

#include "base/buf.h"
#include "base/slice.h"

struct script;

/* The decoder's cache of names: keys and types repeat, and finding them here is faster than having Lua intern them. It is emptied when
 * many names have found no place: those of the start would keep out those of the load. */
#define CODEC_NAMES 64
struct codec_name {
  uint64_t head, tail; /* its first and last eight bytes */
  unsigned len;        /* 0 = free */
  int ref;             /* of the Lua string, in the registry */
};

/* The reason for an encoding error, such as "NaN", and the path to the value, such as "messages[3].x". */
struct codec_error {
  char path[240];
  const char *reason;
};

static inline void codec_error_init(struct codec_error *error)
{
  error->path[0] = '\0';
  error->reason = "";
}

/* Creates the array and object metatables. */
void codec_open(struct script *s);

/* Pushes the value of a JSON text that the scanner has accepted. The byte behind the text must be readable. */
void codec_decode(struct script *s, lua_State *L, struct slice text);

/* Appends the value at `index` as JSON. Returns 0, or -1 with *error set; out may then end with a partial value, which the caller
 * removes. */
int codec_encode(struct script *s, lua_State *L, int index, struct buf *out, struct codec_error *error);

/* The purpose of a message body. It decides which ids are omitted, because the node adds them itself. */
enum codec_body {
  CODEC_MESSAGE, /* msg_id and in_reply_to are written if the script has set them */
  CODEC_RPC,     /* the node adds msg_id */
  CODEC_REPLY,   /* the node adds in_reply_to */
};

/* Appends the members of a message body (the table at `index`), each with a leading comma: "type" first, then the others, sorted. `type`
 * is the JSON of the type member for a table without one; empty = the table must have a type. Ids set by the script must be integers.
 * Errors as in codec_encode; the path begins with "body". */
int codec_encode_body(struct script *s, lua_State *L, int index, struct slice type, enum codec_body kind, struct buf *out,
                      struct codec_error *error);

#endif
