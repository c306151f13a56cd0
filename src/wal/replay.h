/* Applies records during recovery. */
#ifndef VORTEX_WAL_REPLAY_H
#define VORTEX_WAL_REPLAY_H

#include "wal/internal.h"

struct wal_replay {
  struct wal *w;
  unsigned file;   /* segment file */
  bool checkpoint; /* this is the segment's first flush */
  size_t named;    /* groups that this flush has named, in the order of their numbers */
  size_t groups;   /* groups whose checkpoint was replayed: all must have one, in the order of their numbers */
  bool oldest;     /* this is the oldest segment: entries that it refers to may have been removed */
};

/* A wal_record_fn; arg: a struct wal_replay. */
bool wal_replay_record(void *arg, const struct wal_record *r, struct slice body);

#endif
