/* A worker's watchdog: ends the process if a turn of its run may exceed LAB_TURN_INSTRUCTIONS (LAB_EXIT_STUCK), or cannot be stopped by
 * counting them (LAB_EXIT_ENDLESS). Only processor time counts, so a busy machine stops no run. Uses SIGPROF. */
#ifndef VORTEX_LAB_POOL_TURN_WATCH_H
#define VORTEX_LAB_POOL_TURN_WATCH_H

#include <stdbool.h>
#include <stdint.h>

/* Watches the run that follows. `progress` is lab_progress; `exact`: the run counts instructions itself. */
void turn_watch_begin(uint64_t (*progress)(void), bool exact);

void turn_watch_end(void);

#endif
