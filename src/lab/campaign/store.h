/* The folders of --store, laid out as Maelstrom's: STORE/WORKLOAD/TIME-seed-N, and the links STORE/latest and STORE/WORKLOAD/latest. */
#ifndef VORTEX_LAB_CAMPAIGN_STORE_H
#define VORTEX_LAB_CAMPAIGN_STORE_H

#include "lab/campaign/campaign.h"

/* Appends the path for a run that begins now, NUL-terminated. */
void lab_store_path(const struct lab_campaign *c, uint64_t seed, struct buf *path);

/* Points both links to such a path. A failure is printed. */
void lab_store_link(const struct lab_campaign *c, const char *path);

#endif
