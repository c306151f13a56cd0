/* Counting Lua instructions is slow, so a run goes without, and a timer looks for long turns. A forked child counts the rest of such a
 * turn while the run waits. If the turn is well within the limit, the run goes on. In any doubt the pool repeats it with counting, which
 * alone gives a verdict.
 *
 * The run itself never gets a hook: calling one can grow a Lua stack, and addresses would then depend on the timer. */
#include "lab/pool/turn_watch.h"

#include <errno.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include "lab/pool/worker.h"
#include "lab/run/arena.h"

#define TICK_US           25000 /* of processor time */
#define TICKS_LONG        2     /* without progress: a long turn. This time stands for the first half of LAB_TURN_INSTRUCTIONS. */
#define TICKS_ENDLESS     400   /* ten seconds: LAB_TURN_INSTRUCTIONS take much less, so a counted turn would have ended */
#define TICKS_CREDIT      40    /* see `credit` */
#define REST_INSTRUCTIONS (LAB_TURN_INSTRUCTIONS / 2)
#define HOOK_EVERY        100 /* instructions */

/* State of the signal handler. */
static uint64_t (*volatile watched)(void); /* progress counter; NULL = no run */
static volatile uint64_t seen;             /* its last value */
static volatile long still;                /* ticks since it changed */
static volatile long granted;              /* ticks that the long turn may take */
static volatile long credit;               /* ticks with progress less those of children; below 0, counting the whole run is cheaper */
static volatile bool run_counts;

static void start_ticks(void (*on_tick)(int))
{
  struct sigaction action = {.sa_handler = on_tick, .sa_flags = SA_RESTART};
  sigemptyset(&action.sa_mask);
  sigaction(SIGPROF, &action, NULL);
  struct itimerval every = {.it_interval = {.tv_usec = TICK_US}, .it_value = {.tv_usec = TICK_US}};
  setitimer(ITIMER_PROF, &every, NULL);
}

static uint64_t progress_now(void)
{
  return watched != NULL ? watched() : 0;
}

/* ---- the child: exits with 0 if the turn ends within REST_INSTRUCTIONS ---- */

static void count(lua_State *L, lua_Debug *ar)
{
  static uint64_t instructions;
  (void)L;
  (void)ar;
  if (progress_now() != seen) {
    _exit(0);
  }
  instructions += HOOK_EVERY;
  if (instructions > REST_INSTRUCTIONS) {
    _exit(LAB_EXIT_STUCK);
  }
}

static void set_hook(lua_State *L)
{
  lua_sethook(L, count, LUA_MASKCOUNT, HOOK_EVERY);
}

/* New threads inherit the hook, but the state of a node that starts in this turn has none. */
static void require_hook(lua_State *L)
{
  if (lua_gethook(L) != count) {
    _exit(LAB_EXIT_STUCK);
  }
}

static void on_child_tick(int signal)
{
  (void)signal;
  if (progress_now() != seen) {
    _exit(0);
  }
  arena_each_thread(require_hook);
  if (++still >= TICKS_ENDLESS) {
    _exit(LAB_EXIT_ENDLESS);
  }
}

static void become_child(void)
{
#ifdef __linux__
  prctl(PR_SET_PDEATHSIG, SIGKILL);
#endif
  closefrom(0); /* or logs and journals would have the turn's lines twice */
  if (arena_each_thread(set_hook) == 0) {
    _exit(LAB_EXIT_STUCK);
  }
  start_ticks(on_child_tick);
}

/* ---- the run ---- */

static long ticks_of(struct timeval t)
{
  return (t.tv_sec * 1000000 + t.tv_usec) / TICK_US + 1;
}

/* Returns in the child at once, and in the run if the turn may go on. */
static void count_in_child(void)
{
  if (credit < 0) {
    _exit(LAB_EXIT_STUCK);
  }
  pid_t child = _Fork(); /* unlike fork, allowed in a signal handler */
  if (child == 0) {
    become_child();
    return;
  }
  int status;
  struct rusage used;
  if (child < 0 || wait4(child, &status, 0, &used) != child) {
    _exit(LAB_EXIT_STUCK);
  }
  if (status != 0) {
    _exit(WIFEXITED(status) && WEXITSTATUS(status) == LAB_EXIT_ENDLESS ? LAB_EXIT_ENDLESS : LAB_EXIT_STUCK);
  }
  long ticks = ticks_of(used.ru_utime) + ticks_of(used.ru_stime);
  credit -= ticks;
  /* A turn that takes much longer than in the child has gone another way: it was reading a file that the child had closed. */
  granted = TICKS_LONG + 3 * ticks;
}

static void on_tick(int signal)
{
  (void)signal;
  int saved = errno;
  uint64_t now = progress_now();
  still = now == 0 || now != seen ? 0 : still + 1;
  seen = now;
  credit += still == 0;
  if (run_counts) {
    if (still >= TICKS_ENDLESS) {
      _exit(LAB_EXIT_ENDLESS);
    }
  } else if (still == TICKS_LONG) {
    count_in_child();
  } else if (still > TICKS_LONG && still > granted) {
    _exit(LAB_EXIT_STUCK);
  }
  errno = saved;
}

void turn_watch_begin(uint64_t (*progress)(void), bool exact)
{
  seen = 0;
  credit = TICKS_CREDIT;
  run_counts = exact;
  watched = progress;
  start_ticks(on_tick);
}

void turn_watch_end(void)
{
  watched = NULL;
}
