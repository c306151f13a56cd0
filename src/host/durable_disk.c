/* Durable files, written by two threads. The loop's thread orders the jobs, and knows whether there is a spare segment. Once recovery has
 * read the files, only the writer has them open. The preparer makes the next spare and shrinks removed files; it touches no numbered file.
 */
#include "host/durable_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/memory.h"
#include "host/removed_file.h"
#include "host/segment_dir.h"
#include "host/worker_thread.h"

#define SPARE    "spare"    /* a preallocated segment, ready for use */
#define RECYCLED "recycled" /* a removed segment, from which the next spare is made */
#define USED     "used"     /* exists once anything was durable: without it, a start could not tell a lost log from a new folder */
#define UNREADY  "unready"  /* the next spare while it is made: the preparer's own, so the writer may recycle another segment meanwhile */

enum job_kind {
  JOB_ALLOCATE,
  JOB_WRITE,
  JOB_SYNC,
  JOB_REMOVE,
  JOB_CHECK,
  JOB_PREPARE,
  JOB_SHRINK,
};

struct job {
  struct worker_job base; /* first */
  struct durable_disk *disk;
  struct worker_thread *worker; /* the thread that runs it */
  enum job_kind kind;
  unsigned file;
  uint64_t offset;
  uint64_t size;
  struct slice bytes;
  bool spare;   /* JOB_ALLOCATE: use the spare segment */
  bool yielded; /* JOB_ALLOCATE: the spare segment was deleted to make room */
  bool shrinks; /* JOB_REMOVE, JOB_SHRINK: the job owns `fd`, a removed file that still has blocks */
  int fd;
  int code; /* result: 0 or an errno */
  uint64_t took_ns;
  node_disk_fn done;
  void *arg;
};

struct durable_disk {
  struct durable_disk_config config;
  struct host_log *log;
  struct node_disk ops;
  struct segment_dir segments;
  struct worker_thread writer;
  struct worker_thread preparer;
  struct histogram syncs;
  bool preparing;
  struct list asked;          /* jobs that wait for durable_disk_submit() */
  uint64_t preallocated_size; /* 0 = there is no spare */
  bool cramped;               /* there was no space for a spare; this has been logged */
  bool used;                  /* the file USED exists; the writer's, once it runs */
  bool stuck;                 /* the writer's: a file was not removed. Newer ones must not go before it: all jobs fail */
  bool closed;
};

/* ---- on the threads ---- */

static int sync_folder(const struct durable_disk *s)
{
  return fsync(s->config.dir) != 0 ? errno : 0;
}

static bool is_full(int code)
{
  return code == ENOSPC || code == EDQUOT;
}

/* Gives the spare segment its number, by a rename. */
static int use_spare(struct durable_disk *s, unsigned file)
{
  char name[32];
  snprintf(name, sizeof name, "%08u" SEGMENT_SUFFIX, file);
  return renameat(s->config.dir, SPARE, s->config.dir, name) != 0 ? errno : sync_folder(s);
}

/* Removes a file. A segment is kept for the next spare, if there is none for that yet. */
static int remove_file(struct durable_disk *s, struct job *j)
{
  int dir = s->config.dir;
  struct stat st;
  char name[32];
  snprintf(name, sizeof name, "%08u" SEGMENT_SUFFIX, j->file);
  j->fd = openat(dir, name, O_WRONLY | O_CLOEXEC);
  if (j->fd >= 0 && fstat(j->fd, &st) == 0 && (uint64_t)st.st_size == s->config.segment_bytes && faccessat(dir, RECYCLED, F_OK, 0) != 0) {
    (void)renameat(dir, name, dir, RECYCLED);
  }
  int code = segment_dir_remove(&s->segments, j->file);
  code = code != 0 ? code : sync_folder(s); /* first: a power cut must not bring a part of the file back */
  j->shrinks = code == 0 && j->fd >= 0 && removed_file_may_shrink(j->fd);
  if (!j->shrinks && j->fd >= 0) {
    close(j->fd);
  }
  return code;
}

/* Allocates a file. A segment is written in many small pieces, each synced: it is zeroed first, or each write would also change metadata,
 * and take twice as long. A snapshot is written once, in large pieces. */
static int allocate(struct durable_disk *s, struct job *j)
{
  if (j->spare && use_spare(s, j->file) == 0) {
    return 0;
  }
  bool segment = j->size == s->config.segment_bytes;
  int code = segment_dir_allocate(&s->segments, j->file, j->size, segment);
  if (is_full(code) && !segment) { /* a snapshot is more important than a spare: it allows old segments to be removed */
    unlinkat(s->config.dir, SPARE, 0);
    unlinkat(s->config.dir, RECYCLED, 0);
    j->yielded = true;
    code = segment_dir_allocate(&s->segments, j->file, j->size, false);
  }
  /* Writes sync only the file's data: its name must be durable before. */
  return code != 0 ? code : segment_dir_sync(&s->segments, j->file, true);
}

/* Renames the recycled segment, if there is one. This must be durable before anything is written to it: otherwise a power cut could bring
 * the segment back under its old name, but empty. 0 or an errno. */
static int take_recycled(const struct durable_disk *s)
{
  return renameat(s->config.dir, RECYCLED, s->config.dir, UNREADY) == 0 ? sync_folder(s) : 0;
}

/* Makes the next spare: reserves, zeroes and syncs it under the name UNREADY, then renames it. */
static int prepare(const struct durable_disk *s, uint64_t size)
{
  int dir = s->config.dir;
  int code = take_recycled(s);
  int fd = code != 0 ? -1 : openat(dir, UNREADY, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd >= 0 && segment_dir_copies_on_write(fd)) { /* a segment of an earlier version */
    code = ftruncate(fd, 0) != 0 ? errno : 0;
  }
  if (code == 0) {
    code = fd < 0 ? errno : segment_dir_reserve(fd, size);
  }
  if (code == 0) {
    code = ftruncate(fd, (off_t)size) != 0 ? errno : segment_dir_fill(fd, size, true);
  }
  if (code == 0 && (fsync(fd) != 0 || renameat(dir, UNREADY, dir, SPARE) != 0)) {
    code = errno;
  }
  if (fd >= 0) {
    close(fd);
  }
  if (code != 0) {
    unlinkat(dir, UNREADY, 0);
  }
  return code != 0 ? code : sync_folder(s);
}

/* Creates the file USED after the first durable write, and before that write is reported: nothing has been promised yet. */
static int note_use(struct durable_disk *s)
{
  if (s->used) {
    return 0;
  }
  int fd = openat(s->config.dir, USED, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) {
    return errno;
  }
  close(fd);
  s->used = true;
  return sync_folder(s);
}

static void run(struct worker_job *base)
{
  struct job *j = (struct job *)base;
  struct durable_disk *s = j->disk;
  if (j->worker == &s->writer && s->stuck) {
    j->code = EIO;
    return;
  }
  uint64_t began_ns = uv_hrtime();
  switch (j->kind) {
  case JOB_ALLOCATE:
    j->code = allocate(s, j);
    break;
  case JOB_WRITE:
    j->code = segment_dir_write_through(&s->segments, j->file, j->offset, j->bytes);
    if (j->code == 0) {
      j->code = note_use(s);
    }
    break;
  case JOB_SYNC:
    j->code = segment_dir_sync(&s->segments, j->file, true);
    break;
  case JOB_REMOVE:
    j->code = remove_file(s, j);
    s->stuck = j->code != 0;
    break;
  case JOB_CHECK:
    j->code = segment_dir_check(&s->segments, j->file, j->offset, j->bytes);
    break;
  case JOB_PREPARE:
    j->code = prepare(s, j->size);
    break;
  case JOB_SHRINK:
    j->shrinks = removed_file_shrink(j->fd);
    if (!j->shrinks) {
      close(j->fd);
    }
    break;
  }
  j->took_ns = uv_hrtime() - began_ns;
}

/* ---- on the loop ---- */

static const char *const verbs[] = {"allocating", "writing", "syncing", "removing", "reading back", "preparing", "shrinking"};

static int error_of(const struct job *j)
{
  if (j->code == 0) {
    return 0;
  }
  bool full = is_full(j->code);
  if (full && (j->kind == JOB_ALLOCATE || (j->kind == JOB_PREPARE && j->disk->cramped))) {
    return ERROR_DISK_FULL; /* the node retries, and logs what a full disk means */
  }
  if (j->kind == JOB_PREPARE) {
    host_log_printf(j->disk->log, LOG_WARN, "no next segment in %s: %s", j->disk->config.path, strerror(j->code));
  } else {
    host_log_printf(j->disk->log, LOG_ERROR, "%s %s/%08u" SEGMENT_SUFFIX " failed: %s", verbs[j->kind], j->disk->config.path, j->file,
                    strerror(j->code));
  }
  return full ? ERROR_DISK_FULL : j->kind == JOB_SYNC ? ERROR_DISK_SYNC : j->code == EILSEQ ? ERROR_CORRUPT : ERROR_IO;
}

static void submit(struct durable_disk *s, struct worker_thread *w, const struct job *job);

static void want_spare(struct durable_disk *s, uint64_t size)
{
  if (!s->preparing && s->preallocated_size != size && !s->closed) {
    s->preparing = true;
    submit(s, &s->preparer, &(struct job){.kind = JOB_PREPARE, .size = size});
  }
}

static void done(struct worker_job *base)
{
  struct job *j = (struct job *)base;
  struct durable_disk *s = j->disk;
  int error = error_of(j);
  if (j->kind == JOB_WRITE || j->kind == JOB_SYNC) {
    histogram_add(&s->syncs, j->took_ns);
  }
  if (j->shrinks) { /* a job for each step, so that the next spare does not wait for all */
    submit(s, &s->preparer, &(struct job){.kind = JOB_SHRINK, .shrinks = true, .fd = j->fd});
  }
  if (j->yielded) {
    s->preallocated_size = 0;
  }
  if (j->kind == JOB_PREPARE) {
    s->preparing = false;
    s->preallocated_size = error == 0 ? j->size : 0;
    s->cramped = error == ERROR_DISK_FULL;
  } else if (j->done != NULL) {
    j->done(j->arg, error);
  }
  if (j->kind == JOB_ALLOCATE && j->size == s->config.segment_bytes) {
    want_spare(s, j->size); /* not before the last spare was renamed: the preparer could be faster than the writer */
  }
  free(j);
}

static void drop(struct worker_job *base)
{
  struct job *j = (struct job *)base;
  if (j->shrinks) {
    close(j->fd);
  }
  free(j);
}

static void submit(struct durable_disk *s, struct worker_thread *w, const struct job *job)
{
  struct job *j = memory_must(malloc(sizeof *j));
  *j = *job;
  j->base = (struct worker_job){.run = run, .done = done};
  j->disk = s;
  j->worker = w;
  list_add(&s->asked, &j->base.link);
}

void durable_disk_submit(struct durable_disk *s)
{
  list_each (struct job, j, &s->asked, base.link) {
    list_remove(&j->base.link);
    worker_thread_submit(j->worker, &j->base);
  }
}

/* ---- node/env.h ---- */

static void op_allocate(void *self, unsigned file, uint64_t size, node_disk_fn fn, void *arg)
{
  struct durable_disk *s = self;
  bool spare = s->preallocated_size == size;
  submit(s, &s->writer, &(struct job){.kind = JOB_ALLOCATE, .file = file, .size = size, .spare = spare, .done = fn, .arg = arg});
  if (spare) {
    s->preallocated_size = 0;
  }
}

static void op_write(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn fn, void *arg)
{
  struct durable_disk *s = self;
  submit(s, &s->writer, &(struct job){.kind = JOB_WRITE, .file = file, .offset = offset, .bytes = bytes, .done = fn, .arg = arg});
}

static void op_sync(void *self, unsigned file, node_disk_fn fn, void *arg)
{
  struct durable_disk *s = self;
  submit(s, &s->writer, &(struct job){.kind = JOB_SYNC, .file = file, .done = fn, .arg = arg});
}

static void op_check(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn fn, void *arg)
{
  struct durable_disk *s = self;
  submit(s, &s->writer, &(struct job){.kind = JOB_CHECK, .file = file, .offset = offset, .bytes = bytes, .done = fn, .arg = arg});
}

static void op_remove(void *self, unsigned file)
{
  struct durable_disk *s = self;
  submit(s, &s->writer, &(struct job){.kind = JOB_REMOVE, .file = file});
}

static unsigned op_next(void *self, unsigned file)
{
  const struct durable_disk *s = self;
  return segment_dir_next(&s->segments, file);
}

static uint64_t op_size(void *self, unsigned file)
{
  const struct durable_disk *s = self;
  return segment_dir_size(&s->segments, file);
}

/* Syncs a file, and drops its cache, before the first read. An earlier process may have died with its data only in the page cache. And
 * after a failed write, Linux keeps the data in the cache as if it were written, and later syncs report no error. So recovery reads from
 * the device. */
static int op_read(void *self, unsigned file, uint64_t offset, void *to, size_t len)
{
  struct durable_disk *s = self;
  int code = 0;
  bool lost = false;
  if (offset == 0) {
    code = segment_dir_sync(&s->segments, file, true);
    segment_dir_drop_cache(&s->segments, file);
  }
  if (code == 0) {
    code = segment_dir_read(&s->segments, file, offset, to, len);
    /* Only unreadable data counts as lost. Missing permissions or descriptors can be corrected by a person. */
    lost = code == EIO && offset + len <= segment_dir_size(&s->segments, file);
  }
  if (code != 0) {
    host_log_printf(s->log, LOG_ERROR, "reading %s/%08u" SEGMENT_SUFFIX " failed: %s", s->config.path, file, strerror(code));
  }
  return code == 0 ? 0 : lost ? ERROR_CORRUPT : ERROR_IO;
}

static bool op_was_used(void *self)
{
  const struct durable_disk *s = self;
  return s->used;
}

/* ---- life cycle ---- */

void durable_disk_clear(int dir)
{
  static const char *const names[] = {SPARE, RECYCLED, UNREADY};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    unlinkat(dir, names[i], 0);
  }
}

struct durable_disk *durable_disk_new(uv_loop_t *loop, struct host_log *log, const struct durable_disk_config *config)
{
  struct durable_disk *s = memory_must(calloc(1, sizeof *s));
  s->config = *config;
  s->log = log;
  list_init(&s->asked);
  int code = segment_dir_open(&s->segments, config->dir);
  if (code != 0) {
    host_log_printf(log, LOG_ERROR, "%s cannot be listed: %s", config->path, strerror(code));
  }
  int error = code != 0 ? 0 : worker_thread_start(&s->writer, loop, config->work, config->work_arg);
  if (code == 0 && error == 0) {
    error = worker_thread_start(&s->preparer, loop, NULL, NULL);
    if (error != 0) {
      worker_thread_stop(&s->writer, drop);
    }
  }
  if (code != 0 || error != 0) {
    if (error != 0) {
      host_log_printf(log, LOG_ERROR, "no thread for %s: %s", config->path, uv_strerror(error));
    }
    segment_dir_close(&s->segments);
    free(s);
    return NULL;
  }
  segment_dir_make_private(&s->segments);
  s->used = faccessat(config->dir, USED, F_OK, 0) == 0;
  s->ops = (struct node_disk){
      .self = s,
      .allocate = op_allocate,
      .write = op_write,
      .sync = op_sync,
      .next = op_next,
      .size = op_size,
      .read = op_read,
      .remove = op_remove,
      .check = op_check,
      .was_used = op_was_used,
      .keeps_cache = true,
  };
  return s;
}

uint64_t durable_disk_spare(const struct durable_disk *s)
{
  return s->preallocated_size;
}

const struct histogram *durable_disk_syncs(const struct durable_disk *s)
{
  return &s->syncs;
}

void durable_disk_close(struct durable_disk *s)
{
  if (!s->closed) {
    s->closed = true;
    durable_disk_submit(s);
    worker_thread_stop(&s->writer, drop);
    worker_thread_stop(&s->preparer, drop);
  }
}

void durable_disk_free(struct durable_disk *s)
{
  segment_dir_close(&s->segments);
  free(s);
}

const struct node_disk *durable_disk_ops(const struct durable_disk *s)
{
  return &s->ops;
}
