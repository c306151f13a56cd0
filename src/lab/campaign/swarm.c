/* Draws the parameters of a run from its seed. The ranges avoid runs that could not find a failure: too few operations, or a single fault
 * that never ends. */
#include "lab/campaign/swarm.h"

#include <assert.h>
#include <string.h>

#include "base/buf.h"
#include "base/escape.h"
#include "base/mix.h"
#include "base/prng.h"

/* One random stream per parameter. Changing a value would change the runs of all seeds. */
enum choice {
  CHOICE_RATE = 1,
  CHOICE_LATENCY = 2,
  CHOICE_DISTRIBUTION = 3,
  CHOICE_CONCURRENCY = 4,
  CHOICE_TIME_LIMIT = 5,
  CHOICE_INTERVAL = 6,
  CHOICE_NODES = 7,
  CHOICE_REORDER = 8,
  CHOICE_TOPOLOGY = 9,
  CHOICE_NO_FAULT = 10,
  CHOICE_FAULT = 11, /* one stream for each kind and target */
  CHOICE_KEY_COUNT = 12,
  CHOICE_TXN_LENGTH = 13,
  CHOICE_WRITES_PER_KEY = 14,
  CHOICE_UPGRADE = 15,
};

#define SWARM UINT64_C(0x737761726d) /* separates these streams from those of the simulation with the same seed */

#define RATE_MAX       100 /* operations per second */
#define OPERATIONS_MIN 400 /* per run, if rate or time limit can be chosen */
#define TIME_MAX_S     120 /* maximum load time for a low given rate */

static const char *const topologies[] = {"grid", "line", "tree", "tree2", "tree3", "tree4", "total"};

void lab_options_default(struct lab_options *o)
{
  *o = (struct lab_options){.clients_per_node = 1};
  lab_config_default(&o->base);
}

static struct prng stream(uint64_t seed, uint64_t choice)
{
  struct prng p;
  prng_init(&p, mix_pair(mix_pair(seed, SWARM), choice));
  return p;
}

static uint64_t between(uint64_t seed, enum choice choice, uint64_t low, uint64_t high)
{
  struct prng p = stream(seed, choice);
  return low + prng_below(&p, high - low + 1);
}

/* Draws k from 1 to `high` with a probability proportional to 1/k: log-uniform. Without libm, whose results may differ between systems. */
static unsigned log_uniform(struct prng *p, unsigned high)
{
  const uint64_t unit = UINT64_C(1) << 40;
  uint64_t sum = 0;
  for (unsigned k = 1; k <= high; k++) {
    sum += unit / k;
  }
  uint64_t left = prng_below(p, sum);
  for (unsigned k = 1; k < high; k++) {
    if (left < unit / k) {
      return k;
    }
    left -= unit / k;
  }
  return high;
}

static bool is_linear(const char *workload)
{
  return strcmp(workload, "lin-kv") == 0;
}

/* Draws a rate that gives at least OPERATIONS_MIN operations. With fewer, possibly no compare-and-set succeeds, and the run tests nothing.
 */
static double draw_rate(uint64_t seed, uint64_t time_limit_ns)
{
  struct prng p = stream(seed, CHOICE_RATE);
  uint64_t low = OPERATIONS_MIN * SIM_S / time_limit_ns;
  unsigned rate;
  do {
    rate = log_uniform(&p, RATE_MAX);
  } while (rate < low && low < RATE_MAX);
  return low < RATE_MAX ? rate : RATE_MAX;
}

/* For a given rate, extends the load to OPERATIONS_MIN operations, up to TIME_MAX_S. */
static uint64_t long_enough(uint64_t time_limit_ns, double rate)
{
  double needed_s = OPERATIONS_MIN / rate;
  uint64_t needed_ns = (uint64_t)((needed_s < TIME_MAX_S ? needed_s : TIME_MAX_S) * SIM_S);
  return needed_ns > time_limit_ns ? needed_ns : time_limit_ns;
}

static void draw_load(const struct lab_options *o, uint64_t seed, struct lab_config *c)
{
  if (!(o->given & LAB_GIVEN_TIME_LIMIT)) {
    c->time_limit_ns = between(seed, CHOICE_TIME_LIMIT, 10, 40) * SIM_S;
    if (o->given & LAB_GIVEN_RATE) {
      c->time_limit_ns = long_enough(c->time_limit_ns, c->rate);
    }
  }
  if (!(o->given & LAB_GIVEN_RATE)) {
    c->rate = draw_rate(seed, c->time_limit_ns);
  }
  if (!(o->given & LAB_GIVEN_TOPOLOGY)) {
    c->topology = topologies[between(seed, CHOICE_TOPOLOGY, 0, sizeof topologies / sizeof *topologies - 1)];
  }
}

static bool has_transactions(const char *workload)
{
  return strncmp(workload, "txn-", 4) == 0;
}

/* Few keys make transactions conflict, many allow longer cycles. Few writes per key make new keys frequent. */
static void draw_transactions(const struct lab_options *o, uint64_t seed, struct lab_config *c)
{
  static const unsigned char keys[] = {2, 3, 5, 10, 10, 20};
  static const unsigned char lengths[] = {2, 4, 4, 8};
  static const unsigned char writes[] = {4, 16, 16, 64};
  if (!(o->given & LAB_GIVEN_KEY_COUNT)) {
    c->key_count = keys[between(seed, CHOICE_KEY_COUNT, 0, sizeof keys - 1)];
  }
  if (!(o->given & LAB_GIVEN_TXN_LENGTH)) {
    c->max_txn_length = lengths[between(seed, CHOICE_TXN_LENGTH, 0, sizeof lengths - 1)];
  }
  if (!(o->given & LAB_GIVEN_WRITES_PER_KEY)) {
    c->max_writes_per_key = writes[between(seed, CHOICE_WRITES_PER_KEY, 0, sizeof writes - 1)];
  }
}

static void draw_network(const struct lab_options *o, uint64_t seed, struct lab_config *c)
{
  if (!(o->given & LAB_GIVEN_LATENCY)) {
    struct prng p = stream(seed, CHOICE_LATENCY);
    bool none = prng_below(&p, 8) == 0;
    c->latency.mean_ns = none ? 0 : log_uniform(&p, 100) * SIM_MS;
  }
  if (!(o->given & LAB_GIVEN_DISTRIBUTION)) {
    static const enum sim_dist dists[] = {SIM_CONSTANT, SIM_UNIFORM, SIM_EXPONENTIAL, SIM_HEAVY};
    c->latency.dist = dists[between(seed, CHOICE_DISTRIBUTION, 0, 3)];
  }
  c->reorder_keys = between(seed, CHOICE_REORDER, 0, 3) == 0;
}

/* Mostly three or five: common cluster sizes, and small enough that the loss of a minority matters. */
static unsigned draw_nodes(uint64_t seed)
{
  static const unsigned char counts[] = {1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 5, 6, 7};
  return counts[between(seed, CHOICE_NODES, 0, sizeof counts - 1)];
}

/* At most a third of the load time, so that even a short run sees a fault end. */
static uint64_t draw_interval(uint64_t seed, uint64_t time_limit_ns)
{
  uint64_t high_ms = time_limit_ns / 3 / SIM_MS;
  high_ms = high_ms > 10000 ? 10000 : high_ms < 1000 ? 1000 : high_ms;
  struct prng p = stream(seed, CHOICE_INTERVAL);
  return (1000 + prng_below(&p, high_ms - 1000 + 1)) * SIM_MS;
}

/* Drops each given fault with a probability of 1/4, but not all of them: a fault in every run would hide failures that need its absence. */
static void draw_faults(uint64_t seed, struct lab_config *c)
{
  struct sim_fault_spec active[LAB_FAULTS_MAX];
  size_t count = 0;
  for (size_t i = 0; i < c->fault_count; i++) {
    const struct sim_fault_spec *spec = &c->faults[i];
    struct prng p = stream(mix_pair(seed, (uint64_t)spec->fault << 8 | (uint64_t)spec->target), CHOICE_FAULT);
    if (prng_below(&p, 4) < 3) {
      active[count++] = *spec;
    }
  }
  if (count == 0 && c->fault_count > 0) {
    active[count++] = c->faults[between(seed, CHOICE_NO_FAULT, 0, c->fault_count - 1)];
  }
  memcpy(c->faults, active, count * sizeof *active);
  c->fault_count = count;
}

/* Clients per node. Maelstrom's lin-kv workload needs an even number. */
static unsigned draw_per_node(uint64_t seed, bool linear)
{
  static const unsigned char few[] = {1, 2, 4};
  static const unsigned char even[] = {2, 4};
  return linear ? even[between(seed, CHOICE_CONCURRENCY, 0, 1)] : few[between(seed, CHOICE_CONCURRENCY, 0, 2)];
}

void lab_draw(const struct lab_options *o, uint64_t seed, bool campaign, struct lab_config *out)
{
  assert(o->base.nodes > 0 && o->base.fault_count <= LAB_FAULTS_MAX);
  *out = o->base;
  out->seed = seed;
  if (!(o->given & LAB_GIVEN_WORKLOAD) && o->header.workload[0] != '\0') {
    out->workload = o->header.workload;
    if (!(o->given & LAB_GIVEN_CONSISTENCY) && o->header.consistency_models[0] != '\0') {
      out->consistency_models =
          o->header.consistency_models; /* only with the header's workload: a given one uses its defaults, as in Maelstrom */
    }
  }
  if (!(o->given & LAB_GIVEN_NODES) && (o->header.nodes > 0 || campaign)) {
    out->nodes = o->header.nodes > 0 ? o->header.nodes : draw_nodes(seed);
    out->first_name = 0;
  }
  if (campaign) {
    draw_load(o, seed, out);
    if (has_transactions(out->workload)) {
      draw_transactions(o, seed, out);
    }
    draw_network(o, seed, out);
    if (!(o->given & LAB_GIVEN_INTERVAL)) {
      out->nemesis_interval_ns = draw_interval(seed, out->time_limit_ns);
    }
    draw_faults(seed, out);
  }
  if (out->old_script != NULL && out->scenario == NULL) { /* both scripts get some of the load */
    uint64_t tenth_ms = out->time_limit_ns / SIM_MS / 10;
    out->upgrade_ns = (1 + between(seed, CHOICE_UPGRADE, tenth_ms, 7 * tenth_ms)) * SIM_MS;
  }
  unsigned per_node = o->clients_per_node;
  if (!(o->given & LAB_GIVEN_CONCURRENCY)) {
    bool linear = is_linear(out->workload);
    per_node = campaign ? draw_per_node(seed, linear) : linear ? 2 : 1;
  }
  if (per_node > 0) {
    out->clients = per_node * out->nodes;
  }
}

static void describe(const struct lab_config *c, struct buf *out)
{
  buf_printf(out, "%s, %u node%s n%u", c->workload, c->nodes, c->nodes == 1 ? "" : "s", c->first_name);
  if (c->nodes > 1) {
    buf_printf(out, " to n%u", c->first_name + c->nodes - 1);
  }
  buf_printf(out, ", %u client%s, %g/s for %g s", c->clients, c->clients == 1 ? "" : "s", c->rate, (double)c->time_limit_ns / 1e9);
  if (c->latency.mean_ns == 0) {
    buf_append_str(out, ", no latency");
  } else {
    buf_printf(out, ", latency %g ms %s", (double)c->latency.mean_ns / 1e6, lab_distribution_name(c->latency.dist));
  }
  if (strcmp(c->workload, "broadcast") == 0) {
    buf_printf(out, ", topology %s", c->topology);
  }
  if (has_transactions(c->workload)) {
    buf_printf(out, ", %s", c->consistency_models);
    if (c->key_count != 0) {
      buf_printf(out, ", %u keys of %u writes, up to %u operations", c->key_count, c->max_writes_per_key, c->max_txn_length);
    }
  }
  if (c->reorder_keys) {
    buf_append_str(out, ", keys reordered");
  }
  for (size_t i = 0; i < c->fault_count; i++) {
    buf_printf(out, "%s%s", i == 0 ? ", faults " : " ", sim_fault_name(c->faults[i].fault));
    if (c->faults[i].target != SIM_TARGET_ANY) {
      buf_printf(out, ":%s", sim_target_name(c->faults[i].target));
    }
  }
  if (c->fault_count > 0) {
    buf_printf(out, " every %g s", (double)c->nemesis_interval_ns / 1e9);
  }
  if (c->upgrade_ns > 0) {
    buf_printf(out, ", upgrade at %g s", (double)c->upgrade_ns / 1e9);
  }
}

void lab_describe(const struct lab_config *c, struct buf *out)
{
  struct buf text = {0};
  describe(c, &text);
  escape_text(out, buf_slice(&text), ESCAPE_IN_LINE); /* the workload's name comes from the user */
  buf_free(&text);
}
