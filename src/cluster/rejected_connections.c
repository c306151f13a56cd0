/* Limits what rejected connections write to the log. Several lines are remembered: with only the last one, two members that are rejected in
 * turn would log a line every second. */
#include "cluster/rejected_connections.h"

#include "json/write.h"

/* Between any two lines, and between two equal ones. */
#define PAUSE_MS 1000
#define AGAIN_MS 3600000

static bool is_told(const struct rejected_connections *r, struct slice line, uint64_t now_ms)
{
  for (size_t i = 0; i < REJECTIONS_LOGGED; i++) {
    if (r->told[i].ms != 0 && now_ms < r->told[i].ms + AGAIN_MS && slice_equal(buf_slice(&r->told[i].line), line)) {
      return true;
    }
  }
  return false;
}

void rejected_connections_add_line(struct rejected_connections *r, struct host_log *log, uint64_t now_ms, enum rejection kind,
                                   struct slice line)
{
  uint64_t last_ms = r->told[r->last].ms;
  r->count++;
  r->by_kind[kind]++;
  if ((last_ms == 0 || now_ms >= last_ms + PAUSE_MS) && !is_told(r, line, now_ms)) {
    r->last = (r->last + 1) % REJECTIONS_LOGGED;
    buf_clear(&r->told[r->last].line);
    buf_append_slice(&r->told[r->last].line, line);
    r->told[r->last].ms = now_ms;
    host_log_write(log, LOG_WARN, line);
  }
}

void rejected_connections_add(struct rejected_connections *r, struct host_log *log, uint64_t now_ms, enum rejection kind, const char *from,
                              const char *why)
{
  struct buf text = {0};
  buf_printf(&text, "refused a connection%s%s: %s", from[0] != '\0' ? " of " : "", from, why);
  rejected_connections_add_line(r, log, now_ms, kind, buf_slice(&text));
  buf_free(&text);
}

void rejected_connections_write(const struct rejected_connections *r, const char *port, struct buf *out)
{
  static const char *const names[REJECTION_KINDS] = {"limit", "idle", "tls", "protocol", "too-large"};
  json_add_key(out, port);
  buf_append_char(out, '{');
  for (size_t i = 0; i < REJECTION_KINDS; i++) {
    json_add_integer(out, names[i], r->by_kind[i]);
  }
  buf_append_char(out, '}');
}

void rejected_connections_free(struct rejected_connections *r)
{
  for (size_t i = 0; i < REJECTIONS_LOGGED; i++) {
    buf_free(&r->told[i].line);
  }
}
