/* Simulates fsync semantics. Each file has its durable bytes and a list of writes that only the page cache has. A sync moves writes from
 * the list to the durable bytes; a crash decides for each one whether it survives. */
#include "sim/disk.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/mix.h"
#include "sim/disk_file.h"
#include "sim/random.h"

struct sim_disk {
  struct sim *sim;
  struct sim_disk_config config;
  struct sim_disk_faults faults;
  uint64_t room;     /* bytes available while the disk is full */
  struct list files; /* in the order of creation */
  struct list held;  /* completed operations that have not been reported yet */
  bool holds;
  bool used; /* a write has been durable */
  uint64_t op_count;
  uint64_t failures;
  sim_fn reported;
  void *reported_arg;
};

/* ---- files ---- */

static struct file *find_file(const struct sim_disk *d, unsigned number)
{
  list_each (struct file, f, &d->files, link) {
    if (f->number == number) {
      return f;
    }
  }
  return NULL;
}

static struct file *need_file(struct sim_disk *d, unsigned number)
{
  struct file *f = find_file(d, number);
  if (f == NULL) {
    f = memory_must(malloc(sizeof *f));
    file_init(f, d, number);
    list_add(&d->files, &f->link);
  }
  return f;
}

/* Frees the records of removed files: each segment of a log gets a new number, so they would accumulate. */
static void forget_empty(struct sim_disk *d)
{
  list_each (struct file, f, &d->files, link) {
    if (f->size == 0 && f->durable.size == 0 && list_is_empty(&f->under_way) && list_is_empty(&f->unsynced)) {
      list_remove(&f->link);
      file_free(f);
    }
  }
}

static uint64_t used_bytes(const struct sim_disk *d)
{
  uint64_t sum = 0;
  list_each (struct file, f, &d->files, link) {
    sum += f->size;
  }
  return sum;
}

/* Whether a file may grow to this size. */
static bool has_room(const struct file *f, uint64_t size)
{
  const struct sim_disk *d = f->disk;
  uint64_t capacity = d->config.capacity_bytes == 0 ? UINT64_MAX : d->config.capacity_bytes;
  if (d->faults.full && d->room < capacity) {
    capacity = d->room;
  }
  uint64_t old = f->size;
  return size <= old || used_bytes(d) - old + size <= capacity;
}

/* ---- operations ---- */

static void report(struct sim_disk *d, struct disk_op *op)
{
  node_disk_fn done = op->done;
  void *arg = op->arg;
  int error = op->error;
  d->failures += error != 0;
  free(op);
  if (done != NULL) {
    done(arg, error); /* may start operations, or end in sim_disk_crash */
  }
  if (done != NULL && d->reported != NULL) {
    d->reported(d->reported_arg);
  }
}

static bool fails(struct sim_disk *d, uint32_t ppm)
{
  return random_chance(sim_random(d->sim), ppm);
}

static void complete_allocate(struct disk_op *op)
{
  struct file *f = op->file;
  if (fails(f->disk, f->disk->faults.failure_ppm)) {
    op->error = ERROR_IO;
  } else if (!has_room(f, op->size)) {
    op->error = ERROR_DISK_FULL;
  } else {
    file_empty(f);
    file_allocate(f, op->size);
  }
}

/* A completed write stays in the file's list, so a copy of its record is reported. */
static struct disk_op *keep_write(struct file *f, struct disk_op *op)
{
  struct disk_op *told = memory_must(calloc(1, sizeof *told));
  told->kind = op->kind;
  told->done = op->done;
  told->arg = op->arg;
  told->error = op->error;
  list_add(&f->unsynced, &op->link);
  return told;
}

static struct disk_op *complete_write(struct disk_op *op)
{
  struct file *f = op->file;
  /* A real disk may read the bytes at any time until completion, so the caller must not have changed them. */
  assert(op->kept == 0 || memcmp(op->lent, op->bytes, op->kept) == 0);
  op->lent = NULL;
  if (fails(f->disk, f->disk->faults.failure_ppm)) {
    struct crash_outcome outcome = crash_outcome_draw(sim_random(f->disk->sim));
    op->error = ERROR_IO;
    op->len = (size_t)crash_outcome_surviving(&outcome, op);
  }
  if (!has_room(f, op->offset + op->len)) {
    op->error = ERROR_DISK_FULL;
    return op;
  }
  file_show(f, op);
  if (f->disk->config.writes_through) {
    sparse_bytes_put(&f->durable, op, op->len);
    f->disk->used |= op->error == 0;
    return op;
  }
  f->last_write = op->number;
  return op->len > 0 ? keep_write(f, op) : op;
}

static void complete_sync(struct disk_op *op)
{
  struct file *f = op->file;
  struct sim_disk *d = f->disk;
  struct crash_outcome outcome = {0};
  uint32_t ppm = d->config.sync_failure_ppm;
  if (fails(d, ppm > d->faults.failure_ppm ? ppm : d->faults.failure_ppm)) {
    op->error = ERROR_DISK_SYNC;
    outcome = crash_outcome_draw(sim_random(d->sim));
    file_detach_cache(f);
  }
  /* After a failed fsync the kernel marks the pages as clean, so no later sync writes them. */
  while (!list_is_empty(&f->unsynced) && list_first(struct disk_op, &f->unsynced, link)->number <= op->covered) {
    struct disk_op *write = ops_take(&f->unsynced);
    sparse_bytes_put(&f->durable, write, op->error == 0 ? write->len : (size_t)crash_outcome_surviving(&outcome, write));
    d->used |= op->error == 0;
    free(write);
  }
}

static void complete(void *arg)
{
  struct disk_op *op = arg;
  struct file *f = op->file;
  struct sim_disk *d = f->disk;
  struct disk_op *first = ops_take(&f->under_way);
  assert(first == op);
  (void)first;
  op->event = NULL;
  switch (op->kind) {
  case DISK_OP_ALLOCATE:
    complete_allocate(op);
    break;
  case DISK_OP_WRITE:
    op = complete_write(op);
    break;
  case DISK_OP_SYNC:
    complete_sync(op);
    break;
  case DISK_OP_CHECK:
    if (fails(d, d->faults.failure_ppm) || !file_has_durably(f, op->offset, slice_of(op->lent, op->len))) {
      op->error = ERROR_CORRUPT;
    }
    break;
  case DISK_OP_REMOVE:
    file_empty(f);
    forget_empty(d);
    break;
  }
  if (d->holds || !list_is_empty(&d->held)) {
    list_add(&d->held, &op->link);
  } else {
    report(d, op);
  }
}

static void begin(struct sim_disk *d, struct disk_op *op, unsigned file, uint64_t min_ns, uint64_t max_ns)
{
  struct file *f = need_file(d, file);
  op->file = f;
  op->number = ++d->op_count;
  unsigned slow = d->faults.slow == 0 ? 1 : d->faults.slow;
  uint64_t at = sim_now(d->sim) + random_between(sim_random(d->sim), min_ns, max_ns) * slow;
  f->free_ns = at > f->free_ns ? at : f->free_ns; /* operations on a file complete in order */
  list_add(&f->under_way, &op->link);
  op->event = sim_post(d->sim, f->free_ns, complete, op, NULL);
}

static void disk_allocate(void *self, unsigned file, uint64_t size, node_disk_fn done, void *arg)
{
  struct sim_disk *d = self;
  assert(size > 0 && size < SIZE_MAX);
  struct disk_op *op = memory_must(calloc(1, sizeof *op));
  op->kind = DISK_OP_ALLOCATE;
  op->done = done;
  op->arg = arg;
  op->size = size;
  begin(d, op, file, d->config.sync_min_ns, d->config.sync_max_ns);
}

/* Length without trailing zeroes, which are not stored. */
static size_t without_zeroes(struct slice bytes)
{
  static const char zeroes[64];
  size_t n = bytes.len;
  while (n >= sizeof zeroes && memcmp(bytes.ptr + n - sizeof zeroes, zeroes, sizeof zeroes) == 0) {
    n -= sizeof zeroes;
  }
  while (n >= 8 && memcmp(bytes.ptr + n - 8, zeroes, 8) == 0) {
    n -= 8;
  }
  while (n > 0 && bytes.ptr[n - 1] == 0) {
    n--;
  }
  return n;
}

static void disk_write(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn done, void *arg)
{
  struct sim_disk *d = self;
  size_t kept = without_zeroes(bytes);
  struct disk_op *op = memory_must(malloc(sizeof *op + kept));
  *op = (struct disk_op){
      .kind = DISK_OP_WRITE, .done = done, .arg = arg, .offset = offset, .lent = bytes.ptr, .len = bytes.len, .kept = kept};
  if (kept > 0) {
    memcpy(op->bytes, bytes.ptr, kept); /* a copy: after a crash the node's memory is gone, but the fate of the write must be decided */
  }
  if (d->config.writes_through) {
    begin(d, op, file, d->config.sync_min_ns, d->config.sync_max_ns);
  } else {
    begin(d, op, file, d->config.write_min_ns, d->config.write_max_ns);
  }
}

static void disk_check(void *self, unsigned file, uint64_t offset, struct slice bytes, node_disk_fn done, void *arg)
{
  struct sim_disk *d = self;
  struct disk_op *op = memory_must(malloc(sizeof *op));
  *op = (struct disk_op){.kind = DISK_OP_CHECK, .done = done, .arg = arg, .offset = offset, .lent = bytes.ptr, .len = bytes.len};
  begin(d, op, file, d->config.sync_min_ns, d->config.sync_max_ns);
}

static bool disk_was_used(void *self)
{
  return ((const struct sim_disk *)self)->used;
}

static void disk_sync(void *self, unsigned file, node_disk_fn done, void *arg)
{
  struct sim_disk *d = self;
  struct disk_op *op = memory_must(calloc(1, sizeof *op));
  op->kind = DISK_OP_SYNC;
  op->done = done;
  op->arg = arg;
  op->covered = need_file(d, file)->last_write;
  begin(d, op, file, d->config.sync_min_ns, d->config.sync_max_ns);
}

static void disk_remove(void *self, unsigned file)
{
  struct sim_disk *d = self;
  if (find_file(d, file) == NULL) {
    return;
  }
  struct disk_op *op = memory_must(calloc(1, sizeof *op));
  op->kind = DISK_OP_REMOVE;
  begin(d, op, file, d->config.sync_min_ns, d->config.sync_max_ns);
}

static unsigned disk_next(void *self, unsigned file)
{
  const struct sim_disk *d = self;
  unsigned next = 0;
  list_each (struct file, f, &d->files, link) {
    if (f->size > 0 && f->number > file && (next == 0 || f->number < next)) {
      next = f->number;
    }
  }
  return next;
}

static uint64_t disk_size(void *self, unsigned file)
{
  const struct file *f = find_file(self, file);
  return f == NULL ? 0 : f->size;
}

static int disk_read(void *self, unsigned file, uint64_t offset, void *to, size_t len)
{
  const struct file *f = find_file(self, file);
  uint64_t size = f == NULL ? 0 : f->size;
  if (offset > size || len > size - offset) {
    return ERROR_IO;
  }
  if (len > 0) {
    file_read(f, offset, to, len);
  }
  return 0;
}

struct node_disk sim_disk_ops(struct sim_disk *d)
{
  return (struct node_disk){
      .self = d,
      .allocate = disk_allocate,
      .write = disk_write,
      .sync = disk_sync,
      .next = disk_next,
      .size = disk_size,
      .read = disk_read,
      .remove = disk_remove,
      .check = d->config.checks ? disk_check : NULL,
      .was_used = d->config.notes_use ? disk_was_used : NULL,
      .keeps_cache = d->config.writes_through,
  };
}

/* ---- configuration, faults, crashes ---- */

static void check_config(const struct sim_disk_config *config)
{
  assert(config->write_min_ns <= config->write_max_ns);
  assert(config->sync_min_ns <= config->sync_max_ns);
  (void)config;
}

struct sim_disk *sim_disk_new(struct sim *sim, const struct sim_disk_config *config)
{
  check_config(config);
  struct sim_disk *d = memory_must(calloc(1, sizeof *d));
  d->sim = sim;
  d->config = *config;
  list_init(&d->files);
  list_init(&d->held);
  return d;
}

void sim_disk_configure(struct sim_disk *d, const struct sim_disk_config *config)
{
  check_config(config);
  d->config = *config;
}

void sim_disk_set_faults(struct sim_disk *d, const struct sim_disk_faults *faults)
{
  if (faults->full && !d->faults.full) {
    d->room = used_bytes(d);
  }
  d->faults = *faults;
}

void sim_disk_damage(struct sim_disk *d)
{
  bool loses_files = d->config.notes_use && random_below(sim_random(d->sim), 2) == 0;
  list_each (struct file, f, &d->files, link) {
    if (loses_files) {
      file_empty(f);
    } else {
      sparse_bytes_damage(&f->durable);
    }
  }
}

uint64_t sim_disk_failures(const struct sim_disk *d)
{
  return d->failures;
}

void sim_disk_on_report(struct sim_disk *d, sim_fn reported, void *arg)
{
  d->reported = reported;
  d->reported_arg = arg;
}

static void cancel(struct sim_disk *d, struct disk_op *op)
{
  sim_cancel(d->sim, op->event);
  op->event = NULL;
}

void sim_disk_free(struct sim_disk *d)
{
  if (d == NULL) {
    return;
  }
  list_each (struct file, f, &d->files, link) {
    for (struct disk_op *op = ops_take(&f->under_way); op != NULL; op = ops_take(&f->under_way)) {
      cancel(d, op);
      free(op);
    }
    file_free(f);
  }
  ops_drop(&d->held);
  free(d);
}

static void lose_cache(struct file *f, const struct crash_outcome *outcome)
{
  for (struct disk_op *write = ops_take(&f->unsynced); write != NULL; write = ops_take(&f->unsynced)) {
    sparse_bytes_put(&f->durable, write, (size_t)crash_outcome_surviving(outcome, write));
    free(write);
  }
  file_lose_cache(f);
}

/* Applies an allocation in progress at a crash: the file has as many zeroes as were written, or its old content. */
static void cut_allocation(struct file *f, const struct disk_op *op, const struct crash_outcome *outcome)
{
  uint64_t size = crash_outcome_surviving(outcome, op);
  if (size > 0 && has_room(f, size)) {
    file_empty(f);
    file_allocate(f, size);
  }
}

/* Applies a write at a crash. Returns whether its record stays in the file. */
static bool cut_write(struct file *f, struct disk_op *op, const struct crash_outcome *outcome)
{
  op->len = (size_t)crash_outcome_surviving(outcome, op);
  if (op->len == 0 || !has_room(f, op->offset + op->len)) {
    return false;
  }
  file_show(f, op);
  if (!f->disk->config.keeps_cache) {
    sparse_bytes_put(&f->durable, op, op->len);
    return false;
  }
  f->last_write = op->number;
  list_add(&f->unsynced, &op->link);
  return true;
}

/* Operations in progress at a crash may have happened completely, in part or not at all, as if they had just completed. If a removal did
 * not happen, the operations behind it had not begun. */
static void cut_short(struct file *f, const struct crash_outcome *outcome)
{
  bool begun = true;
  for (struct disk_op *op = ops_take(&f->under_way); op != NULL; op = ops_take(&f->under_way)) {
    cancel(f->disk, op);
    if (op->kind == DISK_OP_REMOVE) {
      begun = begun && random_below(mix_pair(outcome->key, op->number), 2) == 0;
      if (begun) {
        file_empty(f);
      }
    } else if (op->kind == DISK_OP_ALLOCATE && begun) {
      cut_allocation(f, op, outcome);
    } else if (op->kind == DISK_OP_WRITE && begun && cut_write(f, op, outcome)) {
      continue;
    }
    free(op);
  }
}

void sim_disk_crash(struct sim_disk *d)
{
  struct crash_outcome outcome = crash_outcome_draw(sim_random(d->sim));
  list_each (struct file, f, &d->files, link) {
    if (!d->config.keeps_cache) {
      lose_cache(f, &outcome);
    }
  }
  list_each (struct file, f, &d->files, link) {
    cut_short(f, &outcome);
    f->free_ns = 0;
  }
  forget_empty(d);
  ops_drop(&d->held);
  d->holds = false;
}

void sim_disk_hold(struct sim_disk *d, bool held)
{
  d->holds = held;
  while (!d->holds && !list_is_empty(&d->held)) {
    report(d, ops_take(&d->held));
  }
}
