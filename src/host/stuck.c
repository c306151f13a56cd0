/* Runs on the watchdog's thread while the loop's thread continues. So nothing here may use data of the loop's thread: the log is a copy,
 * and the node's state is read from atomics. Allocating memory is safe: code that computes for seconds holds no lock of the C library. */
#include "host/stuck.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "host/signals.h"
#include "node/node.h"

enum {
  LOOKS_SAID = 3 * WATCHDOG_LOOKS, /* checks until the log names the work */
  LOOKS_ASKED = WATCHDOG_LOOKS,    /* checks until work that ignores a signal is asked to stop */
  LOOKS_ENDED = WATCHDOG_LOOKS * 3 / 2,
  FULL_MS = 200, /* wait for a full pipe behind the log: it must not keep the process alive */
};

void stuck_init(struct stuck *s, const struct host_log *log, const char *member)
{
  *s = (struct stuck){.is_member = member != NULL};
  atomic_store(&s->node, member != NULL ? member : "-");
  host_log_init(&s->log, log->fd, log->least, log->json);
  s->log.dated = log->dated;
}

static void say(struct stuck *s, enum log_level level, const struct buf *text)
{
  const char *node = atomic_load(&s->node);
  struct pollfd p = {.fd = s->log.fd, .events = POLLOUT};
  host_log_name(&s->log, slice_of(node, strlen(node)));
  if (poll(&p, 1, FULL_MS) == 1) {
    host_log_write(&s->log, level, buf_slice(text));
  }
}

/* Describes the script's work that blocks the loop. */
static void name_work(const struct stuck *s, const struct watchdog_held *held, struct buf *out)
{
  buf_append_str(out, held->who);
  if (s->applied != 0) {
    buf_printf(out, ", at entry %llu of raft %s,", (unsigned long long)s->applied, atomic_load(&s->group));
  }
}

static void end_apply(struct stuck *s, uint64_t entry)
{
  const char *group = atomic_load(&s->group);
  struct buf text = {0};
  buf_printf(&text, "raft %s: entry %llu cannot be applied, and the process ends: apply has not returned after %llu s of processor time",
             group, (unsigned long long)entry, (unsigned long long)(STUCK_APPLY_NS / NODE_S_NS));
  if (s->is_member) {
    buf_printf(&text, ". " NODE_SKIP_ADVICE, group, (unsigned long long)entry);
  }
  say(s, LOG_ERROR, &text);
  _exit(1);
}

static void end_deaf(struct stuck *s, int signal, const struct watchdog_held *held)
{
  struct buf text = {0};
  buf_printf(&text, "%s: the process ends at once, since ", signal == SIGINT ? "SIGINT" : "SIGTERM");
  name_work(s, held, &text);
  buf_append_str(&text, " does not return");
  say(s, LOG_ERROR, &text);
  _exit(128 + signal);
}

/* Whether to ask the work to stop. Ends the process if it was asked and continues. */
static bool look_at_signals(struct stuck *s, const struct watchdog_held *held)
{
  int signal = atomic_load(&s->leaving) ? 0 : signals_unheard();
  if (signal == 0) {
    s->ignored_checks = 0;
    s->asked = false;
    return false;
  }
  s->ignored_checks = held->looks == 1 && !s->asked ? 1 : s->ignored_checks + 1; /* work that began after the signal gets its time, once */
  if (s->ignored_checks >= LOOKS_ENDED && held->who[0] != '\0') {
    end_deaf(s, signal, held);
  }
  bool nameless = held->looks >= LOOKS_ASKED && held->who[0] == '\0'; /* the node's own work: the script's may follow in the same piece */
  bool ask = s->ignored_checks >= LOOKS_ASKED && (!s->asked || nameless);
  s->asked |= ask;
  return ask;
}

bool stuck_look(void *stuck, const struct watchdog_held *held)
{
  struct stuck *s = stuck;
  uint64_t entry = atomic_load(&s->entry);
  s->applied = held->looks == 1 || entry == s->applied ? entry : 0; /* if the entry has changed, this piece of work has just ended */
  if (s->applied != 0 && held->processor_ns >= STUCK_APPLY_NS) {
    end_apply(s, entry);
  }
  if (held->looks == LOOKS_SAID && held->who[0] != '\0') {
    struct buf text = {0};
    name_work(s, held, &text);
    buf_append_str(&text, " has held the loop for three seconds, and nobody is served");
    say(s, LOG_WARN, &text);
    buf_free(&text);
  }
  return look_at_signals(s, held);
}
