/* Limits, flow control and replies for each client, so that none can use up the memory, descriptors or time of the others. Reading a
 * request only to refuse it takes processor time from accepted ones: an overloaded member stops reading instead. */
#include "cluster/clients.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "cluster/address.h"
#include "cluster/client_protocol.h"
#include "cluster/dial.h"
#include "cluster/listener.h"
#include "cluster/rejected_connections.h"
#include "json/iter.h"
#include "json/line.h"

struct client {
  struct clients *clients;
  struct list in_all;
  struct list in_silent;
  struct list in_watched;
  struct stream stream;
  uint64_t number;
  struct client_names names;
  size_t searched;         /* bytes of an incomplete line that have no newline in them */
  uint64_t active_ms;      /* time of the last complete line, reply or progress in reading */
  size_t pending;          /* bytes queued for it at the last check */
  uint64_t moved;          /* stream.moved at the last progress */
  uint64_t moved_ms;       /* time of the last progress */
  unsigned unanswered[2];  /* unanswered requests: since on_timer() last counted, and from before */
  size_t unanswered_bytes; /* bytes of the unanswered requests, estimated */
  unsigned mistakes;
  bool begun;         /* the first byte of a line has arrived */
  bool local;         /* on this machine */
  bool is_discarding; /* see close_gently() */
  char host[INET6_ADDRSTRLEN];
};

/* A request of an HTTP client that waits for its reply. */
struct pending_request {
  void (*fn)(void *arg, struct slice body);
  void *arg;
};

struct clients {
  struct clients_config config;
  struct buf node;
  struct listener listener;
  bool listens;
  uv_timer_t timer; /* finds idle and stalled connections */
  uint64_t counted_ms;
  struct map by_number;
  struct map pending_requests; /* struct pending_request by number */
  struct list all;
  struct list silent;  /* clients without a complete line, oldest first */
  struct list watched; /* clients that are paused, or half-closed and waiting for replies */
  uint64_t numbers;
  size_t unanswered_bytes; /* bytes of all clients' unanswered requests */
  size_t queued;           /* bytes of replies since the last flush: hub->held does not include them yet */
  bool stopped;
  struct client_line line; /* the latest one */
  struct rejected_connections refusals;
};

/* Has clients_turn() check the client. It is added in front, so that a running check does not meet it again. */
static void watch(struct client *client)
{
  if (list_is_empty(&client->in_watched)) {
    list_add(client->clients->watched.next, &client->in_watched);
  }
}

/* Counts and logs a connection that this member ends. */
static void count_rejection(struct clients *c, enum rejection kind, const char *host, const char *why)
{
  struct buf text = {0};
  buf_printf(&text, "refused a connection of a client: %s (from %s)", why, host);
  rejected_connections_add_line(&c->refusals, c->config.log, uv_now(c->config.hub->loop), kind, buf_slice(&text));
  buf_free(&text);
}

/* ---- out ---- */

bool clients_is_name(struct slice dest, struct slice *node)
{
  uint64_t number;
  return client_protocol_name(dest, &number, node);
}

/* Hands a reply to the HTTP request that waits for it. */
static void answer(struct clients *c, uint64_t number, struct slice line)
{
  struct pending_request *a = map_remove(&c->pending_requests, number);
  struct slice src;
  size_t body = client_protocol_body(line, &src);
  if (a != NULL && body > 0) {
    a->fn(a->arg, slice_of(line.ptr + body, line.len - body - 2)); /* without the last brace and the newline */
  }
  free(a);
}

static unsigned under_way(const struct client *client)
{
  return client->unanswered[0] + client->unanswered[1];
}

static void count_asked(struct client *client, size_t bytes)
{
  client->clients->unanswered_bytes += bytes - client->unanswered_bytes;
  client->unanswered_bytes = bytes;
}

/* Counts a reply. Sizes are not kept per request, so the answered one is taken to be of average size. */
static void count_reply(struct client *client)
{
  if (under_way(client) > 0) {
    count_asked(client, client->unanswered_bytes - client->unanswered_bytes / under_way(client));
  }
  unsigned *older = &client->unanswered[client->unanswered[1] > 0];
  *older -= *older > 0;
  client->active_ms = uv_now(client->clients->config.hub->loop);
}

static bool is_crowded(const struct clients *c)
{
  return c->config.hub->held + c->queued > c->config.held_max;
}

/* Sends an error in place of a reply that exceeds the limits. A time-out is indefinite: the request may have been executed. */
static void lose_reply(struct client *client, struct slice msg_id)
{
  client_protocol_error(buf_slice(&client->clients->node), stream_out(&client->stream), ERROR_TIMEOUT, msg_id,
                        "too many replies wait to be read: this one is lost");
}

static void write_line(struct client *client, struct slice src, struct slice body_and_end)
{
  struct buf *out = stream_out(&client->stream);
  buf_append_str(out, "{\"src\":");
  buf_append_slice(out, src);
  if (client->names.given_src.len > 0) {
    buf_append_str(out, ",\"dest\":");
    buf_append_slice(out, buf_slice(&client->names.given_src));
  }
  buf_append_str(out, ",\"body\":");
  buf_append_slice(out, body_and_end);
}

void clients_send(struct clients *c, struct slice dest, struct slice line)
{
  uint64_t number;
  struct slice node;
  struct client *client = client_protocol_name(dest, &number, &node) ? map_get(&c->by_number, number) : NULL;
  /* Requests over HTTP have a number, too, but no connection here. */
  if (client == NULL) {
    answer(c, number, line);
    return;
  }
  if (client->stream.ended || client->stream.closing || client->is_discarding) {
    return;
  }
  struct slice answers = client_protocol_in_reply_to(line);
  if (answers.len > 0) {
    count_reply(client);
  }
  struct slice src;
  size_t body = client_protocol_body(line, &src);
  if (body == 0) {
    return;
  }
  if (stream_pending(&client->stream) + line.len <= (is_crowded(c) ? CLIENTS_SHARE : CLIENTS_OUTPUT_MAX)) {
    write_line(client, src, slice_of(line.ptr + body, line.len - body));
    c->queued += line.len;
  } else if (answers.len > 0) {
    lose_reply(client, answers);
  }
  if (stream_pending(&client->stream) > CLIENTS_OUTPUT_HIGH && !client->stream.paused) {
    stream_pause(&client->stream);
    watch(client);
  }
}

/* Whether reading from a paused client may resume. Each may have one request in progress, whatever the others do. */
static bool has_caught_up(const struct client *client)
{
  bool asks_little = client->clients->unanswered_bytes <= CLIENTS_ASKED_HIGH / 2 && under_way(client) <= CLIENTS_REQUESTS_MAX / 2;
  return stream_pending(&client->stream) <= CLIENTS_OUTPUT_HIGH / 2 && (asks_little || under_way(client) == 0);
}

void clients_turn(struct clients *c)
{
  c->queued = 0;
  if (c->stopped) {
    return;
  }
  list_each (struct client, client, &c->watched, in_watched) {
    struct stream *stream = &client->stream;
    if (stream->ended || stream->closing) {
      list_remove(&client->in_watched);
    } else if (stream->half_closed) {
      if (stream_pending(stream) == 0 && under_way(client) == 0) {
        stream_close(stream);
      }
    } else if (has_caught_up(client)) {
      list_remove(&client->in_watched);
      stream_resume(stream); /* may pause it again, or close it */
    }
  }
}

/* ---- in ---- */

static void complain(struct client *client, struct slice msg_id, const char *text)
{
  client_protocol_error(buf_slice(&client->clients->node), stream_out(&client->stream), ERROR_MALFORMED, msg_id, text);
  client->mistakes++;
}

/* NULL, or why this client may not send this message. On another machine, only the member that was added may enter the cluster, and must
 * have its certificate: the reply has the version of the member list, by which members recognise a new one. */
static const char *reject_reason(const struct client *client, const struct json_envelope *e)
{
  const char *why = client_protocol_reject_reason(client->local, e);
  if (why != NULL || client->local || client->stream.tls == NULL || !slice_equal(e->type, SLICE("vortex.cluster.enter"))) {
    return why;
  }
  struct buf id = {0};
  if (!json_value_c_string(json_member(e->body, SLICE("id")), &id)) {
    why = "id is missing";
  } else if (!tls_link_names(client->stream.tls, id.data)) {
    why = tls_link_why(client->stream.tls);
  }
  buf_free(&id);
  return why;
}

static void take_line(struct client *client, struct slice said)
{
  struct clients *c = client->clients;
  const struct json_envelope *e = &c->line.envelope;
  const char *wrong = client_protocol_convert(buf_slice(&c->node), &client->names, said, &c->line);
  if (wrong != NULL) {
    complain(client, slice_of("", 0), wrong);
  } else if ((wrong = reject_reason(client, e)) != NULL) {
    complain(client, e->msg_id, wrong);
  } else {
    if (e->msg_id.len > 0) {
      client->unanswered[0]++;
      count_asked(client, client->unanswered_bytes + said.len + CLIENTS_REQUEST_COST);
      if (c->unanswered_bytes > CLIENTS_ASKED_HIGH || under_way(client) >= CLIENTS_REQUESTS_MAX) {
        stream_pause(&client->stream);
        watch(client);
      }
    }
    c->config.line(c->config.arg, slice_of(c->line.text.data, c->line.text.len - 1), e);
  }
}

/* Closing at once would reset the connection, and a client that is still writing would never see its error. So only the sending side is
 * closed, and input is discarded until the client closes, or patience_ms have passed. */
static void close_gently(struct client *client)
{
  client->is_discarding = true;
  client->active_ms = uv_now(client->clients->config.hub->loop);
  client->unanswered[0] = client->unanswered[1] = 0;
  count_asked(client, 0);
}

/* Whether the connection begins with a JSON object, or with nothing yet. A web page that is open on this machine can send HTTP here, with
 * lines of its own choice in the body. No HTTP method begins with a brace (RFC 9110, sections 5.6.2 and 9.1). */
static bool begins_well(struct client *client, struct slice bytes)
{
  struct clients *c = client->clients;
  client->begun = bytes.len > 0;
  if (!client->begun || bytes.ptr[0] == '{') {
    return true;
  }
  count_rejection(c, REJECTED_PROTOCOL, client->host, "it does not begin with a JSON object");
  complain(client, slice_of("", 0),
           "a connection begins with a JSON object, as {\"body\":{\"type\":\"read\",\"msg_id\":1}}: here is no HTTP (--http), and no TLS "
           "without --tls-cert");
  close_gently(client);
  return false;
}

static void refuse_long_line(struct client *client)
{
  struct clients *c = client->clients;
  char text[100];
  snprintf(text, sizeof text, "a line that is longer than the limit of %zu bytes (--max-line)", c->config.line_max_bytes);
  complain(client, slice_of("", 0), text);
  count_rejection(c, REJECTED_TOO_LARGE, client->host, text);
  close_gently(client);
}

static void client_drained(void *self)
{
  const struct client *client = self;
  if (client->is_discarding) {
    if (client->stream.tls != NULL) {
      tls_link_end_sending(client->stream.tls);
    }
    shutdown(client->stream.fd, SHUT_WR);
  }
}

static size_t client_read(void *self, struct slice bytes)
{
  struct client *client = self;
  struct clients *c = client->clients;
  if (client->is_discarding) {
    return bytes.len;
  }
  size_t taken = client->begun ? 0 : json_lead(bytes);
  if (!client->begun && !begins_well(client, slice_of(bytes.ptr + taken, bytes.len - taken))) {
    return bytes.len;
  }
  while (!client->stream.paused && !client->stream.closing) {
    size_t from = taken + client->searched;
    const char *end = memchr(bytes.ptr + from, '\n', bytes.len - from);
    size_t len = end == NULL ? bytes.len - taken : (size_t)(end - bytes.ptr) - taken;
    if (len > c->config.line_max_bytes) {
      refuse_long_line(client);
      return bytes.len;
    }
    if (client->mistakes >= CLIENTS_MISTAKES_MAX) {
      complain(client, slice_of("", 0), "too many mistakes");
      count_rejection(c, REJECTED_PROTOCOL, client->host, "too many mistakes");
      stream_close(&client->stream);
      return taken;
    }
    if (end == NULL && len > CLIENTS_SHARE && is_crowded(c)) {
      client_protocol_error(buf_slice(&c->node), stream_out(&client->stream), ERROR_BUSY, slice_of("", 0),
                            "clients have too many unfinished lines here");
      count_rejection(c, REJECTED_LIMIT, client->host, "clients have too many unfinished lines here");
      stream_close(&client->stream);
      return taken;
    }
    client->searched = end == NULL ? len : 0;
    if (end == NULL) {
      break;
    }
    struct slice line = slice_of(bytes.ptr + taken, len);
    taken += len + 1;
    if (line.len > 0 && line.ptr[line.len - 1] == '\r') {
      line.len--;
    }
    if (line.len > 0) {
      client->active_ms = uv_now(c->config.hub->loop);
      list_remove(&client->in_silent);
      take_line(client, line);
    }
  }
  return taken;
}

/* The client has closed its sending side and waits for its replies: `echo '{…}' | nc HOST PORT`. That ends its last line, too. */
static bool client_half_closed(void *self)
{
  struct client *client = self;
  struct buf *rest = &client->stream.in;
  if (json_lead(buf_slice(rest)) < rest->len) {
    buf_append(rest, "\n", 2); /* one more byte must be readable */
    client_read(client, slice_of(rest->data, rest->len - 1));
    buf_clear(rest);
  }
  watch(client);
  return true;
}

uint64_t clients_request(struct clients *c, struct slice body, void (*fn)(void *arg, struct slice body), void *arg)
{
  if (c->stopped) {
    return 0;
  }
  struct buf line = {0};
  struct pending_request *a = memory_must(malloc(sizeof *a));
  uint64_t number = ++c->numbers;
  client_protocol_head(buf_slice(&c->node), number, &line);
  json_end_request(&line, 0, body, 1);
  *a = (struct pending_request){fn, arg};
  map_put(&c->pending_requests, number, a);
  c->config.later(c->config.arg, buf_slice(&line));
  buf_free(&line);
  return number;
}

void clients_forget(struct clients *c, uint64_t ticket)
{
  free(map_remove(&c->pending_requests, ticket));
}

/* ---- life cycle ---- */

static void client_ended(void *self, const char *why)
{
  struct client *client = self;
  if (client->stream.tls != NULL && tls_link_is_refused(client->stream.tls)) {
    count_rejection(client->clients, REJECTED_TLS, client->host, why);
  }
  stream_close(&client->stream);
}

static void client_closed(void *self)
{
  struct client *client = self;
  struct clients *c = client->clients;
  list_remove(&client->in_watched);
  count_asked(client, 0);
  map_remove(&c->by_number, client->number);
  list_remove(&client->in_silent);
  list_remove(&client->in_all);
  client_protocol_free_names(&client->names);
  free(client);
}

static const struct stream_user client_user = {
    .read = client_read,
    .half_closed = client_half_closed,
    .drained = client_drained,
    .ended = client_ended,
    .closed = client_closed,
};

/* Refuses a connection, with an error if there is no TLS: an error over TLS would need a handshake first. */
static void reject_connection(struct clients *c, int fd, const char *host, bool scarce)
{
  struct buf text = {0};
  count_rejection(c, REJECTED_LIMIT, host, scarce ? "no descriptors are left for clients (LimitNOFILE)" : "there are too many");
  client_protocol_error(buf_slice(&c->node), &text, ERROR_BUSY, slice_of("", 0), "this member has too many clients");
  ssize_t n = c->config.tls != NULL ? 0 : send(fd, text.data, text.len, MSG_DONTWAIT | MSG_NOSIGNAL);
  (void)n; /* if this fails, the client only sees the end of the connection */
  buf_free(&text);
  close(fd);
}

/* Closes the oldest connection without a complete line, so that idle connections cannot keep others out. False: there is none. */
static bool drop_oldest_silent(struct clients *c)
{
  list_each (struct client, client, &c->silent, in_silent) {
    list_remove(&client->in_silent);
    if (client->is_discarding && !client->stream.closing) { /* it has its error */
      stream_close(&client->stream);
      return true;
    }
    if (!client->stream.closing) {
      client_protocol_error(buf_slice(&c->node), stream_out(&client->stream), ERROR_BUSY, slice_of("", 0),
                            "this member has too many clients, and this one has not spoken yet");
      count_rejection(c, REJECTED_IDLE, client->host, "there are too many, and this one has not spoken yet");
      stream_close(&client->stream);
      return true;
    }
  }
  return false;
}

static void on_client(void *arg, int fd, const struct sockaddr *from, bool scarce)
{
  struct clients *c = arg;
  char host[INET6_ADDRSTRLEN];
  dial_name_machine(from, host);
  if ((scarce || c->by_number.len >= CLIENTS_MAX) && !drop_oldest_silent(c)) {
    reject_connection(c, fd, host, scarce);
    return;
  }
  fd = scarce ? listener_reuse_descriptor(fd) : fd;
  struct client *client = memory_must(calloc(1, sizeof *client));
  client->clients = c;
  client->number = ++c->numbers;
  client->active_ms = uv_now(c->config.hub->loop);
  memcpy(client->host, host, sizeof host);
  client->local = address_is_loopback(from);
  if (stream_open(&client->stream, c->config.hub, fd, false, &client_user, client) != 0) {
    free(client);
    return;
  }
  if (c->config.tls != NULL) {
    stream_secure(&client->stream, c->config.tls, false);
  }
  client_protocol_head(buf_slice(&c->node), client->number, &client->names.head);
  list_add(&c->all, &client->in_all);
  list_add(&c->silent, &client->in_silent);
  list_init(&client->in_watched);
  map_put(&c->by_number, client->number, client);
}

/* Whether much is kept for a client that makes no progress: it does not read its replies, or does not complete its line. */
static bool stands_still(struct client *client, uint64_t now)
{
  const struct clients *c = client->clients;
  const struct stream *s = &client->stream;
  bool keeps_much = s->held > (is_crowded(c) ? CLIENTS_SHARE : CLIENTS_OUTPUT_SLOW);
  /* While it is paused and nothing is queued for it, the client waits for us. */
  bool is_its_turn = stream_pending(s) > 0 || !s->paused;
  if (!keeps_much || !is_its_turn || s->moved >= client->moved + CLIENTS_PROGRESS) {
    client->moved = s->moved;
    client->moved_ms = now;
  }
  return now >= client->moved_ms + c->config.patience_ms;
}

/* Closes the connection if one of its time limits has passed. */
static void look_at(struct client *client, uint64_t now)
{
  struct clients *c = client->clients;
  struct stream *s = &client->stream;
  const char *why = NULL;
  if (stream_pending(s) != client->pending) {
    client->pending = stream_pending(s);
    client->active_ms = now;
  }
  if (client->is_discarding && now >= client->active_ms + c->config.patience_ms) {
    stream_close(s);
  } else if (now >= client->active_ms + c->config.idle_ms) {
    why = "this connection has been idle for too long";
  } else if (now >= client->active_ms + c->config.patience_ms && s->tls != NULL && !tls_link_is_open(s->tls)) {
    why = "no handshake in time";
    count_rejection(c, REJECTED_IDLE, client->host, why);
  } else if (stands_still(client, now)) {
    why = "much is kept here for this connection, and it stands still";
    struct buf text = {0};
    buf_printf(&text,
               stream_pending(s) > 0 ? "closed the connection of a client that does not read: %zu KiB wait for it (from %s)"
                                     : "closed the connection of a client that does not end its line: %zu KiB of it are here (from %s)",
               s->held >> 10, client->host);
    rejected_connections_add_line(&c->refusals, c->config.log, now, REJECTED_IDLE, buf_slice(&text));
    buf_free(&text);
  }
  if (why != NULL) {
    client_protocol_error(buf_slice(&c->node), stream_out(s), ERROR_TIMEOUT, slice_of("", 0), why);
    stream_close(s);
  }
}

/* Also counts unanswered requests anew once per idle_ms: one that is older than the previous count will never be answered. */
static void on_timer(uv_timer_t *timer)
{
  struct clients *c = timer->data;
  uint64_t now = uv_now(timer->loop);
  bool count = now >= c->counted_ms + c->config.idle_ms;
  c->counted_ms = count ? now : c->counted_ms;
  list_each (struct client, client, &c->all, in_all) {
    if (count) {
      client->unanswered[1] = client->unanswered[0];
      client->unanswered[0] = 0;
      count_asked(client, under_way(client) == 0 ? 0 : client->unanswered_bytes);
    }
    if (!client->stream.closing) {
      look_at(client, now);
    }
  }
}

struct clients *clients_new(const struct clients_config *config, int fd)
{
  struct clients *c = memory_must(calloc(1, sizeof *c));
  c->config = *config;
  c->config.patience_ms = config->patience_ms == 0 ? CLIENTS_PATIENCE_MS : config->patience_ms;
  list_init(&c->all);
  list_init(&c->silent);
  list_init(&c->watched);
  c->listens = fd >= 0;
  c->counted_ms = uv_now(config->hub->loop);
  buf_append_str(&c->node, config->node);
  uv_timer_init(config->hub->loop, &c->timer);
  c->timer.data = c;
  if (fd >= 0) {
    uint64_t shorter_ms = config->idle_ms < c->config.patience_ms ? config->idle_ms : c->config.patience_ms;
    uint64_t pause_ms = shorter_ms / 4 + 1;
    uv_timer_start(&c->timer, on_timer, pause_ms, pause_ms);
    listener_start(&c->listener, config->hub->loop,
                   &(struct listener_config){
                       .log = config->log,
                       .whom = "clients",
                       .reserved = config->reserved,
                       .accepted = on_client,
                       .arg = c,
                   },
                   fd);
  }
  return c;
}

void clients_describe(const struct clients *c, struct slice name, struct buf *out)
{
  uint64_t number;
  struct slice node;
  bool is_ours = client_protocol_name(name, &number, &node) && slice_equal(node, buf_slice(&c->node));
  const struct client *client = is_ours ? map_get(&c->by_number, number) : NULL;
  if (client == NULL || client->stream.closing) {
    buf_append_slice(out, name);
    return;
  }
  address_of_socket(client->stream.fd, true, out);
  if (client->stream.tls != NULL) {
    buf_append_str(out, " with certificate ");
    tls_link_subject(client->stream.tls, out);
  }
}

size_t clients_count(const struct clients *c)
{
  return c->by_number.len;
}

void clients_write_rejections(const struct clients *c, struct buf *out)
{
  rejected_connections_write(&c->refusals, "client", out);
}

void clients_stop(struct clients *c)
{
  if (c->stopped) {
    return;
  }
  c->stopped = true;
  if (c->listens) {
    listener_stop(&c->listener);
  }
  list_each (struct client, client, &c->all, in_all) {
    if (!client->stream.closing) {
      stream_pause(&client->stream); /* further requests would pile up */
    }
  }
}

bool clients_written(const struct clients *c)
{
  list_each (struct client, client, &c->all, in_all) {
    if (!client->stream.closing && !client->stream.ended && stream_pending(&client->stream) > 0) {
      return false;
    }
  }
  return true;
}

void clients_close(struct clients *c)
{
  list_each (struct client, client, &c->all, in_all) {
    stream_close(&client->stream);
  }
  uv_close((uv_handle_t *)&c->timer, NULL);
  if (c->listens) {
    listener_close(&c->listener);
  }
}

void clients_free(struct clients *c)
{
  for (size_t i = 0; i < c->pending_requests.cap; i++) {
    free(c->pending_requests.slots[i].value);
  }
  map_free(&c->pending_requests);
  map_free(&c->by_number);
  buf_free(&c->node);
  client_protocol_free_line(&c->line);
  rejected_connections_free(&c->refusals);
  free(c);
}
