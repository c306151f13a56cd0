/* The result of a campaign for programs: --json and --junit (docs/ci.md). */
#ifndef VORTEX_LAB_CAMPAIGN_RESULT_FILES_H
#define VORTEX_LAB_CAMPAIGN_RESULT_FILES_H

#include "lab/campaign/summary.h"

/* Writes the files that the campaign names. `report` is the text that was printed. False: a message is on stderr. */
bool lab_result_files_write(const struct lab_campaign *c, const struct lab_summary *s, int status, struct slice report);

#endif
