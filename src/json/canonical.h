/* The canonical form of a JSON text: equal values have equal bytes, whichever program wrote them.
 *
 * No white space; the keys of an object sorted by their UTF-8 bytes, and only the last of duplicates; strings escaped as by
 * json/write.h; numbers as json/write.h writes them (integers within int64 as integers, 1.0 as 1, other doubles with the fewest digits).
 * Numbers beyond the range of doubles keep their text. */
#ifndef VORTEX_JSON_CANONICAL_H
#define VORTEX_JSON_CANONICAL_H

#include "base/buf.h"
#include "base/slice.h"

/* Appends the canonical form of a value that the scanner has accepted. Text that is already canonical is copied. Cannot fail. */
void json_canonical(struct slice value, struct buf *out);

/* The same for the value that begins at `at` (no white space before it) in accepted text that ends at `end`. Returns the position behind
 * the value, which saves the caller a search for its end. Cannot fail. */
const char *json_canonical_at(const char *at, const char *end, struct buf *out);

/* The position behind that value if a quick check finds it canonical, else NULL. */
const char *json_canonical_end(const char *at, const char *end);

#endif
