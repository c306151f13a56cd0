/* Drives one run through its phases. All randomness of the load is keyed by client and operation number (sim_set_cause, sim_random_of), not
 * drawn from one sequence: removing an operation or a fault leaves the others as they were, which shrinking relies on. */
#include "lab/run/trial.h"

#include <stdlib.h>
#include <string.h>

#include "base/escape.h"
#include "base/memory.h"
#include "lab/run/arena.h"
#include "lab/run/pictures.h"
#include "lab/run/trial_state.h"
#include "script/script.h"
#include "sim/random.h"

#define CAUSE_OPERATION UINT64_C(0x6f70)
#define CAUSE_FINAL     UINT64_C(0x66696e616c)
#define CAUSE_SCHEDULE  UINT64_C(0x73636865)
#define CAUSE_WORKLOAD  UINT64_C(0x776f726b)
#define CAUSE_UPGRADE   UINT64_C(0x75706772)

#define UPGRADE_POLL_NS (100 * SIM_MS)
#define REST_NS         (10 * SIM_S)   /* between healing and the final operations, as in Maelstrom */
#define RETRY_NS        (500 * SIM_MS) /* between two tries of a final operation */

static const volatile uint64_t *volatile running; /* progress counter of the running cluster; NULL = none */

uint64_t lab_progress(void)
{
  const volatile uint64_t *progress = running;
  return progress == NULL ? 0 : *progress + 1;
}

/* ---- the workload's clients ---- */

static void due(void *arg);

static void schedule(struct workload_client *w, uint64_t at_ns)
{
  w->due = sim_post(w->trial->sim, at_ns, due, w, NULL);
}

/* Schedules the next operation a random time after this one was due, not after its end: the load is open-loop, so slow replies do not lower
 * the rate. A client still has only one operation in flight. */
static void plan_next(struct workload_client *w)
{
  struct trial *t = w->trial;
  double mean = (double)t->config->clients / t->config->rate * 1e9;
  uint64_t bound = mean < 1 ? 1 : mean > 1e15 ? (uint64_t)1e15 : (uint64_t)(2 * mean);
  w->next_ns += random_below(sim_random_of(t->sim, CAUSE_SCHEDULE, w->index, w->count), bound);
}

static void finish_final(struct workload_client *w)
{
  w->done = true;
  for (unsigned i = 0; i < w->trial->config->clients; i++) {
    if (!w->trial->clients[i].done) {
      return;
    }
  }
  sim_stop(w->trial->sim);
}

/* ---- replay of a scenario ---- */

/* Schedules the client's next operation. The last one after healing is retried until the node serves a request. */
static void plan_decided(struct workload_client *w, bool useful)
{
  struct trial *t = w->trial;
  const struct lab_operation *next = operation_schedule_next(t->schedule, w->index);
  uint64_t now_ns = sim_now(t->sim);
  w->again = next == NULL && !useful && t->phase == PHASE_FINAL;
  uint64_t at_ns = next == NULL ? now_ns + (w->again ? RETRY_NS : 0) : next->at_ns + (next->after_healing ? t->healed_ns : t->start_ns);
  if (t->phase == PHASE_FINAL && at_ns >= t->final_end_ns) {
    finish_final(w);
  } else {
    schedule(w, at_ns > now_ns ? at_ns : now_ns);
  }
}

static void due_decided(struct workload_client *w)
{
  struct trial *t = w->trial;
  const struct lab_operation *o =
      w->again ? operation_schedule_last(t->schedule, w->index) : operation_schedule_next(t->schedule, w->index);
  bool final = t->phase == PHASE_FINAL;
  if (o == NULL) {
    if (final) {
      finish_final(w);
    }
    return;
  }
  uint64_t nth = w->again ? w->finals + 1 : o->nth;
  bool waits = false;
  sim_set_cause(t->sim, final ? CAUSE_FINAL : CAUSE_OPERATION, w->index, nth);
  struct lab_operation first = *o;
  while (o != NULL && o->at_ns == first.at_ns && o->nth == first.nth &&
         !waits) { /* operations without a request end at once, so the next one may have the same time */
    if (!w->again) {
      operation_schedule_take(t->schedule, w->index);
    }
    waits = workload_replay(t->workload, o, nth, w->again);
    o = w->again ? NULL : operation_schedule_next(t->schedule, w->index);
  }
  w->finals = nth;
  t->asked[w->node] |= final;
  t->operations += waits;
  if (!waits) {
    plan_decided(w, true);
  }
}

/* ---- generated operations ---- */

/* The client's operation has ended. */
static void go_on(struct workload_client *w, bool useful)
{
  struct trial *t = w->trial;
  if (workload_error(t->workload).len > 0) {
    sim_stop(t->sim);
  } else if (t->schedule != NULL && t->phase != PHASE_DRAIN) {
    plan_decided(w, useful);
  } else if (t->phase == PHASE_LOAD) {
    schedule(w, w->next_ns);
  } else if (t->phase == PHASE_FINAL) {
    uint64_t next_ns = sim_now(t->sim) + (useful ? 0 : RETRY_NS);
    if (next_ns >= t->final_end_ns) {
      finish_final(w);
    } else {
      schedule(w, next_ns);
    }
  }
}

static void due(void *arg)
{
  struct workload_client *w = arg;
  struct trial *t = w->trial;
  w->due = NULL;
  if (t->phase == PHASE_DRAIN || (t->phase == PHASE_LOAD && sim_now(t->sim) >= t->load_end_ns)) {
    return;
  }
  if (t->schedule != NULL) {
    due_decided(w);
    return;
  }
  if (t->phase == PHASE_FINAL) {
    t->asked[w->node] = true;
    sim_set_cause(t->sim, CAUSE_FINAL, w->index, w->finals++);
    switch (workload_final(t->workload, w->index, w->finals - 1)) {
    case WORKLOAD_WAITS:
      t->operations++;
      break;
    case WORKLOAD_LATER:
      go_on(w, false);
      break;
    case WORKLOAD_DONE:
      finish_final(w);
      break;
    }
    return;
  }
  sim_set_cause(t->sim, CAUSE_OPERATION, w->index, w->count++);
  plan_next(w);
  if (workload_next(t->workload, w->index, w->count - 1)) {
    t->operations++;
  } else {
    schedule(w, w->next_ns);
  }
}

static void on_reply(void *arg, struct client *client, const struct slice *body, struct slice type)
{
  struct workload_client *w = arg;
  (void)type;
  bool useful = false;
  if (body != NULL) {
    useful = workload_reply(w->trial->workload, w->index, *body);
  } else {
    workload_timeout(w->trial->workload, w->index);
  }
  w->trial->served[w->node] |= useful && w->trial->phase == PHASE_FINAL;
  if (!client_waits(client)) {
    go_on(w, useful);
  }
}

static void hook_request(void *self, unsigned client, struct slice members, uint64_t operation)
{
  struct trial *t = self;
  sim_set_origin(t->sim, operation + 1);
  client_request(t->clients[client].client, members, workload_reply_timeout_ns(t->workload));
}

static void hook_leave(void *self, unsigned client)
{
  struct trial *t = self;
  client_renew(t->clients[client].client);
}

static uint64_t hook_now(void *self)
{
  struct trial *t = self;
  return sim_now(t->sim) - t->start_ns;
}

static uint64_t hook_random(void *self, uint64_t a, uint64_t b)
{
  struct trial *t = self;
  return sim_random_of(t->sim, CAUSE_WORKLOAD, a, b);
}

static bool any_waits(const struct trial *t)
{
  for (unsigned i = 0; i < t->config->clients; i++) {
    if (client_waits(t->clients[i].client)) {
      return true;
    }
  }
  return false;
}

/* ---- phases ---- */

/* Runs the simulation up to a time, but not beyond config.until_ns. */
static void run_on(struct trial *t, uint64_t to_ns)
{
  uint64_t stop_ns = t->config->until_ns > 0 ? t->start_ns + t->config->until_ns : UINT64_MAX;
  sim_run(t->sim, to_ns < stop_ns ? to_ns : stop_ns);
  if (sim_now(t->sim) >= stop_ns) {
    t->stopped = true;
    t->ends_early = true;
  }
}

static unsigned who_leads(void *arg, uint64_t word)
{
  struct trial *t = arg;
  return safety_monitor_leader(t->monitor, word);
}

static bool spares_one(void *arg)
{
  const struct trial *t = arg;
  return safety_monitor_spares_one(t->monitor);
}

/* The change of the script is recorded as a fault, which lasts until the new one serves. */
static void tell_upgrade(struct trial *t, bool begins)
{
  t->recorder.observer.fault(t->recorder.observer.self, begins, "upgrade all: the new script");
}

static void await_upgrade(void *arg)
{
  struct trial *t = arg;
  if (lua_nodes_are_upgraded(t->scripts)) {
    tell_upgrade(t, false);
  } else {
    sim_post(t->sim, sim_now(t->sim) + UPGRADE_POLL_NS, await_upgrade, t, NULL);
  }
}

static void begin_upgrade(void *arg)
{
  struct trial *t = arg;
  lua_nodes_upgrade(t->scripts);
  tell_upgrade(t, true);
  await_upgrade(t);
}

static void load(struct trial *t)
{
  struct sim_nemesis_config nemesis = {
      .specs = t->config->faults,
      .count = t->config->fault_count,
      .scripted = t->config->scenario != NULL ? t->config->scenario->events : NULL,
      .scripted_count = t->config->scenario != NULL ? t->config->scenario->fault_count : 0,
      .interval_ns = t->config->nemesis_interval_ns,
      .nodes = t->config->nodes,
      .node = t->nodes,
      .restarted = setup_requests_on_restart,
      .leader = safety_monitor_groups(t->monitor) > 0 ? who_leads : NULL,
      .spares_one = spares_one,
      .arg = t,
  };
  t->start_ns = sim_now(t->sim);
  t->recorder.start_ns = t->start_ns;
  t->load_end_ns = t->start_ns + t->config->time_limit_ns;
  t->phase = PHASE_LOAD;
  if (t->programs != NULL) {
    program_nodes_begin_load(t->programs);
  }
  for (unsigned i = 0; i < t->config->clients; i++) {
    struct workload_client *w = &t->clients[i];
    if (t->schedule != NULL) {
      plan_decided(w, true);
      continue;
    }
    if (t->config->rate == 0) {
      continue;
    }
    w->next_ns = t->start_ns;
    plan_next(w);
    w->count = 1;
    schedule(w, w->next_ns);
  }
  if (t->config->fault_count > 0 || nemesis.scripted_count > 0) {
    t->nemesis = sim_nemesis_new(t->sim, &nemesis);
  }
  if (t->config->upgrade_ns > 0) {
    sim_set_cause(t->sim, CAUSE_UPGRADE, 0, 0);
    sim_post(t->sim, t->start_ns + t->config->upgrade_ns, begin_upgrade, t, NULL);
  }
  /* One second at a time, to remove the clients of completed init requests from the network. */
  while (sim_now(t->sim) < t->load_end_ns && !t->ends_early && workload_error(t->workload).len == 0) {
    uint64_t until = sim_now(t->sim) + SIM_S;
    run_on(t, until < t->load_end_ns ? until : t->load_end_ns);
    setup_requests_clear(t, false);
  }
}

static void heal_and_drain(struct trial *t)
{
  t->phase = PHASE_DRAIN;
  if (t->nemesis != NULL) {
    sim_nemesis_heal(t->nemesis);
  }
  uint64_t deadline = sim_now(t->sim) + workload_reply_timeout_ns(t->workload) + SIM_S;
  while (any_waits(t) && !t->ends_early && sim_now(t->sim) < deadline) {
    run_on(t, sim_now(t->sim) + 10 * SIM_MS);
  }
  if (t->ends_early) {
    return;
  }
  for (unsigned i = 0; i < t->config->clients; i++) {
    struct workload_client *w = &t->clients[i];
    if (w->due != NULL) {
      sim_cancel(t->sim, w->due);
      w->due = NULL;
    }
    if (client_waits(w->client)) { /* an operation with several requests, which can take longer than one timeout */
      client_forget(w->client);
      workload_abandon(t->workload, i);
    }
  }
}

static bool has_final_operations(const struct trial *t)
{
  return t->schedule != NULL ? operation_schedule_has_final(t->schedule)
                             : workload_has_final(t->workload) || t->config->fault_count > 0 || t->config->upgrade_ns > 0;
}

static void final_operations(struct trial *t)
{
  if (!has_final_operations(t)) {
    return;
  }
  run_on(t, sim_now(t->sim) + REST_NS);
  if (t->ends_early) {
    return;
  }
  setup_requests_clear(t, false);
  t->phase = PHASE_FINAL;
  t->healed_ns = sim_now(t->sim);
  t->final_end_ns = t->healed_ns + LAB_FINAL_NS;
  if (t->schedule != NULL) {
    operation_schedule_heal(t->schedule);
  }
  for (unsigned i = 0; i < t->config->clients; i++) {
    if (t->schedule != NULL) {
      plan_decided(&t->clients[i], true);
    } else {
      schedule(&t->clients[i], t->healed_ns);
    }
  }
  run_on(t, t->final_end_ns + workload_reply_timeout_ns(t->workload));
}

static void broken(struct lab_result *result, struct slice why)
{
  result->verdict = LAB_BROKEN;
  size_t line = 0;
  while (line < why.len && why.ptr[line] != '\n') {
    line++;
  }
  buf_append(&result->reason, why.ptr, line);
  if (line < why.len) { /* a single line would only repeat the reason */
    escape_text(&result->text, why, "\n    ");
    buf_append_char(&result->text, '\n');
  }
}

static void judge(struct trial *t, struct lab_result *result)
{
  run_stats_collect_crashes(t);
  workload_verdict(t->workload, run_stats_push, t, result);
  if (workload_is_full(t->workload)) {
    result->verdict = LAB_UNKNOWN;
    buf_printf(&result->reason, "the workload reached its limit of %u MiB of memory after %llu operations: lower --time-limit or --rate",
               (unsigned)(ARENA_BYTES >> 20), (unsigned long long)t->operations);
  } else if (workload_error(t->workload).len > 0) {
    broken(result, workload_error(t->workload));
  }
}

static void draw(struct trial *t, struct lab_result *result)
{
  struct buf why = {0};
  if (t->config->pictures != NULL && workload_error(t->workload).len == 0 && !pictures_draw(t->config->pictures, t->workload, &why)) {
    broken(result, buf_slice(&why));
  }
  buf_free(&why);
}

static void keep_history(struct trial *t)
{
  static const char *const forms[] = {"edn", "jsonl"};
  for (int i = 0; t->config->keep != NULL && i < 2; i++) {
    struct buf why = {0};
    char name[24];
    snprintf(name, sizeof name, "history.%s", forms[i]);
    FILE *file = recorder_create(t->config, name, &why);
    if (file != NULL) {
      workload_history(t->workload, forms[i], file);
      fclose(file);
    }
    buf_free(&why);
  }
}

/* Writes the completed run as a scenario: the operations, the faults, and on request the delay or loss of each message. Replaying it does
 * not depend on the workload's generator or the nemesis, so parts can be removed without changing the others. */
static void export_scenario(struct trial *t, struct slice kind, struct buf *out)
{
  const struct lab_config *c = t->config;
  /* Listed messages are always written again: others would be drawn anew. */
  struct lab_scenario_lists lists = {.quiet = t->message_schedule != NULL};
  workload_operations(t->workload, &lists.operations);
  size_t faults = 0;
  const struct sim_fault_event *events = t->nemesis != NULL ? sim_nemesis_events(t->nemesis, &faults) : NULL;
  for (size_t i = 0; i < faults; i++) {
    lab_scenario_add_fault(&lists.faults, c, &events[i]);
  }
  if (lists.quiet) {
    message_schedule_write(t->message_schedule, &lists.messages);
  }
  lab_scenario_write(c, kind, &lists, c->scenario != NULL ? c->scenario->delay_ns : SIM_MS, out);
  lab_scenario_lists_free(&lists);
}

/* ---- one run ---- */

static void on_error(void *arg, unsigned node)
{
  struct trial *t = arg;
  if (lua_nodes_ran_away(t->scripts, node)) {
    t->ends_early = true;
    sim_stop(t->sim);
  }
}

static void on_program_end(void *arg)
{
  struct trial *t = arg;
  t->ends_early = true;
  sim_stop(t->sim);
}

static void on_violation(void *arg)
{
  struct trial *t = arg;
  recorder_event(&t->recorder, "raft", "watch", safety_monitor_failure(t->monitor));
  t->ends_early = true;
  sim_stop(t->sim);
}

static void on_false_assertion(void *arg)
{
  struct trial *t = arg;
  const struct assertions_failure *failure = assertions_failure(t->assertions);
  recorder_event(&t->recorder, "always", trial_node_name(t, failure->node), buf_slice(&failure->text));
  t->ends_early = true;
  sim_stop(t->sim);
}

static void on_fault(void *arg, bool begins, const char *what)
{
  struct trial *t = arg;
  workload_nemesis(t->workload, begins, what);
}

static void on_mistake(void *arg, unsigned node, const struct script_mistake *mistake)
{
  struct trial *t = arg;
  workload_mistake(t->workload, node, t->phase == PHASE_START ? 0 : hook_now(t), mistake);
}

static void on_stale(void *arg, const char *service, struct slice text)
{
  struct trial *t = arg;
  recorder_event(&t->recorder, "stale", service, text);
}

static void open_sim(struct trial *t)
{
  const struct lab_config *c = t->config;
  struct sim_config config = {
      .seed = c->seed,
      .nodes = c->nodes,
      .latency = c->latency,
      .service_min_ns = c->service_min_ns,
      .service_max_ns = c->service_max_ns,
      .reorder_keys = c->reorder_keys,
      .observer = &t->recorder.observer,
  };
  bool quiet = c->scenario != NULL && c->scenario->quiet;
  if (quiet) {
    config.latency = (struct sim_latency){0};
    config.service_min_ns = config.service_max_ns = c->scenario->delay_ns;
  }
  if (quiet || c->detail == LAB_SCENARIO_MESSAGES) {
    t->message_schedule = message_schedule_new(c->scenario);
    config.delivery_fn = message_schedule_take;
    config.delivery_arg = t->message_schedule;
  }
  t->sim = sim_new(&config);
}

static void open_world(struct trial *t)
{
  const struct lab_config *c = t->config;
  open_sim(t);
  t->schedule = c->scenario != NULL ? operation_schedule_new(c->scenario) : NULL;
  t->start_ns = sim_now(t->sim);
  recorder_attach(&t->recorder, t->sim);
  t->services = services_new(
      t->sim, &(struct services_config){.seq_window = c->seq_window, .lww_merge_ns = c->lww_merge_ns, .stale = on_stale, .arg = t});
  t->monitor = safety_monitor_new(t->sim, c->nodes, on_violation, t);
  t->assertions = assertions_new(t->sim, on_false_assertion, t);
  if (c->program != NULL) {
    t->programs = program_nodes_new(t->sim, c, on_program_end, t);
    t->nodes = program_nodes_nodes(t->programs);
  } else {
    t->scripts = lua_nodes_new(t->sim, c, t->cache, t->monitor, t->assertions);
    t->nodes = lua_nodes_nodes(t->scripts);
    lua_nodes_on_mistake(t->scripts, on_mistake, t);
  }
  t->asked = memory_zeroed(c->nodes, sizeof *t->asked);
  t->served = memory_zeroed(c->nodes, sizeof *t->served);
  t->clients = memory_must(calloc(c->clients, sizeof *t->clients));
  for (unsigned i = 0; i < c->clients; i++) {
    unsigned node = i % c->nodes;
    t->clients[i] = (struct workload_client){.trial = t, .index = i, .node = node};
    t->clients[i].client = client_new(t->sim, &t->names, trial_node_name(t, node), i, on_reply, &t->clients[i]);
  }
}

static void open_workload(struct trial *t)
{
  const char **names = memory_must(calloc(t->config->nodes, sizeof *names));
  for (unsigned i = 0; i < t->config->nodes; i++) {
    names[i] = trial_node_name(t, i);
  }
  struct workload_hooks hooks = {t, hook_request, hook_leave, hook_now, hook_random};
  t->workload = workload_new(t->config, &hooks, names, t->cache);
  t->recorder.fault = on_fault;
  t->recorder.error = on_error;
  t->recorder.arg = t;
  free(names);
}

static void close_world(struct trial *t)
{
  sim_nemesis_free(t->nemesis);
  setup_requests_clear(t, true);
  for (unsigned i = 0; i < t->config->clients; i++) {
    client_free(t->clients[i].client);
  }
  if (t->workload != NULL) {
    workload_free(t->workload);
  }
  if (t->programs != NULL) {
    program_nodes_free(t->programs);
  } else {
    lua_nodes_free(t->scripts);
  }
  safety_monitor_free(t->monitor);
  assertions_free(t->assertions);
  services_free(t->services);
  sim_free(t->sim);
  for (size_t i = 0; i < t->crash_count; i++) {
    buf_free(&t->crashes[i].text);
  }
  buf_free(&t->overflow.text);
  buf_free(&t->init_ids);
  message_schedule_free(t->message_schedule);
  operation_schedule_free(t->schedule);
  free(t->asked);
  free(t->served);
  free(t->clients);
}

static void run(struct trial *t, struct lab_result *result)
{
  open_workload(t);
  if (workload_error(t->workload).len > 0) {
    broken(result, workload_error(t->workload));
    return;
  }
  running = t->scripts != NULL ? sim_progress(t->sim) : NULL; /* a program cannot stop the world */
  bool started = setup_requests_start_cluster(t);
  if (!started) {
    running = NULL;
    broken(result, trial_start_error(t));
    return;
  }
  if (t->crash_count == 0 && !(t->programs != NULL && t->ends_early)) {
    setup_requests_set_up(t);
  }
  if (t->crash_count == 0 && !t->setup_failed && !t->ends_early) {
    load(t);
  }
  if (t->phase == PHASE_LOAD && !t->ends_early) {
    heal_and_drain(t);
  }
  if (t->phase == PHASE_DRAIN && !t->ends_early) {
    final_operations(t);
  }
  if (t->crash_count == 0 && !t->ends_early) {
    safety_monitor_finish(t->monitor);
  }
  running = NULL;
  keep_history(t);
  judge(t, result);
  draw(t, result);
  if (t->config->detail != LAB_SCENARIO_NOTHING) {
    export_scenario(t, buf_slice(&result->kind), &result->scenario);
  }
}

/* Arguments of run_trial, which runs on its own stack (arena_call). */
struct call {
  const struct lab_config *config;
  struct script_cache *cache;
  struct lab_result *result;
  struct difference **difference;
};

static void run_trial(void *arg)
{
  const struct call *call = arg;
  const struct lab_config *config = call->config;
  struct lab_result *result = call->result;
  struct trial t = {.config = config, .cache = call->cache};
  struct buf why = {0};
  if (recorder_open(&t.recorder, config, &why) != 0) {
    broken(result, buf_slice(&why));
    recorder_close(&t.recorder);
    buf_free(&why);
    return;
  }
  open_world(&t);
  safety_monitor_examine(t.monitor, call->difference);
  run(&t, result);
  result->trace = sim_trace(t.sim);
  result->virtual_ns = sim_now(t.sim) - t.start_ns;
  result->operations = t.operations;
  assertions_write(t.assertions, &result->coverage);
  result->messages = sim_stats(t.sim)->delivered;
  for (int f = 0; t.nemesis != NULL && f < SIM_FAULTS; f++) {
    result->faults += sim_nemesis_count(t.nemesis, (enum sim_fault)f);
  }
  if (t.programs != NULL) {
    program_nodes_hazard(t.programs, &result->hazard);
  }
  close_world(&t);
  recorder_close(&t.recorder);
}

/* Repeats a run in which replicas differ, without any output, and adds command and reason to its text. */
static void explain_difference(const struct call *first)
{
  struct lab_config quiet = *first->config;
  struct lab_result again = {0};
  quiet.view = quiet.keep = NULL;
  quiet.pictures = NULL;
  quiet.log_stderr = quiet.log_net_send = quiet.log_net_recv = false;
  script_set_fake_time(0);
  arena_call(run_trial, &(struct call){&quiet, first->cache, &again, first->difference});
  difference_explain(*first->difference, "error: raft: ", &first->result->text);
  lab_result_free(&again);
}

void lab_trial(const struct lab_config *config, struct script_cache *cache, struct lab_result *result)
{
  *result = (struct lab_result){.verdict = LAB_BROKEN};
  struct difference *difference = NULL;
  struct call call = {config, cache, result, &difference};
  script_set_fake_time(0);
  arena_call(run_trial, &call);
  if (difference != NULL) {
    explain_difference(&call);
    difference_free(difference);
  }
}

void lab_result_free(struct lab_result *result)
{
  buf_free(&result->text);
  buf_free(&result->reason);
  buf_free(&result->warning);
  buf_free(&result->kind);
  buf_free(&result->hazard);
  buf_free(&result->coverage);
  buf_free(&result->scenario);
}
