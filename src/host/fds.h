/* Moves stdin and stdout to other descriptors, so that no library or script can read or write the protocol by accident. Private to host.
 *
 * The O_NONBLOCK flag belongs to the open file description, not to the descriptor. Other processes and stderr may share the description
 * behind stdin and stdout, so the flag must not be changed. Where the system allows it (Linux, pipes and terminals), fds_own() opens a new
 * description instead. */
#ifndef VORTEX_HOST_FDS_H
#define VORTEX_HOST_FDS_H

#include <stdbool.h>
#include <uv.h>

/* Moves descriptors 0 and 1 to numbers from 3 up, close-on-exec. 0 becomes /dev/null, 1 becomes stderr; a closed stderr becomes /dev/null.
 * Call it before anything else opens a descriptor. 0, or -1 with a reason on stderr; then nothing has been moved. */
int fds_take(int *in, int *out);

/* For a process without the protocol on stdin and stdout: 0 becomes /dev/null, 1 becomes stderr. 0, or -1 with a reason on stderr. */
int fds_leave(void);

/* Opens a new, non-blocking description of the pipe or terminal behind `fd`, with `access` (O_RDONLY or O_WRONLY). Takes fd, and returns
 * the descriptor to use instead: fd itself if a new description is impossible, and *own is false. Cannot fail. */
int fds_own(int fd, int access, bool *own);

/* uv_poll_init() without its side effect: the description keeps its O_NONBLOCK flag. Returns what uv_poll_init() returns. */
int fds_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd);

/* Blocks until all bytes are written, even if the descriptor is non-blocking. False: errno has the reason. Async-signal-safe. */
bool fds_write_all(int fd, const void *bytes, size_t len);

#endif
