/* How a node's lines are received and sent: over stdin and stdout (host/stdio.c), or over the network (cluster/cluster.c).
 *
 * The host owns the event loop, clock, signals and node. Each host has one transport, which carries the lines. */
#ifndef VORTEX_HOST_TRANSPORT_H
#define VORTEX_HOST_TRANSPORT_H

#include <stdbool.h>
#include <stdint.h>

#include "host/host.h"

struct transport {
  void *self; /* first argument of each function */

  const struct node_disk *disk; /* the node's disk; NULL = the host chooses */
  struct child_process *child;  /* for work that would block the loop for too long; NULL = the node does it on the loop */

  /* The node is running: start to receive. */
  void (*start)(void *self);

  /* `send` of node/env.h. */
  void (*send)(void *self, struct slice dest, struct slice line, bool originated);

  /* `proposal_ended` of node/env.h. May be NULL. */
  void (*proposal_ended)(void *self, int error, uint64_t took_ns);

  /* The loop is about to wait: send the lines of this iteration. */
  void (*before_wait)(void *self);

  /* The process should end. True: the transport prepares the node for that, and then calls host_stop(). May be NULL. */
  bool (*begin_shutdown)(void *self);

  /* The node has stopped: receive nothing more. True once all output is sent or given up; called in each iteration until then. */
  bool (*output_drained)(void *self);

  /* The process was stopped and continues: deliver the lines that are waiting, with the arrival time `arrival_ns`. May be NULL. */
  void (*after_sigcont)(void *self, uint64_t arrival_ns);

  /* Sends the queued output; waits for slow readers for at most timeout_ms. */
  void (*flush)(void *self, int timeout_ms);

  /* The host is closing all handles of the loop: use none of them afterwards. */
  void (*close_handles)(void *self);

  /* Frees the transport. Its handles have been closed. */
  void (*free)(void *self);
};

/* Creates the transport of a Maelstrom node from the descriptors of fds_take(), and takes both. 0, or a libuv error; then *what names the
 * descriptor. */
int stdio_open(struct host *h, int in, int out, struct transport *transport, const char **what);

/* ---- functions of the host for its transport ---- */

size_t host_line_max_bytes(const struct host *h);

/* Passes a line to the node, without its newline; the byte after it is readable. Borrows line. */
void host_receive(struct host *h, struct slice line, uint64_t arrival_ns);
void host_receive_too_long(struct host *h, struct slice head);

/* The same for a line that has been scanned; its arrival time is now. */
void host_receive_scanned(struct host *h, struct slice line, const struct json_envelope *e);

/* node_resumed(), for after_sigcont. */
void host_resumed(struct host *h, size_t waiting_bytes);

/* Appends a member's log to this file from now on, with all else on stdout and stderr. False: errno has the reason; nothing has changed. */
bool host_open_log(struct host *h, const char *path);

uint64_t host_random(struct host *h);

/* Call it before other work: after SIGCONT, it delivers the waiting lines first. Returns whether it has done so. */
bool host_caught_up(struct host *h);

/* Stops the node in order, unless that has begun. `failed`: the process exits with status 1. */
void host_stop(struct host *h, bool failed);

#endif
