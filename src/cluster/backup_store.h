/* The newest backup of a member, while a client fetches its lines (app/backup.h). lua/vortex/cluster/backup.lua fills it. */
#ifndef VORTEX_CLUSTER_BACKUP_STORE_H
#define VORTEX_CLUSTER_BACKUP_STORE_H

#include "base/buf.h"
#include "host/host.h"

#define BACKUP_STORE_LIFE_MS 60000 /* without a request, until it is dropped */

/* All zero but `host`. */
struct backup_store {
  struct host *host;
  struct child_process *child; /* its own, so that no snapshot has to be encoded on the loop; NULL before the first backup */
  bool is_encoding;
  struct buf failure; /* why the last state is missing; empty = it is there */
  struct buf ticket;  /* as JSON; empty = the backup is not complete */
  struct buf head;    /* the first line */
  struct backup_state *states;
  size_t count;
  size_t cap;
  uint64_t used_ms;
};

/* Drops the backup. Not while is_encoding. */
void backup_store_clear(struct backup_store *b);

/* Adds the state of a group, which `make` encodes in a forked child. False: there is no child. */
bool backup_store_add(struct backup_store *b, struct slice group, node_child_fn make, void *arg);

void backup_store_finish(struct backup_store *b, struct slice head, struct slice ticket);

/* Adds "line" to a JSON object, as the request {"ticket","number"} asks; nothing behind the last line. False: the ticket is another. */
bool backup_store_answer(struct backup_store *b, struct slice request, struct buf *out);

/* Drops the backup if its time is up. */
void backup_store_expire(struct backup_store *b);

/* Kills the child; the loop must run once more before backup_store_free(). */
void backup_store_close(struct backup_store *b);
void backup_store_free(struct backup_store *b);

#endif
