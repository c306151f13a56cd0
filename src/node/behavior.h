/* The interface of a node's service, implemented by src/script (a Lua program) and by C tests.
 *
 * The node calls these functions from its event loop, one at a time. Each may call the node back (send, answer, start operations); none
 * may free it. The functions of the Raft part may be NULL if no group is opened. */
#ifndef VORTEX_NODE_BEHAVIOR_H
#define VORTEX_NODE_BEHAVIOR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

struct node;

/* The result of applying a command; equal on every replica. */
struct node_apply_result {
  long long code;    /* 0, or the protocol code of an error */
  struct buf *value; /* the function appends the result as JSON, or the text of the error */
  bool switched;     /* set by apply_versioned: another version of the service applies the entries behind this one */
};

/* The answer to an operation of a Raft group. Slices are valid only during the call. */
struct node_answer {
  long long code;     /* 0, or the code of the error from apply */
  struct slice value; /* the result as JSON, or the error's text (empty if it comes from a session, which stores only the code) */
};

/* A message for the service. Slices are valid only during the call. */
struct node_message {
  struct slice src;         /* receiver of the answer: for a forwarded request, the client */
  struct slice dest;        /* this node's id */
  struct slice type;        /* body.type */
  struct slice body;        /* JSON text of the body, an object */
  struct slice msg_id;      /* number token; empty = the sender wants no answer */
  struct slice in_reply_to; /* number token; empty = not a reply */
  uint64_t arrival_ns;      /* arrival at the first node, on this node's clock */
  bool from_client;         /* src is neither a member nor a service */
  unsigned hops;            /* number of times it was forwarded */
};

enum node_init_result {
  NODE_INIT_DONE,    /* the service is ready */
  NODE_INIT_PENDING, /* it will call node_ready(); requests wait until then */
  NODE_INIT_FAILED,  /* it cannot start: init is answered with an error and the node stops with a failure */
};

struct node_behavior {
  void *self; /* first argument of each function */

  /* The node knows its id and members. init_ok is sent when this returns, unless it failed. */
  enum node_init_result (*init)(void *self);

  /* A request, or a reply to an id that node_line_rpc() never issued. */
  void (*message)(void *self, const struct node_message *message);

  /* Operation `token` is complete; `tag` is the one it was started with. status 0: an RPC has its reply (which may be of type "error"),
   * or a timer (reply NULL) has fired. Else ERROR_TIMEOUT or ERROR_STOPPED, reply NULL. */
  void (*complete)(void *self, uint64_t token, void *tag, int status, const struct node_message *reply);

  /* ---- Raft; `group` is the tag that the group was opened with ---- */

  /* Applies a committed command: in log order, on every replica. It must be deterministic: of the node, it may only call node_log and
   * node_timer. 0, or an error that stops the node (out of memory, endless execution), since this replica's state may then differ from
   * the others. */
  int (*apply)(void *self, void *group, uint64_t index, struct slice command, struct node_apply_result *result);

  /* The same for a command of node_group_propose_versioned() whose version is not 0. NULL = apply gets these, too. */
  int (*apply_versioned)(void *self, void *group, uint64_t index, uint64_t version, struct slice command, struct node_apply_result *result);

  /* Appends the whole state, for restore() here or on another replica; equal states give equal bytes. 0, or an error, already logged: no
   * snapshot is taken. */
  int (*snapshot)(void *self, void *group, struct buf *out);

  /* Replaces the state; an empty slice is the initial state. 0, or an error that stops the node. */
  int (*restore)(void *self, void *group, struct slice state);

  /* A child process begins or (false) ends encoding a snapshot. Meanwhile the first write to each page of memory copies the page, so the
   * service may put off work that writes much, such as garbage collection. May be NULL. */
  void (*child_running)(void *self, bool begins);

  /* Bytes of memory that the service uses: its growth tells whether a state may have become too large for the event loop. May be NULL. */
  size_t (*memory)(void *self);

  /* The service's name for people, such as the script's path. Borrowed. May be NULL. */
  const char *(*name)(void *self);

  /* Leadership or membership has changed: see node_group_status(). */
  void (*changed)(void *self, void *group);

  /* An operation of replica/group.h is complete. status 0, or an error listed there. answer: NULL unless a proposal has its result or
   * the error has a text, which is its value. */
  void (*answer)(void *self, uint64_t token, void *tag, int status, const struct node_answer *answer);

  /* While the node is stopping: whether there is work worth waiting for (at most NODE_STOP_TIMEOUT_NS). */
  bool (*busy)(void *self);

  /* The last call. Lines sent from within it are still written. */
  void (*stop)(void *self);
};

#endif
