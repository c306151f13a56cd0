/* Work on a copy of the process: its bytes arrive whole, its changes do not, and its end is no end of ours. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "test.h"

#include "base/buf.h"
#include "base/error.h"
#include "host/child_process.h"

#define BYTES       (3u << 20) /* more than a pipe holds */
#define PIECES      4096
#define PIECE_BYTES 8192

struct world {
  uv_loop_t loop;
  struct child_process *child;
  int over;
  int error;
  size_t len;
  char last;
  int touched; /* by a child: never seen here */
};

static int set_up(void **state)
{
  struct world *w = calloc(1, sizeof *w);
  if (w == NULL || uv_loop_init(&w->loop) != 0) {
    return -1;
  }
  w->child = child_process_new(&w->loop, NULL, NULL);
  *state = w;
  return w->child == NULL;
}

static int tear_down(void **state)
{
  struct world *w = *state;
  child_process_close(w->child);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  child_process_free(w->child);
  int error = uv_loop_close(&w->loop);
  free(w);
  return error;
}

static void on_made(void *arg, int error, struct buf *made)
{
  struct world *w = arg;
  w->over++;
  w->error = error;
  w->len = made->len;
  w->last = made->len > 0 ? made->data[made->len - 1] : 0;
}

static void run(struct world *w, node_child_fn make)
{
  int before = w->over;
  assert_true(child_process_run(w->child, BYTES, make, on_made, w));
  assert_false(child_process_run(w->child, BYTES, make, on_made, w)); /* one at a time */
  assert_int_equal(w->over, before);
  while (w->over == before) {
    uv_run(&w->loop, UV_RUN_ONCE);
  }
}

static int make_much(void *arg, struct buf *out)
{
  struct world *w = arg;
  w->touched++;
  memset(buf_reserve(out, BYTES), 'x', BYTES);
  out->len = BYTES;
  return 0;
}

/* Says how many descriptors there are besides the one that it writes to. */
static int count_open(void *arg, struct buf *out)
{
  (void)arg;
  for (int i = 1; i < 256; i++) {
    if (fcntl(i, F_GETFD) >= 0) {
      buf_append_char(out, 'o');
    }
  }
  return 0;
}

static int refuse(void *arg, struct buf *out)
{
  (void)arg;
  buf_append_char(out, 'x');
  return ERROR_TOO_LARGE;
}

static int die(void *arg, struct buf *out)
{
  (void)arg;
  (void)out;
  kill(getpid(), SIGKILL);
  return 0;
}

static int hang(void *arg, struct buf *out)
{
  (void)arg;
  (void)out;
  while (pause() < 0) {
  }
  return 0;
}

/* Does at once what its time being up will do. */
static int run_out_of_time(void *arg, struct buf *out)
{
  (void)arg;
  (void)out;
  if (alarm(1) > 0) {
    raise(SIGALRM);
  }
  return 0;
}

TEST_IN(set_up, tear_down, test_what_is_made_arrives)
{
  struct world *w = *state;
  for (int i = 0; i < 2; i++) {
    run(w, make_much);
    assert_int_equal(w->error, 0);
    assert_int_equal(w->len, BYTES);
    assert_int_equal(w->last, 'x');
    assert_int_equal(w->touched, 0);
  }
}

TEST_IN(set_up, tear_down, test_it_holds_nothing_of_ours)
{
  struct world *w = *state;
  run(w, count_open);
  assert_int_equal(w->error, 0);
  assert_int_equal(w->len, 0);
}

TEST_IN(set_up, tear_down, test_errors_and_ends)
{
  struct world *w = *state;
  run(w, refuse);
  assert_int_equal(w->error, ERROR_TOO_LARGE);
  assert_int_equal(w->len, 1); /* what it has to say about that */
  run(w, die);
  assert_int_equal(w->error, ERROR_CRASH);
  run(w, run_out_of_time);
  assert_int_equal(w->error, ERROR_CRASH);
  run(w, make_much);
  assert_int_equal(w->error, 0);
}

/* Afterwards the first write to memory is no fault: nobody has to wait for it. */
TEST_IN(set_up, tear_down, test_memory_is_writable_again)
{
  struct world *w = *state;
  char *pieces[PIECES];
  char *heap_end = sbrk(0);
  for (int i = 0; i < PIECES; i++) {
    pieces[i] = malloc(PIECE_BYTES);
    assert_non_null(pieces[i]);
    memset(pieces[i], 1, PIECE_BYTES);
  }
  bool usual = heap_end < pieces[PIECES - 1] && pieces[PIECES - 1] < (char *)sbrk(0); /* not with a sanitizer's allocator */
  run(w, make_much);
  struct rusage before;
  struct rusage after;
  getrusage(RUSAGE_SELF, &before);
  for (int i = 0; i < PIECES; i++) {
    memset(pieces[i], 2, PIECE_BYTES);
  }
  getrusage(RUSAGE_SELF, &after);
  for (int i = 0; i < PIECES; i++) {
    free(pieces[i]);
  }
  if (!usual) {
    skip();
  }
  assert_in_range(after.ru_minflt - before.ru_minflt, 0, PIECES / 4);
}

TEST_IN(set_up, tear_down, test_little_is_not_worth_it)
{
  struct world *w = *state;
  assert_false(child_process_run(w->child, CHILD_PROCESS_MIN_BYTES - 1, make_much, on_made, w));
}

/* The end does not wait for one that is at work. */
TEST_IN(set_up, tear_down, test_the_end_comes_first)
{
  struct world *w = *state;
  assert_true(child_process_run(w->child, BYTES, hang, on_made, w));
}

/* Then there is nothing, in the loop neither, and the node makes its snapshots itself. */
TEST(test_without_a_thread)
{
  struct rlimit usual;
  uv_loop_t loop;
  assert_int_equal(uv_loop_init(&loop), 0);
  assert_int_equal(getrlimit(RLIMIT_STACK, &usual), 0);
  struct rlimit endless = {.rlim_cur = (rlim_t)1 << 47, .rlim_max = usual.rlim_max}; /* more than there are addresses */
  if (setrlimit(RLIMIT_STACK, &endless) != 0) {
    skip();
  }
  struct child_process *child = child_process_new(&loop, NULL, NULL);
  setrlimit(RLIMIT_STACK, &usual);
  assert_null(child);
  assert_int_equal(uv_loop_close(&loop), 0);
}
