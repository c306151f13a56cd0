/* Opens the parts of a member, and routes lines between its node, the other members and the clients. The folder is locked, and the new
 * incarnation saved, before anything listens: a second process on the same folder never reaches the others. */
#include "cluster/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "cluster/backup_store.h"
#include "cluster/client_protocol.h"
#include "cluster/clients.h"
#include "cluster/http.h"
#include "cluster/listener.h"
#include "cluster/peers.h"
#include "cluster/readiness.h"
#include "cluster/services.h"
#include "cluster/tls_relay.h"
#include "cluster/upkeep.h"
#include "host/child_process.h"
#include "host/durable_disk.h"
#include "host/private_folder.h"
#include "host/transport.h"
#include "json/envelope.h"
#include "json/iter.h"
#include "json/write.h"

/* File descriptors. Under a low limit, the reserves shrink with it. */
#define RESERVED_FDS 128  /* that clients leave to the log, the members and the script; members leave a quarter of them */
#define FEW_FDS      1024 /* a lower limit is warned of */

#define ERRORS_MAX 64 /* above the number of errors (base/error.h) */

#define HELD_MAX (1u << 30) /* bytes kept for all connections (clients_config.held_max) */

#define WRAP_MAX 4096 /* bytes that a member adds to a client's request when it forwards it: one of the maximum length must fit, too */

#define HANDOVER_MS 3000 /* for the node to transfer its leadership after SIGTERM */
#define LEAVE_MS    5000 /* for clients to read their last replies, once the node has stopped */

/* The port for HTTP, or for HTTPS. */
struct http_port {
  const struct address *address; /* NULL = none */
  int fd;                        /* -1 = none, or the server has taken it */
  struct http *server;           /* NULL = not started */
};

enum {
  PORT_HTTP,
  PORT_HTTPS,
  HTTP_PORTS,
};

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
  struct clients *clients; /* NULL until the member serves */
  struct http_port http[HTTP_PORTS];
  struct backup_store backup;
  struct upkeep upkeep;
  struct readiness readiness;
  struct histogram proposals;            /* times of the applied ones */
  uint64_t failed_proposals[ERRORS_MAX]; /* by negated error */
  struct address listens;                /* for members */
  uv_timer_t lone_timer;                 /* delays the service of a lone founder */
  int peer_fd;
  int client_fd; /* -1 = no client port */
  unsigned fd_limit;
  uv_idle_t idle;      /* active while `loopback` has lines */
  struct buf loopback; /* lines from this node to itself, for the next loop iteration */
  struct buf names;
  uint64_t leave_ms;         /* when to give up on slow clients; 0 = the node has not stopped yet */
  uv_timer_t handover_timer; /* limits the transfer of leadership */
  bool handed_over;          /* leadership has been transferred, or the time for it is up */
};

/* ---- in ---- */

static void end_reply(struct buf *reply, const struct json_envelope *request)
{
  buf_append_str(reply, request->msg_id.len > 0 ? ",\"in_reply_to\":" : "");
  buf_append_slice(reply, request->msg_id);
  buf_append_str(reply, "}}\n");
}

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
    end_reply(&reply, request);
  }
  clients_send(c->clients, request->src, buf_slice(&reply));
  buf_free(&id);
  buf_free(&text);
  buf_free(&reply);
}

/* False: the request is not for a line of the kept backup, and the node answers it. */
static bool answer_backup(struct cluster *c, const struct json_envelope *request)
{
  struct buf reply = {0};
  buf_printf(&reply, "{\"src\":\"%s\",\"body\":{\"type\":\"vortex.cluster.backup_ok\"", c->config->node);
  bool is_kept = backup_store_answer(&c->backup, request->body, &reply);
  if (is_kept) {
    end_reply(&reply, request);
    clients_send(c->clients, request->src, buf_slice(&reply));
  }
  buf_free(&reply);
  return is_kept;
}

static void on_client_line(void *arg, struct slice line, const struct json_envelope *e)
{
  struct cluster *c = arg;
  if (slice_equal(e->type, SLICE("vortex.cluster.accept"))) {
    answer_accept(c, e);
  } else if (!slice_equal(e->type, SLICE("vortex.cluster.backup")) || !answer_backup(c, e)) {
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

/* Logs the differences between the member list and the next one. */
static void log_changes(const struct cluster *c, const struct membership *next)
{
  for (size_t i = 0; i < next->count; i++) {
    const struct membership_member *m = &next->members[i];
    const struct membership_member *old = membership_find(&c->membership, m->id);
    if (old == NULL || !address_equal(&old->address, &m->address)) {
      host_log_printf(host_log(c->host), LOG_INFO, "member list: %s %s %s:%s", m->id, old == NULL ? "is added at" : "moves to",
                      m->address.host, m->address.port);
    }
  }
  for (size_t i = 0; i < c->membership.count; i++) {
    if (membership_find(next, c->membership.members[i].id) == NULL) {
      host_log_printf(host_log(c->host), LOG_INFO, "member list: %s is removed", c->membership.members[i].id);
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
  log_changes(c, &now);
  bool moves = membership_moves(&c->membership, &now, c->config->node) &&
               !address_equal(&membership_find(&now, c->config->node)->address, &c->listens);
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

static void set_must_stay(const struct cluster *c)
{
  if (c->config->must_stay != NULL) {
    *c->config->must_stay = c->identity.known_peers.len > 0 || c->identity.is_taken;
  }
}

/* Accepts a newer member list from another member. Before the first decided one, only members that this node has met are believed. */
static void on_members(void *arg, const struct hello *h, bool met)
{
  const struct cluster *c = arg;
  if (c->membership.version > 0 ? membership_is_newer(h->version, c->membership.version) : met) {
    cluster_set_members(arg, h->version, h->members);
  }
}

/* Whether this member has founded its cluster alone, and has never met another one. */
static bool is_lone_founder(const struct cluster *c)
{
  return c->membership.founder_count == 1 && strcmp(c->membership.founders[0], c->config->node) == 0 && c->identity.known_peers.len == 0;
}

/* A lone founder that has lost its folder founds a second cluster of the same name, and is its majority. Only a call from a member of the
 * first one shows that: its list has this member, and a version from another founding. */
static void on_stranger(void *arg, const struct hello *h, const char *host)
{
  struct cluster *c = arg;
  struct membership theirs = {0};
  const char *self = c->config->node;
  bool is_other_founding = h->version > 0 && h->version / MEMBERSHIP_CHANGES_MAX != c->membership.version / MEMBERSHIP_CHANGES_MAX;
  if (is_lone_founder(c) && is_other_founding && membership_read_members(&theirs, h->members) && membership_find(&theirs, self) != NULL &&
      membership_find(&theirs, h->from) != NULL) {
    host_log_printf(host_log(c->host), LOG_ERROR,
                    "%s (%s) knows %s as a member of a running cluster, whose data is not in %s: stopping. Correct --data; or, if the "
                    "folder is lost, remove %s from that cluster and join with a new id",
                    h->from, host, self, c->config->folder, self);
    uv_timer_stop(&c->lone_timer);
    host_stop(c->host, true);
  }
  membership_free(&theirs);
}

static void on_refused(void *arg)
{
  struct cluster *c = arg;
  if (c->config->must_stay != NULL && c->identity.known_peers.len == 0) {
    host_log_write(host_log(c->host), LOG_ERROR, SLICE("the cluster refuses this new member: stopping"));
    host_stop(c->host, true);
  }
}

struct backup_store *cluster_backup(struct cluster *c)
{
  return &c->backup;
}

struct identity *cluster_identity(struct cluster *c)
{
  return &c->identity;
}

bool cluster_has_met(const struct cluster *c, const char *id)
{
  return dict_get(&c->identity.known_peers, slice_of(id, strlen(id))) != NULL;
}

void cluster_describe_client(const struct cluster *c, struct slice name, struct buf *out)
{
  if (c->clients != NULL) {
    clients_describe(c->clients, name, out);
  } else {
    buf_append_slice(out, name);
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

/* ---- metrics ---- */

static void transport_proposal_ended(void *self, int error, uint64_t took_ns)
{
  struct cluster *c = self;
  if (error == 0) {
    histogram_add(&c->proposals, took_ns);
  } else if (error < 0 && -error < ERRORS_MAX) {
    c->failed_proposals[-error]++;
  }
}

void cluster_measure(const struct cluster *c, struct buf *out)
{
  buf_append_str(out, "{\"syncs\":");
  histogram_write(durable_disk_syncs(c->disk), out);
  json_add_key(out, "proposals");
  histogram_write(&c->proposals, out);
  buf_append_str(out, ",\"failed_proposals\":{");
  for (int i = 1; i < ERRORS_MAX; i++) {
    if (c->failed_proposals[i] > 0) {
      json_add_integer(out, error_name(-i), c->failed_proposals[i]);
    }
  }
  buf_append_str(out, "},\"rejected\":{");
  peers_write_rejections(c->peers, out);
  if (c->clients != NULL) {
    clients_write_rejections(c->clients, out);
  }
  for (size_t i = 0; i < HTTP_PORTS; i++) {
    if (c->http[i].server != NULL) {
      http_write_rejections(c->http[i].server, out);
    }
  }
  buf_append_char(out, '}');
  json_add_integer(out, "log_lost", host_log(c->host)->queue->lost);
  upkeep_write(&c->upkeep, out);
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
  readiness_stop(&c->readiness);
  uv_timer_start(&c->handover_timer, on_parting, HANDOVER_MS, 0);
  return true;
}

static void on_work(void *host)
{
  host_work(host);
}

static unsigned reserved_fds(const struct cluster *c)
{
  return c->fd_limit / 2 < RESERVED_FDS ? c->fd_limit / 2 : RESERVED_FDS;
}

/* Each HTTP port gets up to an eighth of the descriptors. `each`: those of one connection. */
static unsigned http_fds(const struct cluster *c, const struct http_port *port, unsigned each)
{
  return port->address == NULL ? 0 : c->fd_limit / 8 < HTTP_CONNECTIONS_MAX * each ? c->fd_limit / 8 : HTTP_CONNECTIONS_MAX * each;
}

/* If HTTP cannot start, the member runs without it, and the log has the reason. */
static void start_http(struct cluster *c, struct http_port *port, struct tls *tls)
{
  unsigned each = tls != NULL ? TLS_RELAY_FDS : 1;
  if (port->fd < 0) {
    return;
  }
  port->server = http_new(
      &(struct http_config){
          .loop = host_loop(c->host),
          .log = host_log(c->host),
          .clients = c->clients,
          .hub = &c->hub,
          .tls = tls,
          .address = port->address,
          .name = c->config->http_name,
          .body_max_bytes = host_line_max_bytes(c->host),
          .connections_max = http_fds(c, port, each) / each,
          .reserved = reserved_fds(c) / 2,
          .idle_ms = c->config->idle_ms < HTTP_IDLE_MS ? c->config->idle_ms : HTTP_IDLE_MS,
          .work = on_work,
          .work_arg = c->host,
      },
      port->fd);
  port->fd = -1;
}

/* Accepts clients. Until then, they wait in the queues of the listening sockets. */
static void serve(struct cluster *c)
{
  const struct cluster_config *config = c->config;
  unsigned reserved = reserved_fds(c) + http_fds(c, &c->http[PORT_HTTP], 1) + http_fds(c, &c->http[PORT_HTTPS], TLS_RELAY_FDS);
  if (c->fd_limit < FEW_FDS) {
    host_log_printf(host_log(c->host), LOG_WARN,
                    "the limit of %u descriptors leaves room for fewer than %u clients: raise ulimit -n (LimitNOFILE)", c->fd_limit,
                    c->fd_limit - reserved);
  }
  c->clients = clients_new(
      &(struct clients_config){
          .hub = &c->hub,
          .log = host_log(c->host),
          .node = config->node,
          .line_max_bytes = host_line_max_bytes(c->host),
          .held_max = HELD_MAX,
          .idle_ms = config->idle_ms,
          .tls = c->tls,
          .reserved = reserved,
          .line = on_client_line,
          .later = on_later_line,
          .arg = c,
      },
      c->client_fd);
  start_http(c, &c->http[PORT_HTTP], NULL);
  start_http(c, &c->http[PORT_HTTPS], c->tls);
  c->readiness = (struct readiness){.log = host_log(c->host), .clients = c->clients, .peers = c->peers};
  readiness_start(&c->readiness, host_loop(c->host));
}

static void on_still_alone(uv_timer_t *timer)
{
  serve(timer->data);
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
          .reserved = reserved_fds(c) / 4,
          .random = draw,
          .members = on_members,
          .stranger = on_stranger,
          .refused = on_refused,
          .line = on_peer_line,
          .arg = c,
      },
      c->peer_fd);
  buf_free(&hash);
  connect_members(c);
  peers_set_membership(c->peers, &c->membership);
  for (size_t i = 0; i < config->membership.count; i++) {
    peers_set_fallback(c->peers, config->membership.members[i].id, &config->membership.members[i].address);
  }
  say_init(c);
  if (is_lone_founder(c) && c->membership.count == 1 && config->lone_wait_ns > 0) {
    host_log_printf(host_log(c->host), LOG_INFO, "the only member: serves in %g s, unless a former member calls (--lone-wait)",
                    (double)config->lone_wait_ns / 1e9);
    uv_update_time(host_loop(c->host));
    uv_timer_start(&c->lone_timer, on_still_alone, config->lone_wait_ns / 1000000, 0);
  } else {
    serve(c);
  }
}

static bool transport_output_drained(void *self)
{
  struct cluster *c = self;
  uint64_t now = uv_now(host_loop(c->host));
  if (c->clients == NULL) {
    uv_timer_stop(&c->lone_timer);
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
  backup_store_close(&c->backup);
  for (size_t i = 0; i < HTTP_PORTS; i++) {
    if (c->http[i].server != NULL) {
      http_close(c->http[i].server);
    }
  }
  upkeep_close(&c->upkeep);
  if (c->clients != NULL) {
    clients_close(c->clients);
  }
  uv_close((uv_handle_t *)&c->idle, NULL);
  uv_close((uv_handle_t *)&c->handover_timer, NULL);
  uv_close((uv_handle_t *)&c->lone_timer, NULL);
}

static void transport_free(void *self)
{
  struct cluster *c = self;
  if (c->peers != NULL) {
    peers_free(c->peers);
  } else if (c->peer_fd >= 0) {
    close(c->peer_fd);
  }
  for (size_t i = 0; i < HTTP_PORTS; i++) {
    if (c->http[i].server != NULL) {
      http_free(c->http[i].server);
    } else if (c->http[i].fd >= 0) {
      close(c->http[i].fd);
    }
  }
  backup_store_free(&c->backup);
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
  set_must_stay(c);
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
                  a == c->config->http ? "HTTP has none: listen at 127.0.0.1, or use --https" : "Give --tls-cert, --tls-key and --tls-ca");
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
  buf_clear(&text);
  if (!membership_check_addresses(&c->membership, &text) || !membership_check_addresses(given, &text)) {
    host_log_write(host_log(c->host), LOG_WARN, buf_slice(&text));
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
  if (wrong == NULL && config->wants_to_join && is_lone_founder(c)) {
    wrong = "this folder has founded a cluster of its own, so it cannot join another. To join, delete it with its data; to keep that "
            "cluster, leave out --join";
  }
  if (wrong != NULL) {
    host_log_printf(host_log(c->host), LOG_ERROR, "%s: %s", config->folder, wrong);
    return -1;
  }
  fchmodat(c->identity.dir, "members", 0600, 0); /* earlier versions let all users read it */
  tell_differences(c);
  return 0;
}

/* The saved address of this member; or that of --cluster, if the saved one is not this machine's any more. */
static const struct address *own_address(const struct cluster *c)
{
  const struct address *saved = &membership_find(&c->membership, c->config->node)->address;
  const struct membership_member *given = membership_find(&c->config->membership, c->config->node);
  if (given == NULL || address_equal(saved, &given->address)) {
    return saved;
  }
  struct buf name = {0};
  int fd = address_listen(saved, &name);
  bool is_gone = fd < 0 && errno == EADDRNOTAVAIL;
  if (fd >= 0) {
    close(fd);
  }
  buf_free(&name);
  return is_gone ? &given->address : saved;
}

/* With --insecure beside TLS, people may take all ports for protected, or none. */
static void tell_access(const struct cluster *c, const struct address *a, const char *whom)
{
  if (c->config->insecure && c->tls != NULL) {
    bool is_plain = a == c->config->http;
    bool is_open = is_plain && !address_is_local(a);
    host_log_printf(host_log(c->host), is_open ? LOG_WARN : LOG_INFO, "--insecure: the port for %s at %s:%s %s", whom, a->host, a->port,
                    is_open    ? "is open to the network without TLS: anybody can ask the script there"
                    : is_plain ? "is open to this machine without TLS"
                               : "still needs TLS");
  }
}

/* 0, or -1 after logging the reason. */
static int open_ports(struct cluster *c)
{
  const struct {
    const struct address *address;
    const char *whom;
    int *fd;
  } ports[] = {
      {&c->listens, "members", &c->peer_fd},
      {c->config->clients, "clients", &c->client_fd},
      {c->config->http, "HTTP", &c->http[PORT_HTTP].fd},
      {c->config->https, "HTTPS", &c->http[PORT_HTTPS].fd},
  };
  for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
    if (ports[i].address == NULL) {
      continue;
    }
    if ((*ports[i].fd = open_listener(c->host, ports[i].address, ports[i].whom)) < 0) {
      return -1;
    }
    tell_access(c, ports[i].address, ports[i].whom);
  }
  return 0;
}

int cluster_open(struct host *h, const struct cluster_config *config, struct transport *transport)
{
  struct cluster *c = memory_must(calloc(1, sizeof *c));
  struct buf why = {0};
  c->host = c->backup.host = h;
  c->config = config;
  c->hub.loop = host_loop(h);
  c->peer_fd = c->client_fd = -1;
  c->http[PORT_HTTP] = (struct http_port){.address = config->http, .fd = -1};
  c->http[PORT_HTTPS] = (struct http_port){.address = config->https, .fd = -1};
  c->identity.dir = c->identity.lock = -1;
  c->fd_limit = listener_raise_limit();
  uv_idle_init(host_loop(h), &c->idle);
  uv_timer_init(host_loop(h), &c->handover_timer);
  uv_timer_init(host_loop(h), &c->lone_timer);
  c->idle.data = c->lone_timer.data = c->handover_timer.data = c;
  *transport = (struct transport){
      .self = c,
      .start = transport_start,
      .send = transport_send,
      .proposal_ended = transport_proposal_ended,
      .before_wait = transport_before_wait,
      .begin_shutdown = transport_begin_shutdown,
      .output_drained = transport_output_drained,
      .flush = transport_flush,
      .close_handles = transport_close_handles,
      .free = transport_free,
  };
  if (!private_folder_make(config->folder)) { /* first: the log file may be in it */
    host_log_printf(host_log(h), LOG_ERROR, "%s: %s", config->folder, strerror(errno));
    return -1;
  }
  if (config->log_file != NULL && !host_open_log(h, config->log_file)) {
    host_log_printf(host_log(h), LOG_ERROR, "--log-file: %s: %s", config->log_file, strerror(errno));
    return -1;
  }
  int opened = identity_open(&c->identity, config->folder, config->node, config->cluster, host_random(h), &why);
  set_must_stay(c);
  if (opened != 0) {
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
  c->listens = config->listen != NULL ? *config->listen : *own_address(c);
  c->upkeep = (struct upkeep){.host = h, .config = config, .tls = c->tls, .dir = c->identity.dir};
  upkeep_start(&c->upkeep);
  return is_safe(c, &c->listens, "members", c->tls != NULL) ? open_ports(c) : -1;
}
