#include "base/name.h"

#include "test.h"

TEST(changes_are_counted)
{
  assert_int_equal(name_distance(SLICE("kill"), "kill"), 0);
  assert_int_equal(name_distance(SLICE("disc"), "disk"), 1);
  assert_int_equal(name_distance(SLICE("majorty"), "majority"), 1);
  assert_int_equal(name_distance(SLICE("slwo"), "slow"), 2);
  assert_int_equal(name_distance(SLICE("kitten"), "sitting"), 3);
}

TEST(a_beginning_is_nearest)
{
  assert_int_equal(name_distance(SLICE("part"), "partition"), 0);
  assert_int_equal(name_distance(SLICE(""), "partition"), 0);
  assert_int_equal(name_distance(SLICE("partition"), "part"), 5);
}

TEST(a_long_text_is_cut)
{
  char text[1000];
  memset(text, 'z', sizeof text);
  assert_int_equal(name_distance(slice_of(text, sizeof text), "kill"), 64);
}
