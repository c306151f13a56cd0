/* Sends the requests of the run itself: init to each node, also after a restart, and the workload's set-up. The first ones must all be
 * answered before the load begins; after a restart the load goes on meanwhile. */
#include <stdlib.h>

#include "base/memory.h"
#include "lab/run/trial_state.h"

#define CAUSE_SETUP_REQUEST UINT64_C(0x657272)

#define TIMEOUT_NS (10 * SIM_S) /* Maelstrom's */

/* A program may take long to start: a JVM, or a wrapper that compiles. */
static uint64_t timeout_ns(const struct trial *t)
{
  return t->programs != NULL ? 3 * TIMEOUT_NS : TIMEOUT_NS;
}

static void end_setup_request(struct setup_request *e, bool ok)
{
  struct trial *t = e->trial;
  e->done = true;
  e->ok = ok;
  if (e->first && --t->waiting == 0) {
    sim_stop(t->sim);
  }
}

/* Whether a fault excuses a missing reply: the node was killed, restarted or paused after the request. */
static bool is_excused(const struct setup_request *e)
{
  struct sim_node *sn = e->trial->nodes[e->node];
  return !sim_node_alive(sn) || sim_node_incarnation(sn) != e->incarnation || sim_node_paused(sn) || sim_node_pauses(sn) != e->pauses;
}

static void on_setup_reply(void *arg, struct client *client, const struct slice *body, struct slice type)
{
  struct setup_request *e = arg;
  struct trial *t = e->trial;
  (void)client;
  bool ok = body != NULL && (e->init ? slice_equal(type, SLICE("init_ok")) : !slice_equal(type, SLICE("error")));
  if (!e->init) {
    workload_setup_done(t->workload, e->node, body);
    t->setup_failed |= !ok;
  } else if (!ok && (e->first || body != NULL || !is_excused(e))) {
    struct crash *crash = run_stats_add_crash(t, e->node, e->first ? "did not answer init" : "did not answer init after its restart");
    if (body != NULL) {
      buf_append_slice(&crash->text, *body);
    } else {
      buf_printf(&crash->text, "no reply in %u s", (unsigned)(timeout_ns(t) / SIM_S));
    }
    if (t->programs != NULL) {
      program_nodes_explain(t->programs, e->node, &crash->text);
    }
  }
  end_setup_request(e, ok);
}

static void send_setup_request(struct trial *t, unsigned node, bool init, bool first, struct slice members)
{
  struct setup_request *e = memory_must(calloc(1, sizeof *e));
  e->trial = t;
  e->node = node;
  e->init = init;
  e->first = first;
  e->incarnation = sim_node_incarnation(t->nodes[node]);
  e->pauses = sim_node_pauses(t->nodes[node]);
  e->next = t->setup_requests;
  t->setup_requests = e;
  t->waiting += first;
  e->client = client_new(t->sim, &t->names, trial_node_name(t, node), MESSAGE_SCHEDULE_TEST, on_setup_reply, e);
  client_request(e->client, members, init ? timeout_ns(t) : TIMEOUT_NS);
}

static void send_init(struct trial *t, unsigned node, bool first)
{
  struct buf body = {0};
  buf_printf(&body, "\"type\":\"init\",\"node_id\":\"%s\",\"node_ids\":[%.*s]", trial_node_name(t, node), (int)t->init_ids.len,
             t->init_ids.data);
  send_setup_request(t, node, true, first, buf_slice(&body));
  buf_free(&body);
}

void setup_requests_clear(struct trial *t, bool all)
{
  struct setup_request **at = &t->setup_requests;
  while (*at != NULL) {
    struct setup_request *e = *at;
    if (e->done || all) {
      *at = e->next;
      client_free(e->client);
      free(e);
    } else {
      at = &e->next;
    }
  }
}

static void run_setup_requests(struct trial *t)
{
  uint64_t deadline = sim_now(t->sim) + timeout_ns(t);
  while (t->waiting > 0 && !t->ends_early && sim_now(t->sim) < deadline) {
    sim_run(t->sim, deadline);
  }
  setup_requests_clear(t, true);
  t->waiting = 0;
}

void setup_requests_on_restart(void *arg, unsigned node)
{
  struct trial *t = arg;
  if (!sim_node_alive(t->nodes[node])) {
    struct crash *crash = run_stats_add_crash(t, node, "did not start again");
    buf_append_slice(&crash->text, trial_start_error(t));
    return;
  }
  send_init(t, node, false);
}

bool setup_requests_start_cluster(struct trial *t)
{
  unsigned n = t->config->nodes;
  for (unsigned i = 0; i < n; i++) {
    buf_printf(&t->init_ids, "%s\"%s\"", i > 0 ? "," : "", trial_node_name(t, i));
  }
  for (unsigned i = 0; i < n; i++) {
    sim_node_start(t->nodes[i]);
    sim_note_progress(t->sim);
    if (!sim_node_alive(t->nodes[i])) {
      return false;
    }
  }
  for (unsigned i = 0; i < n; i++) {
    sim_set_cause(t->sim, CAUSE_SETUP_REQUEST, i, 0);
    send_init(t, i, true);
  }
  run_setup_requests(t);
  t->slow_start = t->crash_count == 0 && sim_now(t->sim) - t->start_ns > TIMEOUT_NS;
  return true;
}

void setup_requests_set_up(struct trial *t)
{
  struct buf body = {0};
  for (unsigned i = 0; i < t->config->nodes; i++) {
    buf_clear(&body);
    sim_note_progress(t->sim);
    if (workload_setup(t->workload, i, &body)) {
      sim_set_cause(t->sim, CAUSE_SETUP_REQUEST, i, 1);
      send_setup_request(t, i, false, true, buf_slice(&body));
    }
  }
  buf_free(&body);
  run_setup_requests(t);
}
