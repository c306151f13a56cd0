/* The Raft core: a deterministic state machine that takes one event and returns its effects.
 *
 * It follows "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout 2014, "the paper") and "Consensus: Bridging
 * Theory and Practice" (Ongaro 2014, "the thesis"), with pre-vote (thesis 9.6), check-quorum and leader stickiness (thesis 6.2, 4.2.3),
 * pipelining (thesis 10.2), writing to the leader's disk in parallel (thesis 10.2.1), ReadIndex (thesis 6.4), joint consensus (paper 6),
 * learners that catch up before they vote (thesis 4.2.1), leadership transfer (thesis 3.10) and snapshots in chunks (paper 7).
 *
 *   struct raft *r = raft_new(&config, &recovered);
 *   for (;;) {
 *     wait for an event, at most until raft_deadline(r);
 *     error = raft_step(r, &event, &update);
 *     carry out the update: append, send (each message once the log is durable through message.send_after), apply, answer reads;
 *   }
 *
 * The core has no clock (each event carries the time), no I/O, no callbacks, and no randomness except for its seed. It does not allocate
 * in steady state: memory grows with the length of the log, the number of members and the number of pending appends, and is reused. It
 * knows entries as (index, term, size, type); the caller keeps their bytes.
 *
 * Appended and durable are different states. Each append that the core requests has a sequence number, from 1, without gaps;
 * RAFT_EVENT_PERSISTED reports that the log is durable through one. Only then does an entry count as acknowledged by this member. After
 * a truncation, a late report about an append that contained the deleted entries acknowledges none of their successors.
 *
 * Everything that the core returns belongs to it and is valid until the next raft_step(). Errors are return values. If the cluster
 * violates the protocol (two leaders in one term, a conflict below the commit index, a commit index that decreases), the core stops for
 * good: this and each later step return ERROR_INVARIANT, and raft_failure() describes the violation. */
#ifndef VORTEX_RAFT_RAFT_H
#define VORTEX_RAFT_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RAFT_MEMBERS_MAX 64 /* per configuration: voters, old voters and learners together */

/* ---- entries and configurations ---- */

enum raft_entry_type {
  RAFT_NOOP,          /* a leader's first entry of its term (paper 8, thesis 6.4). No bytes. */
  RAFT_COMMAND,       /* a command for the state machine */
  RAFT_CONFIGURATION, /* takes effect when it is appended (paper 6) */
};

enum raft_suffrage {
  RAFT_VOTER = 1,     /* votes in the configuration; in a joint one, among the new voters */
  RAFT_OLD_VOTER = 2, /* joint configurations only: votes among the old voters */
  RAFT_LEARNER = 4,   /* receives the log, does not vote */
};

struct raft_member {
  uint64_t id; /* not 0 */
  uint8_t suffrage;
};

/* Members in ascending order of their ids, each once. The configuration is joint if it has old voters: decisions then need a majority of
 * the voters and one of the old voters (paper 6). */
struct raft_configuration {
  size_t count;
  struct raft_member members[RAFT_MEMBERS_MAX];
};

/* Whether two configurations are the same; NULL is one without members. */
bool raft_configuration_equal(const struct raft_configuration *a, const struct raft_configuration *b);

bool raft_configuration_is_joint(const struct raft_configuration *c);
const struct raft_member *raft_configuration_find(const struct raft_configuration *c, uint64_t id); /* NULL = not a member */

/* Adds a member or changes its suffrage. False: there are RAFT_MEMBERS_MAX already. */
bool raft_configuration_set(struct raft_configuration *c, uint64_t id, uint8_t voice);
void raft_configuration_remove(struct raft_configuration *c, uint64_t id);

struct raft_entry {
  uint64_t term;
  uint32_t size; /* bytes */
  uint8_t type;
  const struct raft_configuration *configuration; /* RAFT_CONFIGURATION only, else NULL; borrowed for the call */
};

/* ---- messages ---- */

enum raft_message_type {
  RAFT_REQUEST_VOTE,
  RAFT_VOTE_RESPONSE,
  RAFT_APPEND, /* also the heartbeat */
  RAFT_APPEND_RESPONSE,
  RAFT_INSTALL_SNAPSHOT, /* a chunk of a snapshot */
  RAFT_INSTALL_SNAPSHOT_RESPONSE,
  RAFT_TIMEOUT_NOW, /* thesis 3.10 */
  RAFT_READ_INDEX,  /* a follower requests a read index */
  RAFT_READ_INDEX_RESPONSE,
  RAFT_REJOIN, /* a member that has lost its log requests a no-op (raft_recovered.log_lost) */
  RAFT_REJOIN_RESPONSE,
  RAFT_MESSAGE_TYPES,
};

/* A replication session connects one leader with one process of one member. It begins when the leader is elected or the member added,
 * and again when the member restarts. Answers name their session and incarnation, so an acknowledgement from before a restart, or from
 * before the member was removed and added again, does not count. */
struct raft_message {
  enum raft_message_type type;
  uint64_t from;
  uint64_t to;
  uint64_t term;
  uint64_t send_after; /* outgoing only: append that must be durable before the message is sent; 0 = none */
  union {
    struct {
      uint64_t last_index;
      uint64_t last_term;
      uint64_t
          incarnation; /* of the candidate, repeated in the response: after losing its log it may campaign in this term a second time */
      bool pre;        /* pre-vote (thesis 9.6): `term` is the one it would campaign in */
      bool transfer;   /* leadership transfer: voters do not wait for silence of the leader (thesis 4.2.3) */
    } request_vote;
    struct {
      uint64_t incarnation;
      bool granted;
      bool pre; /* if granted, `term` is that of the request; if refused, the voter's own, which the candidate adopts */
    } vote;
    struct {
      uint64_t session;
      uint64_t prev_index;
      uint64_t prev_term;
      uint64_t commit;
      uint64_t round;                   /* newest ReadIndex round (thesis 6.4), repeated in the response */
      size_t count;                     /* entries prev_index + 1 … prev_index + count */
      const struct raft_entry *entries; /* incoming: `count` of them. Outgoing: NULL, the caller adds them from its log. */
    } append;
    struct {
      uint64_t session;
      uint64_t incarnation; /* of the sender */
      uint64_t round;
      bool lost; /* the sender has lost its log: this answer counts for no majority */
      bool full; /* the sender's disk is full: it accepts no commands */
      bool rejected;
      uint64_t match;     /* accepted: the log matches the leader's, and is durable, up to here */
      uint64_t hint;      /* rejected: newest index that may match … */
      uint64_t hint_term; /* … and the term of the sender's entry there (paper 5.3, end: skips whole terms) */
    } appended;
    struct {
      uint64_t session;
      uint64_t index; /* the snapshot's last entry */
      uint64_t log_term;
      uint64_t size; /* bytes of the whole snapshot */
      uint64_t offset;
      uint64_t length;                                /* bytes of this chunk; the last one ends at `size`. 0 only if `size` is 0. */
      uint64_t configuration_index;                   /* entry that contains the configuration; 0 = the initial one */
      const struct raft_configuration *configuration; /* effective at `index` */
      uint64_t round;
    } install;
    struct {
      uint64_t session;
      uint64_t incarnation;
      uint64_t index;
      uint64_t offset; /* next offset expected */
      bool done;       /* the state at `index` is durable and restored */
      bool lost;
      uint64_t round;
    } installed;
    struct {
      uint64_t incarnation; /* of the asker */
      uint64_t context;     /* newest read: stands for all earlier ones, too */
    } read;
    struct {
      uint64_t incarnation;
      uint64_t context;
      uint64_t index;
    } readable;
    struct {
      uint64_t incarnation; /* of the asker */
    } rejoin;
    struct {
      uint64_t incarnation; /* of the asker */
      uint64_t index;       /* of the no-op: the member has recovered once this entry is committed, and durable there */
    } rejoin_response;
  };
};

/* ---- life ---- */

struct raft_config {
  uint64_t id;          /* not 0 */
  uint64_t incarnation; /* random, so that it differs from every earlier start of this member */
  uint64_t seed;        /* for the randomized election timeouts */

  uint64_t election_timeout_ns; /* minimum; the randomized timeout is one to two times this. 0 = 300 ms */
  uint64_t heartbeat_ns;        /* 0 = 100 ms */

  size_t inflight_messages_max; /* unacknowledged appends to one member. 0 = 64 */
  size_t inflight_bytes_max;    /* bytes of their entries; one append is always allowed. 0 = 1 MiB */
  size_t message_bytes_max;     /* bytes of entries in one append; one entry is always allowed. 0 = 256 KiB */
  size_t message_entries_max;   /* 0 = 4,096 */
  size_t chunk_bytes;           /* of one snapshot chunk. 0 = 64 KiB */
  size_t uncommitted_bytes_max; /* bytes of uncommitted commands at the leader, beyond which new ones are refused. 0 = 16 MiB */
  uint64_t tail_entries;        /* entries kept before a snapshot, so that a slow follower does not need the snapshot. 0 = 1,024 */
  size_t tail_bytes;            /* … and the limit of their bytes. 0 = 16 MiB */
};

/* The durable log at the start of the process. For a new member, everything is zero except the initial configuration. That must be the
 * same on all founding members of a cluster, and empty on members that are added later. */
struct raft_recovered {
  /* The previous log was lost, now or when this log began. It may have contained votes and acknowledged entries. Such a member accepts
   * what the leader sends, but does not vote or campaign, and its answers count for no majority, until it has recovered (rejoin.c);
   * raft_status.lost shows this. If the new log is still empty, the other fields are those of a new member. */
  bool log_lost;
  uint64_t term;
  uint64_t vote; /* id, 0 = none */
  uint64_t snapshot_index;
  uint64_t snapshot_term;
  uint64_t snapshot_size; /* bytes */
  uint64_t configuration_index;
  struct raft_configuration configuration; /* at the snapshot; without one, the initial configuration */
  uint64_t first;           /* index of entries[0]: from 1 to snapshot_index + 1, since entries before a snapshot may be kept */
  uint64_t first_prev_term; /* term of entry first - 1. 0 if first is 1, or if the term is unknown (then first is snapshot_index + 1). */
  const struct raft_entry *entries; /* borrowed for the call, with their configurations */
  size_t count;
};

struct raft;

/* Copies config and recovered. Time starts with the first step. Returns owned. Aborts when out of memory. */
struct raft *raft_new(const struct raft_config *config, const struct raft_recovered *recovered);
void raft_free(struct raft *r);

/* ---- events ---- */

enum raft_event_type {
  RAFT_EVENT_TICK,      /* time has passed */
  RAFT_EVENT_RECEIVE,   /* a message */
  RAFT_EVENT_PROPOSE,   /* appends commands, all or none. ERROR_NOT_LEADER, ERROR_BUSY (uncommitted_bytes_max, or a leadership transfer),
                           ERROR_DISK_FULL */
  RAFT_EVENT_PERSISTED, /* the log is durable through an append */
  RAFT_EVENT_READ,   /* begins a read; contexts ascend from 1. update.read answers it. The request is repeated until a leader responds. */
  RAFT_EVENT_CHANGE, /* changes the members. ERROR_NOT_LEADER; ERROR_BUSY: another change is in progress, nothing of this term is committed
                        yet, or too many of the voters have lost their logs; ERROR_DISK_FULL; ERROR_MALFORMED: no voters, or too many
                        members */
  RAFT_EVENT_TRANSFER,          /* transfers leadership. ERROR_NOT_LEADER, ERROR_BUSY, ERROR_NODE_NOT_FOUND */
  RAFT_EVENT_SNAPSHOT_TAKEN,    /* a snapshot of an applied index is durable: earlier entries, except for the tail, are dropped */
  RAFT_EVENT_SNAPSHOT_RESTORED, /* the received snapshot is durable and restored, or has failed */
  RAFT_EVENT_DISK_SPACE, /* whether the disk is full. If so, proposals are refused, and followers accept only the entries that a new leader
                            needs to begin. */
};

struct raft_event {
  enum raft_event_type type;
  uint64_t now_ns; /* monotonic; never before that of an earlier event */
  union {
    const struct raft_message *message; /* RECEIVE: borrowed; `to` is ignored */
    struct {
      const struct raft_entry *entries; /* PROPOSE: of type RAFT_COMMAND; their terms are ignored */
      size_t count;
    } propose;
    uint64_t sequence;                       /* PERSISTED */
    uint64_t context;                        /* READ */
    const struct raft_configuration *change; /* CHANGE: RAFT_VOTER and RAFT_LEARNER only */
    uint64_t to;                             /* TRANSFER; 0 = the voter with the longest log */
    struct {
      uint64_t index;
      uint64_t size;
    } snapshot;
    struct {
      uint64_t index;
      bool ok;
    } install;
    struct {
      bool full;            /* DISK_SPACE */
      bool log_reserve_low; /* DISK_SPACE: the log reserve is low. This member starts no elections and grants no pre-votes, but still
                               follows a later term. */
    };
  };
};

/* ---- effects ---- */

/* One append to the log. Its parts are written in this order: truncation, term and vote, snapshot, entries. */
struct raft_storage_append {
  uint64_t sequence;      /* 0 = no append */
  uint64_t truncate_from; /* delete the entries from this index on; 0 = none */
  bool has_hard_state;    /* term and vote have changed */
  uint64_t term;
  uint64_t vote;

  /* The log begins with a snapshot from here on, and entries before first_kept can be deleted. reset: all entries are deleted. */
  bool snapshot;
  bool reset;
  uint64_t snapshot_index;
  uint64_t snapshot_term;
  uint64_t first_kept;

  /* Entries first … first + count - 1. Their bytes are those of the event's entries from position `skip` on. own: the core has created
   * them: a no-op, or a configuration, which the caller encodes. */
  uint64_t first;
  size_t count;
  size_t skip;
  bool own;
  const struct raft_entry *entries;
};

/* Snapshot bytes that this event has delivered. The caller stores them at `offset`; offset 0 begins a new snapshot and discards earlier
 * bytes. */
struct raft_chunk {
  bool present;
  bool last; /* complete: make it durable, restore it, and step RAFT_EVENT_SNAPSHOT_RESTORED */
  uint64_t index;
  uint64_t log_term;
  uint64_t size; /* of the whole snapshot */
  uint64_t offset;
  uint64_t length;
  uint64_t configuration_index;
  const struct raft_configuration *configuration; /* with the last chunk: to be stored with the snapshot */
};

struct raft_update {
  struct raft_storage_append append;
  const struct raft_message *messages;
  size_t message_count;
  uint64_t commit; /* newest committed index; an entry may be applied once it is also durable here */

  /* Reads with contexts up to `through` may be answered once the state is at `index` or later. through 0 = none. */
  struct {
    uint64_t through;
    uint64_t index;
  } read;

  struct raft_chunk chunk;
  bool role_changed;          /* role, term or leader has changed */
  bool configuration_changed; /* the effective or the committed configuration has changed */
};

/* Handles one event. Returns 0, an error listed at the event's type (then nothing has happened and *update is empty), or
 * ERROR_INVARIANT. Invalid messages are ignored, not errors: those of earlier terms, sessions or incarnations, and those of non-members
 * where a member is required. */
int raft_step(struct raft *r, const struct raft_event *event, struct raft_update *update);

/* Time of the next RAFT_EVENT_TICK. */
uint64_t raft_deadline(const struct raft *r);

/* The violated invariant and the state at that time, as one line of text. NULL = none. */
const char *raft_failure(const struct raft *r);

/* ---- status ---- */

enum raft_role {
  RAFT_FOLLOWER,
  RAFT_PRE_CANDIDATE,
  RAFT_CANDIDATE,
  RAFT_LEADER,
};

enum raft_progress_state {
  RAFT_PROBE,     /* finds where the logs match, one append at a time */
  RAFT_REPLICATE, /* appends are pipelined */
  RAFT_SNAPSHOT,
};

struct raft_peer_status {
  uint64_t id;
  uint8_t suffrage;
  enum raft_progress_state state;
  uint64_t match;
  uint64_t next;
  size_t inflight; /* messages */
  bool recent;     /* has answered within an election timeout */
  uint64_t snapshot_offset;
  bool lost; /* has lost its log and is recovering it */
  bool full; /* disk full */
};

struct raft_status {
  enum raft_role role;
  uint64_t term;
  uint64_t vote;
  uint64_t leader; /* 0 = none known */
  uint64_t commit;
  uint64_t last_index;
  uint64_t last_term;
  uint64_t durable_index; /* entries up to here are durable */
  uint64_t durable_term;  /* durable term and vote */
  uint64_t durable_vote;
  uint64_t first_index; /* of the kept log */
  uint64_t snapshot_index;
  uint64_t snapshot_term;
  uint64_t configuration_index;           /* of the effective configuration */
  uint64_t committed_configuration_index; /* of the newest committed one */
  uint64_t transferee;                    /* 0 = no transfer in progress */
  bool changing;                          /* a membership change is in progress */
  uint64_t sequence;                      /* of the newest append */
  uint64_t persisted;
  bool lost; /* the log was lost and has not been recovered yet (raft_recovered.log_lost) */
};
void raft_status(const struct raft *r, struct raft_status *out);

enum raft_role raft_role(const struct raft *r);
uint64_t raft_term(const struct raft *r);
uint64_t raft_leader(const struct raft *r); /* 0 = none known */

/* The effective configuration and the newest committed one. Valid until the next step. */
const struct raft_configuration *raft_configuration(const struct raft *r);
const struct raft_configuration *raft_committed_configuration(const struct raft *r);

/* The effective configuration at an index (snapshot_index … last), for a snapshot; *made_at: index of its entry. NULL = index outside of
 * the log. */
const struct raft_configuration *raft_configuration_at(const struct raft *r, uint64_t index, uint64_t *made_at);

/* Progress of the other members, known to the leader: their number (0 on followers), and the i-th. */
size_t raft_peer_count(const struct raft *r);
void raft_peer(const struct raft *r, size_t i, struct raft_peer_status *out);

/* Term, type and size of an entry. False: the log does not have it. For the snapshot's last entry, only the term is known. */
bool raft_entry(const struct raft *r, uint64_t index, struct raft_entry *out);

/* Checks the core's invariants, and those between an earlier status of the same process and now (NULL = none): term, commit index and
 * persisted sequence never decrease, a leader never truncates. Returns NULL, or the violated one. Time is linear in the members and the
 * terms in the log: meant for every step of tests and of the simulator. */
const char *raft_check_invariants(const struct raft *r, const struct raft_status *before);

#endif
