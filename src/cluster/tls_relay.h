/* Offers an accepted TLS connection as a plain socket, for the HTTP library. Private to cluster. */
#ifndef VORTEX_CLUSTER_TLS_RELAY_H
#define VORTEX_CLUSTER_TLS_RELAY_H

#include "cluster/stream.h"

#define TLS_RELAY_FDS 3 /* descriptors per connection */

struct tls_relay {
  struct stream outer; /* to the client */
  struct stream inner; /* to the plain socket */
  unsigned open;       /* streams that the loop has not closed yet */
  bool is_known;       /* the client has shown a valid certificate; it need not show one */

  /* Set by the owner. */
  void (*refused)(void *arg, const char *why); /* the handshake has failed */
  void (*closed)(void *arg);                   /* the relay's memory may be freed */
  void *arg;
};

/* Takes fd. Returns the plain socket, owned and non-blocking; or -1. If `open` is not 0 afterwards, closed() follows: when the client is
 * gone, or the plain socket is closed and its bytes are sent. */
int tls_relay_open(struct tls_relay *r, struct stream_hub *hub, struct tls *tls, int fd);

/* Ends it, after sending what the client takes without blocking. May be called twice. */
void tls_relay_close(struct tls_relay *r);

#endif
