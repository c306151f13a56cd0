/* Renames clients on the way in and out. The connection is a client's identity: the src and dest that it writes never reach the cluster, so
 * no client can speak for another one. */
#include "cluster/client_protocol.h"

#include "json/compact.h"
#include "json/iter.h"
#include "json/line.h"
#include "json/write.h"

#define NAME_MAX_BYTES 300

/* ---- in ---- */

void client_protocol_head(struct slice node, uint64_t number, struct buf *out)
{
  struct buf name = {0};
  buf_printf(&name, "c%llu@%.*s", (unsigned long long)number, (int)node.len, node.ptr);
  buf_append_str(out, "{\"src\":");
  json_write_string_lossy(out, buf_slice(&name));
  buf_append_str(out, ",\"dest\":");
  json_write_string_lossy(out, node);
  buf_append_char(out, ',');
  buf_free(&name);
}

/* Joins the head, which has our name for the client, and `rest`. NULL, or what is wrong with the line. */
static const char *compose(struct slice head, struct slice rest, struct client_line *line)
{
  struct json_error error;
  struct buf *text = &line->text;
  buf_clear(text);
  buf_append_slice(text, head);
  buf_append_slice(text, rest);
  json_end_line(text, 0);
  if (json_envelope_scan(slice_of(text->data, text->len - 1), &line->scratch, &line->envelope, &error) != 0) {
    return error.reason;
  }
  const struct json_envelope *e = &line->envelope;
  const char *head_end = text->data + head.len;
  bool ours = e->src.ptr > text->data && e->src.ptr < head_end && e->dest.ptr > text->data && e->dest.ptr < head_end;
  return ours ? NULL : "src or dest is there twice";
}

/* Parses a line that does not begin with its body. NULL and the body's text in *body, or what is wrong. */
static const char *parse_envelope(struct slice node, struct client_names *who, struct slice said, struct buf *scratch, struct slice *body)
{
  struct json_error error;
  struct slice src;
  struct slice dest;
  if (json_scan(said, &error) != 0) {
    return error.reason;
  }
  size_t at = strspn(said.ptr, " \t\r");
  if (!json_find(slice_of(said.ptr + at, said.len - at), {SLICE("src"), &src}, {SLICE("dest"), &dest}, {SLICE("body"), body})) {
    return "a message is an object";
  }
  if (dest.len > 0 && (!json_value_string(dest, scratch) || !slice_equal(buf_slice(scratch), node))) {
    return "dest is another node than this one";
  }
  if (src.len > 0 && (src.ptr[0] != '"' || src.len > NAME_MAX_BYTES)) {
    return "src is not a name";
  }
  if (who->given_src.len > 0 && src.len > 0 && !slice_equal(buf_slice(&who->given_src), src)) {
    return "a connection is one client: src was another before";
  }
  if (src.len > 0 && who->given_src.len == 0) {
    buf_append_slice(&who->given_src, src);
  }
  return body->len > 0 ? NULL : "body is missing";
}

const char *client_protocol_convert(struct slice node, struct client_names *who, struct slice said, struct client_line *line)
{
  /* Nearly all lines are {"body":{…}}: without the first brace they fit after the head, and need only one scan. */
  if (said.len > 8 && memcmp(said.ptr, "{\"body\":", 8) == 0 &&
      compose(buf_slice(&who->head), slice_of(said.ptr + 1, said.len - 1), line) == NULL) {
    return NULL;
  }
  struct slice body = {0};
  const char *wrong = parse_envelope(node, who, said, &line->scratch, &body);
  if (wrong == NULL) {
    struct buf rest = {0};
    buf_append_str(&rest, "\"body\":");
    buf_append_slice(&rest, body);
    buf_append_char(&rest, '}');
    wrong = compose(buf_slice(&who->head), buf_slice(&rest), line);
    buf_free(&rest);
  }
  return wrong;
}

void client_protocol_free_names(struct client_names *who)
{
  buf_free(&who->head);
  buf_free(&who->given_src);
}

void client_protocol_free_line(struct client_line *line)
{
  buf_free(&line->text);
  buf_free(&line->scratch);
}

/* ---- out ---- */

bool client_protocol_name(struct slice dest, uint64_t *number, struct slice *node)
{
  size_t i = 1;
  *number = 0;
  if (dest.len < 4 || dest.ptr[0] != 'c') {
    return false;
  }
  /* At most 18 digits: these fit 64 bits. */
  for (; i < dest.len && dest.ptr[i] >= '0' && dest.ptr[i] <= '9' && i < 19; i++) {
    *number = *number * 10 + (uint64_t)(dest.ptr[i] - '0');
  }
  if (i == 1 || i + 1 >= dest.len || dest.ptr[i] != '@') {
    return false;
  }
  *node = slice_of(dest.ptr + i + 1, dest.len - i - 1);
  return true;
}

size_t client_protocol_body(struct slice line, struct slice *src)
{
  size_t head = json_compact_head(line, src);
  if (head > 0) {
    return head;
  }
  struct slice dest; /* with all members in their order, each key is compared once */
  struct slice body;
  json_find(line, {SLICE("src"), src}, {SLICE("dest"), &dest}, {SLICE("body"), &body});
  return src->len > 0 && body.len > 0 ? (size_t)(body.ptr - line.ptr) : 0;
}

struct slice client_protocol_in_reply_to(struct slice line)
{
  static const char key[] = "\"in_reply_to\":";
  size_t len = sizeof key - 1;                  /* node/send.c writes this field last */
  size_t end = line.len < 3 ? 0 : line.len - 3; /* two braces and the newline */
  size_t at = end;
  while (at > 0 && line.ptr[at - 1] != ':') {
    at--;
  }
  bool is_reply = at >= len && memcmp(line.ptr + at - len, key, len) == 0;
  return is_reply ? slice_of(line.ptr + at, end - at) : slice_of("", 0);
}

void client_protocol_error(struct slice node, struct buf *out, enum error_code error, struct slice msg_id, const char *text)
{
  buf_append_str(out, "{\"src\":");
  json_write_string_lossy(out, node);
  buf_printf(out, ",\"body\":{\"type\":\"error\",\"code\":%d,\"text\":", error_protocol_code(error));
  json_write_string_lossy(out, slice_of(text, strlen(text)));
  if (msg_id.len > 0) {
    buf_append_str(out, ",\"in_reply_to\":");
    buf_append_slice(out, msg_id);
  }
  buf_append_str(out, "}}\n");
}

static bool begins_with(struct slice text, struct slice head)
{
  return text.len >= head.len && memcmp(text.ptr, head.ptr, head.len) == 0;
}

bool client_protocol_is_admin(struct slice type)
{
  return begins_with(type, SLICE("vortex.cluster."));
}

const char *client_protocol_reject_reason(bool local, const struct json_envelope *e)
{
  if (client_protocol_is_admin(e->type) && e->in_reply_to.len == 0) {
    return local || slice_equal(e->type, SLICE("vortex.cluster.enter")) ? NULL
                                                                        : "cluster commands are accepted only from a cluster "
                                                                          "member's machine";
  }
  if (e->in_reply_to.len > 0) {
    return "a client cannot answer";
  }
  if (begins_with(e->type, SLICE("raft_")) || begins_with(e->type, SLICE("vortex.")) || slice_equal(e->type, SLICE("init"))) {
    return "messages of this type are for members only";
  }
  return NULL;
}
