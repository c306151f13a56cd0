/* Tells systemd when a member serves (Type=notify). Without $NOTIFY_SOCKET it does nothing. Private to cluster. */
#ifndef VORTEX_CLUSTER_READINESS_H
#define VORTEX_CLUSTER_READINESS_H

#include "cluster/clients.h"
#include "cluster/peers.h"

#define READINESS_ALONE_MS 3000 /* without a running majority for this long, a member counts as started */

struct readiness {
  struct host_log *log;
  struct clients *clients;
  const struct peers *peers;
  uv_timer_t timer;  /* closed with the host's loop */
  uint64_t ticket;   /* of the open health request; 0 = none */
  uint64_t asked_ms; /* when that was sent */
  uint64_t alone_ms; /* without a running majority. Counts ticks: during a long recovery, nobody is dialled */
  bool is_ready;
  bool has_warned;
};

/* The caller has set log, clients and peers, and zeroed the rest. */
void readiness_start(struct readiness *r, uv_loop_t *loop);

/* The member begins to stop. Needs no readiness_start(). */
void readiness_stop(struct readiness *r);

#endif
