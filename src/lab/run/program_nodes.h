/* The nodes of a simulated cluster as processes of config->program (process/process.h). The counterpart of lua_nodes.h. */
#ifndef VORTEX_LAB_RUN_PROGRAM_NODES_H
#define VORTEX_LAB_RUN_PROGRAM_NODES_H

#include "base/buf.h"
#include "lab/scenario/config.h"
#include "sim/node.h"

struct program_nodes;

/* Creates config->nodes nodes, not started yet. On the real clock, `sim` keeps pace with it from here on. Calls ended(arg) when a program
 * ends by itself or floods the run. Borrows all arguments. Returns owned. */
struct program_nodes *program_nodes_new(struct sim *sim, const struct lab_config *config, sim_fn ended, void *arg);
void program_nodes_free(struct program_nodes *all);

struct sim_node *const *program_nodes_nodes(struct program_nodes *all);

/* Why the last start failed. */
struct slice program_nodes_start_error(const struct program_nodes *all);

/* Appends, in lines, what may explain the failure of a node: how it ended, and what it wrote last. */
void program_nodes_explain(const struct program_nodes *all, unsigned index, struct buf *out);

/* Appends why the run may not repeat, if a cause is known. */
void program_nodes_hazard(const struct program_nodes *all, struct buf *out);

/* Whether a node has flooded the run, or the machine has been too busy for the real clock since program_nodes_begin_load. Then appends the
 * reason. */
void program_nodes_begin_load(struct program_nodes *all);
bool program_nodes_overloaded(const struct program_nodes *all, struct buf *out);

#endif
