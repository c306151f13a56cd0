/* Opens the parts of a member, and routes lines between its node, the other members and the clients. The folder is locked, and the new
 * incarnation saved, before anything listens: a second process on the same folder never reaches the others. */
#include "cluster/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "cluster/client_protocol.h"
#include "cluster/clients.h"
#include "cluster/http.h"
#include "cluster/listener.h"
#include "cluster/peers.h"
#include "cluster/services.h"
#include "host/child_process.h"
#include "host/durable_disk.h"
#include "host/transport.h"
#include "json/envelope.h"
#include "json/iter.h"
#include "json/write.h"

/* File descriptors that clients leave to the log, the members and the script. */
#define RESERVED_FDS 128
#define PEERS_FDS    32 /* file descriptors that members leave to the log */

#define HELD_MAX (1u << 30) /* bytes kept for all connections (clients_config.held_max) */

#define WRAP_MAX 4096 /* bytes that a member adds to a client's request when it forwards it: one of the maximum length must fit, too */

#define HANDOVER_MS 3000 /* for the node to transfer its leadership after SIGTERM */
#define LEAVE_MS    5000 /* for clients to read their last replies, once the node has stopped */

struct cluster {
  struct host *host;
  const struct cluster_config *config;
  struct identity identity;
  struct membership membership;
  struct durable_disk *disk;
  struct tls *tls;             /* NULL = no TLS */
  struct child_process *child; /* NULL = its thread could not be started */
  struct stream_hub hub;
  struct peers *peers;     /* NULL before the start */
  struct clients *clients; /* NULL before the start */
  struct http *http;       /* NULL = no HTTP */
  int peer_fd;
  int client_fd; /* -1 = no client port */
  int http_fd;
  unsigned http_max;   /* connections */
  uv_idle_t idle;      /* active while `loopback` has lines */
  struct buf loopback; /* lines from this node to itself, for the next loop iteration */
  struct buf names;
  uint64_t leave_ms;         /* when to give up on slow clients; 0 = the node has not stopped yet */
  uv_timer_t handover_timer; /* limits the transfer of leadership */
  bool handed_over;          /* leadership has been transferred, or the time for it is up */
};

/* ---- in ---- */

/* NULL, or why this member cannot be accepted. */
static const char *accept_member(struct cluster *c, const char *id)
{
  if (strcmp(id, c->config->node) == 0) {
    return "this is that member itself: ask those that refuse it";
  }
  if (peers_is_connected(c->peers, id, 0)) {
    return "a process is connected as this member. If it is the wrong one, stop it first";
  }
  return identity_accept(&c->identity, id);
}

/* `vortex-lua cluster accept`: a copy of a member's folder was taken for the member, so the real one is rejected (cluster/identity.h). The
 * node is not involved: such a cluster has no majority, and the script may wait for one in on_init. */
static void answer_accept(struct cluster *c, const struct json_envelope *request)
{
  const char *self = c->config->node;
  struct buf id = {0};
  struct buf text = {0};
  struct buf reply = {0};
  bool is_text = json_value_c_string(json_member(request->body, SLICE("id")), &id);
  bool is_id = is_text && membership_valid_id(id.data);
  const char *why = is_id ? accept_member(c, id.data) : "letters, digits, _ . and - expected";
  if (why != NULL) {
    buf_printf(&text, "%s: %s%c", is_id ? id.data : "id", why, '\0');
    client_protocol_error(slice_of(self, strlen(self)), &reply, is_text ? ERROR_PRECONDITION_FAILED : ERROR_MALFORMED, request->msg_id,
                          text.data);
  } else {
    buf_printf(&text,
               "%s takes the next process that says hello as %s, if it has that member's folder. Start the newest one. "
               "An old copy has forgotten votes that it gave: with one, writes that were answered can be lost\n",
               self, id.data);
    host_log_printf(host_log(c->host), LOG_WARN, "as told by `vortex-lua cluster accept`: %.*s", (int)text.len - 1, text.data);
    buf_printf(&reply, "{\"src\":\"%s\",\"body\":{\"type\":\"vortex.cluster.accept_ok\"", self);
    json_add_string(&reply, "text", buf_slice(&text));
    buf_append_str(&reply, request->msg_id.len > 0 ? ",\"in_reply_to\":" : "");
    buf_append_slice(&reply, request->msg_id);
    buf_append_str(&reply, "}}\n");
  }
  clients_send(c->clients, request->src, buf_slice(&reply));
  buf_free(&id);
  buf_free(&text);
  buf_free(&reply);
}

static void on_client_line(void *arg, struct slice line, const struct json_envelope *e)
{
  struct cluster *c = arg;
  if (slice_equal(e->type, SLICE("vortex.cluster.accept"))) {
    answer_accept(c, e);
  } else {
    host_receive_scanned(c->host, line, e);
  }
}

/* A member may send lines only in its own name, to this node or to one of its clients. */
static void on_peer_line(void *arg, const char *from, struct slice line)
{
  struct cluster *c = arg;
  struct json_envelope e;
  struct json_error error;
  struct slice own = slice_of(c->config->node, strlen(c->config->node));
  struct slice node;
  if (json_envelope_scan(line, &c->names, &e, &error) != 0) {
    host_log_printf(host_log(c->host), LOG_WARN, "skipped a line of %s: %s", from, error.reason);
  } else if (!slice_equal(e.src, slice_of(from, strlen(from)))) {
    host_log_printf(host_log(c->host), LOG_WARN, "skipped a line of %s that claims to be of %.*s", from, (int)e.src.len, e.src.ptr);
  } else if (c->clients != NULL && clients_is_name(e.dest, &node) && slice_equal(node, own)) {
    clients_send(c->clients, e.dest, slice_of(line.ptr, line.len + 1)); /* with its newline */
  } else {
    host_receive_scanned(c->host, line, &e);
  }
}

/* ---- lines from this node to itself ---- */

/* Delivers the lines that the node has sent to itself. They wait for the next iteration, since node/env.h allows no call back into the
 * node. */
static void on_loopback(uv_idle_t *idle)
{
  struct cluster *c = idle->data;
  struct buf lines = c->loopback; /* lines that these cause are for the next iteration */
  size_t begin = 0;
  uv_idle_stop(idle);
  c->loopback = (struct buf){0};
  for (size_t i = 0; i < lines.len; i++) {
    if (lines.data[i] == '\n') {
      host_receive(c->host, slice_of(lines.data + begin, i - begin), uv_hrtime());
      begin = i + 1;
    }
  }
  buf_free(&lines);
}

static struct buf *loopback_queue(struct cluster *c)
{
  uv_idle_start(&c->idle, on_loopback);
  return &c->loopback;
}

static void on_later_line(void *arg, struct slice line)
{
  buf_append_slice(loopback_queue(arg), line);
}

/* ---- out ---- */

static void transport_send(void *self, struct slice dest, struct slice line, bool originated)
{
  struct cluster *c = self;
  struct slice own = slice_of(c->config->node, strlen(c->config->node));
  struct slice node;
  (void)originated;
  if (c->peers != NULL && peers_send(c->peers, dest, line)) {
    return;
  }
  if (slice_equal(dest, own)) {
    struct buf *home = loopback_queue(c);
    if (!services_reply(c->config->node, line, home)) {
      buf_append_slice(home, line);
    }
    return;
  }
  if (services_is(dest)) {
    services_ask(c->config->node, dest, line, loopback_queue(c));
    return;
  }
  if (!clients_is_name(dest, &node)) {
    return;
  }
  if (slice_equal(node, own) && c->clients != NULL) {
    clients_send(c->clients, dest, line);
  } else if (c->peers != NULL) {
    peers_send(c->peers, node, line);
  }
}

/* Messages to other members leave before the disk's thread is woken. Waking it may cost this thread its processor, and the others need
 * longer for their part of the work. */
static void transport_before_wait(void *self)
{
  struct cluster *c = self;
  if (c->handed_over) {
    host_stop(c->host, false);
  }
  stream_flush(&c->hub);
  if (c->clients != NULL) {
    clients_turn(c->clients);
    stream_flush(&c->hub);
  }
  durable_disk_submit(c->disk);
}

/* ---- life cycle ---- */

static uint64_t draw(void *arg)
{
  const struct cluster *c = arg;
  return host_random(c->host);
}

/* Sends the init message of the Maelstrom protocol, with the founders added. */
static void say_init(struct cluster *c)
{
  const char *node = c->config->node;
  struct buf *out = loopback_queue(c);
  buf_printf(out, "{\"src\":\"vortex\",\"dest\":\"%s\",\"body\":{\"type\":\"init\",\"node_id\":\"%s\",\"node_ids\":[", node, node);
  for (size_t i = 0; i < c->membership.count; i++) {
    buf_printf(out, "%s\"%s\"", i > 0 ? "," : "", c->membership.members[i].id);
  }
  buf_append_str(out, "],\"founders\":");
  membership_write_founders(&c->membership, out);
  buf_append_str(out, "}}\n");
}

/* ---- members ---- */

static void connect_members(struct cluster *c)
{
  for (size_t i = 0; i < c->membership.count; i++) {
    const struct membership_member *m = &c->membership.members[i];
    if (strcmp(m->id, c->config->node) != 0) {
      peers_set(c->peers, m->id, &m->address);
    }
  }
}

bool cluster_set_members(struct cluster *c, uint64_t version, struct slice json)
{
  struct membership now = {0};
  if (!membership_read_members(&now, json)) {
    return false;
  }
  if (version == c->membership.version || membership_is_newer(c->membership.version, version)) {
    membership_free(&now);
    return true;
  }
  for (size_t i = 0; i < c->membership.count; i++) {
    if (membership_find(&now, c->membership.members[i].id) == NULL) {
      peers_remove(c->peers, c->membership.members[i].id);
    }
  }
  bool moves = membership_moves(&c->membership, &now, c->config->node);
  membership_read_members(&c->membership, json);
  membership_free(&now);
  c->membership.version = version;
  connect_members(c);
  peers_set_membership(c->peers, &c->membership);
  /* A removed member keeps its saved list: if it is added again, it needs the list to find the others. */
  if (membership_find(&c->membership, c->config->node) != NULL && membership_save(&c->membership, c->identity.dir) != 0) {
    host_log_printf(host_log(c->host), LOG_ERROR, "the members cannot be written down in %s: %s", c->config->folder, strerror(errno));
  }
  if (moves) {
    host_log_write(host_log(c->host), LOG_WARN,
                   SLICE("the others look for this member at another address now: start it again, to listen there"));
  }
  return true;
}

/* Accepts a newer member list from another member. Before the first decided one, only members that this node has met are believed. */
static void on_members(void *arg, const struct hello *h, bool met)
{
  const struct cluster *c = arg;
  if (c->membership.version > 0 ? membership_is_newer(h->version, c->membership.version) : met) {
    cluster_set_members(arg, h->version, h->members);
  }
}

void cluster_describe(const struct cluster *c, struct buf *out)
{
  const struct hello *self = &c->identity.self;
  buf_append_char(out, '{');
  json_add_string(out, "cluster", slice_of(self->cluster, strlen(self->cluster)));
  json_add_string(out, "node", slice_of(self->from, strlen(self->from)));
  json_add_integer(out, "incarnation", self->incarnation);
  membership_write(&c->membership, out);
  json_add_key(out, "peers");
  peers_status(c->peers, out);
  json_add_integer(out, "clients", c->clients == NULL ? 0 : clients_count(c->clients));
  json_add_integer(out, "refused", peers_rejected(c->peers));
  json_add_bool(out, "segment_in_hand", durable_disk_spare(c->disk) > 0);
  buf_append_char(out, '}');
}

/* ---- the end ---- */

void cluster_leave(struct cluster *c)
{
  c->handed_over = true;
  uv_idle_start(&c->idle, on_loopback); /* wakes the loop: transport_before_wait() stops the node */
}

static void on_parting(uv_timer_t *timer)
{
  cluster_leave(timer->data);
}

/* Has the script transfer leadership before the node stops: otherwise, each group led here would be without a leader until an election
 * (Raft thesis, section 3.10). */
static bool transport_begin_shutdown(void *self)
{
  struct cluster *c = self;
  if (c->handed_over || uv_is_active((uv_handle_t *)&c->handover_timer)) {
    return true;
  }
  buf_printf(loopback_queue(c), "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"vortex.leave\"}}\n", c->config->node,
             c->config->node);
  uv_timer_start(&c->handover_timer, on_parting, HANDOVER_MS, 0);
  return true;
}

static void on_work(void *host)
{
  host_work(host);
}

/* If HTTP cannot start, the member runs without it, and the log has the reason. */
static void start_http(struct cluster *c)
{
  c->http = http_new(
      &(struct http_config){
          .loop = host_loop(c->host),
          .log = host_log(c->host),
          .clients = c->clients,
          .address = c->config->http,
          .name = c->config->http_name,
          .body_max_bytes = host_line_max_bytes(c->host),
          .connections_max = c->http_max,
          .idle_ms = c->config->idle_ms < HTTP_IDLE_MS ? c->config->idle_ms : HTTP_IDLE_MS,
          .work = on_work,
          .work_arg = c->host,
      },
      c->http_fd);
}

static void transport_start(void *self)
{
  struct cluster *c = self;
  const struct cluster_config *config = c->config;
  struct buf hash = {0};
  config->script_hash(config->script_hash_arg, &hash);
  buf_append_char(&hash, '\0');
  c->peers = peers_new(
      &(struct peers_config){
          .hub = &c->hub,
          .log = host_log(c->host),
          .identity = &c->identity,
          .script = hash.data,
          .line_max_bytes = host_line_max_bytes(c->host) + WRAP_MAX,
          .tls = c->tls,
          .local_only = c->tls == NULL && !config->insecure,
          .reserved = PEERS_FDS,
          .random = draw,
          .members = on_members,
          .line = on_peer_line,
          .arg = c,
      },
      c->peer_fd);
  buf_free(&hash);
  connect_members(c);
  peers_set_membership(c->peers, &c->membership);
  c->clients = clients_new(
      &(struct clients_config){
          .hub = &c->hub,
          .log = host_log(c->host),
          .node = config->node,
          .line_max_bytes = host_line_max_bytes(c->host),
          .held_max = HELD_MAX,
          .idle_ms = config->idle_ms,
          .tls = c->tls,
          .reserved = RESERVED_FDS + (c->http_fd >= 0 ? c->http_max : 0),
          .line = on_client_line,
          .later = on_later_line,
          .arg = c,
      },
      c->client_fd);
  if (c->http_fd >= 0) {
    start_http(c);
  }
  say_init(c);
}

static bool transport_output_drained(void *self)
{
  struct cluster *c = self;
  uint64_t now = uv_now(host_loop(c->host));
  if (c->clients == NULL) {
    return true;
  }
  clients_stop(c->clients);
  c->leave_ms = c->leave_ms == 0 ? now + LEAVE_MS : c->leave_ms;
  return clients_written(c->clients) || now >= c->leave_ms;
}

static void transport_flush(void *self, int timeout_ms)
{
  (void)timeout_ms; /* never waits: writes what the sockets accept */
  transport_before_wait(self);
}

static void transport_close_handles(void *self)
{
  struct cluster *c = self;
  if (c->disk != NULL) {
    durable_disk_close(c->disk);
  }
  if (c->child != NULL) {
    child_process_close(c->child);
  }
  if (c->peers != NULL) {
    peers_close(c->peers);
  }
  if (c->http != NULL) {
    http_close(c->http);
  }
  if (c->clients != NULL) {
    clients_close(c->clients);
  }
  uv_close((uv_handle_t *)&c->idle, NULL);
  uv_close((uv_handle_t *)&c->handover_timer, NULL);
}

static void transport_free(void *self)
{
  struct cluster *c = self;
  if (c->peers != NULL) {
    peers_free(c->peers);
  } else if (c->peer_fd >= 0) {
    close(c->peer_fd);
  }
  if (c->http != NULL) {
    http_free(c->http);
  } else if (c->http_fd >= 0 && c->clients == NULL) { /* http_new() has not taken it */
    close(c->http_fd);
  }
  if (c->clients != NULL) {
    clients_free(c->clients);
  } else if (c->client_fd >= 0) {
    close(c->client_fd);
  }
  if (c->disk != NULL) {
    durable_disk_free(c->disk);
  }
  tls_free(c->tls);
  if (c->child != NULL) {
    child_process_free(c->child);
  }
  membership_free(&c->membership);
  identity_close(&c->identity);
  stream_hub_free(&c->hub);
  buf_free(&c->loopback);
  buf_free(&c->names);
  free(c);
}

/* Returns a listening socket, or -1 after logging the reason. */
static int open_listener(struct host *h, const struct address *a, const char *whom)
{
  struct buf name = {0};
  int fd = address_listen(a, &name);
  host_log_printf(host_log(h), fd < 0 ? LOG_ERROR : LOG_INFO,
                  fd < 0 ? "cannot listen for %s at %s:%s: %.*s" : "listens for %s at %s:%s (%.*s)", whom, a->host, a->port, (int)name.len,
                  name.data);
  buf_free(&name);
  return fd;
}

/* Whether this address may be used with or without encryption; logs the reason if not. */
static bool is_safe(const struct cluster *c, const struct address *a, const char *whom, bool encrypted)
{
  if (a == NULL || encrypted || c->config->insecure || address_is_local(a)) {
    return true;
  }
  host_log_printf(host_log(c->host), LOG_ERROR,
                  "%s at %s:%s: without TLS, only loopback addresses are accepted. %s, or --insecure if the network can be trusted", whom,
                  a->host, a->port,
                  a == c->config->http ? "HTTP has none: listen at 127.0.0.1, behind a proxy on this machine that has it"
                                       : "Give --tls-cert, --tls-key and --tls-ca");
  return false;
}

/* 0, or -1 after logging the reason. */
static int open_tls(struct cluster *c)
{
  const struct cluster_config *config = c->config;
  struct buf why = {0};
  if (config->tls.cert != NULL && (c->tls = tls_new(&config->tls, &why)) == NULL) {
    host_log_printf(host_log(c->host), LOG_ERROR, "%.*s", (int)why.len, why.data);
    buf_free(&why);
    return -1;
  }
  bool encrypted = c->tls != NULL;
  bool safe = is_safe(c, config->listen, "members", encrypted) && is_safe(c, config->clients, "clients", encrypted) &&
              is_safe(c, config->http, "HTTP", false);
  for (size_t i = 0; safe && i < c->membership.count; i++) {
    safe = is_safe(c, &c->membership.members[i].address, c->membership.members[i].id, encrypted);
  }
  return safe ? 0 : -1;
}

/* Returns NULL after logging the reason. */
static struct durable_disk *open_disk(struct cluster *c)
{
  return durable_disk_new(host_loop(c->host), host_log(c->host),
                          &(struct durable_disk_config){
                              .dir = c->identity.dir,
                              .path = c->config->folder,
                              .segment_bytes = CLUSTER_SEGMENT_BYTES,
                              .work = on_work,
                              .work_arg = c->host,
                          });
}

/* After the first start, the saved list counts, not the options: warns if they differ. */
static void tell_differences(const struct cluster *c)
{
  const struct membership *given = &c->config->membership;
  bool alone = c->identity.known_peers.len == 0 && given->count > 1; /* it has met no other member: none can have joined or left */
  struct buf text = {0};
  membership_compare(&c->membership, given, alone, &text);
  const char *format =
      alone && c->membership.founder_count > 1
          ? "--cluster differs from the member list of the first start: %.*s. To use the new list, stop this member, delete %s and "
            "start it again"
          : "--cluster or --address differs from the saved member list: %.*s. Correct it, or change the list: vortex-lua cluster add "
            "HOST:PORT ID=HOST:PORT";
  if (text.len > 0) {
    host_log_printf(host_log(c->host), LOG_WARN, format, (int)text.len, text.data, c->config->folder);
  }
  buf_free(&text);
}

/* 0, or -1 after logging the reason. */
static int open_membership(struct cluster *c)
{
  const struct cluster_config *config = c->config;
  const char *wrong = membership_open(&c->membership, c->identity.dir, &config->membership);
  if (wrong == NULL && membership_find(&c->membership, config->node) == NULL) {
    wrong = "this node is no member of its cluster any more";
  }
  if (wrong != NULL) {
    host_log_printf(host_log(c->host), LOG_ERROR, "%s: %s", config->folder, wrong);
    return -1;
  }
  tell_differences(c);
  return 0;
}

int cluster_open(struct host *h, const struct cluster_config *config, struct transport *transport)
{
  struct cluster *c = memory_must(calloc(1, sizeof *c));
  struct buf why = {0};
  c->host = h;
  c->config = config;
  c->hub.loop = host_loop(h);
  c->peer_fd = c->client_fd = c->http_fd = -1;
  c->http_max = listener_raise_limit() / 8;
  c->http_max = c->http_max > HTTP_CONNECTIONS_MAX ? HTTP_CONNECTIONS_MAX : c->http_max;
  uv_idle_init(host_loop(h), &c->idle);
  uv_timer_init(host_loop(h), &c->handover_timer);
  c->idle.data = c->handover_timer.data = c;
  *transport = (struct transport){
      .self = c,
      .start = transport_start,
      .send = transport_send,
      .before_wait = transport_before_wait,
      .begin_shutdown = transport_begin_shutdown,
      .output_drained = transport_output_drained,
      .flush = transport_flush,
      .close_handles = transport_close_handles,
      .free = transport_free,
  };
  if (identity_open(&c->identity, config->folder, config->node, config->cluster, host_random(h), &why) != 0) {
    host_log_printf(host_log(h), LOG_ERROR, "%.*s", (int)why.len, why.data);
    buf_free(&why);
    return -1;
  }
  buf_free(&why);
  if (open_membership(c) != 0 || open_tls(c) != 0 || (c->disk = open_disk(c)) == NULL) {
    return -1;
  }
  transport->disk = durable_disk_ops(c->disk);
  transport->child = c->child = child_process_new(host_loop(h), on_work, h);
  const struct membership_member *self = membership_find(&c->membership, config->node);
  c->peer_fd = open_listener(h, config->listen != NULL ? config->listen : &self->address, "members");
  if (c->peer_fd >= 0 && config->clients != NULL) {
    c->client_fd = open_listener(h, config->clients, "clients");
  }
  if (c->peer_fd >= 0 && config->http != NULL) {
    c->http_fd = open_listener(h, config->http, "HTTP");
  }
  return c->peer_fd < 0 || (config->clients != NULL && c->client_fd < 0) || (config->http != NULL && c->http_fd < 0) ? -1 : 0;
}
