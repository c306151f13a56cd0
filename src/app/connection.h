/* Connects a command to the first member of a list that answers: for `call`, `cluster` and `serve --join`. */
#ifndef VORTEX_APP_CONNECTION_H
#define VORTEX_APP_CONNECTION_H

#include <stdint.h>

#include "cluster/address.h"
#include "cluster/tls.h"

#define CONNECTION_MEMBERS_MAX 64

/* The members that a command may ask. */
struct connection_targets {
  struct address members[CONNECTION_MEMBERS_MAX];
  size_t count;
  size_t current;  /* index of the one to try first; afterwards, of the connected one */
  struct tls *tls; /* NULL = no TLS */
  const struct tls_files *tls_files;
};

struct connection {
  int fd;               /* non-blocking; -1 = closed */
  struct tls_link *tls; /* NULL = no TLS */
  bool has_received;
  char why[768]; /* after a failure */
};

/* Blocks until a member is connected, at most until deadline_ns of uv_hrtime(). False: appends each member's reason to *why. If all members
 * fail for half a second, stderr gets the reasons early. */
bool connection_open(struct connection *c, struct connection_targets *targets, uint64_t deadline_ns, struct buf *why);
void connection_close(struct connection *c);

/* What to poll() for. */
short connection_events(const struct connection *c, bool has_output);

/* Append what has arrived; send and remove what the socket takes. Neither blocks. False: the connection has ended, and `why` is set. */
bool connection_read(struct connection *c, struct buf *in);
bool connection_write(struct connection *c, struct buf *out);

/* Whether this line turns the connection away since the member has too many clients. Such a member has read no request. */
bool connection_is_turned_away(struct slice line);

#endif
