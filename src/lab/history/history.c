/* Reads histories. Each format has its reader; all pass their events to add_event(), which checks them and adds the defaults of missing
 * members, so that checkers need not test for malformed events. A parser that fails may only have met the end of the window: it runs again
 * with more text. */
#include "lab/history/history.h"

#include <errno.h>
#include <lauxlib.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/escape.h"
#include "lab/history/edn.h"
#include "lab/history/field.h"
#include "lab/history/log_line.h"
#include "lab/history/source.h"
#include "script/codec.h"
#include "script/script.h"
#include "json/read.h"
#include "json/scan.h"

enum {
  CHUNK_BYTES = 1 << 16,
  SAFE_DIGITS = 18, /* fit into 64 bits */
  PEEK_BYTES = 128, /* enough to tell the format, or to pass a tag */
};

struct history_reader {
  lua_State *L;
  struct history_file *file;
  struct source source;
  struct edn_reader edn;
  struct buf text; /* scratch */
  struct packed *packed;
  int history;           /* stack index of `packed` */
  int invoked;           /* stack index of a table, for logs: process -> the value of its last invocation */
  bool timed;            /* an event so far had a time in the text */
  lua_Integer last_time; /* time of the previous event, ns */
  lua_Integer last_index;
  int64_t log_begin_ns; /* the first time in a log */
  bool is_placed;       /* after a failure: it is at `place`, and not of the file as a whole */
  struct source_place place;
  char reason[240]; /* after a failure: description */
};

/* ---- events ---- */

/* Stores a failure in *r. Returns false. */
__attribute__((format(printf, 3, 4))) static bool fail(struct history_reader *r, const char *at, const char *format, ...)
{
  va_list args;
  va_start(args, format);
  vsnprintf(r->reason, sizeof r->reason, format, args);
  va_end(args);
  r->is_placed = at != NULL;
  if (at != NULL) {
    r->place = source_place(&r->source, at);
  }
  return false;
}

/* Copies a failure of the EDN parser. Returns false. */
static bool fail_edn(struct history_reader *r)
{
  return fail(r, r->edn.wrong, "%s", r->edn.reason);
}

/* Describes a value for a message: the text of a scalar, or the name of the type. */
static const char *describe(lua_State *L, int index, char out[64])
{
  if (field_is_null(L, index)) {
    return "nil";
  }
  int type = lua_type(L, index);
  if (type == LUA_TSTRING) {
    const char *text = lua_tostring(L, index);
    snprintf(out, 64, strlen(text) > 40 ? "\"%.40s…\"" : "\"%.40s\"", text);
    return out;
  }
  if (type == LUA_TNUMBER) {
    if (lua_isinteger(L, index)) {
      snprintf(out, 64, "%lld", (long long)lua_tointeger(L, index));
    } else {
      snprintf(out, 64, "%.17g", lua_tonumber(L, index));
    }
    return out;
  }
  return type == LUA_TTABLE ? "a collection" : luaL_typename(L, index);
}

/* Like the following functions, for the event on top of the stack. */
static bool check_type(struct history_reader *r, const char *at, struct packed_event *event)
{
  static const char *const types[] = {"invoke", "ok", "fail", "info"};
  char found[64];
  bool known = false;
  if (lua_getfield(r->L, -1, "type") == LUA_TSTRING) {
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
      known = known || strcmp(lua_tostring(r->L, -1), types[i]) == 0;
    }
  }
  if (!known) {
    return fail(r, at, "an operation of type invoke, ok, fail or info expected, not %s", describe(r->L, -1, found));
  }
  event->is_invocation = strcmp(lua_tostring(r->L, -1), "invoke") == 0;
  lua_pop(r->L, 1);
  return true;
}

static void set_absent(lua_State *L, const char *field)
{
  lua_pushnil(L);
  lua_setfield(L, -2, field);
}

/* Pushes a member, and returns its type. Null counts as nil, and is removed. */
static int push_member(lua_State *L, const char *field)
{
  int type = lua_getfield(L, -1, field);
  if (type != LUA_TLIGHTUSERDATA) {
    return type;
  }
  lua_pushnil(L);
  lua_setfield(L, -3, field);
  return LUA_TNIL;
}

static bool check_process(struct history_reader *r, const char *at, struct packed_event *event)
{
  lua_State *L = r->L;
  char found[64];
  int type = push_member(L, "process");
  int exact = 0;
  lua_Integer number = type == LUA_TNUMBER ? lua_tointegerx(L, -1, &exact) : 0;
  event->process = exact ? number : -1;
  bool nemesis = type == LUA_TSTRING && strcmp(lua_tostring(L, -1), "nemesis") == 0;
  if (event->process < 0 && !nemesis && !(type == LUA_TNIL && r->file->has_transactions)) {
    return fail(r, at, "an operation whose process is an integer from 0 on, or nemesis, expected, not %s", describe(L, -1, found));
  }
  bool is_float = exact && !lua_isinteger(L, -1);
  lua_pop(L, 1);
  if (is_float) {
    field_set_integer(L, "process", number);
  }
  return true;
}

static bool check_f(struct history_reader *r, const char *at, const struct packed_event *event)
{
  char found[64];
  int type = push_member(r->L, "f");
  bool is_txn = type == LUA_TNIL && r->file->has_transactions;
  if (type != LUA_TSTRING && !is_txn && event->process >= 0) {
    return fail(r, at, "an operation whose f is a name expected, not %s", describe(r->L, -1, found));
  }
  lua_pop(r->L, 1);
  if (type != LUA_TSTRING) {
    field_set_text(r->L, "f", is_txn ? SLICE("txn") : SLICE("fault")); /* composed nemeses have vectors there */
  }
  return true;
}

/* Reads an integer member. Returns 1; 0 with *out unchanged if it is absent; -1 on failure. */
static int take_integer(struct history_reader *r, const char *at, const char *field, lua_Integer *out)
{
  char found[64];
  int type = push_member(r->L, field);
  int exact = 0;
  if (type == LUA_TNUMBER) {
    *out = lua_tointegerx(r->L, -1, &exact);
  }
  if (!exact && type != LUA_TNIL) {
    fail(r, at, "an operation whose %s is an integer expected, not %s", field, describe(r->L, -1, found));
    return -1;
  }
  lua_pop(r->L, 1);
  return exact;
}

static bool take_index(struct history_reader *r, const char *at)
{
  lua_Integer before = r->last_index;
  int found = take_integer(r, at, "index", &r->last_index);
  r->packed->keeps_indices = r->packed->keeps_indices && found > 0 && r->last_index > before;
  if (r->packed->keeps_indices) {
    field_set_integer(r->L, "index", r->last_index);
  }
  return found >= 0;
}

static bool take_time(struct history_reader *r, const char *at, struct packed_event *event)
{
  int found = take_integer(r, at, "time", &r->last_time);
  if (found > 0) {
    for (size_t i = r->packed->count; !r->timed && i > 0 && r->packed->events[i - 1].time > r->last_time; i--) {
      r->packed->events[i - 1].time = r->last_time; /* made-up times must not look like a joined file */
    }
    r->timed = true;
    set_absent(r->L, "time");
  }
  event->time = r->timed ? r->last_time : (int64_t)r->packed->count * HISTORY_STEP_NS;
  return found >= 0;
}

/* Removes a member. Returns whether it was true. */
static bool take_flag(lua_State *L, const char *field)
{
  bool is_there = push_member(L, field) != LUA_TNIL;
  bool is_set = is_there && lua_toboolean(L, -1);
  lua_pop(L, 1);
  if (is_there) {
    set_absent(L, field);
  }
  return is_set;
}

static void complete_optional(lua_State *L)
{
  push_member(L, "error");
  lua_pop(L, 1);
  bool is_final = take_flag(L, "final?");
  if (take_flag(L, "final") || is_final) {
    lua_pushboolean(L, 1);
    lua_setfield(L, -2, "final");
  }
}

/* Completes the event of a client in a log. `named`: its value is a keyword. For a failed or indeterminate operation, an old log has the
 * error in place of the value: moves it to `error`, and takes the value from the invocation. `invoked` is the stack index of a table with
 * the last invoked value of each process. */
static void complete_client(lua_State *L, int invoked, bool named)
{
  lua_getfield(L, -1, "type");
  lua_getfield(L, -2, "process");
  lua_getfield(L, -3, "value");
  lua_Integer process = lua_tointeger(L, -2);
  const char *type = lua_tostring(L, -3);
  bool ended = strcmp(type, "info") == 0 || strcmp(type, "fail") == 0;
  if (strcmp(type, "invoke") == 0) {
    lua_rawseti(L, invoked, process);
    lua_pop(L, 2);
  } else if (named && ended && lua_getfield(L, -4, "error") == LUA_TNIL) {
    lua_pop(L, 1);
    lua_setfield(L, -4, "error");
    if (lua_rawgeti(L, invoked, process) == LUA_TNIL) {
      lua_pushlightuserdata(L, NULL);
      lua_replace(L, -2);
    }
    lua_setfield(L, -4, "value");
    lua_pop(L, 2);
  } else {
    lua_pop(L, named && ended ? 4 : 3);
  }
}

/* Pops the table on top of the stack and appends it to the history. `at` is its position in the text. */
static bool add_event(struct history_reader *r, const char *at, bool named)
{
  struct packed_event event = {0};
  if (!check_type(r, at, &event) || !check_process(r, at, &event) || !check_f(r, at, &event) || !take_index(r, at) ||
      !take_time(r, at, &event)) {
    return false;
  }
  complete_optional(r->L);
  if (r->file->format == HISTORY_LOG && event.process >= 0) {
    complete_client(r->L, r->invoked, named);
  }
  packed_append(r->L, r->history, event);
  return true;
}

/* Skips a byte-order mark, as each of several joined files may have one. */
static bool skip_mark(struct source *s)
{
  bool is_mark = strncmp(s->at, "\xef\xbb\xbf", 3) == 0;
  s->at += is_mark ? 3 : 0;
  return is_mark;
}

/* Skips white space. Behind it the window has PEEK_BYTES, or the rest of the file. Returns whether anything follows. */
static bool peek(struct source *s)
{
  do {
    s->at += strspn(s->at, " \t\n");
  } while (skip_mark(s) || (s->end - s->at < PEEK_BYTES && source_more(s)));
  return s->at < s->end;
}

/* ---- JSON: a sequence of objects, or one array of objects ---- */

/* Rewrites the integers beyond 64 bits as strings, since as floats different ids would be equal. Returns `json` if it has none. */
static struct slice quote_long_integers(struct slice json, struct buf *out)
{
  const char *end = json.ptr + json.len;
  const char *copied = json.ptr;
  size_t digits = 0; /* in a row */
  for (size_t i = 0; i < json.len && digits <= SAFE_DIGITS; i++) {
    digits = json.ptr[i] >= '0' && json.ptr[i] <= '9' ? digits + 1 : 0;
  }
  buf_clear(out);
  for (const char *at = json.ptr; at < end && digits > SAFE_DIGITS; at++) {
    bool plain;
    if (*at == '"') {
      at = json_string_end_within(at + 1, end, &plain);
    } else if (*at == '-' || (*at >= '0' && *at <= '9')) {
      size_t len = (size_t)(json_scan_number(&(struct json_scanner){.begin = at, .end = end}, at) - at);
      int64_t integer;
      double real;
      if (strspn(at, "-0123456789") == len && json_read_number(slice_of(at, len), &integer, &real) != JSON_INTEGER) {
        buf_printf(out, "%.*s\"%.*sN\"", (int)(at - copied), copied, (int)len, at);
        copied = at + len;
      }
      at += len - 1;
    }
  }
  if (copied == json.ptr) {
    return json;
  }
  buf_append(out, copied, (size_t)(end - copied));
  *buf_reserve(out, 1) = '\0';
  return buf_slice(out);
}

static bool read_object(struct history_reader *r)
{
  struct source *s = &r->source;
  if (*s->at != '{') {
    return fail(r, s->at, "an operation (an object) expected");
  }
  struct json_scanner scanner;
  const char *behind;
  do {
    scanner = (struct json_scanner){.begin = s->at, .end = s->end};
    behind = json_scan_value(&scanner, s->at, 0);
  } while (behind == NULL && scanner.error.offset + PEEK_BYTES > source_rest(s).len && source_more(s));
  if (behind == NULL) {
    const char *wrong = s->at + scanner.error.offset;
    return fail(r, wrong > s->at && wrong[-1] == '\n' ? wrong - 1 : wrong, "%s", scanner.error.reason); /* a cut line is to blame */
  }
  struct slice object = slice_of(s->at, (size_t)(behind - s->at));
  s->at = behind;
  codec_decode(script_of(r->L), r->L, quote_long_integers(object, &r->text));
  return add_event(r, object.ptr, false);
}

static bool read_array(struct history_reader *r)
{
  struct source *s = &r->source;
  do {
    s->at++;
    bool is_empty = peek(s) && *s->at == ']' && r->packed->count == 0;
    if (!is_empty && !read_object(r)) {
      return false;
    }
  } while (peek(s) && *s->at == ',');
  if (*s->at != ']') {
    return fail(r, s->at, s->at == s->end ? "unexpected end of text" : "',' or ']' expected");
  }
  s->at++;
  return !peek(s) || fail(r, s->at, "nothing expected behind the end of the history");
}

static bool read_json(struct history_reader *r)
{
  if (*r->source.at == '[') {
    return read_array(r);
  }
  while (peek(&r->source)) {
    if (!read_object(r)) {
      return false;
    }
  }
  return r->packed->count > 0 || fail(r, NULL, "no operation in it");
}

/* ---- EDN ---- */

/* Calls edn_skip or edn_read at the source, and returns its result. r->edn.at is where it ended. */
static int parse_edn(struct history_reader *r, int (*parse)(struct edn_reader *))
{
  int top = lua_gettop(r->L);
  int result;
  do {
    lua_settop(r->L, top);
    r->edn.at = r->source.at;
    r->edn.end = r->source.end;
    result = parse(&r->edn);
  } while ((result < 0 || r->edn.end - r->edn.at < PEEK_BYTES) && source_more(&r->source));
  if (result < 0) {
    fail_edn(r);
  }
  return result;
}

/* Moves to the next form, with the result of edn_skip. */
static int next_form(struct history_reader *r)
{
  int more;
  do {
    more = parse_edn(r, edn_skip);
    r->source.at = r->edn.at;
  } while (more > 0 && skip_mark(&r->source));
  return more;
}

/* Reads a map and adds it. */
static bool read_operation(struct history_reader *r)
{
  if (parse_edn(r, edn_read) != 0) {
    return false;
  }
  const char *at = r->source.at;
  r->source.at = r->edn.at;
  if (lua_type(r->L, -1) != LUA_TTABLE || lua_getmetatable(r->L, -1)) {
    return fail(r, at, "an operation (a map) expected");
  }
  return add_event(r, at, false);
}

/* Reads the operations of a vector or list; the source is at its bracket. */
static bool read_elements(struct history_reader *r)
{
  struct source *s = &r->source;
  fail(r, s->at, "'%c' is never closed", *s->at); /* in advance, since the bracket will leave the window */
  char close = *s->at++ == '[' ? ']' : ')';
  int more;
  while ((more = next_form(r)) > 0 && *s->at != close) {
    if (!read_operation(r)) {
      return false;
    }
  }
  if (more <= 0) {
    return false;
  }
  s->at++;
  more = next_form(r);
  return more > 0 ? fail(r, s->at, "nothing expected behind the end of the history") : more == 0;
}

static bool read_edn(struct history_reader *r)
{
  int more = next_form(r);
  const char *at = r->source.at;
  if (*at == '#') { /* the tag of a whole history, as in #jepsen.history.DenseHistory [...], or that of a map */
    at += strcspn(at, " ,\t\n[](){}\"");
    at += strspn(at, " ,\t\n");
  }
  if (more > 0 && (*at == '[' || *at == '(') && at - r->source.at < PEEK_BYTES) {
    r->source.at = at;
    return read_elements(r);
  }
  for (; more > 0; more = next_form(r)) {
    if (!read_operation(r)) {
      return false;
    }
  }
  return more == 0 && (r->packed->count > 0 || fail(r, NULL, "no operation in it"));
}

/* ---- Jepsen's log, whose lines have operations with EDN values ---- */

/* Sets a field to the rest of the line: as EDN if it is one form, otherwise as text. Errors are printed without quotes. */
static void read_rest(struct history_reader *r, const char *field)
{
  struct slice rest = slice_of(r->edn.at, (size_t)(r->edn.end - r->edn.at));
  int top = lua_gettop(r->L);
  if (edn_read(&r->edn) != 0 || edn_skip(&r->edn) != 0) {
    lua_settop(r->L, top);
    lua_pushlstring(r->L, rest.ptr, rest.len);
  }
  lua_setfield(r->L, -2, field);
}

/* Reads the fields of a line into the table on top of the stack. */
static bool read_fields(struct history_reader *r, bool *named)
{
  static const char *const fields[] = {"process", "type", "f", "value"};
  struct edn_reader *edn = &r->edn;
  const char *begin = edn->at;
  bool may_have_error = false;
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
    if (edn_skip(edn) <= 0) {
      return fail(r, begin, "four fields of an operation expected: process, :type, :f and value");
    }
    if (i == 3 && *begin == ':') { /* no verdict depends on what the nemesis prints */
      read_rest(r, "value");
      return true;
    }
    *named = *edn->at == ':';
    may_have_error = i == 1 ? strncmp(edn->at, ":fail", 5) == 0 || strncmp(edn->at, ":info", 5) == 0 : may_have_error;
    if (edn_read(edn) != 0) {
      return fail_edn(r);
    }
    lua_setfield(r->L, -2, fields[i]);
  }
  edn->at += strspn(edn->at, " \t");
  if (edn->at < edn->end) {
    if (!may_have_error && edn->at[-1] != '\t' && *edn->at != ':') {
      return fail(r, edn->at, "nothing expected behind the value of this operation");
    }
    read_rest(r, "error");
  }
  return true;
}

static bool read_line(struct history_reader *r, struct slice line)
{
  const char *operation = log_line_operation(line);
  if (operation == NULL) {
    return true;
  }
  lua_createtable(r->L, 0, 8);
  int64_t ns;
  if (log_line_time(slice_of(line.ptr, (size_t)(operation - line.ptr)), &ns)) {
    r->log_begin_ns = r->timed ? r->log_begin_ns : ns - (int64_t)r->packed->count * HISTORY_STEP_NS;
    field_set_integer(r->L, "time", ns - r->log_begin_ns);
  }
  bool named = false;
  r->edn.at = operation;
  r->edn.end = line.ptr + line.len;
  return read_fields(r, &named) && add_event(r, operation, named);
}

static bool ends_with(const char *name, const char *ending)
{
  size_t n = strlen(name);
  size_t m = strlen(ending);
  return n >= m && strcmp(name + n - m, ending) == 0;
}

static bool read_log(struct history_reader *r)
{
  struct source *s = &r->source;
  while (peek(s)) {
    const char *newline;
    do {
      newline = memchr(s->at, '\n', source_rest(s).len);
    } while (newline == NULL && source_more(s));
    struct slice line = newline != NULL ? slice_of(s->at, (size_t)(newline - s->at)) : source_rest(s);
    s->at += line.len;
    if (!read_line(r, line)) {
      return false;
    }
  }
  return r->packed->count > 0 ||
         fail(r, NULL,
              ends_with(r->file->name, ".log") ? "no line of it is an operation (INFO  jepsen.util - 0<tab>:invoke<tab>:read<tab>nil)"
                                               : "neither EDN nor JSON nor lines of Jepsen's log");
}

/* ---- reading ---- */

/* By the name; otherwise brackets followed by a quote are JSON, and those followed by what only EDN has are EDN. */
static enum history_format choose_format(const char *name, struct source *s)
{
  if (ends_with(name, ".edn")) {
    return HISTORY_EDN;
  }
  const char *inner;
  do {
    inner = s->at + strspn(s->at, " ,\t\n[({");
  } while (inner == s->end && source_more(s));
  if (ends_with(name, ".jsonl") || ends_with(name, ".json") || (inner > s->at && *inner == '"')) {
    return HISTORY_JSON;
  }
  const char *signs = inner > s->at ? "#;:])" : ends_with(name, ".log") ? "" : "#;";
  return *inner != '\0' && strchr(signs, *inner) != NULL ? HISTORY_EDN : HISTORY_LOG;
}

static bool read_file(struct history_reader *r)
{
  struct history_file *file = r->file;
  peek(&r->source);
  file->format = choose_format(file->name, &r->source);
  bool ok = file->format == HISTORY_EDN ? read_edn(r) : file->format == HISTORY_LOG ? read_log(r) : read_json(r);
  if (r->source.error == EFBIG) {
    return ok && fail(r, NULL, "a line is longer than %u bytes", SOURCE_WINDOW_MAX_BYTES);
  }
  if (r->source.error != 0) {
    return fail(r, NULL, "%s", strerror(r->source.error));
  }
  size_t wrong = 0;
  bool is_ordered = !ok || !r->timed || r->packed->keeps_indices;
  file->order = is_ordered ? TIME_ORDER_KEPT : time_order_restore(r->packed, file->format == HISTORY_LOG, &wrong);
  if (file->order == TIME_ORDER_IMPOSSIBLE) {
    return fail(r, NULL, "the time of process %lld goes back at operation %zu: files that are joined need processes of their own",
                (long long)r->packed->events[wrong].process, wrong);
  }
  return ok;
}

/* Appends "NAME:LINE:COLUMN: reason". */
static void complain(const struct history_reader *r, struct buf *message)
{
  buf_append_str(message, r->file->name);
  if (r->is_placed) {
    buf_printf(message, ":%zu:%zu", r->place.line + 1, r->place.column + 1);
  }
  buf_append_str(message, ": ");
  escape_text(message, slice_of(r->reason, strlen(r->reason)), ESCAPE_IN_LINE); /* it may quote the text */
}

int history_read(lua_State *L, struct history_file *file, struct buf *message)
{
  luaL_checkstack(L, 16, "history");
  int top = lua_gettop(L);
  int array_mt = top + 2;
  codec_decode(script_of(L), L, SLICE("[]")); /* to get the codec's metatable for arrays */
  lua_getmetatable(L, -1);
  struct history_reader r = {
      .L = L, .file = file, .packed = packed_new(L, array_mt), .history = top + 1, .invoked = top + 3, .last_index = -1};
  r.packed->keeps_indices = true;
  lua_replace(L, r.history);
  lua_newtable(L);
  source_init(&r.source, file->file, file->chunk_bytes != 0 ? file->chunk_bytes : CHUNK_BYTES);
  edn_init(&r.edn, L, source_rest(&r.source), array_mt);
  bool ok = read_file(&r);
  if (!ok) {
    complain(&r, message);
  }
  edn_close(&r.edn);
  source_close(&r.source);
  buf_free(&r.text);
  lua_settop(L, ok ? r.history : top);
  return ok ? 0 : -1;
}
