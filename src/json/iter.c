/* Iteration over accepted text. Each value is scanned again to find its end: nothing is stored between calls, so an iterator needs no
 * memory and no cleanup. */
#include "json/iter.h"

#include "base/assert.h"
#include "json/inline.h"
#include "json/read.h"
#include "json/scan.h"

void json_iter_init(struct json_iter *it, struct slice container)
{
  assert(container.len >= 2);
  assert(container.ptr[0] == '{' || container.ptr[0] == '[');
  it->at = container.ptr + 1;
  it->end = container.ptr + container.len;
}

/* Moves to the next value; false if there is none. The text is valid, so a comma needs no further check. */
static bool next(struct json_iter *it, struct json_scanner *s)
{
  *s = (struct json_scanner){.begin = it->at, .end = it->end};
  it->at = json_skip_space(it->at, it->end);
  if (it->at < it->end && *it->at == ',') {
    it->at = json_skip_space(it->at + 1, it->end);
  }
  return it->at < it->end && *it->at != '}' && *it->at != ']';
}

static struct slice value_at(struct json_iter *it, struct json_scanner *s)
{
  const char *begin = it->at;
  const char *end = json_scan_inner_value(s, begin, 0);
  assert(end != NULL);
  it->at = end;
  return slice_of(begin, (size_t)(end - begin));
}

bool json_iter_member(struct json_iter *it, struct slice *raw_key, struct slice *value)
{
  struct json_scanner s;
  if (!next(it, &s)) {
    return false;
  }
  bool plain;
  const char *quote = json_string_end_within(it->at + 1, it->end, &plain);
  *raw_key = slice_of(it->at + 1, (size_t)(quote - it->at - 1));
  it->at = json_skip_space(quote + 1, it->end);
  assert(*it->at == ':');
  it->at = json_skip_space(it->at + 1, it->end);
  *value = value_at(it, &s);
  return true;
}

bool json_iter_element(struct json_iter *it, struct slice *value)
{
  struct json_scanner s;
  if (!next(it, &s)) {
    return false;
  }
  *value = value_at(it, &s);
  return true;
}

bool json_key_is(struct slice raw_key, struct slice name)
{
  bool equal = slice_equal(raw_key, name);
  bool longer = raw_key.len > name.len; /* an escape is always longer than its character */
  if (raw_key.len == 0 || (!equal && !longer) || memchr(raw_key.ptr, '\\', raw_key.len) == NULL) {
    return equal;
  }
  struct buf spelled = {0};
  json_read_string(raw_key, &spelled);
  equal = slice_equal(buf_slice(&spelled), name);
  buf_free(&spelled);
  return equal;
}

bool json_find_members(struct slice object, const struct json_field *fields, size_t count)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  size_t next = 0; /* mostly, members are in the order of the fields */
  for (size_t i = 0; i < count; i++) {
    *fields[i].value = (struct slice){0};
  }
  if (object.len == 0 || object.ptr[0] != '{') {
    return false;
  }
  json_iter_init(&it, object);
  while (json_iter_member(&it, &key, &value)) {
    for (size_t tried = 0; tried < count; tried++) {
      const struct json_field *field = &fields[next];
      next = next + 1 < count ? next + 1 : 0;
      if (json_key_is(key, field->name)) {
        *field->value = value;
        break;
      }
    }
  }
  return true;
}

struct slice json_member(struct slice object, struct slice name)
{
  struct slice value;
  json_find(object, {name, &value});
  return value;
}

bool json_value_string(struct slice value, struct buf *out)
{
  buf_clear(out);
  if (value.len < 2 || value.ptr[0] != '"') {
    return false;
  }
  json_read_string(slice_of(value.ptr + 1, value.len - 2), out);
  return true;
}

bool json_value_c_string(struct slice value, struct buf *out)
{
  bool good = json_value_string(value, out) && (out->len == 0 || memchr(out->data, '\0', out->len) == NULL);
  buf_append_char(out, '\0');
  return good;
}

bool json_value_integer(struct slice value, int64_t *out)
{
  double real;
  bool number = value.len > 0 && (value.ptr[0] == '-' || (value.ptr[0] >= '0' && value.ptr[0] <= '9'));
  return number && json_read_number(value, out, &real) == JSON_INTEGER;
}
