/* `vortex-lua call`: sends requests over one connection without waiting for earlier replies, and prints the replies in the order of the
 * requests. Error 11 (temporarily unavailable) is definite: the request was not executed, and is sent again, to the next member. If the
 * connection ends before the reply, the request may have been executed: it is not sent again, and counts as a time-out (error 0). */
#include "app/call_command.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "app/connection.h"
#include "app/options.h"
#include "base/encoding.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cluster/address.h"
#include "lab/run/print.h"
#include "json/envelope.h"
#include "json/iter.h"
#include "json/line.h"
#include "json/write.h"

#define WINDOW     256 /* requests in progress, and replies that wait for an earlier one */
#define READ_BYTES 65536
#define RETRY_MS   50                    /* before a request is sent again */
#define TIMEOUT_NS UINT64_C(5000000000)  /* for a reply, over all members */
#define LONG_NS    UINT64_C(60000000000) /* added for requests that take much work, once they are sent */
#define GRACE_NS                                                                                                                           \
  UINT64_C(1000000000) /* added for a repeated request: without its reply, a definite error would become an indefinite one                 \
                        */
#define RETRY_NS (RETRY_MS * UINT64_C(1000000))

enum {
  EXIT_OK = 0,
  EXIT_REFUSED = 1, /* a reply was an error */
  EXIT_BROKEN = 2,  /* the command line is wrong */
};

struct call_options {
  uint64_t timeout_ns;
  struct tls_files tls;
};

#define AT(field) offsetof(struct call_options, field)

static const char help_command[] = "vortex-lua call --help";
static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua call [options] HOST:PORT[,HOST:PORT...] [BODY]\n"
             "\n"
             "Sends a request to a cluster that `vortex-lua serve` runs, and prints the reply. BODY is a\n"
             "JSON object with a type. Without it, requests are read from standard input, one a line,\n"
             "and are under way together; replies come in their order.\n"
             "\n"
             "A request that a member cannot serve now is sent to the next one. Error 11 means that it had\n"
             "no effect, error 0 that it may have had one.\n"
             "\n"
             "Options:"},
    {"--timeout", "SECONDS", option_positive_seconds, AT(timeout_ns), .help = "for each reply, over all members (default: 5)"},
    {"--tls-cert", "FILE", option_text, AT(tls.cert), .help = "this client's certificate, for a cluster with TLS …"},
    {"--tls-key", "FILE", option_text, AT(tls.key), .help = "… the key to it …"},
    {"--tls-ca", "FILE", option_text, AT(tls.ca), .help = "… and who has to have signed the members' certificates"},
    {"--tls-name", "NAME", option_text, AT(tls.name), .added = true,
     .help = "the name that the member's certificate must have (default: HOST)"},
    OPTION_HELP("this text"),
    OPTION_VERSION("the version"),
    {.help = "\n"
             "Exit status: 0, 1 if a reply was an error, 2 if the command line was wrong.\n"
             "\n"
             "Example:\n"
             "  vortex-lua call 127.0.0.1:8001,127.0.0.1:8002 '{\"type\":\"read\",\"key\":1}'"},
    {0},
};

static const struct command_line command_line = {help_command, rows, .help_column = 21};

enum request_state {
  REQUEST_WAITING, /* to be sent, not before `at_ns` */
  REQUEST_SENT,    /* at `at_ns` */
  REQUEST_ANSWERED,
};

struct request {
  enum request_state state;
  uint64_t id;
  uint64_t at_ns;
  uint64_t deadline_ns;
  struct buf body;  /* JSON object, as given */
  struct buf reply; /* until it is answered: the last error 11; empty = none */
  bool failed;
};

struct call {
  struct connection_targets targets;
  struct connection connection;
  uint64_t refusal_ns[CONNECTION_MEMBERS_MAX]; /* how long each member took for its last error 11 */
  bool try_next_member;                        /* use the next one, once no request is in progress here */
  uint64_t timeout_ns;
  uint64_t longer_ns; /* added to the time limit of a request that has been sent */
  struct buf out;
  struct buf in;
  char farewell[256]; /* text of the last line, if that was an error for no request: why the member ends the connection */
  struct buf input;   /* lines from stdin */
  struct buf raw;     /* bytes from stdin that are not converted to UTF-8 yet */
  bool knows_encoding;
  enum encoding encoding;
  bool input_ended;
  struct request window[WINDOW];
  uint64_t first; /* oldest request that is not printed */
  uint64_t next;
  int status;
  struct buf *to; /* gets the reply; NULL = standard output */
};

static struct request *request_of(struct call *c, uint64_t id)
{
  return &c->window[id % WINDOW];
}

/* ---- requests ---- */

/* Prints the reply as it is; on a terminal, the same JSON with escaped control characters. */
static void print_reply(struct slice reply)
{
  struct buf shown = {0};
  if (isatty(STDOUT_FILENO)) {
    escape_json(&shown, reply);
    reply = buf_slice(&shown);
  }
  printf("%.*s\n", (int)reply.len, reply.ptr);
  buf_free(&shown);
}

/* Ends a request with its `reply`. */
static void answer(struct call *c, struct request *r, bool failed)
{
  r->state = REQUEST_ANSWERED;
  r->failed = failed;
  while (c->first < c->next && request_of(c, c->first)->state == REQUEST_ANSWERED) {
    struct request *done = request_of(c, c->first++);
    if (c->to != NULL) {
      buf_append_slice(c->to, buf_slice(&done->reply));
    } else {
      print_reply(buf_slice(&done->reply));
    }
    c->status |= done->failed ? EXIT_REFUSED : 0;
  }
  fflush(stdout);
}

static void answer_error(struct call *c, struct request *r, int code, const char *text)
{
  buf_clear(&r->reply);
  buf_printf(&r->reply, "{\"type\":\"error\",\"code\":%d,\"text\":", code);
  json_write_string_lossy(&r->reply, slice_of(text, strlen(text)));
  buf_append_char(&r->reply, '}');
  answer(c, r, true);
}

/* Ends a request that no member has executed: with the last member's reason, or else with `why`. */
static void give_up(struct call *c, struct request *r, const char *why)
{
  if (r->reply.len > 0) {
    answer(c, r, true);
  } else {
    answer_error(c, r, 11, why);
  }
}

/* Adds a request with this body. False: it is invalid, and a message is on stderr. */
static bool add_request(struct call *c, struct slice body)
{
  struct json_envelope e;
  struct json_error error;
  struct buf scratch = {0};
  encoding_detect(&body); /* drops the byte-order mark of "$(cat FILE)" */
  size_t lead = json_lead(body);
  body = slice_of(body.ptr + lead, body.len - lead);
  int bad = json_body_scan(body, &scratch, &e, &error);
  buf_free(&scratch);
  if (bad != 0) {
    struct slice shown = utf8_cut(body, 80);
    lab_print(stderr, "vortex-lua: not a request: %s at byte %zu: %.*s", error.reason, error.offset + 1, (int)shown.len, shown.ptr);
    return false;
  }
  struct request *r = request_of(c, c->next);
  r->state = REQUEST_WAITING;
  r->id = c->next++;
  r->at_ns = 0;
  r->deadline_ns = uv_hrtime() + c->timeout_ns;
  buf_clear(&r->reply);
  buf_clear(&r->body);
  buf_append_slice(&r->body, body);
  return true;
}

static void send_request(struct call *c, struct request *r)
{
  size_t begin = c->out.len;
  buf_append_char(&c->out, '{');
  json_end_request(&c->out, begin, buf_slice(&r->body), r->id);
  r->state = REQUEST_SENT;
  r->at_ns = uv_hrtime();
}

/* ---- replies ---- */

/* Appends the reply's body without in_reply_to. */
static void copy_reply(struct slice body, struct buf *out)
{
  struct json_iter it;
  struct slice key;
  struct slice value;
  const char *comma = "";
  buf_append_char(out, '{');
  json_iter_init(&it, body);
  while (json_iter_member(&it, &key, &value)) {
    if (!json_key_is(key, SLICE("in_reply_to"))) {
      buf_printf(out, "%s\"%.*s\":", comma, (int)key.len, key.ptr);
      buf_append_slice(out, value);
      comma = ",";
    }
  }
  buf_append_char(out, '}');
}

static int64_t error_code(struct slice body)
{
  int64_t code = 0;
  json_value_integer(json_member(body, SLICE("code")), &code);
  return code;
}

static void take_result(struct call *c, struct request *r, struct slice body, bool failed)
{
  buf_clear(&r->reply);
  copy_reply(body, &r->reply);
  if (failed && error_code(body) == 11) {
    c->refusal_ns[c->targets.current] = uv_hrtime() - r->at_ns;
    c->try_next_member = c->targets.count > 1;
    r->state = REQUEST_WAITING;
    r->at_ns = uv_hrtime() + RETRY_NS;
  } else {
    answer(c, r, failed);
  }
}

static void take_reply(struct call *c, struct slice line)
{
  struct json_envelope e;
  struct json_error error;
  struct buf scratch = {0};
  int64_t id = -1;
  struct slice body = {0};
  if (json_scan(line, &error) == 0 && line.ptr[0] == '{') {
    body = json_member(line, SLICE("body"));
  }
  bool good = body.len > 0 && json_body_scan(body, &scratch, &e, &error) == 0 && json_value_integer(e.in_reply_to, &id);
  bool known = good && (uint64_t)id >= c->first && (uint64_t)id < c->next && request_of(c, (uint64_t)id)->state == REQUEST_SENT;
  c->farewell[0] = '\0';
  if (known) {
    take_result(c, request_of(c, (uint64_t)id), body, slice_equal(e.type, SLICE("error")));
  } else if (connection_is_turned_away(line)) {
    for (uint64_t sent = c->first; sent < c->next; sent++) {
      if (request_of(c, sent)->state == REQUEST_SENT) {
        take_result(c, request_of(c, sent), body, true);
      }
    }
    c->try_next_member = true;
  } else if (!good && body.len > 0 && slice_equal(json_member(body, SLICE("type")), SLICE("\"error\"")) &&
             json_value_c_string(json_member(body, SLICE("text")), &scratch)) {
    snprintf(c->farewell, sizeof c->farewell, "the member closed the connection: %s", scratch.data);
  }
  buf_free(&scratch);
}

/* False: the connection has ended. */
static bool read_replies(struct call *c)
{
  if (!connection_read(&c->connection, &c->in)) {
    return false;
  }
  size_t begin = 0;
  const char *end;
  while ((end = memchr(c->in.data + begin, '\n', c->in.len - begin)) != NULL) {
    size_t len = (size_t)(end - c->in.data) - begin;
    if (len > 0) {
      take_reply(c, slice_of(c->in.data + begin, len));
    }
    begin += len + 1;
  }
  buf_consume(&c->in, begin);
  return true;
}

/* ---- the connection ---- */

static void close_connection(struct call *c)
{
  buf_clear(&c->in);
  buf_clear(&c->out);
  for (uint64_t id = c->first; id < c->next; id++) {
    struct request *r = request_of(c, id);
    if (r->state == REQUEST_SENT) {
      answer_error(c, r, 0, c->farewell[0] != '\0' ? c->farewell : c->connection.why);
    }
  }
  c->farewell[0] = '\0';
  connection_close(&c->connection);
  c->targets.current = (c->targets.current + c->try_next_member) % c->targets.count;
  c->try_next_member = false;
}

/* Connects for the oldest request. If that fails, so do all requests that have no more time than it had. */
static void open_connection(struct call *c)
{
  struct buf why = {0};
  uint64_t deadline_ns = request_of(c, c->first)->deadline_ns;
  if (!connection_open(&c->connection, &c->targets, deadline_ns, &why)) {
    buf_append_char(&why, '\0');
    while (c->first < c->next && request_of(c, c->first)->deadline_ns <= deadline_ns + RETRY_NS) {
      give_up(c, request_of(c, c->first), why.data);
    }
  }
  buf_free(&why);
}

/* ---- the loop ---- */

static void read_input(struct call *c)
{
  ssize_t n = read(STDIN_FILENO, buf_reserve(&c->raw, READ_BYTES), READ_BYTES);
  c->input_ended = n <= 0;
  c->raw.len += n > 0 ? (size_t)n : 0;
  struct slice text = buf_slice(&c->raw);
  if (!c->knows_encoding) {
    if (text.len < 4 && !c->input_ended) { /* encoding_detect() needs them, and no request is that short */
      return;
    }
    c->encoding = encoding_detect(&text);
    c->knows_encoding = true;
  }
  buf_consume(&c->raw, c->raw.len - text.len + encoding_convert(&c->input, c->encoding, text));
  if (c->input_ended && c->input.len > 0 && c->input.data[c->input.len - 1] != '\n') {
    buf_append_char(&c->input, '\n');
  }
}

static void take_input(struct call *c)
{
  size_t begin = 0;
  while (c->next - c->first < WINDOW) {
    const char *end = c->input.len == 0 ? NULL : memchr(c->input.data + begin, '\n', c->input.len - begin);
    if (end == NULL) {
      break;
    }
    size_t len = (size_t)(end - c->input.data) - begin;
    struct slice line = slice_of(c->input.data + begin, len);
    if (json_lead(line) < len && !add_request(c, line)) {
      c->status = EXIT_REFUSED;
    }
    begin += len + 1;
  }
  buf_consume(&c->input, begin);
}

/* Sends the requests that are due, and fails those whose time is up. Returns whether any request is in progress on this connection. */
static bool tend_requests(struct call *c)
{
  uint64_t now = uv_hrtime();
  bool under_way = false;
  for (uint64_t id = c->first; id < c->next; id++) {
    struct request *r = request_of(c, id);
    bool is_repeated = r->reply.len > 0;
    bool is_due = r->state == REQUEST_WAITING && now >= r->at_ns && c->connection.fd >= 0 && !c->try_next_member;
    uint64_t needed_ns = is_due && is_repeated ? c->refusal_ns[c->targets.current] : 0;
    if (r->state == REQUEST_SENT && now >= r->deadline_ns + c->longer_ns + (is_repeated ? GRACE_NS : 0)) {
      answer_error(c, r, 0, "no reply in time");
      c->try_next_member = c->targets.count > 1;
    } else if (r->state == REQUEST_WAITING && now + needed_ns >= r->deadline_ns) {
      give_up(c, r, "no member can serve it now");
    } else if (is_due) {
      send_request(c, r);
    }
    under_way |= r->state == REQUEST_SENT;
  }
  return under_way;
}

static void run(struct call *c)
{
  while (!c->input_ended || c->input.len > 0 || c->first < c->next) {
    take_input(c);
    if (c->connection.fd < 0 && c->first < c->next && request_of(c, c->first)->at_ns <= uv_hrtime()) {
      open_connection(c);
    }
    bool under_way = tend_requests(c);
    if (c->try_next_member && !under_way) {
      close_connection(c);
      continue;
    }
    struct pollfd polled[] = {
        {.fd = c->connection.fd, .events = connection_events(&c->connection, c->out.len > 0)},
        {.fd = c->input_ended || c->next - c->first == WINDOW ? -1 : STDIN_FILENO, .events = POLLIN},
    };
    if (poll(polled, 2, RETRY_MS) < 0 && errno != EINTR) {
      return;
    }
    if (polled[1].revents != 0) {
      read_input(c);
    }
    if ((polled[0].revents != 0 && !read_replies(c)) || !connection_write(&c->connection, &c->out)) {
      close_connection(c);
    }
  }
}

/* ---- the command line ---- */

static bool take_members(struct call *c, char *text)
{
  for (char *at = text; at != NULL;) {
    char *comma = strchr(at, ',');
    const char *why;
    if (comma != NULL) {
      *comma = '\0';
    }
    if (c->targets.count == CONNECTION_MEMBERS_MAX || !address_parse(at, &c->targets.members[c->targets.count], &why)) {
      lab_print(stderr, "vortex-lua: %s: \"%s\"", c->targets.count == CONNECTION_MEMBERS_MAX ? "too many members" : why, at);
      return false;
    }
    c->targets.count++;
    at = comma != NULL ? comma + 1 + strspn(comma + 1, " ") : NULL;
  }
  return true;
}

/* False: TLS cannot be used; the reason is on stderr. */
static void print_warning(void *arg, const char *text)
{
  (void)arg;
  lab_print(stderr, "vortex-lua: warning: %s", text);
}

static bool take_tls(struct call *c, const struct tls_files *files)
{
  struct buf why = {0};
  if (files->cert == NULL) {
    return true;
  }
  signal(SIGPIPE, SIG_IGN); /* OpenSSL writes to the socket without MSG_NOSIGNAL */
  static bool has_warned;   /* a command may make many requests */
  c->targets.tls = tls_new(files, &why);
  c->targets.tls_files = files;
  if (c->targets.tls != NULL && !files->of_member && !has_warned) {
    has_warned = true;
    tls_warnings(c->targets.tls, files, print_warning, NULL);
  }
  if (c->targets.tls == NULL) {
    lab_print(stderr, "vortex-lua: %.*s", (int)why.len, why.data);
  }
  buf_free(&why);
  return c->targets.tls != NULL;
}

static void free_call(struct call *c)
{
  connection_close(&c->connection);
  tls_free(c->targets.tls);
  for (size_t i = 0; i < WINDOW; i++) {
    buf_free(&c->window[i].body);
    buf_free(&c->window[i].reply);
  }
  buf_free(&c->out);
  buf_free(&c->in);
  buf_free(&c->input);
  buf_free(&c->raw);
  free(c);
}

static struct call *new_call(void)
{
  struct call *c = memory_must(calloc(1, sizeof *c));
  c->connection.fd = -1;
  c->timeout_ns = TIMEOUT_NS;
  c->first = c->next = 1;
  return c;
}

static bool ask(const char *members, const struct tls_files *tls, const char *body, uint64_t longer_ns, struct buf *reply, struct buf *who)
{
  struct call *c = new_call();
  char *copy = memory_must(strdup(members));
  c->to = reply;
  c->longer_ns = longer_ns;
  c->input_ended = true;
  bool good = take_tls(c, tls) && take_members(c, copy) && add_request(c, slice_of(body, strlen(body)));
  if (good) {
    run(c);
    good = c->status == EXIT_OK;
    address_write(&c->targets.members[c->targets.current], who);
  }
  free(copy);
  free_call(c);
  return good;
}

bool app_request(const char *members, const struct tls_files *tls, const char *body, struct buf *reply)
{
  struct buf who = {0};
  bool good = ask(members, tls, body, 0, reply, &who);
  buf_free(&who);
  return good;
}

bool app_request_long(const char *members, const struct tls_files *tls, const char *body, struct buf *reply, struct buf *who)
{
  return ask(members, tls, body, LONG_NS, reply, who);
}

int app_call(int argc, char **argv)
{
  struct call_options o = {.timeout_ns = TIMEOUT_NS};
  int rest;
  enum options_result parsed = command_line_parse(&command_line, &o, argc, argv, &rest);
  if (parsed != OPTIONS_RUN) {
    return parsed == OPTIONS_DONE ? EXIT_OK : EXIT_BROKEN;
  }
  struct call *c = new_call();
  int status = EXIT_BROKEN;
  c->timeout_ns = o.timeout_ns;
  if (rest >= argc || argc - rest > 2) {
    fprintf(stderr, "vortex-lua: HOST:PORT and at most one request expected (%s shows how)\n", help_command);
  } else if (options_tls_complete(&o.tls) && take_tls(c, &o.tls) && take_members(c, argv[rest])) {
    const char *body = argv[rest + 1];
    c->input_ended = body != NULL;
    if (body == NULL || add_request(c, slice_of(body, strlen(body)))) {
      run(c);
      status = c->status;
    }
  }
  free_call(c);
  return status;
}
