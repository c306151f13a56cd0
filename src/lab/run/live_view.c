/* Formats the live view. All text is escaped (base/escape.h), since messages and logs could contain control sequences of the
 * terminal; only the prefix with time and mark has color codes. */
#include "lab/run/live_view.h"

#include <stdio.h>
#include <string.h>

#include "base/escape.h"
#include "base/utf8.h"
#include "lab/run/service.h"
#include "json/envelope.h"
#include "json/iter.h"

#define REST_BYTES 160                 /* maximum length of a printed body */
#define INDENT     "                 " /* of continuation lines: the width of time and mark */

enum color {
  PLAIN,
  RED = 31,
  GREEN = 32,
  YELLOW = 33,
  MAGENTA = 35,
  CYAN = 36,
};

static struct detail {
  bool raft;
} without_raft = {false}, with_raft = {true};

static struct slice text_of(const char *text)
{
  return slice_of(text, strlen(text));
}

/* Adds an element of the list: a node, a service or "all", with or without ":raft". Returns false if it is none of these. */
static bool show(struct live_view *v, const struct lab_config *config, struct slice name)
{
  struct slice suffix = SLICE(":raft");
  bool raft = name.len > suffix.len && memcmp(name.ptr + name.len - suffix.len, suffix.ptr, suffix.len) == 0;
  bool found = false;
  name.len -= raft ? suffix.len : 0;
  for (unsigned i = 0; i < config->nodes; i++) {
    char node[16];
    snprintf(node, sizeof node, "n%u", config->first_name + i);
    if (slice_equal(name, text_of(node)) || slice_equal(name, SLICE("all"))) {
      dict_put(&v->shown, text_of(node), raft || dict_get(&v->shown, text_of(node)) == &with_raft ? &with_raft : &without_raft);
      found = true;
    }
  }
  for (const char *const *service = services_names; *service != NULL; service++) {
    if (slice_equal(name, text_of(*service))) {
      dict_put(&v->shown, name, &without_raft);
      found = true;
    }
  }
  return found;
}

static int refuse(struct live_view *v, const struct lab_config *config, struct slice name, struct buf *why)
{
  buf_printf(why, "--node: there is no node %.*s; there %s n%u", (int)name.len, name.ptr, config->nodes > 1 ? "are" : "is only",
             config->first_name);
  if (config->nodes > 1) {
    buf_printf(why, " to n%u", config->first_name + config->nodes - 1);
  }
  buf_append_str(why, " (or NODE:raft, all");
  for (const char *const *service = services_names; *service != NULL; service++) {
    buf_printf(why, ", %s", *service);
  }
  buf_append_char(why, ')');
  dict_free(&v->shown);
  return -1;
}

int live_view_open(struct live_view *v, const struct lab_config *config, struct buf *why)
{
  *v = (struct live_view){.color = config->color};
  if (config->view == NULL) {
    return 0;
  }
  struct slice name = SLICE("without a name");
  for (const char *at = config->view; *(at += strspn(at, ", ")) != '\0'; at += name.len) {
    name = slice_of(at, strcspn(at, ", "));
    if (!show(v, config, name)) {
      return refuse(v, config, name, why);
    }
  }
  if (v->shown.len == 0) {
    return refuse(v, config, name, why);
  }
  v->several = v->shown.len > 1;
  fprintf(stderr, "%12s  %.*s\n", "ms", (int)strcspn(config->view, v->several ? "" : ":"), config->view);
  return 0;
}

void live_view_close(struct live_view *v)
{
  dict_free(&v->shown);
  buf_free(&v->scratch);
  buf_free(&v->line);
  buf_free(&v->head);
}

/* Begins a line with its time and a mark of two characters. */
static void begin(struct live_view *v, uint64_t at_ns, struct slice who, const char *mark, enum color color)
{
  buf_clear(&v->line);
  buf_clear(&v->head);
  buf_printf(&v->head, "%12.3f  ", (double)at_ns / 1e6);
  if (v->several) {
    buf_printf(&v->head, "%-7.*s ", (int)who.len, who.ptr);
  }
  if (v->color && color != PLAIN) {
    buf_printf(&v->head, "\033[%dm%s\033[0m ", color, mark);
  } else {
    buf_printf(&v->head, "%s ", mark);
  }
}

/* Prints the line. Escapes all but the head. */
static void end(struct live_view *v, const char *newline)
{
  while (v->line.len > 0 && v->line.data[v->line.len - 1] == ' ') {
    v->line.len--;
  }
  escape_text(&v->head, buf_slice(&v->line), newline);
  buf_append_char(&v->head, '\n');
  fwrite(v->head.data, 1, v->head.len, stderr);
}

/* Appends at least one space, up to column `from` + `width`. */
static void pad(struct buf *line, size_t from, size_t width)
{
  do {
    buf_append_char(line, ' ');
  } while (line->len < from + width);
}

/* Appends the members of a body except type and ids, which have their own columns: `queue="a" item=1`. */
static void append_rest(struct live_view *v, struct slice body)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  size_t from = v->line.len;
  json_iter_init(&it, body);
  while (json_iter_member(&it, &key, &value)) {
    if (json_key_is(key, SLICE("type")) || json_key_is(key, SLICE("msg_id")) || json_key_is(key, SLICE("in_reply_to"))) {
      continue;
    }
    buf_append_slice(&v->line, key);
    buf_append_char(&v->line, '=');
    buf_append_slice(&v->line, value);
    buf_append_char(&v->line, ' ');
  }
  if (v->line.len > from + REST_BYTES) {
    v->line.len = utf8_cut(buf_slice(&v->line), from + REST_BYTES).len;
    buf_append_str(&v->line, "…");
  }
}

static const struct {
  const char *from; /* mark if the node is the sender; NULL = not printed */
  const char *to;   /* likewise, if it is the receiver */
  enum color color;
  const char *note;
} marks[] = {
    [SIM_SENT] = {"->", NULL, GREEN, ""},
    [SIM_DELIVERED] = {NULL, "<-", CYAN, ""},
    [SIM_LOST] = {"-x", "x-", RED, "lost: "},
    [SIM_CUT] = {"-x", "x-", RED, "cut off: "},
    [SIM_GONE] = {"-x", "x-", RED, "nobody there: "},
    [SIM_DUPLICATED] = {"->", NULL, GREEN, "again: "},
    [SIM_REFUSED] = {"-x", NULL, RED, "refused: "},
};

void live_view_message(struct live_view *v, uint64_t at_ns, enum sim_fate fate, struct slice from, struct slice to, struct slice line,
                       const char *why)
{
  if (v->shown.len == 0) {
    return;
  }
  const struct detail *sender = marks[fate].from != NULL ? dict_get(&v->shown, from) : NULL;
  const struct detail *receiver = marks[fate].to != NULL ? dict_get(&v->shown, to) : NULL;
  bool sends = sender != NULL; /* a loss between two shown nodes is printed once */
  bool raft = (sends && sender->raft) || (receiver != NULL && receiver->raft);
  struct json_envelope e;
  struct json_error error;
  if (!sends && receiver == NULL) {
    return;
  }
  begin(v, at_ns, sends ? from : to, sends ? marks[fate].from : marks[fate].to, marks[fate].color);
  if (fate == SIM_REFUSED || json_envelope_scan(line, &v->scratch, &e, &error) != 0) {
    buf_printf(&v->line, "%s%s: %.*s", marks[fate].note, why != NULL ? why : "", (int)line.len, line.ptr);
    end(v, ESCAPE_IN_LINE);
    return;
  }
  if (!raft && e.type.len > 5 && memcmp(e.type.ptr, "raft_", 5) == 0) {
    return;
  }
  size_t column = v->line.len;
  buf_append_slice(&v->line, sends ? to : from);
  pad(&v->line, column, 7);
  column = v->line.len;
  buf_append_slice(&v->line, e.type);
  if (e.in_reply_to.len > 0) {
    buf_printf(&v->line, " re #%.*s", (int)e.in_reply_to.len, e.in_reply_to.ptr);
  }
  if (e.msg_id.len > 0) {
    buf_printf(&v->line, " #%.*s", (int)e.msg_id.len, e.msg_id.ptr);
  }
  pad(&v->line, column, 26);
  buf_append_str(&v->line, marks[fate].note);
  append_rest(v, e.body);
  end(v, ESCAPE_IN_LINE);
}

void live_view_event(struct live_view *v, uint64_t at_ns, const char *kind, const char *who, struct slice what)
{
  bool is_fault = strcmp(who, "nemesis") == 0;
  if (v->shown.len == 0 || (!is_fault && dict_get(&v->shown, text_of(who)) == NULL)) {
    return;
  }
  static const struct {
    const char *kind;
    const char *mark;
    enum color color;
    const char *label;
  } kinds[] = {
      {"debug", "--", PLAIN, ""},      {"info", "--", PLAIN, ""},   {"warn", "--", YELLOW, "warn: "},
      {"error", "--", RED, "error: "}, {"stale", "--", YELLOW, ""}, {"fault-end", "**", MAGENTA, "ends: "},
      {NULL, "**", MAGENTA, ""},
  };
  size_t k = 0;
  while (kinds[k].kind != NULL && strcmp(kinds[k].kind, kind) != 0) {
    k++;
  }
  begin(v, at_ns, text_of(who), kinds[k].mark, kinds[k].color);
  buf_append_str(&v->line, kinds[k].label);
  buf_append_slice(&v->line, what);
  end(v, v->several ? "\n        " INDENT : "\n" INDENT);
}
