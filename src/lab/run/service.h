/* Maelstrom's services (service.clj) as endpoints of the simulated network: lin-kv, seq-kv, lww-kv and lin-tso.
 *
 *   lin-kv   linearizable: one state.
 *   seq-kv   a request runs on a random state between the last one that its client has seen and the newest. If it would change that
 *            state, it runs on the newest instead; so a write of the value already present does not advance the client.
 *   lww-kv   each request goes to a random replica. Ignores create_if_not_exists.
 *   lin-tso  timestamps, counted from 0.
 *
 * Two of Maelstrom's services are weaker than their names, and so are ours by default. Its seq-kv keeps 32 states in a ring whose index
 * wraps around: a client that is further behind gets any of them at each request, also an older one than before. Its lww-kv has two
 * replicas, and discards the result of every merge.
 *
 * Keys and values are compared as JSON text, which works because the codec writes equal values as equal text. */
#ifndef VORTEX_LAB_RUN_SERVICE_H
#define VORTEX_LAB_RUN_SERVICE_H

#include "lab/scenario/config.h"
#include "sim/sim.h"

struct services_config {
  /* 0 = Maelstrom's seq-kv. Otherwise a sequentially consistent one that keeps this many states. */
  unsigned seq_window;

  /* LAB_LWW_NEVER = Maelstrom's lww-kv. Otherwise three replicas, and the mean time between merges of all of them; with 0, each request
   * merges its replica into another one. */
  uint64_t lww_merge_ns;

  /* Called with a sentence when a service answers from an outdated value. May be NULL. */
  void (*stale)(void *arg, const char *service, struct slice text);
  void *arg;
};

struct services;

/* The names of the services, and NULL. */
extern const char *const services_names[];

/* Adds the services to the network. Returns owned; must be freed before sim. */
struct services *services_new(struct sim *sim, const struct services_config *config);
void services_free(struct services *s);

#endif
