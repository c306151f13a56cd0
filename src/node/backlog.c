/* The age of input after SIGSTOP and SIGCONT.
 *
 * Once the pipe to a stopped node is full, Maelstrom keeps further messages in a queue, and writes them one by one when the node reads
 * again (process.clj, stdin-thread). They look fresh, but their clients may have left, and a reply to one of those mutes the node. An
 * empty pipe does not prove that the queue is empty. A message from the node to itself does, since it takes the same queue. */
#include "node/internal.h"
#include "json/iter.h"
#include "json/write.h"

#define PROBE_TYPE "vortex.probe"
#define FULL_BYTES (8u << 10) /* from here on the writer may have blocked: a pipe has 64 KiB, but sockets and half-used pages hold less */

/* The probe may be lost, or the writer may not route messages. Then silence ends the backlog, or else time. */
#define SILENCE_NS     (500 * NODE_MS_NS)
#define BACKLOG_MAX_NS (5 * NODE_S_NS)

static bool is_over(const struct backlog *b, uint64_t now)
{
  return b->delay_ns == 0 || now > b->line_ns + SILENCE_NS || now > b->resumed_ns + BACKLOG_MAX_NS;
}

void node_resumed(struct node *n, uint64_t stopped_ns, size_t waiting_bytes)
{
  struct backlog *b = &n->backlog;
  if (n->state != NODE_RUNNING || n->config.late_reply_ns == 0) {
    return;
  }
  if (is_over(b, stopped_ns)) { /* else an earlier pause still counts */
    if (waiting_bytes < FULL_BYTES) {
      return;
    }
    b->stopped_ns = stopped_ns;
  }
  b->resumed_ns = b->line_ns = node_now(n);
  b->delay_ns = b->resumed_ns - b->stopped_ns;
  int error;
  struct buf *line = node_line_begin(n, node_id(n), &error);
  json_add_string(line, "type", SLICE(PROBE_TYPE));
  json_add_integer(line, "number", ++b->probes);
  node_line_send(n);
}

uint64_t backlog_arrival(struct node *n, uint64_t arrival_ns)
{
  struct backlog *b = &n->backlog;
  uint64_t now = node_now(n);
  b->delay_ns = is_over(b, now) ? 0 : b->delay_ns;
  b->line_ns = now;
  return now - b->delay_ns < arrival_ns ? now - b->delay_ns : arrival_ns;
}

bool backlog_receive_probe(struct node *n, const struct json_envelope *e)
{
  if (!slice_equal(e->type, SLICE(PROBE_TYPE))) {
    return false;
  }
  if (json_token_is(json_member(e->body, SLICE("number")), n->backlog.probes)) {
    n->backlog.delay_ns = 0;
  }
  return true;
}
