/* What the watchdog's thread does, look by look, each time in a process of its own: it may end there. */
#include "host/stuck.h"

#include <signal.h>

#include "host/signals.h"
#include "host/support.h"

enum {
  ALIVE = 77, /* status of a child that was not ended */
};

/* Looks at work that has gone on for this many looks and used this much time, until it is ended. */
static void look(struct stuck *s, unsigned looks, uint64_t processor_ns)
{
  const char *who = atomic_load(&s->entry) != 0 ? "apply" : "the handler for \"x\"";
  stuck_look(s, &(struct watchdog_held){.looks = looks, .processor_ns = processor_ns, .who = who});
}

static void applies_too_long(struct stuck *s)
{
  stuck_applying(s, "kv", 17);
  look(s, 1, STUCK_APPLY_NS - 1);
  look(s, 2, STUCK_APPLY_NS);
}

static void applies_as_long_as_it_may(struct stuck *s)
{
  stuck_applying(s, "kv", 17);
  look(s, 1, 0);
  look(s, 2, STUCK_APPLY_NS - 1);
}

/* What took long was something else, and has just ended. */
static void begins_to_apply(struct stuck *s)
{
  look(s, 1, 0);
  stuck_applying(s, "kv", 17);
  look(s, 2, STUCK_APPLY_NS);
}

static void works_long_beside_apply(struct stuck *s)
{
  stuck_applying(s, "kv", 17);
  stuck_applying(s, "kv", 0);
  for (unsigned i = 1; i < 1000; i++) {
    look(s, i, 100 * STUCK_APPLY_NS);
  }
}

static void does_not_hear(struct stuck *s)
{
  raise(SIGINT);
  for (unsigned i = 100; i < 105; i++) {
    bool asked = stuck_look(s, &(struct watchdog_held){.looks = i, .who = "a timer"});
    if (asked != (i == 103)) {
      _exit(2);
    }
  }
  look(s, 105, 0);
}

static void does_not_hear_while_it_applies(struct stuck *s)
{
  stuck_applying(s, "kv", 17);
  look(s, 1, 0);
  raise(SIGTERM);
  for (unsigned i = 100; i < 106; i++) {
    look(s, i, 0);
  }
}

/* Such as recovery. */
static void is_busy_itself(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 1; i < 100; i++) {
    stuck_look(s, &(struct watchdog_held){.looks = i, .who = ""});
  }
}

/* … and behind it, in the same piece of work, comes a script that does not end. */
static void is_busy_itself_at_first(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 1; i < 10; i++) {
    if (stuck_look(s, &(struct watchdog_held){.looks = i, .who = ""}) != (i >= 4)) {
      _exit(2);
    }
  }
  look(s, 10, 0);
}

static void hears_at_last(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 1; i < 100; i++) {
    look(s, i, 0);
    if (i == 5) {
      signals_heard();
    }
  }
}

/* What it was asked to end has ended, and the next piece of work is no better. */
static void never_gets_to_hear(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 1; i <= 4; i++) {
    look(s, i, 0);
  }
  look(s, 1, 0);
  look(s, 2, 0);
}

static void does_its_last_work(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 1; i < 4; i++) {
    look(s, i, 0);
  }
  stuck_leaving(s);
  for (unsigned i = 1; i < 100; i++) {
    if (stuck_look(s, &(struct watchdog_held){.looks = i, .who = "a callback"})) {
      _exit(2);
    }
  }
}

static void works_on_in_short_pieces(struct stuck *s)
{
  raise(SIGTERM);
  for (unsigned i = 0; i < 100; i++) {
    look(s, 1 + i % 3, 0);
  }
}

struct attempt {
  void (*what)(struct stuck *s);
  const char *member; /* NULL = none: under Maelstrom */
  bool json;
  int status;
  const char *said; /* "" = nothing */
};

/* Its exit status; what it said is in *out. */
static int run(const struct attempt *a, struct buf *out)
{
  int log[2];
  make_pipe(log);
  pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0) {
    struct host_log config;
    struct stuck s;
    host_log_init(&config, log[1], LOG_INFO, a->json);
    signals_start(NULL);
    stuck_init(&s, &config, a->member);
    a->what(&s);
    _exit(ALIVE);
  }
  close(log[1]);
  assert_true(read_until(log[0], out, NULL, PATIENCE_MS));
  close(log[0]);
  buf_append_char(out, '\0');
  int status;
  assert_int_equal(waitpid(pid, &status, 0), pid);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST(test_what_ends_the_process)
{
  const struct attempt attempts[] = {
      {applies_too_long, "n1", false, 1,
       " n1 error raft kv: entry 17 cannot be applied, and the process ends: apply has not returned after 10 s of processor time. If no "
       "member gets past it, start all of them with --skip kv:17, which leaves it out\n"},
      {applies_too_long, "n1", true, 1, "\"node\":\"n1\",\"level\":\"error\",\"text\":\"raft kv: entry 17 cannot be applied"},
      {applies_too_long, NULL, false, 1,
       " - error raft kv: entry 17 cannot be applied, and the process ends: apply has not returned after 10 s of processor time\n"},
      {applies_as_long_as_it_may, "n1", false, ALIVE, ""},
      {begins_to_apply, "n1", false, ALIVE, ""},
      {is_busy_itself, "n1", false, ALIVE, ""},
      {is_busy_itself_at_first, "n1", false, 128 + SIGTERM, "since the handler for \"x\" does not return\n"},
      {works_long_beside_apply, "n1", false, ALIVE,
       " n1 warn  the handler for \"x\" has held the loop for three seconds, and nobody is served\n"},
      {does_not_hear, "n1", false, 128 + SIGINT, "SIGINT: the process ends at once, since the handler for \"x\" does not return\n"},
      {does_not_hear_while_it_applies, "n1", false, 128 + SIGTERM,
       "SIGTERM: the process ends at once, since apply, at entry 17 of raft kv, does not return\n"},
      {never_gets_to_hear, "n1", false, 128 + SIGTERM, "SIGTERM: the process ends at once"},
      {hears_at_last, "n1", false, ALIVE, "held the loop for three seconds"},
      {does_its_last_work, "n1", false, ALIVE, "held the loop for three seconds"},
      {works_on_in_short_pieces, "n1", false, ALIVE, ""},
  };
  for (size_t i = 0; i < sizeof attempts / sizeof *attempts; i++) {
    struct buf out = {0};
    int status = run(&attempts[i], &out);
    if (status != attempts[i].status || strstr(out.data, attempts[i].said) == NULL || (attempts[i].said[0] == '\0' && out.len > 1)) {
      fail_msg("attempt %zu: status %d, and it said: %s", i, status, out.data);
    }
    buf_free(&out);
  }
}

static void fills_its_log(struct stuck *s)
{
  char page[4096] = "";
  fcntl(s->log.fd, F_SETFL, O_NONBLOCK);
  while (write(s->log.fd, page, sizeof page) > 0) {
  }
  fcntl(s->log.fd, F_SETFL, 0);
  applies_too_long(s);
}

/* Nobody reads what it says: it ends all the same. */
TEST(test_a_full_log_keeps_nothing_alive)
{
  int log[2];
  make_pipe(log);
  pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0) {
    struct host_log config;
    struct stuck s;
    host_log_init(&config, log[1], LOG_INFO, false);
    stuck_init(&s, &config, "n1");
    fills_its_log(&s);
    _exit(ALIVE);
  }
  int status;
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
  close(log[0]);
  close(log[1]);
}
