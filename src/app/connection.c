/* Races connections to the members, as Happy Eyeballs does with addresses (RFC 8305): each attempt has a head start on the next one, and
 * the first to succeed is used. So a machine without power costs only its head start.
 *
 * The kernel accepts connections for a frozen process, too, and a request sent there must not be repeated elsewhere. So an attempt succeeds
 * only when the member has answered a probe. */
#include "app/connection.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "base/memory.h"
#include "lab/run/print.h"
#include "json/iter.h"
#include "json/scan.h"

#define MS_NS         UINT64_C(1000000)
#define HEAD_START_NS (250 * MS_NS)
#define RETRY_NS      (50 * MS_NS)
#define NOTICE_NS     (500 * MS_NS)
#define POLL_MS       10
#define READ_BYTES    65536
#define ADDRESSES_MAX 8 /* of one host name */

/* Members of every version refuse this type at once, without asking the script. */
#define PROBE "{\"body\":{\"type\":\"vortex.probe\",\"msg_id\":0}}\n"

/* ---- a connection ---- */

void connection_close(struct connection *c)
{
  tls_link_free(c->tls);
  if (c->fd >= 0) {
    close(c->fd);
  }
  c->tls = NULL;
  c->fd = -1;
  c->has_received = false;
}

short connection_events(const struct connection *c, bool has_output)
{
  return POLLIN | (has_output && (c->tls == NULL || !tls_send_wants_read(c->tls)) ? POLLOUT : 0);
}

/* Judges the result of recv() or send(). */
static bool goes_on(struct connection *c, ssize_t n)
{
  if (n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR))) {
    return true;
  }
  if (n == 0 || errno == ECONNRESET || errno == EPIPE) {
    snprintf(c->why, sizeof c->why, "the member closed the connection%s",
             c->has_received ? ""
             : c->tls != NULL
                 ? " without a reply. Check that this is its --client port, and that its --tls-ca has signed this certificate"
                 : " without a reply. Check that it still runs, that this is its --client port, and whether it needs --tls-cert");
  } else {
    snprintf(c->why, sizeof c->why, "%s", c->tls != NULL && errno == EPROTO ? tls_link_why(c->tls) : strerror(errno));
  }
  return false;
}

bool connection_read(struct connection *c, struct buf *in)
{
  char *to = buf_reserve(in, READ_BYTES + 1); /* the JSON scanner reads one byte more */
  ssize_t n = c->tls != NULL ? tls_recv(c->tls, to, READ_BYTES) : recv(c->fd, to, READ_BYTES, 0);
  if (n > 0 && !c->has_received && to[0] != '{') {
    snprintf(c->why, sizeof c->why, "the answer is not JSON. Check that this is a member's --client port, and whether it needs --tls-cert");
    return false;
  }
  in->len += n > 0 ? (size_t)n : 0;
  c->has_received |= n > 0;
  return goes_on(c, n);
}

bool connection_write(struct connection *c, struct buf *out)
{
  if (out->len == 0) {
    return true;
  }
  ssize_t n = c->tls != NULL ? tls_send(c->tls, out->data, out->len) : send(c->fd, out->data, out->len, MSG_NOSIGNAL);
  if (n > 0) {
    buf_consume(out, (size_t)n);
  }
  return goes_on(c, n);
}

bool connection_is_turned_away(struct slice line)
{
  struct json_error error;
  struct slice head = SLICE("\"this member has too many clients");
  struct slice body = json_scan(line, &error) == 0 ? json_member(line, SLICE("body")) : SLICE("");
  struct slice text = json_member(body, SLICE("text"));
  return json_member(body, SLICE("in_reply_to")).len == 0 && text.len > head.len && memcmp(text.ptr, head.ptr, head.len) == 0;
}

/* ---- host names ---- */

struct endpoint {
  struct sockaddr_storage address;
  socklen_t len; /* 0 = none */
};

struct resolved {
  int error; /* of getaddrinfo() */
  struct endpoint endpoints[ADDRESSES_MAX];
};

static struct resolved resolve(const struct address *a, int flags)
{
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
  struct addrinfo *found = NULL;
  struct resolved r = {.error = getaddrinfo(a->host[0] != '\0' ? a->host : "localhost", a->port, &hints, &found)};
  if (r.error == 0) {
    const struct addrinfo *at = found;
    for (size_t i = 0; at != NULL && i < ADDRESSES_MAX; i++, at = at->ai_next) {
      memcpy(&r.endpoints[i].address, at->ai_addr, at->ai_addrlen);
      r.endpoints[i].len = at->ai_addrlen;
    }
    freeaddrinfo(found);
  }
  return r;
}

struct lookup {
  struct address address;
  int fd;
};

static void *run_lookup(void *arg)
{
  struct lookup *l = arg;
  struct resolved r = resolve(&l->address, 0);
  send(l->fd, &r, sizeof r, MSG_NOSIGNAL); /* fails if the race is over */
  close(l->fd);
  free(l);
  return NULL;
}

/* getaddrinfo() has no deadline, so a thread calls it that nobody waits for. Returns a socket that gets a struct resolved, or -1 with
 * errno. */
static int start_lookup(const struct address *a)
{
  int fds[2];
  pthread_t thread;
  sigset_t all;
  sigset_t before;
  if (socketpair(AF_UNIX, SOCK_DGRAM, 0, fds) != 0) {
    return -1;
  }
  struct lookup *l = memory_must(malloc(sizeof *l));
  *l = (struct lookup){*a, fds[1]};
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  int error = pthread_create(&thread, NULL, run_lookup, l);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (error != 0) {
    close(fds[0]);
    close(fds[1]);
    free(l);
    errno = error;
    return -1;
  }
  pthread_detach(thread);
  return fds[0];
}

/* ---- the race ---- */

enum attempt_state {
  ATTEMPT_WAITING, /* until start_ns */
  ATTEMPT_RESOLVING,
  ATTEMPT_CONNECTING,
  ATTEMPT_PROBING,
  ATTEMPT_WON,
};

/* One for each member, and one more for each further address of its host name. */
struct attempt {
  enum attempt_state state;
  size_t member;
  uint64_t start_ns;
  struct endpoint endpoint;
  struct connection connection; /* `why` is empty until it has failed */
  bool is_rejected;             /* it was connected when it failed last: a wrong port or certificate, which waiting does not mend */
  struct buf in;
  struct buf out;
};

struct race {
  const struct connection_targets *targets;
  uint64_t head_start_ns;
  size_t count;
  struct attempt attempts[]; /* ADDRESSES_MAX for each member */
};

static bool has_failed(const struct attempt *a)
{
  return a->connection.why[0] != '\0';
}

/* Schedules a repetition, and lets the next attempt start at once. `why`: NULL = the member has ended the connection. */
static void fail(struct race *r, struct attempt *a, const char *why)
{
  if (why != NULL) {
    snprintf(a->connection.why, sizeof a->connection.why, "%s", why);
  }
  connection_close(&a->connection);
  a->is_rejected = why == NULL;
  a->state = ATTEMPT_WAITING;
  a->start_ns = uv_hrtime() + RETRY_NS;
  struct attempt *next = NULL;
  for (struct attempt *b = r->attempts; b < r->attempts + r->count; b++) {
    if (b->state == ATTEMPT_WAITING && !has_failed(b) && (next == NULL || b->member == a->member)) {
      next = b;
    }
  }
  if (next != NULL) {
    next->start_ns = 0;
  }
}

static struct attempt *add_attempt(struct race *r, size_t member, size_t rank)
{
  struct attempt *a = &r->attempts[r->count++];
  *a = (struct attempt){.member = member, .start_ns = uv_hrtime() + rank * r->head_start_ns, .connection = {.fd = -1}};
  return a;
}

static void start(struct race *r, struct attempt *a)
{
  const struct endpoint *e = &a->endpoint;
  int yes = 1;
  int fd = e->len == 0 ? start_lookup(&r->targets->members[a->member]) : socket(e->address.ss_family, SOCK_STREAM, 0);
  a->connection.fd = fd;
  a->state = e->len == 0 ? ATTEMPT_RESOLVING : ATTEMPT_CONNECTING;
  if (fd < 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0 ||
      (e->len > 0 && connect(fd, (const struct sockaddr *)&e->address, e->len) != 0 && errno != EINPROGRESS)) {
    fail(r, a, strerror(errno));
  } else if (e->len > 0) {
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  }
}

static void on_resolved(struct race *r, struct attempt *a)
{
  struct resolved found = {.error = EAI_AGAIN};
  if (recv(a->connection.fd, &found, sizeof found, 0) < 0 || found.error != 0) {
    fail(r, a, gai_strerror(found.error));
    return;
  }
  for (size_t i = 1; i < ADDRESSES_MAX && found.endpoints[i].len > 0; i++) {
    add_attempt(r, a->member, i)->endpoint = found.endpoints[i];
  }
  connection_close(&a->connection);
  a->endpoint = found.endpoints[0];
  start(r, a);
}

static void on_connected(struct race *r, struct attempt *a)
{
  struct tls *tls = r->targets->tls;
  int error = 0;
  socklen_t len = sizeof error;
  getsockopt(a->connection.fd, SOL_SOCKET, SO_ERROR, &error, &len);
  if (error != 0) {
    fail(r, a, strerror(error));
    return;
  }
  a->connection.tls = tls != NULL ? memory_must(tls_link_new(tls, a->connection.fd, true)) : NULL;
  /* With one member there is nothing to choose. But only an answer shows that a certificate was accepted. */
  a->state = r->targets->count > 1 || tls != NULL ? ATTEMPT_PROBING : ATTEMPT_WON;
  buf_clear(&a->in);
  buf_clear(&a->out);
  buf_append_str(&a->out, PROBE);
}

/* Checks the name in the member's certificate, before any request is sent. `line` is its answer to the probe. False: `why` is set. */
static bool check_name(const struct connection_targets *targets, struct attempt *a, struct slice line)
{
  static bool has_warned; /* a command may connect many times */
  struct tls_link *link = a->connection.tls;
  if (link == NULL || targets->tls_files->of_member) {
    return true;
  }
  const char *wanted = targets->tls_files->name;
  const char *host = wanted != NULL ? wanted : targets->members[a->member].host;
  struct json_error error;
  struct buf id = {0};
  bool has_id = json_scan(line, &error) == 0 && json_value_c_string(json_member(line, SLICE("src")), &id);
  enum tls_host found = tls_link_check_host(link, host[0] != '\0' ? host : "localhost", has_id ? id.data : "");
  buf_free(&id);
  if (found == TLS_HOST_DIFFERS || (found == TLS_HOST_UNNAMED && wanted != NULL && !tls_link_names(link, wanted))) {
    snprintf(a->connection.why, sizeof a->connection.why, "%s", tls_link_why(link));
    return false;
  }
  if (found == TLS_HOST_UNNAMED && wanted == NULL && !has_warned) {
    has_warned = true;
    lab_print(stderr,
              "vortex-lua: warning: the certificate of %s has no host names, so any server of this authority could answer. Give it a "
              "subjectAltName, or give the member's id as --tls-name",
              host);
  }
  return true;
}

static void probe(struct race *r, struct attempt *a)
{
  bool is_open = connection_read(&a->connection, &a->in);
  const char *end = is_open ? memchr(a->in.data, '\n', a->in.len) : NULL;
  if (end != NULL && connection_is_turned_away(slice_of(a->in.data, (size_t)(end - a->in.data)))) {
    fail(r, a, "this member has too many clients");
  } else if (end != NULL && !check_name(r->targets, a, slice_of(a->in.data, (size_t)(end - a->in.data)))) {
    fail(r, a, NULL);
  } else if (end != NULL) {
    a->state = ATTEMPT_WON;
  } else if (a->in.len > READ_BYTES) {
    fail(r, a, "the answer is not that of a member");
  } else if (!is_open || !connection_write(&a->connection, &a->out)) {
    fail(r, a, NULL);
  }
}

/* Waits a moment, and advances all attempts. Returns the winner, or NULL. */
static struct attempt *advance(struct race *r)
{
  struct pollfd polled[CONNECTION_MEMBERS_MAX * ADDRESSES_MAX];
  size_t count = r->count;
  for (size_t i = 0; i < count; i++) {
    struct attempt *a = &r->attempts[i];
    if (a->state == ATTEMPT_WAITING && a->start_ns <= uv_hrtime()) {
      start(r, a);
    }
    polled[i] = (struct pollfd){a->connection.fd, connection_events(&a->connection, a->state == ATTEMPT_CONNECTING || a->out.len > 0), 0};
  }
  poll(polled, count, POLL_MS);
  for (size_t i = 0; i < count; i++) {
    struct attempt *a = &r->attempts[i];
    if (polled[i].revents != 0) {
      (a->state == ATTEMPT_RESOLVING ? on_resolved : a->state == ATTEMPT_CONNECTING ? on_connected : probe)(r, a);
    }
    if (a->state == ATTEMPT_WON) {
      return a;
    }
  }
  return NULL;
}

/* The attempt that says most about the member of `first`: one that got through, if there is one. */
static const struct attempt *furthest(const struct race *r, const struct attempt *first)
{
  for (const struct attempt *a = first; a < r->attempts + r->count; a++) {
    if (a->member == first->member && (a->is_rejected || a->state == ATTEMPT_PROBING)) {
      return a;
    }
  }
  return first;
}

static void write_reasons(const struct race *r, struct buf *out)
{
  for (size_t i = 0; i < r->targets->count; i++) {
    const struct attempt *a = furthest(r, &r->attempts[i]);
    buf_printf(out, "%scannot reach ", i > 0 ? "; " : "");
    address_write(&r->targets->members[a->member], out);
    buf_printf(out, ": %s",
               has_failed(a)                   ? a->connection.why
               : a->state == ATTEMPT_RESOLVING ? "the name server does not answer"
               : a->state == ATTEMPT_PROBING   ? "the port is open, but the member does not answer"
                                               : "the machine does not answer");
  }
}

/* Returns the winner, or NULL. A refused port is tried until the deadline: its member may be starting. */
static struct attempt *run_race(struct race *r, uint64_t deadline_ns)
{
  uint64_t notice_ns = uv_hrtime() + NOTICE_NS;
  for (;;) {
    struct attempt *winner = advance(r);
    bool all_down = true;
    bool all_rejected = true;
    for (size_t i = 0; i < r->targets->count; i++) {
      const struct attempt *a = furthest(r, &r->attempts[i]);
      all_down &= has_failed(a) && a->state == ATTEMPT_WAITING;
      all_rejected &= a->is_rejected;
    }
    if (winner != NULL || all_rejected || uv_hrtime() >= deadline_ns) {
      return winner;
    }
    if (all_down && uv_hrtime() >= notice_ns) {
      struct buf text = {0};
      write_reasons(r, &text);
      lab_print(stderr, "vortex-lua: %.*s. Still trying", (int)text.len, text.data);
      buf_free(&text);
      notice_ns = UINT64_MAX;
    }
  }
}

bool connection_open(struct connection *c, struct connection_targets *targets, uint64_t deadline_ns, struct buf *why)
{
  struct race *r = memory_must(calloc(1, sizeof *r + targets->count * ADDRESSES_MAX * sizeof *r->attempts));
  uint64_t now = uv_hrtime();
  uint64_t share_ns = deadline_ns > now ? (deadline_ns - now) / (targets->count + 1) : 0;
  r->targets = targets;
  r->head_start_ns = share_ns < HEAD_START_NS ? share_ns : HEAD_START_NS;
  for (size_t i = 0; i < targets->count; i++) {
    size_t member = (targets->current + i) % targets->count;
    add_attempt(r, member, i)->endpoint = resolve(&targets->members[member], AI_NUMERICHOST).endpoints[0];
  }
  const struct attempt *winner = run_race(r, deadline_ns);
  bool won = winner != NULL;
  if (won) {
    *c = winner->connection;
    targets->current = winner->member;
  } else {
    write_reasons(r, why);
  }
  for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++) {
    if (a != winner) {
      connection_close(&a->connection);
    }
    buf_free(&a->in);
    buf_free(&a->out);
  }
  free(r);
  return won;
}
