/* The text report of one run, also if its process died, with the command that repeats the run. */
#ifndef VORTEX_LAB_CAMPAIGN_REPORT_H
#define VORTEX_LAB_CAMPAIGN_REPORT_H

#include "lab/campaign/campaign.h"
#include "lab/pool/pool.h"

/* Fills in the result of a run that ended without one: LAB_INVALID if its process died, LAB_UNKNOWN if it was killed for taking too long,
 * with the last output of the process. An outcome with a result is not changed. */
void lab_report_complete(struct lab_outcome *outcome);

/* The three parts of a report. Head: the seed and the parameters, known before the run. Body: the text of the result, the real time (0 =
 * not measured) and the verdict. End, unless the run is valid: the command that repeats it, as the last line. */
void lab_report_head(const struct lab_campaign *c, uint64_t seed, struct buf *out);
void lab_report_body(const struct lab_campaign *c, const struct lab_result *result, uint64_t real_ns, struct buf *out);
void lab_report_end(const struct lab_campaign *c, uint64_t seed, const struct lab_result *result, struct buf *out);

/* Appends the command that replays a scenario file. */
void lab_replay_command(const struct lab_campaign *c, const char *file, struct buf *out);

/* "VALID", "INVALID", "UNKNOWN", "BROKEN". Static. */
const char *lab_verdict_name(enum lab_verdict verdict);

/* Appends a word, quoted for a shell. */
void lab_quote(const char *word, struct buf *out);

/* Whether a file can be written later. If not, appends the reason. */
bool lab_is_writable(const char *path, struct buf *why);

/* Creates a folder and its parents. Returns false with errno on failure. */
bool lab_make_folder(const char *path);

/* Writes `folder`/report.txt. Returns false with errno on failure. */
bool lab_report_keep(const char *folder, struct slice text);

#endif
