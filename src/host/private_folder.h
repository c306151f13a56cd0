/* The data folder of a member, which only its owner may read. */
#ifndef VORTEX_HOST_PRIVATE_FOLDER_H
#define VORTEX_HOST_PRIVATE_FOLDER_H

#include <stdbool.h>

/* Creates the folder with mode 0700, and missing ones above it as `mkdir -p` does, durably. An existing folder keeps its mode: it may be a
 * mount point, or have other uses. False: errno has the reason. */
bool private_folder_make(const char *path);

/* Makes the name of a file or folder durable, as far as the folder above it can be opened. */
void private_folder_sync_name(const char *path);

#endif
