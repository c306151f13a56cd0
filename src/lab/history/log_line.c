/* Finds operations by their shape, since the logger's name and layout differ between versions and tests, and copying turns tabs into
 * blanks. One wrong field must not hide an operation: a skipped line changes the verdict without a word. */
#include "lab/history/log_line.h"

#include <time.h>

static bool is_digit(char c)
{
  return c >= '0' && c <= '9';
}

/* The word behind `word`; empty at the end. */
static struct slice next_word(struct slice word, const char *end)
{
  const char *at = word.ptr + word.len;
  while (at < end && (*at == ' ' || *at == '\t')) {
    at++;
  }
  const char *begin = at;
  while (at < end && *at != ' ' && *at != '\t') {
    at++;
  }
  return slice_of(begin, (size_t)(at - begin));
}

static bool has(struct slice text, const char *part)
{
  return memmem(text.ptr, text.len, part, strlen(part)) != NULL;
}

static bool is_keyword(struct slice word)
{
  return word.len > 1 && word.ptr[0] == ':';
}

static bool is_process(struct slice word)
{
  size_t i = 0;
  while (i < word.len && is_digit(word.ptr[i])) {
    i++;
  }
  return i == word.len || slice_equal(word, SLICE(":nemesis"));
}

static bool is_type(struct slice word)
{
  word = is_keyword(word) ? slice_of(word.ptr + 1, word.len - 1) : word;
  return slice_equal(word, SLICE("invoke")) || slice_equal(word, SLICE("ok")) || slice_equal(word, SLICE("fail")) ||
         slice_equal(word, SLICE("info"));
}

/* Whether Clojure data begins here, as in the options and results that a log has too. */
static bool begins_data(struct slice word)
{
  return !is_process(word) && (is_keyword(word) || has(word, "{:") || has(word, "[:"));
}

/* Whether the word may be the last one before a message: a separator, or the name of a logger. */
static bool ends_prefix(struct slice word)
{
  return memchr("-:]|", word.ptr[word.len - 1], 4) != NULL || memchr(word.ptr, '.', word.len) != NULL;
}

/* The next run of digits and small letters. */
static struct slice next_name(struct slice name, const char *end)
{
  const char *at = name.ptr + name.len;
  size_t len = 0;
  for (; at < end; at++) {
    if (is_digit(*at) || (*at >= 'a' && *at <= 'z')) {
      len++;
    } else if (len > 0) {
      break;
    }
  }
  return slice_of(at - len, len);
}

/* An operation in a form that Jepsen does not log: without its colons or blanks, or as a map. A map at the start of a line is a part of
 * the printed results. */
static bool is_other_form(struct slice message, bool has_prefix)
{
  if (message.ptr[0] == '{') {
    return has_prefix && has(message, ":type :") && has(message, ":process ") && !has(message, ":valid?");
  }
  const char *end = message.ptr + message.len;
  struct slice process = next_name(slice_of(message.ptr, 0), end);
  struct slice type = next_name(process, end);
  struct slice f = next_name(type, end);
  return is_digit(message.ptr[0]) && is_process(process) && is_type(type) &&
         (f.ptr[-1] == ':' || slice_equal(f, SLICE("read")) || slice_equal(f, SLICE("write")) || slice_equal(f, SLICE("cas")));
}

const char *log_line_operation(struct slice line)
{
  const char *end = line.ptr + line.len;
  struct slice process = next_word(slice_of(line.ptr, 0), end);
  const char *first = process.ptr;
  bool begins_message = true;
  bool is_in_data = false;
  for (struct slice type = next_word(process, end); process.len > 0;) {
    if (begins_message && !is_in_data && is_other_form(slice_of(process.ptr, (size_t)(end - process.ptr)), process.ptr != first)) {
      return process.ptr;
    }
    struct slice f = next_word(type, end);
    bool has_tab = type.ptr[-1] == '\t';
    is_in_data = is_in_data || begins_data(process);
    int signs = is_process(process) + has_tab + is_keyword(type) + is_type(type) + is_keyword(f);
    int needed = has_tab || begins_message ? 3 : 4; /* more within a sentence: "waiting for 3 :ok replies" */
    if (type.len > 0 && signs >= needed && !is_process(type) && (has_tab || !is_in_data)) {
      return process.ptr;
    }
    begins_message = ends_prefix(process);
    is_in_data = is_in_data && !slice_equal(process, SLICE("-")); /* it was the name of a thread */
    process = type;
    type = f;
  }
  return NULL;
}

static int number_at(const char *at, int digits)
{
  int n = 0;
  for (int i = 0; i < digits; i++) {
    n = n * 10 + at[i] - '0';
  }
  return n;
}

bool log_line_time(struct slice text, int64_t *ns)
{
  static const char shape[] = "20dd-dd-dd?dd:dd:dd";
  const size_t len = sizeof shape - 1;
  const char *end = text.ptr + text.len;
  for (const char *at = text.ptr; (size_t)(end - at) >= len; at++) {
    size_t i = 0;
    while (i < len && (shape[i] == 'd' ? is_digit(at[i]) : shape[i] == '?' || shape[i] == at[i])) {
      i++;
    }
    if (i < len) {
      continue;
    }
    struct tm date = {.tm_year = number_at(at, 4) - 1900, .tm_mon = number_at(at + 5, 2) - 1, .tm_mday = number_at(at + 8, 2)};
    int seconds = number_at(at + 11, 2) * 3600 + number_at(at + 14, 2) * 60 + number_at(at + 17, 2);
    int64_t unit = 1000000000;
    *ns = ((int64_t)timegm(&date) + seconds) * unit;
    at += len;
    if (at < end && (*at == ',' || *at == '.')) {
      for (at++; at < end && is_digit(*at); at++) {
        unit /= 10;
        *ns += (*at - '0') * unit;
      }
    }
    return true;
  }
  return false;
}
