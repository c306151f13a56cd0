/* Parses and writes scenarios. People edit these files, so unknown members are errors, and each error names its place. The configuration
 * comes first: the lists refer to its nodes and clients. Times are written to the nanosecond, or a replay would not repeat the run. */
#include "lab/scenario/scenario.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding.h"
#include "base/memory.h"
#include "base/name.h"
#include "lab/scenario/scenario_reader.h"
#include "json/iter.h"
#include "json/read.h"
#include "json/scan.h"
#include "json/write.h"

#define VERSION    1
#define SHOWN      40 /* maximum length of a quoted value, in bytes */
#define TIME_MAX_S 1000000000.0

/* ---- values and errors ---- */

bool reader_refuse(struct reader *r, const char *format, ...)
{
  if (r->why->len == 0) {
    const char *dot = "";
    if (r->list[0] != '\0') {
      buf_printf(r->why, "%s[%zu]", r->list, r->index);
      dot = ".";
    }
    if (r->key.len > 0) {
      buf_printf(r->why, "%s%.*s", dot, (int)(r->key.len < SHOWN ? r->key.len : SHOWN), r->key.ptr);
    }
    if (r->why->len > 0) {
      buf_append_str(r->why, ": ");
    }
    va_list args;
    va_start(args, format);
    buf_vprintf(r->why, format, args);
    va_end(args);
  }
  return false;
}

static bool expected(struct reader *r, const char *what, struct slice value)
{
  return reader_refuse(r, "%s expected, not %.*s%s", what, (int)(value.len < SHOWN ? value.len : SHOWN), value.ptr,
                       value.len > SHOWN ? "…" : "");
}

static bool object_expected(struct reader *r, struct slice value)
{
  return value.ptr[0] == '{' || expected(r, "an object", value);
}

static bool is_number(struct slice value)
{
  return value.len > 0 && (value.ptr[0] == '-' || (value.ptr[0] >= '0' && value.ptr[0] <= '9'));
}

/* Does not use json_read_number, which returns signed integers: a seed has 64 bits. */
bool reader_count(struct reader *r, struct slice value, uint64_t min, uint64_t max, uint64_t *out)
{
  uint64_t n = 0;
  bool good = value.len > 0 && value.len <= 20;
  for (size_t i = 0; good && i < value.len; i++) {
    unsigned digit = (unsigned char)value.ptr[i] - (unsigned)'0';
    good = digit <= 9 && !__builtin_mul_overflow(n, 10, &n) && !__builtin_add_overflow(n, digit, &n);
  }
  if (!good || n < min || n > max) {
    char what[80];
    snprintf(what, sizeof what, max == UINT64_MAX ? "an integer from %llu on" : "an integer from %llu to %llu", (unsigned long long)min,
             (unsigned long long)max);
    return expected(r, what, value);
  }
  *out = n;
  return true;
}

bool reader_real(struct reader *r, struct slice value, double min, double max, double *out)
{
  int64_t integer = 0;
  if (!is_number(value)) {
    return expected(r, "a number", value);
  }
  if (json_read_number(value, &integer, out) == JSON_INTEGER) {
    *out = (double)integer;
  }
  if (!(*out >= min && *out <= max)) {
    char what[80];
    snprintf(what, sizeof what, "a number from %g to %g", min, max);
    return expected(r, what, value);
  }
  return true;
}

uint64_t scenario_read_time(struct slice value)
{
  int64_t integer = 0;
  double ms = 0;
  return json_read_number(value, &integer, &ms) == JSON_INTEGER ? (uint64_t)integer * SIM_MS : (uint64_t)(ms * 1e6 + 0.5);
}

bool reader_time(struct reader *r, struct slice value, uint64_t *out_ns)
{
  double ms = 0;
  if (!reader_real(r, value, 0, TIME_MAX_S * 1000, &ms)) {
    return false;
  }
  *out_ns = scenario_read_time(value);
  return true;
}

bool reader_flag(struct reader *r, struct slice value, bool *out)
{
  *out = slice_equal(value, SLICE("true"));
  return *out || slice_equal(value, SLICE("false")) || expected(r, "true or false", value);
}

bool reader_text(struct reader *r, struct slice value, struct buf *out)
{
  return (json_value_string(value, out) && out->len > 0 && memchr(out->data, '\0', out->len) == NULL) || expected(r, "a string", value);
}

bool reader_node(struct reader *r, struct slice value, unsigned *out)
{
  const struct lab_config *c = &r->s->config;
  struct buf name = {0};
  char known[16];
  bool found = false;
  if (json_value_string(value, &name)) {
    for (*out = 0; *out < c->nodes && !found; *out += !found) {
      int len = snprintf(known, sizeof known, "n%u", c->first_name + *out);
      found = slice_equal(buf_slice(&name), slice_of(known, (size_t)len));
    }
  }
  buf_free(&name);
  return found || expected(r, "the name of a node", value);
}

/* ---- lists ---- */

/* Refuses an operation without a necessary member. Names the member that resembles it, if there is one. */
static bool refuse_missing(struct reader *r, struct slice object, const char *name, const char *other, const char *wanted)
{
  struct json_iter it;
  struct slice value;
  json_iter_init(&it, object);
  while (json_iter_member(&it, &r->key, &value)) {
    if (name_distance(r->key, name) <= 2 || (other != NULL && name_distance(r->key, other) <= 2)) {
      return reader_refuse(r, "%s expected", wanted);
    }
  }
  r->key = (struct slice){0};
  return reader_refuse(r, "%s expected", wanted);
}

/* Refuses a time at which nothing would happen any more. */
static bool refuse_late(struct reader *r, const char *key, uint64_t at_ns, const char *end, uint64_t end_ns)
{
  r->key = slice_of(key, strlen(key));
  return reader_refuse(r, "%.15g is too late: %s %.15g", (double)at_ns / 1e6, end, (double)end_ns / 1e6);
}

static bool read_operation(struct reader *r, struct slice object, struct lab_operation *o)
{
  struct json_iter it;
  struct slice value;
  bool has_time = false;
  bool has_client = false;
  bool has_f = false;
  uint64_t client = 0;
  *o = (struct lab_operation){.text = object};
  json_iter_init(&it, object);
  while (json_iter_member(&it, &r->key, &value)) {
    bool good = true;
    if (json_key_is(r->key, SLICE("at_ms"))) {
      has_time = true;
      good = reader_time(r, value, &o->at_ns);
    } else if (json_key_is(r->key, SLICE("client"))) {
      has_client = true;
      good = reader_count(r, value, 0, r->s->config.clients - 1, &client);
    } else if (json_key_is(r->key, SLICE("nth"))) {
      good = reader_count(r, value, 0, UINT64_MAX, &o->nth);
    } else if (json_key_is(r->key, SLICE("after_healing_ms"))) {
      o->after_healing = true;
      good = reader_time(r, value, &o->at_ns);
    } else if (json_key_is(r->key, SLICE("probe"))) {
      good = reader_flag(r, value, &o->probe);
    } else if (json_key_is(r->key, SLICE("f"))) {
      o->f = value;
      has_f = value.ptr[0] == '"';
      good = has_f || expected(r, "a string", value);
    }
    if (!good) {
      return false;
    }
  }
  r->key = (struct slice){0};
  o->client = (unsigned)client;
  if (!has_f) {
    return reader_refuse(r, "\"f\" expected");
  }
  if (!has_client) {
    return refuse_missing(r, object, "client", NULL, "\"client\"");
  }
  if (has_time == o->after_healing) {
    const char *wanted = "either \"at_ms\" or \"after_healing_ms\"";
    return has_time ? reader_refuse(r, "%s expected", wanted) : refuse_missing(r, object, "at_ms", "after_healing_ms", wanted);
  }
  if (o->after_healing) {
    return o->at_ns < LAB_FINAL_NS || refuse_late(r, "after_healing_ms", o->at_ns, "the final operations end at", LAB_FINAL_NS);
  }
  uint64_t end_ns = r->s->config.time_limit_ns;
  return o->at_ns < end_ns || refuse_late(r, "at_ms", o->at_ns, "run.time_limit_ms is", end_ns);
}

/* Reads a sender or receiver. A name in the form of a node's must be that of an existing node; others are clients, services or "test". */
static bool read_end(struct reader *r, struct slice value, struct buf *out)
{
  unsigned node;
  bool like_node = value.len > 3 && value.ptr[1] == 'n' && value.ptr[2] >= '0' && value.ptr[2] <= '9';
  return reader_text(r, value, out) && (!like_node || reader_node(r, value, &node));
}

static bool read_message(struct reader *r, struct slice object, struct lab_message *m)
{
  struct json_iter it;
  struct slice value;
  struct buf names[3] = {0};
  static const char *const keys[] = {"from", "to", "type"};
  bool good = true;
  bool timed = false;
  *m = (struct lab_message){.text = object, .nth = 1};
  json_iter_init(&it, object);
  while (good && json_iter_member(&it, &r->key, &value)) {
    int name = 0;
    while (name < 3 && !json_key_is(r->key, slice_of(keys[name], strlen(keys[name])))) {
      name++;
    }
    if (name < 3) {
      good = name < 2 ? read_end(r, value, &names[name]) : reader_text(r, value, &names[name]);
    } else if (json_key_is(r->key, SLICE("nth"))) {
      good = reader_count(r, value, 1, UINT64_MAX, &m->nth);
    } else if (json_key_is(r->key, SLICE("lost"))) {
      good = reader_flag(r, value, &m->delivery.lost);
    } else if (json_key_is(r->key, SLICE("delay_ms"))) {
      timed = true;
      good = reader_time(r, value, &m->delivery.delay_ns);
    } else if (json_key_is(r->key, SLICE("copy_delay_ms"))) {
      m->delivery.copied = true;
      good = reader_time(r, value, &m->delivery.copy_delay_ns);
    } else {
      good = reader_refuse(r, "a message has no such member");
    }
  }
  if (good) {
    r->key = (struct slice){0};
  }
  for (int i = 0; i < 3; i++) {
    good = good && (names[i].len > 0 || reader_refuse(r, "\"%s\" expected", keys[i]));
  }
  good = good && (timed != m->delivery.lost || reader_refuse(r, "either \"delay_ms\" or \"lost\" expected"));
  lab_lane_name(buf_slice(&names[0]), buf_slice(&names[1]), buf_slice(&names[2]), &m->lane);
  for (int i = 0; i < 3; i++) {
    buf_free(&names[i]);
  }
  return good;
}

/* Starts reading a list, and counts its elements. */
static bool open_list(struct reader *r, struct slice list, size_t *count)
{
  struct json_iter it;
  struct slice element;
  *count = 0;
  if (list.len == 0 || list.ptr[0] != '[') {
    return reader_refuse(r, "a list expected");
  }
  json_iter_init(&it, list);
  while (json_iter_element(&it, &element)) {
    ++*count;
  }
  snprintf(r->list, sizeof r->list, "%.*s", (int)r->key.len, r->key.ptr);
  r->key = (struct slice){0};
  r->index = 0;
  return true;
}

static bool read_operations(struct reader *r, struct slice list)
{
  struct lab_scenario *s = r->s;
  struct json_iter it;
  struct slice element;
  size_t count;
  if (!open_list(r, list, &count)) {
    return false;
  }
  s->operations = memory_zeroed(count, sizeof *s->operations);
  uint64_t *last = memory_zeroed(2 * (size_t)s->config.clients, sizeof *last); /* by client and phase: time of its last operation */
  bool good = true;
  json_iter_init(&it, list);
  while (good && json_iter_element(&it, &element)) {
    struct lab_operation *o = &s->operations[s->operation_count++];
    good = object_expected(r, element) && read_operation(r, element, o);
    uint64_t *before = &last[2 * (size_t)o->client + o->after_healing];
    good = good && (o->at_ns >= *before || reader_refuse(r, "client %u has a later operation before it", o->client));
    *before = o->at_ns;
    r->index++;
  }
  free(last);
  return good;
}

static bool read_faults(struct reader *r, struct slice list)
{
  struct lab_scenario *s = r->s;
  struct json_iter it;
  struct slice element;
  size_t count;
  if (!open_list(r, list, &count)) {
    return false;
  }
  s->faults = memory_zeroed(count, sizeof *s->faults);
  s->events = memory_zeroed(count, sizeof *s->events);
  json_iter_init(&it, list);
  while (json_iter_element(&it, &element)) {
    struct lab_fault *f = &s->faults[s->fault_count++];
    f->text = element;
    if (!object_expected(r, element) || !reader_fault(r, element, &f->event)) {
      return false;
    }
    if (f->event.begin_ns > s->config.time_limit_ns) {
      return refuse_late(r, "begin_ms", f->event.begin_ns, "run.time_limit_ms is", s->config.time_limit_ns);
    }
    s->events[r->index++] = f->event;
  }
  return true;
}

static bool read_messages(struct reader *r, struct slice list)
{
  struct lab_scenario *s = r->s;
  struct json_iter it;
  struct slice element;
  size_t count;
  if (!open_list(r, list, &count)) {
    return false;
  }
  s->quiet = true;
  s->messages = memory_zeroed(count, sizeof *s->messages);
  json_iter_init(&it, list);
  while (json_iter_element(&it, &element)) {
    struct lab_message *m = &s->messages[s->message_count++];
    if (!object_expected(r, element) || !read_message(r, element, m)) {
      return false;
    }
    r->index++;
  }
  return true;
}

/* ---- the whole ---- */

struct parts {
  struct slice version, kind, run, operations, faults, delay_ms, messages;
};

static bool find_parts(struct reader *r, struct slice text, struct parts *p)
{
  const struct {
    struct slice name;
    struct slice *value;
  } known[] = {
      {SLICE("scenario"), &p->version},      {SLICE("kind"), &p->kind},     {SLICE("run"), &p->run},
      {SLICE("operations"), &p->operations}, {SLICE("faults"), &p->faults}, {SLICE("delay_ms"), &p->delay_ms},
      {SLICE("messages"), &p->messages},
  };
  struct json_iter it;
  struct slice value;
  json_iter_init(&it, text);
  while (json_iter_member(&it, &r->key, &value)) {
    size_t i = 0;
    while (i < sizeof known / sizeof *known && !json_key_is(r->key, known[i].name)) {
      i++;
    }
    if (i == sizeof known / sizeof *known) {
      return reader_refuse(r, "a scenario has no such member");
    }
    *known[i].value = value;
  }
  r->key = (struct slice){0};
  if (p->version.len == 0 || p->run.len == 0 || p->operations.len == 0) {
    return reader_refuse(r, "this is no scenario: it has no \"%s\"",
                         p->version.len == 0 ? "scenario"
                         : p->run.len == 0   ? "run"
                                             : "operations");
  }
  return true;
}

static bool read_parts(struct reader *r, const struct parts *p)
{
  struct lab_scenario *s = r->s;
  uint64_t version = 0;
  r->key = SLICE("scenario");
  if (!reader_count(r, p->version, 1, UINT64_MAX, &version)) {
    return false;
  }
  if (version != VERSION) {
    return reader_refuse(r, "its notation has the version %llu; this program knows version %d", (unsigned long long)version, VERSION);
  }
  r->key = SLICE("kind");
  if (p->kind.len > 0 && !reader_text(r, p->kind, &s->kind)) {
    return false;
  }
  r->key = SLICE("run");
  if (!reader_config(r, p->run)) {
    return false;
  }
  r->key = SLICE("operations");
  if (!read_operations(r, p->operations)) {
    return false;
  }
  r->list[0] = '\0';
  r->key = SLICE("faults");
  if (!read_faults(r, p->faults.len > 0 ? p->faults : SLICE("[]"))) {
    return false;
  }
  r->list[0] = '\0';
  r->key = SLICE("delay_ms");
  s->delay_ns = SIM_MS;
  if (p->delay_ms.len > 0 && !reader_time(r, p->delay_ms, &s->delay_ns)) {
    return false;
  }
  r->key = SLICE("messages");
  return p->messages.len == 0 || read_messages(r, p->messages);
}

bool lab_scenario_read(struct lab_scenario *s, struct slice text, struct buf *why)
{
  *s = (struct lab_scenario){0};
  buf_append_slice(&s->source, text);
  encoding_to_utf8(&s->source); /* with a NUL behind it: the decoder reads one byte after a value */
  text = buf_slice(&s->source);
  struct json_error error;
  if (json_scan(text, &error) != 0) {
    size_t line = 1;
    size_t column = 1;
    for (size_t i = 0; i < error.offset; i++) {
      column = text.ptr[i] == '\n' ? 1 : column + 1;
      line += text.ptr[i] == '\n';
    }
    buf_printf(why, "line %zu, column %zu: %s", line, column, error.reason);
    return false;
  }
  while (text.len > 0 && strchr(" \t\r\n", text.ptr[0]) != NULL) {
    text = slice_of(text.ptr + 1, text.len - 1);
  }
  struct reader r = {.s = s, .why = why};
  struct parts parts = {0};
  if (text.ptr[0] != '{') {
    return reader_refuse(&r, "this is no scenario: an object expected");
  }
  return find_parts(&r, text, &parts) && read_parts(&r, &parts);
}

void lab_scenario_free(struct lab_scenario *s)
{
  for (size_t i = 0; i < s->fault_count; i++) {
    free(s->faults[i].event.order);
    free(s->faults[i].event.clocks);
  }
  for (size_t i = 0; i < s->message_count; i++) {
    buf_free(&s->messages[i].lane);
  }
  for (size_t i = 0; i < s->string_count; i++) {
    free(s->strings[i]);
  }
  free(s->operations);
  free(s->faults);
  free(s->events);
  free(s->messages);
  free(s->strings);
  buf_free(&s->kind);
  buf_free(&s->source);
}

/* ---- writing, with one item per line ---- */

void lab_scenario_lists_free(struct lab_scenario_lists *lists)
{
  buf_free(&lists->operations);
  buf_free(&lists->faults);
  buf_free(&lists->messages);
}

void scenario_write_time(struct buf *out, uint64_t ns)
{
  buf_printf(out, "%" PRIu64, ns / SIM_MS);
  uint64_t rest = ns % SIM_MS;
  if (rest > 0) {
    buf_printf(out, ".%06" PRIu64, rest);
    while (out->data[out->len - 1] == '0') {
      out->len--;
    }
  }
}

void lab_scenario_add(struct buf *list, struct slice item)
{
  buf_append_str(list, list->len > 0 ? ",\n    " : "\n    ");
  buf_append_slice(list, item);
}

void lab_scenario_add_message(struct buf *list, struct slice lane, uint64_t nth, const struct sim_delivery *delivery)
{
  static const char *const keys[] = {"{\"from\": ", ", \"to\": ", ", \"type\": "};
  struct buf out = {0};
  for (int i = 0; i < 3; i++) {
    const char *end = i < 2 ? memchr(lane.ptr, '\0', lane.len) : lane.ptr + lane.len;
    size_t len = (size_t)(end - lane.ptr);
    buf_append_str(&out, keys[i]);
    json_write_string_lossy(&out, slice_of(lane.ptr, len));
    lane = i < 2 ? slice_of(lane.ptr + len + 1, lane.len - len - 1) : lane;
  }
  buf_printf(&out, ", \"nth\": %" PRIu64, nth);
  if (delivery->lost) {
    buf_append_str(&out, ", \"lost\": true");
  } else {
    buf_append_str(&out, ", \"delay_ms\": ");
    scenario_write_time(&out, delivery->delay_ns);
  }
  if (delivery->copied) {
    buf_append_str(&out, ", \"copy_delay_ms\": ");
    scenario_write_time(&out, delivery->copy_delay_ns);
  }
  buf_append_char(&out, '}');
  lab_scenario_add(list, buf_slice(&out));
  buf_free(&out);
}

static void write_list(struct buf *out, const char *name, const struct buf *list)
{
  buf_printf(out, ",\n  \"%s\": [", name);
  buf_append_slice(out, buf_slice(list));
  buf_append_str(out, list->len > 0 ? "\n  ]" : "]");
}

void lab_scenario_write(const struct lab_config *c, struct slice kind, const struct lab_scenario_lists *lists, uint64_t delay_ns,
                        struct buf *out)
{
  buf_append_str(out, "{\n  \"scenario\": 1,");
  if (kind.len > 0) {
    buf_append_str(out, "\n  \"kind\": ");
    json_write_string_lossy(out, kind);
    buf_append_char(out, ',');
  }
  buf_append_str(out, "\n  \"run\": ");
  scenario_write_config(c, out);
  write_list(out, "operations", &lists->operations);
  write_list(out, "faults", &lists->faults);
  if (lists->quiet) {
    buf_append_str(out, ",\n  \"delay_ms\": ");
    scenario_write_time(out, delay_ns);
    write_list(out, "messages", &lists->messages);
  }
  buf_append_str(out, "\n}\n");
}

void lab_lane_name(struct slice from, struct slice to, struct slice type, struct buf *out)
{
  buf_append_slice(out, from);
  buf_append_char(out, '\0');
  buf_append_slice(out, to);
  buf_append_char(out, '\0');
  buf_append_slice(out, type);
}
