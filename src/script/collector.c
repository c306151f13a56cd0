/* The pace of Lua's garbage collector. It depends on the heap's size, and the collector stops while a forked child encodes a snapshot. A
 * script that sets a pause of its own keeps it. */
#include "script/internal.h"
#include "script/limits.h"

#define DEFAULT_PAUSE    200
#define TINY_HEAP_PAUSE  600
#define TINY_HEAP_KB     1024
#define YOUNG_PERCENT    40         /* config.generational: growth between two minor collections */
#define TUNE_EVERY_CALLS 1024       /* calls from the node between two adaptations of the pause */
#define HELD_FACTOR      2          /* growth allowed while the collector is stopped: twice the heap … */
#define HELD_KB          (64 << 10) /* … or 64 MiB, if that is more */
#define HELD_FROM_KB     (8 << 10)  /* the collector of a smaller heap is not stopped */

void collector_open(struct script *s)
{
  s->gc_pause = DEFAULT_PAUSE;
  lua_gc(s->L, LUA_GCSETPAUSE, DEFAULT_PAUSE);
  if (s->config.generational) {
    lua_gc(s->L, LUA_GCGEN, YOUNG_PERCENT, 0);
  }
}

/* A heap may double between two collections. Below 1 MiB it may grow to six times its size, which costs little memory and saves
 * collections. A longer pause slows large heaps down, since live data leaves the CPU caches. */
void collector_tune(struct script *s)
{
  int kb = lua_gc(s->L, LUA_GCCOUNT);
  /* Lua 5.4.4 also pauses after a major collection; after a long pause the next one would be major again. */
  int tiny_pause = s->config.generational ? 100 + YOUNG_PERCENT : TINY_HEAP_PAUSE;
  int pause = kb < TINY_HEAP_KB ? tiny_pause : DEFAULT_PAUSE;
  int before = lua_gc(s->L, LUA_GCSETPAUSE, pause);
  if (before != s->gc_pause) { /* the script has set its own pause */
    lua_gc(s->L, LUA_GCSETPAUSE, before);
    s->gc_pause = -1;
  } else {
    s->gc_pause = pause;
  }
}

void collector_count(struct script *s)
{
  if (++s->calls % TUNE_EVERY_CALLS == 0 && s->gc_pause > 0) {
    collector_tune(s);
  }
}

static void collect(struct script *s, const void *arg)
{
  (void)arg;
  lua_gc(s->L, LUA_GCCOLLECT);
  s->config.trim(s->config.alloc_arg);
  int kb = lua_gc(s->L, LUA_GCCOUNT);
  s->trim_kb = kb + kb * s->config.trim_percent / 100;
}

static void release(struct script *s)
{
  if (s->gc_stopped_below_kb != 0) {
    s->gc_stopped_below_kb = 0;
    lua_gc(s->L, LUA_GCRESTART);
  }
}

void collector_rest(struct script *s)
{
  if (s->gc_stopped_below_kb != 0 && lua_gc(s->L, LUA_GCCOUNT) >= s->gc_stopped_below_kb) {
    release(s);
  }
  if (s->config.trim != NULL && !s->unusable && s->gc_pause > 0 && lua_gc(s->L, LUA_GCCOUNT) >= s->trim_kb &&
      lua_gc(s->L, LUA_GCISRUNNING)) {
    limits_catch_oom(s, collect, NULL);
  }
}

/* While a forked child exists, the first write to each memory page copies it. The collector marks live objects by writing to them, and
 * marks all strings of a table in one step, so a large state (100 MB) would block the event loop for about 0.1 s. A small heap,
 * such as that beside a vortex.map, is copied much faster than the garbage of a stop is swept. */
void collector_copied(void *self, bool begins)
{
  struct script *s = self;
  if (!begins) {
    release(s);
  } else if (!s->unusable && s->gc_pause > 0 && lua_gc(s->L, LUA_GCISRUNNING) && lua_gc(s->L, LUA_GCCOUNT) >= HELD_FROM_KB) {
    int kb = lua_gc(s->L, LUA_GCCOUNT);
    int more = kb * HELD_FACTOR;
    s->gc_stopped_below_kb = kb + (more > HELD_KB ? more : HELD_KB);
    lua_gc(s->L, LUA_GCSTOP);
  }
}
