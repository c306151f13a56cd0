/* Infers the workload of a script from the requests that it handles. */
#ifndef VORTEX_LAB_CAMPAIGN_INFER_H
#define VORTEX_LAB_CAMPAIGN_INFER_H

#include "lab/scenario/config.h"

enum lab_inference {
  LAB_INFERRED,
  LAB_INFER_NO_MATCH,
  LAB_INFER_NO_START, /* the script does not load, start or end its turn; a run of any workload says why */
  LAB_INFER_INTERRUPTED,
};

/* Runs the script in a child process. Writes the workload's name, of at most `size` bytes, only for LAB_INFERRED. */
enum lab_inference lab_infer_workload(const struct lab_config *config, char *name, size_t size);

#endif
