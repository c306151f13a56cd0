/* Log entries as JSON: configurations and the envelopes of commands. The encoding is canonical, so that equal entries have equal bytes
 * on all members. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "node/wire.h"
#include "replica/raft_wire.h"
#include "json/canonical.h"
#include "json/iter.h"
#include "json/scan.h"

/* ---- configurations ---- */

static int compare_names(const void *a, const void *b)
{
  const struct slice *x = a;
  const struct slice *y = b;
  int order = memcmp(x->ptr, y->ptr, x->len < y->len ? x->len : y->len);
  return order != 0 ? order : (x->len > y->len) - (x->len < y->len);
}

/* Appends `before` and the names of the members with this suffrage; nothing if there are none, unless `always`. */
static bool write_suffrage(struct buf *out, const char *before, uint8_t voice, bool always, const struct raft_configuration *c,
                           const struct wire_names *names)
{
  struct slice list[RAFT_MEMBERS_MAX];
  size_t count = 0;
  assert(c->count <= RAFT_MEMBERS_MAX);
  for (size_t i = 0; i < c->count; i++) {
    if (c->members[i].suffrage & voice) {
      list[count] = names->name(names->self, c->members[i].id);
      assert(list[count].len > 0);
      count++;
    }
  }
  if (count == 0 && !always) {
    return false;
  }
  qsort(list, count, sizeof *list, compare_names);
  buf_append_str(out, before);
  buf_append_char(out, '[');
  for (size_t i = 0; i < count; i++) {
    if (i > 0) {
      buf_append_char(out, ',');
    }
    json_write_string_lossy(out, list[i]);
  }
  buf_append_char(out, ']');
  return true;
}

void wire_encode_configuration(struct buf *out, const struct raft_configuration *c, const struct wire_names *names)
{
  buf_append_char(out, '{');
  if (write_suffrage(out, "\"learners\":", RAFT_LEARNER, false, c, names)) {
    buf_append_char(out, ',');
  }
  if (write_suffrage(out, "\"old_voters\":", RAFT_OLD_VOTER, false, c, names)) {
    buf_append_char(out, ',');
  }
  write_suffrage(out, "\"voters\":", RAFT_VOTER, true, c, names);
  buf_append_char(out, '}');
}

/* Adds a list of names with this suffrage. False: not a list of names, duplicates, or too many. */
static bool read_suffrage(struct raft_configuration *c, struct slice list, uint8_t voice, struct buf *name, const struct wire_names *names)
{
  struct json_iter it;
  struct slice value;
  if (list.ptr[0] != '[') {
    return false;
  }
  json_iter_init(&it, list);
  while (json_iter_element(&it, &value)) {
    if (!json_value_string(value, name) || name->len == 0) {
      return false;
    }
    uint64_t id = names->id(names->self, buf_slice(name));
    const struct raft_member *member = raft_configuration_find(c, id);
    uint8_t others = member == NULL ? 0 : member->suffrage;
    if (id == 0 || (others & voice) || !raft_configuration_set(c, id, others | voice)) {
      return false;
    }
  }
  return true;
}

static bool is_consistent(const struct raft_configuration *c)
{
  for (size_t i = 0; i < c->count; i++) {
    if ((c->members[i].suffrage & RAFT_VOTER) && (c->members[i].suffrage & RAFT_LEARNER)) {
      return false;
    }
  }
  return true;
}

int wire_decode_configuration(struct slice value, struct raft_configuration *out, const struct wire_names *names)
{
  static const uint8_t voices[] = {RAFT_VOTER, RAFT_LEARNER, RAFT_OLD_VOTER};
  struct slice list[3];
  out->count = 0;
  json_find(value, {SLICE("voters"), &list[0]}, {SLICE("learners"), &list[1]}, {SLICE("old_voters"), &list[2]});
  bool ok = list[0].len > 0;
  struct buf name = {0};
  for (size_t i = 0; i < 3 && ok; i++) {
    ok = list[i].len == 0 || read_suffrage(out, list[i], voices[i], &name, names);
  }
  buf_free(&name);
  if (!ok || !is_consistent(out)) {
    out->count = 0;
    return ERROR_MALFORMED;
  }
  return 0;
}

/* ---- commands ---- */

enum {
  DEPTH_AROUND = 8, /* line, body, entries, entry, envelope; or head, sessions, session, results, result; and some to spare */
};

bool wire_fits(struct slice value)
{
  struct json_scanner s = {.begin = value.ptr, .end = value.ptr + value.len};
  bool short_enough = value.len <= (size_t)2 * (JSON_DEPTH_MAX - DEPTH_AROUND); /* each level has two brackets */
  return short_enough || json_scan_value(&s, value.ptr, DEPTH_AROUND) != NULL;
}

void wire_encode_command(struct buf *out, const struct wire_command *c)
{
  if (c->kind == WIRE_OPEN) {
    wire_write_field(out, "{\"nonce\":", c->nonce);
    buf_append_str(out, ",\"open\":");
    json_write_string_lossy(out, c->node);
    buf_append_char(out, '}');
    return;
  }
  wire_write_field(out, "{\"below\":", c->below);
  buf_append_str(out, ",\"command\":");
  buf_append_slice(out, c->command);
  wire_write_field(out, ",\"sequence\":", c->sequence);
  wire_write_field(out, ",\"session\":", c->session);
  if (c->version != 0) {
    wire_write_field(out, ",\"version\":", c->version);
  }
  buf_append_char(out, '}');
}

/* The unread rest of an envelope. `at` becomes NULL, for good, when something unexpected follows. */
struct reader {
  const char *at;
  const char *end;
  bool odd_number; /* one was negative or long, and may not be canonical */
};

static inline void expect(struct reader *r, const char *text, size_t len)
{
  if (r->at != NULL) {
    r->at = (size_t)(r->end - r->at) >= len && memcmp(r->at, text, len) == 0 ? r->at + len : NULL;
  }
}
#define EXPECT(r, literal) expect(r, literal, sizeof(literal) - 1)

static inline uint64_t expect_number(struct reader *r)
{
  uint64_t value = 0;
  if (r->at == NULL) {
    return 0;
  }
  const char *behind = wire_read_digits(r->at, r->end, &value);
  if (behind == r->at) { /* negative, or long */
    r->odd_number = true;
    while (behind < r->end && (*behind == '-' || (*behind >= '0' && *behind <= '9'))) {
      behind++;
    }
    struct json_scanner s = {.begin = r->at, .end = behind};
    bool number = behind > r->at && json_scan_number(&s, r->at) == behind;
    if (!number || !wire_read_number(slice_of(r->at, (size_t)(behind - r->at)), &value)) {
      behind = NULL;
    }
  }
  r->at = behind;
  return value;
}

static int decode_open(struct slice bytes, struct wire_command *out)
{
  struct reader r = {.at = bytes.ptr, .end = bytes.ptr + bytes.len};
  EXPECT(&r, "{\"nonce\":");
  out->kind = WIRE_OPEN;
  out->nonce = expect_number(&r);
  EXPECT(&r, ",\"open\":");
  if (r.at == NULL || r.at == r.end || *r.at != '"') {
    return ERROR_MALFORMED;
  }
  struct json_scanner s = {.begin = r.at, .end = r.end};
  const char *name = r.at + 1;
  r.at = json_scan_string(&s, r.at);
  out->node = slice_of(name, r.at == NULL ? 0 : (size_t)(r.at - 1 - name));
  EXPECT(&r, "}");
  bool fits = r.at != NULL && r.at == r.end && out->node.len > 0 && memchr(name, '\\', out->node.len) == NULL;
  return fits ? 0 : ERROR_MALFORMED;
}

/* Reads what stands before a proposal's command. False: it is no proposal. */
static JSON_INLINE bool read_before_command(struct reader *r, struct wire_command *out)
{
  EXPECT(r, "{\"below\":");
  out->kind = WIRE_PROPOSAL;
  out->below = expect_number(r);
  EXPECT(r, ",\"command\":");
  return r->at != NULL;
}

/* Takes the command, which ends at `end` (NULL: it is wrong), and reads the rest of the envelope. */
static JSON_INLINE void read_from_command(struct reader *r, const char *end, struct wire_command *out)
{
  out->command = slice_of(r->at, end == NULL ? 0 : (size_t)(end - r->at));
  r->at = end;
  EXPECT(r, ",\"sequence\":");
  out->sequence = expect_number(r);
  EXPECT(r, ",\"session\":");
  out->session = expect_number(r);
  out->version = 0;
  if (r->at != NULL && r->at != r->end && *r->at == ',') {
    EXPECT(r, ",\"version\":");
    out->version = expect_number(r);
    r->at = out->version != 0 ? r->at : NULL;
  }
  EXPECT(r, "}");
}

int wire_decode_command(struct slice bytes, struct wire_command *out)
{
  struct reader r = {.at = bytes.ptr, .end = bytes.ptr + bytes.len};
  if (!read_before_command(&r, out)) {
    return decode_open(bytes, out);
  }
  struct json_scanner s = {.begin = r.at, .end = r.end};
  read_from_command(&r, json_scan_value(&s, r.at, 1), out);
  return r.at == r.end ? 0 : ERROR_MALFORMED;
}

int wire_decode_valid_command(struct slice bytes, struct wire_command *out)
{
  struct reader r = {.at = bytes.ptr, .end = bytes.ptr + bytes.len};
  if (!read_before_command(&r, out)) {
    return decode_open(bytes, out);
  }
  const char *q = memrchr(r.at, 'q', (size_t)(r.end - r.at)); /* the last one is that of "sequence" */
  assert(q != NULL);
  read_from_command(&r, q - strlen(",\"se"), out);
  return r.at == r.end ? 0 : ERROR_MALFORMED;
}

const char *wire_proposal_end(const char *at, const char *end)
{
  struct reader r = {.at = at, .end = end};
  struct wire_command c;
  if (read_before_command(&r, &c)) {
    read_from_command(&r, json_canonical_end(r.at, end), &c);
  }
  return r.odd_number ? NULL : r.at;
}
