/* Declarations shared by the files of the Raft driver. Private to replica.
 *
 *   raft_bootstrap.c   the initial members of a group
 *   raft_group.c       start, turns and stop of the groups; steps of the core; members by name and by id
 *   raft_storage.c     log, disk operations, recovery
 *   raft_rejoin.c      replacing a damaged log
 *   raft_send.c        sends the core's messages once the log is durable
 *   raft_receive.c     receives messages whose types begin with "raft_"
 *   proposal_origin.c  proposals at the node that makes them: session, retries, results
 *   proposal_leader.c  proposals at the leader: batches, duplicates, results
 *   leader_hint.c      the leader as far as it is known, or whom to ask
 *   raft_read.c        linearizable reads
 *   admin_request.c    membership changes and leadership transfers
 *   raft_apply.c       applies committed entries
 *   raft_skip.c        entries that are skipped by configuration
 *   raft_snapshot.c    snapshots: taking, receiving, restoring
 *   mark.c             entries at which replicas hash their states (mark.h)
 *   verdict.c          compares the hashes
 *   repair.c           replaces a state that differs from the majority's
 *   replay.c           applies the log of a member that does not run
 *   raft_status.c      status
 *
 * The path of a proposal: node_group_propose() → proposals_turn() → leader_append_proposals(), at the leader → group_step() →
 * storage_append() and group_send() → group_apply() → proposals_result() → groups_answer().
 *
 * Calls of the service never step a core. They are queued, and a turn is scheduled. So everything that arises in one turn of the event
 * loop becomes one append and one message, and no core is stepped while its update is carried out. */
#ifndef VORTEX_REPLICA_RAFT_INTERNAL_H
#define VORTEX_REPLICA_RAFT_INTERNAL_H

#include "base/list.h"
#include "base/memory.h"
#include "base/mix.h"
#include "node/dedup_window.h"
#include "node/internal.h"
#include "raft/raft.h"
#include "replica/group.h"
#include "replica/mark.h"
#include "replica/observer.h"
#include "replica/raft_wire.h"
#include "replica/replay.h"
#include "replica/session.h"
#include "wal/wal.h"

#define GROUP_NAMES_MAX 4096            /* node names learned from messages and the log; bounds memory */
#define RANDOM_BITS(x)  ((x) >> 11 | 1) /* random number below 2^53, not 0: it survives JSON parsers that use doubles */

/* ---- proposals of this node ---- */

#define ATTEMPTS_MAX 8 /* unanswered attempts remembered per proposal; with more, it counts as possibly appended for good */

struct proposals;

/* A proposal of this node, or the opening of its session. */
struct proposal {
  struct list link;
  struct proposals *queue; /* current queue; NULL = none */
  struct node_group *group;
  struct op *op;     /* the service's operation; NULL: opening of the session */
  uint64_t sequence; /* 0 = not assigned yet */
  uint64_t at_ns;    /* in flight: time of the last attempt; paused: time of the next one */
  bool appended;     /* this node has appended it as leader, so it may be applied */
  bool maybe_appended;
  uint64_t began_ns; /* only for env.proposal_ended */
  uint64_t last_attempt;
  unsigned open_attempts; /* attempts that were sent, may be appended, and are unanswered */
  uint64_t attempts[ATTEMPTS_MAX];
  int refusal; /* error of the last refused attempt; 0 = none */
  uint64_t version;
  size_t len;
  char command[]; /* canonical */
};

struct proposals {
  struct list items;
  size_t count;
};

/* This node's session. Its unanswered proposals are in the ring, with sequences lowest … next - 1. */
struct group_session {
  uint64_t id; /* 0 = none */
  uint64_t nonce;
  uint64_t next;
  uint64_t lowest;
  struct proposal **ring; /* by sequence % NODE_PROPOSALS_IN_FLIGHT; NULL before the first session. Owned. */
};

/* A node to send requests to: the leader of a term. id 0 = unknown. term 0 = a guess: that node will refuse, and may name the leader. */
struct leader_hint {
  uint64_t id;
  uint64_t term;
};

/* ---- proposals of other nodes, at a leader ---- */

struct forwarded_proposal {
  struct list link;
  uint64_t from;
  uint64_t attempt;
  struct wire_command command; /* its slices point into `bytes` */
  char bytes[];
};

/* What a leader remembers about another node's session during its term. */
struct origin {
  uint64_t from;
  uint64_t session;
  uint64_t below;
  struct dedup_window attempts;                    /* attempts received, to drop duplicates */
  uint64_t pending[NODE_PROPOSALS_IN_FLIGHT / 64]; /* bit sequence % NODE_PROPOSALS_IN_FLIGHT: appended in this term, not applied yet */
  struct buf results;                              /* results collected for one raft_result message: its fields after "session" */
  bool several;                                    /* `results` has more than one */
};

/* ---- reads and admin requests of this node ---- */

struct read {
  struct list link;
  struct node_group *group;
  struct op *op;
  uint64_t context; /* 0 = not passed to the core yet */
  uint64_t index;   /* read index; UINT64_MAX = not confirmed yet */
};

enum admin_request_kind {
  ADMIN_CHANGE,
  ADMIN_TRANSFER,
};

struct admin_request {
  struct list link;
  struct node_group *group;
  struct op *op;
  enum admin_request_kind kind;
  uint64_t number; /* repeated in the reply */
  uint64_t next_ns;
  bool sent;
  bool heard; /* the node asked last has answered, other than that it does not lead */
  struct leader_hint asked;
  struct raft_configuration target;
  uint64_t since; /* committed_configuration_index at the last check */
  uint64_t at;    /* the leader's committed_configuration_index, as it has reported it */
  uint64_t to;
  struct leader_hint from; /* leader when the request began */
};

/* An admin request at the leader, until its result is known: the change is committed, or ReadIndex has confirmed that this leader is
 * current. */
struct admin_reply {
  struct list link;
  uint64_t from;
  uint64_t request;
  uint64_t term;                    /* this leader's term */
  uint64_t last;                    /* last log entry when the request arrived */
  uint64_t context;                 /* ReadIndex context that confirms it; 0 = not needed */
  bool confirmed;                   /* the read has been confirmed */
  struct raft_configuration target; /* the requested members; empty: a transfer to this node */
};

/* ---- a group ---- */

/* Phase of a group's turn: first steps, each with its append and its messages, then applying committed entries, then answers to the
 * service. */
enum group_phase {
  PHASE_IDLE,
  PHASE_STEP,  /* the core is stepped, its update carried out */
  PHASE_SENT,  /* the append has been handed over, and the messages sent */
  PHASE_APPLY, /* the service applies */
};

/* A message that waits for the log to become durable. */
struct delayed_message {
  struct raft_message message;
  uint64_t term;                            /* the core's term when it was created */
  struct raft_configuration *configuration; /* owned: what an install's points to */
};

enum snapshot_kind {
  SNAPSHOT_NONE,
  SNAPSHOT_MAKING, /* in a child process */
  SNAPSHOT_OWN,
  SNAPSHOT_RECEIVED,
  SNAPSHOT_FETCHED, /* for a repair */
};

struct node_group {
  struct groups *groups;
  struct buf name;
  struct node_group_config config; /* its slices are not valid */
  struct raft_configuration first; /* initial members from the config; empty with all_members */
  bool all_members;
  struct raft *raft;      /* NULL = not started */
  unsigned number;        /* its group number in the log */
  uint64_t checked_from;  /* the first entry that was not recovered from the disk; 0 = all were */
  uint64_t sequence_base; /* the log's sequence before the core's first one: the core counts from 1 at each start */
  uint64_t persisted;     /* newest durable sequence that the core knows */
  enum group_phase phase;
  bool begun;    /* the core has been stepped */
  bool due;      /* scheduled for the next turn */
  bool touched;  /* its deadlines may have changed */
  bool log_lost; /* the group's part of the log was lost and is being restored */
  struct op *timer;
  uint64_t timed_ns; /* last time that `timer` fired */
  uint64_t commit;
  uint64_t applied;
  uint64_t applied_term;
  uint64_t digest;
  struct sessions *sessions;
  struct raft_configuration members; /* configuration at `applied` */

  /* messages */
  struct delayed_message *delayed;
  size_t delayed_count;
  size_t delayed_cap;

  /* own proposals */
  struct group_session session;
  struct proposal *opening;
  struct proposals waiting;   /* no sequence yet */
  struct proposals ready;     /* to be sent or resent, by sequence, after the opening */
  struct proposals in_flight; /* an attempt is unanswered; ordered by at_ns */
  struct proposals paused;    /* refused, to be resent later; ordered by at_ns */
  struct leader_hint leader;
  struct leader_hint hint;      /* leader named in refusals, for nodes that are not members */
  size_t guess;                 /* next node to ask without a hint */
  uint64_t leaderless_since_ns; /* since when the core knows no leader */
  uint64_t attempts;
  size_t proposal_count; /* unanswered proposals */
  size_t proposal_bytes; /* of their commands */

  /* proposals of others */
  struct list forwarded;
  struct map origins; /* struct origin by session, for the term origins_term */
  uint64_t origins_term;

  struct list reads; /* ascending contexts, then those without one */
  uint64_t context;
  struct list requests; /* struct admin_request, newest first */
  uint64_t admin_request_numbers;
  struct list replies; /* struct admin_reply, newest first */
  size_t admin_reply_count;

  /* snapshots */
  enum snapshot_kind snapshot; /* being encoded or becoming durable */
  uint64_t snapshot_index;
  uint64_t snapshot_term;
  struct buf incoming;
  struct raft_configuration incoming_members;
  bool snapshot_asked;           /* one was requested, whatever the log's size */
  uint64_t bytes_since_snapshot; /* bytes applied since the last one */
  uint64_t grow_more;            /* factor on the log growth before the next one; doubled after a failure */
  bool snapshot_lacks_space;     /* a warning about missing disk space was logged */
  uint64_t last_size;
  uint64_t state_bytes;      /* size of the state when it was last encoded or restored */
  size_t state_memory;       /* the service's memory then */
  size_t encoding_memory;    /* … and when the current encoding began */
  uint64_t hash_index;       /* the mark that the running child hashes; 0 = none */
  uint64_t snapshot_sent_ns; /* when a chunk was last sent */
  uint64_t fork_ns;          /* next attempt to get a child */
  unsigned forks_refused;    /* consecutive attempts that failed */

  struct marks marks;
  struct repair repair;

  /* last values reported to the service */
  bool changed;
  enum raft_role last_role;
  uint64_t told_leader;
  uint64_t told_term;
};

/* A completed operation, reported to the service at the end of the turn. */
struct finished {
  uint64_t token;
  int status;
  bool has_value;
  long long code;
  size_t at; /* position of its value in finished_bytes */
  size_t len;
};

/* A node name seen in a message or in the log. */
struct known {
  uint64_t lost_ns; /* last warning that this member's log was lost; 0 = never */
  size_t len;
  char name[];
};

/* All groups of a node. */
struct groups {
  struct node *node;
  struct node_group **list;
  struct dict by_name;
  size_t count;
  size_t cap;
  struct wal *wal; /* NULL = not open */
  bool stopped;    /* no core is stepped any more */
  bool answering;
  bool turn_asked;
  bool full;             /* the disk is full, as last reported to the cores */
  bool log_reserve_low;  /* the log reserve is low, as last reported to the cores */
  bool rejoining;        /* the log has replaced a damaged one, and some group is not restored yet */
  size_t lost_count;     /* groups that are not restored, including those that are not waited for */
  uint64_t lost_ns;      /* since when no leader could restore them */
  uint64_t waited_ns;    /* last time that a group was being waited for */
  size_t excluded_count; /* groups from which this member is excluded */
  bool making;           /* a child process is encoding a snapshot */
  struct wal_op disk_op; /* current disk operation, for the error message */
  struct op *turn;
  struct op *retry;
  struct op *marker;
  uint64_t idle_ns; /* when the log became idle */
  uint64_t self;
  struct map names; /* id -> struct known */
  struct wire_names wire;
  struct wire_message in;

  /* the batch being proposed */
  struct proposed *batch;
  size_t batch_cap;
  struct buf batch_bytes;
  struct raft_entry *batch_entries;
  size_t batch_entry_cap;
  struct wal_entry *batch_payloads;
  size_t batch_payload_cap;

  struct finished *finished;
  size_t finished_count;
  size_t finished_cap;
  struct buf finished_bytes;
  struct buf told_bytes; /* values being reported to the service */

  struct replay_step *replayed; /* receives the applied command; NULL = this is no replay */
  struct buf outcome;
  struct buf scratch;
  struct buf state;          /* encoded state, for the observer's hash only */
  struct wal_entry *entries; /* entries of a message or append being built */
  size_t entry_cap;
};

/* ---- raft_group.c ---- */

/* The bytes of an event's entries or snapshot chunk. */
struct group_payload {
  const struct wal_entry *entries;
  size_t count;
  struct slice chunk;
};

/* Steps the core and carries out its update: first the append, then messages. Returns the core's error; after ERROR_INVARIANT the node
 * stops. Sets event->now_ns. */
int group_step(struct node_group *g, struct raft_event *event, const struct group_payload *payload);

int group_start(struct node_group *g); /* 0, or an error that has been logged */
bool groups_receive(struct node *n, struct slice line, const struct endpoint *from, const struct node_message *message);

/* Requests a turn, at the next node_wake. Only a turn flushes appends, applies and answers: all messages that arrive together share one
 * flush. */
void group_schedule(struct node_group *g);
struct node_group *groups_find(const struct groups *gs, struct slice name);
bool group_is_member(const struct node_group *g);

/* Whether this member's state differs from the majority's, and must reach nobody (repair.c). */
static inline bool group_is_excluded(const struct node_group *g)
{
  return g->repair.phase != REPAIR_NONE;
}

/* Answers an operation of an excluded member. */
void group_refuse_excluded(struct node_group *g, struct op *op);

/* Completes an operation: behavior.answer is called at the end of the turn. Copies value; NULL = none. */
void groups_answer(struct groups *gs, struct op *op, int status, long long code, const struct slice *value);

/* Logs an error and stops the node. */
void groups_fail(struct groups *gs, const char *format, ...) __attribute__((format(printf, 2, 3)));

struct slice groups_name(const struct groups *gs, uint64_t id); /* empty = unknown */
uint64_t groups_intern(struct groups *gs, struct slice name);   /* 0: GROUP_NAMES_MAX */

/* An entry's size for the core: 0 for no-ops and configurations, since the core creates them without knowing their encoded size. */
static inline uint32_t wire_entry_size(uint8_t type, struct slice bytes)
{
  return type == RAFT_COMMAND ? (uint32_t)bytes.len : 0;
}

/* ---- raft_bootstrap.c ---- */

/* Reads the initial members from the config; *all_members: it names none. False: no voters, duplicates, or too many. */
bool bootstrap_read(struct groups *gs, const struct node_group_config *config, struct raft_configuration *out, bool *all_members);

/* Determines the initial members when the log is open: from the log if the group has started before. 0, or an error that has been
 * logged. */
int bootstrap_settle(struct node_group *g);

/* ---- raft_storage.c ---- */

/* Opens and recovers the log. 0, or an error that has been logged. */
int storage_open(struct groups *gs);
int storage_recover_group(struct node_group *g); /* creates its core from the log */
void storage_append(struct node_group *g, const struct raft_storage_append *append, const struct group_payload *payload);
void storage_append_entry(struct groups *gs, unsigned number, uint8_t type,
                          struct slice bytes);                       /* appends an entry to a log group that has no Raft core */
unsigned storage_find_group(const struct wal *w, struct slice name); /* its number in the log; 0 = none */
void storage_pump(struct groups *gs);
void storage_tell_capacity(struct node_group *g); /* reports the disk space to its core */

/* ---- raft_rejoin.c ---- */

void rejoin_look(struct groups *gs);                     /* checks whether the recovered log still waits for other members */
void rejoin_begin(struct groups *gs);                    /* marks everything as lost in a new log that replaces a damaged one */
bool rejoin_has(const struct wal *w, struct slice name); /* whether the log marks a group as lost */
void rejoin_late(struct node_group *g);                  /* a group starts for the first time in this log */
void rejoin_settle(struct groups *gs);                   /* ends the rejoin once all groups are restored */
void rejoin_warn(struct groups *gs, uint64_t id);        /* logs that another member has lost its log */

/* ---- raft_send.c ---- */

void group_send(struct node_group *g, const struct raft_message *messages, size_t count); /* delayed messages go first */
void group_forget_delayed(struct node_group *g);
struct buf *group_line(struct node_group *g, uint64_t to, const char *type); /* begins a message; NULL = unknown destination */
void group_append_leader(const struct node_group *g, struct buf *line);      /* adds the known leader */

/* ---- proposal_origin.c ---- */

void proposals_turn(struct node_group *g, uint64_t now);
void proposals_fail(struct node_group *g, int error);
void proposals_renew_session(struct node_group *g);
void proposals_free(struct node_group *g);
uint64_t proposals_later(const struct node_group *g); /* time of the next turn; UINT64_MAX = none */

/* Outcomes of this node's proposals. */
void proposals_result(struct node_group *g, uint64_t session, uint64_t sequence, long long code, struct slice value);
void proposals_stale(struct node_group *g, uint64_t session, uint64_t sequence);
void proposals_opened(struct node_group *g, uint64_t session, uint64_t nonce);
void proposals_refused(struct node_group *g, uint64_t session, uint64_t sequence, uint64_t attempt, int error, bool unsure);

/* Compares this node's session with the replicated table, which is valid up to an index. */
void proposals_check_session(struct node_group *g, uint64_t index);

/* Removes the next ready proposal from its queue; NULL = none. */
struct proposal *proposals_take(struct node_group *g);
void proposal_appended(struct proposal *p);
void proposal_not_appended(struct proposal *p, int error, uint64_t now);
void proposal_command(const struct node_group *g, const struct proposal *p, struct wire_command *out);

/* ---- leader_hint.c ---- */

bool group_is_leader(const struct node_group *g);
struct leader_hint group_leader(const struct node_group *g);      /* known or hinted leader; id 0 = unknown */
struct leader_hint group_find_leader(const struct node_group *g); /* leader, or a guess; id 0: an election is probably in progress */
void group_leader_lost(struct node_group *g);
void group_hint(struct node_group *g, uint64_t leader, uint64_t term);    /* another node has named the leader */
void group_leader_fails(struct node_group *g, struct leader_hint leader); /* the assumed leader has refused or is silent */

/* ---- proposal_leader.c ---- */

void leader_append_proposals(struct node_group *g); /* appends all ready proposals, own and forwarded */
void leader_receive_proposal(struct node_group *g, uint64_t from, uint64_t attempt, uint64_t term, const struct wire_command *command);
void leader_applied(struct node_group *g, const struct wire_command *command, bool skipped, long long code, struct slice value);
void leader_results(struct node_group *g); /* sends the results of applied proposals */
void leader_opened(struct node_group *g, const struct wire_command *command, uint64_t session);
void leader_refuse_all(struct node_group *g, int error);
void leader_free(struct node_group *g);

/* ---- raft_read.c ---- */

void reads_turn(struct node_group *g);
void reads_confirm(struct node_group *g, uint64_t through, uint64_t index);
void reads_finish(struct node_group *g);
void reads_fail(struct node_group *g, int error);
void reads_free(struct node_group *g);

/* ---- admin_request.c ---- */

void admin_requests_turn(struct node_group *g, uint64_t now);
uint64_t admin_requests_later(const struct node_group *g);
void admin_requests_stop(struct node_group *g);
void admin_requests_free(struct node_group *g);
void admin_request_replied(struct node_group *g, uint64_t number, int error, uint64_t at);

/* Handle an admin request of any member, this one included. It is answered at once with its state so far, and again with its result. */
void leader_change(struct node_group *g, uint64_t from, uint64_t ask, const struct raft_configuration *target, uint64_t term, uint64_t at);
void leader_transfer(struct node_group *g, uint64_t from, uint64_t ask, uint64_t to, uint64_t term);
void admin_replies_confirm(struct node_group *g, uint64_t through); /* ReadIndex has confirmed reads up to this context */
void admin_replies_finish(struct node_group *g);

/* ---- raft_apply.c ---- */

/* Applies entries that are committed and durable. Returns whether some are left for a later turn. */
bool group_apply(struct node_group *g);
int group_apply_entry(struct node_group *g, uint64_t index, const struct wal_entry *e);
uint64_t group_outcome(struct node_group *g, uint64_t index,
                       const struct slice *state); /* hash for the observer; state NULL: taken from the service if needed */

/* ---- raft_skip.c ---- */

bool skips_has(const struct node_group *g, uint64_t index);
void skips_tell(const struct node_group *g); /* logs the state of skipped entries when the group starts */

/* ---- raft_snapshot.c ---- */

#define SNAPSHOT_LARGE_BYTES (1u << 20) /* a state of this size is not encoded on the event loop */

size_t snapshot_service_memory(const struct node_group *g);
uint64_t snapshot_estimate(const struct node_group *g);                      /* bytes that the state may have by now */
void snapshot_hash(struct node_group *g);                                    /* hashes the state for marks_hashed(), at once or later */
void snapshot_adopt(struct node_group *g, uint64_t index, struct buf *data); /* another member's, of an entry that could be applied here */
void snapshot_consider(struct node_group *g);
void snapshot_chunk(struct node_group *g, const struct raft_chunk *chunk, struct slice bytes);
bool snapshot_is_durable(const struct node_group *g); /* a snapshot is durable, but not in effect */
bool snapshot_settle(struct node_group *g);           /* puts a durable snapshot into effect; false: there was none */

/* Restores a group from a snapshot, or to its initial state (data empty). 0, or an error that has been logged. */
int snapshot_restore(struct node_group *g, uint64_t index, uint64_t term, struct slice data, const struct raft_configuration *members);
uint64_t snapshot_outcome(struct node_group *g, struct slice data); /* hash for the observer of a state that was just restored */
int snapshot_read_meta(struct groups *gs, struct slice meta, struct raft_configuration *configuration, uint64_t *configuration_index);

#endif
