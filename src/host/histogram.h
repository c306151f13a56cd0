/* Durations in fixed buckets, for metrics. */
#ifndef VORTEX_HOST_HISTOGRAM_H
#define VORTEX_HOST_HISTOGRAM_H

#include <stdint.h>

#include "base/buf.h"

#define HISTOGRAM_BOUNDS 16

/* All zero = empty. */
struct histogram {
  uint64_t counts[HISTOGRAM_BOUNDS + 1]; /* the last one is above all bounds */
  double sum_s;
};

void histogram_add(struct histogram *h, uint64_t ns);

/* Appends {"sum":SECONDS,"buckets":[["0.0001",COUNT],…,["+Inf",COUNT]]}. Each count includes those before it, as Prometheus wants. */
void histogram_write(const struct histogram *h, struct buf *out);

#endif
