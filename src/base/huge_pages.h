/* Huge pages for large allocations. fork() and free() take time for each page: tens of milliseconds for a gigabyte of small ones. */
#ifndef VORTEX_BASE_HUGE_PAGES_H
#define VORTEX_BASE_HUGE_PAGES_H

#include "base/buf.h"

#define HUGE_PAGES_MIN_BYTES ((size_t)32 << 20) /* from this size on, glibc's malloc prefers a mapping of its own */

/* Asks the system for huge pages, if the allocation is that large. Call it before the memory is written. Returns `memory`. */
void *huge_pages_advise(void *memory, size_t size);

/* Gives an empty buffer room for `size` bytes in huge pages. Does nothing if that is small, or more than there is. */
void huge_pages_reserve(struct buf *b, size_t size);

#endif
