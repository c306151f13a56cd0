/* A simulated world: virtual time, a network, nodes that crash and restart, disks. Everything in it is a function of a seed.
 *
 * A single thread runs events ordered by time, then by when they were posted. Each event has a key: a mix of the key of the event that
 * caused it and its index among that event's children. All random numbers of an event are drawn from its key. So they depend on causes,
 * not on the order of draws: if a message is removed from a run, every message that it did not cause keeps its delay and loss.
 *
 *   struct sim *sim = sim_new(&config);
 *   sim_join(sim, &endpoint);                       clients and services; nodes join by sim_node_start (sim/node.h)
 *   sim_run(sim, until_ns);
 *   sim_trace(sim);                                 the same in every process that runs the same
 *   sim_free(sim);
 *
 * The module uses no clock, no files and no random numbers of libc, and does not depend on Lua. */
#ifndef VORTEX_SIM_SIM_H
#define VORTEX_SIM_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "node/env.h"
#include "json/envelope.h"

#define SIM_US UINT64_C(1000)
#define SIM_MS UINT64_C(1000000)
#define SIM_S  UINT64_C(1000000000)

#define SIM_NODES_MAX 4096

enum sim_dist {
  SIM_CONSTANT,
  SIM_UNIFORM,     /* uniform from 0 to twice the mean */
  SIM_EXPONENTIAL, /* exponential */
  SIM_HEAVY,       /* Pareto: mostly short, sometimes very long */
};

struct sim_latency {
  enum sim_dist dist;
  uint64_t mean_ns;
};

struct sim_observer;
struct sim_endpoint;

/* Delay, loss and duplication of a message. Faults at its destination are not included. */
struct sim_delivery {
  bool lost;
  uint64_t delay_ns;
  bool copied; /* a second copy is delivered as well; only for messages between nodes */
  uint64_t copy_delay_ns;
};

/* Called for every sent message with its drawn delivery, which it may change. It must not change the run in any other way. */
typedef void (*sim_delivery_fn)(void *arg, const struct sim_endpoint *from, const struct sim_endpoint *to, const struct json_envelope *e,
                                struct sim_delivery *delivery);

struct sim_config {
  uint64_t seed;
  unsigned nodes;                      /* number of nodes, 1 to SIM_NODES_MAX */
  struct sim_latency latency;          /* between nodes, and between nodes and services; messages of clients have no latency */
  uint64_t service_min_ns;             /* time for handling a message, uniform: without it, ping-pong would stop virtual time */
  uint64_t service_max_ns;             /* both 0 = none */
  bool reorder_keys;                   /* objects with more than eight members change their order in transit, as in Maelstrom */
  const struct sim_observer *observer; /* NULL = none. Borrowed. */
  sim_delivery_fn delivery_fn;         /* NULL = deliveries stay as drawn */
  void *delivery_arg;
};

struct sim;

/* Copies config. Returns owned. Like everything in this module, aborts when out of memory. */
struct sim *sim_new(const struct sim_config *config);

/* Frees the world and drops all events. Nodes must have been freed before. */
void sim_free(struct sim *sim);

/* ---- time and events ---- */

/* Virtual time in ns. Starts at one second, so that 0 can mean "never". */
uint64_t sim_now(const struct sim *sim);

/* The time of the next event; UINT64_MAX = none. */
uint64_t sim_next_ns(const struct sim *sim);

typedef void (*sim_fn)(void *arg);
struct sim_event;

/* Calls fn(arg) at `at_ns`, or at the current time if that is later, as a child of the running event. If the event never runs, drop(arg)
 * is called instead (NULL = nothing). The handle is valid until the event runs. */
struct sim_event *sim_post(struct sim *sim, uint64_t at_ns, sim_fn fn, void *arg, sim_fn drop);
void sim_cancel(struct sim *sim, struct sim_event *e);

/* Replaces the running event as the cause. Until the next event or call, keys derive from the seed and these three numbers, at whatever
 * point of the run that happens. For operations of clients and for faults. */
void sim_set_cause(struct sim *sim, uint64_t kind, uint64_t a, uint64_t b);

/* Tags the running event with an origin (a client operation), for observers. Messages, disk operations and events that follow from it
 * inherit the tag. Timers of a node do not, since one wake-up serves many. 0 = none, as after sim_set_cause. Does not affect the run. */
void sim_set_origin(struct sim *sim, uint64_t origin);
uint64_t sim_origin(const struct sim *sim);

/* 64 random bits from the running event's key and the number of its previous draws and children. */
uint64_t sim_random(struct sim *sim);

/* 64 random bits from the seed and these numbers only. */
uint64_t sim_random_of(const struct sim *sim, uint64_t kind, uint64_t a, uint64_t b);

/* Runs all events up to and including `until_ns`, which is then the current time. After sim_stop() it returns early, at the time of the
 * last event. */
void sim_run(struct sim *sim, uint64_t until_ns);

/* Makes sim_run return after the running event. */
void sim_stop(struct sim *sim);

/* A hash of the whole run: time and key of each event, each line, each delivery. */
uint64_t sim_trace(const struct sim *sim);

/* Adds data from outside the world to the trace, such as a history or a final state. */
void sim_trace_mix(struct sim *sim, uint64_t value);

/* Number of events so far, to detect a run that is stuck. A signal handler may read it. */
const volatile uint64_t *sim_progress(const struct sim *sim);

/* Counts work outside of events as progress, such as starting a thousand nodes. */
void sim_note_progress(struct sim *sim);

/* ---- the network ---- */

enum sim_kind {
  SIM_NODE,
  SIM_SERVICE,
  SIM_CLIENT,
};

/* A named sender and receiver. Its owner provides the memory. */
struct sim_endpoint {
  char name[24];
  enum sim_kind kind;
  unsigned index; /* index of a node; for a client, any number chosen by its owner */
  void *self;     /* argument for receive */
  bool mute;      /* a line from it was rejected, so everything it sends is dropped */
  bool lenient;   /* may send what Maelstrom allows and our nodes never write: any object as a body, and the src of another */
  bool down;      /* a dead node: its name is known, and messages to it are lost */

  /* Receives a line (without its newline, which follows it) and its envelope. Both are borrowed for the call. May send, post and leave. */
  void (*receive)(void *self, struct slice line, const struct json_envelope *e);
};

/* Join and leave the network. The name must be free. Messages in transit to a name that has left are lost. */
void sim_join(struct sim *sim, struct sim_endpoint *e);
void sim_leave(struct sim *sim, struct sim_endpoint *e);

/* Sends a line, newline included, to the destination in its envelope. Checks it as Maelstrom checks the output of a node (process.clj,
 * net/message.clj). If Maelstrom would stop reading from the sender, the sender is mute from then on. That happens for a line that is
 * not a single line of JSON, an invalid envelope or one with other keys, a wrong src, or an unknown dest. Borrows line. */
void sim_send(struct sim *sim, struct sim_endpoint *from, struct slice line);

/* As json_envelope_scan, but accepts any object as the body. If its type or an id is not as the protocol says, all three are empty. */
bool sim_scan_leniently(struct slice line, struct buf *scratch, struct json_envelope *e, struct json_error *error);

/* Effects of faults on the network. `from` and `to` are node indices. Messages of clients and services are never lost, duplicated or
 * cut. */
void sim_net_cut(struct sim *sim, unsigned from, unsigned to, bool cut); /* checked where and when a message arrives */
void sim_net_heal(struct sim *sim);                                      /* ends all cuts */
void sim_net_lose(struct sim *sim, unsigned node, uint32_t ppm);         /* ppm of messages from or to the node; 0 = none */
void sim_net_duplicate(struct sim *sim, unsigned node, uint32_t ppm);
void sim_net_slow(struct sim *sim, unsigned node, unsigned factor); /* factor for its latencies, services included; 1 = none */

struct sim_stats {
  uint64_t sent; /* messages sent */
  uint64_t delivered;
  uint64_t server_messages; /* sent messages between nodes, or between nodes and services */
  uint64_t server_delivered;
  uint64_t lost; /* by random loss */
  uint64_t cut;  /* by partitions */
  uint64_t duplicated;
  uint64_t gone;    /* the receiver had left or was dead */
  uint64_t refused; /* lines that Maelstrom would reject; their senders are mute */
  uint64_t events;
};
const struct sim_stats *sim_stats(const struct sim *sim);

/* ---- observers ---- */

enum sim_fate {
  SIM_SENT,
  SIM_DELIVERED,
  SIM_LOST,       /* random loss, decided when it was sent */
  SIM_CUT,        /* a partition, at the time of delivery */
  SIM_GONE,       /* the receiver had left or was dead */
  SIM_DUPLICATED, /* a second copy was sent; it has its own id */
  SIM_REFUSED,    /* `why` is the reason for which Maelstrom would reject the line */
};

/* Called for everything that happens, at the time it happens. Each function may be NULL. None may change the run. */
struct sim_observer {
  void *self;
  void (*message)(void *self, enum sim_fate fate, uint64_t id, struct slice from, struct slice to, struct slice line, const char *why);
  void (*log)(void *self, unsigned node, enum log_level level, struct slice text);
  void (*node)(void *self, unsigned node, const char *what); /* "start", "kill", "pause", "resume", "clock …" */
  void (*fault)(void *self, bool begins, const char *what);  /* "partition one: n2 | n0 n1" */
};

/* The observer from the configuration; NULL = none. */
const struct sim_observer *sim_observer(const struct sim *sim);

#endif
