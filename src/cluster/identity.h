/* The identity of a member of a real cluster, kept in its data folder. Private to cluster.
 *
 * The file DIR/identity has the ids of the cluster and the node, the number of starts with this folder (the incarnation), and the newest
 * incarnation of every other member met so far. A member that has lost votes or log entries could break Raft's guarantees. So a member is
 * rejected if it comes with
 *
 *   - an older incarnation than known: it runs on an old copy of its folder
 *   - a newer one that does not list the known start among its earlier ones: an old copy that was started several times
 *   - the same incarnation, and another start: two processes use copies of one folder
 *   - another folder, however often that was started: it has lost everything, and could vote twice
 *
 * After the loss of a folder, a member needs a new id. A copy that was taken while the member ran, and restored before its next start,
 * cannot be detected.
 *
 * Every change is durable before it takes effect (host/atomic_file.h). */
#ifndef VORTEX_CLUSTER_IDENTITY_H
#define VORTEX_CLUSTER_IDENTITY_H

#include "base/map.h"
#include "cluster/hello.h"

struct identity {
  struct hello self; /* `to` and `script` are empty */
  struct buf folder; /* path, terminated */
  int dir;           /* descriptor of the folder */
  int lock;
  bool is_taken;           /* identity_open() has failed since another process has the folder */
  bool was_downgraded;     /* the start before this one was of a version without HELLO_KNOWS_SCRIPTS */
  uint64_t must_know;      /* members that know less (hello.knows) are rejected */
  struct dict known_peers; /* member's id -> struct identity_peer. Owned. */
  struct buf why;          /* reason of the last rejection */
};

/* Creates the folder if its parent exists, locks it for this process, and saves the next incarnation. `cluster` is for the first start;
 * later it must be the same or "". 0, or -1 with a reason in *why. Call identity_close() in either case. */
int identity_open(struct identity *id, const char *folder, const char *node, const char *cluster, uint64_t random, struct buf *why);
void identity_close(struct identity *id);

/* Whether this node has met the member before, with the same folder. */
bool identity_has_met(const struct identity *id, const struct hello *other);

/* Shuts out versions without HELLO_KNOWS_SCRIPTS, as members and from this folder. If that cannot be saved, the next change saves it. */
void identity_refuse_older(struct identity *id);

/* Whether the last hello of this member, in any start of this node, has said that it knows this (hello.knows). */
bool identity_knows(const struct identity *id, const char *other, uint64_t what);

/* NULL, or why a member with this hello is rejected (valid until the next call). Saves nothing. */
const char *identity_reject_reason(struct identity *id, const struct hello *other);

/* The same, but saves the incarnation of an accepted member. */
const char *identity_admit(struct identity *id, const struct hello *other);

/* Forgets the known start of a member, but not its folder: the next hello from any start of that folder is accepted. For an operator who
 * knows that a copy was taken for the member. NULL, or why not (static). */
const char *identity_accept(struct identity *id, const char *other);

#endif
