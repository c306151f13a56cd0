#include "host/signals.h"

#include "host/child.h"

TEST(test_signal_ends_the_node_in_order)
{
  const int signals[] = {SIGINT, SIGTERM};
  for (int i = 0; i < 2; i++) {
    struct child c = start_child();
    kill(c.pid, signals[i]);
    assert_int_equal(wait_for_end(c.pid), 0);
    char *log = rest_of_log(&c);
    assert_non_null(strstr(log, "stopping\n"));
    assert_non_null(strstr(log, "good-bye\n"));
    free(log);
    close_child(&c);
  }
}

/* timeout(1) does that: it must not cost the end in order. */
TEST(test_the_same_signal_twice_at_once_is_one)
{
  struct child c = start_child();
  command(&c, "task", "");
  assert_answer(c.out, "task_ok");
  kill(c.pid, SIGSTOP); /* so that both are pending at once */
  int status;
  assert_int_equal(waitpid(c.pid, &status, WUNTRACED), c.pid);
  kill(c.pid, SIGTERM);
  kill(c.pid, SIGINT);
  kill(c.pid, SIGCONT);
  assert_int_equal(wait_for_end(c.pid), 0);
  close_child(&c);
}

static void ignore_signal(uv_signal_t *handle, int signal)
{
  (void)handle;
  (void)signal;
}

enum {
  TOO_LATE = 99, /* status of a child whose second signal was not at once */
};

/* In a child. `shared`: a script handles the signal, too. */
static void hear_one_of_two(bool shared)
{
  uv_signal_t handle;
  signals_start(NULL);
  uv_signal_init(uv_default_loop(), &handle);
  if (shared && uv_signal_start(&handle, ignore_signal, SIGTERM) == 0) {
    signals_share();
  }
  uint64_t begin = uv_hrtime();
  raise(SIGTERM);
  int first = signals_unheard();
  signals_heard();
  if (uv_hrtime() - begin > SIGNALS_SAME_NS / 2) {
    _exit(TOO_LATE);
  }
  raise(SIGTERM);
  int second = signals_unheard();
  _exit(uv_hrtime() - begin > SIGNALS_SAME_NS ? TOO_LATE : first == SIGTERM ? second : 1);
}

/* What the loop has heard of it counts for both: else the end in order would be cut short as a loop that is stuck. */
TEST(test_the_same_signal_is_heard_once)
{
  for (int shared = 0; shared < 2; shared++) {
    int status = TOO_LATE;
    for (int i = 0; i < 100 && (status == TOO_LATE || status == 128 + SIGTERM); i++) { /* on a busy machine */
      pid_t pid = fork();
      assert_true(pid >= 0);
      if (pid == 0) {
        hear_one_of_two(shared == 1);
      }
      status = wait_for_end(pid);
    }
    assert_int_equal(status, 0);
  }
}

static void end_by_force(struct child *c)
{
  int status;
  uint64_t give_up = now_ms() + PATIENCE_MS;
  while (waitpid(c->pid, &status, WNOHANG) == 0) {
    assert_true(now_ms() < give_up);
    kill(c->pid, SIGTERM);
    poll(NULL, 0, 20);
  }
  if (!WIFEXITED(status) || WEXITSTATUS(status) != 128 + SIGTERM) {
    fail_msg("wait status %x, log: %s", (unsigned)status, rest_of_log(c));
  }
  char *log = rest_of_log(c);
  assert_null(strstr(log, "good-bye"));
  free(log);
  close_child(c);
}

TEST(test_second_signal_ends_the_process_at_once)
{
  struct child c = start_child();
  command(&c, "task", ""); /* would take its second */
  assert_answer(c.out, "task_ok");
  kill(c.pid, SIGTERM);
  await_line(c.err, "stopping");
  end_by_force(&c);
}

TEST(test_second_signal_ends_a_handler_that_hangs)
{
  struct child c = start_child();
  command(&c, "spin", ",\"ms\":1000000");
  await_line(c.err, "spinning");
  end_by_force(&c);
}

TEST(test_the_first_signal_ends_a_handler_that_hangs)
{
  struct child c = start_child();
  command(&c, "spin", ",\"ms\":1000000");
  await_line(c.err, "spinning");
  kill(c.pid, SIGTERM);
  await_line(c.err, "END"); /* it is asked first */
  assert_int_equal(wait_for_end(c.pid), 128 + SIGTERM);
  char *log = rest_of_log(&c);
  assert_non_null(strstr(log, "n1 error SIGTERM: the process ends at once, since the child does not return\n"));
  free(log);
  close_child(&c);
}

static void count_signal(uv_signal_t *handle, int signal)
{
  *(int *)handle->data += signal == SIGTERM;
}

/* A script's own handler: libuv puts it in the place of ours. */
TEST(test_a_signal_that_libuv_handles_is_noted_too)
{
  int caught = 0;
  uv_loop_t loop;
  uv_signal_t handle = {.data = &caught};
  uv_loop_init(&loop);
  uv_signal_init(&loop, &handle);
  signals_start(NULL);
  for (int i = 1; i <= 2; i++) {
    assert_int_equal(uv_signal_start(&handle, count_signal, SIGTERM), 0);
    signals_share();
    signals_share(); /* more often than needed */
    assert_int_equal(signals_unheard(), 0);
    poll(NULL, 0, 10); /* else it would be the same signal as the last one */
    raise(SIGTERM);
    assert_int_equal(signals_unheard(), SIGTERM);
    assert_int_equal(signals_stop_asked(), 0);
    signals_heard();
    assert_int_equal(signals_unheard(), 0);
    uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(caught, i);
    uv_signal_stop(&handle);
    signals_share();
    struct sigaction now;
    sigaction(SIGTERM, NULL, &now);
    assert_true(now.sa_handler == SIG_DFL); /* as libuv leaves it */
  }
  uv_close((uv_handle_t *)&handle, NULL);
  uv_run(&loop, UV_RUN_DEFAULT);
  assert_int_equal(uv_loop_close(&loop), 0);
}

static void stop_child(struct child *c)
{
  int status;
  kill(c->pid, SIGSTOP);
  assert_int_equal(waitpid(c->pid, &status, WUNTRACED), c->pid);
  assert_true(WIFSTOPPED(status));
}

static long read_age(struct child *c)
{
  char *line = read_line(c->out);
  char *age = strstr(line, "\"age\":");
  assert_non_null(age);
  long ms = atol(age + 6);
  free(line);
  return ms;
}

/* What came while the process was stopped is as old as its last turn, and is handled before timers that fell due. */
TEST(test_lines_age_while_the_process_is_stopped)
{
  struct child c = start_child();
  struct pollfd early = {.fd = c.out, .events = POLLIN, .revents = POLLIN};
  for (int i = 0; i < 20 && early.revents != 0; i++) { /* on a loaded machine the timer may fall due before the stop */
    if (i > 0) {
      kill(c.pid, SIGCONT);
      assert_answer(c.out, "later_ok");
    }
    command(&c, "later", "");
    command(&c, "task", "");
    assert_answer(c.out, "task_ok");
    stop_child(&c);
    poll(&early, 1, 0);
  }
  command(&c, "age", "");
  poll(NULL, 0, 300); /* the time it is stopped for, during which the timer falls due */
  command(&c, "age", "");
  kill(c.pid, SIGCONT);
  assert_in_range(read_age(&c), 299, PATIENCE_MS);
  assert_in_range(read_age(&c), 299, PATIENCE_MS);
  assert_answer(c.out, "later_ok");
  end_child(&c);
}

/* A continuation that is noted late would age a line that came long after it. */
TEST(test_continuing_an_idle_process_ages_nothing_later)
{
  struct child c = start_child();
  long best = PATIENCE_MS;
  for (int i = 0; i < 20 && best >= 150; i++) { /* on a loaded machine the signal may take its time */
    kill(c.pid, SIGCONT);
    poll(NULL, 0, 200);
    command(&c, "age", "");
    long age = read_age(&c);
    best = age < best ? age : best;
  }
  assert_true(best < 150);
  end_child(&c);
}

TEST(test_handler_that_holds_the_loop_is_reported_once)
{
  struct child c = start_child();
  command(&c, "spin", ",\"ms\":2500");
  assert_answer(c.out, "spin_ok");
  command(&c, "spin", ",\"ms\":300");
  assert_answer(c.out, "spin_ok");
  close(c.in);
  c.in = -1;
  assert_int_equal(wait_for_end(c.pid), 0);
  char *log = rest_of_log(&c);
  char *report = strstr(log, "BUSY\n");
  assert_non_null(report);
  assert_null(strstr(report + 1, "BUSY\n"));
  free(log);
  close_child(&c);
}

int main(void)
{
  signal(SIGPIPE, SIG_IGN);
  return test_run(NULL, NULL);
}
