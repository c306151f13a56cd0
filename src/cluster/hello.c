/* Writes and parses hellos. The file DIR/identity consists of them, too (cluster/identity.c). */
#include "cluster/hello.h"

#include "base/error.h"
#include "json/iter.h"
#include "json/scan.h"
#include "json/write.h"

static void write_text(struct buf *out, const char *key, const char *text)
{
  json_add_string(out, key, slice_of(text, strlen(text)));
}

void hello_write(struct buf *out, const struct hello *h)
{
  buf_append_str(out, "{\"hello\":{");
  write_text(out, "cluster", h->cluster);
  write_text(out, "from", h->from);
  write_text(out, "to", h->to);
  json_add_integer(out, "incarnation", h->incarnation);
  json_add_integer(out, "start", h->start);
  for (size_t i = 0; i < h->past_count; i++) {
    buf_append_str(out, i == 0 ? ",\"past\":[" : ",");
    json_write_integer(out, (int64_t)h->past[i]);
  }
  buf_append_str(out, h->past_count > 0 ? "]" : "");
  if (h->folder != 0) {
    json_add_integer(out, "folder", h->folder);
  }
  if (h->knows != 0) {
    json_add_integer(out, "knows", h->knows);
  }
  write_text(out, "script", h->script);
  buf_append_char(out, '}');
  if (h->version > 0 && h->members.len <= HELLO_MEMBERS_MAX) {
    json_add_integer(out, "version", h->version);
    json_add_key(out, "members");
    buf_append_slice(out, h->members);
  }
  if (h->reject_reason[0] != '\0') {
    write_text(out, "error", h->reject_reason);
  }
  buf_append_str(out, "}\n");
}

/* The readers of fields leave their result as it is if the field is absent. */

/* False: not a string, too long, or with a zero byte in it. */
static bool read_text(struct slice value, char *to)
{
  struct buf text = {0};
  bool good = json_value_c_string(value, &text) && text.len <= HELLO_TEXT_MAX + 1;
  if (good) {
    memcpy(to, text.data, text.len);
  }
  buf_free(&text);
  return good || value.len == 0;
}

static bool read_count(struct slice value, uint64_t *out)
{
  int64_t integer;
  if (!json_value_integer(value, &integer) || integer <= 0) {
    return value.len == 0;
  }
  *out = (uint64_t)integer;
  return true;
}

static bool read_past(struct slice value, struct hello *out)
{
  struct json_iter it;
  struct slice start;
  if (value.len == 0 || value.ptr[0] != '[') {
    return value.len == 0;
  }
  json_iter_init(&it, value);
  while (json_iter_element(&it, &start)) {
    if (out->past_count == HELLO_PAST_MAX || !read_count(start, &out->past[out->past_count])) {
      return false;
    }
    out->past_count++;
  }
  return true;
}

static bool read_object(struct slice object, struct hello *out)
{
  struct {
    struct slice cluster, from, to, incarnation, start, past, folder, knows, script;
  } f;
  json_find(object, {SLICE("cluster"), &f.cluster}, {SLICE("from"), &f.from}, {SLICE("to"), &f.to}, {SLICE("incarnation"), &f.incarnation},
            {SLICE("start"), &f.start}, {SLICE("past"), &f.past}, {SLICE("folder"), &f.folder}, {SLICE("knows"), &f.knows},
            {SLICE("script"), &f.script});
  bool texts =
      read_text(f.cluster, out->cluster) && read_text(f.from, out->from) && read_text(f.to, out->to) && read_text(f.script, out->script);
  bool numbers = read_count(f.incarnation, &out->incarnation) && read_count(f.start, &out->start) && read_past(f.past, out) &&
                 read_count(f.folder, &out->folder) && read_count(f.knows, &out->knows);
  return texts && numbers && out->incarnation > 0 && out->start > 0 && out->from[0] != '\0' && out->cluster[0] != '\0';
}

int hello_read(struct slice line, struct hello *out)
{
  struct json_error error;
  struct slice hello;
  struct slice version;
  struct slice reason;
  *out = (struct hello){0};
  if (line.len == 0 || json_scan(line, &error) != 0) {
    return ERROR_MALFORMED;
  }
  json_find(line, {SLICE("hello"), &hello}, {SLICE("version"), &version}, {SLICE("members"), &out->members}, {SLICE("error"), &reason});
  bool good = read_object(hello, out) && read_count(version, &out->version) && read_text(reason, out->reject_reason);
  out->version = out->members.len > 0 ? out->version : 0;
  return good ? 0 : ERROR_MALFORMED;
}
