/* Plans the runs of a campaign for the worker pool. Repetitions (determinism checks, files of failing runs) precede new seeds and are not
 * subject to the time limit, so that each reported failure is also examined. */
#include "lab/campaign/campaign.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "lab/campaign/campaign_pictures.h"
#include "lab/campaign/divergence.h"
#include "lab/campaign/progress.h"
#include "lab/campaign/report.h"
#include "lab/campaign/result_files.h"
#include "lab/campaign/shrink_report.h"
#include "lab/campaign/store.h"
#include "lab/campaign/summary.h"
#include "lab/pool/pool.h"
#include "lab/run/print.h"

#define CHECK_EVERY 20 /* one of so many seeds is checked for determinism */
#define TRACED_MAX  3  /* nondeterministic seeds whose first difference is searched */

/* A repetition of a seed. */
enum job_kind {
  JOB_CHECK,        /* determinism check: must give the same trace in a fresh process */
  JOB_TRACE_FORKED, /* after a different trace: again with files, in a forked and a fresh process. These two jobs follow each other. */
  JOB_TRACE_FRESH,
  JOB_KEEP, /* after a failure: again with files */
};

struct job {
  enum job_kind kind;
  uint64_t seed;
  char *folder;   /* owned; NULL = no files */
  uint64_t trace; /* JOB_CHECK: the trace of the first run. JOB_TRACE_*: the trace of this run */
  bool done;
};

struct campaign {
  const struct lab_campaign *c;
  uint64_t started_ns;
  uint64_t next_seed;
  bool out_of_seeds;
  struct lab_progress_line progress;
  struct lab_summary summary;

  struct job *jobs; /* all jobs so far; lab_task.purpose is an index plus one, 0 = not a job */
  size_t job_count, job_cap;
  size_t cursor[2]; /* index of the next job for forked and for fresh workers */

  unsigned kept;           /* failing runs with files, at most LAB_KEPT_MAX */
  const char *only_folder; /* of a single run; NULL = none */
  char **folders;          /* owned: those that runs have written at their first go */
  size_t folder_count, folder_cap;
  bool lacks_folder;
  struct buf end;    /* last part of a single run's report, printed after shrinking and pictures */
  struct buf shrunk; /* the shrunk scenario of the reported run; empty = none */
  struct buf report; /* what was printed, without the line for each failing seed */
  bool can_shrink;   /* the reported run can be shrunk */
  bool gave_up;      /* the first runs were all BROKEN, so other seeds would be, too */
};

static uint64_t elapsed_ns(const struct campaign *s)
{
  return lab_clock_ns() - s->started_ns;
}

static bool is_one_run(const struct campaign *s)
{
  return s->c->first == s->c->last;
}

/* Whether the run draws its own pictures, since a repetition would be another run. */
static bool draws_at_once(const struct campaign *s)
{
  return s->c->real_time && is_one_run(s) && (s->c->report != NULL || s->c->diagram != NULL);
}

/* Prints a text in place of the progress line. */
static void show(struct campaign *s, const struct buf *text)
{
  lab_progress_clear(&s->progress);
  lab_print_text(s->c->out, buf_slice(text));
  fflush(s->c->out);
}

static void print(struct campaign *s, const struct buf *text)
{
  show(s, text);
  buf_append_slice(&s->report, buf_slice(text));
}

/* ---- jobs ---- */

static bool is_fresh(enum job_kind kind)
{
  return kind == JOB_CHECK || kind == JOB_TRACE_FRESH;
}

/* Takes folder. */
static void add_job(struct campaign *s, enum job_kind kind, uint64_t seed, char *folder, uint64_t trace)
{
  if (s->job_count == s->job_cap) {
    s->job_cap = s->job_cap > 0 ? 2 * s->job_cap : 16;
    s->jobs = realloc(s->jobs, s->job_cap * sizeof *s->jobs);
    if (s->jobs == NULL) {
      abort();
    }
  }
  s->jobs[s->job_count++] = (struct job){.kind = kind, .seed = seed, .folder = folder, .trace = trace};
}

static bool next_job(struct campaign *s, bool fresh, struct lab_task *out)
{
  for (size_t *at = &s->cursor[fresh]; *at < s->job_count; (*at)++) {
    const struct job *j = &s->jobs[*at];
    if (is_fresh(j->kind) == fresh) {
      *out = (struct lab_task){.seed = j->seed, .flags = fresh ? LAB_TASK_FRESH : 0, .keep = j->folder, .purpose = (unsigned)++*at};
      return true;
    }
  }
  return false;
}

/* Takes a path and creates its folder. Returns the path, owned, or NULL after printing the reason. */
static char *make_path(struct campaign *s, struct buf path)
{
  if (!lab_make_folder(path.data)) {
    lab_progress_clear(&s->progress);
    lab_print(stderr, "vortex-lua: cannot make the folder %s: %s", path.data, strerror(errno));
    buf_free(&path);
    return NULL;
  }
  return path.data;
}

/* The same for "base/seed-N" or "base/seed-N/part". */
static char *make_folder(struct campaign *s, const char *base, uint64_t seed, const char *part)
{
  struct buf path = {0};
  buf_printf(&path, "%s/seed-%" PRIu64 "%s%s%c", base, seed, part[0] != '\0' ? "/" : "", part, '\0');
  return make_path(s, path);
}

/* Returns the folder of a run that writes its files at once, not in a repetition; else NULL. */
static const char *first_folder(struct campaign *s, uint64_t seed)
{
  char *folder;
  if (s->c->store != NULL) {
    struct buf path = {0};
    lab_store_path(s->c, seed, &path);
    folder = make_path(s, path);
  } else if (s->c->keep != NULL && (is_one_run(s) || s->c->real_time)) {
    folder = make_folder(s, s->c->keep, seed, "");
  } else {
    return NULL;
  }
  s->lacks_folder |= folder == NULL;
  s->folders = memory_grow(s->folders, &s->folder_cap, s->folder_count + 1, sizeof *s->folders);
  return s->folders[s->folder_count++] = folder;
}

static void keep_report(struct campaign *s, const struct lab_task *task, const struct lab_result *r)
{
  struct buf report = {0};
  lab_report_head(s->c, task->seed, &report);
  lab_report_body(s->c, r, is_one_run(s) ? s->summary.real_ns : 0, &report);
  lab_report_end(s->c, task->seed, r, &report);
  if (!lab_report_keep(task->keep, buf_slice(&report))) {
    lab_print(stderr, "vortex-lua: cannot write %s/report.txt: %s", task->keep, strerror(errno));
  }
  buf_free(&report);
}

/* ---- failures ---- */

static void print_finding(struct campaign *s, uint64_t seed, bool twice, const char *label, struct slice reason)
{
  lab_summary_add(&s->summary, seed, twice, label, reason);
  if (!is_one_run(s)) {
    struct buf line = {0};
    buf_printf(&line, "seed %" PRIu64 ": %s: %.*s\n", seed, label, (int)reason.len, reason.ptr);
    show(s, &line);
    buf_free(&line);
  }
}

/* Stores the report of a failure if it took the least virtual time so far: the shortest run is the easiest to understand. */
static void consider(struct campaign *s, uint64_t seed, const struct lab_result *r)
{
  struct lab_summary *sum = &s->summary;
  if (sum->has_shortest && (sum->shortest_ns < r->virtual_ns || (sum->shortest_ns == r->virtual_ns && sum->shortest_seed < seed))) {
    return;
  }
  sum->has_shortest = true;
  sum->shortest_seed = seed;
  sum->shortest_ns = r->virtual_ns;
  buf_clear(&sum->shortest_failure);
  lab_report_head(s->c, seed, &sum->shortest_failure);
  lab_report_body(s->c, r, 0, &sum->shortest_failure);
  lab_report_end(s->c, seed, r, &sum->shortest_failure);
  s->can_shrink = lab_can_shrink(r);
}

static void keep_failure(struct campaign *s, uint64_t seed)
{
  if (s->c->keep != NULL && s->kept < LAB_KEPT_MAX && !s->c->real_time) {
    char *folder = make_folder(s, s->c->keep, seed, "");
    if (folder != NULL) {
      s->kept++;
      add_job(s, JOB_KEEP, seed, folder, 0);
    }
  }
}

/* ---- determinism ---- */

static void begin_traces(struct campaign *s, uint64_t seed)
{
  struct buf made = {0};
  const char *base = s->c->keep;
  if (base == NULL) {
    const char *tmp = getenv("TMPDIR");
    buf_printf(&made, "%s/vortex-nondeterminism-XXXXXX", tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp");
    buf_append_char(&made, '\0');
    base = mkdtemp(made.data);
  }
  char *forked = base != NULL ? make_folder(s, base, seed, "one") : NULL;
  char *fresh = forked != NULL ? make_folder(s, base, seed, "another") : NULL;
  buf_free(&made);
  if (fresh == NULL) {
    free(forked);
    return;
  }
  add_job(s, JOB_TRACE_FORKED, seed, forked, 0);
  add_job(s, JOB_TRACE_FRESH, seed, fresh, 0);
}

/* A program has inputs that the tracer cannot fix. That is no mistake of the program, and its verdicts hold. */
static void note_unrepeatable(struct campaign *s, uint64_t seed, struct slice hazard)
{
  struct buf line = {0};
  buf_printf(&line, "seed %" PRIu64 ": a second run has another trace. Verdicts hold, but seeds may not repeat them. Likely cause: ", seed);
  buf_append_slice(&line, hazard.len > 0 ? hazard : SLICE("it uses files outside of its folder, the name of its folder, /proc, or rdrand"));
  buf_append_char(&line, '\n');
  print(s, &line);
  buf_free(&line);
  s->summary.excused++;
}

static void finish_check(struct campaign *s, const struct job *j, const struct lab_outcome *o)
{
  s->summary.checked++;
  uint64_t seed = j->seed; /* add_job may move *j */
  struct buf reason = {0};
  if (o->kind != LAB_RAN) {
    buf_printf(&reason, "the run completed in one process but not in another: %.*s", (int)o->result.reason.len, o->result.reason.data);
  } else if (o->result.trace != j->trace) {
    buf_printf(&reason, "two processes disagree: their traces are %016" PRIx64 " and %016" PRIx64, j->trace, o->result.trace);
  } else {
    return;
  }
  s->summary.diverged++;
  if (s->c->options->base.program != NULL) {
    note_unrepeatable(s, seed, buf_slice(&o->result.hazard));
  } else {
    print_finding(s, seed, true, "NONDETERMINISM", buf_slice(&reason));
  }
  buf_free(&reason);
  if (s->summary.diverged <= TRACED_MAX) {
    begin_traces(s, seed);
  }
}

/* Prints the first difference between the two runs of a pair, once both are done. */
static void finish_traces(struct campaign *s, const struct job *forked, const struct job *fresh)
{
  if (!forked->done || !fresh->done) {
    return;
  }
  struct buf words = {0};
  buf_printf(&words, "seed %" PRIu64 ": ", forked->seed);
  if (!lab_divergence_find(forked->folder, fresh->folder, &words)) {
    if (forked->trace == fresh->trace) {
      buf_printf(&words, "run once more in both, with files, they agree: %016" PRIx64 "\n", fresh->trace);
    } else {
      buf_printf(&words, "the traces differ again (%016" PRIx64 " and %016" PRIx64 "), but the written files are equal\n", forked->trace,
                 fresh->trace);
    }
  }
  buf_printf(&words, "  files: %s and %s\n", forked->folder, fresh->folder);
  print(s, &words);
  buf_free(&words);
}

/* ---- outcomes ---- */

static void finish_job(struct campaign *s, size_t at, const struct lab_outcome *o)
{
  struct job *j = &s->jobs[at];
  j->done = true;
  switch (j->kind) {
  case JOB_CHECK:
    finish_check(s, j, o);
    break;
  case JOB_TRACE_FORKED:
    j->trace = o->result.trace;
    finish_traces(s, j, j + 1);
    break;
  case JOB_TRACE_FRESH:
    j->trace = o->result.trace;
    finish_traces(s, j - 1, j);
    break;
  case JOB_KEEP:
    break;
  }
}

static void finish_only_run(struct campaign *s, uint64_t seed, const struct lab_result *r)
{
  struct buf report = {0};
  lab_report_body(s->c, r, s->summary.real_ns, &report);
  lab_report_end(s->c, seed, r, &s->end);
  print(s, &report);
  s->can_shrink = lab_can_shrink(r);
  buf_free(&report);
}

static void finish_run(struct campaign *s, uint64_t seed, const struct lab_outcome *o)
{
  struct lab_summary *sum = &s->summary;
  const struct lab_result *r = &o->result;
  sum->runs++;
  sum->verdicts[r->verdict]++;
  sum->virtual_ns += r->virtual_ns;
  sum->messages += r->messages;
  lab_summary_coverage(sum, buf_slice(&r->coverage));
  lab_summary_warning(sum, seed, buf_slice(&r->warning));
  if (r->verdict != LAB_VALID) {
    print_finding(s, seed, false, lab_verdict_name(r->verdict), buf_slice(&r->reason));
  }
  if (is_one_run(s)) {
    finish_only_run(s, seed, r);
    return;
  }
  if (r->verdict == LAB_INVALID) {
    consider(s, seed, r);
    keep_failure(s, seed);
  } else if (r->verdict == LAB_BROKEN && sum->verdicts[LAB_BROKEN] == sum->runs) {
    s->gave_up = true;
    consider(s, seed, r);
  }
  if (o->kind == LAB_RAN && r->verdict != LAB_BROKEN && !s->c->real_time && (seed - s->c->first) % CHECK_EVERY == 0) {
    add_job(s, JOB_CHECK, seed, NULL, r->trace);
  }
}

/* ---- callbacks of the pool ---- */

static bool pool_next(void *arg, bool fresh, struct lab_task *out)
{
  struct campaign *s = arg;
  if (s->gave_up) {
    return false;
  }
  if (next_job(s, fresh, out)) {
    return true;
  }
  bool over = s->c->budget_ns > 0 && elapsed_ns(s) >= s->c->budget_ns;
  if (fresh || s->out_of_seeds || over) {
    return false;
  }
  *out = (struct lab_task){.seed = s->next_seed, .keep = is_one_run(s) ? s->only_folder : first_folder(s, s->next_seed)};
  if (s->lacks_folder) {
    s->gave_up = true;
    return false;
  }
  out->flags = (s->c->store != NULL ? LAB_TASK_STORE : 0) | (draws_at_once(s) ? LAB_TASK_REPORT | LAB_TASK_DIAGRAM : 0);
  s->out_of_seeds = s->next_seed == s->c->last;
  s->next_seed++;
  return true;
}

static void pool_done(void *arg, const struct lab_task *task, const struct lab_outcome *outcome)
{
  struct campaign *s = arg;
  struct lab_outcome o = *outcome;
  lab_report_complete(&o);
  s->summary.real_ns = elapsed_ns(s);
  if (task->keep != NULL) {
    keep_report(s, task, &o.result);
  }
  if ((task->flags & LAB_TASK_STORE) && s->summary.verdicts[LAB_INVALID] == 0) { /* Maelstrom ends with the first invalid run */
    lab_store_link(s->c, task->keep);
  }
  if (task->purpose > 0) {
    finish_job(s, task->purpose - 1, &o);
  } else {
    finish_run(s, task->seed, &o);
  }
  if (outcome->kind != LAB_RAN) {
    lab_result_free(&o.result); /* created by lab_report_complete, not by the pool */
  }
}

static bool pool_tick(void *arg)
{
  struct campaign *s = arg;
  uint64_t span = s->c->last - s->c->first;
  if (!is_one_run(s)) {
    lab_progress_show(&s->progress, &(struct lab_progress_state){
                                        .runs = s->summary.runs,
                                        .failures = lab_summary_failures(&s->summary),
                                        .virtual_ns = s->summary.virtual_ns,
                                        .real_ns = elapsed_ns(s),
                                        .runs_max = span < UINT64_MAX / 2 ? span + 1 : 0,
                                        .budget_ns = s->c->budget_ns,
                                    });
  }
  return !s->gave_up && !ferror(s->c->out); /* a write error: the reader of a pipe has closed it */
}

static void pool_exec(void *arg, int tasks_fd, int results_fd, unsigned number)
{
  const struct campaign *s = arg;
  s->c->exec(s->c->run_arg, tasks_fd, results_fd, number);
}

/* ---- entry point ---- */

static enum lab_pool_end run_all(struct campaign *s)
{
  const struct lab_campaign *c = s->c;
  const struct lab_config *base = &c->options->base;
  bool one = is_one_run(s);
  return lab_pool_run(&(struct lab_pool_config){
      .workers = one ? 1 : c->jobs,
      .fresh = one ? 0 : 1 + c->jobs / 16,
      .run = c->run,
      .run_arg = c->run_arg,
      .progress = c->progress,
      .show_stderr = one || base->log_stderr || base->view != NULL || base->log_net_send || base->log_net_recv,
      .exec = c->exec != NULL ? pool_exec : NULL,
      .cpu_limit_ns = base->program != NULL ? LAB_PROGRAM_CPU_S * SIM_S : 0,
      .next = pool_next,
      .done = pool_done,
      .tick = pool_tick,
      .arg = s,
  });
}

static void report(struct campaign *s, int status)
{
  struct buf text = {0};
  if (!is_one_run(s)) {
    lab_summary_write(&s->summary, s->c, status, &text);
  } else if (s->summary.runs == 0) {
    buf_printf(&text, "UNKNOWN: interrupted\nTo see this again:\n");
    lab_campaign_command(s->c, s->c->first, false, &text);
    buf_append_char(&text, '\n');
  }
  print(s, &text);
  buf_free(&text);
}

/* Repeats the reported run to write its pictures. */
static bool take_pictures(struct campaign *s)
{
  const struct lab_campaign *c = s->c;
  const struct lab_summary *sum = &s->summary;
  if ((c->report == NULL && c->diagram == NULL) || sum->runs == 0) {
    return true;
  }
  uint64_t seed = sum->has_shortest ? sum->shortest_seed : sum->finding_count > 0 ? sum->findings[0].seed : c->first;
  struct buf text = {0};
  bool taken = draws_at_once(s) ? sum->verdicts[LAB_BROKEN] == 0 : lab_pictures_take(c, seed, buf_slice(&s->shrunk), &text);
  if (taken) {
    buf_printf(&text, "Drawn: %s%s%s\n", c->report != NULL ? c->report : c->diagram, c->report != NULL && c->diagram != NULL ? " and " : "",
               c->report != NULL && c->diagram != NULL ? c->diagram : "");
    buf_append_str(&text,
                   c->real_time && !is_one_run(s) ? "(from another run of the seed; --store has pictures of the runs themselves)\n" : "");
    print(s, &text);
  } else {
    lab_print(stderr, "vortex-lua: no picture of seed %" PRIu64 ": %.*s", seed, (int)text.len, text.data);
  }
  buf_free(&text);
  return taken;
}

/* Creates the folder for a single run and prints its parameters. Returns false if the folder cannot be created. */
static bool begin_only_run(struct campaign *s)
{
  s->only_folder = first_folder(s, s->c->first);
  if (s->lacks_folder) {
    return false;
  }
  struct buf head = {0};
  lab_report_head(s->c, s->c->first, &head);
  print(s, &head);
  buf_free(&head);
  return true;
}

/* Shrinks the reported run, and appends the result to its report. */
static void shrink_and_report(struct campaign *s)
{
  struct buf text = {0};
  uint64_t seed = is_one_run(s) ? s->c->first : s->summary.shortest_seed;
  char *folder = s->only_folder == NULL && s->c->keep != NULL ? make_folder(s, s->c->keep, seed, "") : NULL;
  lab_shrink_and_report(s->c, seed, s->only_folder != NULL ? s->only_folder : folder, &s->shrunk, &text);
  if (is_one_run(s)) {
    buf_append_char(&text, '\n');
    print(s, &text);
  } else {
    buf_append_slice(&s->summary.shortest_failure, buf_slice(&text));
  }
  free(folder);
  buf_free(&text);
}

static void free_campaign(struct campaign *s)
{
  for (size_t i = 0; i < s->job_count; i++) {
    free(s->jobs[i].folder);
  }
  free(s->jobs);
  for (size_t i = 0; i < s->folder_count; i++) {
    free(s->folders[i]);
  }
  free(s->folders);
  buf_free(&s->end);
  buf_free(&s->report);
  buf_free(&s->shrunk);
  lab_summary_free(&s->summary);
}

/* Asked before the runs, which may take hours. */
static bool can_write_files(const struct lab_campaign *c)
{
  const char *const paths[] = {c->report, c->diagram, c->json, c->junit};
  struct buf why = {0};
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
    if (paths[i] != NULL && !lab_is_writable(paths[i], &why)) {
      lab_print(stderr, "vortex-lua: %.*s", (int)why.len, why.data);
      buf_free(&why);
      return false;
    }
  }
  return true;
}

int lab_campaign_run(const struct lab_campaign *c)
{
  assert(c->first <= c->last && c->command_count >= 2 && c->jobs > 0);
  struct campaign s = {.c = c, .started_ns = lab_clock_ns(), .next_seed = c->first};
  lab_progress_init(&s.progress, c->out);
  if (c->keep != NULL && !lab_make_folder(c->keep)) {
    lab_print(stderr, "vortex-lua: --keep: cannot make the folder %s: %s", c->keep, strerror(errno));
    return LAB_EXIT_BROKEN;
  }
  if (!can_write_files(c) || (is_one_run(&s) && !begin_only_run(&s))) {
    free_campaign(&s);
    return LAB_EXIT_BROKEN;
  }
  enum lab_pool_end end = run_all(&s);
  int error = errno;
  s.summary.real_ns = elapsed_ns(&s);
  s.summary.interrupted = end == LAB_POOL_INTERRUPTED;
  int status = s.lacks_folder ? LAB_EXIT_BROKEN : lab_summary_status(&s.summary, end == LAB_POOL_DONE);
  if (c->shrink && !c->real_time && s.can_shrink && end == LAB_POOL_DONE) {
    shrink_and_report(&s);
  }
  if (end == LAB_POOL_DONE && !take_pictures(&s) && status == LAB_EXIT_VALID) {
    status = LAB_EXIT_BROKEN;
  }
  print(&s, &s.end); /* printed last, so that the command to repeat the run is the last line */
  report(&s, status);
  if (end == LAB_POOL_FAILED) {
    lab_print(stderr, "vortex-lua: cannot make a process: %s", strerror(error));
    status = LAB_EXIT_BROKEN;
  }
  if (!lab_result_files_write(c, &s.summary, status, buf_slice(&s.report)) && status == LAB_EXIT_VALID) {
    status = LAB_EXIT_BROKEN;
  }
  free_campaign(&s);
  return status;
}
