/* Clients of a real cluster over HTTP. Private to cluster.
 *
 *   POST /rpc      a request's body as application/json; the response is the reply's body, with a status that matches its error code.
 *                  Cluster commands (vortex.cluster.*) are refused
 *   GET  /status   state of this member (JSON)
 *   GET  /health   200 if this member can serve a linearizable read of each of its Raft groups, else 503
 *   GET  /readyz   the same
 *   GET  /livez    200 as long as the event loop runs
 *   GET  /metrics  for Prometheus
 *
 * HEAD works wherever GET does. Over HTTPS, all but /health, /readyz and /livez need a client certificate: probes cannot show one.
 *
 * For programs, not for web pages: without TLS, a name in the Host header must be this server's, which prevents DNS rebinding, and no other
 * origin is ever allowed (no CORS). GNU libmicrohttpd implements HTTP; it is loaded only if it is used, and runs on the event loop. */
#ifndef VORTEX_CLUSTER_HTTP_H
#define VORTEX_CLUSTER_HTTP_H

#include "cluster/address.h"
#include "cluster/clients.h"

#define HTTP_CONNECTIONS_MAX 1000  /* the last eighth is for new ones: if it is used, the longest idle connection is closed */
#define HTTP_IDLE_MS         60000 /* until an idle connection is closed, and an unanswered request gets a 504 */

/* Limits of incomplete requests: bytes of all their bodies (beyond, a 503 for those above CLIENTS_SHARE), milliseconds without data,
 * and bytes per second that a body must reach in each period of that length. The last two are those of Apache's mod_reqtimeout. */
#define HTTP_BODIES_MAX (256u << 20)
#define HTTP_BODY_MS    20000
#define HTTP_BODY_RATE  500

struct http;

struct http_config {
  uv_loop_t *loop;
  struct stream_hub *hub;
  struct tls *tls; /* NULL = plain HTTP. Borrowed. */
  struct host_log *log;
  struct clients *clients;       /* carries the requests. Borrowed. */
  const struct address *address; /* the listening address, accepted in Host. Borrowed. */
  const char *name;              /* host name that is accepted, too; NULL = none. Borrowed. */
  size_t body_max_bytes;
  unsigned connections_max;
  unsigned reserved; /* file descriptors to leave for other uses */
  uint64_t idle_ms;
  void (*work)(void *arg); /* called before requests are handled */
  void *work_arg;
};

/* Copies config. Takes `fd`, a listening socket. Returns owned, or NULL after logging the reason: the library is missing, for example. */
struct http *http_new(const struct http_config *config, int fd);

/* Adds the counts of refused connections to a JSON object (cluster/rejected_connections.h). */
void http_write_rejections(const struct http *h, struct buf *out);

/* Ends all connections and closes the handles on the loop, which must run once more. Call it before clients_close(). */
void http_close(struct http *h);
void http_free(struct http *h);

#endif
