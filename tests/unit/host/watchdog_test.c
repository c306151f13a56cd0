#include "host/watchdog.h"

#include <pthread.h>

#include "host/support.h"

#define LIMIT_NS UINT64_C(40000000)

static atomic_int reports;
static atomic_int ends;
static atomic_bool on_this_thread;
static pthread_t this_thread;

static void count(void *arg, bool end, char *who, size_t size)
{
  atomic_fetch_add((atomic_int *)arg, 1);
  atomic_fetch_add(&ends, end);
  snprintf(who, size, "work %d", atomic_load((atomic_int *)arg));
  atomic_store(&on_this_thread, pthread_equal(pthread_self(), this_thread) != 0);
}

static const struct watchdog_config config = {.limit_ns = LIMIT_NS, .on_busy = count, .busy_arg = &reports};

static void hold_until_reported(int how_many)
{
  uint64_t give_up = now_ms() + PATIENCE_MS;
  while (atomic_load(&reports) < how_many && now_ms() < give_up) {
    poll(NULL, 0, 1); /* a sanitizer delivers signals at calls */
  }
  assert_int_equal(atomic_load(&reports), how_many);
}

static void hold_for(uint64_t ns)
{
  uint64_t until = uv_hrtime() + ns;
  while (uv_hrtime() < until) {
    poll(NULL, 0, 1);
  }
}

TEST(test_long_work_is_reported_once)
{
  struct watchdog w = {0};
  this_thread = pthread_self();
  atomic_store(&reports, 0);
  assert_int_equal(watchdog_start(&w, &config), 0);
  uint64_t begin = uv_hrtime();
  watchdog_work(&w);
  hold_until_reported(1);
  assert_true(uv_hrtime() - begin >= LIMIT_NS);
  assert_true(atomic_load(&on_this_thread));
  hold_for(4 * LIMIT_NS);
  assert_int_equal(atomic_load(&reports), 1);
  watchdog_work(&w); /* the next piece is another matter */
  hold_until_reported(2);
  watchdog_stop(&w);
}

TEST(test_short_work_and_waiting_are_not_reported)
{
  struct watchdog w = {0};
  atomic_store(&reports, 0);
  assert_int_equal(watchdog_start(&w, &config), 0);
  uint64_t until = uv_hrtime() + 5 * LIMIT_NS;
  while (uv_hrtime() < until) {
    watchdog_work(&w);
    poll(NULL, 0, 1);
  }
  watchdog_idle(&w);
  hold_for(5 * LIMIT_NS);
  assert_int_equal(atomic_load(&reports), 0);
  watchdog_stop(&w);
}

struct listener {
  atomic_uint looks;
  atomic_ullong processor_ns;
  atomic_bool named; /* … as on_busy said */
};

/* On the watchdog's thread: three limits later the work is to end. */
static bool hear(void *arg, const struct watchdog_held *held)
{
  struct listener *l = arg;
  atomic_store(&l->looks, held->looks);
  atomic_store(&l->processor_ns, held->processor_ns);
  atomic_store(&l->named, strncmp(held->who, "work ", 5) == 0);
  return held->looks == 3 * WATCHDOG_LOOKS;
}

TEST(test_work_that_goes_on_is_heard_of_and_can_be_ended)
{
  struct watchdog w = {0};
  struct listener l = {0};
  struct watchdog_config heard = config;
  heard.on_held = hear;
  heard.held_arg = &l;
  atomic_store(&reports, 0);
  atomic_store(&ends, 0);
  assert_int_equal(watchdog_start(&w, &heard), 0);
  watchdog_work(&w);
  hold_until_reported(2);
  assert_int_equal(atomic_load(&ends), 1);
  assert_true(atomic_load(&l.looks) >= 3 * WATCHDOG_LOOKS);
  assert_true(atomic_load(&l.named));
  assert_true(atomic_load(&l.processor_ns) < 3 * LIMIT_NS); /* it has hardly done anything but wait */
  watchdog_work(&w);
  uint64_t give_up = now_ms() + PATIENCE_MS;
  while (atomic_load(&l.processor_ns) < LIMIT_NS && now_ms() < give_up) {
  }
  assert_true(atomic_load(&l.processor_ns) >= LIMIT_NS);
  watchdog_stop(&w);
}

TEST(test_stopping_twice_and_unstarted_is_fine)
{
  struct watchdog w = {0};
  watchdog_stop(&w);
  assert_int_equal(watchdog_start(&w, &config), 0);
  watchdog_stop(&w);
  watchdog_stop(&w);
}
