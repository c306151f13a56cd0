/* A node: one member of a cluster that speaks Maelstrom's protocol. It receives lines, calls handlers and sends lines.
 *
 * The node is responsible for identity (init), dispatch (requests, replies, forwarded requests), RPC and timers, and for rules that
 * protect it from bad input:
 *   - an invalid line is skipped, counted and logged: never fatal, never answered;
 *   - it sends only to members, known services and clients that have sent something;
 *   - a request is answered once, and an answer that is too late for a client is dropped;
 *   - lines that it originates right after init are held until their receivers can be expected to exist.
 * It uses its environment only through node/env.h and the service only through node/behavior.h. It has no threads and no global state: a
 * simulator runs a thousand nodes in one process.
 *
 * States: NEW --init--> RUNNING --node_stop--> STOPPING --(idle, or one second)--> STOPPED. */
#ifndef VORTEX_NODE_NODE_H
#define VORTEX_NODE_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "node/behavior.h"
#include "node/env.h"
#include "json/envelope.h"

#define NODE_MS_NS UINT64_C(1000000)
#define NODE_S_NS  UINT64_C(1000000000)

/* The advice for an entry that no member can apply. "%s:%llu": name of the group, and the entry. */
#define NODE_SKIP_ADVICE "If no member gets past it, start all of them with --skip %s:%llu, which leaves it out"

/* Limits for everything that the network could make grow. */
#define NODE_NAME_MAX_BYTES     255         /* of an id: src, dest, a member */
#define NODE_CLIENTS_MAX        65536       /* known clients; beyond, the one silent for longest is removed */
#define NODE_WAITING_MAX        10000       /* requests waiting for on_init; beyond, they are answered with error 11 */
#define NODE_WAITING_MAX_BYTES  (16u << 20) /* bytes of those requests */
#define NODE_WARNINGS_PER_S     100         /* warnings caused by others; beyond, they are only counted */
#define NODE_HELD_MAX_BYTES     (16u << 20) /* bytes of lines held after init; beyond, lines are sent at once */
#define NODE_HOPS_MAX           8           /* maximum number of times a request is forwarded */
#define NODE_RPC_TIMEOUT_MAX_NS (UINT64_C(1000000000) * NODE_S_NS) /* maximum timeout of an RPC; longer ones are reduced to it */
#define NODE_STOP_TIMEOUT_NS    NODE_S_NS                          /* time for running tasks when the node stops */

/* marker_idle_ns of a cluster member. Without the marker, later damage to the last flush would look like a torn write. */
#define NODE_MARKER_IDLE_NS (5 * NODE_MS_NS)

/* mark_every_ns of a cluster member. */
#define NODE_MARK_EVERY_NS (3 * NODE_S_NS)

/* An entry of a Raft group to skip, because no member can apply it. */
struct node_skip {
  struct slice group;
  uint64_t entry;
};

struct node_skips {
  const struct node_skip *list;
  size_t count;
};

struct node_config {
  size_t line_max_bytes;  /* longer lines are refused. Default 16 MiB. */
  uint64_t late_reply_ns; /* an answer to a client's request older than this is dropped; 0 = never. Default 4.5 s. */
  uint64_t hold_ns;       /* maximum time that originated lines are held after init; 0 = not at all. Default 1 s. */

  /* Raft */
  size_t segment_bytes;           /* of the durable log. 0 = 64 MiB */
  size_t block_bytes;             /* block size of the log: the unit that the disk writes completely or not at all. 0 = 4 KiB */
  uint64_t snapshot_bytes;        /* for groups that set none (replica/group.h). 0 = 4 MiB */
  uint64_t tail_entries;          /* likewise. 0 = the default of the core */
  uint64_t marker_idle_ns;        /* idle time after which the log confirms its last flush (wal_append_marker). 0 = never */
  uint64_t mark_every_ns;         /* least time between two comparisons of a group's replicas (replica/mark.c). 0 = never */
  const struct node_skips *skips; /* entries to skip (`serve --skip`): equal on all members, at each start, until no log has them. NULL =
                                     not supported. Borrowed. */
  const struct node_observer *observer; /* callbacks for a simulator that checks the whole cluster; NULL = none. Borrowed. */
};

/* The defaults of a Maelstrom node. */
struct node_config node_config_default(void);

enum node_state {
  NODE_NEW,
  NODE_RUNNING,
  NODE_STOPPING,
  NODE_STOPPED,
};

/* Counters of incoming and outgoing lines. */
struct node_stats {
  uint64_t received;     /* lines handed to node_receive */
  uint64_t skipped;      /* of those: malformed, too long, not for us, before init */
  uint64_t sent;         /* lines sent */
  uint64_t late_dropped; /* answers dropped because the client may have left */
  uint64_t late_replies; /* replies to RPCs that were over */
};

/* Creates a node. Copies config, env and behavior; what their `self` point to must outlive it. Returns owned. */
struct node *node_new(const struct node_config *config, const struct node_env *env, const struct node_behavior *behavior);

/* Frees a node in any state. Does not call the behavior. */
void node_free(struct node *n);

/* ---- for the environment ---- */

/* One line, without its newline (a trailing carriage return is ignored). `arrival_ns`: when it arrived, at most env.now(). Borrows line;
 * the bytes behind it must be readable by one (the newline). Blank lines are skipped silently. */
void node_receive(struct node *n, struct slice line, uint64_t arrival_ns);

/* The same for a line that the world has scanned itself: *e is its envelope, whose slices must not change during the call. Borrows e. */
void node_receive_scanned(struct node *n, struct slice line, const struct json_envelope *e, uint64_t arrival_ns);

/* A line was longer than the limit and was not kept. `head` is its beginning, for the log. */
void node_receive_too_long(struct node *n, struct slice head);

/* The process has stood still since `stopped_ns`, and `waiting_bytes` are in its input. Call it before these are passed on. If more may
 * wait at the writer, the node sends itself a probe, and lines count as delayed by the pause until that returns. */
void node_resumed(struct node *n, uint64_t stopped_ns, size_t waiting_bytes);

/* Time has passed: runs what is due and asks the world for the next wake-up. */
void node_wake(struct node *n);

/* Ends the node in order: RPCs that wait fail with ERROR_STOPPED, tasks get NODE_STOP_TIMEOUT_NS, then behavior.stop runs. A second call
 * ends it at once. node_state() becomes NODE_STOPPED in this call or in a later node_receive/node_wake. */
void node_stop(struct node *n);

enum node_state node_state(const struct node *n);

/* Whether the service could not start (NODE_INIT_FAILED, or node_fail): the process should end with a failure. */
bool node_failed(const struct node *n);

/* Whether it failed because its disk cannot keep what the node must remember, and for no other reason: another start may succeed. */
bool node_failed_by_disk(const struct node *n);

const struct node_stats *node_stats(const struct node *n);

/* Sends what is held since init: for a process that ends without node_stop. */
void node_flush(struct node *n);

/* ---- identity: valid from init on ---- */

struct slice node_id(const struct node *n);
size_t node_member_count(const struct node *n);
struct slice node_member(const struct node *n, size_t i); /* in the order of init's node_ids */
bool node_is_member(const struct node *n, struct slice name);

/* Members may come and go while the cluster runs (not under Maelstrom): these are all of them now. This node stays one of them for
 * itself. Names have at most NODE_NAME_MAX_BYTES. Borrows names. */
void node_set_members(struct node *n, const struct slice *names, size_t count);

/* Who the cluster began with: the first voters of Raft groups that name none. The same on all members, for ever: those of the first init,
 * or of its "founders" if it has them. */
size_t node_founder_count(const struct node *n);
struct slice node_founder(const struct node *n, size_t i);

/* ---- for the service ---- */

/* Ends NODE_INIT_PENDING: requests that waited are handled now, in arrival order. */
void node_ready(struct node *n);

/* The service cannot go on (on_init raised after its first yield): stops the node at once, and node_failed() is true. */
void node_fail(struct node *n);

/* The same, and it is the disk's fault: node_failed_by_disk() is true as well, unless the node has failed already. */
void node_fail_by_disk(struct node *n);

/* Whether one more warning that a peer or a client can provoke may be written: at most NODE_WARNINGS_PER_S a second. The others are
 * counted, and their number is logged. */
bool node_may_warn(struct node *n);

uint64_t node_now(const struct node *n);
uint64_t node_random(const struct node *n);
void node_log(const struct node *n, enum log_level level, const char *format, ...) __attribute__((format(printf, 3, 4)));
void node_log_text(const struct node *n, enum log_level level, struct slice text);

/* What answering a request takes. Lives in the service's memory: node_request_size() bytes, laid out by node_request_init(). */
struct node_request {
  uint64_t arrival_ns;
  uint32_t src_len;
  uint32_t msg_id_len; /* 0 = the sender wants no answer */
  uint32_t hops;
  bool from_client;
  bool answered; /* answered, forwarded, or dropped as late */
  bool late;     /* dropped as late */
  char text[];   /* src, then the msg_id token */
};
size_t node_request_size(const struct node_message *message);
void node_request_init(struct node_request *request, const struct node_message *message);
static inline struct slice node_request_src(const struct node_request *r)
{
  return slice_of(r->text, r->src_len);
}

/* Sending: every line is begun, its body's members are appended to the buffer that node_line_begin() returns, and it is finished by
 * exactly one of the other functions. The members are `"type":"..."` first, then `,"key":value` each; the core adds msg_id and
 * in_reply_to behind them. Between begin and finish no other function of the node may be called.
 *
 * node_line_begin: NULL with *error set to ERROR_NOT_INITIALIZED or ERROR_DESTINATION; nothing is begun then. */
struct buf *node_line_begin(struct node *n, struct slice dest, int *error);

/* Sends the line without an id of ours: nobody waits for an answer. */
void node_line_send(struct node *n);

/* Sends the line as a request of ours. The operation completes with the reply, or with ERROR_TIMEOUT after timeout_ns (counted from when
 * the line leaves, if it is held), or with ERROR_STOPPED. Returns its token, which is the line's msg_id. While the node is stopping the
 * line is not sent and the operation completes in the next node_wake, with ERROR_STOPPED. */
uint64_t node_line_rpc(struct node *n, uint64_t timeout_ns, void *tag);

/* Begins the answer to a request: as node_line_begin, with errors ERROR_ANSWERED, and ERROR_LATE if the client may have left (logged
 * here, and the request counts as answered). A request that wants no answer gives ERROR_NOT_SUPPORTED. */
struct buf *node_reply_begin(struct node *n, struct node_request *request, int *error);

/* Sends the answer; the request is answered. */
void node_reply_send(struct node *n, struct node_request *request);

/* Answers with an error body {type: "error", code, text}. Text that is not UTF-8 is repaired. Errors as node_reply_begin. */
int node_reply_error(struct node *n, struct node_request *request, long long code, struct slice text);

/* Hands a client's request to another member, which answers the client itself; the request carries its age. `body` is the request's body
 * as JSON text. The request counts as answered. ERROR_DESTINATION: not another member. ERROR_ANSWERED. ERROR_NOT_SUPPORTED: not from a
 * client. ERROR_TOO_LARGE: NODE_HOPS_MAX. ERROR_LATE: dropped, as in node_reply_begin. */
int node_forward(struct node *n, struct node_request *request, struct slice dest, struct slice body);

/* Starts a timer; completes with status 0 after delay_ns, in the order of (deadline, start). Returns its token. Works before init. */
uint64_t node_timer(struct node *n, uint64_t delay_ns, void *tag);

/* Forgets an operation: it never completes. Unknown tokens are ignored. */
void node_cancel(struct node *n, uint64_t token);

#endif
