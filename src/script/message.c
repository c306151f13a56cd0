/* The msg object and the life of a request: handler, reply, error, forwarding.
 *
 * A msg is a userdata with the data needed for a reply and the JSON text of the body. The body becomes a Lua table only when a handler
 * reads it. */
#include <stdlib.h>

#include "script/codec.h"
#include "script/guard.h"
#include "script/internal.h"
#include "json/write.h"

#define COLLECT_DELAY_NS (500 * NODE_MS_NS) /* delay of the collection that reveals unanswered requests */
#define COLLECT_MAX_KB   (16 << 10)         /* larger heaps wait for a regular collection: a full one takes too long */

struct message {
  struct handler *handler; /* NULL = the default handler */
  uint32_t type_at;        /* offset into the request's text */
  uint32_t type_len;
  uint32_t body_at;
  uint32_t body_len; /* a newline follows the body */
  bool decoded;      /* the user value holds the decoded body */
};

/* The userdata holds this struct and then a struct node_request, whose text is followed by type, body and a newline. */
static inline struct node_request *request_of(const struct message *m)
{
  return (struct node_request *)(uintptr_t)(m + 1);
}

static struct slice message_type(const struct message *m)
{
  return slice_of(request_of(m)->text + m->type_at, m->type_len);
}

struct slice message_subject(const struct task *t)
{
  return message_type(t->subject);
}

static struct slice message_body(const struct message *m)
{
  return slice_of(request_of(m)->text + m->body_at, m->body_len);
}

static struct position handler_position(const struct message *m)
{
  return m->handler != NULL ? m->handler->position : (struct position){""};
}

static const char *handler_name(const struct message *m)
{
  return m->handler != NULL ? m->handler->name : "message";
}

static struct message *push_message(struct script *s, lua_State *L, const struct node_message *in, struct handler *handler)
{
  size_t size = sizeof(struct message) + node_request_size(in) + in->type.len + in->body.len + 1;
  struct message *m = lua_newuserdatauv(L, size, 1);
  m->handler = handler;
  m->decoded = false;
  node_request_init(request_of(m), in);
  m->type_at = request_of(m)->src_len + request_of(m)->msg_id_len;
  m->type_len = (uint32_t)in->type.len;
  m->body_at = m->type_at + m->type_len;
  m->body_len = (uint32_t)in->body.len;
  memcpy(request_of(m)->text + m->type_at, in->type.ptr, in->type.len);
  memcpy(request_of(m)->text + m->body_at, in->body.ptr, in->body.len);
  request_of(m)->text[m->body_at + m->body_len] = '\n';
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->message_mt_ref);
  lua_setmetatable(L, -2);
  return m;
}

/* Pushes the body as a table, the same one at each call. `index` is the msg. */
static void push_body(lua_State *L, int index, struct message *m)
{
  if (m->decoded) {
    lua_getiuservalue(L, index, 1);
    return;
  }
  index = lua_absindex(L, index);
  codec_decode(script_of(L), L, message_body(m));
  lua_pushvalue(L, -1);
  lua_setiuservalue(L, index, 1);
  m->decoded = true;
}

/* ---- replies ---- */

/* Replies with an error, if the request still expects a reply. */
static void answer_error(struct script *s, struct message *m, long long code, struct slice text)
{
  bool is_error = slice_equal(message_type(m), SLICE("error")); /* an error is never answered with an error */
  if (!is_error && !request_of(m)->answered && request_of(m)->msg_id_len > 0) {
    node_reply_error(s->node, request_of(m), code, text);
  }
}

/* Runs the reply checker of --check. Returns NULL if the reply is valid, else a text on top of L's stack. */
static const char *complaint(struct script *s, lua_State *L, int msg_index, struct message *m, int reply_index)
{
  /* Schemas exist only for replies to Maelstrom's clients; messages between nodes are the script's own. */
  if (s->check_ref == LUA_NOREF || !request_of(m)->from_client) {
    return NULL;
  }
  struct slice type = message_type(m);
  reply_index = lua_absindex(L, reply_index);
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->check_ref);
  lua_pushlstring(L, type.ptr, type.len);
  push_body(L, msg_index, m);
  lua_pushvalue(L, reply_index);
  if (lua_pcall(L, 3, 1, 0) != LUA_OK || lua_type(L, -1) == LUA_TSTRING) {
    return script_tostring(L, -1, NULL);
  }
  lua_pop(L, 1);
  return NULL;
}

#define UNENCODABLE 1 /* result of answer(); *error has the reason */

/* Sends the table at `reply_index` as the reply. Returns 0, UNENCODABLE, or an error of node_reply_begin. */
static int answer(struct script *s, lua_State *L, int msg_index, struct message *m, int reply_index, struct codec_error *error)
{
  int refused;
  int top = lua_gettop(L);
  const char *wrong = request_of(m)->answered || request_of(m)->msg_id_len == 0 ? NULL : complaint(s, L, msg_index, m, reply_index);
  if (wrong != NULL) {
    struct slice type = message_type(m);
    struct position where = handler_position(m);
    mistakes_locate(L, &where);
    node_log(s->node, LOG_ERROR, "check: the reply to \"%.*s\" would be refused: %s\n\t(at %s)", (int)type.len, type.ptr, wrong,
             where.text);
    answer_error(s, m, error_protocol_code(ERROR_CRASH), slice_of(wrong, strlen(wrong)));
    lua_settop(L, top);
    return 0;
  }
  struct slice ok = m->handler != NULL ? buf_slice(&m->handler->ok) : (struct slice){0};
  bool wanted = !request_of(m)->answered && request_of(m)->msg_id_len > 0;
  struct buf *body = wanted ? script_encode_body(s, L, reply_index, ok, CODEC_REPLY, error) : NULL;
  if (wanted && body == NULL) {
    return UNENCODABLE;
  }
  struct buf *line = node_reply_begin(s->node, request_of(m), &refused); /* if no reply is expected, this returns NULL and the reason */
  if (line == NULL) {
    return refused;
  }
  assert(body != NULL); /* a line exists only if a reply is expected */
  buf_append_slice(line, buf_slice(body));
  node_reply_send(s->node, request_of(m));
  return 0;
}

static struct message *check_message(lua_State *L)
{
  struct script *s = script_of(L);
  struct message *m = lua_touserdata(L, 1);
  if (m != NULL && lua_getmetatable(L, 1)) {
    const void *mt = lua_topointer(L, -1);
    lua_pop(L, 1);
    if (mt == s->message_mt || mt == s->unanswered_mt) {
      return m;
    }
  }
  luaL_typeerror(L, 1, "vortex.message");
  return NULL;
}

/* Lua: msg:reply(body) */
static int message_reply(lua_State *L)
{
  struct script *s = script_of(L);
  struct message *m = check_message(L);
  luaL_checktype(L, 2, LUA_TTABLE);
  lua_settop(L, 2);
  struct codec_error error;
  codec_error_init(&error);
  int result = answer(s, L, 1, m, 2, &error);
  if (result == UNENCODABLE) {
    return luaL_error(L, "reply: %s: %s", error.path, error.reason);
  }
  if (result == ERROR_ANSWERED) {
    return luaL_error(L, "reply: this request has been answered or forwarded already");
  }
  return 0;
}

/* Lua: msg:forward(dest) */
static int message_forward(lua_State *L)
{
  struct script *s = script_of(L);
  struct message *m = check_message(L);
  size_t len;
  const char *dest = luaL_checklstring(L, 2, &len);
  int result = node_forward(s->node, request_of(m), slice_of(dest, len), message_body(m));
  switch (result) {
  case ERROR_DESTINATION:
    return luaL_error(L, "forward: \"%s\" is not another member of the cluster", dest);
  case ERROR_ANSWERED:
    return luaL_error(L, "forward: this request has been answered or forwarded already");
  case ERROR_NOT_SUPPORTED:
    return luaL_error(L, "forward: only a client's request can be forwarded");
  case ERROR_TOO_LARGE:
    return luaL_error(L, "forward: this request has been forwarded %d times already", NODE_HOPS_MAX);
  default:
    return 0;
  }
}

static int message_index(lua_State *L)
{
  struct message *m = check_message(L);
  size_t len;
  const char *key = luaL_checklstring(L, 2, &len);
  if (len == 4 && memcmp(key, "body", 4) == 0) {
    push_body(L, 1, m);
  } else if (len == 4 && memcmp(key, "type", 4) == 0) {
    lua_pushlstring(L, request_of(m)->text + m->type_at, m->type_len);
  } else if (len == 3 && memcmp(key, "src", 3) == 0) {
    lua_pushlstring(L, request_of(m)->text, request_of(m)->src_len);
  } else if (len == 4 && memcmp(key, "dest", 4) == 0) {
    struct slice id = node_id(script_of(L)->node);
    lua_pushlstring(L, id.ptr, id.len);
  } else {
    lua_rawgeti(L, LUA_REGISTRYINDEX, script_of(L)->message_mt_ref);
    lua_pushvalue(L, 2);
    if (lua_rawget(L, -2) == LUA_TNIL) {
      mistakes_note_missing(L, "msg", key, &script_of(L)->missing);
    }
  }
  return 1;
}

static int message_newindex(lua_State *L)
{
  return luaL_error(L, "a msg cannot be changed (field \"%s\")", luaL_tolstring(L, 2, NULL));
}

static int message_tostring(lua_State *L)
{
  struct message *m = check_message(L);
  lua_pushliteral(L, "msg ");
  lua_pushlstring(L, request_of(m)->text + m->type_at, m->type_len);
  lua_pushliteral(L, " from ");
  lua_pushlstring(L, request_of(m)->text, request_of(m)->src_len);
  lua_concat(L, 4);
  return 1;
}

/* Runs when a request can no longer be answered. Only a msg that its handler left unanswered has this __gc metamethod. */
static int message_gc(lua_State *L)
{
  struct message *m = check_message(L);
  struct script *s = script_of(L);
  if (!request_of(m)->answered && m->handler != NULL && !m->handler->warned) {
    m->handler->warned = true;
    node_log(s->node, LOG_WARN,
             "a request of type \"%s\" ended unanswered: its handler returned nothing and nobody called msg:reply (%s; said once per type)",
             m->handler->name, m->handler->position.text);
    mistakes_report(
        s, SCRIPT_UNANSWERED, &m->handler->position,
        "the handler for \"%s\" returned nothing, and the request ended unanswered: return a table ({} is enough) or call msg:reply",
        m->handler->name);
  }
  return 0;
}

static const luaL_Reg message_meta[] = {
    {"__index", message_index}, {"__newindex", message_newindex}, {"__tostring", message_tostring},
    {"reply", message_reply},   {"forward", message_forward},     {NULL, NULL},
};

void message_open(struct script *s)
{
  lua_State *L = s->L;
  luaL_newmetatable(L, MESSAGE_MT);
  luaL_setfuncs(L, message_meta, 0);
  guard_message(L);
  s->message_mt = lua_topointer(L, -1);
  s->message_mt_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  /* The metatable for unanswered msgs. Only it has a finaliser, which would be too slow for every msg. */
  lua_newtable(L);
  luaL_setfuncs(L, message_meta, 0);
  guard_message(L);
  lua_pushliteral(L, "vortex.message");
  lua_setfield(L, -2, "__name");
  lua_pushcfunction(L, message_gc);
  lua_setfield(L, -2, "__gc");
  s->unanswered_mt = lua_topointer(L, -1);
  s->unanswered_mt_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}

/* The handler has returned nothing. The script may still hold the msg and reply later; if it does not, the msg's finaliser logs a
 * warning, once per type. A collection is scheduled so that this happens soon. */
static void warn_when_unanswered(struct script *s, lua_State *L, struct message *m)
{
  if (request_of(m)->answered || request_of(m)->msg_id_len == 0 || m->handler == NULL || m->handler->warned) {
    return;
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, s->unanswered_mt_ref);
  lua_setmetatable(L, 1);
  if (!s->collect_due && lua_gc(s->L, LUA_GCCOUNT) < COLLECT_MAX_KB) {
    s->collect_due = true;
    node_timer(s->node, COLLECT_DELAY_NS, &s->collect_waiter);
  }
}

void message_collect(struct script *s)
{
  s->collect_due = false;
  lua_gc(s->L, LUA_GCCOLLECT);
}

/* ---- the handler's task ---- */

/* The handler's result cannot be sent. Its return statement has left the stack, so the error names the handler's first line. Pops the
 * reason from the main stack. */
static void reject_result(struct script *s, struct message *m)
{
  struct position where = handler_position(m);
  const char *reason = lua_tostring(s->L, -1);
  const char *text = lua_pushfstring(s->L, "%s%s%s", where.text, where.text[0] != '\0' ? ": " : "", reason);
  mistakes_report(s, SCRIPT_UNSENDABLE, &where, "%s", reason);
  node_log(s->node, LOG_ERROR, "error in the handler for \"%s\": %s", handler_name(m), text);
  answer_error(s, m, error_protocol_code(ERROR_CRASH), slice_of(text, strlen(text)));
  lua_pop(s->L, 2);
}

static void warn_of_second_reply(struct script *s, const struct message *m)
{
  static const char text[] = "returned a reply to a request that was answered or forwarded already";
  struct position where = handler_position(m);
  mistakes_report(s, SCRIPT_UNSENDABLE, &where, "the handler for \"%s\" %s", handler_name(m), text);
  if (node_may_warn(s->node)) {
    node_log(s->node, LOG_WARN, "a handler for \"%s\" %s (%s)", handler_name(m), text, where.text);
  }
}

void message_finish(struct script *s, struct task *t)
{
  struct message *m = t->subject;
  lua_State *L = t->co;
  if (lua_gettop(L) > 2) { /* only the first result counts; others could fill the stack */
    lua_settop(L, 2);
  }
  int type = lua_type(L, 2); /* LUA_TNONE if nothing was returned */
  if (type == LUA_TTABLE) {
    struct codec_error error;
    codec_error_init(&error);
    int result = answer(s, L, 1, m, 2, &error);
    if (result == UNENCODABLE) {
      /* The encoder's own texts stay as they are: they can be results of apply, which all versions must agree on. */
      bool may_be_set = strstr(error.reason, " keys") != NULL || strstr(error.reason, "holes") != NULL;
      lua_pushfstring(s->L, "reply to \"%s\": %s: %s%s", handler_name(m), error.path, error.reason,
                      may_be_set ? "; to send a set, collect its keys in a list, or use vortex.set() and its :array()" : "");
      reject_result(s, m);
    } else if (result == ERROR_ANSWERED) {
      warn_of_second_reply(s, m);
    }
  } else if (type == LUA_TNIL || type == LUA_TNONE) {
    warn_when_unanswered(s, L, m);
  } else {
    lua_pushfstring(s->L, "a handler returns a table (the reply) or nil, not a %s", lua_typename(L, type));
    reject_result(s, m);
  }
}

void message_fail(struct script *s, struct task *t)
{
  struct message *m = t->subject;
  lua_State *L = s->L;
  long long code = error_protocol_code(ERROR_CRASH);
  bool remote = false;
  struct slice text = {0};
  const char *name = handler_name(m);
  if (errors_get(L, -1, &code, &remote, &text) && !remote) {
    node_log(s->node, LOG_DEBUG, "request \"%s\" answered with error %lld: %.*s", name, code, (int)text.len, text.ptr);
    answer_error(s, m, code, text);
    return;
  }
  char what[512]; /* not on the heap: without memory, Lua jumps out of the call */
  snprintf(what, sizeof what, "the handler for \"%s\"", name);
  task_log_error(s, t, what, handler_position(m));
  size_t len;
  const char *message = lua_tolstring(L, -1, &len);
  answer_error(s, m, error_protocol_code(ERROR_CRASH), slice_of(message, len));
  lua_pop(L, 1);
}

/* ---- dispatch ---- */

static void refuse(struct script *s, const struct node_message *in, int error, const char *text)
{
  if (in->msg_id.len == 0 || in->in_reply_to.len > 0 || slice_equal(in->type, SLICE("error"))) {
    return;
  }
  struct node_request *request = memory_must(malloc(node_request_size(in)));
  node_request_init(request, in);
  node_reply_error(s->node, request, error_protocol_code(error), slice_of(text, strlen(text)));
  free(request);
}

static void unknown(struct script *s, const struct node_message *in)
{
  node_log(s->node, LOG_DEBUG, "no handler for type \"%.*s\" from %.*s", (int)in->type.len, in->type.ptr, (int)in->src.len, in->src.ptr);
  struct buf text = {0};
  buf_printf(&text, "no handler for type \"%.*s\"", (int)in->type.len, in->type.ptr);
  buf_append_char(&text, '\0');
  refuse(s, in, ERROR_NOT_SUPPORTED, text.data);
  buf_free(&text);
}

#define INIT_FAILED "on_init of the script has failed on this member"

static bool holds_requests(const struct script *s)
{
  return s->versions.holds_requests || s->versions.serving->stage == VERSION_STARTING;
}

/* Puts the handler's call behind the msg on the task's stack. */
static void push_call(struct task *t, struct version *v, const struct handler *handler)
{
  t->version = v;
  lua_rawgeti(t->co, LUA_REGISTRYINDEX, handler != NULL ? handler->ref : v->default_handler);
  lua_pushvalue(t->co, 1);
}

void message_release(struct script *s, struct task *t)
{
  struct version *v = s->versions.serving;
  struct message *m = t->subject;
  struct slice type = message_type(m);
  m->handler = dict_get(&v->handlers, type);
  if (holds_requests(s)) {
    version_hold(s, t);
  } else if (v->stage == VERSION_FAILED) {
    answer_error(s, m, error_protocol_code(ERROR_UNAVAILABLE), SLICE(INIT_FAILED));
    task_drop(s, t);
  } else if (m->handler == NULL && v->default_handler == LUA_NOREF) {
    buf_clear(&s->encoded);
    buf_printf(&s->encoded, "no handler for type \"%.*s\"", (int)type.len, type.ptr);
    answer_error(s, m, error_protocol_code(ERROR_NOT_SUPPORTED), buf_slice(&s->encoded));
    task_drop(s, t);
  } else {
    push_call(t, v, m->handler);
    task_enqueue(s, t, 1);
  }
}

void message_receive(struct script *s, const struct node_message *in)
{
  struct version *v = s->versions.serving;
  struct handler *handler = dict_get(&v->handlers, in->type);
  if (handler == NULL && (handler = dict_get(&s->versions.library->handlers, in->type)) != NULL) {
    v = s->versions.library;
  }
  bool may_run = v == s->versions.library || (v->stage == VERSION_SERVING && !s->versions.holds_requests);
  if (may_run && handler == NULL && v->default_handler == LUA_NOREF) {
    unknown(s, in);
    return;
  }
  if (!may_run && s->live >= SCRIPT_TASKS_MAX / 2) { /* the change itself needs tasks */
    refuse(s, in, ERROR_UNAVAILABLE, SCRIPT_CHANGING);
    return;
  }
  struct task *t = task_new(s, ROLE_HANDLER);
  if (t == NULL) {
    if (node_may_warn(s->node)) {
      node_log(s->node, LOG_WARN, "refused a request: %d tasks are waiting already", SCRIPT_TASKS_MAX);
    }
    refuse(s, in, ERROR_UNAVAILABLE, "too many requests wait on this node");
    return;
  }
  lua_State *L = t->co;
  lua_settop(L, 0);
  t->subject = push_message(s, L, in, handler);
  if (may_run) {
    push_call(t, v, handler);
    task_start(s, t, 1);
  } else {
    t->version = NULL;
    message_release(s, t);
  }
}
