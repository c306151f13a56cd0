/* A simulated cluster without workload, faults or verdict, which is asked single requests. */
#ifndef VORTEX_LAB_RUN_PROBE_H
#define VORTEX_LAB_RUN_PROBE_H

#include "lab/scenario/config.h"

#define PROBE_OK     (-1)
#define PROBE_SILENT (-2)

/* Borrows config, of which the script and the nodes' names count. Returns owned. */
struct probe *probe_new(const struct lab_config *config);
void probe_free(struct probe *p);

/* False: a node does not load the script, or does not answer init. */
bool probe_start(struct probe *p);

/* Sends the members of a body to the first node. Returns the code of an error, PROBE_OK or PROBE_SILENT. */
int64_t probe_ask(struct probe *p, const char *members);

/* The body of the last request's reply; empty = none. */
struct slice probe_reply(const struct probe *p);

#endif
