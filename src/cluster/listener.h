/* Accepts TCP connections. Private to cluster.
 *
 * The log, the members and the clients share the process's file descriptors. So a listener leaves some of them free, and pauses when there
 * are none: the socket stays readable, and the loop would spin. */
#ifndef VORTEX_CLUSTER_LISTENER_H
#define VORTEX_CLUSTER_LISTENER_H

#include <stdbool.h>
#include <sys/socket.h>
#include <uv.h>

#include "host/log.h"

#define LISTENER_REST_MS 100 /* pause when there are no file descriptors */

struct listener_config {
  struct host_log *log;
  const char *whom;  /* who connects, for the log: "clients" */
  unsigned reserved; /* file descriptors to leave for other uses */

  /* A new connection, non-blocking and close-on-exec, owned by the callee. `scarce`: it has one of the reserved descriptors, and must be
   * closed soon. */
  void (*accepted)(void *arg, int fd, const struct sockaddr *from, bool scarce);
  void *arg;
};

struct listener {
  struct listener_config config;
  uv_poll_t poll;
  uv_timer_t rest;
  int fd; /* owned */
  bool said;
};

/* Copies config and takes fd, a listening socket. `l` must not move until the loop has closed its handles. */
void listener_start(struct listener *l, uv_loop_t *loop, const struct listener_config *config, int fd);

/* Moves a `scarce` connection to the descriptor of one that was just closed for it. Takes fd; returns the new one. */
int listener_reuse_descriptor(int fd);

/* Accepts no more connections. May be called twice. */
void listener_stop(struct listener *l);

/* Closes the socket, and the handles on the loop. */
void listener_close(struct listener *l);

/* Raises the process's limit of open file descriptors to the hard limit. Returns the limit, at most 2^20. */
unsigned listener_raise_limit(void);

#endif
