/* Starts a simulated cluster and sends it the typical request of each workload. A type counts as handled if the cluster treats it unlike
 * a type that nobody knows. Unlike a list of handlers, this works for `step` services, and tells sets from counters. */
#include "lab/campaign/infer.h"

#include <stdio.h>

#include "lab/pool/pool.h"
#include "lab/run/probe.h"

#define REQUEST(type, members) "\"type\":\"" type "\"" members

static bool reply_has(const struct probe *p, const char *text)
{
  struct slice reply = probe_reply(p);
  return reply.len > 0 && memmem(reply.ptr, reply.len, text, strlen(text)) != NULL;
}

/* Pairs of types come first: a single one may be a message between the service's nodes. */
static const char *find_workload(struct probe *p)
{
  static const char txn[] = REQUEST("txn", ",\"txn\":[[\"append\",1,2],[\"r\",1,null]]");
  int64_t unknown = probe_ask(p, REQUEST("no_such_type", ""));
  bool writes = probe_ask(p, REQUEST("write", ",\"key\":1,\"value\":1")) != unknown;
  bool sends = probe_ask(p, REQUEST("send", ",\"key\":\"1\",\"msg\":1")) != unknown;
  if (writes && probe_ask(p, REQUEST("cas", ",\"key\":1,\"from\":1,\"to\":2")) != unknown) {
    return "lin-kv";
  }
  if (sends && probe_ask(p, REQUEST("poll", ",\"offsets\":{\"1\":0}")) != unknown) {
    return "kafka";
  }
  if (probe_ask(p, txn) != unknown) {
    probe_ask(p, txn); /* a service may fail to read a transaction's own write */
    return reply_has(p, "[2") ? "txn-list-append" : "txn-rw-register";
  }
  bool broadcasts = probe_ask(p, REQUEST("broadcast", ",\"message\":1")) != unknown;
  if (broadcasts && probe_ask(p, REQUEST("topology", ",\"topology\":{}")) != unknown) {
    return "broadcast";
  }
  if (probe_ask(p, REQUEST("add", ",\"element\":1,\"delta\":1")) != unknown) {
    probe_ask(p, REQUEST("read", ""));
    return reply_has(p, "\"value\":[") || reply_has(p, "\"value\":{") ? "g-set" : "g-counter";
  }
  if (broadcasts || writes || sends) {
    return broadcasts ? "broadcast" : writes ? "lin-kv" : "kafka";
  }
  if (probe_ask(p, REQUEST("generate", "")) != unknown) {
    return "unique-ids";
  }
  return probe_ask(p, REQUEST("echo", ",\"echo\":\"1\"")) != unknown ? "echo" : "";
}

struct inference {
  const struct lab_config *config;
  bool begun;
  enum lab_inference result;
  char *name;
  size_t size;
};

static void run(void *arg, const struct lab_task *task, struct lab_result *result)
{
  const struct inference *in = arg;
  struct probe *p = probe_new(in->config);
  (void)task;
  result->verdict = probe_start(p) ? LAB_VALID : LAB_BROKEN;
  if (result->verdict == LAB_VALID) {
    buf_append_str(&result->text, find_workload(p));
  }
  probe_free(p);
}

static bool next(void *arg, bool fresh, struct lab_task *out)
{
  struct inference *in = arg;
  if (fresh || in->begun) {
    return false;
  }
  in->begun = true;
  *out = (struct lab_task){.flags = LAB_TASK_EXACT};
  return true;
}

static void done(void *arg, const struct lab_task *task, const struct lab_outcome *o)
{
  struct inference *in = arg;
  (void)task;
  if (o->kind == LAB_RAN && o->result.verdict == LAB_VALID) {
    in->result = o->result.text.len > 0 ? LAB_INFERRED : LAB_INFER_NO_MATCH;
  }
  if (in->result == LAB_INFERRED) {
    snprintf(in->name, in->size, "%.*s", (int)o->result.text.len, o->result.text.data);
  }
}

/* To the worker's watchdog, all of it is one turn. */
static uint64_t no_progress(void)
{
  return 1;
}

enum lab_inference lab_infer_workload(const struct lab_config *config, char *name, size_t size)
{
  struct inference in = {.config = config, .result = LAB_INFER_NO_START, .name = name, .size = size};
  struct lab_pool_config pool = {.workers = 1, .run = run, .run_arg = &in, .progress = no_progress, .next = next, .done = done, .arg = &in};
  return lab_pool_run(&pool) == LAB_POOL_INTERRUPTED ? LAB_INFER_INTERRUPTED : in.result;
}
