/* --watch of `vortex-lua test`. */
#ifndef VORTEX_APP_WATCH_H
#define VORTEX_APP_WATCH_H

#include "lab/campaign/swarm.h"

/* Returns true in a new child process, at once and after every save of the script, its workload's file, or a Lua file in or below the
 * script's folder. A child that still runs is ended first. The calling process runs until a signal ends it, and returns, with false and a
 * message on stderr, only if it cannot fork. */
bool watch_fork_on_save(const struct lab_options *o);

#endif
