/* Incoming lines: validation, init, requests, replies, forwarded requests. An invalid line is counted and logged, but neither fatal nor
 * answered. */
#include <stdlib.h>

#include "base/encoding.h"
#include "base/memory.h"
#include "node/internal.h"
#include "node/wire.h"
#include "json/iter.h"
#include "json/read.h"

/* ---- what cannot be read ---- */

/* Appends up to 60 bytes of the line around `offset`, with unprintable bytes as dots. */
static void append_excerpt(struct buf *out, struct slice line, size_t offset)
{
  size_t from = offset > 30 ? offset - 30 : 0;
  size_t to = line.len - from > 60 ? from + 60 : line.len;
  buf_append_str(out, from > 0 ? "…" : "");
  for (size_t i = from; i < to; i++) {
    buf_append_char(out, line.ptr[i] >= 0x20 && line.ptr[i] < 0x7F ? line.ptr[i] : '.');
  }
  buf_append_str(out, to < line.len ? "…" : "");
}

void receive_skip(struct node *n, struct slice line, size_t offset, const char *reason)
{
  n->stats.skipped++;
  if (!node_may_warn(n)) {
    return;
  }
  struct buf text = {0};
  buf_printf(&text, "skipped line %llu: %s at byte %zu: ", (unsigned long long)n->stats.received, reason, offset + 1);
  append_excerpt(&text, line, offset);
  node_log_text(n, LOG_WARN, buf_slice(&text));
  buf_free(&text);
}

void node_receive_too_long(struct node *n, struct slice head)
{
  n->stats.received++;
  n->stats.skipped++;
  if (node_may_warn(n)) {
    struct buf text = {0};
    buf_printf(&text, "skipped line %llu: longer than the limit of %zu bytes: ", (unsigned long long)n->stats.received,
               n->config.line_max_bytes);
    append_excerpt(&text, head, 0);
    node_log_text(n, LOG_WARN, buf_slice(&text));
    buf_free(&text);
  }
}

/* ---- init ---- */

static void init_message(const struct json_envelope *e, uint64_t arrival_ns, struct node_message *out)
{
  *out = (struct node_message){
      .src = e->src,
      .dest = e->dest,
      .type = e->type,
      .body = e->body,
      .msg_id = e->msg_id,
      .in_reply_to = e->in_reply_to,
      .arrival_ns = arrival_ns,
  };
}

/* Keeps what is needed to answer init. Returns owned. */
static struct node_request *init_request(const struct json_envelope *e, uint64_t arrival_ns)
{
  struct node_message message;
  init_message(e, arrival_ns, &message);
  struct node_request *request = malloc(node_request_size(&message));
  if (request == NULL) {
    abort();
  }
  node_request_init(request, &message);
  return request;
}

static void answer_init(struct node *n, struct node_request *request)
{
  int error;
  struct buf *line = node_reply_begin(n, request, &error);
  if (line != NULL) {
    buf_append_str(line, "\"type\":\"init_ok\"");
    node_reply_send(n, request);
  }
}

static bool read_name(struct slice value, struct buf *out)
{
  return json_value_string(value, out) && out->len > 0 && out->len <= NODE_NAME_MAX_BYTES;
}

static bool are_names(struct slice array)
{
  struct json_iter it;
  struct slice value;
  struct buf name = {0};
  bool good = array.ptr[0] == '[';
  if (good) {
    json_iter_init(&it, array);
  }
  while (good && json_iter_element(&it, &value)) {
    good = read_name(value, &name);
  }
  buf_free(&name);
  return good;
}

/* Reads node_id (into `id`), and finds the JSON of node_ids and founders (empty = missing). Returns NULL, or what is wrong with the
 * body. */
static const char *read_init(struct slice body, struct buf *id, struct slice *ids, struct slice *founders)
{
  struct slice id_value;
  json_find(body, {SLICE("node_id"), &id_value}, {SLICE("node_ids"), ids}, {SLICE("founders"), founders});
  if (!read_name(id_value, id)) {
    return "node_id is not a name";
  }
  if (ids->len == 0 || ids->ptr[0] != '[') {
    return "node_ids is not an array";
  }
  if (founders->len > 0 && !are_names(*founders)) {
    return "founders holds something that is not a name";
  }
  return are_names(*ids) ? NULL : "node_ids holds something that is not a name";
}

static void learn_founders(struct node *n, struct slice founders)
{
  struct buf name = {0};
  struct json_iter it;
  struct slice value;
  size_t cap = 0;
  json_iter_init(&it, founders);
  while (json_iter_element(&it, &value)) {
    read_name(value, &name);
    struct endpoint *endpoint = endpoints_find(&n->endpoints, buf_slice(&name));
    n->founders = memory_grow(n->founders, &cap, n->founder_count + 1, sizeof(struct endpoint *));
    n->founders[n->founder_count++] = endpoint != NULL ? endpoint : endpoints_remove_member(&n->endpoints, buf_slice(&name));
  }
  buf_free(&name);
}

static void learn_members(struct node *n, struct slice ids)
{
  struct buf name = {0};
  struct json_iter it;
  struct slice value;
  json_iter_init(&it, ids);
  while (json_iter_element(&it, &value)) {
    read_name(value, &name);
    endpoints_add_member(&n->endpoints, buf_slice(&name));
  }
  buf_free(&name);
  endpoints_add_member(&n->endpoints, buf_slice(&n->names));
  n->self = endpoints_find(&n->endpoints, buf_slice(&n->names));
  n->self->heard = true;
  send_prepare(n);
}

static void refuse_start(struct node *n, struct node_request *request, struct slice text)
{
  node_reply_error(n, request, error_protocol_code(ERROR_CRASH), text);
  n->failed = true;
}

static bool knows_skips(const struct node *n)
{
  const struct node_skips *skips = n->config.skips;
  bool known = true;
  for (size_t i = 0; skips != NULL && i < skips->count; i++) {
    struct slice name = skips->list[i].group;
    if (n->replica == NULL || !n->replica->has_group(n, name)) {
      node_log(n, LOG_ERROR, "--skip %.*s:%llu: the script has no Raft group of this name", (int)name.len, name.ptr,
               (unsigned long long)skips->list[i].entry);
      known = false;
    }
  }
  return known;
}

static void release_due(struct node *n, struct op *op)
{
  op_free(n, op);
  send_release(n, NULL);
}

/* Handles the first init: sets the node's identity, starts the service and answers. */
static void start(struct node *n, struct node_request *request, const struct json_envelope *e, struct slice ids, struct slice founders)
{
  learn_members(n, ids);
  if (founders.len > 0) {
    learn_founders(n, founders);
  }
  n->state = NODE_RUNNING;
  if (n->env.disk != NULL) {
    buf_append_slice(&n->init_token, e->id);
  }
  if (n->replica != NULL && n->replica->start(n) != 0) {
    refuse_start(n, request, SLICE("its Raft groups could not start: see the node's log"));
    return;
  }
  if (n->config.hold_ns > 0) {
    n->holding = true;
    op_arm(n, op_new(n, release_due, NULL), n->env.now(n->env.self) + n->config.hold_ns);
  }
  enum node_init_result result = n->behavior.init(n->behavior.self);
  if (result == NODE_INIT_FAILED) {
    refuse_start(n, request, SLICE("the service could not start: see the node's log"));
    return;
  }
  n->ready = n->ready || result == NODE_INIT_DONE;
  if (result == NODE_INIT_DONE && !knows_skips(n)) {
    refuse_start(n, request, SLICE("an entry is to be left out of a Raft group that it does not have: see the node's log"));
    return;
  }
  answer_init(n, request);
}

void receive_init(struct node *n, const struct json_envelope *e, uint64_t arrival_ns)
{
  struct node_request *request = init_request(e, arrival_ns);
  struct slice ids;
  struct slice founders;
  const char *wrong = read_init(e->body, &n->names, &ids, &founders);
  if (n->self == NULL && wrong == NULL) {
    start(n, request, e, ids, founders);
  } else if (n->self == NULL) {
    n->stats.skipped++;
    node_log(n, LOG_ERROR, "init from %.*s cannot be used: %s", (int)e->src.len, e->src.ptr, wrong);
  } else if (wrong == NULL && slice_equal(buf_slice(&n->names), endpoint_name(n->self))) {
    answer_init(n, request);
  } else {
    node_reply_error(n, request, error_protocol_code(ERROR_MALFORMED),
                     wrong != NULL ? slice_of(wrong, strlen(wrong)) : SLICE("this node has been initialized with another id"));
  }
  free(request);
}

/* ---- requests and replies ---- */

/* Refuses a request, unless it is a message that is never answered. */
void receive_refuse(struct node *n, const struct node_message *message, int error, struct slice text)
{
  if (message->msg_id.len == 0 || message->in_reply_to.len > 0 || slice_equal(message->type, SLICE("error"))) {
    return;
  }
  struct node_request *request = malloc(node_request_size(message));
  if (request == NULL) {
    abort();
  }
  node_request_init(request, message);
  node_reply_error(n, request, error_protocol_code(error), text);
  free(request);
}

/* Keeps a request until on_init has ended. */
static void defer_request(struct node *n, struct slice line, const struct node_message *message)
{
  if (n->waiting_count >= NODE_WAITING_MAX || n->waiting_bytes + line.len > NODE_WAITING_MAX_BYTES) {
    if (node_may_warn(n)) {
      node_log(n, LOG_WARN, "refused a message: too many wait for on_init to end");
    }
    receive_refuse(n, message, ERROR_UNAVAILABLE, SLICE("too many requests wait for the node to start"));
    return;
  }
  struct deferred_request *w = malloc(sizeof *w + line.len + 1);
  if (w == NULL) {
    abort();
  }
  *w = (struct deferred_request){.arrival_ns = message->arrival_ns, .len = line.len};
  memcpy(w->line, line.ptr, line.len);
  w->line[line.len] = '\n';
  list_add(&n->waiting, &w->link);
  n->waiting_count++;
  n->waiting_bytes += line.len;
}

/* Only plain digits can be one of our ids. The scanner has refused leading zeros. */
static bool read_id(struct slice token, uint64_t *id)
{
  return wire_read_digits(token.ptr, token.ptr + token.len, id) == token.ptr + token.len;
}

/* Handles a reply to an RPC of this node. False: the id is not one of its RPCs, so the message goes to the service. */
static bool receive_reply(struct node *n, const struct node_message *message, const struct endpoint *from)
{
  uint64_t id;
  if (!read_id(message->in_reply_to, &id) || id < n->first_rpc_id || id >= n->next_rpc_id) {
    return false;
  }
  struct op *op = map_get(&n->ops, id);
  if (op != NULL && op->peer == from) {
    op_complete(n, op, 0, message);
  } else {
    n->stats.late_replies++;
    node_log(n, LOG_DEBUG, "dropped a late reply from %.*s to request %llu", (int)message->src.len, message->src.ptr,
             (unsigned long long)id);
  }
  return true;
}

/* The fields of a forwarded request. Slices borrow from its line. */
struct forward {
  int64_t age_us;
  int64_t hops;
  int64_t number; /* the sender's number for it, from 1; 0 = none */
  int64_t start;  /* random number of the sender's start */
  struct slice client;
  struct slice request;
};

/* NULL, or what is wrong with the body. */
static const char *read_forward(struct slice body, struct forward *f)
{
  struct slice age_us, hops, number, start;
  *f = (struct forward){.age_us = -1, .hops = -1};
  json_find(body, {SLICE("age_us"), &age_us}, {SLICE("client"), &f->client}, {SLICE("hops"), &hops}, {SLICE("number"), &number},
            {SLICE("start"), &start}, {SLICE("request"), &f->request});
  if (age_us.len > 0 && !json_value_integer(age_us, &f->age_us)) {
    return "age_us is not an integer";
  }
  if (hops.len > 0 && !json_value_integer(hops, &f->hops)) {
    return "hops is not an integer";
  }
  if (number.len > 0 && (!json_value_integer(number, &f->number) || f->number < 1)) {
    return "number is not a positive integer";
  }
  if (start.len > 0 && !json_value_integer(start, &f->start)) {
    return "start is not an integer";
  }
  bool fits = f->client.len > 0 && f->age_us >= 0 && f->hops >= 1 && f->hops <= NODE_HOPS_MAX;
  return fits ? NULL : "client, age_us or hops is missing or out of range";
}

/* Extracts the client's request from a forwarded one. NULL, or what is wrong with the body. */
static const char *unwrap(struct node *n, const struct forward *f, struct node_message *message)
{
  struct json_envelope inner;
  struct json_error error;
  if (!read_name(f->client, &n->names)) {
    return "client is no name";
  }
  if (f->request.len == 0 || json_body_scan(f->request, &n->scratch, &inner, &error) != 0) {
    return "request is not a message body";
  }
  uint64_t now = n->env.now(n->env.self);
  uint64_t age_ns = (uint64_t)f->age_us < now / 1000 ? (uint64_t)f->age_us * 1000 : now;
  uint64_t arrived = message->arrival_ns;
  *message = (struct node_message){
      .src = buf_slice(&n->names),
      .dest = endpoint_name(n->self),
      .type = inner.type,
      .body = f->request,
      .msg_id = inner.msg_id,
      .in_reply_to = inner.in_reply_to,
      .arrival_ns = age_ns < arrived ? arrived - age_ns : 0,
      .from_client = true,
      .hops = (unsigned)f->hops,
  };
  return NULL;
}

/* Whether this is a repetition by the network: a forwarded request is handled at most once. */
static bool is_repeated(struct node *n, struct endpoint *from, const struct forward *f)
{
  if (f->number == 0 || f->start == 0) {
    return false;
  }
  if (from->forwarded == NULL) {
    from->forwarded = calloc(1, sizeof *from->forwarded);
    if (from->forwarded == NULL) {
      abort();
    }
  }
  if (dedup_window_add(from->forwarded, f->start, f->number)) {
    return false;
  }
  node_log(n, LOG_DEBUG, "dropped a request that %.*s had forwarded before", (int)from->name_len, from->name);
  return true;
}

/* Replaces *message by the client's request. False: there is nothing to handle. */
static bool receive_forward(struct node *n, struct slice line, const struct json_envelope *e, struct endpoint *from,
                            struct node_message *message)
{
  struct forward f;
  const char *wrong = read_forward(e->body, &f);
  if (wrong == NULL) {
    wrong = unwrap(n, &f, message);
  }
  if (wrong != NULL) {
    receive_skip(n, line, (size_t)(e->body.ptr - line.ptr), wrong);
    return false;
  }
  if (is_repeated(n, from, &f)) {
    return false;
  }
  endpoints_note_sender(&n->endpoints, message->src);
  return true;
}

/* Handles a message after init. `line`: the complete line. */
static void receive_message(struct node *n, struct slice line, const struct json_envelope *e, uint64_t arrival_ns)
{
  struct endpoint *from = endpoints_note_sender(&n->endpoints, e->src);
  if (n->holding) {
    send_release(n, from->kind == ENDPOINT_CLIENT ? NULL : from);
  }
  if (from == n->self && backlog_receive_probe(n, e)) {
    return;
  }
  struct node_message message;
  init_message(e, n->backlog.delay_ns > 0 ? backlog_arrival(n, arrival_ns) : arrival_ns, &message);
  message.from_client = from->kind == ENDPOINT_CLIENT;
  if (e->in_reply_to.len > 0 && receive_reply(n, &message, from)) {
    return;
  }
  if (n->replica != NULL && n->replica->receive(n, line, from, &message)) {
    return;
  }
  if (!n->ready || n->waiting_count > 0) {
    defer_request(n, line, &message);
    return;
  }
  if (from->kind == ENDPOINT_MEMBER && slice_equal(e->type, SLICE(FORWARD_TYPE)) && !receive_forward(n, line, e, from, &message)) {
    return;
  }
  n->behavior.message(n->behavior.self, &message);
}

static void receive_scanned(struct node *n, struct slice line, const struct json_envelope *e, uint64_t arrival_ns)
{
  if (e->src.len > NODE_NAME_MAX_BYTES || e->dest.len > NODE_NAME_MAX_BYTES) {
    receive_skip(n, line, 0, "src or dest is too long a name");
  } else if (slice_equal(e->type, SLICE("init")) && e->in_reply_to.len == 0) {
    receive_init(n, e, arrival_ns);
  } else if (n->self == NULL) {
    receive_skip(n, line, 0, "a message before init");
  } else if (!slice_equal(e->dest, endpoint_name(n->self))) {
    receive_skip(n, line, 0, "dest is another node");
  } else {
    receive_message(n, line, e, arrival_ns);
  }
}

static void receive(struct node *n, struct slice line, uint64_t arrival_ns)
{
  struct json_envelope e;
  struct json_error error;
  if (json_envelope_scan(line, &n->scratch, &e, &error) != 0) {
    receive_skip(n, line, error.offset, error.reason);
  } else {
    receive_scanned(n, line, &e, arrival_ns);
  }
}

void node_receive(struct node *n, struct slice line, uint64_t arrival_ns)
{
  if (n->state > NODE_RUNNING) {
    return;
  }
  if (line.len > 0 && line.ptr[line.len - 1] == '\r') {
    line.len--;
  }
  n->stats.received++;
  /* Any line may have a byte-order mark, since files are concatenated. */
  bool plain = line.len < 2 || (line.ptr[0] == '{' && line.ptr[1] != '\0');
  if (!plain && encoding_detect(&line) != ENCODING_UTF8) {
    receive_skip(n, line, 0, "expected UTF-8, found UTF-16");
  } else if (line.len > n->config.line_max_bytes) {
    n->stats.received--;
    node_receive_too_long(n, slice_of(line.ptr, 60));
  } else if (line.len > 0) {
    receive(n, line, arrival_ns);
  }
  node_stop_if_idle(n);
}

void node_receive_scanned(struct node *n, struct slice line, const struct json_envelope *e, uint64_t arrival_ns)
{
  if (line.len > n->config.line_max_bytes) {
    node_receive(n, line, arrival_ns);
    return;
  }
  if (n->state > NODE_RUNNING) {
    return;
  }
  n->stats.received++;
  receive_scanned(n, line, e, arrival_ns);
  node_stop_if_idle(n);
}

/* ---- requests that waited for on_init ---- */

static void replay_due(struct node *n, struct op *op)
{
  op_free(n, op);
  n->waiting_count = 0; /* or each request would be deferred again */
  list_each (struct deferred_request, w, &n->waiting, link) {
    if (n->state != NODE_STOPPED) {
      receive(n, slice_of(w->line, w->len), w->arrival_ns);
    }
  }
  receive_forget_waiting(n);
}

void node_ready(struct node *n)
{
  if (n->ready) {
    return;
  }
  n->ready = true;
  if (!knows_skips(n)) {
    node_fail(n);
  }
  if (n->waiting_count > 0) {
    op_arm(n, op_new(n, replay_due, NULL), n->env.now(n->env.self));
  }
}

void receive_refuse_waiting(struct node *n)
{
  list_each (struct deferred_request, w, &n->waiting, link) {
    struct json_envelope e;
    struct json_error error;
    if (json_envelope_scan(slice_of(w->line, w->len), &n->scratch, &e, &error) == 0) {
      struct node_message message;
      init_message(&e, w->arrival_ns, &message);
      const struct endpoint *from = endpoints_find(&n->endpoints, e.src);
      message.from_client = from == NULL || from->kind == ENDPOINT_CLIENT;
      receive_refuse(n, &message, ERROR_UNAVAILABLE, SLICE("the node is stopping"));
    }
  }
  receive_forget_waiting(n);
}

void receive_forget_waiting(struct node *n)
{
  list_each (struct deferred_request, w, &n->waiting, link) {
    free(w);
  }
  list_init(&n->waiting);
  n->waiting_count = 0;
  n->waiting_bytes = 0;
}
