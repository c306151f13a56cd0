/* Memory for Lua states at fixed addresses. Lua hashes tables, functions and userdata by address, so pairs() visits such keys in the same
 * order in every process only if the same allocations return the same addresses.
 *
 * Each arena is an address range of its own, reserved once per process and reused after a reset. Its base depends only on its number and on
 * the build, because release builds, sanitizers and valgrind have no free range in common. Freed objects are kept in lists by size. */
#ifndef VORTEX_LAB_RUN_ARENA_H
#define VORTEX_LAB_RUN_ARENA_H

#include <lua.h>
#include <stddef.h>
#include <stdint.h>

/* Maximum size of one Lua state. Beyond it, allocation fails and Lua raises "not enough memory". */
#define ARENA_BYTES (UINT64_C(1) << 30)

struct arena;

/* Returns the arena with this number, emptied. `number` is at most SIM_NODES_MAX (255 under ThreadSanitizer). Aborts with a message if the
 * addresses are in use. Borrowed: an arena lives as long as the process, and has at most one user at a time. */
struct arena *arena_open(unsigned number);

/* Frees all objects at once and returns most of the memory to the system. */
void arena_reset(struct arena *a);

/* A lua_Alloc; `arg` is a struct arena. */
void *arena_realloc(void *arg, void *ptr, size_t old_size, size_t new_size);

/* Returns unused whole pages to the system. Takes about as long as a full garbage collection, and is best called after one. */
void arena_trim(struct arena *a);

/* Bytes in use. */
size_t arena_used(const struct arena *a);

/* Calls fn for each Lua thread in all arenas, and returns their number. For signal handlers: fn may only get and set hooks, and if the
 * signal has interrupted a change of the list, the result is 0. */
size_t arena_each_thread(void (*fn)(lua_State *L));

/* lua_newstate for script_config.newstate. The hash seed of the state depends only on time() (script_set_fake_time) and on the addresses of
 * the executable and the arena. */
lua_State *arena_newstate(lua_Alloc f, void *ud);

/* Calls fn(arg) on a stack of 8 MiB at a fixed address, so that the call does not depend on the address of the process's own stack. Must
 * not be nested. */
void arena_call(void (*fn)(void *arg), void *arg);

#endif
