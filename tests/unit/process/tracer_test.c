/* Programs on virtual time: each way to wait takes its virtual time, and a run repeats under a hail of signals. */
#include <signal.h>
#include <sys/time.h>

#include "process/process.h"
#include "test.h"

#define S_NS     UINT64_C(1000000000)
#define START_NS (100 * S_NS)
#define WALL_NS  (1000000000 * S_NS)

#define IMPORTS "import os, select, signal, sys, threading, time\n"

struct output {
  struct buf lines; /* "SECOND TEXT;" */
  struct buf exact; /* with nanoseconds */
};

static void on_line(void *arg, enum process_stream stream, struct slice line, uint64_t at_ns)
{
  struct output *out = arg;
  buf_printf(&out->lines, "%d %.*s;", (int)((at_ns - START_NS) / S_NS), (int)line.len, line.ptr);
  buf_printf(&out->exact, "%llu %d %.*s;", (unsigned long long)at_ns, stream, (int)line.len, line.ptr);
}

static struct output run(const char *interpreter, const char *source, uint64_t seed)
{
#ifndef __x86_64__
  skip();
#endif
  const char *argv[] = {interpreter, "-c", source, NULL};
  const char *env[] = {"PATH=/usr/bin:/bin", "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1", NULL};
  struct process_program program = {.argv = (char **)argv, .env = (char **)env};
  struct output out = {0};
  struct process_set *set = process_set_new(&program, &out.lines);
  struct process *p = process_start(set, &(struct process_start){"n1", seed, on_line, &out}, &out.lines);
  assert_non_null(p);
  for (uint64_t now_ns = START_NS; now_ns < START_NS + 1000 * S_NS; now_ns = process_deadline(p)) {
    process_run(p, now_ns, (int64_t)(WALL_NS + now_ns));
  }
  process_ended(p, &out.lines);
  process_kill(p);
  process_set_free(set);
  buf_append_char(&out.lines, '\0');
  buf_append_char(&out.exact, '\0');
  return out;
}

static void free_output(struct output *out)
{
  buf_free(&out->lines);
  buf_free(&out->exact);
}

static void expect(struct output out, const char *lines)
{
  assert_string_equal(out.lines.data, lines);
  free_output(&out);
}

#define PYTHON(source) run("/usr/bin/python3", IMPORTS source, 1)
#define BASH(source)   run("/bin/bash", source, 1)
#define DONE           "exited with status 0"

TEST(timeouts)
{
  expect(PYTHON("time.sleep(100); print(int(time.time()), int(time.monotonic()))\n"
                "print(select.select([0], [], [], 10))\n"
                "p = select.poll(); p.register(0); print(p.poll(10000))\n"
                "print(select.epoll().poll(10))\n"
                "print(threading.Event().wait(10))\n"
                "print(signal.sigtimedwait([signal.SIGUSR1], 10))"),
         "100 1000000200 200;110 ([], [], []);120 [];130 [];140 False;150 None;" DONE);
}

TEST(signals_end_waits)
{
  expect(PYTHON("signal.signal(signal.SIGALRM, lambda *_: print('alarm'))\n"
                "signal.alarm(5); signal.pause()\n"
                "signal.setitimer(signal.ITIMER_REAL, 2, 3); time.sleep(6); print(signal.alarm(0))\n"
                "threading.Timer(4, os.kill, [os.getpid(), signal.SIGTERM]).start(); sys.stdin.read()"),
         "5 alarm;7 alarm;10 alarm;11 2;died of signal 15 (Terminated)");
}

TEST(timer_descriptors)
{
  expect(PYTHON("import ctypes; c = ctypes.CDLL(None); fd = c.timerfd_create(1, 0)\n"
                "c.timerfd_settime(fd, 0, (ctypes.c_long * 4)(3, 0, 7, 0), None)\n"
                "for _ in 1, 2: print(os.read(fd, 8)[0])"),
         "7 1;10 1;" DONE);
}

TEST(children_and_pipes)
{
  expect(BASH("sleep 20; date +%s; head -c 300000 /dev/zero | cat | (sleep 5; wc -c); timeout 3 sleep 50; echo $?\n"
              "sleep 2 & wait; echo waited >/dev/stderr; read -t 4; (flock 9; sleep 6) 9>f & sleep 1; flock f echo locked; exit 7"),
         "20 1000000120;25 300000;28 124;30 waited;40 locked;exited with status 7");
}

TEST(an_event_loop_with_a_child)
{
  expect(PYTHON("import asyncio\n"
                "async def main():\n"
                "  child = await asyncio.create_subprocess_exec('sleep', '50')\n"
                "  await asyncio.to_thread(time.sleep, 3); child.kill(); print(await child.wait())\n"
                "asyncio.run(main())"),
         "3 -9;" DONE);
}

TEST(threads_end_their_process)
{
  expect(PYTHON("threading.Timer(2, os._exit, [3]).start(); time.sleep(9)"), "exited with status 3");
  expect(PYTHON("threading.Timer(9, print).start(); os.abort()"), "died of signal 6 (Aborted)");
  expect(PYTHON("threading.Timer(9, print).start(); threading.Timer(2, os.execvp, ['echo', ['echo', 'new']]).start()"), "2 new;" DONE);
}

TEST(busy_threads_let_time_pass)
{
  expect(PYTHON("while time.monotonic() < 102: pass\nprint('clock')"), "2 clock;" DONE);
  expect(PYTHON("done = []; threading.Timer(1, done.append, [1]).start()\nwhile not done: pass\nprint('flag')"), "1 flag;" DONE);
}

TEST(a_wait_in_the_kernel_lets_others_run)
{
  expect(BASH("mkfifo f; echo through >f & cat f"), "0 through;" DONE);
}

static volatile sig_atomic_t alarms;

static void on_alarm(int number)
{
  (void)number;
  alarms++;
}

TEST(a_seed_decides_everything)
{
  static const char source[] =
      IMPORTS "import random\n"
              "def work():\n"
              "  for _ in range(20): time.sleep(random.random()); print(time.time_ns(), threading.get_native_id())\n"
              "for _ in range(20): threading.Thread(target=work).start()\n"
              "print(os.getpid(), hash('a'), open('/dev/urandom', 'rb').read(8), os.popen('date +%N').read())";
  struct output quiet = run("/usr/bin/python3", source, 1);
  struct output other = run("/usr/bin/python3", source, 2);
  assert_non_null(strstr(quiet.lines.data, DONE));
  assert_string_not_equal(quiet.exact.data, other.exact.data);
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
  setitimer(ITIMER_REAL, &(struct itimerval){{0, 200}, {0, 200}}, NULL);
  for (int i = 0; i < 4; i++) {
    struct output disturbed = run("/usr/bin/python3", source, 1);
    assert_string_equal(disturbed.exact.data, quiet.exact.data);
    free_output(&disturbed);
  }
  setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
  assert_true(alarms > 20);
  free_output(&quiet);
  free_output(&other);
}
