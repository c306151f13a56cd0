/* The results of a campaign: collected during the runs, and reported at the end. */
#ifndef VORTEX_LAB_CAMPAIGN_SUMMARY_H
#define VORTEX_LAB_CAMPAIGN_SUMMARY_H

#include "base/map.h"
#include "lab/campaign/campaign.h"

#define LAB_FINDINGS_SHOWN 10

struct lab_finding {
  uint64_t seed;
  bool twice; /* nondeterminism: only a comparison of two processes shows it */
  char *text; /* owned: "INVALID: reason" */
};

struct lab_summary {
  uint64_t runs;
  uint64_t verdicts[LAB_BROKEN + 1]; /* number of runs by verdict */
  uint64_t checked;                  /* seeds checked for determinism */
  uint64_t diverged;                 /* nondeterministic ones among them */
  uint64_t excused;                  /* of those, runs of programs: they are no failures */
  uint64_t virtual_ns, real_ns, messages;
  bool interrupted;
  struct dict coverage;                            /* name of a "sometimes" assertion -> whether it held in any run */
  struct lab_finding findings[LAB_FINDINGS_SHOWN]; /* those with the lowest seeds, in ascending order */
  uint64_t finding_count;                          /* runs that are not valid, and nondeterministic seeds */

  /* Runs with a warning about the script (lab_result.warning), and that of the lowest seed. */
  uint64_t warned, warning_seed;
  struct buf warning;

  /* The failing run with the least virtual time, and its report. */
  bool has_shortest;
  uint64_t shortest_seed, shortest_ns;
  struct buf shortest_failure;
};

/* Adds a finding. `label` is the name of the verdict, or NONDETERMINISM. */
void lab_summary_add(struct lab_summary *s, uint64_t seed, bool twice, const char *label, struct slice reason);

/* Adds the "sometimes" assertions of a run (lab_result.coverage). */
void lab_summary_coverage(struct lab_summary *s, struct slice sights);

/* Adds the warning of a run; empty = none. */
void lab_summary_warning(struct lab_summary *s, uint64_t seed, struct slice warning);

/* Number of failures: invalid runs and nondeterministic seeds. */
uint64_t lab_summary_failures(const struct lab_summary *s);

/* The exit status. `complete` = all runs were performed. */
int lab_summary_status(const struct lab_summary *s, bool complete);

/* Writes the report of a campaign: the report of the shortest failure, findings, counts, verdict, and the command that repeats the failure.
 */
void lab_summary_write(const struct lab_summary *s, const struct lab_campaign *c, int status, struct buf *out);

void lab_summary_free(struct lab_summary *s);

#endif
