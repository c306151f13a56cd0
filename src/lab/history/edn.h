/* A parser for EDN (github.com/edn-format/edn), the format of Jepsen's histories. Converts text to Lua values, one form at a time.
 *
 *   EDN                              Lua
 *   nil                              the light userdata NULL
 *   keyword, symbol, string, char    string; a keyword without its colon
 *   integer, also 12N                integer; beyond 64 bits, a string of its digits and "N"
 *   1/3, 0x1f, #"a+", #<Object>      string, as written
 *   other number, also 1.5M          float
 *   vector, list, set                table with the array metatable
 *   map                              table; duplicate keys and NaN as a key are errors
 *   #tag form                        the form, without the tag
 *
 * A keyword and a string with the same characters become equal. `#_ form`, comments and commas are white space. Of Clojure's extensions to
 * EDN, those that its printer writes are read; metadata and quotes are errors. */
#ifndef VORTEX_LAB_HISTORY_EDN_H
#define VORTEX_LAB_HISTORY_EDN_H

#include <lua.h>

#include "base/buf.h"
#include "base/slice.h"

#define EDN_DEPTH_MAX 512 /* maximum nesting, including tags and discards */

struct edn_reader {
  const char *at; /* next byte */
  const char *end;
  lua_State *L;
  int array_mt;      /* stack index of the metatable for arrays */
  const char *wrong; /* after a failure: its position in the text */
  char reason[160];  /* after a failure: "']' expected, not '}'" */
  struct buf text;   /* scratch: a decoded string */
};

/* `text` is borrowed until edn_close. */
void edn_init(struct edn_reader *r, lua_State *L, struct slice text, int array_mt);
void edn_close(struct edn_reader *r);

/* Skips white space, comments and discarded forms. Returns 1 if a form follows, 0 at the end of the text, -1 on failure (wrong, reason). */
int edn_skip(struct edn_reader *r);

/* Pushes the next form. Returns 0, or -1 on failure (wrong, reason) with the stack unchanged. The end of the text is a failure. */
int edn_read(struct edn_reader *r);

#endif
