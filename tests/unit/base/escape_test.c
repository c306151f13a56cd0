/* Text for people. */
#include "base/escape.h"

#include "base/prng.h"
#include "base/utf8.h"
#include "test.h"

static void expect(struct slice text, const char *newline, const char *shown)
{
  struct buf out = {0};
  escape_text(&out, text, newline);
  buf_append_char(&out, '\0');
  assert_string_equal(out.data, shown);
  buf_free(&out);
}

TEST(ordinary_text_stays)
{
  static const char *const texts[] = {
      "",
      "a\tb ~",
      "C:\\x1b \\u{9b}",
      "caf\u00e9 \u00a0\u00ad",
      "\u65e5\u672c\u8a9e",
      "\u0645\u0631\u062d\u0628\u0627",
      "\U0001F469\u200d\U0001F4BB \U0001F600\ufe0f",
      "\ufeff\ufffd\U0010FFFF",
  };
  expect((struct slice){0}, "\n", "");
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    expect(slice_of(texts[i], strlen(texts[i])), ESCAPE_IN_LINE, texts[i]);
  }
}

TEST(what_steers_or_hides_is_shown)
{
  expect(SLICE("a\x1b[2Jb\rc\x7f\0d"), "\n", "a\\x1b[2Jb\\x0dc\\x7f\\x00d");
  expect(SLICE("\xc2\x80\xc2\x9b"
               "31m\xc2\x9f"),
         "\n", "\\u{80}\\u{9b}31m\\u{9f}");
  expect(SLICE("\u061c\u200e\u200f\u2028\u2029\u202a\u202e\u2066\u2069"), "\n",
         "\\u{61c}\\u{200e}\\u{200f}\\u{2028}\\u{2029}\\u{202a}\\u{202e}\\u{2066}\\u{2069}");
  expect(SLICE("\xef\xbf\xbe\xef\xbf\xbf"), "\n", "\\u{fffe}\\u{ffff}");
  expect(SLICE("\x9b\xff\xc3(\xed\xa0\x80\xe2\x82"), "\n", "\\x9b\\xff\\xc3(\\xed\\xa0\\x80\\xe2\\x82");
}

TEST(newlines_are_the_callers_choice)
{
  expect(SLICE("a\nb\n"), "\n", "a\nb\n");
  expect(SLICE("a\nb\n"), "\n    ", "a\n    b\n    ");
  expect(SLICE("a\nb\n"), ESCAPE_IN_LINE, "a\\nb\\n");
}

TEST(json_means_the_same)
{
  struct buf out = {0};
  escape_json(&out, SLICE("{\"a\":\r\"\\u001b\\n\x7f\xc2\x9b\u202e\u00e9\xff\"\n}"));
  assert_true(slice_equal(buf_slice(&out), SLICE("{\"a\": \"\\u001b\\n\\u007f\\u009b\\u202e\u00e9\\ufffd\" }")));
  buf_free(&out);
}

/* ---- any text ---- */

static const char *const hidden[] = {
    "\xc2\x80", "\xc2\x9b", "\xc2\x9f", "\u061c", "\u200e", "\u200f",       "\u2028",
    "\u2029",   "\u202a",   "\u202e",   "\u2066", "\u2069", "\xef\xbf\xbe", "\xef\xbf\xbf",
};

#define HIDDEN_COUNT (sizeof hidden / sizeof *hidden)

/* Bytes at random are hardly ever characters beyond ASCII: some of those are put among them. */
static void make_text(struct prng *random, struct buf *text)
{
  buf_clear(text);
  for (uint64_t n = prng_below(random, 40); n > 0; n--) {
    uint64_t kind = prng_below(random, 4);
    if (kind == 0) {
      buf_append_str(text, hidden[prng_below(random, HIDDEN_COUNT)]);
    } else if (kind == 1) {
      buf_append_str(text, "\u00e9\u65e5\U0001F600");
    } else {
      buf_append_char(text, (char)prng_below(random, 256));
    }
  }
}

static void assert_harmless(struct slice text)
{
  for (const char *at = text.ptr, *end = at + text.len; at < end;) {
    const char *bad;
    unsigned char c = (unsigned char)*at;
    assert_true(c >= 0x20 || c == '\t');
    assert_int_not_equal(c, 0x7f);
    for (size_t i = 0; i < HIDDEN_COUNT; i++) {
      size_t len = strlen(hidden[i]);
      assert_true((size_t)(end - at) < len || memcmp(at, hidden[i], len) != 0);
    }
    assert_true(c != 0xC2 || (unsigned char)at[1] >= 0xA0);
    at = c < 0x80 ? at + 1 : utf8_character(at, end, &bad);
    assert_non_null(at);
  }
}

TEST(any_text_becomes_harmless)
{
  struct prng random;
  struct buf text = {0};
  struct buf once = {0};
  struct buf twice = {0};
  prng_init(&random, 1);
  for (int i = 0; i < 20000; i++) {
    make_text(&random, &text);
    buf_clear(&once);
    buf_clear(&twice);
    escape_text(&once, buf_slice(&text), ESCAPE_IN_LINE);
    assert_harmless(buf_slice(&once));
    escape_text(&twice, buf_slice(&once), ESCAPE_IN_LINE);
    assert_true(slice_equal(buf_slice(&once), buf_slice(&twice)));
  }
  buf_free(&text);
  buf_free(&once);
  buf_free(&twice);
}
