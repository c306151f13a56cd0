/* TLS 1.3 on non-blocking sockets. Private to cluster, and for the program's own clients.
 *
 * Both ends must have a certificate signed by one of the authorities in the CA file. OpenSSL implements the protocol; it is loaded only if
 * TLS is used. */
#ifndef VORTEX_CLUSTER_TLS_H
#define VORTEX_CLUSTER_TLS_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/buf.h"

#define TLS_RECORD_MAX   16384 /* plaintext of a record (RFC 8446, section 5.1). A reader needs room for all of it */
#define TLS_WARNING_DAYS 30    /* before a certificate ends */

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

/* Reads the files again, for new connections; open ones go on. False, with a reason in *why: they cannot be read, or the certificate is not
 * valid now or does not name the member `id`. Then nothing has changed. */
bool tls_reload(struct tls *t, const struct tls_files *files, const char *id, struct buf *why);

/* When the first of the loaded certificates ends, in seconds since 1970: of the own chain, or of the authorities. */
time_t tls_ends(const struct tls *t, bool of_authorities);

/* Calls `warn` for each danger: a certificate that ends within TLS_WARNING_DAYS, or that can sign others; a key that others can read. */
void tls_warnings(const struct tls *t, const struct tls_files *files, void (*warn)(void *arg, const char *text), void *arg);

/* Uses a connected socket, which is borrowed. The handshake begins with the first read or write. NULL: out of memory. */
struct tls_link *tls_link_new(struct tls *t, int fd, bool dialled);

/* Lets the other end of an accepted connection do without a certificate. One that it shows must still be valid. */
void tls_link_allow_anonymous(struct tls_link *l);
bool tls_link_has_certificate(const struct tls_link *l);

/* Sends close_notify, once, if that does not block. */
void tls_link_end_sending(struct tls_link *l);

/* The same, and frees the connection. `l` may be NULL. */
void tls_link_free(struct tls_link *l);

/* As recv() and send(). -1 with errno: EAGAIN = it would block; EPROTO = tls_link_why() has the reason. */
ssize_t tls_recv(struct tls_link *l, void *to, size_t room);
ssize_t tls_send(struct tls_link *l, const void *bytes, size_t len);

/* Whether the last read waits until the socket is writable, or the last write until it is readable: a handshake uses both directions. */
bool tls_recv_wants_write(const struct tls_link *l);
bool tls_send_wants_read(const struct tls_link *l);

/* Reason of the last failure. Valid until the next call. */
const char *tls_link_why(struct tls_link *l);

/* Whether the handshake has failed, other than by a mere disconnect, as that of a TCP health check. */
bool tls_link_is_refused(const struct tls_link *l);

/* Whether the handshake is complete: the other end has proved its certificate. */
bool tls_link_is_open(const struct tls_link *l);

/* Whether the other end's certificate has this member's id, as subject alternative name or common name. Call it once data has arrived. If
 * not, tls_link_why() says whose certificate it is. */
bool tls_link_names(struct tls_link *l, const char *id);

enum tls_host {
  TLS_HOST_MATCHES,
  TLS_HOST_DIFFERS, /* tls_link_why() lists the certificate's names */
  TLS_HOST_UNNAMED, /* the certificate has no host names or addresses */
};

/* Compares a host name or IP address with the other end's certificate (RFC 9525, section 6). `id`: the member that it claims to be.
 * Certificates may have that as an alternative name, which counts as a host name only if it has a dot. */
enum tls_host tls_link_check_host(struct tls_link *l, const char *host, const char *id);

/* Whether the other end's certificate is good for a server, as every member's is. */
bool tls_link_may_serve(const struct tls_link *l);

/* Appends the subject of the other end's certificate: "/CN=admin". */
void tls_link_subject(const struct tls_link *l, struct buf *out);

#endif
