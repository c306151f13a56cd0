/* The members of a cluster and their addresses, as this node knows them. Private to cluster.
 *
 * The cluster's own Raft group decides on the members (lua/vortex/cluster.lua), and each change has a version. Members also exchange their
 * lists in the hello, and the newer one counts: a member that was away may need a new member's address before it can learn of the decision.
 * The file DIR/members keeps the list for the next start. It also has the founders, which never change: Raft groups begin with them.
 *
 *   {"founders":["n1","n2","n3"],"version":1310720007,"members":{"n1":"10.0.0.1:7000",…}} */
#ifndef VORTEX_CLUSTER_MEMBERSHIP_H
#define VORTEX_CLUSTER_MEMBERSHIP_H

#include "cluster/address.h"

#define MEMBERSHIP_ID_MAX      64 /* bytes of an id */
#define MEMBERSHIP_MEMBERS_MAX 1024

/* The versions of a cluster begin at a random multiple of this number. A list that is left from an earlier cluster with the same names is
 * never taken for a newer one. */
#define MEMBERSHIP_CHANGES_MAX (UINT64_C(1) << 20)

/* Whether a version is newer than another one of the same cluster. */
static inline bool membership_is_newer(uint64_t version, uint64_t than)
{
  return version > than && version / MEMBERSHIP_CHANGES_MAX == than / MEMBERSHIP_CHANGES_MAX;
}

struct membership_member {
  char id[MEMBERSHIP_ID_MAX + 1];
  struct address address;
};

struct membership {
  uint64_t version;                  /* of the member list; 0 = the list of the first start, before any decision */
  struct membership_member *members; /* owned */
  size_t count;
  size_t cap;
  char (*founders)[MEMBERSHIP_ID_MAX + 1]; /* owned */
  size_t founder_count;
  size_t founder_cap;
};

void membership_free(struct membership *r);

/* Letters, digits, _ . and - only: ids are parts of paths, JSON and clients' names. */
bool membership_valid_id(const char *id);

/* Adds a member, or changes its address. False: the id is invalid, or there are MEMBERSHIP_MEMBERS_MAX already. */
bool membership_set(struct membership *r, const char *id, const struct address *address);

const struct membership_member *membership_find(const struct membership *r, const char *id); /* NULL = not a member */

/* Makes the current members the founders. */
void membership_set_founders(struct membership *r);

/* Appends the members whose address differs: "n2=b:2 (known at a:1)", separated by commas. `all`: also those that are in one list only. */
void membership_compare(const struct membership *known, const struct membership *given, bool all, struct buf *out);

/* False: a member cannot be reached at its address, which is a wildcard or another member's. Appends the reason. */
bool membership_check_addresses(const struct membership *r, struct buf *why);

/* Whether a member's address differs between the two lists. */
bool membership_moves(const struct membership *before, const struct membership *now, const char *id);

/* Replaces the members by those of a JSON object {"id":"host:port",…}, or the founders by those of an array. False: the JSON is invalid for
 * this, and nothing is changed. */
bool membership_read_members(struct membership *r, struct slice json);
bool membership_read_founders(struct membership *r, struct slice json);

/* Replaces members, founders and version (0 if absent) by the fields of these names in a JSON object that json_scan() has accepted. False:
 * members or founders are missing or invalid. */
bool membership_read(struct membership *r, struct slice object);

/* Adds these fields to a JSON object that is open in `out`. */
void membership_write(const struct membership *r, struct buf *out);

/* Append the value of one field. */
void membership_write_members(const struct membership *r, struct buf *out);
void membership_write_founders(const struct membership *r, struct buf *out);

/* Read and write DIR/members. 0, or -1 with errno. Loading: ENOENT = there is no file, EINVAL = it is damaged. */
int membership_load(struct membership *r, int dir);
int membership_save(const struct membership *r, int dir);

/* Loads the file. If there is none, takes `given` and saves it. NULL, or why neither is possible. */
const char *membership_open(struct membership *r, int dir, const struct membership *given);

#endif
