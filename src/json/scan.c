/* A recursive-descent scanner. JSON_DEPTH_MAX limits the recursion, so hostile input cannot exhaust the C stack. */
#include "json/scan.h"

#include "base/error.h"
#include "base/utf8.h"
#include "json/inline.h"

static const char UNEXPECTED[] = "unexpected character";

static bool is_hex(char c)
{
  return json_is_digit(c) || ((unsigned char)((c | 0x20) - 'a') < 6);
}

/* Scans an escape from behind its backslash. Any \uXXXX is accepted, so surrogates need no check. */
static const char *scan_escape(struct json_scanner *s, const char *at)
{
  if (at >= s->end) {
    return json_fail(s, at, UNEXPECTED);
  }
  switch (*at) {
  case '"':
  case '\\':
  case '/':
  case 'b':
  case 'f':
  case 'n':
  case 'r':
  case 't':
    return at + 1;
  case 'u':
    at++;
    for (int i = 0; i < 4; i++, at++) {
      if (at >= s->end || !is_hex(*at)) {
        return json_fail(s, at, "not a hexadecimal digit in an escape");
      }
    }
    return at;
  default:
    return json_fail(s, at, "unknown escape in a string");
  }
}

const char *json_scan_string_rest(struct json_scanner *s, const char *at, bool *escaped)
{
  while (at < s->end) {
    unsigned char c = (unsigned char)*at;
    if (c == '"') {
      return at + 1;
    }
    if (c == '\\') {
      *escaped = true;
      at = scan_escape(s, at + 1);
      if (at == NULL) {
        return NULL;
      }
    } else if (c >= 0x80) {
      const char *bad = NULL;
      at = utf8_character(at, s->end, &bad);
      if (at == NULL) {
        return json_fail(s, bad, "not UTF-8 in a string");
      }
      continue; /* characters beyond ASCII mostly follow one another */
    } else if (c < 0x20) {
      return json_fail(s, at, "control character in a string");
    }
    at = json_plain_end(at, s->end);
  }
  return json_fail(s, at, UNEXPECTED);
}

const char *json_scan_string(struct json_scanner *s, const char *at)
{
  bool escaped;
  return json_scan_string_escaped(s, at, &escaped);
}

static const char *scan_digits(struct json_scanner *s, const char *at)
{
  if (at >= s->end || !json_is_digit(*at)) {
    return json_fail(s, at, "missing digit in a number");
  }
  return json_digits_end(at + 1, s->end);
}

static const char *scan_fraction_exponent(struct json_scanner *s, const char *at)
{
  if (*at == '.') {
    at = scan_digits(s, at + 1);
    if (at == NULL) {
      return NULL;
    }
  }
  if (at < s->end && (*at | 0x20) == 'e') {
    at++;
    if (at < s->end && (*at == '+' || *at == '-')) {
      at++;
    }
    at = scan_digits(s, at);
  }
  return at;
}

const char *json_scan_number(struct json_scanner *s, const char *at)
{
  const char *digits = *at == '-' ? at + 1 : at;
  at = json_digits_end(digits, s->end);
  if (at == digits) {
    return json_fail(s, at, "missing digit in a number");
  }
  if (*digits == '0' && at - digits > 1) {
    return json_fail(s, digits + 1, "leading zero in a number");
  }
  if (at < s->end && (*at == '.' || (*at | 0x20) == 'e')) {
    return scan_fraction_exponent(s, at);
  }
  return at;
}

static inline const char *scan_word(struct json_scanner *s, const char *at, const char *word)
{
  size_t len = strlen(word);
  if ((size_t)(s->end - at) >= len && memcmp(at, word, len) == 0) {
    return at + len;
  }
  for (; *word != '\0'; word++, at++) {
    if (at >= s->end || *at != *word) {
      return json_fail(s, at, UNEXPECTED);
    }
  }
  return at;
}

static __attribute__((noinline)) const char *scan_object(struct json_scanner *s, const char *at, int depth)
{
  at = json_skip_space(at + 1, s->end);
  if (at < s->end && *at == '}') {
    return at + 1;
  }
  for (;;) {
    if (at >= s->end || *at != '"') {
      return json_fail(s, at, "expected a key");
    }
    bool escaped;
    at = json_scan_string_escaped(s, at, &escaped);
    if (at == NULL) {
      return NULL;
    }
    if (!json_is_compact_separator(at, s->end, ':')) {
      at = json_skip_space(at, s->end);
      if (at >= s->end || *at != ':') {
        return json_fail(s, at, "expected ':'");
      }
    }
    at = json_scan_inner_value(s, json_skip_space(at + 1, s->end), depth);
    if (at == NULL) {
      return NULL;
    }
    if (json_is_compact_separator(at, s->end, ',')) {
      at++;
      continue;
    }
    at = json_skip_space(at, s->end);
    if (at < s->end && *at == '}') {
      return at + 1;
    }
    if (at >= s->end || *at != ',') {
      return json_fail(s, at, "expected ',' or '}'");
    }
    at = json_skip_space(at + 1, s->end);
  }
}

static __attribute__((noinline)) const char *scan_array(struct json_scanner *s, const char *at, int depth)
{
  at = json_skip_space(at + 1, s->end);
  if (at < s->end && *at == ']') {
    return at + 1;
  }
  for (;;) {
    at = json_scan_inner_value(s, at, depth);
    if (at == NULL) {
      return NULL;
    }
    if (json_is_compact_separator(at, s->end, ',')) {
      at++;
      continue;
    }
    at = json_skip_space(at, s->end);
    if (at < s->end && *at == ']') {
      return at + 1;
    }
    if (at >= s->end || *at != ',') {
      return json_fail(s, at, "expected ',' or ']'");
    }
    at = json_skip_space(at + 1, s->end);
  }
}

/* Containers are scanned out of line, so that no registers are saved for other values. */
const char *json_scan_value(struct json_scanner *s, const char *at, int depth)
{
  if (at >= s->end) {
    return json_fail(s, at, UNEXPECTED);
  }
  switch (*at) {
  case '"':
    return json_scan_string(s, at);
  case '{':
    return depth < JSON_DEPTH_MAX ? scan_object(s, at, depth + 1) : json_fail(s, at, "nested too deeply");
  case '[':
    return depth < JSON_DEPTH_MAX ? scan_array(s, at, depth + 1) : json_fail(s, at, "nested too deeply");
  case 't':
    return scan_word(s, at, "true");
  case 'f':
    return scan_word(s, at, "false");
  case 'n':
    return scan_word(s, at, "null");
  default:
    if (*at == '-' || json_is_digit(*at)) {
      return json_scan_number(s, at);
    }
    return json_fail(s, at, "expected a value");
  }
}

const char *json_scan_space(struct json_scanner *s, const char *at)
{
  return json_skip_space(at, s->end);
}

int json_scan(struct slice text, struct json_error *error)
{
  const char *begin = text.len > 0 ? text.ptr : "";
  struct json_scanner s = {.begin = begin, .end = begin + text.len};
  const char *at = json_scan_value(&s, json_skip_space(begin, s.end), 0);
  if (at != NULL) {
    at = json_skip_space(at, s.end);
    if (at == s.end) {
      return 0;
    }
    json_fail(&s, at, "text behind the value");
  }
  *error = s.error;
  return ERROR_JSON;
}
