/* The transport of a Maelstrom node: lines on stdin and stdout. Maelstrom reads stdout and delivers each line, so the destination is
 * ignored here. A reader that is too slow must not exhaust the memory: first reading pauses, then the node's own messages are dropped, but
 * never a reply. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "host/input.h"
#include "host/output.h"
#include "host/transport.h"

#define NEVER           UINT64_MAX
#define READER_GRACE_MS 5000 /* for a reader without progress, once the node has stopped */
#define DROP_WARNING_MS 1000 /* between two warnings about dropped lines */

struct stdio {
  struct host *host;
  struct input input;
  struct output output;
  uv_timer_t end; /* gives up on a reader that makes no progress */
  bool output_failed;
  bool given_up;
  uint64_t written; /* output.written when `end` was last checked */
  uint64_t dropped; /* lines dropped since the last warning */
  uint64_t drop_warned_ms;
};

/* ---- in ---- */

static bool on_input_turn(void *self)
{
  struct stdio *s = self;
  host_work(s->host);
  return !host_caught_up(s->host);
}

static void on_line(void *self, struct slice line, uint64_t arrival_ns)
{
  struct stdio *s = self;
  host_receive(s->host, line, arrival_ns);
}

static void on_line_too_long(void *self, struct slice head)
{
  struct stdio *s = self;
  host_receive_too_long(s->host, head);
}

static void on_input_end(void *self, int error)
{
  struct stdio *s = self;
  if (error != 0) {
    host_log_printf(host_log(s->host), LOG_ERROR, "reading stdin failed: %s", strerror(error));
  }
  host_stop(s->host, error != 0);
}

static void transport_start(void *self)
{
  struct stdio *s = self;
  input_start(&s->input);
}

static void transport_after_sigcont(void *self, uint64_t arrival_ns)
{
  struct stdio *s = self;
  host_resumed(s->host, input_waiting_bytes(&s->input));
  input_drain_backdated(&s->input, arrival_ns);
}

/* ---- out ---- */

static void drop(struct stdio *s)
{
  s->dropped++;
  uint64_t now_ms = uv_now(host_loop(s->host));
  if (s->drop_warned_ms == NEVER || now_ms - s->drop_warned_ms >= DROP_WARNING_MS) {
    host_log_printf(host_log(s->host), LOG_WARN, "dropped %llu of our own lines: the reader of stdout is %zu MiB behind",
                    (unsigned long long)s->dropped, output_pending(&s->output) >> 20);
    s->drop_warned_ms = now_ms;
    s->dropped = 0;
  }
}

static void transport_send(void *self, struct slice dest, struct slice line, bool originated)
{
  (void)dest;
  struct stdio *s = self;
  if (originated && output_pending(&s->output) > HOST_OUTPUT_MAX) {
    drop(s);
    return;
  }
  output_append(&s->output, line);
  if (output_pending(&s->output) >= HOST_WRITE_BYTES) {
    output_write(&s->output);
    if (output_pending(&s->output) > HOST_OUTPUT_HIGH) {
      input_pause(&s->input);
    }
  }
}

static void note_output_failure(struct stdio *s)
{
  if (s->output.error != 0 && !s->output_failed) {
    s->output_failed = true;
    host_log_printf(host_log(s->host), LOG_WARN, "writing stdout failed: %s; stopping", strerror(s->output.error));
    host_stop(s->host, true);
  }
}

static void transport_before_wait(void *self)
{
  struct stdio *s = self;
  output_write(&s->output);
  note_output_failure(s);
  if (output_pending(&s->output) <= HOST_OUTPUT_HIGH / 2) {
    input_resume(&s->input);
  }
}

/* ---- the end ---- */

static void on_reader_grace_over(uv_timer_t *timer)
{
  struct stdio *s = timer->data;
  if (s->output.written != s->written) {
    s->written = s->output.written;
    return;
  }
  host_log_printf(host_log(s->host), LOG_ERROR, "nobody reads stdout: %zu bytes were not written", output_pending(&s->output));
  s->given_up = true;
  host_stop(s->host, true);
}

static bool transport_output_drained(void *self)
{
  struct stdio *s = self;
  input_stop(&s->input);
  if (s->given_up || output_pending(&s->output) == 0) {
    return true;
  }
  if (!uv_is_active((uv_handle_t *)&s->end)) {
    s->written = s->output.written;
    uv_timer_start(&s->end, on_reader_grace_over, READER_GRACE_MS, READER_GRACE_MS);
  }
  return false;
}

static void transport_flush(void *self, int timeout_ms)
{
  struct stdio *s = self;
  output_flush(&s->output, timeout_ms);
}

static void transport_close_handles(void *self)
{
  struct stdio *s = self;
  s->output.pollable = false;
}

static void transport_free(void *self)
{
  struct stdio *s = self;
  input_close(&s->input);
  output_close(&s->output);
  free(s);
}

/* ---- opening ---- */

static void finish_line(void *arg)
{
  output_finish_line(arg);
}

int stdio_open(struct host *h, int in, int out, struct transport *transport, const char **what)
{
  struct stdio *s = memory_must(calloc(1, sizeof *s));
  s->host = h;
  s->drop_warned_ms = NEVER;
  uv_timer_init(host_loop(h), &s->end);
  s->end.data = s;
  struct input_sink sink = {
      .self = s,
      .turn = on_input_turn,
      .line = on_line,
      .too_long = on_line_too_long,
      .end = on_input_end,
  };
  *what = "stdin";
  int error = input_init(&s->input, host_loop(h), in, host_line_max_bytes(h), &sink);
  if (error == 0) {
    *what = "stdout";
    error = output_init(&s->output, host_loop(h), out, STDERR_FILENO);
  }
  if (error != 0) {
    return error; /* the process exits, which frees the rest */
  }
  if (s->output.shared) {
    struct host_log *log = host_log(h);
    log->before_write = finish_line;
    log->before_write_arg = &s->output;
  }
  *transport = (struct transport){
      .self = s,
      .start = transport_start,
      .send = transport_send,
      .before_wait = transport_before_wait,
      .output_drained = transport_output_drained,
      .after_sigcont = transport_after_sigcont,
      .flush = transport_flush,
      .close_handles = transport_close_handles,
      .free = transport_free,
  };
  return 0;
}
