/* The bounds reach from a sync on a fast SSD to the longest time-outs. Dashboards name them, so they stay as they are. */
#include "host/histogram.h"

#include <inttypes.h>

static const double bounds_s[HISTOGRAM_BOUNDS] = {
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
};

void histogram_add(struct histogram *h, uint64_t ns)
{
  double seconds = (double)ns / 1e9;
  size_t i = 0;
  while (i < HISTOGRAM_BOUNDS && seconds > bounds_s[i]) {
    i++;
  }
  h->counts[i]++;
  h->sum_s += seconds;
}

void histogram_write(const struct histogram *h, struct buf *out)
{
  uint64_t count = 0;
  buf_printf(out, "{\"sum\":%.9f,\"buckets\":[", h->sum_s);
  for (size_t i = 0; i < HISTOGRAM_BOUNDS; i++) {
    count += h->counts[i];
    buf_printf(out, "[\"%g\",%" PRIu64 "],", bounds_s[i], count);
  }
  buf_printf(out, "[\"+Inf\",%" PRIu64 "]]}", count + h->counts[HISTOGRAM_BOUNDS]);
}
