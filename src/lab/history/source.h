/* A window on a text file that moves forward, so that a history takes no memory for its text. The window holds UTF-8 with LF line ends,
 * whatever the file has. */
#ifndef VORTEX_LAB_HISTORY_SOURCE_H
#define VORTEX_LAB_HISTORY_SOURCE_H

#include <stdio.h>

#include "base/buf.h"
#include "base/encoding.h"

#define SOURCE_WINDOW_MAX_BYTES (1u << 30)

/* From 0; columns count characters. */
struct source_place {
  size_t line;
  size_t column;
};

struct source {
  const char *at;  /* the first byte that the reader still needs */
  const char *end; /* of the window; a NUL is there */
  int error;       /* errno of a failed read; EFBIG if the window is full */

  FILE *file; /* borrowed */
  size_t chunk_bytes;
  enum encoding encoding;
  bool after_cr;
  struct buf raw; /* read, but not converted */
  struct buf window;
  struct source_place begin; /* of the window */
};

/* `chunk_bytes`, at least 4, is the least that is read at a time. */
void source_init(struct source *s, FILE *file, size_t chunk_bytes);
void source_close(struct source *s);

/* Drops the text before `at` and reads on: as much again as is left, so that parsing that anew takes linear time in all. Pointers into the
 * window become invalid, except `at` and `end`. Returns false, with the window unchanged, at the end of the file and after an error. */
bool source_more(struct source *s);

static inline struct slice source_rest(const struct source *s)
{
  return slice_of(s->at, (size_t)(s->end - s->at));
}

/* The place in the file of a byte of the window. */
struct source_place source_place(const struct source *s, const char *at);

#endif
