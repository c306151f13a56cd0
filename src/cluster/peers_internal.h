/* Shared by the two halves of cluster/peers.h: peers.c opens, keeps and closes connections, handshake.c handles what they receive. */
#ifndef VORTEX_CLUSTER_PEERS_INTERNAL_H
#define VORTEX_CLUSTER_PEERS_INTERNAL_H

#include "base/list.h"
#include "base/map.h"
#include "cluster/dial.h"
#include "cluster/listener.h"
#include "cluster/peers.h"
#include "cluster/rejected_connections.h"

enum peer_state {
  PEER_BACKOFF, /* waits until retry_at_ms */
  PEER_RESOLVING,
  PEER_HANDSHAKE, /* connecting, or waiting for the other's hello */
  PEER_CONNECTED,
};

/* A connection: dialled (`peer` is set) or accepted. */
struct link {
  struct list in_links;
  struct peers *peers;
  struct peer *peer;    /* NULL = accepted, or the peer was removed */
  struct stream stream; /* `closing`: the link waits only to be freed */
  bool dialled;
  bool opened;                   /* dialled: TCP has connected */
  bool prefaced;                 /* the other end's preface has arrived */
  bool greeted;                  /* its hello has been accepted */
  bool waits;                    /* its hello is checked again at deadline_ms */
  uint64_t deadline_ms;          /* until it is greeted: time of the next check, or of the end */
  uint64_t patience_end_ms;      /* end of the time that its hello may wait; 0 = it has not waited */
  char from[HELLO_TEXT_MAX + 1]; /* greeted: id of the member */
  uint64_t start;                /* greeted: `start` of its hello */
  char host[INET6_ADDRSTRLEN];   /* accepted: IP address of the other end */
};

struct peer {
  struct peers *peers;
  bool listens; /* the last try has reached its port */
  char id[HELLO_TEXT_MAX + 1];
  struct address address;
  struct address fallback; /* no port = none */
  bool at_fallback;        /* the current attempt or connection uses it */
  enum peer_state state;
  struct link *link; /* NULL in PEER_BACKOFF and PEER_RESOLVING */
  struct dial *dial; /* in PEER_RESOLVING */
  unsigned tries;    /* attempts so far: each uses the next address of the host name */
  struct buf early;  /* frames queued until there is a connection */
  uint64_t retry_at_ms;
  uint64_t wait_ms;
  uint64_t dropped;
  struct buf why; /* why there is no connection, as last logged */
  struct buf fallback_why;
};

struct peers {
  struct peers_config config;
  char script[HELLO_TEXT_MAX + 1];
  struct listener listener;
  uv_timer_t timer;
  struct dict by_id; /* struct peer, owned */
  uint64_t version;  /* of the member list `members`, which hellos carry */
  struct buf members;
  struct list links; /* oldest first */
  size_t inbound;
  struct buf scratch;
  struct buf words;
  struct rejected_connections rejected;
  bool closed;
};

static inline uint64_t peers_now_ms(const struct peers *p)
{
  return uv_now(p->config.hub->loop);
}

static inline const struct address *peers_address(const struct peer *peer)
{
  return peer->at_fallback ? &peer->fallback : &peer->address;
}

/* ---- peers.c ---- */

/* Sets the timer to the earliest deadline. */
void peers_arm(struct peers *p);

/* Closes the connection, and dials again after a delay. Logs the reason if it is a new one. */
void peers_back_off(struct peer *peer, const char *why);

/* Closes an accepted connection, and logs the reason. */
void peers_refuse(struct link *l, const char *from, const char *why);

/* Closes the connections accepted from a member, except one. */
void peers_close_inbound(struct peers *p, const char *id, const struct link *except);

/* ---- handshake.c ---- */

/* Handles received bytes (struct stream_user). */
size_t peers_read(void *link, struct slice bytes);

/* Ends a connection after an error of the other end. */
void peers_fail(struct link *l, const char *why);

#endif
