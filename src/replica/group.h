/* Raft groups of a node, as its service uses them.
 *
 * A group is a replicated state machine, which the service implements (node/behavior.h: apply, snapshot, restore). This module drives
 * the Raft core (raft/raft.h), stores the entries of all groups in one durable log (wal/wal.h), exchanges JSON messages whose types
 * begin with "raft_", and forwards proposals to the leader.
 *
 * Proposals are applied at most once (thesis 6.3). A node's proposals to a group belong to a session. An entry {open, nonce} opens it,
 * and its id is that entry's index. Each proposal has a sequence number in its session and is resent with the same number until it has a
 * result or times out. All replicas keep the results that the node may still ask for, and never apply a proposal twice. A newer session
 * of the same node, or its removal from the group, ends the session: proposals of an ended session are skipped on every replica.
 *
 * Order of a turn: append to the log; send messages whose part of the log is durable; apply entries that are committed and durable here;
 * complete operations; set the next deadline. The core is never stepped while an update is carried out. */
#ifndef VORTEX_REPLICA_GROUP_H
#define VORTEX_REPLICA_GROUP_H

#include "node/node.h"

#define NODE_GROUPS_MAX           256
#define NODE_GROUP_NAME_MAX_BYTES 64
#define NODE_PROPOSALS_IN_FLIGHT  1024  /* sent and unanswered, per node and group; more wait in the node */
#define NODE_PROPOSALS_MAX        65536 /* waiting or in flight, per node and group; beyond: ERROR_BUSY */
#define NODE_PROPOSALS_MAX_BYTES                                                                                                           \
  (4u << 20) /* bytes of their commands, without the last one; beyond: ERROR_BUSY. More could not be answered in time. */
#define NODE_PROPOSAL_MAX_BYTES (4u << 20)          /* one command; beyond: ERROR_TOO_LARGE */
#define NODE_RESULT_MAX_BYTES   (4u << 20)          /* one result; beyond, the command is applied but ends with code 13, on every replica */
#define NODE_RESULTS_MAX_BYTES  (64u << 20)         /* stored results of one session; beyond: code 13 as well */
#define NODE_RESULT_TEXT_MAX    4096                /* bytes of an error's text; the rest is cut off */
#define NODE_SNAPSHOT_MAX_BYTES (UINT64_C(1) << 38) /* one snapshot; a larger one is neither taken nor accepted from another member */
#define NODE_APPLY_TURN_NS      NODE_MS_NS /* after which the rest of the entries waits for the next turn; limits no call of `apply` */

struct node_group;

struct node_group_config {
  struct slice name;          /* unique in the node, and the key of the group's log. Empty = "main". Allowed: A-Z a-z 0-9 _ . - */
  const struct slice *voters; /* initial voters; copied. NULL = all founding members of the cluster */
  size_t voter_count;
  const struct slice *learners; /* initial learners */
  size_t learner_count;
  uint64_t election_timeout_ns; /* 0 = 300 ms. See raft/raft.h. */
  uint64_t heartbeat_ns;        /* 0 = 100 ms; less than half the election timeout */
  uint64_t snapshot_bytes;      /* the log growth that triggers a snapshot, at least the size of the last one. 0 = 4 MiB */
  uint64_t tail_entries;        /* entries kept before a snapshot. 0 = 1,024 */
  uint64_t snapshot_max_bytes;  /* 0 = NODE_SNAPSHOT_MAX_BYTES; at most that */
  bool may_be_old;              /* it may have run here before, and been closed while a damaged log was replaced */
  void *tag;                    /* passed to the behavior */
};

/* Opens a group. It starts at init, or at once if the node is initialized. Copies config. Owned by the node. NULL with *error:
 * ERROR_MALFORMED (invalid or duplicate name, heartbeat too slow), ERROR_TOO_LARGE (NODE_GROUPS_MAX). The initial members are those of
 * the first start. If one of them is not in the cluster, the node logs this and fails. */
struct node_group *node_group_open(struct node *n, const struct node_group_config *config, int *error);

/* Whether all names are members of the cluster. If not, appends a text with the unknown name and the members. The node must be
 * initialized. */
bool node_group_members_known(const struct node *n, const struct slice *names, size_t count, struct buf *why);

/* ---- operations: each returns a token and completes later by behavior.answer with it; node_cancel() forgets it ---- */

/* Proposes a command (any JSON; it is converted to canonical form), which is applied at most once on every replica. Answers:
 *   0                  answer->code and value are the result of apply
 *   ERROR_UNAVAILABLE, ERROR_NO_QUORUM, ERROR_BUSY, ERROR_DISK_FULL, ERROR_TOO_LARGE, ERROR_STOPPED
 *                      the command was not applied and never will be
 *   ERROR_TIMEOUT      it may have been applied, or may still be */
uint64_t node_group_propose(struct node_group *g, struct slice command, uint64_t timeout_ns, void *tag);

/* The same with a number below 2^53 beside the command, for behavior.apply_versioned: no command can imitate it. Members without
 * HELLO_KNOWS_SCRIPTS (cluster/hello.h) cannot read such an entry, unless the number is 0. */
uint64_t node_group_propose_versioned(struct node_group *g, uint64_t version, struct slice command, uint64_t timeout_ns, void *tag);

/* Linearizable read on any member (ReadIndex, thesis 6.4). Answer 0: during this call of behavior.answer, the local state includes
 * everything that was committed when node_group_read() was called. Else ERROR_NO_QUORUM, ERROR_UNAVAILABLE (not a member),
 * ERROR_DISK_FULL (a full log lacks the entries), ERROR_STOPPED. */
uint64_t node_group_read(struct node_group *g, uint64_t timeout_ns, void *tag);

/* Changes the members; any node may ask, and the leader carries it out. Answer 0: the new configuration is committed. ERROR_TIMEOUT: it
 * may still happen. ERROR_MALFORMED: no voters, a duplicate name, or one that is not in the cluster; the answer's value says which. */
uint64_t node_group_change(struct node_group *g, const struct slice *voters, size_t voter_count, const struct slice *learners,
                           size_t learner_count, uint64_t timeout_ns, void *tag);

/* Transfers leadership; an empty name = to the voter with the longest log. Answer 0: that voter leads (for an empty name: another member
 * than before). */
uint64_t node_group_transfer(struct node_group *g, struct slice to, uint64_t timeout_ns, void *tag);

/* Requests a snapshot of the applied state, whatever the log's size. It is taken in a turn of its own, unless nothing was applied since
 * the last one. In the status, "taking" ends, and "index" is that of the last durable snapshot. */
void node_group_snapshot(struct node_group *g);

/* ---- status ---- */

bool node_group_leads(const struct node_group *g);
struct slice node_group_leader(const struct node_group *g); /* empty = unknown */

/* Appends the group's status as a JSON object:
 *   {"name","id","role","term","leader","vote","commit","applied","last","durable","first",
 *    "snapshot":{"index","term","bytes","taking"},"voters":[…],"learners":[…],"old_voters":[…](if joint),"changing","transferring_to",
 *    "peers":{"n2":{"state","match","next","in_flight","recent"}}(of a leader),
 *    "sessions":[{"id","node","results"}],"proposals":{"waiting","in_flight"},"log_bytes","digest",
 *    "compared","difference":{"entry","of","members":[…],"majority","excluded","text"}(if replicas differ)} */
void node_group_status(const struct node_group *g, struct buf *out);

/* The id of a member in the Raft core: a hash of its name, never 0. */
uint64_t node_group_member_id(struct slice name);

#endif
