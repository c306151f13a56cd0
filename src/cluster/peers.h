/* Connections to the other members of a real cluster, over TCP. Private to cluster.
 *
 * Each member dials every other one, and sends its lines only over that connection; it receives lines over the connections that it has
 * accepted. Each connection begins with a hello in both directions (cluster/hello.h), and nothing in it takes effect before all of it is
 * valid (cluster/handshake.c). A rejected member logs the reason and tries again.
 *
 * Delivery is best effort, as node/env.h expects: the queues are limited, and a line that cannot be sent is dropped. Raft and RPCs tolerate
 * that.
 *
 * A lost connection is dialled again after a delay that doubles up to PEERS_RETRY_MAX_MS, with jitter, or as soon as the other member
 * connects. Of the connections that a member has made, only the newest stays open. */
#ifndef VORTEX_CLUSTER_PEERS_H
#define VORTEX_CLUSTER_PEERS_H

#include "cluster/address.h"
#include "cluster/identity.h"
#include "cluster/membership.h"
#include "cluster/stream.h"
#include "host/log.h"

#define PEERS_QUEUE_MAX      (64u << 20) /* bytes queued for one member; beyond, lines to it are dropped */
#define PEERS_EARLY_MAX      (1u << 20)  /* the same before the connection is ready */
#define PEERS_INBOUND_MAX    1024        /* accepted connections; beyond, the oldest one without a hello is closed */
#define PEERS_HELLO_MS       5000        /* until a connection must have sent a valid hello */
#define PEERS_PATIENCE_MS    1000        /* that an invalid hello may wait to become valid (cluster/handshake.c) */
#define PEERS_LOOK_MS        50          /* between two checks of such a hello */
#define PEERS_RETRY_FIRST_MS 50
#define PEERS_RETRY_MAX_MS   2000

struct peers;

struct peers_config {
  struct stream_hub *hub;
  struct host_log *log;
  struct identity *identity;
  const char *script;    /* hash of the script and of everything it has loaded; members with another one are rejected. Copied. */
  size_t line_max_bytes; /* longest line accepted */
  struct tls *tls;       /* NULL = no TLS. Borrowed. A member's certificate must have its id. */
  bool local_only;       /* connect only to this machine */
  unsigned reserved;     /* file descriptors to leave for other uses */
  uint64_t (*random)(void *arg);

  /* Another member has sent its member list. `met`: this node had met it before. The member's connection may be closed when this
   * returns. */
  void (*members)(void *arg, const struct hello *h, bool met);

  /* A process of this cluster's name that is not on our list has called this node, from the IP address `host`. May be NULL. */
  void (*stranger)(void *arg, const struct hello *h, const char *host);

  /* A member refuses this node, for another reason than not knowing it yet. May be NULL. */
  void (*refused)(void *arg);

  /* A line from the member `from`, without its newline (the byte after it is readable). Borrowed. */
  void (*line)(void *arg, const char *from, struct slice line);
  void *arg;
};

/* Copies config. Takes `fd`, a listening socket. Returns owned. */
struct peers *peers_new(const struct peers_config *config, int fd);

/* Adds a member, and connects to it; or changes its address. */
void peers_set(struct peers *p, const char *id, const struct address *address);

/* Gives a known member a second address, which is tried whenever the first one fails. */
void peers_set_fallback(struct peers *p, const char *id, const struct address *address);

/* Sets the member list that hellos carry. Copies it. */
void peers_set_membership(struct peers *p, const struct membership *members);

/* Removes a member, and closes its connections. */
void peers_remove(struct peers *p, const char *id);

/* Sends a line, newline included. False: `id` is not a known member. */
bool peers_send(struct peers *p, struct slice id, struct slice line);

/* Appends a JSON object for status: {"n2":{"address":"…","connected":true,"queued":0,"dropped":0,"why":"…"},…}. A member that is
 * connected at its second address has that as "found_at". */
void peers_status(const struct peers *p, struct buf *out);

/* Whether a process is connected as this member, other than its start `but` (0 = any). A process that has ended does not count, even if the
 * loop has not noticed its end yet. */
bool peers_is_connected(const struct peers *p, const char *id, uint64_t but);

/* Number of rejected connections. */
uint64_t peers_rejected(const struct peers *p);

/* Adds them by kind to a JSON object (cluster/rejected_connections.h). */
void peers_write_rejections(const struct peers *p, struct buf *out);

/* Whether most members, with this one, have an open port. They need not accept this member. */
bool peers_majority_runs(const struct peers *p);

/* Closes all handles; the loop must run until they are closed. */
void peers_close(struct peers *p);
void peers_free(struct peers *p);

#endif
