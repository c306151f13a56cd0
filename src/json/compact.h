/* Short cuts for messages as nodes and Maelstrom write them. */
#ifndef VORTEX_JSON_COMPACT_H
#define VORTEX_JSON_COMPACT_H

#include "json/envelope.h"

/* True: the line is a valid message, and *out is what json_envelope_scan defines. False says nothing, and leaves *out undefined. */
bool json_compact_scan(struct slice line, struct json_envelope *out);

/* The offset of the body in a line as nodes write it, with its src in quotes; the body is not read. 0: the line has another form. */
size_t json_compact_head(struct slice line, struct slice *src);

#endif
