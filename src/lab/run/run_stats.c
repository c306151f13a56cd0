/* The facts for the verdict besides the history: counters of the network, crashes, refused lines, faults, Raft and liveness. The verdict
 * itself is reached in Lua (lua/vortex/lab/trial.lua). */
#include <inttypes.h>
#include <lauxlib.h>
#include <stdlib.h>
#include <string.h>

#include "lab/history/field.h"
#include "lab/run/arena.h"
#include "lab/run/trial_state.h"
#include "process/process.h"

struct crash *run_stats_add_crash(struct trial *t, unsigned node, const char *what)
{
  if (t->crash_count == CRASHES_MAX) {
    buf_clear(&t->overflow.text);
    return &t->overflow;
  }
  struct crash *c = &t->crashes[t->crash_count++];
  *c = (struct crash){.node = node, .what = what};
  return c;
}

static void push_refused(lua_State *L, const struct recorder *r)
{
  lua_createtable(L, (int)r->refused_count, 0);
  for (size_t i = 0; i < r->refused_count; i++) {
    const struct recorder_refused *refused = &r->refused[i];
    lua_createtable(L, 0, 4);
    field_set_integer(L, "time", refused->at_ns);
    field_set_text(L, "node", buf_slice(&refused->from));
    field_set_text(L, "line", buf_slice(&refused->line));
    field_set_text(L, "why", slice_of(refused->why, strlen(refused->why)));
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
}

static void push_named(lua_State *L, struct trial *t, unsigned node)
{
  const char *name = trial_node_name(t, node);
  lua_createtable(L, 0, 3);
  field_set_text(L, "node", slice_of(name, strlen(name)));
}

static void push_crashes(lua_State *L, struct trial *t)
{
  lua_createtable(L, (int)t->crash_count, 0);
  for (size_t i = 0; i < t->crash_count; i++) {
    push_named(L, t, t->crashes[i].node);
    field_set_text(L, "what", slice_of(t->crashes[i].what, strlen(t->crashes[i].what)));
    field_set_text(L, "text", buf_slice(&t->crashes[i].text));
    lua_rawseti(L, -2, (lua_Integer)i + 1);
  }
}

static void push_faults(lua_State *L, const struct trial *t)
{
  lua_createtable(L, 0, SIM_FAULTS);
  for (int f = 0; t->nemesis != NULL && f < SIM_FAULTS; f++) {
    uint64_t n = sim_nemesis_count(t->nemesis, (enum sim_fault)f);
    if (n > 0) {
      field_set_integer(L, sim_fault_name((enum sim_fault)f), n);
    }
  }
}

/* Pushes the nodes that served no request in the final phase, although all faults had healed. */
static void push_liveness(lua_State *L, struct trial *t)
{
  lua_Integer n = 0;
  lua_newtable(L);
  for (unsigned i = 0; i < t->config->nodes && i < t->config->clients; i++) {
    if (!t->served[i] && t->asked[i]) {
      push_named(L, t, i);
      lua_rawseti(L, -2, ++n);
    }
  }
}

/* Pushes the counters of the safety monitor, and its failure if there is one. */
static void push_raft(lua_State *L, const struct trial *t)
{
  struct raft_safety_stats stats;
  safety_monitor_stats(t->monitor, &stats);
  lua_createtable(L, 0, 9);
  field_set_integer(L, "groups", safety_monitor_groups(t->monitor));
  field_set_integer(L, "steps", stats.steps);
  field_set_integer(L, "leaders", stats.leaders);
  field_set_integer(L, "committed", stats.committed);
  field_set_integer(L, "applied", stats.applied);
  field_set_integer(L, "restored", stats.restored);
  field_set_integer(L, "starts", stats.starts);
  if (safety_monitor_failure(t->monitor).len > 0) {
    field_set_text(L, "failure", safety_monitor_failure(t->monitor));
    if (safety_monitor_advice(t->monitor) != NULL) {
      field_set_text(L, "advice", slice_of(safety_monitor_advice(t->monitor), strlen(safety_monitor_advice(t->monitor))));
    }
  }
}

/* Lua: handler_position(type) -> "service.lua:3", or nil */
static int l_handler_position(lua_State *L)
{
  const struct trial *t = lua_touserdata(L, lua_upvalueindex(1));
  const char *position = NULL;
  struct slice type;
  type.ptr = luaL_checklstring(L, 1, &type.len);
  for (unsigned i = 0; t->scripts != NULL && i < t->config->nodes && position == NULL; i++) {
    const struct script *script = lua_nodes_script(t->scripts, i);
    position = script != NULL ? script_handler_position(script, type) : NULL;
  }
  lua_pushstring(L, position);
  return 1;
}

/* Sets the facts about errors of the script. */
static void set_errors(lua_State *L, struct trial *t)
{
  field_set_integer(L, "errors_logged", t->recorder.errors);
  if (t->recorder.errors > 0) {
    field_set_text(L, "first_error", buf_slice(&t->recorder.first_error));
  }
  if (t->recorder.full_node != SIM_NO_NODE) {
    push_named(L, t, t->recorder.full_node);
    field_set_integer(L, "mebibytes", ARENA_BYTES >> 20);
    lua_setfield(L, -2, "full");
  }
  lua_pushlightuserdata(L, t);
  lua_pushcclosure(L, l_handler_position, 1);
  lua_setfield(L, -2, "handler_position");
}

static void set_programs(lua_State *L, const struct trial *t)
{
  struct buf text = {0};
  lua_createtable(L, 0, 4);
  if (program_nodes_overloaded(t->programs, &text)) {
    field_set_text(L, "overload", buf_slice(&text));
  }
  buf_clear(&text);
  program_nodes_hazard(t->programs, &text);
  if (text.len > 0) {
    field_set_text(L, "hazard", buf_slice(&text));
  }
  buf_free(&text);
  lua_pushboolean(L, t->slow_start);
  lua_setfield(L, -2, "slow_start");
  lua_pushboolean(L, t->config->program->real_time);
  lua_setfield(L, -2, "real_time");
  lua_setfield(L, -2, "programs");
}

void run_stats_push(void *lua, void *arg)
{
  lua_State *L = lua;
  struct trial *t = arg;
  const struct sim_stats *stats = sim_stats(t->sim);
  char trace[20];
  lua_createtable(L, 0, 20);
  field_set_integer(L, "sent", stats->sent);
  field_set_integer(L, "delivered", stats->delivered);
  field_set_integer(L, "server_messages", stats->server_messages);
  field_set_integer(L, "server_delivered", stats->server_delivered);
  field_set_integer(L, "lost", stats->lost);
  field_set_integer(L, "cut", stats->cut);
  field_set_integer(L, "gone", stats->gone);
  field_set_integer(L, "duplicated", stats->duplicated);
  field_set_integer(L, "virtual_ns", sim_now(t->sim) - t->start_ns);
  set_errors(L, t);
  if (t->programs != NULL) {
    set_programs(L, t);
  }
  snprintf(trace, sizeof trace, "%016" PRIx64, sim_trace(t->sim));
  field_set_text(L, "trace", slice_of(trace, strlen(trace)));
  if (t->recorder.journal != NULL) {
    journal_push(L, t->recorder.journal, t->start_ns);
    lua_setfield(L, -2, "journal");
  }
  push_refused(L, &t->recorder);
  lua_setfield(L, -2, "refused");
  push_crashes(L, t);
  lua_setfield(L, -2, "crashes");
  push_faults(L, t);
  lua_setfield(L, -2, "faults");
  lua_pushboolean(L, t->ends_early);
  lua_setfield(L, -2, "cut_short");
  if (t->stopped) {
    field_set_integer(L, "stopped", t->config->until_ns);
  }
  const struct lab_operation *missed = t->schedule != NULL ? operation_schedule_missed(t->schedule) : NULL;
  if (missed != NULL && t->phase != PHASE_START && !t->ends_early) {
    field_set_integer(L, "missed", missed - t->config->scenario->operations);
  }
  const struct assertions_failure *claim = assertions_failure(t->assertions);
  if (claim->failed) {
    push_named(L, t, claim->node);
    field_set_integer(L, "time", claim->at_ns > t->start_ns ? claim->at_ns - t->start_ns : 0);
    field_set_text(L, "text", buf_slice(&claim->text));
    lua_setfield(L, -2, "always");
  }
  if (safety_monitor_groups(t->monitor) > 0) {
    push_raft(L, t);
    lua_setfield(L, -2, "raft");
  }
  if (t->phase == PHASE_FINAL && t->config->fault_count > 0 && !t->ends_early) {
    push_liveness(L, t);
    lua_setfield(L, -2, "liveness");
  }
}

static void add_first_error(const struct trial *t, unsigned node, struct buf *text)
{
  const struct buf *error = &t->recorder.node_error[node];
  if (error->len > 0) {
    buf_printf(text, "; the first error in its log, %.*s", (int)error->len, error->data);
  }
}

void run_stats_collect_crashes(struct trial *t)
{
  for (unsigned i = 0; i < t->config->nodes; i++) {
    if (t->scripts != NULL && lua_nodes_ran_away(t->scripts, i)) {
      struct crash *c = run_stats_add_crash(t, i, "ran away");
      buf_append_str(&c->text, "a handler ran more than " LAB_TURN_INSTRUCTIONS_TEXT " instructions without a pause");
      add_first_error(t, i, &c->text);
    }
    if (sim_node_exited(t->nodes[i])) {
      struct crash *c = run_stats_add_crash(t, i, "ended");
      buf_append_str(&c->text, "its process ended; Maelstrom ends the whole run then");
      if (t->programs != NULL) {
        program_nodes_explain(t->programs, i, &c->text);
      }
      add_first_error(t, i, &c->text);
    }
  }
}
