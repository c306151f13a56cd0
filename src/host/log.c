/* Formats an entry completely before it writes it with one write(2): other processes may write to the same pipe or terminal. */
#include "host/log.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/escape.h"
#include "host/fds.h"
#include "json/write.h"

#define STAMP_BYTES   64
#define LAST_WORDS_MS 200 /* wait for a full pipe */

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
    struct tm tm = {0};
    if ((log->dated && !log->json ? localtime_r : gmtime_r)(&second, &tm) == NULL ||
        strftime(log->date, sizeof log->date, "%Y-%m-%dT%H:%M:%S", &tm) != strlen("2026-11-24T12:34:56")) {
      memcpy(log->date, "0000-00-00T00:00:00", sizeof "0000-00-00T00:00:00");
    }
    int minutes = abs((int)tm.tm_gmtoff / 60);
    snprintf(log->zone, sizeof log->zone, "%c%02d:%02d", tm.tm_gmtoff < 0 ? '-' : '+', minutes / 60, minutes % 60);
    log->second = second;
  }
}

static void format_time(struct host_log *log, char stamp[STAMP_BYTES])
{
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  update_date(log, now.tv_sec);
  const char *date = log->json || log->dated ? log->date : log->date + strlen("2026-11-24T");
  snprintf(stamp, STAMP_BYTES, "%s.%03d%s", date, (int)(now.tv_nsec / 1000000), log->json ? "Z" : log->dated ? log->zone : "");
}

/* Escapes control characters as \uXXXX: equal JSON for programs, and harmless on a terminal. */
static void write_json(const char *stamp, struct slice node, const char *level, struct slice text, struct buf *entry)
{
  struct buf json = {0};
  buf_printf(&json, "{\"time\":\"%s\",\"node\":", stamp);
  json_write_string_lossy(&json, node);
  buf_printf(&json, ",\"level\":\"%s\",\"text\":", level);
  json_write_string_lossy(&json, text);
  buf_append_char(&json, '}');
  escape_json(entry, buf_slice(&json));
  buf_free(&json);
}

static void write_entry(struct host_log *log, enum log_level level, struct slice text)
{
  while (text.len > 0 && text.ptr[text.len - 1] == '\n') {
    text.len--;
  }
  char stamp[STAMP_BYTES];
  format_time(log, stamp);

  struct buf entry = {0};
  struct slice node = slice_of(log->node, strlen(log->node));
  if (log->json) {
    write_json(stamp, node, level_names[level], text, &entry);
  } else {
    buf_printf(&entry, "%s ", stamp);
    escape_text(&entry, node, ESCAPE_IN_LINE);
    buf_printf(&entry, " %-5s ", level_names[level]);
    escape_text(&entry, text, "\n    ");
  }
  buf_append_char(&entry, '\n');
  if (log->before_write != NULL) {
    log->before_write(log->before_write_arg);
  }
  if (log->queue != NULL) {
    log_queue_add(log->queue, buf_slice(&entry));
  } else {
    fds_write_all(log->fd, entry.data, entry.len);
  }
  buf_free(&entry);
}

/* The count stands where the entries are missing, whatever the log's level. */
static void tell_lost(struct host_log *log)
{
  unsigned long long count = log->queue != NULL ? log_queue_take_lost(log->queue) : 0;
  if (count > 0) {
    struct buf text = {0};
    buf_printf(&text, "%llu lines of the log were lost: its reader was too slow, or its disk full", count);
    write_entry(log, LOG_WARN, buf_slice(&text));
    buf_free(&text);
  }
}

void host_log_write(struct host_log *log, enum log_level level, struct slice text)
{
  assert((size_t)level < LEVEL_COUNT);
  if (level >= log->least) {
    int saved = errno;
    tell_lost(log);
    write_entry(log, level, text);
    errno = saved;
  }
}

bool host_log_flush(struct host_log *log, int timeout_ms)
{
  struct log_queue *q = log->queue;
  if (q == NULL || (q->waiting.len == 0 && q->untold == 0)) {
    return true;
  }
  log_queue_flush(q, timeout_ms / 2);
  tell_lost(log);
  log_queue_flush(q, timeout_ms / 2);
  return q->waiting.len == 0;
}

void host_log_out_of_memory(const struct host_log *log)
{
  struct host_log copy = *log; /* any thread may call this */
  char stamp[STAMP_BYTES];
  char entry[256];
  format_time(&copy, stamp);
  int len = snprintf(entry, sizeof entry,
                     log->json ? "{\"time\":\"%s\",\"node\":\"%s\",\"level\":\"error\",\"text\":\"%s\"}\n" : "%s %s error %s\n", stamp,
                     log->dated ? copy.node : "-" /* only a member's id needs no escapes */, "out of memory: the process ends");
  if (poll(&(struct pollfd){.fd = log->fd, .events = POLLOUT}, 1, LAST_WORDS_MS) == 1) {
    fds_write_all(log->fd, entry, (size_t)len);
  }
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
