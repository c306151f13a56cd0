/* A forked child encodes each state, and a line is made only when it is asked for. No part of the text passes through the member's Lua:
 * that much garbage would start the collector, whose walk over a large table can cost a leader its lead. */
#include "cluster/backup_store.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "host/child_process.h"
#include "json/iter.h"
#include "json/write.h"

#define PART_BYTES ((size_t)1 << 20) /* of a state per line; a part ends between two characters */

struct backup_state {
  struct buf group;
  struct buf text;
  node_child_fn make;
  void *arg;
};

void backup_store_clear(struct backup_store *b)
{
  assert(!b->is_encoding);
  for (; b->count > 0; b->count--) {
    buf_free(&b->states[b->count - 1].group);
    buf_free(&b->states[b->count - 1].text);
  }
  buf_free(&b->failure);
  buf_free(&b->ticket);
  buf_free(&b->head);
}

static int in_child(void *arg, struct buf *out)
{
  const struct backup_store *b = arg;
  const struct backup_state *s = &b->states[b->count - 1];
  return s->make(s->arg, out);
}

static void on_encoded(void *arg, int error, struct buf *text)
{
  struct backup_store *b = arg;
  b->is_encoding = false;
  if (error != 0) {
    buf_append_slice(&b->failure,
                     text->len > 0 ? buf_slice(text) : SLICE("the process that encodes the state has died: is there enough memory?"));
  } else {
    b->states[b->count - 1].text = *text;
    *text = (struct buf){0};
  }
}

static void on_work(void *host)
{
  host_work(host);
}

bool backup_store_add(struct backup_store *b, struct slice group, node_child_fn make, void *arg)
{
  size_t bytes = 0; /* for the child's time limit */
  assert(!b->is_encoding);
  uv_resident_set_memory(&bytes);
  b->states = memory_grow(b->states, &b->cap, b->count + 1, sizeof *b->states);
  b->states[b->count] = (struct backup_state){.make = make, .arg = arg};
  buf_append_slice(&b->states[b->count++].group, group);
  b->child = b->child != NULL ? b->child : child_process_new(host_loop(b->host), on_work, b->host);
  b->is_encoding = b->child != NULL && child_process_run(b->child, bytes + CHILD_PROCESS_MIN_BYTES, in_child, on_encoded, b);
  return b->is_encoding;
}

void backup_store_finish(struct backup_store *b, struct slice head, struct slice ticket)
{
  buf_append_slice(&b->head, head);
  json_write_string_lossy(&b->ticket, ticket);
  b->used_ms = uv_now(host_loop(b->host));
}

/* Appends a line behind the first, which has number 1. */
static void write_line(const struct backup_store *b, size_t number, struct buf *line)
{
  size_t part = number - 2;
  for (size_t i = 0; i < b->count; i++) {
    struct slice text = buf_slice(&b->states[i].text);
    size_t parts = (text.len + PART_BYTES - 1) / PART_BYTES;
    if (part < parts) {
      size_t from = utf8_cut(text, part * PART_BYTES).len;
      buf_append_char(line, '{');
      json_add_string(line, "group", buf_slice(&b->states[i].group));
      json_add_string(line, "state", slice_of(text.ptr + from, utf8_cut(text, (part + 1) * PART_BYTES).len - from));
      buf_append_char(line, '}');
      return;
    }
    part -= parts;
  }
  if (part == 0) {
    buf_printf(line, "{\"end\":%zu}", number - 1);
  }
}

bool backup_store_answer(struct backup_store *b, struct slice request, struct buf *out)
{
  struct buf line = {0};
  int64_t number = 0;
  if (b->ticket.len == 0 || !slice_equal(json_member(request, SLICE("ticket")), buf_slice(&b->ticket))) {
    return false;
  }
  b->used_ms = uv_now(host_loop(b->host));
  json_value_integer(json_member(request, SLICE("number")), &number);
  if (number == 1) {
    buf_append_slice(&line, buf_slice(&b->head));
  } else if (number > 1) {
    write_line(b, (size_t)number, &line);
  }
  if (line.len > 0) {
    json_add_string(out, "line", buf_slice(&line));
  }
  buf_free(&line);
  return true;
}

void backup_store_expire(struct backup_store *b)
{
  if (!b->is_encoding && uv_now(host_loop(b->host)) > b->used_ms + BACKUP_STORE_LIFE_MS) {
    backup_store_clear(b);
  }
}

void backup_store_close(struct backup_store *b)
{
  if (b->child != NULL) {
    child_process_close(b->child);
  }
}

void backup_store_free(struct backup_store *b)
{
  b->is_encoding = false;
  backup_store_clear(b);
  free(b->states);
  if (b->child != NULL) {
    child_process_free(b->child);
  }
}
