/* Pictures for a campaign: repeats the reported run to write them (lab/run/pictures.h). The diagram shows the shrunk run
 * (lab/shrink/shrink.h), if there is one, because it is easier to understand. */
#ifndef VORTEX_LAB_CAMPAIGN_CAMPAIGN_PICTURES_H
#define VORTEX_LAB_CAMPAIGN_CAMPAIGN_PICTURES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct lab_campaign;

/* Runs a seed again in its own process, and writes the pictures. `smaller` is the shrunk scenario; empty = none. On failure returns false
 * and appends the reason to *why. */
bool lab_pictures_take(const struct lab_campaign *c, uint64_t seed, struct slice smaller, struct buf *why);

#endif
