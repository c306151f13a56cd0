/* Replicas that differ: noticing (mark.c), judging (verdict.c) and repairing them (repair.c). Private to replica. */
#ifndef VORTEX_REPLICA_MARK_H
#define VORTEX_REPLICA_MARK_H

#include "base/buf.h"
#include "base/map.h"
#include "raft/raft.h"

#define MARK_DIGESTS 4096 /* digests of the last entries that are kept; under full load followers lag by about a thousand */

struct node_group;
struct wal;
struct wire_command;

/* A replica at a mark. */
struct mark_report {
  uint64_t index; /* 0 = no mark since the state was restored */
  uint64_t digest;
  uint64_t hash; /* of the state; 0 = unknown */
};

struct mark_peer {
  struct mark_report report;
  bool excluded;
  uint64_t note_due_ns; /* the next message to it from this time on carries a note */
  bool has_marks;       /* it has sent a note */
  uint64_t plain;       /* checks (look_ns) since its last note in which it has sent messages */
  uint64_t plain_ns;    /* the last of them */
};

enum verdict_kind {
  VERDICT_EQUAL,
  VERDICT_RESULTS, /* equal states, different digests */
  VERDICT_STATE,
};

/* The comparison of the reports of one mark. */
struct verdict {
  uint64_t index; /* 0 = none */
  uint64_t hash;  /* the state of a majority of the voters; 0 = no majority has reported the same */
  enum verdict_kind kind;
  bool split;                        /* the reports differ, and none is a majority's */
  struct raft_configuration members; /* those that differ from the majority; if split, all that have reported */
};

struct marks {
  struct map peers;  /* struct mark_peer by id. Owned. */
  uint64_t *digests; /* by index % MARK_DIGESTS, for the entries after `restored`; NULL = marks are off. Owned. */
  uint64_t restored; /* index at which the state was last replaced */
  uint64_t command;  /* index of the last applied command */
  uint64_t from;     /* the leader compares no earlier marks; 0 = unknown */
  uint64_t reached;  /* index of the last applied mark */
  struct mark_report own;
  uint64_t hashed_ns; /* when the last hash was begun, or finished */
  uint64_t confirmed; /* last mark at which this state was a majority's */
  struct verdict verdict;
  uint64_t since;  /* first mark with this kind of verdict */
  bool old_member; /* the leader has a member that sends no notes */

  /* as leader */
  uint64_t term;
  uint64_t placed; /* index of the last mark of this term */
  uint64_t placed_ns;
  uint64_t look_ns; /* next check whether a mark or a verdict is due */
  bool settled;     /* all members have reported, and no note has come since */
  bool incomplete;  /* a member could not hash its state at the last mark */
  unsigned retries; /* consecutive marks after such a one */
  uint64_t random;  /* delays a retry: two groups that need the child would meet again each time */
  bool wanted;      /* a mark is needed even without new commands */
  bool urgent;      /* … and early */
};

enum repair_phase {
  REPAIR_NONE,
  REPAIR_FETCHING,
  REPAIR_GIVEN_UP,
};

struct repair {
  enum repair_phase phase;
  uint64_t mark; /* at which the state differed */
  bool done;     /* the state has been replaced since the process or its script began */
  bool paused;   /* nothing is applied */
  size_t donor;  /* the member that is asked: its position in the configuration */
  uint64_t heard_ns;
  uint64_t ask_ns;
  uint64_t transfer_ns;
  uint64_t index; /* of the snapshot in `data`; 0 = none */
  uint64_t size;
  struct buf data;
};

/* ---- mark.c ---- */

void marks_restored(struct node_group *g); /* the state was replaced, or the group starts */
void marks_free(struct node_group *g);
void marks_turn(struct node_group *g, uint64_t now);
bool mark_is_entry(const struct wire_command *c);
void marks_hash(struct node_group *g);                                  /* the entry just applied is a mark */
void marks_hashed(struct node_group *g, uint64_t index, uint64_t hash); /* the result, unless it fails */
void marks_announce(struct node_group *g);                              /* the next messages carry notes */

/* The member "mark" of appends and their answers. `note`: empty = the message has none. */
void marks_write_note(struct node_group *g, const struct raft_message *m, struct buf *line);
void marks_read_note(struct node_group *g, const struct raft_message *m, struct slice note);

/* Whether a member is known to run a build without marks. */
bool marks_have_old_member(const struct node_group *g);

/* ---- verdict.c ---- */

/* Compares the reports of the leader's last mark. `patient`: missing reports may still come. */
void verdict_reach(struct node_group *g, bool patient);
void verdict_write(const struct node_group *g, struct buf *out); /* as members of a note */
void verdict_read(struct node_group *g, struct slice note);
void verdict_write_status(const struct node_group *g, struct buf *out);

/* ---- repair.c ---- */

uint64_t repair_recorded_mark(const struct wal *w, struct slice group); /* 0 = the member is not excluded */
void repair_recover(struct node_group *g);                              /* continues a repair after a restart */
void repair_begin(struct node_group *g, uint64_t mark);
void repair_allow(struct node_group *g); /* the script has changed: earlier repairs are forgotten */
void repair_turn(struct node_group *g, uint64_t now);
void repair_end(struct node_group *g); /* the fetched state is in effect */
void repair_describe(const struct node_group *g, struct buf *out);

/* Handle raft_fetch and raft_fetched. NULL, or what is wrong with the body. */
const char *repair_on_fetch(struct node_group *g, uint64_t from, struct slice body);
const char *repair_on_fetched(struct node_group *g, uint64_t from, struct slice body);

#endif
