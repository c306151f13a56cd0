/* The interface from a node to its Raft groups. node_group_open() sets this table when the first group is opened. So the node depends on
 * neither Raft nor the log, and can be built and tested without them. Private to node and replica. */
#ifndef VORTEX_NODE_REPLICA_H
#define VORTEX_NODE_REPLICA_H

#include <stdbool.h>

#include "base/slice.h"

struct endpoint;
struct node;
struct node_message;

struct node_replica {
  int (*start)(struct node *n); /* the node is initialized. 0, or an error that has been logged */
  bool (*receive)(struct node *n, struct slice line, const struct endpoint *from,
                  const struct node_message *message); /* false: not a Raft message */
  bool (*has_group)(const struct node *n, struct slice name);
  void (*stop)(struct node *n);
  void (*free)(struct node *n);
};

#endif
