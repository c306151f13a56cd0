/* The disk of node/env.h for a member of a real cluster: a write completes only when the device has the data. Private to host, and for the
 * transport of a cluster.
 *
 * A thread writes and syncs, so the event loop never waits for the disk. Each write is synced before it completes, so the log requests no
 * sync of its own: one flush is one job. A second thread keeps one segment preallocated, zeroed and durable, so that the log gets its next
 * segment at once. It reuses removed segments for that. A full disk is noticed there, long before an append needs the space. */
#ifndef VORTEX_HOST_DURABLE_DISK_H
#define VORTEX_HOST_DURABLE_DISK_H

#include <uv.h>

#include "host/histogram.h"
#include "host/log.h"
#include "node/env.h"

struct durable_disk;

struct durable_disk_config {
  int dir;                 /* the data folder, locked by the caller. Borrowed. */
  const char *path;        /* path of the folder, for the log. Borrowed. */
  uint64_t segment_bytes;  /* size of the preallocated segment */
  void (*work)(void *arg); /* called before completions are reported */
  void *work_arg;
};

/* Removes the preallocated segment of an earlier process: it may be incomplete, and its space may be needed. Call it before anything is
 * written to a folder that has just been locked. */
void durable_disk_clear(int dir);

/* Copies config; borrows loop and log. Returns owned, or NULL after logging the reason. */
struct durable_disk *durable_disk_new(uv_loop_t *loop, struct host_log *log, const struct durable_disk_config *config);

/* Size of the preallocated segment; 0 = it is being made, or there is no space for it. */
uint64_t durable_disk_spare(const struct durable_disk *s);

/* How long the device has taken for each durable write. */
const struct histogram *durable_disk_syncs(const struct durable_disk *s);

/* Starts the operations requested since the last call. Call it before the loop waits, but after messages to other members are sent: waking
 * a thread may cost this one its processor, and the other members take longer. */
void durable_disk_submit(struct durable_disk *s);

/* Completes the requested operations without reporting them, and closes its handles on the loop, which must run once more. */
void durable_disk_close(struct durable_disk *s);
void durable_disk_free(struct durable_disk *s);

const struct node_disk *durable_disk_ops(const struct durable_disk *s);

#endif
