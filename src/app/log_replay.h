/* `vortex-lua log --backup` and `--replay`: a member's log, applied without its cluster. */
#ifndef VORTEX_APP_LOG_REPLAY_H
#define VORTEX_APP_LOG_REPLAY_H

#include "node/node.h"
#include "wal/wal.h"

enum log_exit {
  EXIT_CLEAN = 0,
  EXIT_FOUND = 1, /* damage, an entry that cannot be applied, or another result */
  EXIT_WRONG = 2,
};

struct log_replay {
  const char *folder;
  int dir;
  const struct wal *wal; /* recovered from the folder */
  const char *script;    /* for a folder that keeps none; NULL = not given */
  const char *const *argv;
  int argc;
  const struct node_skips *skips;
};

/* Both return the exit status; the reason of a failure is on stderr. */
int log_replay_backup(const struct log_replay *r, const char *path);
int log_replay_compare(const struct log_replay *r, const char *new_script);

#endif
