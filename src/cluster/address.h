/* A listening address as text: "host:port", "[::1]:7000", ":7000". Private to cluster. */
#ifndef VORTEX_CLUSTER_ADDRESS_H
#define VORTEX_CLUSTER_ADDRESS_H

#include <stdbool.h>
#include <sys/socket.h>

#include "base/buf.h"

#define ADDRESS_HOST_MAX 255

struct address {
  char host[ADDRESS_HOST_MAX + 1]; /* host name or IP address; empty = all interfaces (for listening) */
  char port[6];
};

/* Parses an address. False: invalid, with the reason in *why (static). Port 0 is for listening: the system chooses one. */
bool address_parse(const char *text, struct address *out, const char **why);

/* Appends the address in the form that address_parse() reads. */
void address_write(const struct address *a, struct buf *out);

bool address_equal(const struct address *a, const struct address *b);

/* Whether the host is 0.0.0.0 or ::, in any spelling: all interfaces for a listener, and the own machine for whoever connects. */
bool address_is_wildcard(const struct address *a);

/* Appends the address of one end of a socket, with its port. */
void address_of_socket(int fd, bool other_end, struct buf *name);

/* Whether only this machine can reach the address: a loopback IP address, or the name "localhost". */
bool address_is_local(const struct address *a);

/* The same for a resolved address. */
bool address_is_loopback(const struct sockaddr *a);

/* Opens a non-blocking listening socket. Returns it, and appends the address with its real port to *name; or returns -1, with a reason in
 * *name, and errno. Blocks while the host name is resolved: for start-up only. */
int address_listen(const struct address *a, struct buf *name);

#endif
