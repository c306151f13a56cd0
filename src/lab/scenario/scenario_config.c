/* Reads and writes the configuration in a scenario. Both directions use one table, so that a member cannot be written without being read.
 */
#include <stdlib.h>

#include "base/memory.h"
#include "lab/scenario/scenario_reader.h"
#include "json/iter.h"
#include "json/write.h"

enum type {
  TYPE_TEXT, /* const char *; may be absent: NULL */
  TYPE_SMALL,
  TYPE_COUNT,
  TYPE_TIME, /* ns, written in ms */
  TYPE_TIME_OR_NEVER,
  TYPE_REAL,
  TYPE_FLAG,
  TYPE_DISTRIBUTION,
  TYPE_FAULTS,
};

/* All members of struct lab_config that affect the run, except the script and its arguments. */
static const struct field {
  const char *name;
  enum type type;
  size_t offset;
  uint64_t min, max; /* of numbers */
} fields[] = {
#define FIELD(name, type, member, min, max) {name, type, offsetof(struct lab_config, member), min, max}
    FIELD("workload", TYPE_TEXT, workload, 0, 0),
    FIELD("seed", TYPE_COUNT, seed, 0, UINT64_MAX),
    FIELD("nodes", TYPE_SMALL, nodes, 1, SIM_NODES_MAX),
    FIELD("first_name", TYPE_SMALL, first_name, 0, 999999),
    FIELD("clients", TYPE_SMALL, clients, 1, 1000000),
    FIELD("time_limit_ms", TYPE_TIME, time_limit_ns, 0, 0),
    FIELD("rate", TYPE_REAL, rate, 0, 1000000),
    FIELD("latency_ms", TYPE_TIME, latency.mean_ns, 0, 0),
    FIELD("latency_dist", TYPE_DISTRIBUTION, latency.dist, 0, 0),
    FIELD("service_min_ms", TYPE_TIME, service_min_ns, 0, 0),
    FIELD("service_max_ms", TYPE_TIME, service_max_ns, 0, 0),
    FIELD("reorder_keys", TYPE_FLAG, reorder_keys, 0, 0),
    FIELD("seq_kv_window", TYPE_SMALL, seq_window, 0, 1000000),
    FIELD("lww_kv_merge_ms", TYPE_TIME_OR_NEVER, lww_merge_ns, 0, 0),
    FIELD("rpc_timeout_ms", TYPE_TIME, rpc_timeout_ns, 0, 0),
    FIELD("late_reply_ms", TYPE_TIME, late_reply_ns, 0, 0),
    FIELD("topology", TYPE_TEXT, topology, 0, 0),
    FIELD("availability", TYPE_TEXT, availability, 0, 0),
    FIELD("consistency_models", TYPE_TEXT, consistency_models, 0, 0),
    FIELD("key_count", TYPE_SMALL, key_count, 0, 1000000),
    FIELD("max_txn_length", TYPE_SMALL, max_txn_length, 0, 1000000),
    FIELD("max_writes_per_key", TYPE_SMALL, max_writes_per_key, 0, 1000000),
    FIELD("strict", TYPE_FLAG, strict, 0, 0),
    FIELD("nemesis_interval_ms", TYPE_TIME, nemesis_interval_ns, 0, 0),
    FIELD("nemesis", TYPE_FAULTS, faults, 0, 0),
    FIELD("upgrade_ms", TYPE_TIME, upgrade_ns, 0, 0), /* the last one: it is written only if it is used */
#undef FIELD
};

enum {
  FIELDS = sizeof fields / sizeof *fields
};

/* ---- writing ---- */

static void write_faults(const struct lab_config *c, struct buf *out)
{
  buf_append_char(out, '[');
  for (size_t i = 0; i < c->fault_count; i++) {
    buf_printf(out, "%s\"%s:%s\"", i > 0 ? ", " : "", sim_fault_name(c->faults[i].fault), sim_target_name(c->faults[i].target));
  }
  buf_append_char(out, ']');
}

static void write_field(const struct lab_config *c, const struct field *f, struct buf *out)
{
  const void *at = (const char *)c + f->offset;
  switch (f->type) {
  case TYPE_TEXT: {
    const char *text = *(const char *const *)at;
    json_write_string_lossy(out, slice_of(text, strlen(text)));
    break;
  }
  case TYPE_SMALL:
    buf_printf(out, "%u", *(const unsigned *)at);
    break;
  case TYPE_COUNT:
    buf_printf(out, "%llu", (unsigned long long)*(const uint64_t *)at);
    break;
  case TYPE_TIME:
  case TYPE_TIME_OR_NEVER:
    if (*(const uint64_t *)at == LAB_LWW_NEVER && f->type == TYPE_TIME_OR_NEVER) {
      buf_append_str(out, "\"never\"");
    } else {
      scenario_write_time(out, *(const uint64_t *)at);
    }
    break;
  case TYPE_REAL:
    json_write_double(out, *(const double *)at);
    break;
  case TYPE_FLAG:
    buf_append_str(out, *(const bool *)at ? "true" : "false");
    break;
  case TYPE_DISTRIBUTION:
    buf_printf(out, "\"%s\"", lab_distribution_name(*(const enum sim_dist *)at));
    break;
  case TYPE_FAULTS:
    write_faults(c, out);
    break;
  }
}

void scenario_write_config(const struct lab_config *c, struct buf *out)
{
  const char *separator = "{";
  for (size_t i = 0; i < (c->upgrade_ns > 0 ? FIELDS : FIELDS - 1); i++) {
    if (fields[i].type != TYPE_TEXT || *(const char *const *)((const char *)c + fields[i].offset) != NULL) {
      buf_printf(out, "%s\"%s\": ", separator, fields[i].name);
      write_field(c, &fields[i], out);
      separator = i % 6 == 5 ? ",\n    " : ", ";
    }
  }
  buf_append_char(out, '}');
}

void lab_scenario_apply(const struct lab_scenario *s, struct lab_config *config)
{
  static const size_t sizes[] = {
      [TYPE_TEXT] = sizeof(const char *),
      [TYPE_SMALL] = sizeof(unsigned),
      [TYPE_COUNT] = sizeof(uint64_t),
      [TYPE_TIME] = sizeof(uint64_t),
      [TYPE_TIME_OR_NEVER] = sizeof(uint64_t),
      [TYPE_REAL] = sizeof(double),
      [TYPE_FLAG] = sizeof(bool),
      [TYPE_DISTRIBUTION] = sizeof(enum sim_dist),
      [TYPE_FAULTS] = sizeof config->faults,
  };
  for (size_t i = 0; i < FIELDS; i++) {
    memcpy((char *)config + fields[i].offset, (const char *)&s->config + fields[i].offset, sizes[fields[i].type]);
  }
  config->fault_count = s->config.fault_count;
  config->scenario = s;
}

/* ---- reading ---- */

static bool read_text(struct reader *r, struct slice value, const char **out)
{
  struct lab_scenario *s = r->s;
  struct buf text = {0};
  if (!reader_text(r, value, &text)) {
    buf_free(&text);
    return false;
  }
  buf_append_char(&text, '\0');
  s->strings = memory_must(realloc(s->strings, (s->string_count + 1) * sizeof *s->strings));
  s->strings[s->string_count++] = text.data;
  *out = text.data;
  return true;
}

static bool read_distribution(struct reader *r, struct slice value, enum sim_dist *out)
{
  struct buf name = {0};
  bool found = false;
  if (reader_text(r, value, &name)) {
    for (int i = SIM_CONSTANT; i <= SIM_HEAVY && !found; i++) {
      const char *known = lab_distribution_name((enum sim_dist)i);
      found = slice_equal(buf_slice(&name), slice_of(known, strlen(known)));
      *out = (enum sim_dist)i;
    }
    if (!found) {
      reader_refuse(r, "constant, uniform, exponential or heavy expected");
    }
  }
  buf_free(&name);
  return found;
}

static bool read_faults(struct reader *r, struct slice value, struct lab_config *c)
{
  struct json_iter it;
  struct slice element;
  struct buf name = {0};
  struct buf why = {0};
  bool good = value.ptr[0] == '[' || reader_refuse(r, "a list of faults expected");
  json_iter_init(&it, value);
  c->fault_count = 0;
  while (good && json_iter_element(&it, &element)) {
    buf_clear(&name);
    if (c->fault_count == LAB_FAULTS_MAX) {
      good = reader_refuse(r, "at most %d faults", LAB_FAULTS_MAX);
    } else if (!reader_text(r, element, &name)) {
      good = false;
    } else if (!sim_fault_parse(buf_slice(&name), &c->faults[c->fault_count++], &why)) {
      good = reader_refuse(r, "%.*s", (int)why.len, why.data);
    }
  }
  buf_free(&name);
  buf_free(&why);
  return good;
}

static bool read_field(struct reader *r, const struct field *f, struct slice value)
{
  struct lab_config *c = &r->s->config;
  void *at = (char *)c + f->offset;
  uint64_t n = 0;
  switch (f->type) {
  case TYPE_TEXT:
    return read_text(r, value, at);
  case TYPE_SMALL:
    if (!reader_count(r, value, f->min, f->max, &n)) {
      return false;
    }
    *(unsigned *)at = (unsigned)n;
    return true;
  case TYPE_COUNT:
    return reader_count(r, value, f->min, f->max, at);
  case TYPE_TIME:
    return reader_time(r, value, at);
  case TYPE_TIME_OR_NEVER:
    *(uint64_t *)at = LAB_LWW_NEVER;
    return slice_equal(value, SLICE("\"never\"")) || reader_time(r, value, at);
  case TYPE_REAL:
    return reader_real(r, value, (double)f->min, (double)f->max, at);
  case TYPE_FLAG:
    return reader_flag(r, value, at);
  case TYPE_DISTRIBUTION:
    return read_distribution(r, value, at);
  default:
    return read_faults(r, value, c);
  }
}

bool reader_config(struct reader *r, struct slice object)
{
  struct json_iter it;
  struct slice value;
  lab_config_default(&r->s->config);
  r->s->config.clients = r->s->config.nodes;
  if (object.ptr[0] != '{') {
    return reader_refuse(r, "an object expected");
  }
  json_iter_init(&it, object);
  while (json_iter_member(&it, &r->key, &value)) {
    size_t i = 0;
    while (i < FIELDS && !json_key_is(r->key, slice_of(fields[i].name, strlen(fields[i].name)))) {
      i++;
    }
    if (i == FIELDS) {
      return reader_refuse(r, "a run has no such member");
    }
    if (!read_field(r, &fields[i], value)) {
      return false;
    }
  }
  r->key = (struct slice){0};
  const struct lab_config *c = &r->s->config;
  if (c->service_min_ns > c->service_max_ns) {
    return reader_refuse(r, "service_min_ms is greater than service_max_ms");
  }
  return c->rate > 0 || reader_refuse(r, "rate must be greater than 0");
}
