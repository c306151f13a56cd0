/* A listener in a process that has no descriptors left: it rests instead of turning the loop, and goes on once there are some. */
#include "net.h"

#include <sys/resource.h>

#include "cluster/listener.h"

struct world {
  uv_loop_t loop;
  struct host_log log;
  struct listener listener;
  struct sockaddr_in at;
  int taken;
  int scarce;
};

static void on_accepted(void *arg, int fd, const struct sockaddr *from, bool scarce)
{
  struct world *w = arg;
  assert_true(address_is_loopback(from));
  w->taken++;
  w->scarce += scarce;
  close(fd);
}

static void start(struct world *w, unsigned reserved)
{
  *w = (struct world){0};
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  assert_int_equal(uv_loop_init(&w->loop), 0);
  listener_start(&w->listener, &w->loop,
                 &(struct listener_config){.log = &w->log, .whom = "tests", .reserved = reserved, .accepted = on_accepted, .arg = w},
                 net_listen(&w->at));
}

static void end(struct world *w)
{
  listener_close(&w->listener);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  assert_int_equal(uv_loop_close(&w->loop), 0);
}

static void await(struct world *w, int taken)
{
  while (w->taken < taken) {
    uv_run(&w->loop, UV_RUN_ONCE);
  }
}

TEST(test_without_descriptors_it_rests)
{
  struct world w;
  struct rlimit limit;
  start(&w, 0);
  assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
  int client = net_connect(&w.at);
  struct rlimit none = {.rlim_cur = (rlim_t)client, .rlim_max = limit.rlim_max}; /* the lowest free number is above it */
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
  int turns = 0;
  for (uint64_t end_ms = now_ms() + 3 * LISTENER_REST_MS; now_ms() < end_ms; turns++) {
    uv_run(&w.loop, UV_RUN_ONCE);
  }
  assert_int_equal(w.taken, 0);
  assert_in_range(turns, 1, 16);
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
  await(&w, 1);
  close(client);
  end(&w);
}

TEST(test_the_last_descriptors_are_reserved)
{
  struct world w;
  struct rlimit limit;
  start(&w, 8);
  assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
  int client = net_connect(&w.at);
  struct rlimit few = {.rlim_cur = (rlim_t)client + 5, .rlim_max = limit.rlim_max};
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
  await(&w, 1);
  assert_int_equal(w.scarce, 1);
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
  int other = net_connect(&w.at);
  await(&w, 2);
  assert_int_equal(w.scarce, 1);
  close(client);
  close(other);
  end(&w);
}
