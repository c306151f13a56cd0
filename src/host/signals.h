/* Signal handling of the process. One user per process.
 *
 * SIGINT and SIGTERM request an orderly shutdown; a second one ends the process at once, whatever it is doing. SIGCONT is recorded. SIGPIPE
 * has an empty handler instead of SIG_IGN, which programs started by the script would inherit. The handlers wake the loop by
 * uv_async_send().
 *
 * A script may handle SIGINT and SIGTERM itself, by libuv, whose handler then replaces ours: the signal does not stop the node. It is
 * recorded all the same, since a blocked loop never calls the script. */
#ifndef VORTEX_HOST_SIGNALS_H
#define VORTEX_HOST_SIGNALS_H

#include <stdbool.h>
#include <uv.h>

#include "host/log.h"

#define SIGNALS_SAME_NS UINT64_C(5000000) /* a repeated signal within this time does not count: timeout(1) sends two at once */

/* Installs the handlers. They send to `wake` after each recorded signal; NULL = nobody. */
void signals_start(uv_async_t *wake);

/* Has an abort() for lack of memory say so in this log, which is borrowed; NULL = in none. */
void signals_report_out_of_memory(const struct host_log *log);

/* Keeps SIGHUP from ending the process while libuv does not handle it. */
void signals_survive_hangup(void);

/* Stops waking the loop. The handlers stay: a second signal can still end a slow shutdown. */
void signals_end(void);

/* The signal that has requested a shutdown; 0 = none. Cannot fail. */
int signals_stop_asked(void);

/* A SIGINT or SIGTERM that the loop has not handled yet; 0 = none. May be called by any thread. Cannot fail. */
int signals_unheard(void);

/* The loop is running, so the script, which handles the signal itself, will get it. A signal that stops the node is never marked as
 * handled: it counts until the process ends. */
void signals_heard(void);

/* Call it when libuv may have installed its handler for SIGINT or SIGTERM: puts ours in front of it. */
void signals_share(void);

/* Whether the process has received SIGCONT since the last signals_take_continued(), which also resets this. Cannot fail. */
bool signals_continued(void);
bool signals_take_continued(void);

#endif
