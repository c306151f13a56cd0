/* The environment of a node: clock, randomness, network, log and disk.
 *
 * Implementations are the real world (src/host), the simulated one (src/sim) and the harness of the unit tests. Nothing in node or above
 * can tell which one it runs in. No function may call back into the node before it returns. */
#ifndef VORTEX_NODE_ENV_H
#define VORTEX_NODE_ENV_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

enum log_level {
  LOG_DEBUG,
  LOG_INFO,
  LOG_WARN,
  LOG_ERROR,
};

/* A file operation is complete: 0, or ERROR_DISK_FULL, ERROR_IO, ERROR_DISK_SYNC. */
typedef void (*node_disk_fn)(void *arg, int error);

/* Numbered files that outlive the node. Operations on one file complete in order. `done` is called in a later turn, never from within
 * the call, and not at all if the node ends first. */
struct node_disk {
  void *self; /* given back as first argument of each function */

  /* Prepares this node's files, once, at init, before any other function. `nodes`: size of the cluster. `start`: token of the `id` in
   * init's envelope; empty = none. From these, an environment may recognize files of an earlier cluster and provide empty ones. 0, or an
   * error that has been logged: the node cannot start. NULL = nothing to prepare. */
  int (*open)(void *self, struct slice node, size_t nodes, struct slice start);

  /* Creates a file of `size` zeroes, durably. After ERROR_DISK_FULL there is no such file. */
  void (*allocate)(void *self, unsigned file, uint64_t size, node_disk_fn done, void *arg);

  /* Writes bytes at an offset (a gap before it reads as zeroes). They need not be durable when it completes. Borrows bytes until then. */
  void (*write)(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn done, void *arg);

  /* Makes all completed writes to the file durable. After a failure, nobody knows which of them are. */
  void (*sync)(void *self, unsigned file, node_disk_fn done, void *arg);

  /* For recovery, before the first write: the next higher file number (0 = none; numbers begin at 1), the size of a file (0 = no such
   * file), and `len` bytes of it. read returns 0; ERROR_CORRUPT: the device has lost the data; ERROR_IO: any other failure, such as a
   * range beyond the end. */
  unsigned (*next)(void *self, unsigned file);
  uint64_t (*size)(void *self, unsigned file);
  int (*read)(void *self, unsigned file, uint64_t offset, void *to, size_t len);

  /* Removes a file, durably, after its pending operations. */
  void (*remove)(void *self, unsigned file);

  /* Reads bytes back from the device, not from a cache, and compares. ERROR_CORRUPT: they differ. Borrows bytes until it completes. NULL
   * = synced data is not verified. */
  void (*check)(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn done, void *arg);

  /* Whether this node has ever had durable data here: if so, a missing log is an error. NULL = unknown. */
  bool (*was_used)(void *self);

  bool keeps_cache; /* written data outlives the node without a sync, because only the process can fail, not the machine */
};

struct buf;

/* Runs in the child and appends its result. 0, or an error with its text in *out. */
typedef int (*node_child_fn)(void *arg, struct buf *out);

/* The child has ended: 0, an error, or ERROR_CRASH if it died. The function may take the buffer's memory; the rest is freed. */
typedef void (*node_child_done_fn)(void *arg, int error, struct buf *made);

struct node_env {
  void *self; /* given back as first argument of each function */

  /* Current monotonic time in nanoseconds. Its zero is arbitrary. */
  uint64_t (*now)(void *self);

  /* 64 random bits. */
  uint64_t (*random)(void *self);

  /* Sends a line, including its newline: best effort, unordered. Borrows both. `originated` is false for an answer to a request. If the
   * queue is full, originated lines are dropped and that is logged, but never answers. Cannot fail. */
  void (*send)(void *self, struct slice dest, struct slice line, bool originated);

  /* Requests one call of node_wake at or after `deadline_ns`. It replaces an earlier request. Early or additional calls do no harm.
   * Cannot fail. */
  void (*wake_at)(void *self, uint64_t deadline_ns);

  /* Writes one entry of the node's log. `text` may have several lines. Borrows text. Cannot fail. */
  void (*log)(void *self, enum log_level level, struct slice text);

  /* Runs `make` in a forked child while the node continues. Its changes to memory and its log lines are lost. `about`: expected size of
   * the result in bytes; for a small one, a fork is not worth it. `made` is called in a later turn, and not at all if the node ends
   * first. False: neither is called, and the node does the work itself. NULL = always false. */
  bool (*run_in_child)(void *self, size_t about, node_child_fn make, node_child_done_fn made, void *arg);

  /* The service begins to apply an entry of a Raft group, or (0) has finished. `group` is zero-terminated and valid as long as the node.
   * Called for every entry, so that a watchdog can name the one that does not end. May be NULL. */
  void (*applying)(void *self, const char *group, uint64_t entry);

  /* A proposal of this node has its answer: 0 = it was applied, else the error. For metrics. May be NULL. */
  void (*proposal_ended)(void *self, int error, uint64_t took_ns);

  /* The node is ending, and the service's last callback may take long. May be NULL. */
  void (*leaving)(void *self);

  /* Durable storage, borrowed for the node's life. NULL = none. */
  const struct node_disk *disk;
};

#endif
