/* Clients of a real cluster: the Maelstrom protocol over TCP, one line of JSON per message. Private to cluster.
 *
 *   {"body":{"type":"read","msg_id":1,"key":7}}          a request; src and dest are optional
 *   {"src":"n1","body":{"type":"read_ok","value":3,"in_reply_to":1}}
 *
 * A connection must begin with a JSON object, after optional white space and a byte order mark. Otherwise it is closed at once: a web page
 * that is open on this machine can send HTTP to this port.
 *
 * The connection is the identity. Inside the cluster a client has a unique name, "c12@n1". It replaces the client's own src in requests,
 * and is replaced by it in replies. Messages that only members may send are refused: types that begin with "raft_" or "vortex." (except
 * commands of `vortex-lua cluster`), replies, and messages for another node.
 *
 * A client that does not read its replies, or has too many requests in progress, is not read from: its socket fills up, and no time is
 * spent on requests that would only be refused. Replies to earlier requests may be large; the client gets them at its own pace, and is
 * disconnected only if it stops reading. Invalid lines get an error, and too many of them end the connection. So does a long idle time. A
 * client that has closed its sending side still gets its replies. At the limit of connections, the oldest one without a complete request is
 * closed for a new one. */
#ifndef VORTEX_CLUSTER_CLIENTS_H
#define VORTEX_CLUSTER_CLIENTS_H

#include "cluster/stream.h"
#include "host/log.h"
#include "json/envelope.h"

#define CLIENTS_MAX          10000        /* connections; beyond, a new one gets an error and is closed */
#define CLIENTS_REQUESTS_MAX 1024         /* unanswered requests of one client: reading from it pauses until half of them are answered */
#define CLIENTS_ASKED_HIGH   (2u << 20)   /* bytes of all clients' unanswered requests: beyond, a client that sends another one is paused */
#define CLIENTS_REQUEST_COST 1024         /* bytes added to the size of each request */
#define CLIENTS_OUTPUT_HIGH  (1u << 20)   /* bytes queued for one client: reading from it pauses until half of them are sent */
#define CLIENTS_OUTPUT_SLOW  (64u << 20)  /* bytes kept for one client: beyond, it is closed if it makes no progress */
#define CLIENTS_OUTPUT_MAX   (512u << 20) /* bytes queued for one client: beyond, a reply is dropped, and an error sent in its place */
#define CLIENTS_SHARE        (64u << 10)  /* bytes that may always be kept for a client, even if all together exceed held_max */
#define CLIENTS_MISTAKES_MAX 100          /* invalid lines before a client is closed */
#define CLIENTS_PATIENCE_MS  20000        /* for the TLS handshake, and for progress: kernels take bytes in large portions */
#define CLIENTS_PROGRESS     4096         /* bytes sent or received that count as progress */

struct clients;

struct clients_config {
  struct stream_hub *hub;
  struct host_log *log;
  const char *node;      /* id of this node. Copied. */
  size_t line_max_bytes; /* longest line of a client */
  size_t held_max;       /* bytes kept for all connections; beyond, each client is limited to CLIENTS_SHARE */
  uint64_t idle_ms;      /* idle time after which a connection is closed */
  uint64_t patience_ms;  /* 0 = CLIENTS_PATIENCE_MS */
  struct tls *tls;       /* NULL = no TLS. Borrowed. */
  unsigned reserved;     /* file descriptors to leave for other uses */

  /* A request in the form that members use: the line without its newline (the byte after it is readable), and its envelope. Borrowed. */
  void (*line)(void *arg, struct slice line, const struct json_envelope *envelope);

  /* The same for a line with its newline, to be handled in a later loop iteration. Copies line. */
  void (*later)(void *arg, struct slice line);
  void *arg;
};

/* Copies config. Takes `fd`, a listening socket; -1 = no client port. Returns owned. */
struct clients *clients_new(const struct clients_config *config, int fd);

/* Whether a destination is the name of a client; *node is the member that it is connected to. */
bool clients_is_name(struct slice dest, struct slice *node);

/* Sends a line, newline included, to a client of this node. Does nothing if the client has disconnected. */
void clients_send(struct clients *c, struct slice dest, struct slice line);

/* Sends a request for a client without a connection here (cluster/http.h). `body` must have passed json_body_scan() and
 * client_protocol_reject_reason(). fn gets the body of the reply, once, in a later call. Returns a ticket; 0 = the member is stopping.
 * Borrows body. */
uint64_t clients_request(struct clients *c, struct slice body, void (*fn)(void *arg, struct slice body), void *arg);

/* Cancels a request: its fn is not called. */
void clients_forget(struct clients *c, uint64_t ticket);

/* Resumes reading from clients that have caught up. Call it before the loop waits, after stream_flush(). */
void clients_turn(struct clients *c);

size_t clients_count(const struct clients *c);

/* Adds the counts of refused connections to a JSON object (cluster/rejected_connections.h). */
void clients_write_rejections(const struct clients *c, struct buf *out);

/* Accepts no more connections and requests; queued replies are still sent. */
void clients_stop(struct clients *c);

/* Whether all queued replies have been sent. */
bool clients_written(const struct clients *c);

/* Closes all handles; the loop must run until they are closed. */
void clients_close(struct clients *c);
void clients_free(struct clients *c);

/* Appends the address and certificate of the client with this name; the name itself if it has no connection here. */
void clients_describe(const struct clients *c, struct slice name, struct buf *out);

#endif
