/* Byte-order marks and UTF-16: whole texts, and streams that are cut anywhere. */
#include "base/encoding.h"

#include "test.h"

#define TEXT   "ab\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80"
#define LITTLE "a\0b\0\xe4\0\xac\x20\x3d\xd8\0\xde"
#define BIG    "\0a\0b\0\xe4\x20\xac\xd8\x3d\xde\0"

static void assert_converted(struct slice bytes, const char *expected)
{
  struct buf text = {0};
  buf_append_slice(&text, bytes);
  encoding_to_utf8(&text);
  assert_string_equal(text.data, expected);
  assert_int_equal(text.len, strlen(expected));
  buf_free(&text);
}

TEST(all_spellings_are_the_same_text)
{
  assert_converted(SLICE(TEXT), TEXT);
  assert_converted(SLICE("\xef\xbb\xbf" TEXT), TEXT);
  assert_converted(SLICE("\xff\xfe" LITTLE), TEXT);
  assert_converted(SLICE("\xfe\xff" BIG), TEXT);
  assert_converted(SLICE(LITTLE), TEXT);
  assert_converted(SLICE(BIG), TEXT);
}

TEST(empty_and_broken_texts)
{
  assert_converted(SLICE(""), "");
  assert_converted(SLICE("\xff\xfe"), "");
  assert_converted(SLICE("\xef\xbb"), "\xef\xbb");
  assert_converted(SLICE("\xff\xfex"), "\xef\xbf\xbd");
  assert_converted(SLICE("\xff\xfe\x3d\xd8x\0"), "\xef\xbf\xbdx");
}

TEST(a_stream_may_be_cut_anywhere)
{
  struct slice all = SLICE(LITTLE);
  for (size_t cut = 0; cut <= all.len; cut++) {
    struct buf out = {0};
    size_t taken = encoding_convert(&out, ENCODING_UTF16_LE, slice_of(all.ptr, cut));
    assert_true(cut - taken <= 3);
    encoding_convert(&out, ENCODING_UTF16_LE, slice_of(all.ptr + taken, all.len - taken));
    assert_true(slice_equal(buf_slice(&out), SLICE(TEXT)));
    buf_free(&out);
  }
}
