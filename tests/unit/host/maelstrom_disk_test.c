/* The files of a node: where they lie, whose they are, and that what was written is there again. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "base/error.h"
#include "host/maelstrom_disk.h"
#include "test.h"

static char tmp[] = "/tmp/vortex-disk-test-XXXXXX";

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
  (void)st;
  (void)flag;
  (void)ftw;
  return remove(path);
}

static int make_tmp(void **state)
{
  (void)state;
  strcpy(tmp + strlen(tmp) - 6, "XXXXXX");
  return mkdtemp(tmp) == NULL || setenv("TMPDIR", tmp, 1) != 0;
}

static int drop_tmp(void **state)
{
  (void)state;
  return nftw(tmp, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* A disk on a loop of its own. */
struct world {
  uv_loop_t loop;
  struct host_log log;
  struct disk *disk;
  const struct node_disk *ops;
  int done;
  int error;
};

static void world_init(struct world *w, const char *root)
{
  memset(w, 0, sizeof *w);
  uv_loop_init(&w->loop);
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  w->disk = disk_new(&w->loop, &w->log, &(struct disk_config){.root = root});
  w->ops = disk_ops(w->disk);
}

static void world_end(struct world *w)
{
  disk_close(w->disk);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  assert_int_equal(uv_loop_close(&w->loop), 0);
  disk_free(w->disk);
}

static void note(void *arg, int error)
{
  struct world *w = arg;
  w->done++;
  w->error = error;
}

/* Runs the loop until `n` operations have completed. */
static void settle(struct world *w, int n)
{
  assert_int_equal(w->done, 0); /* never from within the call */
  for (int i = 0; i < 100 && w->done < n; i++) {
    uv_run(&w->loop, UV_RUN_NOWAIT);
  }
  assert_int_equal(w->done, n);
  w->done = 0;
}

enum {
  NODES = 3, /* of the cluster: their inits and the answers to them take the ids 0 to 5 */
};

static int open_as(struct world *w, const char *node, const char *start)
{
  return w->ops->open(w->disk, slice_of(node, strlen(node)), NODES, slice_of(start, strlen(start)));
}

static void write_text(struct world *w, unsigned file, uint64_t offset, const char *text)
{
  w->ops->write(w->disk, file, offset, slice_of(text, strlen(text)), note, w);
  settle(w, 1);
  assert_int_equal(w->error, 0);
}

/* Whether file 1 of the node's next start holds "vote". */
static bool remembers(const char *root, const char *node, const char *start)
{
  struct world w;
  char text[4] = "";
  world_init(&w, root);
  assert_int_equal(open_as(&w, node, start), 0);
  bool there = w.ops->next(w.disk, 0) == 1 && w.ops->read(w.disk, 1, 0, text, 4) == 0 && memcmp(text, "vote", 4) == 0;
  world_end(&w);
  return there;
}

static void remember(const char *root, const char *node, const char *start)
{
  struct world w;
  world_init(&w, root);
  assert_int_equal(open_as(&w, node, start), 0);
  write_text(&w, 1, 0, "vote");
  world_end(&w);
}

TEST_IN(make_tmp, drop_tmp, test_what_was_written_is_read)
{
  struct world w;
  char text[8];
  world_init(&w, NULL);
  assert_int_equal(open_as(&w, "n1", "0"), 0);
  assert_int_equal(w.ops->next(w.disk, 0), 0);
  write_text(&w, 12, 2, "later");
  w.ops->allocate(w.disk, 3, 4096, note, &w);
  settle(&w, 1);
  assert_int_equal(w.error, 0);
  write_text(&w, 3, 4000, "abc");
  w.ops->sync(w.disk, 3, note, &w);
  settle(&w, 1);
  assert_int_equal(w.error, 0);
  write_text(&w, 7, 0, "removed");
  w.ops->remove(w.disk, 7);
  world_end(&w);

  world_init(&w, NULL);
  assert_int_equal(open_as(&w, "n1", "10"), 0);
  assert_int_equal(w.ops->next(w.disk, 0), 3);
  assert_int_equal(w.ops->next(w.disk, 3), 12);
  assert_int_equal(w.ops->next(w.disk, 12), 0);
  assert_int_equal(w.ops->size(w.disk, 3), 4096);
  assert_int_equal(w.ops->size(w.disk, 12), 7);
  assert_int_equal(w.ops->size(w.disk, 4), 0);
  assert_int_equal(w.ops->read(w.disk, 3, 3999, text, 5), 0);
  assert_memory_equal(text, "\0abc\0", 5);
  assert_int_equal(w.ops->read(w.disk, 12, 5, text, 3), ERROR_IO); /* behind the end */
  assert_int_equal(w.ops->read(w.disk, 4, 0, text, 1), ERROR_IO);
  world_end(&w);
}

TEST_IN(make_tmp, drop_tmp, test_operations_complete_in_order)
{
  struct world w;
  world_init(&w, NULL);
  assert_int_equal(open_as(&w, "n1", "0"), 0);
  w.ops->allocate(w.disk, 1, 64, note, &w);
  w.ops->write(w.disk, 1, 0, SLICE("x"), note, &w);
  w.ops->sync(w.disk, 2, note, &w); /* fails: there is no such file */
  settle(&w, 3);
  assert_int_equal(w.error, ERROR_DISK_SYNC);
  world_end(&w);
}

TEST_IN(make_tmp, drop_tmp, test_a_restarted_node_remembers)
{
  remember(NULL, "n1", "0");
  assert_true(remembers(NULL, "n1", "6"));
  assert_true(remembers(NULL, "n1", "7"));
  assert_false(remembers(NULL, "n2", "7"));
}

TEST_IN(make_tmp, drop_tmp, test_an_id_that_has_not_grown_is_a_new_cluster)
{
  remember(NULL, "n1", "10");
  assert_true(remembers(NULL, "n1", "12"));
  assert_false(remembers(NULL, "n1", "11"));
  remember(NULL, "n1", "12");
  assert_false(remembers(NULL, "n1", "12"));
}

/* The first inits of a cluster are sent in any order: n1 may have got 0 in one, and 4 in the next. */
TEST_IN(make_tmp, drop_tmp, test_an_id_from_before_all_were_initialised_is_a_new_cluster)
{
  remember(NULL, "n1", "0");
  assert_false(remembers(NULL, "n1", "5"));
}

TEST_IN(make_tmp, drop_tmp, test_no_id_is_a_new_cluster)
{
  remember(NULL, "n1", "10");
  assert_false(remembers(NULL, "n1", ""));
  remember(NULL, "n1", "10");
  assert_false(remembers(NULL, "n1", "1.5"));
}

TEST_IN(make_tmp, drop_tmp, test_a_named_folder_is_never_emptied)
{
  char root[sizeof tmp + 8];
  snprintf(root, sizeof root, "%s/data", tmp);
  remember(root, "n1", "10");
  assert_true(remembers(root, "n1", "3"));
  assert_true(remembers(root, "n1", ""));
}

TEST_IN(make_tmp, drop_tmp, test_ids_become_names_of_one_folder)
{
  char path[sizeof tmp + 64];
  struct stat st;
  snprintf(path, sizeof path, "%s/root", tmp);
  remember(path, "../n\xC3\xA9", "1");
  snprintf(path, sizeof path, "%s/root/%%2E%%2E%%2Fn%%C3%%A9/00000001.vortex", tmp);
  assert_int_equal(stat(path, &st), 0);
}

TEST_IN(make_tmp, drop_tmp, test_two_processes_cannot_share_a_folder)
{
  struct world first;
  struct world second;
  world_init(&first, NULL);
  world_init(&second, NULL);
  assert_int_equal(open_as(&first, "n1", "0"), 0);
  assert_int_equal(open_as(&second, "n1", "0"), ERROR_IO);
  assert_int_equal(open_as(&second, "n2", "0"), 0);
  world_end(&second);
  world_end(&first);
}

/* A process whose id is known to be free again. */
static pid_t dead_process(void)
{
  pid_t child = fork();
  if (child == 0) {
    _exit(0);
  }
  assert_int_equal(waitpid(child, NULL, 0), child);
  return child;
}

TEST_IN(make_tmp, drop_tmp, test_folders_of_dead_parents_go)
{
  /* A process that is known to be gone: its folder goes at the next start, that of this test's parent stays. */
  remember(NULL, "n1", "0");
  char path[sizeof tmp + 96];
  snprintf(path, sizeof path, "%s/vortex-lua-%lu/%ld-77-n1", tmp, (unsigned long)geteuid(), (long)dead_process());
  assert_int_equal(mkdir(path, 0700), 0);
  char file[sizeof path + 16];
  snprintf(file, sizeof file, "%s/00000001.vortex", path);
  FILE *f = fopen(file, "w");
  assert_non_null(f);
  fclose(f);
  assert_true(remembers(NULL, "n1", "6"));
  struct stat st;
  assert_int_equal(stat(path, &st), -1);
}

/* A node may outlive the process that started it: what it still uses is no folder of the dead. */
TEST_IN(make_tmp, drop_tmp, test_a_folder_that_is_held_stays)
{
  struct world w;
  world_init(&w, NULL);
  assert_int_equal(open_as(&w, "n1", "0"), 0);
  write_text(&w, 1, 0, "vote");
  char own[sizeof tmp + 96];
  char orphaned[sizeof tmp + 96];
  struct data_folder_parent parent = data_folder_parent();
  snprintf(own, sizeof own, "%s/vortex-lua-%lu/%ld-%llu-n1", tmp, (unsigned long)geteuid(), parent.pid, parent.start);
  snprintf(orphaned, sizeof orphaned, "%s/vortex-lua-%lu/%ld-77-n1", tmp, (unsigned long)geteuid(), (long)dead_process());
  assert_int_equal(rename(own, orphaned), 0);

  remember(NULL, "n2", "1");
  struct stat st;
  strcat(orphaned, "/00000001.vortex");
  assert_int_equal(stat(orphaned, &st), 0);
  world_end(&w);
  remember(NULL, "n2", "2");
  assert_int_equal(stat(orphaned, &st), -1);
}

/* Whatever the system refuses: a start fails, or the node remembers. */
TEST_IN(make_tmp, drop_tmp, test_what_cannot_be_listed_is_not_taken_for_empty)
{
  char root[sizeof tmp + 8];
  snprintf(root, sizeof root, "%s/data", tmp);
  remember(root, "n1", "0");
  bool refused = false;
  bool opened = false;
  for (unsigned room = 0; !opened; room++) {
    struct world w;
    struct rlimit before;
    world_init(&w, root);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    int next = dup(STDERR_FILENO);
    assert_true(next > 0);
    close(next);
    struct rlimit tight = {.rlim_cur = (rlim_t)next + room, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
    opened = open_as(&w, "n1", "7") == 0;
    if (opened) {
      assert_int_equal(w.ops->next(w.disk, 0), 1);
      assert_int_equal(w.ops->size(w.disk, 1), 4);
    }
    refused = refused || !opened;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    world_end(&w);
  }
  assert_true(refused);
}

TEST_IN(make_tmp, drop_tmp, test_a_place_that_is_no_folder_is_refused)
{
  char path[sizeof tmp + 64];
  snprintf(path, sizeof path, "%s/vortex-lua-%lu", tmp, (unsigned long)geteuid());
  assert_int_equal(symlink("/", path), 0);
  struct world w;
  world_init(&w, NULL);
  assert_int_equal(open_as(&w, "n1", "0"), ERROR_IO);
  world_end(&w);
  world_init(&w, "/dev/null");
  assert_int_equal(open_as(&w, "n1", "0"), ERROR_IO);
  world_end(&w);
}
