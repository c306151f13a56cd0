/* TLS 1.3 on non-blocking sockets. Private to cluster, and for the program's own clients.
 *
 * Both ends must have a certificate signed by one of the authorities in the CA file. OpenSSL implements the protocol; it is loaded only if
 * TLS is used. */
#ifndef VORTEX_CLUSTER_TLS_H
#define VORTEX_CLUSTER_TLS_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/buf.h"

#define TLS_RECORD_MAX 16384 /* plaintext of a record (RFC 8446, section 5.1). A reader needs room for all of it */

/* PEM files. All NULL = no TLS. */
struct tls_files {
  const char *cert; /* the certificate, and any intermediate ones */
  const char *key;
  const char *ca;
  const char *name; /* for commands: the name that a member's certificate must have; NULL = the host in its address */
  bool of_member;   /* a member knows the others by their ids, and checks no host names */
};

struct tls;      /* own certificate and key, and trusted authorities */
struct tls_link; /* a connection */

/* Returns owned, or NULL with a reason in *why. */
struct tls *tls_new(const struct tls_files *files, struct buf *why);
void tls_free(struct tls *t);

/* Uses a connected socket, which is borrowed. The handshake begins with the first read or write. NULL: out of memory. */
struct tls_link *tls_link_new(struct tls *t, int fd, bool dialled);

/* Sends close_notify if that does not block, and frees the connection. `l` may be NULL. */
void tls_link_free(struct tls_link *l);

/* As recv() and send(). -1 with errno: EAGAIN = it would block; EPROTO = tls_link_why() has the reason. */
ssize_t tls_recv(struct tls_link *l, void *to, size_t room);
ssize_t tls_send(struct tls_link *l, const void *bytes, size_t len);

/* Whether the last read waits until the socket is writable, or the last write until it is readable: a handshake uses both directions. */
bool tls_recv_wants_write(const struct tls_link *l);
bool tls_send_wants_read(const struct tls_link *l);

/* Reason of the last failure. Valid until the next call. */
const char *tls_link_why(struct tls_link *l);

/* Whether the handshake is complete: the other end has proved its certificate. */
bool tls_link_is_open(const struct tls_link *l);

/* Whether the other end's certificate has this member's id, as subject alternative name or common name. Call it once data has arrived. If
 * not, tls_link_why() says whose certificate it is. */
bool tls_link_names(struct tls_link *l, const char *id);

/* Whether the other end's certificate is good for a server, as every member's is. */
bool tls_link_may_serve(const struct tls_link *l);

/* Appends the subject of the other end's certificate: "/CN=admin". */
void tls_link_subject(const struct tls_link *l, struct buf *out);

#endif
