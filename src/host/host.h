/* One node in a process of its own, on a libuv loop: under Maelstrom with stdin and stdout, or with a transport from the caller, such as a
 * network.
 *
 * The host owns the event loop, clock, signals, watchdog and transport. It passes received lines to the node. The node's lines go to an
 * output queue, which is written when the loop is about to wait, or at 64 KiB.
 *
 * At start-up, descriptors 0 and 1 are moved: 0 becomes /dev/null and 1 becomes stderr, so that only the host touches the protocol.
 *
 * Back-pressure: while more than HOST_OUTPUT_HIGH bytes wait for a slow reader, input is not read. While more than HOST_OUTPUT_MAX wait,
 * lines that the node originates are dropped with a warning; replies are kept.
 *
 * Shutdown: EOF on input, SIGINT or SIGTERM stop the node in order (node_stop). A second signal ends the process at once, with status 128 +
 * signal; within 5 ms it counts as the first one, since some senders send twice. The first signal ends the process within two seconds if
 * the script blocks the loop (host/stuck.h). If the reader is gone (EPIPE), the node is stopped in order and its output discarded.
 *
 * After SIGCONT, lines that were waiting count as having arrived when the loop last waited, so that replies are dropped which would be too
 * late for their clients. They are handled before the timers that expired meanwhile. For lines that did not fit into the pipe, see
 * node/backlog.c. */
#ifndef VORTEX_HOST_HOST_H
#define VORTEX_HOST_HOST_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "host/log.h"
#include "node/env.h"
#include "node/node.h"

#define HOST_READ_BYTES    (64u << 10)
#define HOST_WRITE_BYTES   (64u << 10)
#define HOST_OUTPUT_HIGH   (1u << 20)
#define HOST_OUTPUT_MAX    (64u << 20)
#define HOST_BUSY_LIMIT_NS NODE_S_NS /* a handler that takes longer is reported by on_busy */

struct host;
struct transport;

struct host_config {
  size_t line_max_bytes;
  enum log_level log_level;
  bool log_json;

  /* Folder with one data folder per node. NULL = in the temporary directory, by the parent process (host/data_folder.h). no_disk: the node
   * has no files. Borrowed. */
  const char *data;
  bool no_disk;

  /* Creates the transport (host/transport.h), once loop and log exist. 0, or -1 after logging the reason. NULL = stdin and stdout. */
  int (*open)(void *arg, struct host *h, struct transport *transport);
  void *open_arg;
  const char *member; /* the node's id if it is known before init, else NULL. Borrowed. */

  /* Called if a handler has blocked the loop for longer than HOST_BUSY_LIMIT_NS. With `end`, the handler keeps the process from ending, and
   * should be stopped; that includes work before host_run(). Writes a description of the work to `who`, for the log: at most `size` bytes
   * with the terminator; "" = the node's own work, which may take its time. Runs in a signal handler on the loop's thread, so it may use
   * only async-signal-safe functions. NULL = no watchdog. */
  void (*on_busy)(void *arg, bool end, char *who, size_t size);
  void *on_busy_arg;
};

/* Takes over stdin, stdout, the signals and the log. One per process; call it before anything else opens a file. Returns owned, or NULL
 * with a reason on stderr: stdin or stdout is closed or unusable. */
struct host *host_new(const struct host_config *config);

/* Closes all handles on the loop, those of libraries, too. Call it while the users of the loop (a script and its libraries) still exist:
 * their close callbacks run here. host_run() ends with it; a second call does nothing. Waits only shortly for requests in libuv's thread
 * pool. */
void host_close(struct host *h);

/* Calls host_close() and frees the host. The node must have been freed. False if a thread of libuv is still busy: then end the process by
 * _exit(), since exit() would destroy what that thread uses. */
bool host_free(struct host *h);

/* The environment of the node (node/env.h). */
struct node_env host_env(struct host *h);

/* The event loop, for libraries that share it. */
uv_loop_t *host_loop(struct host *h);

/* Call it when a library on the same loop has started or stopped to handle signals by libuv. SIGINT and SIGTERM then still end a process
 * whose loop is blocked. */
void host_share_signals(void);

/* Call it before a library on the same loop runs a callback: the watchdog measures each piece of work separately. Cheap. */
void host_work(struct host *h);

struct host_log *host_log(struct host *h);

/* The `self` of the transport that host_config.open has made; NULL with stdin and stdout. */
void *host_transport(struct host *h);

/* Runs the node until it has stopped and its output is written; a reader that takes nothing for five seconds is given up. Returns the exit
 * status of the process: 0, or 1 if the node, input or output failed. Borrows n. Once per host. */
int host_run(struct host *h, struct node *n);

/* Writes the queued output; waits for a slow reader for at most `timeout_ms`. For a script that calls os.exit. */
void host_flush(struct host *h, int timeout_ms);

#endif
