/* A recursive-descent parser for EDN. Numbers are checked here, then converted by the JSON reader, so that both formats give the same Lua
 * values. On failure the inner functions leave parts on the Lua stack, and the outermost call restores it. */
#include "lab/history/edn.h"

#include <lauxlib.h>
#include <math.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/encoding.h"
#include "json/read.h"

/* Stores a failure in *r. Returns false. */
__attribute__((format(printf, 3, 4))) static bool fail(struct edn_reader *r, const char *at, const char *format, ...)
{
  va_list args;
  va_start(args, format);
  vsnprintf(r->reason, sizeof r->reason, format, args);
  va_end(args);
  r->wrong = at;
  return false;
}

/* Describes the byte at `at` for a message. */
static const char *name_byte(const char *at, char out[16])
{
  unsigned char c = (unsigned char)*at;
  snprintf(out, 16, c > ' ' && c < 0x7f ? "'%c'" : "byte 0x%02x", c);
  return out;
}

static bool is_digit(char c)
{
  return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_space(char c)
{
  return c == ' ' || c == ',' || (c >= '\t' && c <= '\r');
}

/* Whether a byte can be part of a symbol, keyword or number. All non-ASCII bytes can. */
static bool is_constituent(char c)
{
  return is_letter(c) || is_digit(c) || (unsigned char)c >= 0x80 || (c > ' ' && c != ',' && strchr(".*+!-_?$%&=<>/:#'|@", c) != NULL);
}

/* End of the token that begins at `at`. */
static const char *token_end(const struct edn_reader *r, const char *at)
{
  while (at < r->end && is_constituent(*at)) {
    at++;
  }
  return at;
}

/* Pushes the text up to `end` as it is written: a value that Lua has no type for. Equal values are printed alike. */
static bool push_verbatim(struct edn_reader *r, const char *end)
{
  lua_pushlstring(r->L, r->at, (size_t)(end - r->at));
  r->at = end;
  return true;
}

/* ---- strings and characters ---- */

/* Parses exactly `n` digits of base 8 or 16 at `at`. Returns false if there are fewer. */
static bool digits(const struct edn_reader *r, const char *at, int n, unsigned base, uint32_t *out)
{
  *out = 0;
  if (r->end - at < n) {
    return false;
  }
  for (int i = 0; i < n; i++) {
    char lower = (char)(at[i] | 0x20);
    unsigned digit = is_digit(at[i]) ? (unsigned)(at[i] - '0') : lower >= 'a' && lower <= 'f' ? (unsigned)(lower - 'a' + 10) : base;
    if (digit >= base) {
      return false;
    }
    *out = *out * base + digit;
  }
  return true;
}

/* Parses \uXXXX. Two of them can be a surrogate pair, as in Java. */
static bool unicode_escape(struct edn_reader *r)
{
  uint32_t high;
  uint32_t low;
  if (!digits(r, r->at + 2, 4, 16, &high)) {
    return fail(r, r->at, "four hexadecimal digits expected behind \\u");
  }
  r->at += 6;
  bool pair = high >= 0xd800 && high <= 0xdbff && r->end - r->at >= 6 && r->at[0] == '\\' && r->at[1] == 'u' &&
              digits(r, r->at + 2, 4, 16, &low) && low >= 0xdc00 && low <= 0xdfff;
  if (pair) {
    r->at += 6;
    high = 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
  }
  encoding_append_character(&r->text, high);
  return true;
}

static bool escape(struct edn_reader *r)
{
  static const char from[] = "tnrbf\"\\";
  static const char to[] = "\t\n\r\b\f\"\\";
  if (r->end - r->at < 2) {
    r->at = r->end;
    return true; /* string() reports the missing quote */
  }
  char c = r->at[1];
  const char *known = c != '\0' ? strchr(from, c) : NULL;
  if (known != NULL) {
    buf_append_char(&r->text, to[known - from]);
    r->at += 2;
    return true;
  }
  if (c == 'u') {
    return unicode_escape(r);
  }
  char found[16];
  return fail(r, r->at, "a backslash in a string, followed by %s", name_byte(r->at + 1, found));
}

/* At the opening quote. */
static bool string(struct edn_reader *r)
{
  const char *begin = r->at++;
  buf_clear(&r->text);
  while (r->at < r->end && *r->at != '"') {
    const char *plain = r->at;
    while (r->at < r->end && *r->at != '"' && *r->at != '\\') {
      r->at++;
    }
    buf_append(&r->text, plain, (size_t)(r->at - plain));
    if (r->at < r->end && *r->at == '\\' && !escape(r)) {
      return false;
    }
  }
  if (r->at == r->end) {
    return fail(r, begin, "a string begins here and does not end");
  }
  r->at++;
  lua_pushlstring(r->L, r->text.data, r->text.len);
  return true;
}

static bool push_character(struct edn_reader *r, const char *end, uint32_t c)
{
  r->at = end;
  buf_clear(&r->text);
  encoding_append_character(&r->text, c);
  lua_pushlstring(r->L, r->text.data, r->text.len);
  return true;
}

/* At the backslash of \a, \newline or \u0061. */
static bool character(struct edn_reader *r)
{
  static const struct {
    const char *name;
    char c;
  } names[] = {{"newline", '\n'}, {"space", ' '}, {"tab", '\t'}, {"return", '\r'}, {"backspace", '\b'}, {"formfeed", '\f'}};
  const char *begin = r->at + 1;
  if (begin == r->end || (is_space(*begin) && *begin != ',')) {
    return fail(r, r->at, "a character expected behind the backslash");
  }
  const char *one = begin + 1; /* behind the first character */
  while (one < r->end && ((unsigned char)*begin >= 0xc0) && ((unsigned char)*one & 0xc0) == 0x80) {
    one++;
  }
  const char *end = is_constituent(*begin) ? token_end(r, begin) : one;
  if (end == one) {
    lua_pushlstring(r->L, begin, (size_t)(end - begin));
    r->at = end;
    return true;
  }
  struct slice name = slice_of(begin, (size_t)(end - begin));
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    if (slice_equal(name, slice_of(names[i].name, strlen(names[i].name)))) {
      return push_character(r, end, (unsigned char)names[i].c);
    }
  }
  uint32_t c;
  bool coded = (*begin == 'u' && name.len == 5 && digits(r, one, 4, 16, &c)) ||
               (*begin == 'o' && name.len <= 4 && digits(r, one, (int)name.len - 1, 8, &c));
  return coded ? push_character(r, end, c)
               : fail(r, r->at, "no character has the name \\%.*s", name.len > 40 ? 40 : (int)name.len, name.ptr);
}

/* ---- numbers ---- */

static const char *digits_end(const char *at, const char *end)
{
  while (at < end && is_digit(*at)) {
    at++;
  }
  return at;
}

/* `token` is a number without its sign '+' and its suffix: a JSON number. */
static bool push_number(struct edn_reader *r, struct slice token, bool whole)
{
  int64_t integer;
  double real;
  if (json_read_number(token, &integer, &real) == JSON_INTEGER) {
    if (whole) {
      lua_pushinteger(r->L, integer);
    } else {
      lua_pushnumber(r->L, (lua_Number)integer);
    }
    return true;
  }
  if (whole) {
    lua_pushlstring(r->L, token.ptr, token.len);
    lua_pushliteral(r->L, "N");
    lua_concat(r->L, 2);
    return true;
  }
  lua_pushnumber(r->L, real);
  return true;
}

/* At a sign or a digit. */
static bool number(struct edn_reader *r)
{
  const char *begin = r->at;
  const char *end = token_end(r, begin);
  const char *first = begin + (*begin == '+');
  const char *at = first + (*first == '-');
  const char *digit = at;
  at = digits_end(at, end);
  if (*digit == '0' && at - digit > 1) {
    return fail(r, begin, "a number with a leading zero");
  }
  if (end - at > 1 && ((*at == '/' && digits_end(at + 1, end) == end) || (*at == 'x' && *digit == '0'))) {
    return push_verbatim(r, end); /* a ratio, or the address in #object[…] */
  }
  bool whole = true;
  if (at < end && *at == '.') {
    whole = false;
    const char *fraction = at + 1;
    at = digits_end(fraction, end);
    if (at == fraction) {
      return fail(r, begin, "a digit expected behind the decimal point of a number");
    }
  }
  if (at < end && (*at == 'e' || *at == 'E')) {
    whole = false;
    at++;
    at += at < end && (*at == '+' || *at == '-');
    const char *exponent = at;
    at = digits_end(at, end);
    if (at == exponent) {
      return fail(r, begin, "a digit expected in the exponent of a number");
    }
  }
  struct slice token = slice_of(first, (size_t)(at - first));
  bool decimal = at < end && *at == 'M';
  at += decimal || (at < end && *at == 'N' && whole);
  if (at != end) {
    return fail(r, begin, "not a number: %.*s", end - begin > 40 ? 40 : (int)(end - begin), begin);
  }
  r->at = end;
  return push_number(r, token, whole && !decimal);
}

/* ---- white space ---- */

static bool value(struct edn_reader *r, int depth);

static bool unexpected(struct edn_reader *r, const char *expected)
{
  char found[16];
  return r->at == r->end ? fail(r, r->at, "%s expected, but the text ends", expected)
                         : fail(r, r->at, "%s expected, not %s", expected, name_byte(r->at, found));
}

/* Skips white space, comments and discarded forms. */
static bool skip(struct edn_reader *r, int depth)
{
  while (r->at < r->end) {
    if (is_space(*r->at)) {
      r->at++;
    } else if (*r->at == ';') {
      const char *newline = memchr(r->at, '\n', (size_t)(r->end - r->at));
      r->at = newline != NULL ? newline : r->end;
    } else if (*r->at == '#' && r->end - r->at > 1 && r->at[1] == '_') {
      r->at += 2;
      if (!value(r, depth + 1)) {
        return false;
      }
      lua_pop(r->L, 1);
    } else {
      break;
    }
  }
  return true;
}

/* ---- names ---- */

static bool keyword(struct edn_reader *r)
{
  const char *begin = r->at + 1;
  const char *end = token_end(r, begin);
  if (begin == end) {
    return fail(r, r->at, "a keyword without a name");
  }
  lua_pushlstring(r->L, begin, (size_t)(end - begin));
  r->at = end;
  return true;
}

static bool symbol(struct edn_reader *r)
{
  struct slice name = slice_of(r->at, (size_t)(token_end(r, r->at) - r->at));
  r->at += name.len;
  if (slice_equal(name, SLICE("nil"))) {
    lua_pushlightuserdata(r->L, NULL);
  } else if (slice_equal(name, SLICE("true")) || slice_equal(name, SLICE("false"))) {
    lua_pushboolean(r->L, name.len == 4);
  } else {
    lua_pushlstring(r->L, name.ptr, name.len);
  }
  return true;
}

/* ---- containers ---- */

/* Looks for the next element of a collection. Returns 1 if there is one, 0 after skipping `close`, -1 on failure. */
static int element(struct edn_reader *r, const char *open, char close, int depth)
{
  char found[16];
  if (!skip(r, depth)) {
    return -1;
  }
  if (r->at == r->end) {
    fail(r, open, "%s is never closed", name_byte(open, found));
    return -1;
  }
  if (*r->at == close) {
    r->at++;
    return 0;
  }
  if (*r->at == ')' || *r->at == ']' || *r->at == '}') {
    fail(r, r->at, "'%c' expected, not %s", close, name_byte(r->at, found));
    return -1;
  }
  return 1;
}

/* Parses a vector, list or set. `open` is its bracket, r->at the byte after it. */
static bool sequence(struct edn_reader *r, const char *open, char close, int depth)
{
  lua_State *L = r->L;
  int more;
  lua_newtable(L);
  for (lua_Integer i = 1; (more = element(r, open, close, depth)) > 0; i++) {
    if (!value(r, depth)) {
      return false;
    }
    lua_rawseti(L, -2, i);
  }
  lua_pushvalue(L, r->array_mt);
  lua_setmetatable(L, -2);
  return more == 0;
}

static bool is_nan(lua_State *L, int index)
{
  return lua_type(L, index) == LUA_TNUMBER && isnan(lua_tonumber(L, index));
}

static bool map(struct edn_reader *r, int depth)
{
  lua_State *L = r->L;
  const char *open = r->at++;
  int more;
  lua_createtable(L, 0, 8); /* typical size of an operation */
  while ((more = element(r, open, '}', depth)) > 0) {
    const char *key = r->at;
    if (!value(r, depth)) {
      return false;
    }
    if (is_nan(L, -1)) {
      return fail(r, key, "NaN as the key of a map");
    }
    lua_pushvalue(L, -1);
    if (lua_rawget(L, -3) != LUA_TNIL) {
      return fail(r, key, "the same key twice in one map");
    }
    lua_pop(L, 1);
    int has_value = element(r, open, '}', depth);
    if (has_value <= 0) {
      return has_value == 0 ? fail(r, key, "a key without a value") : false;
    }
    if (!value(r, depth)) {
      return false;
    }
    lua_rawset(L, -3);
  }
  return more == 0;
}

/* ##Inf, ##-Inf, ##NaN: at the first '#'. */
static bool symbolic(struct edn_reader *r)
{
  const char *begin = r->at + 2;
  struct slice name = slice_of(begin, (size_t)(token_end(r, begin) - begin));
  bool minus = slice_equal(name, SLICE("-Inf"));
  if (minus || slice_equal(name, SLICE("Inf"))) {
    lua_pushnumber(r->L, minus ? -HUGE_VAL : HUGE_VAL);
  } else if (slice_equal(name, SLICE("NaN"))) {
    lua_pushnumber(r->L, (lua_Number)NAN);
  } else {
    return fail(r, r->at, "##Inf, ##-Inf or ##NaN expected");
  }
  r->at += 2 + name.len;
  return true;
}

/* #"regular expression", or #<object> of Clojure before 1.7: at the '#'. */
static bool unreadable(struct edn_reader *r)
{
  char open = r->at[1];
  char close = open == '<' ? '>' : '"';
  size_t depth = 1;
  for (const char *at = r->at + 2; at < r->end; at++) {
    if (*at == '\\' && at + 1 < r->end) {
      at++;
    } else if (*at != close) {
      depth += *at == open;
    } else if (--depth == 0) {
      return push_verbatim(r, at + 1);
    }
  }
  return fail(r, r->at, "'#%c' is never closed", open);
}

/* Parses a form that begins with '#', except a discard. */
static bool dispatch(struct edn_reader *r, int depth)
{
  const char *begin = r->at++;
  if (r->at < r->end && *r->at == '{') {
    r->at++;
    return sequence(r, begin, '}', depth);
  }
  if (r->at < r->end && *r->at == '#') {
    r->at--;
    return symbolic(r);
  }
  if (r->at < r->end && (*r->at == '"' || *r->at == '<' || *r->at == '\'')) {
    r->at--;
    return begin[1] == '\'' ? symbol(r) : unreadable(r); /* #'name is a var */
  }
  if (r->at == r->end || !(is_letter(*r->at) || *r->at == ':' || (unsigned char)*r->at >= 0x80)) {
    return unexpected(r, "a tag, '{' or '_' behind '#'");
  }
  r->at = token_end(r, r->at);
  return value(r, depth);
}

/* Pushes the next form; `depth` is the number of forms around it. On failure the stack may hold parts of it. */
static bool value(struct edn_reader *r, int depth)
{
  if (!skip(r, depth)) {
    return false;
  }
  if (r->at == r->end) {
    return unexpected(r, "a value");
  }
  if (depth >= EDN_DEPTH_MAX) {
    return fail(r, r->at, "nested deeper than %d", EDN_DEPTH_MAX);
  }
  luaL_checkstack(r->L, 8, "EDN");
  char c = *r->at;
  char next = r->end - r->at > 1 ? r->at[1] : '\0';
  switch (c) {
  case '{':
    return map(r, depth + 1);
  case '[':
  case '(':
    r->at++;
    return sequence(r, r->at - 1, c == '[' ? ']' : ')', depth + 1);
  case '"':
    return string(r);
  case ':':
    return keyword(r);
  case '\\':
    return character(r);
  case '#':
    return dispatch(r, depth + 1);
  default:
    if (is_digit(c) || ((c == '-' || c == '+') && is_digit(next))) {
      return number(r);
    }
    return is_constituent(c) && c != '\'' && c != '@' ? symbol(r) : unexpected(r, "a value");
  }
}

/* ---- public functions ---- */

void edn_init(struct edn_reader *r, lua_State *L, struct slice text, int array_mt)
{
  *r = (struct edn_reader){.at = text.ptr, .end = text.ptr + text.len, .L = L, .array_mt = lua_absindex(L, array_mt)};
}

void edn_close(struct edn_reader *r)
{
  buf_free(&r->text);
}

int edn_skip(struct edn_reader *r)
{
  int top = lua_gettop(r->L);
  bool ok = skip(r, 0);
  lua_settop(r->L, top);
  return !ok ? -1 : r->at < r->end;
}

int edn_read(struct edn_reader *r)
{
  int top = lua_gettop(r->L);
  bool ok = value(r, 0);
  if (!ok) {
    lua_settop(r->L, top);
  }
  return ok ? 0 : -1;
}
