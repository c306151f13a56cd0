/* Puts a history in the order of its times, if it is made of the files of several clients, one behind the other. */
#ifndef VORTEX_LAB_HISTORY_TIME_ORDER_H
#define VORTEX_LAB_HISTORY_TIME_ORDER_H

#include "lab/history/packed.h"

enum time_order {
  TIME_ORDER_KEPT,
  TIME_ORDER_SORTED,
  TIME_ORDER_GUESSED,    /* sorted, but equal times of several clients have left a choice that can matter */
  TIME_ORDER_IMPOSSIBLE, /* the times of one process go back */
};

/* With `are_rough`, the times are a logger's and may be slightly out of order: they count only where all earlier processes have ended.
 * After TIME_ORDER_IMPOSSIBLE, *wrong is the position of the event, from 0. */
enum time_order time_order_restore(struct packed *p, bool are_rough, size_t *wrong);

#endif
