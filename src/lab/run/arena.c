/* An allocator with size classes in one address range per arena. The bookkeeping lies at the beginning of the range, so that the addresses
 * of the objects depend on nothing outside it.
 *
 *   base                         fresh               open                        base + ARENA_BYTES
 *   | struct arena | objects ... | not yet used ...  | reserved, not accessible ... |
 */
#include "lab/run/arena.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/map.h"
#include "lab/run/fixed.h"

#ifdef FIXED_ASAN
#include <sanitizer/asan_interface.h>
#define HIDE(address, size) ASAN_POISON_MEMORY_REGION(address, size)
#define SHOW(address, size) ASAN_UNPOISON_MEMORY_REGION(address, size)
#else
#define HIDE(address, size) ((void)(address), (void)(size))
#define SHOW(address, size) ((void)(address), (void)(size))
#endif

#define GRAIN_BYTES 16
#define SMALL_BYTES 256 /* up to this size, one class per multiple of GRAIN_BYTES; above, four classes per power of two */
#define SMALL_LOG2  8
#define CLASSES     (SMALL_BYTES / GRAIN_BYTES + 4 * (30 - SMALL_LOG2)) /* the last one: objects of 1 GiB */

#define STEP_BYTES       (UINT64_C(64) << 10)  /* minimum by which the accessible part grows */
#define POPULATED_ARENAS 64                    /* arenas whose pages are allocated in advance */
#define HOT_BYTES        (UINT64_C(512) << 10) /* stay allocated after a reset */

#define PAGE_BYTES 4096
#define HOLE_BYTES 1024 /* minimum size of a hole; smaller free ranges stay in the lists by size */

/* A free range for objects of any size. The struct lies at its beginning. */
struct hole {
  struct hole *next; /* at a higher address */
  char *end;
};

struct arena {
  char *fresh; /* end of the last object */
  char *open;  /* end of the accessible part */
  size_t used; /* bytes of all objects, rounded up to their classes */
  void *free_lists[CLASSES];
  struct hole *holes;  /* created by arena_trim, sorted by address; their memory is in no free list */
  struct map *threads; /* address of an object -> the lua_State in it */
};

static struct arena *arenas[FIXED_MAX + 1]; /* NULL until first opened */
static struct map threads[FIXED_MAX + 1];   /* outside of the arenas, where LeakSanitizer does not look */

/* ---- Lua threads: Lua has no list of them, but tells its allocator the type of each new object ---- */

static size_t thread_bytes; /* of each thread but a state's main one; 0 = not known yet */
static volatile sig_atomic_t threads_change;

static void set_threads_change(bool begins)
{
  atomic_signal_fence(memory_order_seq_cst);
  threads_change = begins;
  atomic_signal_fence(memory_order_seq_cst);
}

static void add_thread(struct arena *a, char *object, size_t size)
{
  if (a->threads->len > 0) {
    thread_bytes = size;
  }
  memset(object, 0, size); /* a hook may be set before Lua has filled it */
  set_threads_change(true);
  map_put(a->threads, (uintptr_t)object, object + LUA_EXTRASPACE); /* see lua_getextraspace */
  set_threads_change(false);
}

static void remove_thread(struct arena *a, const void *object)
{
  if (map_get(a->threads, (uintptr_t)object) != NULL) {
    set_threads_change(true);
    map_remove(a->threads, (uintptr_t)object);
    set_threads_change(false);
  }
}

size_t arena_each_thread(void (*fn)(lua_State *L))
{
  size_t count = 0;
  for (size_t number = 0; number <= FIXED_MAX && !threads_change; number++) {
    const struct arena *a = arenas[number];
    for (size_t i = 0; a != NULL && a->used > 0 && i < a->threads->cap; i++) {
      if (a->threads->slots[i].value != NULL) {
        fn(a->threads->slots[i].value);
        count++;
      }
    }
  }
  return count;
}

/* ---- address ranges ---- */

/* Allocates the next pages in one system call: single page faults cost several times as much, and took a quarter of a measured run. Not
 * done for arenas with a high number: in a large cluster memory matters more than time. */
static void populate(struct arena *a, size_t bytes)
{
#ifdef MADV_POPULATE_WRITE
  if ((uintptr_t)a < FIXED_ARENAS + POPULATED_ARENAS * ARENA_BYTES) {
    madvise(a->open, bytes, MADV_POPULATE_WRITE);
  }
#else
  (void)a;
  (void)bytes;
#endif
}

/* Makes the arena accessible at least up to offset `end`. Returns false if the system has no memory. */
static bool extend(struct arena *a, size_t end)
{
  size_t open = (size_t)(a->open - (char *)a);
  size_t want = end + open / 4; /* growth by a quarter: few system calls, little waste */
  want = (want + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
  want = want > ARENA_BYTES ? ARENA_BYTES : want;
  if (mprotect(a->open, want - open, PROT_READ | PROT_WRITE) != 0) {
    return false;
  }
  populate(a, want - open);
  HIDE(a->open, want - open);
  a->open = (char *)a + want;
  return true;
}

static void clear(struct arena *a)
{
  a->fresh = (char *)a + (sizeof *a + GRAIN_BYTES - 1) / GRAIN_BYTES * GRAIN_BYTES;
  a->used = 0;
  memset(a->free_lists, 0, sizeof a->free_lists);
  a->holes = NULL;
}

struct arena *arena_open(unsigned number)
{
  if (number > FIXED_MAX) {
    fprintf(stderr, "vortex-lua: there is no room for %u Lua states: %d at most in this build\n", number + 1, FIXED_MAX + 1);
    abort();
  }
  struct arena *a = arenas[number];
  if (a == NULL) {
    a = fixed_reserve(FIXED_ARENAS + number * ARENA_BYTES, ARENA_BYTES);
    if (mprotect(a, STEP_BYTES, PROT_READ | PROT_WRITE) != 0) {
      abort();
    }
    a->open = (char *)a + STEP_BYTES;
    a->threads = &threads[number];
    clear(a);
    HIDE(a->fresh, (size_t)(a->open - a->fresh));
    arenas[number] = a;
  }
  arena_reset(a);
  return a;
}

void arena_reset(struct arena *a)
{
  set_threads_change(true);
  map_free(a->threads);
  set_threads_change(false);
  char *hot = (char *)a + HOT_BYTES;
  if (a->open > hot) {
    /* Frees the pages but keeps the range accessible, which saves an mprotect in the next run. */
    madvise(hot, (size_t)(a->open - hot), MADV_DONTNEED);
  }
  char *end = a->fresh;
  clear(a);
  HIDE(a->fresh, (size_t)(end - a->fresh));
}

size_t arena_used(const struct arena *a)
{
  return a->used;
}

/* ---- objects ---- */

static inline unsigned class_of(size_t size)
{
  if (size <= SMALL_BYTES) {
    return (unsigned)((size - 1) / GRAIN_BYTES);
  }
  unsigned log2 = 63 - (unsigned)__builtin_clzll(size - 1);    /* 2^log2 < size <= 2^(log2 + 1), log2 >= SMALL_LOG2 */
  unsigned quarter = (unsigned)((size - 1) >> (log2 - 2)) & 3; /* quarter of that range */
  return SMALL_BYTES / GRAIN_BYTES + 4 * (log2 - SMALL_LOG2) + quarter;
}

static inline size_t class_size(unsigned class)
{
  if (class < SMALL_BYTES / GRAIN_BYTES) {
    return (class + 1) * (size_t)GRAIN_BYTES;
  }
  unsigned i = class - SMALL_BYTES / GRAIN_BYTES;
  return (size_t)(5 + i % 4) << (i / 4 + SMALL_LOG2 - 2);
}

/* Whether `bytes` fit after the last object. Makes them accessible. */
static inline bool has_fresh(struct arena *a, size_t bytes)
{
  size_t end = (size_t)(a->fresh - (char *)a) + bytes;
  return a->fresh + bytes <= a->open || (end <= ARENA_BYTES && extend(a, end));
}

/* Allocates from the first hole that is large enough. Returns NULL if there is none. */
static void *take_from_hole(struct arena *a, size_t bytes)
{
  for (struct hole **at = &a->holes; *at != NULL; at = &(*at)->next) {
    char *object = (char *)*at;
    struct hole rest = **at;
    if ((size_t)(rest.end - object) >= bytes) {
      if (object + bytes == rest.end) {
        *at = rest.next;
      } else {
        *at = (struct hole *)(void *)(object + bytes);
        SHOW(*at, sizeof **at);
        **at = rest;
      }
      HIDE(object, bytes);
      return object;
    }
  }
  return NULL;
}

/* Takes the first object of a free list that is not empty. */
static inline void *reuse(struct arena *a, unsigned class, size_t size)
{
  void *object = a->free_lists[class];
  SHOW(object, sizeof(void *));
  memcpy(&a->free_lists[class], object, sizeof(void *));
  HIDE(object, sizeof(void *)); /* `size` may be smaller than a pointer */
  SHOW(object, size);
  __builtin_prefetch(a->free_lists[class]); /* garbage has mostly left the caches */
  a->used += class_size(class);
  return object;
}

static void *allocate(struct arena *a, size_t size)
{
  if (size > ARENA_BYTES) {
    return NULL;
  }
  unsigned class = class_of(size);
  if (a->free_lists[class] != NULL) {
    return reuse(a, class, size);
  }
  void *object = take_from_hole(a, class_size(class));
  if (object == NULL) {
    if (!has_fresh(a, class_size(class))) {
      return NULL;
    }
    object = a->fresh;
    a->fresh += class_size(class);
  }
  SHOW(object, size);
  a->used += class_size(class);
  return object;
}

static inline void release(struct arena *a, void *object, size_t size)
{
  unsigned class = class_of(size);
  a->used -= class_size(class);
  if ((char *)object + class_size(class) == a->fresh) {
    a->fresh = object;
  } else {
    SHOW(object, sizeof(void *));
    memcpy(object, &a->free_lists[class], sizeof(void *));
    a->free_lists[class] = object;
  }
  HIDE(object, class_size(class));
}

/* Resizes an object without moving it, if its class stays the same or it is the last object. Returns false otherwise. */
static bool resize_in_place(struct arena *a, char *object, size_t old_size, size_t new_size)
{
  size_t old_bytes = class_size(class_of(old_size));
  size_t new_bytes = class_size(class_of(new_size));
  if (new_bytes != old_bytes) {
    if (new_bytes > old_bytes && a->free_lists[class_of(new_size)] != NULL) {
      return false; /* reuse comes first: otherwise each table that grows at the end would leave one more large object in the lists */
    }
    if (object + old_bytes != a->fresh || (new_bytes > old_bytes && !has_fresh(a, new_bytes - old_bytes))) {
      return false;
    }
    a->fresh = object + new_bytes;
    a->used += new_bytes - old_bytes;
  }
  if (new_size < old_size) {
    HIDE(object, old_bytes);
  }
  SHOW(object, new_size);
  return true;
}

static __attribute__((noinline)) void *reallocate(struct arena *a, void *ptr, size_t old_size, size_t new_size)
{
  if (ptr == NULL) { /* lua_Alloc: old_size is the type of the object then */
    void *object = allocate(a, new_size);
    if (old_size == LUA_TTHREAD && object != NULL) {
      add_thread(a, object, new_size);
    }
    return object;
  }
  if (new_size == 0) {
    if (old_size == thread_bytes) {
      remove_thread(a, ptr);
    }
    release(a, ptr, old_size);
    return NULL;
  }
  if (new_size <= ARENA_BYTES && resize_in_place(a, ptr, old_size, new_size)) {
    return ptr;
  }
  void *moved = allocate(a, new_size);
  if (moved == NULL) {
    if (new_size > old_size) {
      return NULL;
    }
    /* Lua assumes that shrinking never fails. The object stays in place and counts as one of its new, smaller class. */
    a->used -= class_size(class_of(old_size)) - class_size(class_of(new_size));
    return ptr;
  }
  memcpy(moved, ptr, old_size < new_size ? old_size : new_size);
  release(a, ptr, old_size);
  return moved;
}

/* The frequent cases call nothing, so that no registers are saved for them. */
void *arena_realloc(void *arg, void *ptr, size_t old_size, size_t new_size)
{
  struct arena *a = arg;
  if (ptr == NULL) {
    if (new_size == 0) {
      return NULL;
    }
    if (new_size <= SMALL_BYTES && old_size != LUA_TTHREAD && a->free_lists[class_of(new_size)] != NULL) {
      return reuse(a, class_of(new_size), new_size);
    }
  } else if (new_size == 0 && old_size <= SMALL_BYTES && old_size != thread_bytes) {
    release(a, ptr, old_size);
    return NULL;
  }
  return reallocate(a, ptr, old_size, new_size);
}

/* ---- returning memory to the system ---- */

enum {
  GRAIN_USED = 0,
  GRAIN_LISTED = 1, /* part of an object in a free list */
  GRAIN_HOLE = 2,
};

/* A map with one byte (GRAIN_*) per 16 bytes of an arena, up to `fresh`. */
struct grains {
  char *base;
  size_t count;
  unsigned char *map;
};

/* Adjacent free grains; `end` is exclusive. */
struct run {
  size_t from;
  size_t end;
};

static size_t grain_of(const struct grains *g, const void *address)
{
  return (size_t)((const char *)address - g->base) / GRAIN_BYTES;
}

static char *address_of(const struct grains *g, size_t grain)
{
  return g->base + grain * GRAIN_BYTES;
}

static void *next_in_list(const void *object)
{
  void *next;
  SHOW(object, sizeof next);
  memcpy(&next, object, sizeof next);
  HIDE(object, sizeof next);
  return next;
}

static void mark_free(const struct arena *a, struct grains *g)
{
  for (unsigned c = 0; c < CLASSES; c++) {
    for (const void *object = a->free_lists[c]; object != NULL; object = next_in_list(object)) {
      memset(g->map + grain_of(g, object), GRAIN_LISTED, class_size(c) / GRAIN_BYTES);
    }
  }
  for (const struct hole *h = a->holes; h != NULL; h = h->next) {
    memset(g->map + grain_of(g, h), GRAIN_HOLE, (size_t)(h->end - (const char *)h) / GRAIN_BYTES);
  }
}

/* Advances to the next run. Returns false if there is none. */
static bool next_run(const struct grains *g, struct run *run)
{
  run->from = run->end;
  while (run->from < g->count && g->map[run->from] == GRAIN_USED) {
    run->from++;
  }
  run->end = run->from;
  while (run->end < g->count && g->map[run->end] != GRAIN_USED) {
    run->end++;
  }
  return run->from < g->count;
}

/* Size of the whole pages in a run, after the struct hole at its beginning. */
static size_t whole_pages(const struct grains *g, const struct run *run, char **first)
{
  uintptr_t from = (uintptr_t)address_of(g, run->from) + sizeof(struct hole);
  from = (from + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
  uintptr_t end = (uintptr_t)address_of(g, run->end) / PAGE_BYTES * PAGE_BYTES;
  *first = (char *)from;
  return end > from ? end - from : 0;
}

/* Marks the runs that become holes. Small runs stay in the free lists, and are marked as used. */
static void choose_holes(struct grains *g)
{
  struct run run = {0};
  while (next_run(g, &run)) {
    unsigned char *map = g->map + run.from;
    size_t count = run.end - run.from;
    bool worth = count * GRAIN_BYTES >= HOLE_BYTES || memchr(map, GRAIN_HOLE, count) != NULL;
    memset(map, worth ? GRAIN_HOLE : GRAIN_USED, count);
  }
}

/* Removes the objects that will be part of holes from the free lists. */
static void sift_lists(struct arena *a, const struct grains *g)
{
  for (unsigned c = 0; c < CLASSES; c++) {
    void *object = a->free_lists[c];
    a->free_lists[c] = NULL;
    while (object != NULL) {
      void *next = next_in_list(object);
      if (g->map[grain_of(g, object)] == GRAIN_USED) {
        SHOW(object, sizeof(void *));
        memcpy(object, &a->free_lists[c], sizeof(void *));
        HIDE(object, sizeof(void *));
        a->free_lists[c] = object;
      }
      object = next;
    }
  }
}

static void dig_holes(struct arena *a, const struct grains *g)
{
  struct hole **last = &a->holes;
  struct run run = {0};
  while (next_run(g, &run)) {
    char *first;
    size_t bytes = whole_pages(g, &run, &first);
    if (bytes > 0) {
      madvise(first, bytes, MADV_DONTNEED);
    }
    struct hole *h = (struct hole *)(void *)address_of(g, run.from);
    if (run.end == g->count) {
      a->fresh = (char *)h;
    } else {
      SHOW(h, sizeof *h);
      h->end = address_of(g, run.end);
      *last = h;
      last = &h->next;
    }
  }
  *last = NULL;
}

void arena_trim(struct arena *a)
{
  struct grains g = {.base = (char *)a, .count = (size_t)(a->fresh - (char *)a) / GRAIN_BYTES};
  g.map = calloc(g.count, 1);
  if (g.map == NULL) {
    return;
  }
  mark_free(a, &g);
  choose_holes(&g);
  sift_lists(a, &g);
  dig_holes(a, &g);
  free(g.map);
}
