/* Scans a message as nodes and Maelstrom write it: {"id":1,"src":"c1","dest":"n1","body":{…}}, with or without the id, without blanks
 * between members, names in plain ASCII. Comparing with this form takes half the time of looking at each key. It gives up at anything else,
 * so all errors are found and worded by json/envelope.c.
 *
 * The scanner's range ends before the line's two closing braces, so the byte at any position and the next one can be read. */
#include "json/compact.h"

#include "json/inline.h"

/* Skips this text if it follows. */
static inline bool take(const struct json_scanner *s, const char **at, struct slice text)
{
  if ((size_t)(s->end - *at) < text.len || memcmp(*at, text.ptr, text.len) != 0) {
    return false;
  }
  *at += text.len;
  return true;
}

/* Takes plain characters, at least one. The caller looks for the quote behind them. */
static JSON_INLINE bool take_name(const struct json_scanner *s, const char **at, struct slice *name)
{
  *name = slice_of(*at, (size_t)(json_plain_end(*at, s->end) - *at));
  *at += name->len;
  return name->len > 0;
}

/* Takes a natural number. The caller looks for a separator behind it. */
static inline bool take_number(const struct json_scanner *s, const char **at, struct slice *number)
{
  *number = slice_of(*at, **at == '0' ? 1 : (size_t)(json_digits_end(*at, s->end + 2) - *at));
  *at += number->len;
  return number->len > 0;
}

static inline bool take_member(struct json_scanner *s, const char **at, struct json_envelope *out)
{
  if (**at != '"') {
    return false;
  }
  char first = *++*at;
  if (first == 't' && take(s, at, SLICE("type\":"))) {
    return take(s, at, SLICE("\"")) && take_name(s, at, &out->type) && take(s, at, SLICE("\""));
  }
  if (first == 'm' && take(s, at, SLICE("msg_id\":"))) {
    return take_number(s, at, &out->msg_id);
  }
  if (first == 'i' && take(s, at, SLICE("in_reply_to\":"))) {
    return take_number(s, at, &out->in_reply_to);
  }
  const char *quote = json_plain_end(*at, s->end);
  *at = memcmp(quote, "\":", 2) == 0 ? json_scan_inner_value(s, quote + 2, 2) : NULL;
  return *at != NULL;
}

static JSON_INLINE bool take_head(const struct json_scanner *s, const char **at, struct slice *src, struct slice *dest)
{
  return take(s, at, SLICE("\"src\":\"")) && take_name(s, at, src) && take(s, at, SLICE("\",\"dest\":\"")) && take_name(s, at, dest) &&
         take(s, at, SLICE("\",\"body\":{"));
}

size_t json_compact_head(struct slice line, struct slice *src)
{
  struct json_scanner s = {.begin = line.ptr, .end = line.ptr + line.len};
  const char *at = line.ptr;
  struct slice dest;
  if (!take(&s, &at, SLICE("{")) || !take_head(&s, &at, src, &dest)) {
    return 0;
  }
  *src = slice_of(src->ptr - 1, src->len + 2);
  return (size_t)(at - 1 - line.ptr);
}

bool json_compact_scan(struct slice line, struct json_envelope *out)
{
  if (line.len < 3 || line.ptr[0] != '{' || memcmp(line.ptr + line.len - 2, "}}", 2) != 0) {
    return false;
  }
  struct json_scanner s = {.begin = line.ptr, .end = line.ptr + line.len - 2};
  const char *at = line.ptr + 1;
  out->id = out->type = out->msg_id = out->in_reply_to = slice_of(NULL, 0);
  if (take(&s, &at, SLICE("\"id\":")) && !(take_number(&s, &at, &out->id) && take(&s, &at, SLICE(",")))) {
    return false;
  }
  if (!take_head(&s, &at, &out->src, &out->dest)) {
    return false;
  }
  out->body = slice_of(at - 1, (size_t)(s.end - at) + 2);
  while (take_member(&s, &at, out)) {
    if (*at != ',') {
      return at == s.end && out->type.len > 0;
    }
    at++;
  }
  return false;
}
