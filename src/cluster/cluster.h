/* A member of a real cluster: the transport (host/transport.h) that connects its node to peers and clients over TCP (cluster/peers.h,
 * cluster/clients.h).
 *
 * The transport sends the node its init message. It delivers each line to its destination: another member, a client of this member, a
 * client of another member by way of that member, or the node itself. Lines to Maelstrom's services go to the node, which runs them
 * (cluster/services.h).
 *
 * The cluster's own Raft group (lua/vortex/cluster.lua) decides on the members, and calls cluster_set_members(). After SIGTERM, the node
 * first gets a message of type "vortex.leave": it transfers its leadership, then calls cluster_leave(). */
#ifndef VORTEX_CLUSTER_CLUSTER_H
#define VORTEX_CLUSTER_CLUSTER_H

#include "cluster/membership.h"
#include "cluster/tls.h"

#define CLUSTER_SEGMENT_BYTES (64u << 20) /* size of a segment of the log */

struct backup_store;
struct cluster;
struct host;
struct identity;
struct transport;

struct cluster_config {
  const char *node;              /* id of this node (membership_valid_id) */
  struct membership membership;  /* members and founders, for the first start. Later the folder has the list, and a warning names the
                                    differences. Empty = the folder must have it */
  const char *cluster;           /* the cluster's id; "" = take it from the folder */
  const char *folder;            /* the data folder */
  const struct address *listen;  /* where to listen for members; NULL = at this node's address in the member list */
  const struct address *clients; /* where to listen for clients; NULL = no client port */
  const struct address *http;    /* where to listen for HTTP; NULL = no HTTP port */
  const struct address *https;   /* the same with TLS */
  const char *log_file;          /* NULL = stderr */
  struct tls_files tls;          /* for members and clients; without TLS, only loopback addresses are accepted */
  bool insecure;                 /* accept other addresses without TLS */
  uint64_t idle_ms;              /* idle time after which a client's connection is closed */
  const char *http_name;         /* host name that HTTP clients may use beside the address; NULL = none */
  uint64_t lone_wait_ns;         /* how long a member that has always been alone listens for others before it serves */
  bool wants_to_join;            /* --join is given, though the folder has a member list */

  /* Only for the first start after a join, else NULL. Such a member ends if it is refused before it has met any other. Gets, at the end,
   * whether it has met one, or another process runs on its folder: then it has to stay on the member list. */
  bool *must_stay;

  /* Appends a hash of the script and of everything it has loaded, as text. Called when the node starts. */
  void (*script_hash)(void *arg, struct buf *out);
  void *script_hash_arg;
};

/* Creates the transport of a member: locks its folder, and listens. Borrows config for the transport's life. 0, or -1 after logging the
 * reason; close and free *transport in either case. Its `self` is the struct cluster. */
int cluster_open(struct host *h, const struct cluster_config *config, struct transport *transport);

/* Replaces the member list by `json`, {"id":"host:port",…}: saves it, connects to new members and disconnects removed ones. An older
 * version than the known one changes nothing. False: `json` is not a member list. The node has to be told as well (node_set_members). */
bool cluster_set_members(struct cluster *c, uint64_t version, struct slice json);

/* Appends a JSON object for status: {"cluster","node","incarnation","founders","version","members","peers","clients","refused",
 * "segment_in_hand"}. "refused" counts rejected connections on the members' port; "segment_in_hand" tells whether the next log segment is
 * preallocated. */
void cluster_describe(const struct cluster *c, struct buf *out);

/* Appends a JSON object for metrics: {"syncs","proposals"
 * (host/histogram.h),"failed_proposals":{ERROR:COUNT},"rejected":{PORT:{KIND:COUNT}}, "log_lost"}, and the fields of upkeep_write(). */
void cluster_measure(const struct cluster *c, struct buf *out);

struct backup_store *cluster_backup(struct cluster *c);

/* The identity of this member, with its data folder. Borrowed. */
struct identity *cluster_identity(struct cluster *c);

/* Whether a member of this id has ever been connected to this one. */
bool cluster_has_met(const struct cluster *c, const char *id);

/* Appends who a client is, for the log. `name` is the src of its message. */
void cluster_describe_client(const struct cluster *c, struct slice name, struct buf *out);

/* Leadership has been transferred: the node may stop. */
void cluster_leave(struct cluster *c);

#endif
