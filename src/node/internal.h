/* Declarations shared by the files of this module. Private to node.
 *
 *   node.c      creation, stop, identity
 *   receive.c   incoming lines: validation, dispatch, replies, init, forwarded requests
 *   send.c      outgoing lines: writing, holding after init, answers, forwarding
 *   backlog.c   the age of input after a pause
 *   op.c        pending operations: RPCs, timers, those of Raft groups
 *   endpoint.c  known members, services and clients
 *   replica.h   interface to the Raft groups */
#ifndef VORTEX_NODE_INTERNAL_H
#define VORTEX_NODE_INTERNAL_H

#include "base/assert.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/heap.h"
#include "base/map.h"
#include "node/endpoint.h"
#include "node/node.h"
#include "node/replica.h"
#include "json/envelope.h"

#define FORWARD_TYPE "vortex.forward" /* type of the message that carries a forwarded request between members */

struct op;

/* Runs when the deadline of an operation has come. It must free, disarm or arm the operation. */
typedef void (*op_fn)(struct node *n, struct op *op);

/* A pending operation. It is in node->ops under its token, and in node->timers while it has a deadline. */
struct op {
  struct heap_entry timer; /* must be first: a heap entry is cast to its operation */
  op_fn due;
  void (*forget)(void *subject); /* frees the subject of an operation that the service cancels */
  int status;                    /* status if the deadline passes */
  uint64_t token;
  uint64_t timeout_ns;
  void *tag;
  struct endpoint *peer; /* the endpoint that must reply to an RPC; holds a reference. NULL = no RPC */
  void *subject;         /* Raft operations: the proposal, read or request; NULL = complete, only the answer is pending */
  struct op *next_free;
};

/* A line held since init. */
struct held {
  struct list link;
  struct endpoint *to; /* holds a reference */
  struct op *rpc;      /* the operation that waits for its reply, or NULL */
  uint64_t token;      /* token of `rpc`, to detect that it was cancelled */
  size_t len;
  char line[];
};

/* A request that waits for on_init. */
struct deferred_request {
  struct list link;
  uint64_t arrival_ns;
  size_t len;
  char line[]; /* followed by a newline */
};

/* Input that has piled up behind the pipe during a pause. */
struct backlog {
  uint64_t delay_ns; /* lines may have been sent this much earlier than they arrive; 0 = no backlog */
  uint64_t stopped_ns;
  uint64_t resumed_ns;
  uint64_t line_ns; /* time of the last line */
  uint64_t probes;  /* number of the last probe */
};

struct groups;

struct node {
  struct node_config config;
  struct node_env env;
  struct node_behavior behavior;
  struct buf *captured_log; /* receives log lines instead of the environment, in a child process; NULL = not in use */
  enum node_state state;
  bool failed;
  bool failed_by_disk;
  struct node_stats stats;

  /* identity */
  struct endpoint *self; /* NULL before init */
  struct endpoints endpoints;
  struct endpoint **founders; /* founding members of the cluster; NULL = the current ones. Owned. */
  size_t founder_count;

  /* operations */
  struct heap timers;
  struct map ops; /* token -> struct op */
  struct op *free_ops;
  uint64_t first_rpc_id; /* message ids of this node's RPCs are first_rpc_id … next_rpc_id - 1 */
  uint64_t next_rpc_id;
  int64_t forwards;       /* number of requests forwarded */
  uint64_t next_timer;    /* tokens of timers have the top bit set */
  uint64_t turn_ns;       /* time of the last timer run: no deadline is set before it */
  uint64_t wake_asked_ns; /* requested wake-up; UINT64_MAX = none */

  /* a line being written */
  struct buf line_head; /* common beginning of all lines, up to the destination */
  struct buf line;
  struct endpoint *line_to; /* NULL = no line is being written */

  /* lines held since init */
  bool holding;
  struct list held;
  size_t held_bytes;

  /* requests that wait for on_init */
  bool ready;
  struct list waiting;
  size_t waiting_count;
  size_t waiting_bytes;

  const struct node_replica *replica; /* NULL = no Raft group has been opened */
  struct groups *groups;              /* state of the Raft module. Owned. */
  bool applying;                      /* apply, snapshot or restore is running: the service must not call the node */
  struct buf init_token;              /* token of the id of init's envelope, for the disk */

  /* reading */
  struct backlog backlog;
  struct buf scratch;      /* of json_envelope_scan */
  struct buf names;        /* unescaped names of init and of forwarded requests */
  uint64_t warn_window_ns; /* start of the current second of warnings */
  unsigned warn_count;
  uint64_t warn_suppressed;
};

/* op.c */
struct op *op_new(struct node *n, op_fn due, void *tag);
struct op *op_new_rpc(struct node *n, struct endpoint *peer, void *tag); /* its token is the message id */
void op_expire(struct node *n, struct op *op);                           /* the op_fn of timers and RPCs: completes with op->status */
void op_free(struct node *n, struct op *op);
void op_arm(struct node *n, struct op *op,
            uint64_t deadline_ns); /* a deadline in the past means the next wake-up, in the order of the calls */
void op_arm_after(struct node *n, struct op *op, uint64_t delay_ns); /* delay_ns may be any value */
void op_disarm(struct node *n, struct op *op);
void op_run_due(struct node *n);
void op_fail_rpcs(struct node *n);
void op_complete(struct node *n, struct op *op, int status, const struct node_message *reply);
void op_answer(struct node *n, struct op *op, int status, const struct node_answer *answer); /* Raft operations */

/* send.c */
void send_prepare(struct node *n);                              /* after init has set the node's id */
void send_release(struct node *n, const struct endpoint *only); /* only: lines to this endpoint; NULL = all */
void send_forget_held(struct node *n);

/* receive.c */
void receive_forget_waiting(struct node *n);
void receive_refuse_waiting(struct node *n);
void receive_refuse(struct node *n, const struct node_message *message, int error, struct slice text);
void receive_init(struct node *n, const struct json_envelope *e, uint64_t arrival_ns);

void receive_skip(struct node *n, struct slice line, size_t offset, const char *reason);

/* backlog.c */
uint64_t backlog_arrival(struct node *n, uint64_t arrival_ns);             /* corrects the time of a line */
bool backlog_receive_probe(struct node *n, const struct json_envelope *e); /* false: another message from this node to itself */

/* node.c */
void node_stop_if_idle(struct node *n); /* called at the end of each call from the environment */
void node_log_args(const struct node *n, enum log_level level, const char *format, va_list args) __attribute__((format(printf, 3, 0)));

#endif
