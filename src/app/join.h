/* `serve --join`: the first start of a member of a running cluster. */
#ifndef VORTEX_APP_JOIN_H
#define VORTEX_APP_JOIN_H

#include "cluster/cluster.h"

struct join {
  const char *members; /* whom to ask: "host:port,…" */
  struct buf cluster;  /* the cluster's id; the caller frees it */
  bool has_added;      /* this process has put the member on the list, not `cluster add` */
  bool must_stay;      /* cluster_config.must_stay */
};

/* Asks for membership at `address`, and completes config. `has_folder`: the folder has an identity. False: a message is on stderr. */
bool join_cluster(struct join *j, struct cluster_config *config, const struct address *address, bool has_folder);

/* After a failed start: takes the member off the list if this process put it there, and it has met no other member. */
void join_undo(const struct join *j, const struct cluster_config *config);

#endif
