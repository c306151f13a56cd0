/* Raft messages as JSON. One table describes the fields of each type for writer and reader, so that the two cannot disagree.
 * The reader expects fields in the order in which nodes write them, and accepts any order more slowly: most of a node's input is
 * appends. For these and their answers the loops over the table are unrolled, so that the compiler sees constants. */
#include "replica/raft_wire.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/memory.h"
#include "node/wire.h"
#include "json/canonical.h"
#include "json/inline.h"
#include "json/iter.h"
#include "json/write.h"

enum {
  FIELDS_MAX = 12,
  CONFIGURATIONS_MAX = 4096, /* in one append: they are large in memory, and the core sends no more entries than that */
};
#define SNAPSHOT_LIMIT (UINT64_C(1) << 40)

/* ---- snapshot chunks ---- */

/* Snapshot chunks as JSON strings: byte N becomes character U+00NN, so bytes from 0x80 take two in UTF-8. ASCII states stay readable. */
void wire_write_chunk(struct buf *out, struct slice chunk)
{
  struct buf text = {0};
  char *to = buf_reserve(&text, chunk.len * 2 + 1);
  assert(to != NULL);
  for (size_t i = 0; i < chunk.len; i++) {
    unsigned char c = (unsigned char)chunk.ptr[i];
    if (c >= 0x80) {
      *to++ = (char)(0xC0 | c >> 6);
      c = 0x80 | (c & 0x3F);
    }
    *to++ = (char)c;
  }
  text.len = (size_t)(to - text.data);
  json_write_string_lossy(out, buf_slice(&text));
  buf_free(&text);
}

bool wire_read_chunk(struct slice value, struct buf *out)
{
  if (!json_value_string(value, out)) {
    return false;
  }
  char *to = out->data;
  for (size_t i = 0; i < out->len; i++) {
    unsigned char c = (unsigned char)out->data[i];
    if (c > 0xC3) {
      return false;
    }
    if (c >= 0x80) {
      c = (unsigned char)(c << 6 | (out->data[++i] & 0x3F));
    }
    *to++ = (char)c;
  }
  out->len = out->len == 0 ? 0 : (size_t)(to - out->data);
  return true;
}

/* ---- the tables ---- */

enum kind {
  NUMBER,
  FLAG,
  PREV,          /* [index, term] */
  ENTRIES,       /* of an append */
  CONFIGURATION, /* of a snapshot */
  CHUNK,
  LENGTH, /* a NUMBER that has to be that of the chunk */
};

struct field {
  struct slice lead; /* what stands before the value: ,"name": */
  struct slice name; /* a part of that */
  enum kind kind;
  size_t offset; /* in struct raft_message; of PREV, where the index is, and the term behind it */
  const char *missing;
  const char *wrong;
};

#define FIELD(text, kind_, member, what)                                                                                                   \
  {.lead = {",\"" text "\":", sizeof(text) + 3},                                                                                           \
   .name = {text, sizeof(text) - 1},                                                                                                       \
   .kind = (kind_),                                                                                                                        \
   .offset = offsetof(struct raft_message, member),                                                                                        \
   .missing = text " is missing",                                                                                                          \
   .wrong = text " is not " what}
#define NUMBER_FIELD(text, member) FIELD(text, NUMBER, member, "an integer")
#define FLAG_FIELD(text, member)   FIELD(text, FLAG, member, "true or false")

struct message_format {
  struct slice type;
  struct field fields[FIELDS_MAX]; /* up to the first without a name */
};

static const struct message_format formats[RAFT_MESSAGE_TYPES] = {
    [RAFT_REQUEST_VOTE] = {.type = {"raft_request_vote", 17},
                           .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("last_index", request_vote.last_index),
                                      NUMBER_FIELD("last_term", request_vote.last_term),
                                      NUMBER_FIELD("incarnation", request_vote.incarnation), FLAG_FIELD("pre", request_vote.pre),
                                      FLAG_FIELD("transfer", request_vote.transfer)}},
    [RAFT_VOTE_RESPONSE] = {.type = {"raft_vote", 9},
                            .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("incarnation", vote.incarnation),
                                       FLAG_FIELD("granted", vote.granted), FLAG_FIELD("pre", vote.pre)}},
    [RAFT_APPEND] = {.type = {"raft_append", 11},
                     .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("session", append.session),
                                FIELD("prev", PREV, append.prev_index, "a pair of index and term"), NUMBER_FIELD("commit", append.commit),
                                NUMBER_FIELD("round", append.round), FIELD("entries", ENTRIES, append.entries, "a list of entries")}},
    [RAFT_APPEND_RESPONSE] = {.type = {"raft_appended", 13},
                              .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("session", appended.session),
                                         NUMBER_FIELD("incarnation", appended.incarnation), NUMBER_FIELD("round", appended.round),
                                         FLAG_FIELD("lost", appended.lost), FLAG_FIELD("full", appended.full),
                                         FLAG_FIELD("rejected", appended.rejected), NUMBER_FIELD("match", appended.match),
                                         NUMBER_FIELD("hint", appended.hint), NUMBER_FIELD("hint_term", appended.hint_term)}},
    [RAFT_INSTALL_SNAPSHOT] = {.type = {"raft_install", 12},
                               .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("session", install.session),
                                          NUMBER_FIELD("index", install.index), NUMBER_FIELD("log_term", install.log_term),
                                          NUMBER_FIELD("size", install.size), NUMBER_FIELD("offset", install.offset),
                                          FIELD("length", LENGTH, install.length, "the number of characters in chunk"),
                                          NUMBER_FIELD("configuration_index", install.configuration_index),
                                          FIELD("configuration", CONFIGURATION, install.configuration, "a configuration"),
                                          NUMBER_FIELD("round", install.round),
                                          FIELD("chunk", CHUNK, install.length, "a string of characters up to U+00FF")}},
    [RAFT_INSTALL_SNAPSHOT_RESPONSE] = {.type = {"raft_installed", 14},
                                        .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("session", installed.session),
                                                   NUMBER_FIELD("incarnation", installed.incarnation),
                                                   NUMBER_FIELD("index", installed.index), NUMBER_FIELD("offset", installed.offset),
                                                   FLAG_FIELD("done", installed.done), FLAG_FIELD("lost", installed.lost),
                                                   NUMBER_FIELD("round", installed.round)}},
    [RAFT_TIMEOUT_NOW] = {.type = {"raft_timeout_now", 16}, .fields = {NUMBER_FIELD("term", term)}},
    [RAFT_READ_INDEX] = {.type = {"raft_read", 9},
                         .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("incarnation", read.incarnation),
                                    NUMBER_FIELD("context", read.context)}},
    [RAFT_READ_INDEX_RESPONSE] = {.type = {"raft_readable", 13},
                                  .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("incarnation", readable.incarnation),
                                             NUMBER_FIELD("context", readable.context), NUMBER_FIELD("index", readable.index)}},
    [RAFT_REJOIN] = {.type = {"raft_recall", 11}, .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("incarnation", rejoin.incarnation)}},
    [RAFT_REJOIN_RESPONSE] = {.type = {"raft_recalled", 13},
                              .fields = {NUMBER_FIELD("term", term), NUMBER_FIELD("incarnation", rejoin_response.incarnation),
                                         NUMBER_FIELD("index", rejoin_response.index)}},
};

_Static_assert(offsetof(struct raft_message, append.prev_term) == offsetof(struct raft_message, append.prev_index) + sizeof(uint64_t),
               "PREV fills both");

static const struct message_format *find_format(struct slice type)
{
  for (size_t i = 0; i < RAFT_MESSAGE_TYPES; i++) {
    if (slice_equal(type, formats[i].type)) {
      return &formats[i];
    }
  }
  return NULL;
}

bool wire_is_core(struct slice type)
{
  return find_format(type) != NULL;
}

/* ---- writing ---- */

static void write_entries(struct buf *out, const struct wal_entry *entries, size_t count)
{
  buf_append_char(out, '[');
  for (size_t i = 0; i < count; i++) {
    buf_append(out, ",[", i == 0 ? 0 : 1);
    buf_append_char(out, '[');
    wire_write_number(out, entries[i].term);
    buf_append_char(out, ',');
    buf_append_slice(out, entries[i].type == RAFT_NOOP ? SLICE("null") : entries[i].bytes);
    buf_append_char(out, ']');
  }
  buf_append_char(out, ']');
}

static uint64_t number_at(const void *at)
{
  uint64_t number;
  memcpy(&number, at, sizeof number);
  return number;
}

static JSON_INLINE void write_field(struct buf *out, const struct field *f, const struct raft_message *m, const struct wal_entry *entries,
                                    struct slice chunk, const struct wire_names *names)
{
  const char *at = (const char *)m + f->offset;
  switch (f->kind) {
  case NUMBER:
  case LENGTH:
    wire_write_number(out, number_at(at));
    break;
  case FLAG:
    if (*(const bool *)at) {
      buf_append_str(out, "true");
    } else {
      buf_append_str(out, "false");
    }
    break;
  case PREV:
    buf_append_char(out, '[');
    wire_write_number(out, number_at(at));
    buf_append_char(out, ',');
    wire_write_number(out, number_at(at + sizeof(uint64_t)));
    buf_append_char(out, ']');
    break;
  case ENTRIES:
    write_entries(out, entries, m->append.count);
    break;
  case CONFIGURATION:
    wire_encode_configuration(out, m->install.configuration, names);
    break;
  case CHUNK:
    wire_write_chunk(out, chunk);
  }
}

static JSON_INLINE void write_message(struct buf *out, const struct message_format *format, struct slice group,
                                      const struct raft_message *m, const struct wal_entry *entries, struct slice chunk,
                                      const struct wire_names *names)
{
  buf_append_str(out, "\"type\":\"");
  buf_append_slice(out, format->type);
  buf_append_str(out, "\",\"group\":");
  json_write_string_lossy(out, group);
#pragma GCC unroll 12
  for (size_t i = 0; i < FIELDS_MAX; i++) {
    if (format->fields[i].name.len > 0) {
      buf_append_slice(out, format->fields[i].lead);
      write_field(out, &format->fields[i], m, entries, chunk, names);
    }
  }
}

void wire_encode(struct buf *out, struct slice group, const struct raft_message *m, const struct wal_entry *entries, struct slice chunk,
                 const struct wire_names *names)
{
  assert(m->type < RAFT_MESSAGE_TYPES);
  assert(implies(m->type == RAFT_INSTALL_SNAPSHOT, m->install.length == chunk.len && m->install.configuration != NULL));
  if (m->type == RAFT_APPEND) {
    write_message(out, &formats[RAFT_APPEND], group, m, entries, chunk, names);
  } else if (m->type == RAFT_APPEND_RESPONSE) {
    write_message(out, &formats[RAFT_APPEND_RESPONSE], group, m, entries, chunk, names);
  } else {
    write_message(out, &formats[m->type], group, m, entries, chunk, names);
  }
}

/* ---- reading ---- */

void wire_message_free(struct wire_message *w)
{
  free(w->entries);
  free(w->payloads);
  free(w->configurations);
  buf_free(&w->bytes);
  buf_free(&w->name);
  *w = (struct wire_message){0};
}

static struct raft_configuration *add_configuration(struct wire_message *w)
{
  if (w->configuration_count == CONFIGURATIONS_MAX) {
    return NULL;
  }
  w->configurations = memory_grow(w->configurations, &w->configuration_cap, w->configuration_count + 1, sizeof(struct raft_configuration));
  return &w->configurations[w->configuration_count++];
}

/* Which entry these canonical bytes are; a configuration is added to the message's. False: none. */
static bool classify(struct wire_message *w, struct slice bytes, uint8_t *type, const struct wire_names *names)
{
  struct wire_command command;
  if (bytes.len == 4 && bytes.ptr[0] == 'n') {
    *type = RAFT_NOOP;
    return true;
  }
  if (wire_decode_command(bytes, &command) == 0) {
    *type = RAFT_COMMAND;
    return true;
  }
  *type = RAFT_CONFIGURATION;
  if (bytes.ptr[0] != '{') {
    return false;
  }
  struct raft_configuration *c = add_configuration(w);
  return c != NULL && wire_decode_configuration(bytes, c, names) == 0;
}

/* Reads [term, value] at `at`, bytes of the value behind those of the entries before. Returns the position behind it; NULL: no entry. */
static const char *read_entry(struct wire_message *w, const char *at, const char *end, const struct wire_names *names)
{
  uint64_t term = 0;
  if (*at != '[') {
    return NULL;
  }
  at = json_skip_space(at + 1, end);
  const char *number = at;
  while (*at != ',') { /* a number has none; of anything else, what comes before one is no number */
    if (*at == ']' || *at == '"' || *at == '[' || *at == '{') {
      return NULL;
    }
    at++;
  }
  const char *behind = at;
  while (behind > number && (unsigned char)behind[-1] <= ' ') {
    behind--;
  }
  if (!wire_read_number(slice_of(number, (size_t)(behind - number)), &term)) {
    return NULL;
  }
  size_t before = w->bytes.len;
  const char *value = json_skip_space(at + 1, end);
  const char *proposal_end = wire_proposal_end(value, end);
  if (proposal_end != NULL) {
    buf_append(&w->bytes, value, (size_t)(proposal_end - value));
  }
  at = json_skip_space(proposal_end != NULL ? proposal_end : json_canonical_at(value, end, &w->bytes), end);
  struct slice bytes = slice_of(w->bytes.data + before, w->bytes.len - before);
  uint8_t type = RAFT_COMMAND;
  if (*at != ']' || bytes.len > WAL_ENTRY_MAX_BYTES || (proposal_end == NULL && !classify(w, bytes, &type, names))) {
    return NULL;
  }
  if (type == RAFT_NOOP) {
    w->bytes.len = before;
  }
  size_t i = w->message.append.count++;
  w->entries = memory_grow(w->entries, &w->cap, i + 1, sizeof *w->entries);
  w->payloads = memory_grow(w->payloads, &w->payload_cap, i + 1, sizeof *w->payloads);
  uint32_t size = (uint32_t)(w->bytes.len - before);
  w->entries[i] = (struct raft_entry){.term = term, .size = size, .type = type};
  w->payloads[i] = (struct wal_entry){.term = term, .type = type, .bytes = {.len = size}};
  return at + 1;
}

/* Sets the pointers to the entries' bytes at the end: the buffer may move while it grows. */
static void place_entries(struct wire_message *w)
{
  const char *at = w->bytes.data != NULL ? w->bytes.data : "";
  size_t configuration = 0;
  for (size_t i = 0; i < w->message.append.count; i++) {
    w->payloads[i].bytes.ptr = at;
    at += w->payloads[i].bytes.len;
    if (w->entries[i].type == RAFT_CONFIGURATION) {
      w->entries[i].configuration = &w->configurations[configuration++];
    }
  }
  w->message.append.entries = w->entries;
}

/* Reads the list at `at` without looking for its end first: this is most of what comes in. Returns the position behind it, or NULL. */
static const char *read_entries(struct wire_message *w, const char *at, const char *end, const struct wire_names *names)
{
  w->message.append.count = 0;
  w->configuration_count = 0;
  buf_clear(&w->bytes);
  if (*at != '[') {
    return NULL;
  }
  at = json_skip_space(at + 1, end);
  while (*at != ']') {
    at = *at == ',' ? json_skip_space(at + 1, end) : at;
    at = read_entry(w, at, end, names);
    if (at == NULL) {
      return NULL;
    }
    at = json_skip_space(at, end);
  }
  place_entries(w);
  return at + 1;
}

static bool read_prev(struct slice value, char *to)
{
  struct json_iter it;
  struct slice part;
  size_t parts = 0;
  if (value.ptr[0] != '[') {
    return false;
  }
  json_iter_init(&it, value);
  while (json_iter_element(&it, &part)) {
    uint64_t number = 0;
    if (parts == 2 || !wire_read_number(part, &number)) {
      return false;
    }
    memcpy(to + parts * sizeof number, &number, sizeof number);
    parts++;
  }
  return parts == 2;
}

static bool read_field(struct wire_message *w, const struct field *f, struct slice value, const struct wire_names *names)
{
  char *at = (char *)&w->message + f->offset;
  uint64_t number = 0;
  switch (f->kind) {
  case NUMBER:
  case LENGTH:
    if (!wire_read_number(value, &number)) {
      return false;
    }
    memcpy(at, &number, sizeof number);
    return true;
  case FLAG:
    *(bool *)at = value.ptr[0] == 't';
    return value.ptr[0] == 't' || value.ptr[0] == 'f';
  case PREV:
    return read_prev(value, at);
  case ENTRIES:
    break; /* read before its end is known */
  case CONFIGURATION:
    w->configuration_count = 0;
    w->message.install.configuration = add_configuration(w);
    return wire_decode_configuration(value, &w->configurations[0], names) == 0;
  case CHUNK:
    return wire_read_chunk(value, &w->bytes);
  }
  return false;
}

/* What no single field can say. NULL, or what does not fit. */
static const char *inconsistency(const struct wire_message *w)
{
  const struct raft_message *m = &w->message;
  if (m->type == RAFT_APPEND) {
    return m->append.prev_index >= UINT64_MAX - m->append.count ? "prev is beyond any index" : NULL;
  }
  if (m->type != RAFT_INSTALL_SNAPSHOT) {
    return NULL;
  }
  if (m->install.length != w->bytes.len) {
    return "length is not the number of characters in chunk";
  }
  if (m->install.size >= SNAPSHOT_LIMIT) {
    return "size is too large";
  }
  if (m->install.offset > m->install.size || m->install.length > m->install.size - m->install.offset) {
    return "the chunk ends beyond size";
  }
  return m->install.length == 0 && m->install.size > 0 ? "the chunk is empty" : NULL;
}

/* NULL: none of ours. */
static const struct field *find_field(const struct message_format *format, struct slice name)
{
  for (const struct field *f = format->fields; f->name.len > 0; f++) {
    if (slice_equal(f->name, name)) {
      return f;
    }
  }
  return NULL;
}

/* Of a name without escapes, as group names are, a part of the body. */
static bool read_group(struct wire_message *w, struct slice value)
{
  w->group = slice_of("", 0);
  if (value.ptr[0] != '"') {
    return false;
  }
  w->group = slice_of(value.ptr + 1, value.len - 2);
  if (memchr(value.ptr, '\\', value.len) != NULL) {
    json_value_string(value, &w->name);
    w->group = buf_slice(&w->name);
  }
  return w->group.len > 0;
}

/* Reads the digits of a number that ends behind them. NULL: it does not, or there are none. */
static JSON_INLINE const char *read_plain_number(const char *at, const char *end, char *to)
{
  uint64_t number;
  const char *behind = wire_read_digits(at, end, &number);
  if (behind == at || (*behind != ',' && *behind != '}' && *behind != ']')) {
    return NULL;
  }
  memcpy(to, &number, sizeof number);
  return behind;
}

/* Where a body is read, and what is wrong with it so far. */
struct walk {
  const struct message_format *format;
  const char *end;
  const char *wrong_group; /* NULL = fine */
  const char *wrong[FIELDS_MAX];
  struct buf scratch;
};

/* Reads this field if it follows, spelled as nodes write it. `at` is the comma before it. Returns the position behind it, or NULL. */
static JSON_INLINE const char *read_expected(struct wire_message *w, const struct walk *k, const struct field *f, const char *at,
                                             const struct wire_names *names)
{
  if (f->name.len == 0 || (size_t)(k->end - at) <= f->lead.len || !slice_equal(slice_of(at, f->lead.len), f->lead)) {
    return NULL;
  }
  at += f->lead.len;
  char *to = (char *)&w->message + f->offset;
  switch (f->kind) {
  case NUMBER:
  case LENGTH:
    at = read_plain_number(at, k->end, to);
    break;
  case FLAG:
    *(bool *)to = *at == 't';
    at = *at == 't' ? at + 4 : *at == 'f' ? at + 5 : NULL;
    break;
  case PREV:
    at = *at == '[' ? read_plain_number(at + 1, k->end, to) : NULL;
    at = at != NULL && *at == ',' ? read_plain_number(at + 1, k->end, to + sizeof(uint64_t)) : NULL;
    at = at != NULL && *at == ']' ? at + 1 : NULL;
    break;
  case ENTRIES:
    at = read_entries(w, at, k->end, names);
    break;
  default:
    return NULL;
  }
  return at;
}

/* Reads the fields that come in the order of the table: most do, and need no search for their end. The others count as missing. */
static JSON_INLINE const char *read_in_order(struct wire_message *w, struct walk *k, const struct message_format *format, const char *at,
                                             const struct wire_names *names)
{
#pragma GCC unroll 12
  for (size_t i = 0; i < FIELDS_MAX; i++) {
    const char *behind = read_expected(w, k, &format->fields[i], at, names);
    k->wrong[i] = behind != NULL ? NULL : format->fields[i].missing; /* NULL behind the last */
    at = behind != NULL ? behind : at;
  }
  return json_skip_space(at, k->end);
}

/* Reads the value at `at` of the member `name`. Returns the position behind it. */
static const char *read_member(struct wire_message *w, struct walk *k, struct slice name, const char *at, const struct wire_names *names)
{
  const struct field *f = find_field(k->format, name);
  const char **wrong = f == NULL ? NULL : &k->wrong[f - k->format->fields];
  if (f != NULL && f->kind == ENTRIES) {
    const char *behind = read_entries(w, at, k->end, names);
    *wrong = behind == NULL ? f->wrong : NULL;
    if (behind != NULL) {
      return behind;
    }
    f = NULL;
  }
  struct json_scanner s = {.begin = at, .end = k->end};
  const char *behind = json_scan_value(&s, at, 0);
  assert(behind != NULL);
  struct slice value = slice_of(at, (size_t)(behind - at));
  if (f != NULL) {
    *wrong = read_field(w, f, value, names) ? NULL : f->wrong;
  } else if (slice_equal(name, SLICE("group"))) {
    k->wrong_group = read_group(w, value) ? NULL : "group is not a name";
  } else if (slice_equal(name, SLICE("mark"))) {
    w->mark = value;
  }
  return behind;
}

/* Nodes write type and group first, and the type has been found already. Returns the position behind both, or the first member's. */
static const char *read_head(struct wire_message *w, struct walk *k, struct slice type, struct slice body)
{
  static const char first[] = "{\"type\":\"";
  static const char second[] = "\",\"group\":\"";
  const size_t first_len = sizeof first - 1;
  const size_t second_len = sizeof second - 1;
  const char *at = type.ptr + type.len;
  if (type.ptr == body.ptr + first_len && memcmp(body.ptr, first, first_len) == 0 && (size_t)(k->end - at) > second_len &&
      memcmp(at, second, second_len) == 0) {
    bool plain;
    const char *quote = json_string_end_within(at + second_len, k->end, &plain);
    if (plain && quote > at + second_len) {
      w->group = slice_of(at + second_len, (size_t)(quote - at) - second_len);
      k->wrong_group = NULL;
      return json_skip_space(quote + 1, k->end);
    }
  }
  return json_skip_space(body.ptr + 1, k->end);
}

/* Goes through the members. Of each field, the last one counts. NULL, or what is wrong. */
static const char *read_members(struct wire_message *w, const struct message_format *format, struct slice type, struct slice body,
                                const struct wire_names *names)
{
  struct walk k = {.format = format, .end = body.ptr + body.len, .wrong_group = "group is missing"};
  const char *at = read_head(w, &k, type, body);
  if (format == &formats[RAFT_APPEND]) {
    at = read_in_order(w, &k, &formats[RAFT_APPEND], at, names);
  } else if (format == &formats[RAFT_APPEND_RESPONSE]) {
    at = read_in_order(w, &k, &formats[RAFT_APPEND_RESPONSE], at, names);
  } else {
    at = read_in_order(w, &k, format, at, names);
  }
  while (*at != '}') {
    bool plain;
    at = *at == ',' ? json_skip_space(at + 1, k.end) : at;
    const char *quote = json_string_end_within(at + 1, k.end, &plain);
    struct slice name = slice_of(at + 1, (size_t)(quote - at - 1));
    if (!plain) {
      buf_clear(&k.scratch);
      json_read_string(name, &k.scratch);
      name = buf_slice(&k.scratch);
    }
    at = json_skip_space(quote + 1, k.end); /* at the colon */
    at = json_skip_space(read_member(w, &k, name, json_skip_space(at + 1, k.end), names), k.end);
  }
  buf_free(&k.scratch);
  const char *first = k.wrong_group;
  for (size_t i = 0; i < FIELDS_MAX && first == NULL; i++) {
    first = k.wrong[i];
  }
  return first;
}

int wire_decode(struct wire_message *w, struct slice type, struct slice body, const struct wire_names *names, const char **why)
{
  const struct message_format *format = find_format(type);
  w->group = slice_of("", 0);
  w->mark.len = 0;
  w->message = (struct raft_message){0};
  w->configuration_count = 0;
  buf_clear(&w->bytes);
  if (format == NULL) {
    *why = "not a message of the core";
    return ERROR_MALFORMED;
  }
  w->message.type = (enum raft_message_type)(format - formats);
  *why = body.len < 2 || body.ptr[0] != '{' ? "not an object" : read_members(w, format, type, body, names);
  if (*why == NULL) {
    *why = inconsistency(w);
  }
  return *why == NULL ? 0 : ERROR_MALFORMED;
}
