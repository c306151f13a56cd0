/* Delivers messages. A line is checked when it is sent; its loss, duplication and delay are drawn at the same time. Partitions apply at
 * the time of arrival, so a partition also drops messages that were in transit when it began. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/memory.h"
#include "sim/internal.h"
#include "sim/random.h"
#include "sim/reserialize.h"
#include "json/iter.h"

/* Random choices for a message. Each has a number of its own, so that they do not depend on each other. */
enum draw {
  DRAW_LATENCY = 1,
  DRAW_SERVICE,
  DRAW_LOSS,
  DRAW_COPY,
};

#define CAUSE_REPRINT UINT64_C(0x7265707269)

/* A message in transit. */
struct message_in_transit {
  struct sim_event event;
  struct sim *sim;
  uint64_t id;
  struct sim_endpoint *to; /* valid while `leaves` equals that of the network */
  uint64_t departures;
  enum sim_kind from_kind;
  unsigned from_index;
  struct json_envelope envelope; /* of `line`; valid if `scanned` */
  bool scanned;
  size_t len; /* length of the line without its newline */
  char line[];
};

void net_open(struct sim *sim)
{
  struct net *net = &sim->net;
  size_t n = sim->config.nodes;
  dict_init(&net->endpoints);
  net->cuts = memory_must(calloc((n * n + 7) / 8, 1));
  net->links = memory_must(calloc(n, sizeof *net->links));
  for (size_t i = 0; i < n; i++) {
    net->links[i].slow = 1;
  }
  net->reserialize_key = sim_random_of(sim, CAUSE_REPRINT, 0, 0);
}

void net_close(struct sim *sim)
{
  struct net *net = &sim->net;
  dict_free(&net->endpoints);
  free(net->cuts);
  free(net->links);
  buf_free(&net->scratch);
  buf_free(&net->names);
  buf_free(&net->reprinted);
}

static struct slice name_of(const struct sim_endpoint *e)
{
  return slice_of(e->name, strlen(e->name));
}

void sim_join(struct sim *sim, struct sim_endpoint *e)
{
  assert(e->kind != SIM_NODE || e->index < sim->config.nodes);
  void *old = dict_put(&sim->net.endpoints, name_of(e), e);
  assert(old == NULL);
  (void)old;
}

void sim_leave(struct sim *sim, struct sim_endpoint *e)
{
  dict_remove(&sim->net.endpoints, name_of(e));
  sim->net.leaves++;
}

/* ---- checking ---- */

/* Whether a line has exactly the form that nodes write, {"src":…,"dest":…,"body":{…}}. Then it has no other keys, and the slow check is
 * not needed. */
static bool is_plain(struct slice line, const struct json_envelope *e)
{
  static const char head[] = "{\"src\":\"";
  static const char middle[] = "\",\"dest\":\"";
  static const char tail[] = "\",\"body\":";
  size_t head_len = sizeof head - 1;
  size_t middle_len = sizeof middle - 1;
  size_t tail_len = sizeof tail - 1;
  const char *p = line.ptr + head_len;
  return line.len == head_len + e->src.len + middle_len + e->dest.len + tail_len + e->body.len + 1 &&
         memcmp(line.ptr, head, head_len) == 0 && e->src.ptr == p && memcmp(p + e->src.len, middle, middle_len) == 0 &&
         e->dest.ptr == p + e->src.len + middle_len && memcmp(e->dest.ptr + e->dest.len, tail, tail_len) == 0 &&
         e->body.ptr == e->dest.ptr + e->dest.len + tail_len;
}

static bool has_other_keys(struct slice line)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  json_iter_init(&it, line);
  while (json_iter_member(&it, &key, &value)) {
    if (!json_key_is(key, SLICE("src")) && !json_key_is(key, SLICE("dest")) && !json_key_is(key, SLICE("body")) &&
        !json_key_is(key, SLICE("id"))) {
      return true;
    }
  }
  return false;
}

static bool unquote(struct slice *value)
{
  if (value->len < 2 || value->ptr[0] != '"') {
    return false;
  }
  *value = slice_of(value->ptr + 1, value->len - 2);
  return true;
}

bool sim_scan_leniently(struct slice line, struct buf *scratch, struct json_envelope *e, struct json_error *error)
{
  int result = json_envelope_scan(line, scratch, e, error);
  if (result != ERROR_ENVELOPE) {
    return result == 0;
  }
  *e = (struct json_envelope){.type = SLICE("")};
  return json_find(line, {SLICE("src"), &e->src}, {SLICE("dest"), &e->dest}, {SLICE("body"), &e->body}) && unquote(&e->src) &&
         unquote(&e->dest) && e->body.len > 0 && e->body.ptr[0] == '{';
}

static const char *reject_reason(struct sim *sim, const struct sim_endpoint *from, struct slice line, struct json_envelope *e,
                                 struct sim_endpoint **to)
{
  struct json_error error;
  if (line.len == 0 || line.ptr[line.len - 1] != '\n') {
    return "no newline at its end";
  }
  line.len--;
  if (memchr(line.ptr, '\n', line.len) != NULL) {
    return "a newline within";
  }
  if (from->lenient ? !sim_scan_leniently(line, &sim->net.scratch, e, &error)
                    : json_envelope_scan(line, &sim->net.scratch, e, &error) != 0) {
    return error.reason;
  }
  if (!is_plain(line, e) && has_other_keys(line)) {
    return "a key beside src, dest, body and id";
  }
  if (from->lenient ? dict_get(&sim->net.endpoints, e->src) == NULL : !slice_equal(e->src, name_of(from))) {
    return "src is not the id of this node";
  }
  *to = dict_get(&sim->net.endpoints, e->dest);
  return *to == NULL ? "dest is not there (unknown, or a client that has left)" : NULL;
}

/* ---- delivery ---- */

static void tell(struct sim *sim, enum sim_fate fate, uint64_t id, struct slice from, struct slice to, struct slice line, const char *why)
{
  const struct sim_observer *o = sim->config.observer;
  sim_mix(sim, (uint64_t)fate << 56 ^ id);
  if (o != NULL && o->message != NULL) {
    o->message(o->self, fate, id, from, to, line, why);
  }
}

static bool is_cut(const struct sim *sim, unsigned from, unsigned to)
{
  size_t bit = (size_t)from * sim->config.nodes + to;
  return sim->net.cut_count > 0 && (sim->net.cuts[bit / 8] >> bit % 8 & 1) != 0;
}

static void deliver(void *arg)
{
  struct message_in_transit *p = arg;
  struct sim *sim = p->sim;
  struct slice line = slice_of(p->line, p->len);
  struct json_envelope *e = &p->envelope;
  if (!p->scanned) {
    struct json_error error;
    bool bad = !sim_scan_leniently(line, &sim->net.names, e, &error);
    assert(!bad);
    (void)bad;
  }
  struct sim_endpoint *to = p->departures == sim->net.leaves ? p->to : dict_get(&sim->net.endpoints, e->dest);
  if (to == NULL || to->down) {
    sim->stats.gone++;
    tell(sim, SIM_GONE, p->id, e->src, e->dest, line, NULL);
  } else if (to->kind == SIM_NODE && p->from_kind == SIM_NODE && is_cut(sim, p->from_index, to->index)) {
    sim->stats.cut++;
    tell(sim, SIM_CUT, p->id, e->src, e->dest, line, NULL);
  } else {
    sim->stats.delivered++;
    sim->stats.server_delivered += p->from_kind != SIM_CLIENT && to->kind != SIM_CLIENT;
    tell(sim, SIM_DELIVERED, p->id, e->src, e->dest, line, NULL);
    to->receive(to->self, line, e);
  }
  free(p);
}

/* ---- sending ---- */

static uint64_t draw_latency(const struct sim *sim, uint64_t key)
{
  uint64_t word = mix_pair(key, DRAW_LATENCY);
  uint64_t mean = sim->config.latency.mean_ns;
  switch (sim->config.latency.dist) {
  case SIM_UNIFORM:
    return random_below(word, 2 * mean + 1);
  case SIM_EXPONENTIAL:
    return random_exponential(word, mean);
  case SIM_HEAVY:
    return random_pareto(word, mean);
  default:
    return mean;
  }
}

static unsigned slowness(const struct sim *sim, const struct sim_endpoint *e)
{
  return e->kind == SIM_NODE ? sim->net.links[e->index].slow : 1;
}

static uint64_t draw_delay(const struct sim *sim, const struct sim_endpoint *from, const struct sim_endpoint *to, uint64_t key)
{
  uint64_t delay = random_between(mix_pair(key, DRAW_SERVICE), sim->config.service_min_ns, sim->config.service_max_ns);
  if (from->kind == SIM_CLIENT || to->kind == SIM_CLIENT) {
    return delay;
  }
  unsigned a = slowness(sim, from);
  unsigned b = slowness(sim, to);
  return (delay + draw_latency(sim, key)) * (a > b ? a : b);
}

static uint32_t larger(uint32_t a, uint32_t b)
{
  return a > b ? a : b;
}

static bool happens(uint64_t key, enum draw what, uint32_t ppm)
{
  return ppm > 0 && random_chance(mix_pair(key, what), ppm);
}

/* The key for the second copy of a message. */
static uint64_t copy_key(uint64_t key)
{
  return mix_pair(key, UINT64_MAX);
}

static struct sim_delivery draw_delivery(const struct sim *sim, const struct sim_endpoint *from, const struct sim_endpoint *to,
                                         uint64_t key)
{
  struct sim_delivery delivery = {0};
  if (from->kind == SIM_NODE && to->kind == SIM_NODE) {
    const struct sim_link *a = &sim->net.links[from->index];
    const struct sim_link *b = &sim->net.links[to->index];
    delivery.lost = happens(key, DRAW_LOSS, larger(a->loss_ppm, b->loss_ppm));
    if (delivery.lost) {
      return delivery;
    }
    delivery.copied = happens(key, DRAW_COPY, larger(a->duplicate_ppm, b->duplicate_ppm));
  }
  delivery.delay_ns = draw_delay(sim, from, to, key);
  if (delivery.copied) {
    delivery.copy_delay_ns = draw_delay(sim, from, to, copy_key(key));
  }
  return delivery;
}

static struct message_in_transit *copy_line(struct slice line)
{
  struct message_in_transit *p = memory_must(malloc(sizeof *p + line.len));
  p->len = line.len - 1;
  p->scanned = false;
  if (line.len > 0) {
    memcpy(p->line, line.ptr, line.len);
  }
  return p;
}

/* Sends a message; takes it. */
static void dispatch(struct sim *sim, const struct sim_endpoint *from, struct sim_endpoint *to, struct message_in_transit *p, uint64_t key,
                     uint64_t id, uint64_t delay_ns)
{
  p->event = (struct sim_event){.fn = deliver, .arg = p, .drop = free, .owned = true, .origin = sim->origin};
  p->sim = sim;
  p->id = id;
  p->to = to;
  p->departures = sim->net.leaves;
  p->from_kind = from->kind;
  p->from_index = from->index;
  sim_push(sim, &p->event, sim->now_ns + delay_ns, key);
}

static void refuse(struct sim *sim, struct sim_endpoint *from, struct slice line, const char *why)
{
  sim->stats.refused++;
  from->mute = true;
  tell(sim, SIM_REFUSED, ++sim->net.next_id, name_of(from), (struct slice){0}, line, why);
}

void sim_send(struct sim *sim, struct sim_endpoint *from, struct slice line)
{
  struct net *net = &sim->net;
  uint64_t key = sim_child(sim);
  if (from->mute || from->down) {
    return;
  }
  sim->trace = mix_bytes(sim->trace, line);
  struct sim_endpoint *to = NULL;
  struct message_in_transit *p = copy_line(line); /* the copy is scanned, so that its receiver can use the envelope */
  const struct json_envelope *e = &p->envelope;
  const char *why = reject_reason(sim, from, slice_of(p->line, line.len), &p->envelope, &to);
  if (why != NULL) {
    refuse(sim, from, line, why);
    free(p);
    return;
  }
  assert(to != NULL);
  p->scanned = net->scratch.len == 0; /* otherwise a name had escapes, and lies there */
  if (from->lenient) {                /* a request that is passed on with its client's name travels as the client's, as in Maelstrom */
    from = dict_get(&net->endpoints, e->src);
  }
  bool servers = from->kind != SIM_CLIENT && to->kind != SIM_CLIENT;
  uint64_t id = ++net->next_id;
  sim->stats.sent++;
  sim->stats.server_messages += servers;
  tell(sim, SIM_SENT, id, e->src, e->dest, slice_of(line.ptr, line.len - 1), NULL);
  struct sim_delivery delivery = draw_delivery(sim, from, to, key);
  if (sim->config.delivery_fn != NULL) {
    sim->config.delivery_fn(sim->config.delivery_arg, from, to, e, &delivery);
  }
  if (delivery.lost) {
    sim->stats.lost++;
    tell(sim, SIM_LOST, id, e->src, e->dest, slice_of(line.ptr, line.len - 1), NULL);
    free(p);
    return;
  }
  if (delivery.copied) {
    sim->stats.duplicated++;
    uint64_t copy = ++net->next_id;
    tell(sim, SIM_DUPLICATED, copy, e->src, e->dest, slice_of(line.ptr, line.len - 1), NULL);
    dispatch(sim, from, to, copy_line(line), copy_key(key), copy, delivery.copy_delay_ns);
  }
  if (sim->config.reorder_keys) {
    buf_clear(&net->reprinted);
    sim_reserialize(slice_of(line.ptr, line.len - 1), net->reserialize_key, &net->reprinted);
    buf_append_char(&net->reprinted, '\n');
    free(p);
    p = copy_line(buf_slice(&net->reprinted));
  }
  dispatch(sim, from, to, p, key, id, delivery.delay_ns);
}

/* ---- faults ---- */

void sim_net_cut(struct sim *sim, unsigned from, unsigned to, bool cut)
{
  assert(from < sim->config.nodes && to < sim->config.nodes);
  size_t bit = (size_t)from * sim->config.nodes + to;
  if (is_cut(sim, from, to) != cut) {
    sim->net.cuts[bit / 8] ^= (unsigned char)(1u << bit % 8);
    sim->net.cut_count += cut ? 1 : (size_t)-1;
  }
}

void sim_net_heal(struct sim *sim)
{
  size_t n = sim->config.nodes;
  memset(sim->net.cuts, 0, (n * n + 7) / 8);
  sim->net.cut_count = 0;
}

void sim_net_lose(struct sim *sim, unsigned node, uint32_t ppm)
{
  assert(node < sim->config.nodes);
  sim->net.links[node].loss_ppm = ppm;
}

void sim_net_duplicate(struct sim *sim, unsigned node, uint32_t ppm)
{
  assert(node < sim->config.nodes);
  sim->net.links[node].duplicate_ppm = ppm;
}

void sim_net_slow(struct sim *sim, unsigned node, unsigned factor)
{
  assert(node < sim->config.nodes && factor >= 1);
  sim->net.links[node].slow = factor;
}
