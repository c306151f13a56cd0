/* Lines on a connection between members: what is written is read again, and nothing that is damaged gets through. */
#include "test.h"

#include "cluster/frame.h"

#define LINE_MAX_BYTES 100

static enum frame_result next(struct slice *bytes, struct slice *line)
{
  const char *why = NULL;
  enum frame_result result = frame_next(bytes, LINE_MAX_BYTES, line, &why);
  assert_int_equal(why != NULL, result == FRAME_BAD);
  return result;
}

TEST(test_lines_come_out_as_they_went_in)
{
  struct buf b = {0};
  struct slice line;
  frame_write(&b, SLICE("{\"a\":1}\n"));
  frame_write(&b, SLICE("\n"));
  struct slice rest = buf_slice(&b);
  assert_int_equal(next(&rest, &line), FRAME_LINE);
  assert_true(slice_equal(line, SLICE("{\"a\":1}")));
  assert_int_equal(line.ptr[line.len], '\n');
  assert_int_equal(next(&rest, &line), FRAME_LINE);
  assert_int_equal(line.len, 0);
  assert_int_equal(next(&rest, &line), FRAME_NONE);
  assert_int_equal(rest.len, 0);
  buf_free(&b);
}

TEST(test_a_part_of_a_frame_is_nothing_yet)
{
  struct buf b = {0};
  struct slice line;
  frame_write(&b, SLICE("{\"a\":1}\n"));
  for (size_t len = 0; len < b.len; len++) {
    struct slice part = slice_of(b.data, len);
    assert_int_equal(next(&part, &line), FRAME_NONE);
    assert_int_equal(part.len, len);
  }
  buf_free(&b);
}

/* A flipped bit either makes the length wrong, so that more bytes are awaited or the frame is too long, or the checksum. */
TEST(test_no_flipped_bit_gets_through)
{
  struct buf b = {0};
  struct slice line;
  frame_write(&b, SLICE("{\"type\":\"raft_vote\"}\n"));
  for (size_t bit = 0; bit < 8 * b.len; bit++) {
    b.data[bit / 8] = (char)(b.data[bit / 8] ^ 1 << bit % 8);
    struct slice bytes = buf_slice(&b);
    assert_int_not_equal(next(&bytes, &line), FRAME_LINE);
    b.data[bit / 8] = (char)(b.data[bit / 8] ^ 1 << bit % 8);
  }
  buf_free(&b);
}

TEST(test_too_long_and_empty_frames_are_bad)
{
  char text[LINE_MAX_BYTES + 1];
  struct buf b = {0};
  struct slice line;
  memset(text, 'x', sizeof text);
  text[sizeof text - 1] = '\n';
  frame_write(&b, slice_of(text, sizeof text));
  struct slice bytes = slice_of(b.data, FRAME_HEADER_BYTES); /* before the rest is there */
  assert_int_equal(next(&bytes, &line), FRAME_BAD);
  memset(b.data, 0, FRAME_HEADER_BYTES);
  bytes = buf_slice(&b);
  assert_int_equal(next(&bytes, &line), FRAME_BAD);
  buf_free(&b);
}
