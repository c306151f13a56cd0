/* Formats an entry completely before it writes it with one write(2): other processes may write to the same pipe or terminal. */
#include "host/log.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/escape.h"
#include "host/fds.h"
#include "json/write.h"

static const char *const level_names[] = {
    [LOG_DEBUG] = "debug",
    [LOG_INFO] = "info",
    [LOG_WARN] = "warn",
    [LOG_ERROR] = "error",
};

enum {
  LEVEL_COUNT = sizeof level_names / sizeof *level_names
};

void host_log_init(struct host_log *log, int fd, enum log_level least, bool json)
{
  *log = (struct host_log){.fd = fd, .least = least, .json = json, .node = "-", .second = -1};
}

void host_log_name(struct host_log *log, struct slice id)
{
  size_t len = id.len < sizeof log->node - 1 ? id.len : sizeof log->node - 1;
  if (len > 0) {
    memcpy(log->node, id.ptr, len);
  }
  log->node[len] = '\0';
}

/* The date is formatted once per second. */
static void update_date(struct host_log *log, time_t second)
{
  if (log->second != second) {
    struct tm tm;
    if (gmtime_r(&second, &tm) == NULL ||
        strftime(log->date, sizeof log->date, "%Y-%m-%dT%H:%M:%S", &tm) != strlen("2026-11-24T12:34:56")) {
      memcpy(log->date, "0000-00-00T00:00:00", sizeof "0000-00-00T00:00:00");
    }
    log->second = second;
  }
}

/* Escapes control characters as \uXXXX: equal JSON for programs, and harmless on a terminal. */
static void write_json(const struct host_log *log, int ms, struct slice node, const char *level, struct slice text, struct buf *entry)
{
  struct buf json = {0};
  buf_printf(&json, "{\"time\":\"%s.%03dZ\",\"node\":", log->date, ms);
  json_write_string_lossy(&json, node);
  buf_printf(&json, ",\"level\":\"%s\",\"text\":", level);
  json_write_string_lossy(&json, text);
  buf_append_char(&json, '}');
  escape_json(entry, buf_slice(&json));
  buf_free(&json);
}

void host_log_write(struct host_log *log, enum log_level level, struct slice text)
{
  assert((size_t)level < LEVEL_COUNT);
  if (level < log->least) {
    return;
  }
  while (text.len > 0 && text.ptr[text.len - 1] == '\n') {
    text.len--;
  }
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  update_date(log, now.tv_sec);

  struct buf entry = {0};
  struct slice node = slice_of(log->node, strlen(log->node));
  int ms = (int)(now.tv_nsec / 1000000);
  if (log->json) {
    write_json(log, ms, node, level_names[level], text, &entry);
  } else {
    buf_printf(&entry, "%s.%03d ", log->date + strlen("2026-11-24T"), ms);
    escape_text(&entry, node, ESCAPE_IN_LINE);
    buf_printf(&entry, " %-5s ", level_names[level]);
    escape_text(&entry, text, "\n    ");
  }
  buf_append_char(&entry, '\n');
  int saved = errno;
  if (log->before_write != NULL) {
    log->before_write(log->before_write_arg);
  }
  fds_write_all(log->fd, entry.data, entry.len);
  errno = saved;
  buf_free(&entry);
}

void host_log_printf(struct host_log *log, enum log_level level, const char *format, ...)
{
  if (level < log->least) {
    return;
  }
  struct buf text = {0};
  va_list args;
  va_start(args, format);
  buf_vprintf(&text, format, args);
  va_end(args);
  host_log_write(log, level, buf_slice(&text));
  buf_free(&text);
}

int host_log_level_from_name(const char *name)
{
  for (int i = 0; i < (int)LEVEL_COUNT; i++) {
    if (strcmp(name, level_names[i]) == 0) {
      return i;
    }
  }
  return -1;
}

const char *host_log_level_name(enum log_level level)
{
  assert((size_t)level < LEVEL_COUNT);
  return level_names[level];
}
