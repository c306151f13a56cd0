/* A cluster that grows from one node to five and shrinks again, under load: it goes all the way, one node at a time, clients are served
 * meanwhile, and what was written last is there. Its behaviour among faults is a campaign of the example's. */
#include <stdio.h>

#include "load.h"
#include "test.h"

#define NODES   5
#define STEP_NS (2 * SIM_S) /* as the example has it */
#define LOOK_NS (100 * SIM_MS)
#define RUN_NS  (60 * SIM_S)

/* Without a success: a leader that removes itself leaves an election behind, and a node that was removed has to find who leads. */
#define AWAY_MAX_NS (2 * SIM_S)

struct world;

/* A client at a node; it alone writes to its key: 1, 2, 3 … */
struct writer {
  struct world *world;
  struct caller *caller;
  unsigned node;
  int64_t value; /* the newest that may have been written */
  int64_t known; /* the newest that was acknowledged */
  bool reads;
  uint64_t success_ns;
};

struct world {
  struct cluster *cluster;
  struct writer writers[NODES];
  struct caller *watchers[NODES];
  int64_t voters; /* as the leader said last; 0 = nobody has yet */
  int64_t term;   /* … in this term */
  unsigned ends;  /* how often it came to one or to all, in turn */
  int64_t end;
  uint64_t successes;
  uint64_t longest_ns; /* that a client went without a success */
};

static void write_or_read(void *arg);

static void on_answer(void *arg, const struct reply *reply)
{
  struct writer *w = arg;
  struct sim *sim = w->world->cluster->sim;
  if (!reply->timed_out && reply->code == -1) {
    uint64_t gap = sim_now(sim) - w->success_ns;
    w->world->longest_ns = gap > w->world->longest_ns ? gap : w->world->longest_ns;
    w->success_ns = sim_now(sim);
    w->world->successes++;
    if (w->reads) {
      int64_t value = load_integer(load_member(reply->body, "value"));
      assert_in_range(value, w->known, w->value);
      w->known = value;
    } else {
      w->known = w->value;
    }
  }
  sim_post(sim, sim_now(sim) + 20 * SIM_MS, write_or_read, w, NULL);
}

static void write_or_read(void *arg)
{
  struct writer *w = arg;
  char body[100];
  w->reads = !w->reads && w->known > 0;
  if (w->reads) {
    snprintf(body, sizeof body, "\"type\":\"read\",\"key\":%u", w->node);
  } else {
    snprintf(body, sizeof body, "\"type\":\"write\",\"key\":%u,\"value\":%lld", w->node, (long long)++w->value);
  }
  caller_request(w->caller, body, on_answer, w);
}

static void on_voters(void *arg, const struct reply *reply)
{
  struct world *w = arg;
  struct slice leads = load_member(reply->body, "leads");
  if (reply->timed_out || !slice_equal(leads, SLICE("true"))) {
    return;
  }
  int64_t voters = load_integer(load_member(reply->body, "count"));
  assert_in_range(voters, 1, NODES);
  int64_t term = load_integer(load_member(reply->body, "term"));
  int64_t steps = term == w->term ? 1 : 2; /* a new leader may take one before anybody has looked */
  assert_true(w->voters == 0 || (voters - w->voters <= steps && w->voters - voters <= steps));
  w->voters = voters;
  w->term = term;
  if ((voters == 1 || voters == NODES) && voters != w->end) {
    w->end = voters;
    w->ends++;
  }
}

static void run(uint64_t seed)
{
  struct world w = {0};
  w.cluster = cluster_new(&(struct cluster_config){.script = VORTEX_EXAMPLES "../tests/campaigns/examples/membership_probe.lua",
                                                   .nodes = NODES,
                                                   .seed = seed,
                                                   .latency = {SIM_UNIFORM, 5 * SIM_MS}});
  uint64_t began = sim_now(w.cluster->sim);
  for (unsigned i = 0; i < NODES; i++) {
    w.watchers[i] = caller_new(w.cluster, i);
    w.writers[i] = (struct writer){.world = &w, .caller = caller_new(w.cluster, i), .node = i, .success_ns = began};
    write_or_read(&w.writers[i]);
  }
  while (sim_now(w.cluster->sim) < began + RUN_NS) {
    for (unsigned i = 0; i < NODES; i++) {
      if (!caller_waits(w.watchers[i])) {
        caller_request(w.watchers[i], "\"type\":\"voters\"", on_voters, &w);
      }
    }
    sim_run(w.cluster->sim, sim_now(w.cluster->sim) + LOOK_NS);
  }
  print_message("seed %llu: %u ends reached, %llu operations succeeded, longest time without one %llu ms\n", (unsigned long long)seed,
                w.ends, (unsigned long long)w.successes, (unsigned long long)(w.longest_ns / SIM_MS));
  /* From one to five and back is ten steps, the turns included; a step may have to wait for the next leader. */
  assert_true(w.ends >= RUN_NS / (10 * STEP_NS));
  assert_true(w.successes > 1000);
  assert_true(w.longest_ns <= AWAY_MAX_NS);
  for (unsigned i = 0; i < NODES; i++) {
    assert_true(sim_now(w.cluster->sim) - w.writers[i].success_ns <= AWAY_MAX_NS);
    caller_free(w.writers[i].caller);
    caller_free(w.watchers[i]);
  }
  cluster_free(w.cluster);
}

TEST(test_it_grows_and_shrinks_under_load)
{
  for (uint64_t seed = 1; seed <= 5; seed++) {
    run(seed);
  }
}
