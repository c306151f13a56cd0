/* `vortex-lua cluster`: commands for operators of a real cluster. */
#ifndef VORTEX_APP_CLUSTER_COMMAND_H
#define VORTEX_APP_CLUSTER_COMMAND_H

#include "cluster/tls.h"

/* argv[0] is "cluster". Returns the exit status. */
int app_cluster(int argc, char **argv);

/* Removes a member, and waits until it is gone, without output. False: that has failed; the reason is on stderr. */
bool app_cluster_remove(const char *members, const struct tls_files *tls, const char *id);

#endif
