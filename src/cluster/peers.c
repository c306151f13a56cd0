/* Opens, keeps and closes the connections between members. One timer serves all deadlines: those of hellos, and of the next attempts to
 * connect. */
#include "cluster/peers_internal.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "cluster/frame.h"
#include "json/write.h"

/* ---- links ---- */

static void link_closed(void *self)
{
  struct link *l = self;
  list_remove(&l->in_links);
  free(l);
}

static void close_link(struct link *l)
{
  if (l->stream.closing) {
    return;
  }
  l->peers->inbound -= !l->dialled;
  if (l->peer != NULL) {
    l->peer->link = NULL;
    l->peer = NULL;
  }
  stream_close(&l->stream);
}

static void refuse(struct link *l, enum rejection kind, const char *from, const char *why)
{
  char who[HELLO_TEXT_MAX + sizeof l->host + sizeof " ()"];
  snprintf(who, sizeof who, from[0] != '\0' ? "%s (%s)" : "%s%s", from, l->host);
  rejected_connections_add(&l->peers->rejected, l->peers->config.log, peers_now_ms(l->peers), kind, who, why);
  close_link(l);
}

/* ---- dialling ---- */

void peers_back_off(struct peer *peer, const char *why)
{
  struct peers *p = peer->peers;
  const struct address *tried = peers_address(peer);
  struct buf *last = peer->at_fallback ? &peer->fallback_why : &peer->why;
  if (!slice_equal(buf_slice(last), slice_of(why, strlen(why)))) {
    buf_clear(last);
    buf_append_str(last, why);
    host_log_printf(p->config.log, LOG_WARN, "no connection to %s at %s:%s: %s", peer->id, tried->host, tried->port, why);
  }
  if (peer->state != PEER_CONNECTED) { /* an address that has just worked gets another try */
    peer->at_fallback = !peer->at_fallback && peer->fallback.port[0] != '\0' && !address_equal(&peer->fallback, &peer->address);
  }
  peer->listens = peer->link != NULL && peer->link->opened;
  peer->tries += !peer->at_fallback;
  if (peer->link != NULL) {
    close_link(peer->link);
  }
  buf_free(&peer->early);
  peer->state = PEER_BACKOFF;
  peer->wait_ms = peer->wait_ms == 0 ? PEERS_RETRY_FIRST_MS : peer->wait_ms * 2;
  peer->wait_ms = peer->wait_ms > PEERS_RETRY_MAX_MS ? PEERS_RETRY_MAX_MS : peer->wait_ms;
  /* Half of the delay is random: the members do not all dial a restarted one at the same time. */
  peer->retry_at_ms = peers_now_ms(p) + peer->wait_ms / 2 + p->config.random(p->config.arg) % (peer->wait_ms / 2 + 1);
  if (peer->at_fallback) { /* one delay for both addresses */
    peer->retry_at_ms = peers_now_ms(p) + PEERS_RETRY_FIRST_MS;
  }
  peers_arm(p);
}

static void link_opened(void *self)
{
  struct link *l = self;
  l->opened = true;
  buf_append_str(stream_out(&l->stream), FRAME_PREFACE);
}

static void link_ended(void *self, const char *why)
{
  struct link *l = self;
  bool is_explained = l->stream.tls != NULL && why == tls_link_why(l->stream.tls);
  if (l->peer != NULL && l->opened && !is_explained) {
    peers_back_off(l->peer,
                   l->prefaced
                       ? "the connection was lost: see whether that member runs, and what its log says"
                       : "it closed the connection without a hello: see its log. All members need TLS from the same authority, or none");
  } else if (l->peer != NULL) {
    peers_back_off(l->peer, why);
  } else if (l->stream.tls != NULL && !l->greeted) {
    peers_refuse(l, "", why); /* perhaps its certificate is not accepted here */
  } else {
    close_link(l);
  }
}

static const struct stream_user link_user = {
    .opened = link_opened,
    .read = peers_read,
    .ended = link_ended,
    .closed = link_closed,
};

static struct link *new_link(struct peers *p, int fd, bool connecting)
{
  struct link *l = memory_must(calloc(1, sizeof *l));
  l->peers = p;
  l->dialled = connecting;
  l->deadline_ms = peers_now_ms(p) + PEERS_HELLO_MS;
  if (stream_open(&l->stream, p->config.hub, fd, connecting, &link_user, l) != 0) {
    free(l);
    return NULL;
  }
  if (p->config.tls != NULL) {
    stream_secure(&l->stream, p->config.tls, connecting);
  }
  list_add(&p->links, &l->in_links);
  return l;
}

static void on_dialled(void *arg, int fd, const char *why)
{
  struct peer *peer = arg;
  struct peers *p = peer->peers;
  peer->dial = NULL;
  if (fd < 0) {
    peers_back_off(peer, why);
    return;
  }
  struct link *l = new_link(p, fd, true);
  if (l == NULL) {
    peers_back_off(peer, "the loop takes no more sockets");
    return;
  }
  if (peer->at_fallback) { /* it may be stale, and must not hold up the next try of the saved address for long */
    l->deadline_ms = peers_now_ms(p) + PEERS_RETRY_MAX_MS;
  }
  l->peer = peer;
  peer->link = l;
  peer->state = PEER_HANDSHAKE;
  peers_arm(p);
}

static void dial(struct peer *peer)
{
  if (peer->peers->config.local_only && !address_is_local(peers_address(peer))) {
    peers_back_off(peer, "it is on another machine, and there is no TLS (--tls-cert, --tls-key, --tls-ca; or --insecure)");
    return;
  }
  peer->state = PEER_RESOLVING;
  struct dial *d = dial_start(peer->peers->config.hub->loop, peers_address(peer), peer->tries, on_dialled, peer);
  if (d != NULL) {
    peer->dial = d;
  }
}

/* ---- being dialled ---- */

void peers_refuse(struct link *l, const char *from, const char *why)
{
  refuse(l, l->stream.tls != NULL && why == tls_link_why(l->stream.tls) ? REJECTED_TLS : REJECTED_PROTOCOL, from, why);
}

void peers_close_inbound(struct peers *p, const char *id, const struct link *except)
{
  list_each (struct link, l, &p->links, in_links) {
    if (l != except && !l->dialled && strcmp(l->from, id) == 0) {
      close_link(l);
    }
  }
}

/* Closes the oldest connection without a hello, so that idle connections cannot keep members out. False: there is none. */
static bool drop_oldest_silent(struct peers *p)
{
  list_each (struct link, l, &p->links, in_links) {
    if (!l->dialled && !l->greeted && !l->stream.closing) {
      refuse(l, REJECTED_IDLE, "", "too many connections, and no hello on this one yet");
      return true;
    }
  }
  return false;
}

static void on_inbound(void *arg, int fd, const struct sockaddr *from, bool scarce)
{
  struct peers *p = arg;
  if ((scarce || p->inbound >= PEERS_INBOUND_MAX) && !drop_oldest_silent(p)) {
    char host[INET6_ADDRSTRLEN];
    dial_name_machine(from, host);
    rejected_connections_add(&p->rejected, p->config.log, peers_now_ms(p), REJECTED_LIMIT, host,
                             scarce ? "no descriptors are left for members (LimitNOFILE)" : "too many members are connected");
    close(fd);
    return;
  }
  fd = scarce ? listener_reuse_descriptor(fd) : fd;
  dial_set_options(fd);
  struct link *l = new_link(p, fd, false);
  if (l != NULL) {
    p->inbound++;
    dial_name_machine(from, l->host);
  }
  peers_arm(p);
}

/* ---- time ---- */

static void on_timer(uv_timer_t *timer)
{
  struct peers *p = timer->data;
  uint64_t now = peers_now_ms(p);
  list_each (struct link, l, &p->links, in_links) { /* closed links leave the list later, in link_closed() */
    if (l->greeted || l->stream.closing || l->deadline_ms > now) {
      continue;
    }
    if (l->waits) {
      l->waits = false;
      stream_resume(&l->stream);
    } else if (l->peer == NULL) {
      refuse(l, REJECTED_IDLE, "", "no hello in time");
    } else {
      peers_fail(l, "no hello in time");
    }
  }
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    struct peer *peer = p->by_id.slots[i].value;
    if (peer->state == PEER_BACKOFF && peer->retry_at_ms <= now) {
      dial(peer);
    }
  }
  peers_arm(p);
}

void peers_arm(struct peers *p)
{
  uint64_t next = UINT64_MAX;
  list_each (struct link, l, &p->links, in_links) {
    if (!l->greeted && !l->stream.closing && l->deadline_ms < next) {
      next = l->deadline_ms;
    }
  }
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    const struct peer *peer = p->by_id.slots[i].value;
    if (peer->state == PEER_BACKOFF && peer->retry_at_ms < next) {
      next = peer->retry_at_ms;
    }
  }
  if (p->closed || next == UINT64_MAX) {
    uv_timer_stop(&p->timer);
  } else {
    uint64_t now = peers_now_ms(p);
    uv_timer_start(&p->timer, on_timer, next > now ? next - now : 0, 0);
  }
}

/* ---- members ---- */

static void forget_dial(struct peer *peer)
{
  if (peer->dial != NULL) {
    dial_forget(peer->dial);
    peer->dial = NULL;
  }
}

void peers_set(struct peers *p, const char *id, const struct address *address)
{
  struct slice name = slice_of(id, strlen(id));
  struct peer *peer = dict_get(&p->by_id, name);
  if (peer != NULL && address_equal(&peer->address, address)) {
    return;
  }
  if (peer == NULL) {
    peer = memory_must(calloc(1, sizeof *peer));
    peer->peers = p;
    snprintf(peer->id, sizeof peer->id, "%s", id);
    dict_put(&p->by_id, name, peer);
  } else if (peer->link != NULL) {
    close_link(peer->link);
  }
  peers_close_inbound(p, id, NULL); /* the member learns its new address when it connects again */
  peer->address = *address;
  peer->at_fallback = false;
  forget_dial(peer);
  peer->state = PEER_BACKOFF;
  peer->wait_ms = 0;
  peer->retry_at_ms = peers_now_ms(p);
  peers_arm(p);
}

void peers_set_fallback(struct peers *p, const char *id, const struct address *address)
{
  struct peer *peer = dict_get(&p->by_id, slice_of(id, strlen(id)));
  if (peer != NULL && !address_equal(&peer->address, address)) {
    peer->fallback = *address;
  }
}

void peers_set_membership(struct peers *p, const struct membership *members)
{
  p->version = members->version;
  buf_clear(&p->members);
  membership_write_members(members, &p->members);
}

static void free_peer(struct peer *peer)
{
  forget_dial(peer);
  buf_free(&peer->early);
  buf_free(&peer->why);
  buf_free(&peer->fallback_why);
  free(peer);
}

void peers_remove(struct peers *p, const char *id)
{
  struct peer *peer = dict_remove(&p->by_id, slice_of(id, strlen(id)));
  peers_close_inbound(p, id, NULL);
  if (peer != NULL) {
    if (peer->link != NULL) {
      close_link(peer->link);
    }
    free_peer(peer);
  }
}

bool peers_send(struct peers *p, struct slice id, struct slice line)
{
  struct peer *peer = dict_get(&p->by_id, id);
  if (peer == NULL) {
    return false;
  }
  bool up = peer->state == PEER_CONNECTED;
  size_t queued = up ? stream_pending(&peer->link->stream) : peer->early.len;
  if (queued + line.len > (up ? PEERS_QUEUE_MAX : PEERS_EARLY_MAX)) {
    peer->dropped++;
  } else {
    frame_write(up ? stream_out(&peer->link->stream) : &peer->early, line);
  }
  return true;
}

void peers_status(const struct peers *p, struct buf *out)
{
  buf_append_char(out, '{');
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    const struct peer *peer = p->by_id.slots[i].value;
    bool up = peer->state == PEER_CONNECTED;
    json_add_key(out, peer->id);
    buf_printf(out, "{\"address\":\"%s:%s\"", peer->address.host, peer->address.port);
    json_add_bool(out, "connected", up);
    if (up && peer->at_fallback) {
      buf_append_str(out, ",\"found_at\":\"");
      address_write(&peer->fallback, out);
      buf_append_char(out, '"');
    }
    json_add_integer(out, "queued", up ? stream_pending(&peer->link->stream) : peer->early.len);
    json_add_integer(out, "dropped", peer->dropped);
    json_add_string(out, "why", buf_slice(&peer->why));
    buf_append_char(out, '}');
  }
  buf_append_char(out, '}');
}

bool peers_is_connected(const struct peers *p, const char *id, uint64_t but)
{
  list_each (struct link, l, &p->links, in_links) {
    if (l->greeted && !l->stream.closing && l->start != but && strcmp(l->from, id) == 0 && !dial_has_ended(l->stream.fd)) {
      return true;
    }
  }
  return false;
}

bool peers_majority_runs(const struct peers *p)
{
  size_t running = 1;
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    const struct peer *peer = p->by_id.slots[i].value;
    running += peer->listens || (peer->link != NULL && peer->link->opened);
  }
  return running > (p->by_id.len + 1) / 2;
}

void peers_write_rejections(const struct peers *p, struct buf *out)
{
  rejected_connections_write(&p->rejected, "member", out);
}

uint64_t peers_rejected(const struct peers *p)
{
  return p->rejected.count;
}

/* ---- life cycle ---- */

struct peers *peers_new(const struct peers_config *config, int fd)
{
  struct peers *p = memory_must(calloc(1, sizeof *p));
  p->config = *config;
  list_init(&p->links);
  snprintf(p->script, sizeof p->script, "%s", config->script);
  uv_timer_init(config->hub->loop, &p->timer);
  p->timer.data = p;
  listener_start(&p->listener, config->hub->loop,
                 &(struct listener_config){
                     .log = config->log,
                     .whom = "members",
                     .reserved = config->reserved,
                     .accepted = on_inbound,
                     .arg = p,
                 },
                 fd);
  return p;
}

void peers_close(struct peers *p)
{
  p->closed = true;
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    forget_dial(p->by_id.slots[i].value);
  }
  list_each (struct link, l, &p->links, in_links) {
    close_link(l);
  }
  uv_close((uv_handle_t *)&p->timer, NULL);
  listener_close(&p->listener);
}

void peers_free(struct peers *p)
{
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    free_peer(p->by_id.slots[i].value);
  }
  dict_free(&p->by_id);
  buf_free(&p->members);
  buf_free(&p->scratch);
  buf_free(&p->words);
  rejected_connections_free(&p->rejected);
  free(p);
}
