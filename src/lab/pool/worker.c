/* The loop of a worker, and the bytes of tasks and results on its pipes. */
#include "lab/pool/worker.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lab/pool/turn_watch.h"

#define TEXT_MAX     (UINT64_C(64) << 20)
#define RESULT_MAGIC UINT64_C(0x766f727465783031)

struct task_wire {
  uint64_t seed;
  uint32_t flags;
  uint32_t purpose;
  uint64_t keep_len, scenario_len; /* lengths of the texts that follow; 0 = none */
};

/* A result, followed by the contents of its buffers. */
struct result_wire {
  uint64_t magic;
  struct lab_result result;
};

bool lab_task_apply(const struct lab_task *task, struct lab_config *config, struct lab_scenario *s, struct lab_result *result)
{
  if (task->scenario.len > 0) {
    if (!lab_scenario_read(s, task->scenario, &result->reason)) {
      result->verdict = LAB_BROKEN;
      return false;
    }
    lab_scenario_apply(s, config);
  }
  config->exact = task->flags & LAB_TASK_EXACT;
  config->keep = task->keep;
  config->detail = task->flags & LAB_TASK_MESSAGES   ? LAB_SCENARIO_MESSAGES
                   : task->flags & LAB_TASK_SCHEDULE ? LAB_SCENARIO_SCHEDULE
                                                     : LAB_SCENARIO_NOTHING;
  if (task->flags & LAB_TASK_STORY) {
    config->journal = true;
    config->story = LAB_STORY_ALONE;
  }
  if (task->flags & LAB_TASK_SILENT) {
    config->log_stderr = config->log_net_send = config->log_net_recv = false;
    config->view = NULL;
  }
  return true;
}

/* ---- bytes ---- */

static bool write_all(int fd, const void *bytes, size_t n)
{
  for (const char *p = bytes; n > 0;) {
    ssize_t done = write(fd, p, n);
    if (done < 0 && errno != EINTR) {
      return false;
    }
    p += done > 0 ? done : 0;
    n -= done > 0 ? (size_t)done : 0;
  }
  return true;
}

static bool read_all(int fd, void *bytes, size_t n)
{
  for (char *p = bytes; n > 0;) {
    ssize_t got = read(fd, p, n);
    if (got == 0 || (got < 0 && errno != EINTR)) {
      return false;
    }
    p += got > 0 ? got : 0;
    n -= got > 0 ? (size_t)got : 0;
  }
  return true;
}

bool lab_worker_send(int tasks_fd, const struct lab_task *task)
{
  size_t keep_len = task->keep != NULL ? strlen(task->keep) : 0;
  struct buf out = {0};
  struct task_wire wire = {
      .seed = task->seed, .flags = task->flags, .purpose = task->purpose, .keep_len = keep_len, .scenario_len = task->scenario.len};
  buf_append(&out, &wire, sizeof wire);
  buf_append(&out, task->keep, keep_len);
  buf_append_slice(&out, task->scenario);
  bool sent = write_all(tasks_fd, out.data, out.len);
  buf_free(&out);
  return sent;
}

/* Reads the next task; *texts holds its strings. Returns false if the pipe is closed. */
static bool next_task(int fd, struct lab_task *task, struct buf *texts)
{
  struct task_wire wire;
  if (!read_all(fd, &wire, sizeof wire) || wire.keep_len > TEXT_MAX || wire.scenario_len > TEXT_MAX) {
    return false;
  }
  buf_clear(texts);
  char *keep = buf_reserve(texts, wire.keep_len + wire.scenario_len + 2);
  char *scenario = keep + wire.keep_len + 1;
  if (!read_all(fd, keep, wire.keep_len) || !read_all(fd, scenario, wire.scenario_len)) {
    return false;
  }
  keep[wire.keep_len] = '\0';
  *task = (struct lab_task){.seed = wire.seed,
                            .flags = wire.flags,
                            .purpose = wire.purpose,
                            .keep = wire.keep_len > 0 ? keep : NULL,
                            .scenario = slice_of(scenario, wire.scenario_len)};
  return true;
}

/* The buffers of a result, in the order in which their contents are sent. */
#define TEXTS_OF(r) {&(r)->text, &(r)->reason, &(r)->warning, &(r)->kind, &(r)->coverage, &(r)->scenario, &(r)->hazard}

enum {
  TEXTS = 7,
};

static bool send_result(int fd, struct lab_result *r)
{
  const struct result_wire wire = {.magic = RESULT_MAGIC, .result = *r};
  const struct buf *const texts[TEXTS] = TEXTS_OF(r);
  bool sent = write_all(fd, &wire, sizeof wire);
  for (size_t i = 0; i < TEXTS; i++) {
    sent = sent && write_all(fd, texts[i]->data, texts[i]->len);
  }
  return sent;
}

int lab_worker_receive(struct buf *in, struct lab_result *r)
{
  struct result_wire wire;
  struct buf *const texts[TEXTS] = TEXTS_OF(&wire.result);
  size_t whole = sizeof wire;
  if (in->len < sizeof wire) {
    return 0;
  }
  memcpy(&wire, in->data, sizeof wire);
  if (wire.magic != RESULT_MAGIC || (unsigned)wire.result.verdict > LAB_BROKEN) {
    return -1;
  }
  for (size_t i = 0; i < TEXTS; i++) {
    if (texts[i]->len > TEXT_MAX) {
      return -1;
    }
    whole += texts[i]->len;
  }
  if (in->len < whole) {
    return 0;
  }
  const char *from = in->data + sizeof wire;
  for (size_t i = 0; i < TEXTS; i++) {
    struct slice text = slice_of(from, texts[i]->len);
    *texts[i] = (struct buf){0};
    buf_append_slice(texts[i], text);
    from += text.len;
  }
  *r = wire.result;
  buf_consume(in, whole);
  return 1;
}

void lab_worker_serve(const struct lab_worker *w)
{
  struct lab_task task;
  struct buf texts = {0};
  while (next_task(w->tasks_fd, &task, &texts)) {
    struct lab_result result;
    memset(&result, 0, sizeof result); /* it is sent with its padding */
    if (w->progress != NULL) {
      turn_watch_begin(w->progress, task.flags & LAB_TASK_EXACT);
    }
    w->run(w->arg, &task, &result);
    turn_watch_end();
    if (!send_result(w->results_fd, &result)) {
      break;
    }
    lab_result_free(&result);
  }
  buf_free(&texts);
  _exit(0);
}
