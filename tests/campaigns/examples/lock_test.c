/* Locks: what a token is good for, when a lease ends, and that no two holders overlap, whatever is cut off or killed. */
#include <stdio.h>

#include "load.h"
#include "test.h"

#define LEASE_NS (2 * SIM_S) /* as the example has it */

#define OK        (-1)
#define HELD      14
#define NOBODY    20
#define NOT_YOURS 22

static struct cluster *new_cluster(unsigned nodes, uint64_t seed)
{
  return cluster_new(&(struct cluster_config){
      .script = VORTEX_EXAMPLES "lock_service.lua", .nodes = nodes, .seed = seed, .latency = {SIM_UNIFORM, 5 * SIM_MS}});
}

static void run_for(struct cluster *c, uint64_t ns)
{
  sim_run(c->sim, sim_now(c->sim) + ns);
}

/* ---- one after the other ---- */

struct answer {
  bool there;
  int64_t code;
  int64_t token; /* 0 = it has none */
};

static void take(void *arg, const struct reply *reply)
{
  struct answer *a = arg;
  struct slice token = load_member(reply->body, "token");
  *a = (struct answer){.there = true, .code = reply->timed_out ? 0 : reply->code, .token = token.len > 0 ? load_integer(token) : 0};
}

/* Asks until there is an answer that is not: not now. Fails if its code is another one. */
static int64_t ask(struct cluster *c, struct caller *caller, const char *body, int64_t code)
{
  struct answer a = {.code = 11};
  for (int i = 0; i < 100 && (a.code == 11 || a.code == 0); i++) {
    a.there = false;
    caller_request(caller, body, take, &a);
    while (!a.there) {
      run_for(c, SIM_MS);
    }
  }
  if (a.code != code) {
    fail_msg("%s: code %lld instead of %lld", body, (long long)a.code, (long long)code);
  }
  return a.token;
}

static int64_t ask_with(struct cluster *c, struct caller *caller, const char *type, const char *owner, int64_t token, int64_t code)
{
  char body[200];
  snprintf(body, sizeof body, "\"type\":\"%s\",\"lock\":\"a\",\"owner\":\"%s\",\"token\":%lld", type, owner, (long long)token);
  return ask(c, caller, body, code);
}

#define HOLDER "\"type\":\"holder\",\"lock\":\"a\""

TEST(test_a_token_is_good_for_its_owner_until_the_lock_is_released)
{
  struct cluster *c = new_cluster(3, 1);
  struct caller *x = caller_new(c, 0);
  struct caller *y = caller_new(c, 1);
  ask(c, y, HOLDER, NOBODY);
  int64_t first = ask_with(c, x, "acquire", "x", 0, OK);
  assert_true(first > 0);
  assert_int_equal(ask_with(c, x, "acquire", "x", 0, OK), first); /* the answer may have been lost */
  ask_with(c, y, "acquire", "y", 0, HELD);
  ask_with(c, y, "renew", "y", first, NOT_YOURS);
  ask_with(c, y, "release", "y", first, NOT_YOURS);
  ask_with(c, x, "renew", "x", first + 1, NOT_YOURS);
  ask_with(c, x, "release", "x", first - 1, NOT_YOURS);
  assert_int_equal(ask(c, y, HOLDER, OK), first);
  ask_with(c, x, "release", "x", first, OK);
  ask(c, y, HOLDER, NOBODY);
  int64_t second = ask_with(c, y, "acquire", "y", 0, OK);
  assert_true(second > first);
  ask_with(c, x, "renew", "x", first, NOT_YOURS);
  caller_free(y);
  caller_free(x);
  cluster_free(c);
}

TEST(test_a_lease_lasts_while_it_is_renewed)
{
  struct cluster *c = new_cluster(3, 2);
  struct caller *x = caller_new(c, 0);
  struct caller *y = caller_new(c, 1);
  int64_t token = ask_with(c, x, "acquire", "x", 0, OK);
  for (int i = 0; i < 10; i++) {
    run_for(c, LEASE_NS / 2);
    ask_with(c, x, "renew", "x", token, OK);
  }
  run_for(c, LEASE_NS * 9 / 10);
  assert_int_equal(ask(c, y, HOLDER, OK), token);
  run_for(c, LEASE_NS);
  ask(c, y, HOLDER, NOBODY);
  ask_with(c, x, "renew", "x", token, NOT_YOURS);
  assert_true(ask_with(c, y, "acquire", "y", 0, OK) > token);
  caller_free(y);
  caller_free(x);
  cluster_free(c);
}

/* ---- at the same time, among faults ---- */

enum {
  OWNERS = 6,
  NODES = 5,
  TOKENS_MAX = 10000,
};

struct contest;

struct owner {
  struct contest *contest;
  struct caller *caller;
  unsigned number;
  int64_t token; /* 0 = it holds nothing */
  int64_t floor; /* the greatest token that was known when the request under way was sent */
  unsigned renewals;
};

struct contest {
  struct cluster *cluster;
  struct owner owners[OWNERS];
  unsigned owner_of[TOKENS_MAX]; /* by token: number + 1 */
  int64_t newest;                /* the greatest token that anybody was given */
  uint64_t acquired;
  uint64_t renewed;
  uint64_t lost; /* leases that ended while their holder asked for more */
};

static void go_on(void *arg);

static void rest(struct owner *o, uint64_t ns)
{
  struct sim *sim = o->contest->cluster->sim;
  sim_post(sim, sim_now(sim) + ns, go_on, o, NULL);
}

static void on_acquired(void *arg, const struct reply *reply)
{
  struct owner *o = arg;
  struct contest *c = o->contest;
  if (!reply->timed_out && reply->code == OK) {
    o->token = load_integer(load_member(reply->body, "token"));
    o->renewals = 0;
    assert_in_range(o->token, 1, TOKENS_MAX - 1);
    /* Not below what others had when it was asked for: only its own of before could be the same. */
    assert_true(o->token > o->floor || c->owner_of[o->token] == o->number + 1);
    assert_true(c->owner_of[o->token] == 0 || c->owner_of[o->token] == o->number + 1);
    c->owner_of[o->token] = o->number + 1;
    c->newest = o->token > c->newest ? o->token : c->newest;
    c->acquired++;
  }
  rest(o, 100 * SIM_MS);
}

static void on_renewed(void *arg, const struct reply *reply)
{
  struct owner *o = arg;
  struct contest *c = o->contest;
  if (!reply->timed_out && reply->code == OK) {
    assert_true(o->token >= o->floor); /* somebody had a greater one before this was asked: two holders at a time */
    c->renewed++;
    o->renewals++;
  } else if (!reply->timed_out && reply->code == NOT_YOURS) {
    o->token = 0;
    c->lost++;
  }
  rest(o, 300 * SIM_MS);
}

/* After every few renewals it goes quiet, as one that has died, for longer than a lease, and asks for more then as if nothing were. */
static void go_on(void *arg)
{
  struct owner *o = arg;
  char body[200];
  o->floor = o->contest->newest;
  if (o->token != 0 && o->renewals % 4 == 3) {
    o->renewals++;
    rest(o, 3 * LEASE_NS);
    return;
  }
  const char *type = o->token == 0 ? "acquire" : "renew";
  snprintf(body, sizeof body, "\"type\":\"%s\",\"lock\":\"a\",\"owner\":\"o%u\",\"token\":%lld", type, o->number, (long long)o->token);
  caller_request(o->caller, body, o->token == 0 ? on_acquired : on_renewed, o);
}

static void contend(uint64_t seed)
{
  static struct contest c;
  c = (struct contest){.cluster = new_cluster(NODES, seed)};
  for (unsigned i = 0; i < OWNERS; i++) {
    c.owners[i] = (struct owner){.contest = &c, .caller = caller_new(c.cluster, i % NODES), .number = i};
    go_on(&c.owners[i]);
  }
  for (unsigned i = 0; i < 20; i++) {
    run_for(c.cluster, 3 * SIM_S);
    unsigned node = (unsigned)prng_below(&c.cluster->prng, NODES);
    if (i % 2 == 0) {
      cluster_cut(c.cluster, UINT64_C(1) << node | UINT64_C(1) << (node + 1) % NODES);
    } else {
      cluster_heal(c.cluster);
      cluster_restart(c.cluster, node);
    }
  }
  print_message("seed %llu: %llu times acquired, %llu renewed, %llu lost\n", (unsigned long long)seed, (unsigned long long)c.acquired,
                (unsigned long long)c.renewed, (unsigned long long)c.lost);
  assert_true(c.acquired >= 5 && c.renewed >= 10 && c.lost >= 3);
  for (unsigned i = 0; i < OWNERS; i++) {
    caller_free(c.owners[i].caller);
  }
  cluster_free(c.cluster);
}

TEST(test_no_two_holders_overlap)
{
  for (uint64_t seed = 1; seed <= 10; seed++) {
    contend(seed);
  }
}
