/* The endpoints that a node may send to: members, services, and clients that have sent something. Private to node.
 *
 * Each name is stored once, and its address in memory does not change. Members and services are kept for good. At most NODE_CLIENTS_MAX
 * clients are kept: the one silent for longest is removed first, unless an operation refers to it. A member takes about 50 bytes, since
 * a simulated cluster of a thousand nodes has a million of them. */
#ifndef VORTEX_NODE_ENDPOINT_H
#define VORTEX_NODE_ENDPOINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "base/slice.h"
#include "node/dedup_window.h"

enum endpoint_kind {
  ENDPOINT_MEMBER,
  ENDPOINT_SERVICE,
  ENDPOINT_CLIENT,
  ENDPOINT_FORMER, /* a former member: it may still be answered */
};

struct endpoint {
  struct dedup_window *forwarded; /* numbers of the requests that this member has forwarded; NULL = none yet. Owned. */
  unsigned refs;                  /* operations that refer to it; it is removed only when there are none */
  uint32_t hash;                  /* of its name */
  uint8_t kind;                   /* enum endpoint_kind */
  bool heard;                     /* a message from it has arrived since init */
  bool single;                    /* added as a client: allocated separately, behind its links */
  uint8_t name_len;
  char name[];
};

struct endpoint_block; /* memory of members and services */

struct endpoints {
  struct endpoint **table; /* by name: open addressing, linear probing, load factor at most 1/2; NULL = free */
  size_t table_cap;        /* a power of two */
  size_t count;
  struct endpoint_block *blocks;
  struct endpoint **members; /* in the order of init's node_ids */
  size_t member_count;
  size_t member_cap;
  struct list clients; /* ordered by last message, oldest first */
  size_t client_count;
  size_t clients_max;
};

/* Adds Maelstrom's services. */
void endpoints_init(struct endpoints *p, size_t clients_max);
void endpoints_free(struct endpoints *p);

/* Adds a member; a known name keeps its place. Names have at most NODE_NAME_MAX_BYTES, here and below. */
void endpoints_add_member(struct endpoints *p, struct slice name);

/* Turns a member into a former one; an unknown name is added as such. Returns the endpoint, which is kept for good. */
struct endpoint *endpoints_remove_member(struct endpoints *p, struct slice name);

/* The endpoint of that name, or NULL. The name may be of any length. */
struct endpoint *endpoints_find(const struct endpoints *p, struct slice name);

/* Records that `name` has sent a message; an unknown name is added as a client. Returns the endpoint. */
struct endpoint *endpoints_note_sender(struct endpoints *p, struct slice name);

static inline struct slice endpoint_name(const struct endpoint *endpoint)
{
  return slice_of(endpoint->name, endpoint->name_len);
}

#endif
