/* Transparent huge pages of Linux. It is only advice: without them, everything works with small pages. */
#include "base/huge_pages.h"

#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

#define PAGE_BYTES 4096 /* a mapping of malloc begins just before its block, so this finds it with larger pages, too */

/* Rounded outwards: advice for a part would split the mapping, which realloc() could not move any more. */
void *huge_pages_advise(void *memory, size_t size)
{
#ifdef MADV_HUGEPAGE
  if (size >= HUGE_PAGES_MIN_BYTES) {
    size_t before = (uintptr_t)memory % PAGE_BYTES;
    (void)madvise((char *)memory - before, size + before, MADV_HUGEPAGE);
  }
#endif
  (void)size;
  return memory;
}

void huge_pages_reserve(struct buf *b, size_t size)
{
  char *data = size >= HUGE_PAGES_MIN_BYTES && size > b->cap && b->len == 0 ? malloc(size) : NULL;
  if (data != NULL) {
    buf_free(b);
    *b = (struct buf){.data = huge_pages_advise(data, size), .cap = size};
  }
}
