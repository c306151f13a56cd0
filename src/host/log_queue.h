/* Output of a member's log that never waits for its reader. Private to host; for one thread. */
#ifndef VORTEX_HOST_LOG_QUEUE_H
#define VORTEX_HOST_LOG_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define LOG_QUEUE_BYTES (1u << 20) /* once this much waits, entries are dropped until half of it is written */

struct log_queue {
  int fd; /* owned; -1 = none */
  bool is_socket;
  bool may_block; /* a pipe or terminal of which there is no non-blocking description */
  struct buf waiting;
  uint64_t lost;   /* dropped entries */
  uint64_t untold; /* those since the last log_queue_take_lost() */
};

/* Writes to what `fd` refers to now. Borrows fd for the call. Before the first call, q is all zero but for fd = -1. */
void log_queue_attach(struct log_queue *q, int fd);
void log_queue_free(struct log_queue *q);

/* Writes, queues or drops an entry. */
void log_queue_add(struct log_queue *q, struct slice entry);

/* Writes what the reader takes within timeout_ms. */
void log_queue_flush(struct log_queue *q, int timeout_ms);

/* Once there is room again after a loss: the number of dropped entries, and entries are accepted again. Else 0. */
uint64_t log_queue_take_lost(struct log_queue *q);

#endif
