/* The durable files of a member: operations complete in order and say what failed; a segment is kept in hand; removed ones are used again.
 * That the device has what is reported cannot be seen from here: tests/unit/wal/crash_test.c says what the log makes of it. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "test.h"

#include "base/error.h"
#include "host/durable_disk.h"
#include "host/removed_file.h"

#define SEGMENT (1u << 20)

static char tmp[] = "/tmp/vortex-store-test-XXXXXX";

struct world {
  uv_loop_t loop;
  struct host_log log;
  struct durable_disk *store;
  const struct node_disk *disk;
  int dir;
  int over;       /* operations that have completed */
  int results[8]; /* their errors, in the order in which they completed */
};

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
  (void)st;
  (void)flag;
  (void)ftw;
  return remove(path);
}

static void open_store_at(struct world *w, int dir, uint64_t segment_bytes)
{
  w->store = durable_disk_new(&w->loop, &w->log, &(struct durable_disk_config){.dir = dir, .path = tmp, .segment_bytes = segment_bytes});
  assert_non_null(w->store);
  w->disk = durable_disk_ops(w->store);
}

static void open_store(struct world *w)
{
  open_store_at(w, w->dir, SEGMENT);
}

static void close_store(struct world *w)
{
  durable_disk_close(w->store);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  durable_disk_free(w->store);
}

static int set_up(void **state)
{
  struct world *w = calloc(1, sizeof *w);
  strcpy(tmp + strlen(tmp) - 6, "XXXXXX");
  if (w == NULL || mkdtemp(tmp) == NULL || uv_loop_init(&w->loop) != 0) {
    return -1;
  }
  w->dir = open(tmp, O_RDONLY | O_DIRECTORY);
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  open_store(w);
  *state = w;
  return 0;
}

static int tear_down(void **state)
{
  struct world *w = *state;
  close_store(w);
  close(w->dir);
  int error = uv_loop_close(&w->loop);
  free(w);
  return error != 0 ? error : nftw(tmp, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void on_done(void *arg, int error)
{
  struct world *w = arg;
  w->results[w->over++] = error;
}

static void turn(struct world *w)
{
  durable_disk_submit(w->store);
  uv_run(&w->loop, UV_RUN_ONCE);
}

/* Runs the loop until so many operations have completed. A test that waits for ever is ended by ctest. */
static void await(struct world *w, int count)
{
  while (w->over < count) {
    turn(w);
  }
}

TEST_IN(set_up, tear_down, test_what_is_written_is_there_after_a_restart)
{
  struct world *w = *state;
  char bytes[5];
  assert_int_equal(w->disk->next(w->disk->self, 0), 0);
  w->disk->allocate(w->disk->self, 3, SEGMENT, on_done, w);
  w->disk->write(w->disk->self, 3, 4096, SLICE("hello"), on_done, w);
  assert_int_equal(w->over, 0); /* never from within the call */
  await(w, 2);
  assert_int_equal(w->results[0] | w->results[1], 0);
  close_store(w);
  open_store(w);
  assert_int_equal(w->disk->next(w->disk->self, 0), 3);
  assert_int_equal(w->disk->next(w->disk->self, 3), 0);
  assert_int_equal(w->disk->size(w->disk->self, 3), SEGMENT);
  assert_int_equal(w->disk->read(w->disk->self, 3, 4096, bytes, 5), 0);
  assert_memory_equal(bytes, "hello", 5);
  assert_int_equal(w->disk->read(w->disk->self, 3, SEGMENT - 2, bytes, 5), ERROR_IO);
  int fd = openat(w->dir, "00000003.vortex", O_WRONLY);
  assert_int_equal(ftruncate(fd, 4096), 0); /* it was there, and the device does not give it */
  close(fd);
  assert_int_equal(w->disk->read(w->disk->self, 3, 4096, bytes, 5), ERROR_CORRUPT);
}

/* Whether the system keeps the last page of a file in memory. */
static bool is_cached(const struct world *w, const char *name)
{
  unsigned char pages = 0;
  long page = sysconf(_SC_PAGESIZE);
  int fd = openat(w->dir, name, O_RDONLY);
  void *at = mmap(NULL, (size_t)page, PROT_READ, MAP_SHARED, fd, SEGMENT - page);
  assert_ptr_not_equal(at, MAP_FAILED);
  assert_int_equal(mincore(at, (size_t)page, &pages), 0);
  munmap(at, (size_t)page);
  close(fd);
  return (pages & 1) != 0;
}

/* Has file 1 in the cache. False: the file system lives in memory, and has no other place for it. */
static bool cache_file(const struct world *w)
{
  char byte;
  int fd = openat(w->dir, "00000001.vortex", O_RDWR | O_CREAT, 0666);
  assert_int_equal(pwrite(fd, "x", 1, SEGMENT - 1), 1);
  assert_int_equal(fsync(fd), 0);
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  bool drops = !is_cached(w, "00000001.vortex");
  for (off_t at = 0; at < SEGMENT; at += 4096) {
    assert_int_equal(pread(fd, &byte, 1, at), 1);
  }
  close(fd);
  assert_true(is_cached(w, "00000001.vortex"));
  return drops;
}

/* After a failed write the cache holds what the device has not. No device fails here: it is enough that the cache is not asked. */
TEST_IN(set_up, tear_down, test_a_start_reads_from_the_device)
{
  struct world *w = *state;
  char byte;
  if (!cache_file(w)) {
    skip();
  }
  assert_int_equal(w->disk->read(w->disk->self, 1, 0, &byte, 1), 0);
  assert_false(is_cached(w, "00000001.vortex"));
}

TEST_IN(set_up, tear_down, test_what_is_compared_is_read_from_the_device)
{
  struct world *w = *state;
  if (!cache_file(w)) {
    skip();
  }
  w->disk->check(w->disk->self, 1, 4096, slice_of("\0\0", 2), on_done, w);
  await(w, 1);
  assert_int_equal(w->results[0], 0);
  assert_false(is_cached(w, "00000001.vortex"));
}

TEST_IN(set_up, tear_down, test_the_next_segment_is_in_hand)
{
  struct world *w = *state;
  struct stat spare;
  struct stat next;
  char byte = 1;
  w->disk->allocate(w->disk->self, 1, SEGMENT, on_done, w);
  while (durable_disk_spare(w->store) == 0) {
    turn(w);
  }
  assert_int_equal(fstatat(w->dir, "spare", &spare, 0), 0);
  w->disk->allocate(w->disk->self, 2, SEGMENT, on_done, w);
  await(w, 2);
  assert_int_equal(fstatat(w->dir, "00000002.vortex", &next, 0), 0);
  assert_int_equal(next.st_ino, spare.st_ino);
  assert_int_equal(next.st_size, SEGMENT);
  assert_int_equal(w->disk->read(w->disk->self, 2, SEGMENT - 1, &byte, 1), 0);
  assert_int_equal(byte, 0);
}

static bool exists(const struct world *w, const char *name)
{
  struct stat st;
  return fstatat(w->dir, name, &st, 0) == 0;
}

TEST_IN(set_up, tear_down, test_what_is_in_hand_makes_way_for_a_snapshot)
{
  struct world *w = *state;
  w->disk->allocate(w->disk->self, 1, SEGMENT, on_done, w);
  while (durable_disk_spare(w->store) == 0) {
    turn(w);
  }
  w->disk->allocate(w->disk->self, 2, UINT64_C(1) << 50, on_done, w);
  await(w, 2);
  assert_int_equal(w->results[1], ERROR_DISK_FULL);
  assert_int_equal(durable_disk_spare(w->store), 0);
  assert_false(exists(w, "spare"));
  w->disk->allocate(w->disk->self, 3, SEGMENT, on_done, w);
  await(w, 3);
  assert_int_equal(w->results[2], 0);
}

TEST_IN(set_up, tear_down, test_failures_are_told)
{
  struct world *w = *state;
  w->disk->allocate(w->disk->self, 1, UINT64_C(1) << 62, on_done, w);
  await(w, 1);
  assert_true(w->results[0] == ERROR_DISK_FULL || w->results[0] == ERROR_IO);
  assert_false(exists(w, "00000001.vortex"));
}

TEST_IN(set_up, tear_down, test_what_is_on_the_device_is_compared)
{
  struct world *w = *state;
  w->disk->allocate(w->disk->self, 1, SEGMENT, on_done, w);
  w->disk->write(w->disk->self, 1, 4096, SLICE("hello"), on_done, w);
  w->disk->check(w->disk->self, 1, 4096, SLICE("hello"), on_done, w);
  w->disk->check(w->disk->self, 1, 4096, SLICE("hallo"), on_done, w);
  w->disk->check(w->disk->self, 1, SEGMENT - 2, SLICE("hello"), on_done, w);
  await(w, 5);
  assert_int_equal(w->results[2], 0);
  assert_int_equal(w->results[3], ERROR_CORRUPT);
  assert_int_equal(w->results[4], ERROR_IO);
}

TEST_IN(set_up, tear_down, test_removal)
{
  struct world *w = *state;
  w->disk->allocate(w->disk->self, 1, 4096, on_done, w);
  w->disk->remove(w->disk->self, 1);
  w->disk->remove(w->disk->self, 2); /* may be missing */
  w->disk->allocate(w->disk->self, 3, 4096, on_done, w);
  await(w, 2);
  assert_false(exists(w, "00000001.vortex"));
  assert_true(exists(w, "00000003.vortex"));
}

#define LARGE (3 * REMOVED_FILE_STEP_BYTES + 1)

static off_t size_of(int fd)
{
  struct stat st;
  assert_int_equal(fstat(fd, &st), 0);
  return st.st_size;
}

/* O_PATH shows a file without opening it. */
TEST_IN(set_up, tear_down, test_a_large_file_goes_in_steps_unless_others_have_it)
{
  struct world *w = *state;
  struct statvfs disk;
  assert_int_equal(fstatvfs(w->dir, &disk), 0);
  if ((uint64_t)disk.f_bavail * disk.f_frsize < UINT64_C(4) << 30) {
    skip();
  }
  for (unsigned file = 1; file <= 3; file++) {
    w->disk->allocate(w->disk->self, file, LARGE, on_done, w);
  }
  await(w, 3);
  int opened = openat(w->dir, "00000001.vortex", O_RDONLY);
  int linked = openat(w->dir, "00000002.vortex", O_PATH);
  int alone = openat(w->dir, "00000003.vortex", O_PATH);
  assert_int_equal(linkat(w->dir, "00000002.vortex", w->dir, "copy", 0), 0);
  for (unsigned file = 1; file <= 3; file++) {
    w->disk->remove(w->disk->self, file);
  }
  for (off_t before = LARGE; before > 0;) {
    turn(w);
    off_t size = size_of(alone);
    assert_true(before - size <= REMOVED_FILE_STEP_BYTES);
    before = size;
  }
  assert_false(exists(w, "00000003.vortex"));
  assert_int_equal(size_of(opened), LARGE);
  assert_int_equal(size_of(linked), LARGE);
  close(opened);
  close(linked);
  close(alone);
}

TEST_IN(set_up, tear_down, test_only_segments_are_recycled)
{
  struct world *w = *state;
  struct stat recycled;
  w->disk->allocate(w->disk->self, 1, SEGMENT, on_done, w);
  w->disk->allocate(w->disk->self, 2, 4096, on_done, w);
  while (durable_disk_spare(w->store) == 0) {
    turn(w);
  }
  w->disk->remove(w->disk->self, 2);
  w->disk->remove(w->disk->self, 1);
  w->disk->allocate(w->disk->self, 3, 4096, on_done, w);
  await(w, 3);
  assert_int_equal(fstatat(w->dir, "recycled", &recycled, 0), 0);
  assert_int_equal(recycled.st_size, SEGMENT);
}

/* Makes a folder with something in it, which takes the place of a file and cannot be removed like one. */
static void make_obstacle(const struct world *w, const char *name)
{
  char inner[64];
  snprintf(inner, sizeof inner, "%s/inner", name);
  assert_int_equal(mkdirat(w->dir, name, 0777), 0);
  assert_int_equal(mkdirat(w->dir, inner, 0777), 0);
}

TEST_IN(set_up, tear_down, test_what_cannot_be_recycled_goes)
{
  struct world *w = *state;
  make_obstacle(w, "recycled");
  w->disk->write(w->disk->self, 1, SEGMENT - 1, SLICE("x"), on_done, w); /* a segment; allocating one would start the next spare */
  w->disk->remove(w->disk->self, 1);
  w->disk->write(w->disk->self, 2, 0, SLICE("hello"), on_done, w);
  await(w, 2);
  assert_int_equal(w->results[1], 0);
  assert_false(exists(w, "00000001.vortex"));
}

/* The log would be found damaged if a file went while an older one stays. */
TEST_IN(set_up, tear_down, test_nothing_is_done_after_a_failed_removal)
{
  struct world *w = *state;
  make_obstacle(w, "recycled");
  make_obstacle(w, "00000001.vortex");
  w->disk->allocate(w->disk->self, 2, 4096, on_done, w);
  w->disk->remove(w->disk->self, 1);
  w->disk->remove(w->disk->self, 2);
  w->disk->write(w->disk->self, 3, 0, SLICE("hello"), on_done, w);
  w->disk->allocate(w->disk->self, 4, 4096, on_done, w);
  await(w, 3);
  assert_int_equal(w->results[0], 0);
  assert_int_equal(w->results[1], ERROR_IO);
  assert_int_equal(w->results[2], ERROR_IO);
  assert_true(exists(w, "00000002.vortex"));
  assert_false(exists(w, "00000003.vortex"));
}

/* A removed segment whose name may come back with the next power cut: the folder cannot be synced by such a descriptor. */
TEST_IN(set_up, tear_down, test_what_may_come_back_is_not_overwritten)
{
  struct world *w = *state;
  char bytes[5];
  int unsynced = open(tmp, O_PATH | O_DIRECTORY);
  int removed = openat(w->dir, "recycled", O_RDWR | O_CREAT, 0666);
  assert_int_equal(write(removed, "hello", 5), 5);
  close_store(w);
  open_store_at(w, unsynced, SEGMENT);
  w->disk->allocate(w->disk->self, 1, SEGMENT, on_done, w);
  await(w, 1);
  close_store(w); /* finishes the next spare, or gives it up */
  open_store(w);
  assert_int_equal(pread(removed, bytes, 5, 0), 5);
  assert_memory_equal(bytes, "hello", 5);
  assert_false(exists(w, "recycled"));
  close(removed);
  close(unsynced);
}

/* What is left on a disk is not used up by a segment that does not fit: it is refused before the system is asked for anything, which would
 * call it too large here. */
TEST_IN(set_up, tear_down, test_a_segment_that_does_not_fit_takes_no_space)
{
  struct world *w = *state;
  struct statvfs disk;
  struct rlimit before;
  char said[512] = "";
  FILE *log = tmpfile();
  assert_non_null(log);
  assert_int_equal(fstatvfs(w->dir, &disk), 0);
  uint64_t size = (uint64_t)disk.f_bfree * disk.f_frsize + (UINT64_C(2) << 30);
  assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){.rlim_cur = 1u << 30, .rlim_max = before.rlim_max}), 0);
  void (*handler)(int) = signal(SIGXFSZ, SIG_IGN);
  close_store(w);
  host_log_init(&w->log, fileno(log), LOG_WARN, false);
  open_store_at(w, w->dir, size);
  w->disk->allocate(w->disk->self, 1, size, on_done, w);
  while (strstr(said, "no next segment") == NULL) {
    turn(w);
    assert_true(pread(fileno(log), said, sizeof said - 1, 0) >= 0);
  }
  signal(SIGXFSZ, handler);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  fclose(log);
  assert_int_equal(w->results[0], ERROR_DISK_FULL);
  assert_non_null(strstr(strstr(said, "no next segment"), strerror(ENOSPC)));
}
