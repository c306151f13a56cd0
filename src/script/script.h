/* A service written in Lua: one lua_State, the `vortex` module, and the tasks (coroutines) that run its handlers.
 *
 * A script implements node/behavior.h. Every handler, timer and spawned function runs in a task. A task runs until it yields in one of
 * vortex's waiting calls, and continues when the node has completed that operation. Tasks that become runnable while another runs wait
 * in a queue, in order. No Lua error leaves this module: it is logged with its traceback, and answered as an error if a request was
 * being handled. */
#ifndef VORTEX_SCRIPT_SCRIPT_H
#define VORTEX_SCRIPT_SCRIPT_H

#include <lua.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "node/behavior.h"
#include "node/node.h"

#define SCRIPT_TASKS_MAX 10000 /* limit of live tasks; beyond it, requests are answered with error 11 and spawn raises */

#define SCRIPT_SWITCH   ((UINT64_C(1) << 53) - 1) /* version (replica/group.h) of the commands that switch a group to another script */
#define SCRIPT_CHANGING "the script is being changed: try again" /* text of error 11 for a command of another script than its group's */

enum script_mistake_kind {
  SCRIPT_UNANSWERED,  /* a handler returned nothing, and the script has dropped the msg. Once per type */
  SCRIPT_RAISED,      /* an uncaught Lua error in a task or in a state machine function */
  SCRIPT_CALL_FAILED, /* an uncaught error object that is no handler's answer, such as a timeout: to be expected under faults */
  SCRIPT_GLOBAL,      /* a global variable was created after on_init. Once per name */
  SCRIPT_UNSENDABLE,  /* a handler's result cannot be sent */
};

struct script_mistake {
  enum script_mistake_kind kind;
  const char *where; /* "service.lua:3"; "" = not known */
  const char *text;  /* without the position; not escaped */
};

struct script_config {
  const char *path;        /* the script's file; also determines package.path and arg[0]. Borrowed for the script's life. */
  const char *name;        /* the script's name in tracebacks; NULL = path */
  const char *const *argv; /* the script's arguments */
  int argc;
  uint64_t rpc_timeout_ns; /* default timeout of an RPC. 0 = 1 s */
  const char *check;       /* workload whose reply schemas are enforced; "" = infer it; NULL = no check */
  bool check_reads;        /* checks that functions given to raft:read do not change the state; the node stops if one does (read_check.c) */
  const char *library;     /* folder searched before the embedded library; NULL = none */
  const char *preload;     /* a library module to load before the script; NULL = none */
  const char *folder;      /* data folder of a member: the script that it keeps runs instead of `path`. NULL = none */
  lua_Alloc alloc;         /* NULL = the built-in one, which aborts when out of memory; another one may return NULL */
  void *alloc_arg;

  /* Saves memory at the expense of speed: when the heap has grown by trim_percent, the script collects its garbage after the current call
   * from the node and then calls this, which may return free memory to the system. Not if the script has changed the collector's pause.
   * May be NULL. */
  void (*trim)(void *alloc_arg);
  int trim_percent;

  /* For states that share a processor: collects young garbage while it is in the caches. Major collections are then not incremental. */
  bool generational;

  lua_State *(*newstate)(lua_Alloc f, void *ud); /* NULL = lua_newstate */
  struct script_cache *cache;                    /* borrowed for the script's life; NULL = none */
  uint64_t turn_instructions;                    /* limit of VM instructions for each call from the node; 0 = none */
  bool no_environment;                           /* ignore LUA_PATH, LUA_CPATH and LUA_INIT */

  /* Receives log lines while there is no node. NULL = they are dropped. */
  void (*log)(void *arg, enum log_level level, struct slice text);
  void *log_arg;

  /* Receives likely mistakes of the script; borrows m, and must not run the script's Lua. With it, the table of globals has a metatable.
   * May be NULL. */
  void (*mistake)(void *arg, const struct script_mistake *m);
  void *mistake_arg;

  /* Called with the main thread once the standard libraries are open, to add the host's libraries. May be NULL. */
  void (*open)(lua_State *L, void *arg);
  void *open_arg;

  /* Called by os.exit before the process ends. May be NULL. */
  void (*flush)(void *arg);
  void *flush_arg;
};

/* Compiled chunks of the library's modules and of main scripts, shared by many states. Modules that `require` finds by package.path are
 * not cached. */
struct script_cache;
struct script_cache *script_cache_new(void); /* returns owned */
void script_cache_free(struct script_cache *c);

/* Makes time() and clock() return this value to Lua's libraries from then on. They take the hash seed of the next lua_newstate and
 * table.sort's pivots from them. For the whole process; Linux only. */
void script_set_fake_time(uint32_t value);

/* Creates the Lua state but runs nothing. Copies config. Returns owned, or NULL if lua_newstate fails. */
struct script *script_new(const struct script_config *config);

/* Closes the Lua state and frees the script. */
void script_free(struct script *s);

/* Frees the script without closing the Lua state, whose memory (config.alloc) the caller drops as a whole. No finaliser runs. */
void script_abandon(struct script *s);

/* script_behavior returns the behavior to create the node with; script_attach then sets that node, before script_load. A script without
 * a node can still compute, encode, decode and print. */
struct node_behavior script_behavior(struct script *s);
void script_attach(struct script *s, struct node *n);

/* Compiles and runs the main chunk. Returns 0, or -1 with a text for the user in *message: file, line and traceback, or for a file that
 * cannot be opened its path and the reason. */
int script_load(struct script *s, struct buf *message);

/* As behavior.restore, for the state of another script: it passes through this one's `migrate`. */
int script_adopt(void *self, void *group, struct slice state);

/* Runs the tasks that have become runnable. Call it after Lua code has run outside of the node's calls, such as a callback of a library
 * on the shared event loop. */
void script_run_ready(struct script *s);

/* Logs an error raised by a callback. The error is on top of L's stack and is popped. */
void script_report(struct script *s, lua_State *L, const char *where);

/* Appends a hash of the script's file and of the modules it has loaded, so that cluster members can compare them. The first call reads the
 * files again. If config.folder has a script, it is the hash of the cluster's first one. */
void script_hash(struct script *s, struct buf *out);

/* File and first line of the handler for a type, "service.lua:3"; NULL = there is none. Borrowed for the script's life. */
const char *script_handler_position(const struct script *s, struct slice type);

/* The main thread of the Lua state. */
lua_State *script_lua(struct script *s);

/* The thread on which the functions of state machines run; NULL = no group is open. For a hook. */
lua_State *script_fsm_thread(struct script *s);

/* The node it is attached to; NULL = none. */
struct node *script_node(const struct script *s);

/* Whether a call from the node was stopped because it exceeded turn_instructions. Its traceback is in the log. */
bool script_ran_away(const struct script *s);

/* The script of a Lua state. */
struct script *script_of(lua_State *L);

/* For a watchdog, if the script has blocked the event loop for over a second: its traceback is logged at the next Lua instruction.
 * `end`: the process must end but the script is still running. A task or callback is then stopped, too, as by a limit. The main chunk,
 * on_init and state machine functions are not stopped, since that would count as a failure, or change the state. Writes a description of
 * the running function to `who`, of `size` bytes; "" = none is running. Async-signal-safe. Cannot fail. */
void script_interrupt(struct script *s, bool end, char *who, size_t size);

#endif
