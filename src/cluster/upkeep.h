/* The chores of a member that runs for months: SIGHUP reopens the log and reloads the certificates, and the log warns of certificates that
 * end and of a disk that fills. Private to cluster. */
#ifndef VORTEX_CLUSTER_UPKEEP_H
#define VORTEX_CLUSTER_UPKEEP_H

#include <uv.h>

#include "cluster/cluster.h"

#define UPKEEP_DISK_LOW_BYTES (4 * (uint64_t)CLUSTER_SEGMENT_BYTES) /* less free space is warned of */

struct upkeep {
  struct host *host;
  const struct cluster_config *config;
  struct tls *tls; /* NULL = none */
  int dir;         /* the data folder */

  uv_signal_t hangup;
  uv_timer_t timer;
  time_t warned_day; /* of the last check of the certificates */
  bool has_reload_failed;
  bool is_disk_low;
};

/* The caller has set the first four fields, which are borrowed, and zeroed the rest. */
void upkeep_start(struct upkeep *u);

/* Closes its handles on the loop. Does nothing if u is all zero. */
void upkeep_close(struct upkeep *u);

/* Adds "disk":{"free","size"} and, with TLS, "tls":{"cert","ca","reload_failed"} to a JSON object. */
void upkeep_write(const struct upkeep *u, struct buf *out);

#endif
