/* Runs the nodes as a trial does, so that a script sees no difference. Instructions are counted: a handler that never ends is stopped,
 * and answers with an error. */
#include "lab/run/probe.h"

#include "base/memory.h"
#include "lab/run/client.h"
#include "lab/run/lua_nodes.h"
#include "lab/run/service.h"
#include "json/iter.h"

#define NODES_MAX   25 /* of the largest Gossip Glomers challenge; more would only take longer */
#define TIMEOUT_NS  (10 * SIM_S)
#define ELECTION_NS (2 * SIM_S)

struct probe {
  struct lab_config config;
  struct sim *sim;
  struct script_cache *cache;
  struct services *services;
  struct safety_monitor *monitor;
  struct assertions *assertions;
  struct lua_nodes *nodes;
  unsigned names;
  struct client *clients[NODES_MAX];
  unsigned waiting;
  int64_t code; /* PROBE_OK until a request fails */
  struct buf reply;
};

static void on_reply(void *arg, struct client *client, const struct slice *body, struct slice type)
{
  struct probe *p = arg;
  (void)client;
  buf_clear(&p->reply);
  if (body == NULL) {
    p->code = PROBE_SILENT;
  } else {
    buf_append_slice(&p->reply, *body);
    if (slice_equal(type, SLICE("error"))) {
      json_value_integer(json_member(*body, SLICE("code")), &p->code);
    }
  }
  if (--p->waiting == 0) {
    sim_stop(p->sim);
  }
}

static int64_t wait_for(struct probe *p, unsigned replies)
{
  p->code = PROBE_OK;
  for (p->waiting = replies; p->waiting > 0;) {
    sim_run(p->sim, sim_now(p->sim) + TIMEOUT_NS);
  }
  return p->code;
}

static const char *name_of(struct probe *p, unsigned node)
{
  return sim_node_name(lua_nodes_node(p->nodes, node));
}

static void ignore_failure(void *arg)
{
  (void)arg;
}

struct probe *probe_new(const struct lab_config *config)
{
  struct probe *p = memory_zeroed(1, sizeof *p);
  p->config = *config;
  p->config.exact = true;
  p->config.nodes = config->nodes < NODES_MAX ? config->nodes : NODES_MAX;
  p->sim = sim_new(&(struct sim_config){.nodes = p->config.nodes, .latency = {SIM_CONSTANT, SIM_MS}});
  p->cache = script_cache_new();
  p->services = services_new(p->sim, &(struct services_config){.seq_window = 1});
  p->monitor = safety_monitor_new(p->sim, p->config.nodes, ignore_failure, NULL);
  p->assertions = assertions_new(p->sim, ignore_failure, NULL);
  p->nodes = lua_nodes_new(p->sim, &p->config, p->cache, p->monitor, p->assertions);
  for (unsigned i = 0; i < p->config.nodes; i++) {
    p->clients[i] = client_new(p->sim, &p->names, name_of(p, i), i, on_reply, p);
  }
  return p;
}

void probe_free(struct probe *p)
{
  for (unsigned i = 0; i < p->config.nodes; i++) {
    client_free(p->clients[i]);
  }
  lua_nodes_free(p->nodes);
  assertions_free(p->assertions);
  safety_monitor_free(p->monitor);
  services_free(p->services);
  script_cache_free(p->cache);
  sim_free(p->sim);
  buf_free(&p->reply);
  free(p);
}

bool probe_start(struct probe *p)
{
  for (unsigned i = 0; i < p->config.nodes; i++) {
    sim_node_start(lua_nodes_node(p->nodes, i));
    if (!sim_node_alive(lua_nodes_node(p->nodes, i))) {
      return false;
    }
    struct buf init = {0};
    buf_printf(&init, "\"type\":\"init\",\"node_id\":\"%s\",\"node_ids\":", name_of(p, i));
    for (unsigned k = 0; k < p->config.nodes; k++) {
      buf_printf(&init, "%c\"%s\"", k == 0 ? '[' : ',', name_of(p, k));
    }
    buf_append_char(&init, ']');
    client_request(p->clients[i], buf_slice(&init), TIMEOUT_NS);
    buf_free(&init);
  }
  bool started = wait_for(p, p->config.nodes) == PROBE_OK;
  sim_run(p->sim, sim_now(p->sim) + ELECTION_NS);
  return started;
}

int64_t probe_ask(struct probe *p, const char *members)
{
  client_request(p->clients[0], slice_of(members, strlen(members)), TIMEOUT_NS);
  return wait_for(p, 1);
}

struct slice probe_reply(const struct probe *p)
{
  return buf_slice(&p->reply);
}
