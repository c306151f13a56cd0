/* An HTTP request becomes a request in the cluster (clients_request()), and its connection is suspended until the reply arrives. The
 * library is loaded with dlopen(), so that only members with --http need it installed. Connections are accepted here, and handed to it: at
 * its own limit it would leave them waiting without a word. */
#include "cluster/http.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/list.h"
#include "base/memory.h"
#include "cluster/client_protocol.h"
#include "cluster/dial.h"
#include "cluster/listener.h"
#include "cluster/rejected_connections.h"
#include "cluster/tls_relay.h"
#include "json/iter.h"
#include "json/line.h"
#include "json/write.h"

/* Functions of the library, which load() looks up by name. */
#define FUNCTIONS(X)                                                                                                                       \
  X(MHD_start_daemon)                                                                                                                      \
  X(MHD_stop_daemon)                                                                                                                       \
  X(MHD_add_connection)                                                                                                                    \
  X(MHD_get_connection_values)                                                                                                             \
  X(MHD_run)                                                                                                                               \
  X(MHD_get_timeout)                                                                                                                       \
  X(MHD_get_daemon_info)                                                                                                                   \
  X(MHD_get_connection_info)                                                                                                               \
  X(MHD_lookup_connection_value)                                                                                                           \
  X(MHD_create_response_from_buffer)                                                                                                       \
  X(MHD_add_response_header)                                                                                                               \
  X(MHD_queue_response)                                                                                                                    \
  X(MHD_destroy_response)                                                                                                                  \
  X(MHD_set_connection_option)                                                                                                             \
  X(MHD_suspend_connection)                                                                                                                \
  X(MHD_resume_connection)

struct library {
  void *handle;
#define X(name) __typeof__(name) *(name);
  FUNCTIONS(X)
#undef X
};

/* Freed when both the library and the relay have closed it. */
struct http_connection {
  struct http *http;
  struct list in_all;
  struct list in_idle;
  int fd;               /* the library's; -1 = closed */
  uint64_t deadline_ms; /* for the first request's header, or for the relay's last bytes; 0 = none */
  struct tls_relay relay;
  char host[INET6_ADDRSTRLEN];
};

struct http {
  struct http_config config;
  uint64_t body_ms; /* HTTP_BODY_MS, or idle_ms if that is shorter */
  struct library lib;
  struct MHD_Daemon *daemon;
  uv_poll_t poll;
  uv_timer_t timer;
  uv_idle_t idle;               /* active when a reply has arrived, to send it in the next iteration */
  uv_timer_t late;              /* finds requests without a reply, and connections past their deadline */
  struct list waiting;          /* requests in the cluster; their connections are suspended */
  size_t held;                  /* bytes of all request bodies in memory */
  struct list idle_connections; /* connections without a complete request, the longest silent one first */
  unsigned connection_count;    /* number of all connections */
  struct list connections;
  struct http_connection *arriving; /* until the library has taken it */
  struct listener listener;
  struct rejected_connections refusals;
  char machine[ADDRESS_HOST_MAX + 1]; /* this machine's host name */
  struct buf scratch;
};

/* The request behind a path, and the field of the reply that is the response (NULL = the reply's whole body). */
static const struct page {
  const char *path;
  const char *request;
  const char *text;
  bool is_probe; /* needs no certificate */
} pages[] = {
    {"/status", "{\"type\":\"vortex.cluster.status\"}", NULL, false},
    {"/health", "{\"type\":\"vortex.cluster.health\"}", NULL, true},
    {"/readyz", "{\"type\":\"vortex.cluster.health\"}", NULL, true},
    {"/livez", NULL, NULL, true}, /* without the node: its script may wait for a majority in on_init */
    {"/metrics", "{\"type\":\"vortex.cluster.metrics\"}", "text", false},
};

/* An HTTP request, freed in on_completed(). */
struct exchange {
  struct http *http;
  struct list in_waiting;
  struct MHD_Connection *connection;
  const struct page *page; /* NULL = /rpc */
  struct buf body;
  uint64_t period_ms; /* start of the period in which the body's rate is measured */
  size_t received;    /* bytes of the body in that period, including discarded ones */
  unsigned refusal;   /* status of the response if the body is discarded; 0 = it is kept */
  uint64_t ticket;    /* of clients_request(); 0 = not waiting for a reply */
  uint64_t asked_ms;
  bool answered;
  unsigned status;
  struct buf reply;
};

/* ---- answers ---- */

/* HTTP status for each error code of the Maelstrom protocol. */
static const struct {
  int code;
  unsigned status;
} statuses[] = {
    {0, 504}, {1, 404}, {10, 501}, {11, 503}, {12, 400}, {13, 500}, {14, 409}, {20, 404}, {21, 409}, {22, 412}, {30, 409},
};

static unsigned status_of(int64_t code)
{
  for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
    if (statuses[i].code == code) {
      return statuses[i].status;
    }
  }
  return 500;
}

static enum MHD_Result answer(struct http *h, struct MHD_Connection *connection, unsigned status, struct slice body, const char *type,
                              const char *allow)
{
  struct MHD_Response *r = h->lib.MHD_create_response_from_buffer(body.len, (void *)body.ptr, MHD_RESPMEM_MUST_COPY);
  h->lib.MHD_add_response_header(r, "Content-Type", type);
  h->lib.MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
  h->lib.MHD_add_response_header(r, "Cache-Control", "no-store");
  if (allow != NULL) {
    h->lib.MHD_add_response_header(r, "Allow", allow);
  }
  enum MHD_Result result = h->lib.MHD_queue_response(connection, status, r);
  h->lib.MHD_destroy_response(r);
  return result;
}

/* An error of the server itself: busy, or an invalid request. */
static void write_error(struct buf *body, unsigned status, const char *text)
{
  buf_printf(body, "{\"type\":\"error\",\"code\":%d,\"text\":", status == 503 || status == 408 ? 11 : 12);
  json_write_string_lossy(body, slice_of(text, strlen(text)));
  buf_append_str(body, "}\n");
}

static const char post_expected[] = "POST expected";

static enum MHD_Result refuse(struct http *h, struct MHD_Connection *connection, unsigned status, const char *text)
{
  struct buf body = {0};
  const char *allow = status != 405 ? NULL : text == post_expected ? "POST" : "GET, HEAD"; /* RFC 9110, section 15.5.6 */
  write_error(&body, status, text);
  enum MHD_Result result = answer(h, connection, status, buf_slice(&body), "application/json", allow);
  buf_free(&body);
  return result;
}

/* Sends 408 or 503 on a connection that is about to be closed. The library responds only to requests. */
static void say_farewell(int fd, unsigned status, const char *text)
{
  struct buf body = {0};
  struct buf all = {0};
  write_error(&body, status, text);
  buf_printf(&all, "HTTP/1.1 %u %s\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s", status,
             status == 408 ? "Request Timeout" : "Service Unavailable", body.len, (int)body.len, body.data);
  send(fd, all.data, all.len, MSG_DONTWAIT | MSG_NOSIGNAL);
  shutdown(fd, SHUT_RDWR); /* the library notices that, and closes its descriptor */
  buf_free(&body);
  buf_free(&all);
}

/* Removes a request from the waiting ones and resumes its connection. */
static void resume(struct exchange *e)
{
  list_remove(&e->in_waiting);
  e->ticket = 0;
  e->http->lib.MHD_resume_connection(e->connection);
}

static void on_idle(uv_idle_t *idle);

/* The reply has arrived. It is sent in the next loop iteration, since this call may come from within MHD_run(). */
static void on_reply(void *arg, struct slice body)
{
  struct exchange *e = arg;
  struct slice type;
  struct slice code;
  json_find(body, {SLICE("type"), &type}, {SLICE("code"), &code});
  int64_t number = 13;
  e->answered = true;
  e->status = 200;
  if (slice_equal(type, SLICE("\"error\""))) {
    json_value_integer(code, &number);
    e->status = status_of(number);
  }
  struct slice text = e->page != NULL && e->page->text != NULL ? json_member(body, slice_of(e->page->text, strlen(e->page->text))) : body;
  if (text.ptr == body.ptr || !json_value_string(text, &e->reply)) {
    /* in_reply_to means nothing to HTTP clients, and is cut off. The node writes it last. */
    static const char tail[] = ",\"in_reply_to\":1}";
    size_t len = sizeof tail - 1;
    bool has_tail = body.len > len && memcmp(body.ptr + body.len - len, tail, len) == 0;
    buf_clear(&e->reply);
    buf_append(&e->reply, body.ptr, has_tail ? body.len - len : body.len);
    buf_append_str(&e->reply, has_tail ? "}\n" : "\n");
  }
  resume(e);
  uv_idle_start(&e->http->idle, on_idle);
}

/* ---- connections ---- */

static struct http_connection *connection_of(const struct http *h, struct MHD_Connection *connection)
{
  return h->lib.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

/* Makes a connection the newest of the idle ones. */
static void mark_idle(struct http *h, struct MHD_Connection *connection)
{
  struct http_connection *p = connection_of(h, connection);
  list_remove(&p->in_idle);
  list_add(&h->idle_connections, &p->in_idle);
}

static void count_rejection(const struct http_connection *p, enum rejection kind, const char *why)
{
  struct http *h = p->http;
  struct buf text = {0};
  buf_printf(&text, "refused an %s client: %s (from %s)", h->config.tls != NULL ? "HTTPS" : "HTTP", why, p->host);
  rejected_connections_add_line(&h->refusals, h->config.log, uv_now(h->config.loop), kind, buf_slice(&text));
  buf_free(&text);
}

static void on_tls_refused(void *arg, const char *why)
{
  count_rejection(arg, REJECTED_TLS, why);
}

static void free_if_closed(void *arg)
{
  struct http_connection *p = arg;
  if (p->fd < 0 && p->relay.open == 0) {
    list_remove(&p->in_all);
    list_remove(&p->in_idle);
    p->http->connection_count--;
    free(p);
  }
}

static void close_idle(struct http_connection *p, const char *why)
{
  count_rejection(p, REJECTED_IDLE, why);
  list_remove(&p->in_idle);
  p->deadline_ms = 0;
  if (p->fd >= 0) {
    say_farewell(p->fd, 408, why);
  }
  if (p->relay.open > 0) {
    tls_relay_close(&p->relay);
  }
}

static void release(struct http_connection *p)
{
  p->fd = -1;
  p->deadline_ms = uv_now(p->http->config.loop) + p->http->body_ms;
  free_if_closed(p);
}

static void on_connection(void *arg, struct MHD_Connection *connection, void **context, enum MHD_ConnectionNotificationCode code)
{
  struct http *h = arg;
  (void)connection;
  if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
    release(*context);
  } else {
    *context = h->arriving;
    h->arriving = NULL;
  }
}

/* The library applies no time-out to suspended connections, and none to a header that trickles in. */
static void on_late(uv_timer_t *timer)
{
  struct http *h = timer->data;
  uint64_t now = uv_now(timer->loop);
  list_each (struct exchange, e, &h->waiting, in_waiting) {
    if (now >= e->asked_ms + h->config.idle_ms) {
      clients_forget(h->config.clients, e->ticket);
      on_reply(e, SLICE("{\"type\":\"error\",\"code\":0,\"text\":\"no reply in time\"}"));
    }
  }
  list_each (struct http_connection, p, &h->connections, in_all) {
    if (p->deadline_ms != 0 && now >= p->deadline_ms) {
      close_idle(p, p->fd >= 0 ? "no request in time" : "it does not read its response");
    }
  }
}

static void run(struct http *h);

/* When few places are left, the connection that has been idle for longest makes room: a few clients that never complete a request could
 * keep all others out. */
static void on_accepted(void *arg, int fd, const struct sockaddr *from, bool scarce)
{
  struct http *h = arg;
  unsigned max = h->config.connections_max;
  struct http_connection *oldest = list_first(struct http_connection, &h->idle_connections, in_idle);
  struct http_connection *p = memory_must(malloc(sizeof *p));
  *p = (struct http_connection){.http = h, .relay = {.refused = on_tls_refused, .closed = free_if_closed, .arg = p}};
  dial_name_machine(from, p->host);
  if (oldest != NULL && (scarce || h->connection_count >= max - max / 8)) {
    close_idle(oldest, "there are too many connections, and this one is idle");
  } else if (scarce || h->connection_count >= max) {
    const char *why = scarce || max < HTTP_CONNECTIONS_MAX ? "there are too many connections for this member's descriptors (LimitNOFILE)"
                                                           : "there are too many connections";
    count_rejection(p, REJECTED_LIMIT, why);
    if (h->config.tls == NULL) {
      say_farewell(fd, 503, why);
    }
    close(fd);
    free(p);
    return;
  }
  h->connection_count++;
  list_add(&h->connections, &p->in_all);
  list_add(&h->idle_connections, &p->in_idle);
  p->deadline_ms = uv_now(h->config.loop) + h->body_ms;
  p->fd = h->config.tls != NULL ? tls_relay_open(&p->relay, h->config.hub, h->config.tls, fd) : fd;
  h->arriving = p;
  if (p->fd >= 0) { /* the library takes the descriptor in any case; some versions add the connection only in their next run */
    h->lib.MHD_add_connection(h->daemon, p->fd, from,
                              from->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6));
    run(h);
  }
  if (h->arriving != NULL) {
    release(h->arriving);
    h->arriving = NULL;
  }
}

void http_write_rejections(const struct http *h, struct buf *out)
{
  rejected_connections_write(&h->refusals, h->config.tls != NULL ? "https" : "http", out);
}

/* ---- requests ---- */

/* Frees the request's body. */
static void let_go(struct exchange *e)
{
  e->http->held -= e->body.len;
  buf_free(&e->body);
}

/* Sets how long the library waits for the next byte before it closes the connection. */
static void set_patience(struct exchange *e, uint64_t ms)
{
  e->http->lib.MHD_set_connection_option(e->connection, MHD_CONNECTION_OPTION_TIMEOUT, (unsigned)((ms + 999) / 1000));
}

/* A host name without the dot of the root. */
static struct slice without_root(const char *name, size_t len)
{
  return slice_of(name, len - (len > 1 && name[len - 1] == '.'));
}

/* Whether "host[:port]" may mean this server. DNS rebinding needs a name, so every address does: behind NAT, a server does not know its
 * own. Names have no case (RFC 9110, section 4.2.3). */
static bool names_us(const struct http *h, const char *authority)
{
  bool is_v6 = authority[0] == '[';
  struct slice name = without_root(authority + is_v6, strcspn(authority + is_v6, is_v6 ? "]%" : ":/"));
  char text[INET6_ADDRSTRLEN + 1];
  struct in6_addr address;
  snprintf(text, sizeof text, "%.*s", (int)name.len, name.ptr);
  bool found = name.len == 0 || inet_pton(is_v6 ? AF_INET6 : AF_INET, text, &address) == 1;
  const char *own[] = {h->config.address->host, h->config.name != NULL ? h->config.name : "", h->machine, "localhost"};
  for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
    found = found || (without_root(own[i], strlen(own[i])).len == name.len && strncasecmp(own[i], name.ptr, name.len) == 0);
  }
  return found;
}

static enum MHD_Result count_host(void *count, enum MHD_ValueKind kind, const char *key, const char *value)
{
  (void)kind;
  (void)value;
  *(unsigned *)count += strcasecmp(key, "Host") == 0;
  return MHD_YES;
}

/* NULL, or why the request is not for this server; then *status is set. Reduces a target in absolute form to its path (RFC 9112, sections
 * 3.2 and 3.2.2). Over TLS, the client has checked the name. */
static const char *check_host(const struct http *h, struct MHD_Connection *connection, const char *version, const char **target,
                              unsigned *status)
{
  const char *host = h->lib.MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
  const char *scheme = h->config.tls != NULL ? "https://" : "http://";
  unsigned count = 0;
  h->lib.MHD_get_connection_values(connection, MHD_HEADER_KIND, count_host, &count);
  if (count > 1 || (count == 0 && strcmp(version, "HTTP/1.0") != 0)) {
    *status = 400;
    return "one Host header expected";
  }
  if (strncasecmp(*target, scheme, strlen(scheme)) == 0) {
    host = *target + strlen(scheme);
    *target = host + strcspn(host, "/");
  }
  *status = 421;
  return host == NULL || h->config.tls != NULL || names_us(h, host) ? NULL : "this server has another name (--http-name)";
}

/* NULL, or why the request is refused; then *status is set. */
static const char *reject_reason(const struct http *h, struct MHD_Connection *connection, const char *path, const char *method,
                                 const struct page **page, unsigned *status)
{
  const char *type = h->lib.MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Type");
  bool is_rpc = strcmp(path, "/rpc") == 0;
  *page = NULL;
  for (size_t i = 0; i < sizeof pages / sizeof *pages; i++) {
    *page = strcmp(path, pages[i].path) == 0 ? &pages[i] : *page;
  }
  const struct http_connection *p = connection_of(h, connection);
  if (h->config.tls != NULL && !p->relay.is_known && (*page == NULL || !(*page)->is_probe)) {
    count_rejection(p, REJECTED_TLS, "it shows no certificate");
    *status = 403;
    return "without a client certificate, there are only /health, /readyz and /livez";
  }
  if (!is_rpc && *page == NULL) {
    *status = 404;
    return "there are /rpc, /status, /health, /readyz, /livez and /metrics";
  }
  if (strcmp(method, is_rpc ? "POST" : "GET") != 0 && (is_rpc || strcmp(method, "HEAD") != 0)) { /* the library leaves out the body */
    *status = 405;
    return is_rpc ? post_expected : "GET expected";
  }
  if (is_rpc && (type == NULL || strncasecmp(type, "application/json", 16) != 0)) {
    *status = 415;
    return "Content-Type: application/json expected";
  }
  return NULL;
}

/* Sends the request to the cluster, and suspends the connection until the reply arrives. */
static enum MHD_Result ask(struct exchange *e)
{
  struct http *h = e->http;
  bool is_page = e->page != NULL; /* its request is fixed: no client can choose it */
  if (is_page && e->page->request == NULL) {
    return answer(h, e->connection, 200, SLICE("{\"type\":\"alive\"}\n"), "application/json", NULL);
  }
  struct slice body = is_page ? slice_of(e->page->request, strlen(e->page->request)) : buf_slice(&e->body);
  struct json_envelope envelope;
  struct json_error error;
  size_t lead = json_lead(body);
  body = slice_of(body.ptr + lead, body.len - lead);
  if (json_body_scan(body, &h->scratch, &envelope, &error) != 0) {
    return refuse(h, e->connection, 400, error.reason);
  }
  /* Cluster commands are refused even from this machine: a proxy on it may forward requests from anywhere. */
  if (!is_page && client_protocol_is_admin(envelope.type)) {
    return refuse(h, e->connection, 403, "cluster commands are not available over HTTP: use vortex-lua cluster (status: GET /status)");
  }
  const char *wrong = client_protocol_reject_reason(is_page, &envelope);
  if (wrong != NULL) {
    return refuse(h, e->connection, 400, wrong);
  }
  h->config.work(h->config.work_arg);
  e->ticket = clients_request(h->config.clients, body, on_reply, e);
  if (e->ticket == 0) {
    return refuse(h, e->connection, 503, "the member is stopping");
  }
  let_go(e);
  list_add(&h->waiting, &e->in_waiting);
  e->asked_ms = uv_now(h->config.loop);
  h->lib.MHD_suspend_connection(e->connection);
  return MHD_YES;
}

/* Takes a part of the body. The library can respond only after the whole request has arrived, so the body of a refused request is read and
 * discarded. If a body arrives too slowly, its connection is closed (MHD_NO). */
static enum MHD_Result take_piece(struct exchange *e, struct slice piece)
{
  struct http *h = e->http;
  uint64_t took_ms = uv_now(h->config.loop) - e->period_ms;
  e->received += piece.len;
  if (took_ms >= h->body_ms) { /* each period counts alone: in an average, 15 MiB at once would pay for eight hours */
    if (e->received < took_ms / 1000 * HTTP_BODY_RATE) {
      close_idle(connection_of(h, e->connection), "the body arrives too slowly");
      return MHD_NO;
    }
    e->period_ms += took_ms;
    e->received = 0;
  }
  mark_idle(h, e->connection);
  bool is_large = e->body.len + piece.len > CLIENTS_SHARE;
  if (e->refusal == 0 && e->body.len + piece.len > h->config.body_max_bytes) {
    e->refusal = 413;
  } else if (e->refusal == 0 && is_large && h->held > e->body.len && h->held + piece.len > HTTP_BODIES_MAX) {
    e->refusal = 503;
  }
  if (e->refusal != 0) {
    let_go(e);
    return MHD_YES;
  }
  buf_append_slice(&e->body, piece);
  h->held += piece.len;
  return MHD_YES;
}

/* The library calls this once after the header, for each part of the body, and once at the end; and again when the connection is
 * resumed. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path, const char *method, const char *version,
                                  const char *data, size_t *data_size, void **context)
{
  struct http *h = arg;
  struct exchange *e = *context;
  if (e == NULL) {
    const struct page *page = NULL;
    unsigned status;
    connection_of(h, connection)->deadline_ms = 0;
    const char *wrong = check_host(h, connection, version, &path, &status);
    wrong = wrong != NULL ? wrong : reject_reason(h, connection, path, method, &page, &status);
    mark_idle(h, connection);
    if (wrong != NULL) {
      return refuse(h, connection, status, wrong);
    }
    e = memory_must(calloc(1, sizeof *e));
    *e = (struct exchange){.http = h, .connection = connection, .page = page, .period_ms = uv_now(h->config.loop)};
    *context = e;
    set_patience(e, h->body_ms);
    return MHD_YES;
  }
  if (*data_size > 0) {
    struct slice piece = slice_of(data, *data_size);
    *data_size = 0;
    return take_piece(e, piece);
  }
  if (e->answered) {
    return answer(h, connection, e->status, buf_slice(&e->reply),
                  e->page != NULL && e->page->text != NULL ? "text/plain; version=0.0.4" : "application/json", NULL);
  }
  list_remove(&connection_of(h, connection)->in_idle);
  set_patience(e, h->config.idle_ms);
  if (e->refusal == 0) {
    return ask(e);
  }
  char text[100] = "too many large requests arrive at once: try again";
  if (e->refusal == 413) {
    snprintf(text, sizeof text, "the request is larger than --max-line, %zu bytes", h->config.body_max_bytes);
  }
  count_rejection(connection_of(h, connection), e->refusal == 413 ? REJECTED_TOO_LARGE : REJECTED_LIMIT, text);
  return refuse(h, connection, e->refusal, text);
}

static void on_completed(void *arg, struct MHD_Connection *connection, void **context, enum MHD_RequestTerminationCode code)
{
  struct exchange *e = *context;
  if (code == MHD_REQUEST_TERMINATED_TIMEOUT_REACHED) {
    count_rejection(connection_of(arg, connection), REJECTED_IDLE, "its request stands still");
  }
  mark_idle(arg, connection);
  if (e != NULL) {
    let_go(e);
    buf_free(&e->reply);
    free(e);
    *context = NULL;
  }
}

/* ---- the loop ---- */

static void on_timer(uv_timer_t *timer);

static void run(struct http *h)
{
  MHD_UNSIGNED_LONG_LONG timeout_ms;
  h->lib.MHD_run(h->daemon);
  if (h->lib.MHD_get_timeout(h->daemon, &timeout_ms) == MHD_YES) {
    uv_timer_start(&h->timer, on_timer, timeout_ms, 0);
  } else {
    uv_timer_stop(&h->timer);
  }
}

static void on_timer(uv_timer_t *timer)
{
  run(timer->data);
}

static void on_idle(uv_idle_t *idle)
{
  uv_idle_stop(idle);
  run(idle->data);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
  (void)status;
  (void)events;
  run(poll->data);
}

/* ---- life cycle ---- */

#ifdef VORTEX_STATIC /* the library is linked in */
static bool load(struct library *lib, struct host_log *log)
{
  (void)log;
#define X(name) lib->name = name;
  FUNCTIONS(X)
#undef X
  return true;
}
#else
static bool load(struct library *lib, struct host_log *log)
{
  static const char *const names[] = {"libmicrohttpd.so.12", "libmicrohttpd.so", "libmicrohttpd.dylib"};
  for (size_t i = 0; i < sizeof names / sizeof *names && lib->handle == NULL; i++) {
    lib->handle = dlopen(names[i], RTLD_NOW | RTLD_LOCAL);
  }
  if (lib->handle == NULL) {
    host_log_printf(log, LOG_ERROR, "--http needs GNU libmicrohttpd (on Debian: apt-get install libmicrohttpd12): %s", dlerror());
    return false;
  }
#define X(name)                                                                                                                            \
  *(void **)&lib->name = dlsym(lib->handle, #name);                                                                                        \
  if (lib->name == NULL) {                                                                                                                 \
    host_log_printf(log, LOG_ERROR, "--http: this libmicrohttpd has no %s", #name);                                                        \
    return false;                                                                                                                          \
  }
  FUNCTIONS(X)
#undef X
  return true;
}
#endif

struct http *http_new(const struct http_config *config, int fd)
{
  struct http *h = memory_must(calloc(1, sizeof *h));
  h->config = *config;
  h->body_ms = config->idle_ms < HTTP_BODY_MS ? config->idle_ms : HTTP_BODY_MS;
  list_init(&h->idle_connections);
  list_init(&h->waiting);
  list_init(&h->connections);
  gethostname(h->machine, sizeof h->machine - 1);
  if (!load(&h->lib, config->log)) {
    close(fd);
    http_free(h);
    return NULL;
  }
  /* The library's own limits lie beyond those of on_accepted() and on_late(), which say why a connection ends. */
  unsigned silent_s = (unsigned)(2 * h->body_ms / 1000 + 1);
  h->daemon = h->lib.MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL, on_request, h,
                                      MHD_OPTION_CONNECTION_LIMIT, 2u * HTTP_CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, silent_s,
                                      MHD_OPTION_NOTIFY_COMPLETED, on_completed, (void *)h, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
                                      (void *)h, MHD_OPTION_END);
  const union MHD_DaemonInfo *info = h->daemon == NULL ? NULL : h->lib.MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD);
  if (info == NULL || uv_poll_init(config->loop, &h->poll, info->epoll_fd) != 0) {
    host_log_printf(config->log, LOG_ERROR, "the HTTP server cannot start");
    if (h->daemon != NULL) {
      h->lib.MHD_stop_daemon(h->daemon);
    }
    close(fd);
    http_free(h);
    return NULL;
  }
  uv_timer_init(config->loop, &h->timer);
  uv_timer_init(config->loop, &h->late);
  uv_idle_init(config->loop, &h->idle);
  h->poll.data = h->timer.data = h->late.data = h->idle.data = h;
  uv_poll_start(&h->poll, UV_READABLE, on_poll);
  uv_timer_start(&h->late, on_late, h->body_ms / 4 + 1, h->body_ms / 4 + 1);
  listener_start(&h->listener, config->loop,
                 &(struct listener_config){
                     .log = config->log, .whom = "HTTP clients", .reserved = config->reserved, .accepted = on_accepted, .arg = h},
                 fd);
  return h;
}

void http_close(struct http *h)
{
  listener_close(&h->listener);
  uv_close((uv_handle_t *)&h->poll, NULL);
  uv_close((uv_handle_t *)&h->timer, NULL);
  uv_close((uv_handle_t *)&h->late, NULL);
  uv_close((uv_handle_t *)&h->idle, NULL);
  list_each (struct exchange, e, &h->waiting, in_waiting) { /* the library must not be stopped with suspended connections */
    clients_forget(h->config.clients, e->ticket);
    resume(e);
  }
  h->lib.MHD_stop_daemon(h->daemon);
  list_each (struct http_connection, p, &h->connections, in_all) {
    tls_relay_close(&p->relay);
  }
}

void http_free(struct http *h)
{
  if (h->lib.handle != NULL) {
    dlclose(h->lib.handle);
  }
  rejected_connections_free(&h->refusals);
  buf_free(&h->scratch);
  free(h);
}
