/* Counts rejected connections and logs them: the same text once an hour, and at most one a second. A rejected process tries again and
 * again, and may use many names. Private to cluster. */
#ifndef VORTEX_CLUSTER_REJECTED_CONNECTIONS_H
#define VORTEX_CLUSTER_REJECTED_CONNECTIONS_H

#include "base/buf.h"
#include "host/log.h"

#define REJECTIONS_LOGGED 32 /* log lines remembered */

enum rejection {
  REJECTED_LIMIT,     /* too many connections, descriptors or bytes */
  REJECTED_IDLE,      /* it held a connection without using it */
  REJECTED_TLS,       /* no TLS, or no valid certificate */
  REJECTED_PROTOCOL,  /* another protocol, or a hello that is not accepted */
  REJECTED_TOO_LARGE, /* a message beyond --max-line */
  REJECTION_KINDS,
};

struct rejected_connections {
  uint64_t count;
  uint64_t by_kind[REJECTION_KINDS];
  struct {
    struct buf line;
    uint64_t ms; /* when it was logged; 0 = never */
  } told[REJECTIONS_LOGGED];
  size_t last; /* index of the newest one */
};

/* `from`: the rejected process; may be empty. */
void rejected_connections_add(struct rejected_connections *r, struct host_log *log, uint64_t now_ms, enum rejection kind, const char *from,
                              const char *why);

/* The same with a log line of the caller's. */
void rejected_connections_add_line(struct rejected_connections *r, struct host_log *log, uint64_t now_ms, enum rejection kind,
                                   struct slice line);

/* Adds "port":{"limit":COUNT,…} to a JSON object. */
void rejected_connections_write(const struct rejected_connections *r, const char *port, struct buf *out);
void rejected_connections_free(struct rejected_connections *r);

#endif
