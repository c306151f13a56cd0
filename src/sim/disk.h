/* A simulated disk. After a crash a node finds only what was durable, as on a real disk.
 *
 * Writes and syncs take time and complete as events. A completed write is only in the page cache until a sync that began after it has
 * completed. At a crash, each such write survives completely, up to a boundary between two sectors, or not at all; the running event's
 * key decides, for each write separately. So the last write may be torn while an earlier one is missing. The same holds for writes in
 * progress. Reads see the page cache.
 *
 * A sync can fail. The data it should have made durable then meets the same fate at once, but the page cache still shows all of it, so
 * the node notices only after a crash. The disk can also be full, slow or fail writes. Zeroes of a new file take no memory. A file of
 * size 0 does not exist. */
#ifndef VORTEX_SIM_DISK_H
#define VORTEX_SIM_DISK_H

#include "node/env.h"
#include "sim/sim.h"

struct sim_disk_config {
  uint64_t write_min_ns; /* duration of a write, uniform */
  uint64_t write_max_ns;
  uint64_t sync_min_ns;
  uint64_t sync_max_ns;
  uint64_t capacity_bytes;   /* of all files; beyond it, operations fail with ERROR_DISK_FULL and write nothing. 0 = unlimited */
  uint32_t sync_failure_ppm; /* failure rate of syncs: ERROR_DISK_SYNC, and their data may be lost for good */
  bool keeps_cache;          /* crashes end only the process, not the machine, so all written data survives */

  /* As the disk of a cluster member (host/durable_disk.h). sim_disk_ops() depends on these. */
  bool writes_through; /* a completed write is durable, and takes as long as a sync */
  bool checks;         /* node_disk.check is offered */
  bool notes_use;      /* node_disk.was_used is offered */
};

#define SIM_SECTOR_BYTES 512

/* Temporary faults of a disk. All zero = none. */
struct sim_disk_faults {
  uint32_t failure_ppm; /* of writes (a part may be written) and allocations: ERROR_IO. Of checks: ERROR_CORRUPT. Of syncs: as
                           sync_failure_ppm */
  unsigned slow;        /* factor for the duration of new operations; 0 or 1 = none */
  bool full;            /* files cannot grow beyond the space used when the fault begins; a smaller capacity still counts */
};

struct sim_disk;

/* Copies config. Returns owned; freed before the world. */
struct sim_disk *sim_disk_new(struct sim *sim, const struct sim_disk_config *config);
void sim_disk_free(struct sim_disk *d);

/* The operations for node/env.h. `d` must outlive their users. */
struct node_disk sim_disk_ops(struct sim_disk *d);

/* The node has crashed: its operations in progress never complete, and data that was not durable is lost or torn. Ends a hold. */
void sim_disk_crash(struct sim_disk *d);

/* Pauses or resumes reports to the node, which is stopped by SIGSTOP. Operations continue meanwhile; when the hold ends, all completed
 * ones are reported at once, in order. */
void sim_disk_hold(struct sim_disk *d, bool held);

/* Replaces the configuration. */
void sim_disk_configure(struct sim_disk *d, const struct sim_disk_config *config);
void sim_disk_set_faults(struct sim_disk *d, const struct sim_disk_faults *faults);

/* Damages all durable data: one wrong bit in each written sector. A disk that notes its use may lose all files instead: only there can a
 * node tell that from a first start. No node may be using the disk. */
void sim_disk_damage(struct sim_disk *d);

/* Calls fn(arg) after each reported completion, when the node has handled it. NULL = none. */
void sim_disk_on_report(struct sim_disk *d, sim_fn fn, void *arg);

/* Number of operations reported as failed, including those without space: a node can live with a full disk for a while, but not forever. */
uint64_t sim_disk_failures(const struct sim_disk *d);

#endif
