/* Backups of a cluster: fetched from a member, and restored as the beginning of a new cluster.
 *
 * A backup is a file of JSON lines, made by lua/vortex/cluster/backup.lua:
 *
 *   {"backup":1,"cluster":"5f3a…","groups":2,"scripts":"…"}   scripts: the data folder's file of that name; optional
 *   {"group":"main","state":"{…"}               part of a state, as in snapshots (script/state_codec.h); the parts of a group are in order
 *   {"end":7}                                   number of the lines before this one */
#ifndef VORTEX_APP_BACKUP_H
#define VORTEX_APP_BACKUP_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "cluster/membership.h"
#include "cluster/tls.h"

/* Has `fill` write a backup to `path`; "-" is stdout. A file appears once it is complete and synced, for its owner alone; a pipe or device
 * is written to. False: the reason is on stderr. `fill` reports its own failures, except those of `file`. */
bool backup_write(const char *path, bool (*fill)(void *arg, FILE *file), void *arg);

/* Has the first member of "host:port,host:port" that can serve it make a backup, and writes it as backup_write() does. */
bool backup_fetch(const char *members, const struct tls_files *tls, const char *path);

/* Writes a log into the data folder of a member that has never started. Each group begins with the state of the backup, as a snapshot of
 * entry 1. The path "-" is stdin. *hash is a hash of the file. False: the reason is on stderr. */
bool backup_restore(const char *path, const char *folder, const char *node, const struct membership *founders, uint64_t *hash);

#endif
