#include "check/graph.h"

#include <stdlib.h>

#include "base/prng.h"
#include "test.h"

#define WW GRAPH_BIT(GRAPH_WW)
#define WR GRAPH_BIT(GRAPH_WR)
#define RW GRAPH_BIT(GRAPH_RW)

static const struct graph_pattern any = {.first = WW | WR | RW, .rest = WW | WR | RW};
static const struct graph_pattern single = {.first = RW, .rest = WW | WR};
static const struct graph_pattern nonadjacent = {.first = RW, .rest = WW | WR | RW, .nonadjacent = RW};

/* "01w 12r 20x": edges from 0 to 1 (ww), from 1 to 2 (wr), from 2 to 0 (rw). */
static struct graph parse(uint32_t vertices, const char *text)
{
  struct graph g;
  graph_init(&g, vertices);
  for (; *text != '\0'; text += text[3] == ' ' ? 4 : 3) {
    enum graph_kind kind = text[2] == 'w' ? GRAPH_WW : text[2] == 'r' ? GRAPH_WR : GRAPH_RW;
    graph_add_edge(&g, (uint32_t)(text[0] - '0'), (uint32_t)(text[1] - '0'), kind);
  }
  graph_freeze(&g);
  return g;
}

/* The length of the shortest cycle; 0 = none. */
static size_t shortest(uint32_t vertices, const char *text, struct graph_pattern pattern)
{
  struct graph g = parse(vertices, text);
  struct graph_cycle cycle;
  enum graph_answer answer = graph_find_cycle(&g, pattern, 1000000, &cycle);
  size_t len = cycle.len;
  assert_int_equal(answer, len > 0 ? GRAPH_FOUND : GRAPH_NONE);
  graph_cycle_free(&cycle);
  graph_free(&g);
  return len;
}

TEST(finds_the_shortest_cycle)
{
  assert_int_equal(shortest(3, "", any), 0);
  assert_int_equal(shortest(3, "01w 12w 02w", any), 0);
  assert_int_equal(shortest(3, "01w 11w 12w", any), 0); /* nobody depends on himself */
  assert_int_equal(shortest(3, "01w 12w 20w", any), 3);
  assert_int_equal(shortest(5, "01w 12w 23w 30w 34w 43r", any), 2);
}

TEST(a_pattern_says_how_often_a_kind_may_come)
{
  assert_int_equal(shortest(2, "01x 10w", single), 2);
  assert_int_equal(shortest(2, "01x 10x", single), 0);
  assert_int_equal(shortest(4, "01x 12x 20w 23w 30w 13r", single), 3); /* 0 1 3 */
  assert_int_equal(shortest(2, "01x 10x", nonadjacent), 0);
  assert_int_equal(shortest(3, "01x 12w 20x", nonadjacent), 0); /* the last is beside the first */
  assert_int_equal(shortest(4, "01x 12w 23x 30w", nonadjacent), 4);
  assert_int_equal(shortest(4, "01x 12w 23x 30w", single), 0);
  assert_int_equal(shortest(4, "01x 12w 23x 30w 10x", any), 2);
}

TEST(names_vertices_and_kinds_in_order)
{
  struct graph g = parse(4, "12x 23w 31r 01w 13w");
  struct graph_cycle cycle;
  assert_int_equal(graph_find_cycle(&g, single, 1000, &cycle), GRAPH_FOUND);
  assert_int_equal(cycle.len, 3);
  static const struct graph_step expected[] = {{1, GRAPH_RW}, {2, GRAPH_WW}, {3, GRAPH_WR}};
  for (size_t i = 0; i < 3; i++) {
    assert_int_equal(cycle.steps[i].vertex, expected[i].vertex);
    assert_int_equal(cycle.steps[i].kind, expected[i].kind);
  }
  graph_cycle_free(&cycle);
  graph_free(&g);
}

TEST(hubs_are_no_part_of_a_cycle)
{
  struct graph g;
  graph_init(&g, 3);
  uint32_t a = graph_hub(&g);
  uint32_t b = graph_hub(&g);
  graph_add_edge(&g, 0, a, GRAPH_RW);
  graph_add_edge(&g, a, b, GRAPH_FROM_HUB);
  graph_add_edge(&g, b, 2, GRAPH_FROM_HUB);
  graph_add_edge(&g, 2, 0, GRAPH_WR);
  graph_freeze(&g);
  assert_true(graph_prune(&g));
  struct graph_cycle cycle;
  assert_int_equal(graph_find_cycle(&g, single, 1000, &cycle), GRAPH_FOUND);
  assert_int_equal(cycle.len, 2);
  assert_int_equal(cycle.steps[0].vertex, 0);
  assert_int_equal(cycle.steps[0].kind, GRAPH_RW);
  assert_int_equal(cycle.steps[1].vertex, 2);
  assert_int_equal(cycle.steps[1].kind, GRAPH_WR);
  graph_cycle_free(&cycle);
  graph_free(&g);
}

/* A fan links each of its own vertices to the others, and not to itself. */
TEST(a_fan_leaves_one_out)
{
  for (uint32_t size = 1; size <= 4; size++) {
    for (uint32_t back = 0; back < size; back++) {
      for (uint32_t from = 0; from <= size; from++) {
        static const uint32_t vertices[] = {0, 1, 2, 3};
        struct graph g;
        graph_init(&g, 5);
        struct graph_fan fan = graph_fan(&g, vertices, size);
        graph_link_fan(&g, from == size ? 4 : from, fan, from, GRAPH_RW);
        graph_add_edge(&g, back, from == size ? 4 : from, GRAPH_WW); /* closes a cycle if the fan leads there */
        graph_freeze(&g);
        assert_int_equal(graph_prune(&g), from != back);
        graph_free(&g);
      }
    }
  }
}

TEST(a_budget_may_leave_a_single_one_undecided)
{
  struct graph g = parse(6, "01x 12w 23w 34w 45x 50w"); /* two, apart */
  struct graph_cycle cycle;
  assert_int_equal(graph_find_cycle(&g, single, 2, &cycle), GRAPH_UNKNOWN);
  assert_int_equal(graph_find_cycle(&g, single, 1000, &cycle), GRAPH_NONE);
  assert_int_equal(graph_find_cycle(&g, nonadjacent, 1, &cycle), GRAPH_FOUND); /* there is one, so it is found whatever it takes */
  assert_int_equal(cycle.len, 6);
  graph_cycle_free(&cycle);
  graph_free(&g);
}

/* ---- against a search through all paths ---- */

#define VERTICES 6

struct naive {
  uint8_t kinds[VERTICES][VERTICES]; /* bits */
  struct graph_pattern pattern;
  size_t best;
};

static void extend(struct naive *n, uint32_t start, uint32_t here, unsigned used, size_t len, bool first_apart, bool last_apart)
{
  for (uint32_t to = 0; to < VERTICES; to++) {
    for (unsigned bit = WW; bit <= RW; bit <<= 1) {
      bool is_apart = n->pattern.nonadjacent & bit;
      if (!(n->kinds[here][to] & bit) || !((len == 0 ? n->pattern.first : n->pattern.rest) & bit) || (last_apart && is_apart)) {
        continue;
      }
      bool began_apart = len == 0 ? is_apart : first_apart;
      if (to == start && !(is_apart && began_apart)) {
        n->best = n->best == 0 || len + 1 < n->best ? len + 1 : n->best;
      } else if (to != start && !(used >> to & 1)) {
        extend(n, start, to, used | 1u << to, len + 1, began_apart, is_apart);
      }
    }
  }
}

/* Whether it is a cycle of the graph that has the pattern, with no vertex in it twice. */
static void assert_has_pattern(const struct naive *n, const struct graph_cycle *cycle)
{
  unsigned met = 0;
  for (size_t i = 0; i < cycle->len; i++) {
    struct graph_step step = cycle->steps[i];
    struct graph_step next = cycle->steps[(i + 1) % cycle->len];
    assert_true(n->kinds[step.vertex][next.vertex] & GRAPH_BIT(step.kind));
    assert_false(n->pattern.nonadjacent & GRAPH_BIT(step.kind) & GRAPH_BIT(next.kind));
    assert_false(met >> step.vertex & 1);
    met |= 1u << step.vertex;
  }
}

TEST(agrees_with_a_search_through_all_paths)
{
  struct prng random;
  prng_init(&random, 7);
  size_t found = 0;
  for (int round = 0; round < 20000; round++) {
    struct naive n = {.pattern = round % 3 == 0 ? any : round % 3 == 1 ? single : nonadjacent};
    struct graph g;
    graph_init(&g, VERTICES);
    for (uint64_t i = 2 + prng_below(&random, 9); i > 0; i--) {
      uint32_t from = (uint32_t)prng_below(&random, VERTICES);
      uint32_t to = (uint32_t)prng_below(&random, VERTICES);
      /* Without missed writes the edges lead up: `nonadjacent` asks for no cycle of the others. */
      enum graph_kind kind = from < to ? (enum graph_kind)prng_below(&random, 3) : GRAPH_RW;
      graph_add_edge(&g, from, to, kind);
      n.kinds[from][to] |= from != to ? (uint8_t)GRAPH_BIT(kind) : 0;
    }
    graph_freeze(&g);
    for (uint32_t v = 0; v < VERTICES; v++) {
      extend(&n, v, v, 1u << v, 0, false, false);
    }
    if (round % 2 == 0) {
      graph_prune(&g);
    }
    struct graph_cycle cycle;
    graph_find_cycle(&g, n.pattern, 1000000, &cycle);
    assert_int_equal(cycle.len, n.best);
    found += cycle.len > 0;
    graph_cycle_free(&cycle);
    if (graph_find_cycle(&g, n.pattern, 1, &cycle) == GRAPH_FOUND) { /* the first that comes, which may be a detour */
      assert_true(cycle.len >= n.best);
      assert_has_pattern(&n, &cycle);
    }
    graph_cycle_free(&cycle);
    graph_free(&g);
  }
  assert_in_range(found, 1000, 19000);
}

/* Deep enough that a recursion would not return. */
TEST(a_long_cycle_takes_no_stack)
{
  enum {
    LENGTH = 1000000
  };
  struct graph g;
  graph_init(&g, LENGTH);
  for (uint32_t i = 0; i < LENGTH; i++) {
    graph_add_edge(&g, i, (i + 1) % LENGTH, GRAPH_WW);
  }
  graph_freeze(&g);
  struct graph_cycle cycle;
  assert_int_equal(graph_find_cycle(&g, any, 10, &cycle), GRAPH_FOUND);
  assert_int_equal(cycle.len, LENGTH);
  graph_cycle_free(&cycle);
  graph_free(&g);
}
