/* Handles what members send: a hello first, then lines.
 *
 * A hello takes effect only when all of it is valid: the id in the certificate, the cluster, the data folder and its start, the script.
 * Only then is the sender's member list accepted, and ours sent. A rejected sender gets only the reason: otherwise anybody with a
 * certificate could read the member list, or replace it. The exception is a removed member that proves its identity. It gets the list, in
 * which it is missing, and ends.
 *
 * Two faults may disappear within a moment, so such a hello waits up to PEERS_PATIENCE_MS. A new member may connect before the others have
 * told us of it. And a restarted member may connect before its old connection has ended; if that one stays open, one of the two processes
 * runs on a copy of the folder. */
#include "cluster/frame.h"
#include "cluster/peers_internal.h"

#define NO_MEMBER     "it is no member of this cluster"
#define WRONG_ADDRESS "an address is wrong"
#define TOO_OLD       "the script of this cluster has been changed, which its version of vortex-lua cannot follow: upgrade it"

enum handshake {
  HANDSHAKE_DONE,
  HANDSHAKE_WAITS,
  HANDSHAKE_REFUSED,
  HANDSHAKE_ENDED, /* the connection is closed */
};

/* ---- hello ---- */

static void write_hello(struct link *l, struct hello *h)
{
  struct peers *p = l->peers;
  buf_clear(&p->scratch);
  hello_write(&p->scratch, h);
  frame_write(stream_out(&l->stream), buf_slice(&p->scratch));
}

static void say_hello(struct link *l, const char *to, const char *refusal)
{
  struct peers *p = l->peers;
  struct hello h = p->config.identity->self;
  snprintf(h.to, sizeof h.to, "%s", to);
  snprintf(h.script, sizeof h.script, "%s", p->script);
  snprintf(h.reject_reason, sizeof h.reject_reason, "%s", refusal);
  h.version = p->version;
  h.members = buf_slice(&p->members);
  write_hello(l, &h);
}

/* hello_read() requires the other fields; here they say nothing. */
static void say_refusal(struct link *l, const char *why)
{
  struct hello h = {.cluster = "-", .from = "-", .incarnation = 1, .start = 1};
  snprintf(h.reject_reason, sizeof h.reject_reason, "%s", why);
  write_hello(l, &h);
}

/* Formats a text that is valid until the next call. */
__attribute__((format(printf, 2, 3))) static const char *say(struct peers *p, const char *format, ...)
{
  va_list args;
  va_start(args, format);
  buf_clear(&p->words);
  buf_vprintf(&p->words, format, args);
  buf_append_char(&p->words, '\0');
  va_end(args);
  return p->words.data;
}

/* ---- lookups ---- */

static struct peer *find(const struct peers *p, const char *id)
{
  return dict_get(&p->by_id, slice_of(id, strlen(id)));
}

static bool is_named(const struct link *l, const char *id)
{
  return l->stream.tls == NULL || tls_link_names(l->stream.tls, id);
}

/* Whether any other member is connected; true if there are no others. */
static bool hears_others(const struct peers *p)
{
  bool hears = p->by_id.len == 0;
  for (size_t i = dict_next(&p->by_id, 0); i < p->by_id.cap; i = dict_next(&p->by_id, i + 1)) {
    const struct peer *peer = p->by_id.slots[i].value;
    hears = hears || peer->state == PEER_CONNECTED;
  }
  return hears;
}

/* ---- checks ---- */

/* NULL, or why this member is rejected. */
static const char *reject_reason(struct peers *p, const struct hello *h)
{
  const char *self = p->config.identity->self.from;
  if (strcmp(h->to, self) != 0) {
    return say(p, "this is %s, not %s: " WRONG_ADDRESS, self, h->to);
  }
  const char *why = identity_reject_reason(p->config.identity, h);
  if (why != NULL && !identity_has_met(p->config.identity, h) && peers_is_connected(p, h->from, h->start)) {
    return say(p, "it belongs to another cluster, or has a wrong id: the real %s is connected. Correct the options of the refused process",
               h->from);
  }
  if (why == NULL && h->knows < p->config.identity->must_know) {
    return TOO_OLD;
  }
  if (why == NULL && strcmp(h->script, p->script) != 0) {
    return say(p, "scripts differ: %s runs %s, and %s runs %s", h->from, h->script, self, p->script);
  }
  return why;
}

/* Whether a sender that is missing in our member list may be a new member: it has a later list of this cluster, with both of us in it. Only
 * members know the random number at which the versions begin (cluster/membership.h). */
static bool may_be_new(struct peers *p, const struct hello *h)
{
  struct membership r = {0};
  bool is_new = membership_is_newer(h->version, p->version) && reject_reason(p, h) == NULL && membership_read_members(&r, h->members) &&
                membership_find(&r, h->from) != NULL && membership_find(&r, h->to) != NULL;
  membership_free(&r);
  return is_new;
}

/* Schedules another check of the hello. False: it has waited long enough. */
static bool defer_hello(struct link *l)
{
  uint64_t now = peers_now_ms(l->peers);
  l->patience_end_ms = l->patience_end_ms == 0 ? now + PEERS_PATIENCE_MS : l->patience_end_ms;
  l->waits = now < l->patience_end_ms;
  if (l->waits) {
    l->deadline_ms = now + PEERS_LOOK_MS;
    stream_pause(&l->stream);
    peers_arm(l->peers);
  }
  return l->waits;
}

/* Checks the hello of a member whose certificate matches. If all is valid, saves its incarnation and accepts its member list. */
static enum handshake admit(struct link *l, const struct hello *h, const char **why)
{
  struct peers *p = l->peers;
  struct identity *identity = p->config.identity;
  bool met = identity_has_met(identity, h);
  *why = reject_reason(p, h);
  if (*why == NULL && peers_is_connected(p, h->from, h->start)) {
    if (defer_hello(l)) {
      return HANDSHAKE_WAITS;
    }
    *why = say(p, "another process runs on a copy of its data folder, and is connected as %s: stop the wrong one", h->from);
  }
  *why = *why == NULL ? identity_admit(identity, h) : *why;
  if (*why != NULL) {
    return HANDSHAKE_REFUSED;
  }
  if (h->version > 0) {
    p->config.members(p->config.arg, h, met);
  }
  if (l->stream.closing) {
    return HANDSHAKE_ENDED;
  }
  memcpy(l->from, h->from, sizeof l->from);
  l->start = h->start;
  return HANDSHAKE_DONE;
}

/* ---- hello of the other end ---- */

/* Checks the hello of a sender that is missing in our member list. A removed member that proves its identity gets our list, so that it
 * stops. A new member waits until the others have told us of it. If no other member is connected, this node is the one that was away, and
 * accepts the new member's list. */
static enum handshake accept_stranger(struct link *l, const struct hello *h, const char **why)
{
  struct peers *p = l->peers;
  bool is_new = may_be_new(p, h);
  if (is_new && defer_hello(l)) {
    return HANDSHAKE_WAITS;
  }
  if (is_new && !hears_others(p)) {
    p->config.members(p->config.arg, h, false);
  }
  if (find(p, h->from) != NULL) {
    return admit(l, h, why);
  }
  const struct hello *self = &p->config.identity->self;
  bool is_client = l->stream.tls != NULL && !tls_link_may_serve(l->stream.tls);
  if (p->config.stranger != NULL && !is_client && strcmp(h->cluster, self->cluster) == 0 && strcmp(h->to, self->from) == 0) {
    p->config.stranger(p->config.arg, h, l->host);
  }
  *why = NO_MEMBER;
  if (identity_has_met(p->config.identity, h) && identity_reject_reason(p->config.identity, h) == NULL) {
    say_hello(l, h->from, *why);
    peers_refuse(l, h->from, *why);
    return HANDSHAKE_ENDED;
  }
  return HANDSHAKE_REFUSED;
}

/* Checks the hello on an accepted connection. */
static enum handshake accept_inbound(struct link *l, const struct hello *h)
{
  struct peers *p = l->peers;
  const char *why = NULL;
  enum handshake result = HANDSHAKE_REFUSED;
  if (!is_named(l, h->from)) {
    why = tls_link_why(l->stream.tls);
  } else {
    result = find(p, h->from) != NULL ? admit(l, h, &why) : accept_stranger(l, h, &why);
  }
  if (result == HANDSHAKE_REFUSED) {
    say_refusal(l, why);
    peers_refuse(l, h->from, why);
  }
  if (result != HANDSHAKE_DONE) {
    return result;
  }
  say_hello(l, h->from, "");
  peers_close_inbound(p, l->from, l); /* left over from before its restart, or a network failure */
  struct peer *peer = find(p, h->from);
  if (peer != NULL && peer->state == PEER_BACKOFF) { /* it is reachable again: connect at once */
    peer->retry_at_ms = peers_now_ms(p);
    peers_arm(p);
  }
  return HANDSHAKE_DONE;
}

/* Ends a dialled connection. A reason calls the refused member "it", so the log has to say which one that is. */
static void back_off_refused(struct link *l, bool by_us, const char *why)
{
  const char *self = l->peers->config.identity->self.from;
  struct buf text = {0};
  if (by_us) {
    buf_printf(&text, "%s (this member) refuses %s: ", self, l->peer->id);
  } else if (strstr(why, WRONG_ADDRESS) != NULL) {
    buf_append_str(&text, "another member answers there: ");
  } else {
    struct sockaddr_storage own = {.ss_family = AF_UNSPEC};
    socklen_t len = sizeof own;
    char host[INET6_ADDRSTRLEN];
    getsockname(l->stream.fd, (struct sockaddr *)&own, &len);
    dial_name_machine((const struct sockaddr *)&own, host);
    buf_printf(&text, "%s refuses %s (this member, from %s), and says of %s: ", l->peer->id, self, host, self);
  }
  buf_printf(&text, "%s%c", why, '\0');
  peers_back_off(l->peer, text.data);
  buf_free(&text);
}

/* The dialled member has rejected this node. If this node was removed, the answer has the member list. (Earlier versions send it with every
 * rejection.) */
static enum handshake take_refusal(struct link *l, const struct hello *h)
{
  struct peers *p = l->peers;
  /* A copy of the member's folder may have a newer list than the member itself. It does not count while the member is connected. */
  bool counts = h->version > 0 && strcmp(h->from, l->peer->id) == 0 && strcmp(h->to, p->config.identity->self.from) == 0 &&
                identity_reject_reason(p->config.identity, h) == NULL && !peers_is_connected(p, h->from, h->start);
  back_off_refused(l, false, h->reject_reason);
  if (p->config.refused != NULL && strcmp(h->reject_reason, NO_MEMBER) != 0 && strstr(h->reject_reason, WRONG_ADDRESS) == NULL) {
    p->config.refused(p->config.arg);
  }
  if (counts) {
    p->config.members(p->config.arg, h, identity_has_met(p->config.identity, h));
  }
  return HANDSHAKE_ENDED;
}

/* Checks the hello with which the dialled member answers. */
static enum handshake finish_dial(struct link *l, const struct hello *h)
{
  struct peer *peer = l->peer;
  const char *why = "another member answers there";
  if (h->reject_reason[0] != '\0') {
    return take_refusal(l, h);
  }
  enum handshake result = strcmp(h->from, peer->id) != 0 ? HANDSHAKE_REFUSED : admit(l, h, &why);
  if (result == HANDSHAKE_REFUSED) {
    back_off_refused(l, true, why);
  }
  if (result != HANDSHAKE_DONE) {
    return result;
  }
  peer->state = PEER_CONNECTED;
  peer->wait_ms = 0;
  buf_clear(&peer->why);
  buf_clear(&peer->fallback_why);
  buf_append_slice(stream_out(&l->stream), buf_slice(&peer->early));
  buf_free(&peer->early);
  host_log_printf(l->peers->config.log, LOG_INFO, "connected to %s at %s:%s", peer->id, peers_address(peer)->host,
                  peers_address(peer)->port);
  return HANDSHAKE_DONE;
}

/* ---- bytes ---- */

void peers_fail(struct link *l, const char *why)
{
  if (l->peer != NULL) {
    peers_back_off(l->peer, why);
  } else {
    peers_refuse(l, l->from, why);
  }
}

/* Both ends send the same preface. The dialling end sends its hello only if the certificate has the id of the member that it looks for.
 * False: the connection is closed. */
static bool take_preface(struct link *l)
{
  l->prefaced = true;
  if (!l->dialled) {
    buf_append_str(stream_out(&l->stream), FRAME_PREFACE);
  } else if (is_named(l, l->peer->id)) {
    say_hello(l, l->peer->id, "");
  } else {
    peers_back_off(l->peer, tls_link_why(l->stream.tls));
  }
  return !l->stream.closing;
}

static enum handshake take_line(struct link *l, struct slice line)
{
  if (l->greeted && l->dialled) {
    peers_fail(l, "it sent data on a receive-only connection");
    return HANDSHAKE_ENDED;
  }
  const struct identity *identity = l->peers->config.identity;
  if (l->greeted && identity->must_know > 0 && !identity_knows(identity, l->from, identity->must_know)) { /* it came just before */
    peers_fail(l, TOO_OLD);
    return HANDSHAKE_ENDED;
  }
  if (l->greeted) {
    l->peers->config.line(l->peers->config.arg, l->from, line);
    return l->stream.closing ? HANDSHAKE_ENDED : HANDSHAKE_DONE;
  }
  struct hello h;
  if (hello_read(line, &h) != 0) {
    peers_fail(l, "it does not say hello");
    return HANDSHAKE_ENDED;
  }
  enum handshake result = l->dialled ? finish_dial(l, &h) : accept_inbound(l, &h);
  l->greeted = result == HANDSHAKE_DONE;
  return result;
}

/* What to do about a connection that begins with this byte, and not with the preface. */
static const char *explain_protocol(const struct link *l, char first)
{
  switch (first) {
  case 21: /* TLS records: alert and handshake */
  case 22:
    return "it uses TLS, and this member does not: give --tls-cert, --tls-key and --tls-ca to all members, or to none";
  case '{':
    return l->dialled ? "that is a port for clients (--client): the member list needs the port for members"
                      : "a client has come to the port for members: call, cluster and --join need the --client port";
  case 'v':
    return "it speaks another version of the members' protocol: upgrade the older member";
  default:
    return l->dialled ? "what listens there is no port for members: check the address"
                      : "it is not a member: this port is for members only, and HTTP needs the --http port";
  }
}

size_t peers_read(void *link, struct slice bytes)
{
  struct link *l = link;
  struct slice left = bytes;
  struct slice line;
  const char *why;
  if (!l->prefaced) {
    size_t len = sizeof FRAME_PREFACE - 1;
    if (memcmp(bytes.ptr, FRAME_PREFACE, bytes.len < len ? bytes.len : len) != 0) {
      peers_fail(l, explain_protocol(l, bytes.ptr[0]));
      return 0;
    }
    if (bytes.len < len || !take_preface(l)) {
      return 0;
    }
    left = slice_of(bytes.ptr + len, bytes.len - len);
  }
  for (;;) {
    struct slice rest = left;
    /* Until its hello is accepted, the sender may be anybody, and gets the smaller limit. */
    enum frame_result result = frame_next(&left, l->greeted ? l->peers->config.line_max_bytes + 1 : HELLO_LINE_MAX, &line, &why);
    if (result == FRAME_BAD) {
      peers_fail(l, why);
      return 0;
    }
    enum handshake greeting = result == FRAME_LINE ? take_line(l, line) : HANDSHAKE_WAITS;
    if (greeting != HANDSHAKE_DONE) {
      return greeting == HANDSHAKE_WAITS ? bytes.len - rest.len : 0;
    }
  }
}
