/* Wraps and unwraps lines to and from Maelstrom's services. Scripts use the same names under Maelstrom and in a real cluster. */
#include "cluster/services.h"

#include "json/iter.h"

static const char *const names[] = {"lin-kv", "seq-kv", "lww-kv", "lin-tso"};

bool services_is(struct slice dest)
{
  bool found = false;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    found = found || slice_equal(dest, slice_of(names[i], strlen(names[i])));
  }
  return found;
}

void services_ask(const char *node, struct slice service, struct slice line, struct buf *out)
{
  buf_printf(out, "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"vortex.service\",\"service\":\"%.*s\",\"request\":", node, node,
             (int)service.len, service.ptr);
  buf_append_slice(out, json_member(line, SLICE("body")));
  buf_append_str(out, "}}\n");
}

bool services_reply(const char *node, struct slice line, struct buf *out)
{
  struct slice type;
  struct slice reply;
  struct slice service;
  json_find(json_member(line, SLICE("body")), {SLICE("type"), &type}, {SLICE("reply"), &reply}, {SLICE("service"), &service});
  if (!slice_equal(type, SLICE("\"vortex.served\""))) {
    return false;
  }
  buf_append_str(out, "{\"src\":");
  buf_append_slice(out, service);
  buf_printf(out, ",\"dest\":\"%s\",\"body\":", node);
  buf_append_slice(out, reply);
  buf_append_str(out, "}\n");
  return true;
}
