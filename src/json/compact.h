/* The short cut of json_envelope_scan. Private to src/json. */
#ifndef VORTEX_JSON_COMPACT_H
#define VORTEX_JSON_COMPACT_H

#include "json/envelope.h"

/* True: the line is a valid message, and *out is what json_envelope_scan defines. False says nothing, and leaves *out undefined. */
bool json_compact_scan(struct slice line, struct json_envelope *out);

#endif
