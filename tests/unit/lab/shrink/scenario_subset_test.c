/* What is one thing when a scenario is cut, and what is left without it. */
#include "lab/shrink/scenario_subset.h"

#include <stdio.h>
#include <string.h>

#include "test.h"

static const char text[] = "{\"scenario\": 1, \"kind\": \"odd\", \"run\": {\"workload\": \"echo\", \"seed\": 1, \"nodes\": 2, \"clients\": "
                           "4, \"time_limit_ms\": 100},"
                           "\"operations\": ["
                           "{\"at_ms\": 1, \"client\": 3, \"nth\": 0, \"f\": \"echo\", \"value\": \"a\"},"
                           "{\"at_ms\": 2, \"client\": 1, \"nth\": 0, \"f\": \"echo\", \"value\": \"b\"},"
                           "{\"at_ms\": 3, \"client\": 3, \"nth\": 1, \"f\": \"echo\", \"value\": \"c\"},"
                           "{\"after_healing_ms\": 0, \"client\": 3, \"nth\": 0, \"f\": \"echo\", \"value\": \"d\"},"
                           "{\"after_healing_ms\": 1, \"client\": 1, \"nth\": 0, \"f\": \"echo\", \"value\": \"e\"}],"
                           "\"faults\": [], \"messages\": []}";

/* The values of the operations that are left, one letter each. */
static void assert_left(const struct scenario_subset *c, const bool *keeps, const char *values)
{
  struct lab_scenario left = {0};
  struct buf out = {0};
  struct buf why = {0};
  subset_write(c, keeps, &out);
  if (!lab_scenario_read(&left, buf_slice(&out), &why)) {
    fail_msg("%.*s\n%.*s", (int)why.len, why.data, (int)out.len, out.data);
  }
  assert_int_equal(left.operation_count, strlen(values));
  for (size_t i = 0; i < left.operation_count; i++) {
    char value[] = {'"', values[i], '"', '\0'};
    assert_non_null(memmem(left.operations[i].text.ptr, left.operations[i].text.len, value, 3));
  }
  lab_scenario_free(&left);
  buf_free(&out);
  buf_free(&why);
}

TEST(test_things)
{
  struct lab_scenario whole = {0};
  struct buf why = {0};
  struct scenario_subset c;
  if (!lab_scenario_read(&whole, slice_of(text, strlen(text)), &why)) {
    fail_msg("%.*s", (int)why.len, why.data);
  }
  subset_open(&c, &whole, SUBSET_CLIENTS);
  assert_int_equal(c.unit_count, 2); /* the other two do nothing */
  assert_left(&c, (bool[]){true, false}, "acd");
  assert_left(&c, (bool[]){false, true}, "be");
  assert_true(subset_allows(&c, (bool[]){false, true}));
  assert_false(subset_allows(&c, (bool[]){false, false})); /* nobody would look any more */
  subset_close(&c);
  subset_open(&c, &whole, SUBSET_OPERATIONS);
  assert_int_equal(c.unit_count, 5);
  assert_left(&c, (bool[]){true, false, false, true, false}, "ad");
  subset_close(&c);
  subset_open(&c, &whole, SUBSET_FINAL_OPERATIONS);
  assert_int_equal(c.unit_count, 2);
  assert_left(&c, (bool[]){false, true}, "abce");
  subset_close(&c);
  lab_scenario_free(&whole);
}
