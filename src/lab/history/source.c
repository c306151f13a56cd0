/* Reads a file in chunks and converts each. Lines are counted when text leaves the window, since messages need them and parsers do not. */
#include "lab/history/source.h"

#include <errno.h>

void source_init(struct source *s, FILE *file, size_t chunk_bytes)
{
  *s = (struct source){.file = file, .chunk_bytes = chunk_bytes};
  source_more(s);
}

void source_close(struct source *s)
{
  buf_free(&s->raw);
  buf_free(&s->window);
}

struct source_place source_place(const struct source *s, const char *at)
{
  struct source_place place = s->begin;
  const char *p = s->window.data;
  for (const char *newline; (newline = memchr(p, '\n', (size_t)(at - p))) != NULL; p = newline + 1) {
    place = (struct source_place){.line = place.line + 1};
  }
  for (; p < at; p++) {
    place.column += ((unsigned char)*p & 0xc0) != 0x80;
  }
  return place;
}

/* Turns CR and CR LF into LF, from an offset of the window on. */
static void unify_line_ends(struct source *s, size_t from)
{
  char *text = s->window.data;
  if (!s->after_cr && memchr(text + from, '\r', s->window.len - from) == NULL) {
    return;
  }
  size_t len = from;
  for (size_t i = from; i < s->window.len; i++) {
    char c = text[i];
    if (c != '\n' || !s->after_cr) {
      text[len++] = (char)(c == '\r' ? '\n' : c);
    }
    s->after_cr = c == '\r';
  }
  s->window.len = len;
}

bool source_more(struct source *s)
{
  bool is_first = s->at == NULL;
  if (!is_first) {
    s->error = source_rest(s).len >= SOURCE_WINDOW_MAX_BYTES ? EFBIG : s->error;
    if (s->error != 0 || feof(s->file)) {
      return false;
    }
    s->begin = source_place(s, s->at);
    buf_consume(&s->window, (size_t)(s->at - s->window.data));
  }
  size_t kept = s->window.len;
  size_t wanted = kept > s->chunk_bytes ? kept : s->chunk_bytes;
  s->raw.len += fread(buf_reserve(&s->raw, wanted), 1, wanted, s->file);
  s->error = ferror(s->file) ? errno : 0;
  struct slice raw = buf_slice(&s->raw);
  if (is_first) {
    s->encoding = encoding_detect(&raw);
  }
  buf_consume(&s->raw, s->raw.len - raw.len + encoding_convert(&s->window, s->encoding, raw));
  buf_reserve(&s->window, 1);
  unify_line_ends(s, kept);
  s->window.data[s->window.len] = '\0';
  s->at = s->window.data;
  s->end = s->at + s->window.len;
  return true;
}
