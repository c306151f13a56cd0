/* Frees the blocks of a removed file in steps. Private to host.
 *
 * The file system frees a file at its last close(), and may discard the blocks on the device. For a large snapshot, that would hold up all
 * writes of the log. */
#ifndef VORTEX_HOST_REMOVED_FILE_H
#define VORTEX_HOST_REMOVED_FILE_H

#include <stdbool.h>

#define REMOVED_FILE_STEP_BYTES (4 << 20)

/* Whether to shrink this file, which is open for writing, before closing it. Not if it is small, if its space may be needed soon, or if
 * another name or descriptor still leads to it. */
bool removed_file_may_shrink(int fd);

/* Frees one step, or all if space has become scarce, and pauses. Returns whether more is left. */
bool removed_file_shrink(int fd);

#endif
