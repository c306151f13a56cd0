/* The only observer of the simulation. It distributes each message and event to the verdict's data, the journal, the --keep files and the
 * live view, so that all of them agree. */
#include "lab/run/recorder.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/utf8.h"
#include "lab/run/print.h"
#include "json/write.h"

#define LINE_SHOWN_BYTES 300 /* maximum length of a refused line in the verdict */

static const char *const levels[] = {"debug", "info", "warn", "error"};
static const char *const fates[] = {"send", "recv", "lost", "cut", "gone", "duplicate", "refused"};

static uint64_t shown_ns(const struct recorder *r)
{
  uint64_t now = sim_now(r->sim);
  return now > r->start_ns ? now - r->start_ns : 0;
}

static double shown_s(const struct recorder *r)
{
  return (double)shown_ns(r) / 1e9;
}

static void keep_refused(struct recorder *r, struct slice from, struct slice line, const char *why)
{
  if (r->refused_count == RECORDER_REFUSED_MAX) {
    return;
  }
  struct recorder_refused *refused = &r->refused[r->refused_count++];
  refused->at_ns = shown_ns(r);
  refused->why = why;
  buf_append_slice(&refused->from, from);
  buf_append_slice(&refused->line, utf8_cut(line, LINE_SHOWN_BYTES));
}

static void write_message(struct recorder *r, enum sim_fate fate, uint64_t id, struct slice from, struct slice to, struct slice line,
                          const char *why)
{
  struct buf *out = &r->line;
  buf_clear(out);
  buf_printf(out, "{\"time\":%llu,\"fate\":\"%s\",\"id\":%llu,\"src\":", (unsigned long long)shown_ns(r), fates[fate],
             (unsigned long long)id);
  json_write_string_lossy(out, from);
  if (fate == SIM_REFUSED) {
    buf_append_str(out, ",\"why\":");
    json_write_string_lossy(out, slice_of(why, strlen(why)));
    buf_append_str(out, ",\"line\":");
    json_write_string_lossy(out, line);
  } else {
    buf_append_str(out, ",\"dest\":");
    json_write_string_lossy(out, to);
    buf_append_str(out, ",\"message\":");
    buf_append_slice(out, line);
  }
  buf_append_str(out, "}\n");
  fwrite(out->data, 1, out->len, r->messages);
}

static void show_message(struct recorder *r, enum sim_fate fate, struct slice line, const char *why)
{
  bool sent = fate == SIM_SENT || fate == SIM_LOST || fate == SIM_DUPLICATED || fate == SIM_REFUSED;
  if (sent ? r->config->log_net_send : r->config->log_net_recv) {
    lab_print(stderr, "%10.6f %-9s %.*s%s%s", shown_s(r), fates[fate], (int)line.len, line.ptr, why != NULL ? "  # " : "",
              why != NULL ? why : "");
  }
}

static __attribute__((noinline)) void record_message(struct recorder *r, enum sim_fate fate, uint64_t id, struct slice from,
                                                     struct slice to, struct slice line, const char *why)
{
  if (fate == SIM_REFUSED) {
    line.len -= line.len > 0 && line.ptr[line.len - 1] == '\n';
    keep_refused(r, from, line, why);
  }
  if (r->journal != NULL) {
    journal_message(r->journal, &(struct journal_context){sim_now(r->sim), sim_origin(r->sim)}, fate, id, from, to, line, why);
  }
  if (r->messages != NULL) {
    write_message(r, fate, id, from, to, line, why);
  }
  show_message(r, fate, line, why);
  live_view_message(&r->live_view, shown_ns(r), fate, from, to, line, why);
}

/* Most runs keep and show no messages. */
static void on_message(void *self, enum sim_fate fate, uint64_t id, struct slice from, struct slice to, struct slice line, const char *why)
{
  struct recorder *r = self;
  const struct lab_config *c = r->config;
  if (fate == SIM_REFUSED || r->journal != NULL || r->messages != NULL || c->log_net_send || c->log_net_recv || c->view != NULL) {
    record_message(r, fate, id, from, to, line, why);
  }
}

static void write_event(struct recorder *r, const char *kind, const char *who, struct slice what)
{
  live_view_event(&r->live_view, shown_ns(r), kind, who, what);
  if (r->journal != NULL) {
    journal_event(r->journal, &(struct journal_context){sim_now(r->sim), sim_origin(r->sim)}, kind, who, what);
  }
  if (r->events == NULL) {
    return;
  }
  buf_clear(&r->line);
  buf_printf(&r->line, "{\"time\":%llu,\"kind\":\"%s\",\"who\":\"%s\",\"what\":", (unsigned long long)shown_ns(r), kind, who);
  json_write_string_lossy(&r->line, what);
  buf_append_str(&r->line, "}\n");
  fwrite(r->line.data, 1, r->line.len, r->events);
}

static void note_error(struct recorder *r, unsigned node, const char *name, struct slice text)
{
  if (r->errors++ == 0) {
    buf_printf(&r->first_error, "%s at %.3f s: %.*s", name, shown_s(r), (int)text.len, text.ptr);
  }
  if (r->node_error[node].len == 0) {
    buf_printf(&r->node_error[node], "at %.3f s: %.*s", shown_s(r), (int)text.len, text.ptr);
  }
  buf_clear(&r->line);
  buf_append_slice(&r->line, text);
  buf_append_char(&r->line, '\0');
  if (strstr(r->line.data, "not enough memory") != NULL) { /* Lua's words */
    r->full_node = node;
  }
  if (r->error != NULL) {
    r->error(r->arg, node);
  }
}

static void on_log(void *self, unsigned node, enum log_level level, struct slice text)
{
  struct recorder *r = self;
  char name[16];
  snprintf(name, sizeof name, "n%u", r->config->first_name + node);
  if (level == LOG_ERROR) {
    note_error(r, node, name, text);
  }
  if (r->config->log_stderr) {
    lab_print(stderr, "%10.6f %s %-5s %.*s", shown_s(r), name, levels[level], (int)text.len, text.ptr);
  }
  if (r->logs != NULL && r->logs[node] != NULL) {
    lab_print(r->logs[node], "%10.6f %-5s %.*s", shown_s(r), levels[level], (int)text.len, text.ptr);
  }
  write_event(r, levels[level], name, text);
}

void recorder_event(struct recorder *r, const char *kind, const char *who, struct slice what)
{
  if (r->config->log_stderr) {
    lab_print(stderr, "%10.6f %s %s%.*s", shown_s(r), who, strcmp(kind, "fault-end") == 0 ? "ends " : "", (int)what.len, what.ptr);
  }
  write_event(r, kind, who, what);
}

static void on_node(void *self, unsigned node, const char *what)
{
  struct recorder *r = self;
  char name[16];
  snprintf(name, sizeof name, "n%u", r->config->first_name + node);
  recorder_event(r, "node", name, slice_of(what, strlen(what)));
}

static void on_fault(void *self, bool begins, const char *what)
{
  struct recorder *r = self;
  recorder_event(r, begins ? "fault" : "fault-end", "nemesis", slice_of(what, strlen(what)));
  if (r->fault != NULL) {
    r->fault(r->arg, begins, what);
  }
}

/* ---- files ---- */

FILE *recorder_create(const struct lab_config *c, const char *name, struct buf *why)
{
  struct buf path = {0};
  buf_printf(&path, "%s/%s%c", c->keep, name, '\0');
  FILE *file = fopen(path.data, "w");
  if (file == NULL) {
    buf_printf(why, "%s: %s", path.data, strerror(errno));
  }
  buf_free(&path);
  return file;
}

static int open_logs(struct recorder *r, struct buf *why)
{
  struct buf path = {0};
  buf_printf(&path, "%s/node-logs%c", r->config->keep, '\0');
  int made = mkdir(path.data, 0777);
  int failed = made != 0 && errno != EEXIST;
  if (failed) {
    buf_printf(why, "%s: %s", path.data, strerror(errno));
  }
  buf_free(&path);
  r->logs = calloc(r->config->nodes, sizeof *r->logs);
  if (r->logs == NULL) {
    abort();
  }
  for (unsigned i = 0; i < r->config->nodes && !failed; i++) {
    char name[40];
    snprintf(name, sizeof name, "node-logs/n%u.log", r->config->first_name + i);
    r->logs[i] = recorder_create(r->config, name, why);
    failed = r->logs[i] == NULL;
  }
  return failed ? -1 : 0;
}

int recorder_open(struct recorder *r, const struct lab_config *config, struct buf *why)
{
  *r = (struct recorder){.config = config, .full_node = SIM_NO_NODE};
  r->observer = (struct sim_observer){.self = r, .message = on_message, .log = on_log, .node = on_node, .fault = on_fault};
  r->node_error = calloc(config->nodes, sizeof *r->node_error);
  if (r->node_error == NULL) {
    abort();
  }
  r->journal = config->journal ? journal_new() : NULL;
  if (live_view_open(&r->live_view, config, why) != 0) {
    return -1;
  }
  if (config->keep == NULL) {
    return 0;
  }
  r->messages = recorder_create(config, "messages.jsonl", why);
  r->events = r->messages == NULL ? NULL : recorder_create(config, "events.jsonl", why);
  return r->events == NULL || open_logs(r, why) != 0 ? -1 : 0;
}

void recorder_attach(struct recorder *r, struct sim *sim)
{
  r->sim = sim;
  r->start_ns = sim_now(sim);
}

static void close_file(FILE *file)
{
  if (file != NULL) {
    fclose(file);
  }
}

void recorder_close(struct recorder *r)
{
  journal_free(r->journal);
  close_file(r->messages);
  close_file(r->events);
  for (unsigned i = 0; r->logs != NULL && i < r->config->nodes; i++) {
    close_file(r->logs[i]);
  }
  free(r->logs);
  for (size_t i = 0; i < r->refused_count; i++) {
    buf_free(&r->refused[i].from);
    buf_free(&r->refused[i].line);
  }
  for (unsigned i = 0; i < r->config->nodes; i++) {
    buf_free(&r->node_error[i]);
  }
  free(r->node_error);
  buf_free(&r->first_error);
  buf_free(&r->line);
  live_view_close(&r->live_view);
}
