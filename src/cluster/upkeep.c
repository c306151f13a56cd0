/* A reload that fails changes nothing: the member goes on with its old log file and certificates. SIGHUP is handled through libuv, so that
 * a script can watch it as well. */
#include "cluster/upkeep.h"

#include <errno.h>
#include <sys/statvfs.h>

#include "host/signals.h"
#include "host/transport.h"
#include "json/write.h"

#define PERIOD_MS 1000
#define DAY_S     86400

static void warn(void *log, const char *text)
{
  host_log_printf(log, LOG_WARN, "%s", text);
}

/* Once a day, counted back from the first end: so the first warning comes TLS_WARNING_DAYS before it, and one comes at the end. */
static void check_certificates(struct upkeep *u, bool at_once)
{
  time_t end = tls_ends(u->tls, tls_ends(u->tls, true) < tls_ends(u->tls, false));
  time_t day = (time(NULL) - 1 - end % DAY_S) / DAY_S;
  if (at_once || day != u->warned_day) {
    u->warned_day = day;
    tls_warnings(u->tls, &u->config->tls, warn, host_log(u->host));
  }
}

static bool measure_disk(const struct upkeep *u, uint64_t *free_bytes, uint64_t *size_bytes)
{
  struct statvfs disk = {0};
  fstatvfs(u->dir, &disk);
  *free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
  *size_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
  return *size_bytes > 0;
}

/* The warning ends only at twice the limit: segments come and go. */
static void check_disk(struct upkeep *u)
{
  uint64_t free_bytes;
  uint64_t size_bytes;
  bool is_low = measure_disk(u, &free_bytes, &size_bytes) && free_bytes < UPKEEP_DISK_LOW_BYTES * (u->is_disk_low ? 2 : 1);
  if (is_low != u->is_disk_low) {
    u->is_disk_low = is_low;
    host_log_printf(host_log(u->host), is_low ? LOG_WARN : LOG_INFO,
                    is_low ? "only %llu MiB are free on the disk of %s: make space" : "%llu MiB are free on the disk of %s again",
                    (unsigned long long)(free_bytes >> 20), u->config->folder);
  }
}

static void on_timer(uv_timer_t *timer)
{
  struct upkeep *u = timer->data;
  check_disk(u);
  if (u->tls != NULL) {
    check_certificates(u, false);
  }
}

static void reload_certificates(struct upkeep *u)
{
  struct buf why = {0};
  u->has_reload_failed = !tls_reload(u->tls, &u->config->tls, u->config->node, &why);
  if (u->has_reload_failed) {
    host_log_printf(host_log(u->host), LOG_ERROR, "SIGHUP: the old certificates stay in use: %.*s", (int)why.len, why.data);
  } else {
    host_log_printf(host_log(u->host), LOG_INFO, "SIGHUP: reloaded the certificates");
    check_certificates(u, true);
  }
  buf_free(&why);
}

static void on_hangup(uv_signal_t *handle, int signal)
{
  struct upkeep *u = handle->data;
  struct host_log *log = host_log(u->host);
  const char *path = u->config->log_file;
  (void)signal;
  if (path != NULL && host_open_log(u->host, path)) {
    host_log_printf(log, LOG_INFO, "SIGHUP: reopened %s", path);
  } else if (path != NULL) {
    host_log_printf(log, LOG_ERROR, "SIGHUP: the old log file stays in use: %s: %s", path, strerror(errno));
  }
  if (u->tls != NULL) {
    reload_certificates(u);
  } else if (path == NULL) {
    host_log_printf(log, LOG_INFO, "SIGHUP: there is no log file or certificate to reload");
  }
}

void upkeep_start(struct upkeep *u)
{
  uv_signal_init(host_loop(u->host), &u->hangup);
  uv_timer_init(host_loop(u->host), &u->timer);
  u->hangup.data = u->timer.data = u;
  uv_signal_start(&u->hangup, on_hangup, SIGHUP);
  uv_timer_start(&u->timer, on_timer, 0, PERIOD_MS);
  if (u->tls != NULL) {
    check_certificates(u, true);
  }
}

void upkeep_close(struct upkeep *u)
{
  if (u->host != NULL) {
    uv_close((uv_handle_t *)&u->hangup, NULL);
    signals_survive_hangup();
    uv_close((uv_handle_t *)&u->timer, NULL);
  }
}

void upkeep_write(const struct upkeep *u, struct buf *out)
{
  uint64_t free_bytes;
  uint64_t size_bytes;
  if (measure_disk(u, &free_bytes, &size_bytes)) {
    json_add_key(out, "disk");
    buf_printf(out, "{\"free\":%llu,\"size\":%llu}", (unsigned long long)free_bytes, (unsigned long long)size_bytes);
  }
  if (u->tls != NULL) {
    json_add_key(out, "tls");
    buf_append_char(out, '{');
    json_add_integer(out, "cert", (uint64_t)tls_ends(u->tls, false));
    json_add_integer(out, "ca", (uint64_t)tls_ends(u->tls, true));
    json_add_bool(out, "reload_failed", u->has_reload_failed);
    buf_append_char(out, '}');
  }
}
