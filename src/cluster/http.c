/* An HTTP request becomes a request in the cluster (clients_request()), and its connection is suspended until the reply arrives. The
 * library is loaded with dlopen(), so that only members with --http need it installed. */
#include "cluster/http.h"

#include <dlfcn.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/list.h"
#include "base/memory.h"
#include "cluster/client_protocol.h"
#include "json/iter.h"
#include "json/line.h"
#include "json/write.h"

/* Functions of the library, which load() looks up by name. */
#define FUNCTIONS(X)                                                                                                                       \
  X(MHD_start_daemon)                                                                                                                      \
  X(MHD_stop_daemon)                                                                                                                       \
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

/* An HTTP connection. */
struct http_connection {
  struct list in_idle;
  int fd;
};

struct http {
  struct http_config config;
  uint64_t body_ms; /* HTTP_BODY_MS, or idle_ms if that is shorter */
  struct library lib;
  struct MHD_Daemon *daemon;
  uv_poll_t poll;
  uv_timer_t timer;
  uv_idle_t idle;               /* active when a reply has arrived, to send it in the next iteration */
  uv_timer_t late;              /* finds requests without a reply; active while there are unanswered ones */
  struct list waiting;          /* requests in the cluster; their connections are suspended */
  size_t held;                  /* bytes of all request bodies in memory */
  struct list idle_connections; /* connections without a complete request, the longest silent one first */
  unsigned connection_count;    /* number of all connections */
  bool has_closed;              /* a connection has closed since the last MHD_run() */
  struct buf scratch;
};

/* The request behind a path, and the field of the reply that is the response (NULL = the reply's whole body). */
static const struct page {
  const char *path;
  const char *request;
  const char *text;
} pages[] = {
    {"/status", "{\"type\":\"vortex.cluster.status\"}", NULL},
    {"/health", "{\"type\":\"vortex.cluster.health\"}", NULL},
    {"/readyz", "{\"type\":\"vortex.cluster.health\"}", NULL},
    {"/livez", NULL, NULL}, /* without the node: its script may wait for a majority in on_init */
    {"/metrics", "{\"type\":\"vortex.cluster.metrics\"}", "text"},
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

static enum MHD_Result answer(struct http *h, struct MHD_Connection *connection, unsigned status, struct slice body, const char *type)
{
  struct MHD_Response *r = h->lib.MHD_create_response_from_buffer(body.len, (void *)body.ptr, MHD_RESPMEM_MUST_COPY);
  h->lib.MHD_add_response_header(r, "Content-Type", type);
  h->lib.MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
  h->lib.MHD_add_response_header(r, "Cache-Control", "no-store");
  enum MHD_Result result = h->lib.MHD_queue_response(connection, status, r);
  h->lib.MHD_destroy_response(r);
  return result;
}

/* Responds with an error of the server itself: busy, or an invalid request. */
static enum MHD_Result refuse(struct http *h, struct MHD_Connection *connection, unsigned status, const char *text)
{
  struct buf body = {0};
  buf_printf(&body, "{\"type\":\"error\",\"code\":%d,\"text\":", status == 503 ? 11 : 12);
  json_write_string_lossy(&body, slice_of(text, strlen(text)));
  buf_append_str(&body, "}\n");
  enum MHD_Result result = answer(h, connection, status, buf_slice(&body), "application/json");
  buf_free(&body);
  return result;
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

/* Answers requests that have waited too long. The library applies no time-out to suspended connections, so they would stay for ever. */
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
  if (list_is_empty(&h->waiting)) {
    uv_timer_stop(timer);
  }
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

/* Keeps the list of connections, and closes the one that has been idle for longest if few free places are left. At its limit the library
 * accepts no connection at all, so a few clients that never complete a request could keep all others out. After shutdown(), the library
 * closes the connection by itself. */
static void on_connection(void *arg, struct MHD_Connection *connection, void **context, enum MHD_ConnectionNotificationCode code)
{
  struct http *h = arg;
  struct http_connection *p = *context;
  if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
    list_remove(&p->in_idle);
    free(p);
    h->connection_count--;
    h->has_closed = true;
    return;
  }
  *context = p = memory_must(calloc(1, sizeof *p));
  p->fd = h->lib.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
  list_add(&h->idle_connections, &p->in_idle);
  h->connection_count++;
  struct http_connection *oldest = list_first(struct http_connection, &h->idle_connections, in_idle);
  if (oldest != p && h->connection_count > h->config.connections_max - h->config.connections_max / 8) {
    list_remove(&oldest->in_idle);
    shutdown(oldest->fd, SHUT_RDWR);
  }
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

/* The host in a Host header, without port and brackets. */
static struct slice host_of(const char *text)
{
  const char *colon = strrchr(text, ':');
  const char *bracket = strrchr(text, ']');
  size_t len = colon != NULL && (bracket == NULL || colon > bracket) ? (size_t)(colon - text) : strlen(text);
  if (len >= 2 && text[0] == '[' && text[len - 1] == ']') {
    return slice_of(text + 1, len - 2);
  }
  return slice_of(text, len);
}

static bool names_us(const struct http *h, const char *host)
{
  struct slice name = host_of(host);
  const char *own[] = {h->config.address->host, h->config.name, "localhost", "127.0.0.1", "::1"};
  for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
    if (own[i] != NULL && own[i][0] != '\0' && slice_equal(name, slice_of(own[i], strlen(own[i])))) {
      return true;
    }
  }
  return false;
}

/* NULL, or why the request is refused; then *status is set. */
static const char *reject_reason(const struct http *h, struct MHD_Connection *connection, const char *path, const char *method,
                                 const struct page **page, unsigned *status)
{
  const char *host = h->lib.MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
  const char *type = h->lib.MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Type");
  bool is_rpc = strcmp(path, "/rpc") == 0;
  *page = NULL;
  for (size_t i = 0; i < sizeof pages / sizeof *pages; i++) {
    *page = strcmp(path, pages[i].path) == 0 ? &pages[i] : *page;
  }
  if (host == NULL || !names_us(h, host)) {
    *status = 421;
    return "this server has another name (--http-name)";
  }
  if (!is_rpc && *page == NULL) {
    *status = 404;
    return "there are /rpc, /status, /health, /readyz, /livez and /metrics";
  }
  if (strcmp(method, is_rpc ? "POST" : "GET") != 0) {
    *status = 405;
    return is_rpc ? "POST expected" : "GET expected";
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
    return answer(h, e->connection, 200, SLICE("{\"type\":\"alive\"}\n"), "application/json");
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
  if (!uv_is_active((uv_handle_t *)&h->late)) {
    uint64_t pause_ms = h->config.idle_ms / 4 + 1;
    uv_timer_start(&h->late, on_late, pause_ms, pause_ms);
  }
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
  (void)version;
  if (e == NULL) {
    const struct page *page;
    unsigned status;
    const char *wrong = reject_reason(h, connection, path, method, &page, &status);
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
                  e->page != NULL && e->page->text != NULL ? "text/plain; version=0.0.4" : "application/json");
  }
  list_remove(&connection_of(h, connection)->in_idle);
  set_patience(e, h->config.idle_ms);
  return e->refusal == 0
             ? ask(e)
             : refuse(h, connection, e->refusal,
                      e->refusal == 413 ? "the request is larger than --max-line" : "too many large requests arrive at once: try again");
}

static void on_completed(void *arg, struct MHD_Connection *connection, void **context, enum MHD_RequestTerminationCode code)
{
  struct exchange *e = *context;
  (void)code;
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
  do { /* at its limit, the library stops listening. It listens again in the run after the one that has closed a connection */
    h->has_closed = false;
    h->lib.MHD_run(h->daemon);
  } while (h->has_closed);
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
  if (!load(&h->lib, config->log)) {
    close(fd);
    http_free(h);
    return NULL;
  }
  unsigned silent_s = (unsigned)((h->body_ms + 999) / 1000); /* until a request is complete */
  h->daemon = h->lib.MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, on_request, h, MHD_OPTION_LISTEN_SOCKET, fd,
                                      MHD_OPTION_CONNECTION_LIMIT, config->connections_max, MHD_OPTION_CONNECTION_TIMEOUT, silent_s,
                                      MHD_OPTION_NOTIFY_COMPLETED, on_completed, (void *)h, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
                                      (void *)h, MHD_OPTION_END);
  const union MHD_DaemonInfo *info = h->daemon == NULL ? NULL : h->lib.MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD);
  if (info == NULL || uv_poll_init(config->loop, &h->poll, info->epoll_fd) != 0) {
    host_log_printf(config->log, LOG_ERROR, "the HTTP server cannot start");
    if (h->daemon != NULL) {
      h->lib.MHD_stop_daemon(h->daemon); /* closes the socket */
    } else {
      close(fd);
    }
    http_free(h);
    return NULL;
  }
  uv_timer_init(config->loop, &h->timer);
  uv_timer_init(config->loop, &h->late);
  uv_idle_init(config->loop, &h->idle);
  h->poll.data = h->timer.data = h->late.data = h->idle.data = h;
  uv_poll_start(&h->poll, UV_READABLE, on_poll);
  return h;
}

void http_close(struct http *h)
{
  uv_close((uv_handle_t *)&h->poll, NULL);
  uv_close((uv_handle_t *)&h->timer, NULL);
  uv_close((uv_handle_t *)&h->late, NULL);
  uv_close((uv_handle_t *)&h->idle, NULL);
  list_each (struct exchange, e, &h->waiting, in_waiting) { /* the library must not be stopped with suspended connections */
    clients_forget(h->config.clients, e->ticket);
    resume(e);
  }
  h->lib.MHD_stop_daemon(h->daemon);
}

void http_free(struct http *h)
{
  if (h->lib.handle != NULL) {
    dlclose(h->lib.handle);
  }
  buf_free(&h->scratch);
  free(h);
}
