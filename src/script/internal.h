/* Shared by the files of this module. Private to script.
 *
 *   script.c      Lua state, main chunk, the callbacks for the node (node/behavior.h)
 *   task.c        tasks: start, yield, resume, the queue of runnable tasks, uncaught errors
 *   message.c     the msg object: handlers, replies, forwarding
 *   api.c         the module vortex.core, which scripts call
 *   timer.c       after and every
 *   identity.c    vortex.id, ids and peers
 *   raft_api.c    vortex.raft: the Lua interface of Raft groups
 *   fsm.c         state machines of Raft groups: apply, snapshot, restore
 *   version.c, version_api.c   several scripts in one Lua state (version.h)
 *   switch.c      which of them applies the entries of a group
 *   read_check.c  checks that functions given to raft:read do not change the state
 *   guard.c       functions that state machines must not call
 *   errors.c      error objects
 *   mistakes.c    the script's line and the likely cause of a mistake
 *   encode.c, decode.c   the codec between JSON text and Lua values (codec.h)
 *   state_encode.c, state_decode.c   the typed encoding of states (state_codec.h)
 *   map.c, map_api.c, map_record.c   vortex.map (map.h)
 *   stdlib.c       print, io.write and os.exit, which must not disturb the protocol on stdout
 *   library.c      require for the part of the library written in Lua
 *   cache.c        chunks compiled once for many Lua states
 *   limits.c       limits on instructions, CPU time and memory
 *   busy.c         finds out for the watchdog what blocks the event loop
 *   collector.c    pace of the garbage collector
 *   fake_clock.c   the clock that Lua takes hash seeds from
 *   script_hash.c  hash of the script and its modules
 *   alloc.c        memory for small objects */
#ifndef VORTEX_SCRIPT_INTERNAL_H
#define VORTEX_SCRIPT_INTERNAL_H

#include <lauxlib.h>
#include <lua.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/map.h"
#include "base/memory.h"
#include "replica/group.h"
#include "script/alloc.h"
#include "script/codec.h"
#include "script/limits.h"
#include "script/map.h"
#include "script/script.h"
#include "script/version.h"

#define MESSAGE_MT "vortex.message"
#define TIMER_MT   "vortex.timer"

/* A line of the script, "service.lua:3"; "" = not known. */
struct position {
  char text[LUA_IDSIZE + 16];
};

/* A field that was nil when the script read it. It may explain a later error. */
struct missing_field {
  char name[64]; /* "vortex.onn"; "" = none */
  struct position position;
  unsigned call; /* script.calls at that time */
};

/* ---- operations of the node: the tag of each points to one of these ---- */

enum waiter_kind {
  WAITER_TASK,
  WAITER_TIMER,
  WAITER_COLLECT, /* of the script: collect garbage, to find unanswered requests */
  WAITER_RUN,     /* of the script: run tasks that became runnable outside of a call from the node */
  WAITER_GROUP,   /* of a Raft group: call its on_change functions */
};

struct waiter {
  enum waiter_kind kind;
};

enum task_state {
  TASK_FREE,
  TASK_READY, /* in the queue, with nargs values on its stack */
  TASK_RUNNING,
  TASK_WAITING, /* for the operation `token` of the node */
  TASK_PARKED,  /* for core.unpark, or for the operation `token` if there is a timeout */
};

enum task_wait {
  WAIT_NONE,
  WAIT_SLEEP,
  WAIT_RPC,
  WAIT_TRY_RPC,
  WAIT_PARK,
  WAIT_RAFT, /* for a result from a Raft group */
  WAIT_TRY_RAFT,
  WAIT_VERSION, /* in version_gate() */
};

enum task_role {
  ROLE_HANDLER, /* subject: the msg */
  ROLE_TIMER,   /* subject: the timer */
  ROLE_SPAWNED,
  ROLE_INIT,
};

/* A coroutine that the script module runs. Slot 1 of its stack holds its subject (or nil) for its whole life. */
struct task {
  struct waiter waiter; /* first, so that a pointer to it is a pointer to the task */
  enum task_state state;
  enum task_wait wait;
  enum task_role role;
  bool raise;         /* the value that it is resumed with is an error to raise */
  bool reads;         /* WAIT_RAFT: it waits for permission to read the state */
  bool out_of_memory; /* it ended with LUA_ERRMEM */
  int nargs;
  int ref; /* keeps co alive, also while the task is in the pool */
  lua_State *co;
  struct version *version; /* NULL = a request that is held */
  void *subject;           /* the msg or the timer in slot 1, or NULL */
  uint64_t token;
  uint64_t id;            /* number known to scripts through core.task(); 0 = not requested yet */
  struct task *next;      /* in the queue or in the pool */
  struct task *all;       /* list of all tasks */
  struct position origin; /* of the spawn call */
};

/* A handler registered by the script. */
struct handler {
  int ref;       /* the function */
  struct buf ok; /* JSON: "type":"<type>_ok" */
  char *name;    /* owned */
  bool warned;   /* the warning about unanswered requests of this type was logged */
  struct position position;
};

struct script_field; /* encode.c */

struct script {
  struct script_config config;
  struct script_alloc alloc;
  lua_State *L;
  struct node *node;

  /* tasks */
  struct task *volatile current;       /* the running one, or NULL. Read by a signal handler. */
  volatile bool loading;               /* whether the main chunk runs. Read by a signal handler. */
  volatile bool end_asked;             /* the process must end, but the script is still running. Written by a signal handler. */
  lua_State *volatile watchdog_thread; /* thread in which the watchdog has set its traceback hook, or NULL */
  lua_Hook own_hook;                   /* the previous hook of that thread */
  int own_hook_mask;
  int own_hook_count;
  struct task *queue_first;
  struct task **queue_last;
  struct task *pool;
  struct task *tasks;
  int live;
  struct map by_id;
  struct map by_thread; /* address of a task's coroutine -> task */
  uint64_t next_task_id;
  bool running_queue;
  struct waiter run_waiter;

  struct versions versions;

  /* references into the registry */
  int randomseed_ref; /* the original math.randomseed, even if the script or host replaces it */
  int module_ref;     /* the table that gets id, ids and peers */
  const void *module_mt;
  int check_ref;

  bool initialized;  /* init has been received */
  bool started;      /* on_init has ended */
  bool init_yielded; /* on_init has yielded, so init_ok was sent before it ended */
  bool init_failed;
  struct script_timer *pending_timers; /* timers created before on_init has ended */

  /* requests that end unanswered */
  bool collect_due;
  struct waiter collect_waiter;

  int message_mt_ref;
  const void *message_mt;
  int unanswered_mt_ref;
  const void *unanswered_mt;
  int gc_pause;            /* pause set by collector.c; -1 = the script has set its own */
  int trim_kb;             /* config.trim: heap size in KiB that triggers the next full collection */
  int gc_stopped_below_kb; /* the collector is stopped until the heap has this size; 0 = not stopped */
  unsigned calls;          /* number of calls from the node, for periodic tuning of the collector */

  /* Raft */
  struct raft_api_group *groups;
  const char *volatile fsm_callback; /* name of the running state machine function ("apply" …); NULL = none. Read by a signal handler. */
  lua_State *fsm_thread;             /* thread for all state machine functions; NULL = there is no group */
  int fsm_thread_ref;
  const void *group_mt;
  bool in_fsm_call;    /* the node waits for the result of a state machine function and stops on an error, so node_fail is not called */
  bool out_of_memory;  /* a state machine function ran out of memory, even if it caught the error */
  size_t refused_want; /* size of a refused allocation that Lua may retry after a collection; 0 = none */
  void *refused_ptr;
  struct raft_api_group *reading; /* group whose state a raft:read function reads, or was reading when it raised; NULL = none */
  uint64_t read_before;           /* hash of that state before the read */
  uint64_t fields_read;           /* fields hashed so far, minus the budget of each read (read_check.c) */
  char reader[96];                /* source position of the reading function */
  uint64_t cpu_start_ns;          /* CPU time at which the watchdog found a state machine function blocking the loop; 0 = it has not */

  struct script_maps maps;

  /* the codec */
  int name_ref; /* the strings "__name" and "__mode" */
  int mode_ref;
  int array_mt_ref;
  const void *array_mt;
  const void *object_mt;
  int object_mt_ref;
  int error_mt_ref;
  const void *error_mt;
  struct script_field *fields; /* buffer of the encoder: members of the open objects */
  size_t fields_len;
  size_t fields_cap;
  struct codec_name names[CODEC_NAMES];
  unsigned name_misses; /* names that have found no place in it */
  unsigned name_resets;
  struct buf text;    /* buffer of the decoder: strings with escapes */
  struct buf encoded; /* buffer for a text that is encoded before a line begins */

  struct buf warning; /* warn(): parts of an unfinished message */
  bool warnings_off;
  struct buf written; /* io.write: an unfinished line */

  /* mistakes */
  struct missing_field missing; /* the latest field of vortex or of a msg that does not exist */
  struct missing_field early;   /* id, ids or peers, read before init */
  struct dict globals;          /* names of the globals assigned so far; only with config.mistake */

  /* limits */
  uint64_t call_used; /* instructions run in the current call from the node */
  bool call_over;     /* the current call was stopped: all further Lua code in it raises */
  bool ran_away;
  bool unusable; /* out of memory outside of protected calls: Lua is never entered again */
  struct oom_jump *oom_jump;
};

/* The version whose code runs. */
static inline struct version *script_version(const struct script *s)
{
  const struct task *t = s->current;
  return t != NULL ? t->version : s->versions.loading != NULL ? s->versions.loading : s->versions.serving;
}

/* ---- task.c ---- */

/* Takes a task from the pool. Its stack holds nil as the subject. NULL if SCRIPT_TASKS_MAX tasks are live. */
struct task *task_new(struct script *s, enum task_role role);

/* Starts a task whose stack holds the subject, a function and `nargs` arguments. Runs it to its first yield, then all runnable tasks. */
void task_start(struct script *s, struct task *t, int nargs);

/* Appends a task to the queue. It will be started or resumed with the top `nargs` values on its stack. */
void task_enqueue(struct script *s, struct task *t, int nargs);

/* Resumes a waiting task at once with `nargs` values on its stack, then runs all runnable tasks. */
void task_resume(struct script *s, struct task *t, int nargs);

/* Returns the task that runs on L. Raises if `what` cannot yield here. `level`: the stack level that the error names, 1 = the caller. */
struct task *task_check_yield(lua_State *L, const char *what, int level);

/* Runs the tasks in the queue, unless one is running. */
void task_run_ready(struct script *s);

/* Resumes the task with the result of its operation on the node. */
void task_complete(struct script *s, struct task *t, int status, const struct node_message *reply);

/* Runs the task of script_init_task() to its first wait, and no other task. False: it is NULL or has raised; the reason is pushed on L. */
bool task_try(struct script *s, struct task *t, lua_State *L);

/* Ends a task that waits for no operation of the node. */
void task_drop(struct script *s, struct task *t);

/* Frees all tasks. The Lua state must be closed already. */
void task_free_all(struct script *s);

/* Logs and reports the error on top of the main stack, and pushes its text. `what` names the failed function. `where` counts if the task's
 * stack has no line of the script. */
void task_log_error(struct script *s, struct task *t, const char *what, struct position where);

/* Yields the task that runs on L, with an empty stack, until its operation ends. Use as: return task_wait(…). */
int task_wait(lua_State *L, struct task *t, enum task_wait wait);

/* The same, but continues in `then`; the stack is kept below the values that the task is resumed with. */
int task_wait_then(lua_State *L, struct task *t, enum task_wait wait, lua_KFunction then);

/* ---- message.c ---- */

void message_open(struct script *s);
void message_receive(struct script *s, const struct node_message *message);

/* Queues a request that was held, or holds it again. */
void message_release(struct script *s, struct task *t);

/* The handler has returned: replies with its result (slot 2 of the task's stack, if any). */
void message_finish(struct script *s, struct task *t);

/* The handler has raised; the error is on top of the main stack. Replies with it. Logs it unless the script raised an error object of
 * its own. */
void message_fail(struct script *s, struct task *t);

/* Type of the request that the task handles. Async-signal-safe. */
struct slice message_subject(const struct task *t);

/* Collects garbage, so that unanswered requests are reported (WAITER_COLLECT). */
void message_collect(struct script *s);

/* ---- timer.c ---- */

struct script_timer;
void timer_open(lua_State *L);
void timer_complete(struct script *s, struct script_timer *timer);
void timer_finish(struct script *s, struct script_timer *timer); /* called when the timer's task has ended */
void timer_arm_pending(struct script *s);
int timer_after(lua_State *L); /* Lua: after(seconds, fn) -> timer */
int timer_every(lua_State *L); /* Lua: every(seconds, fn) -> timer */

/* ---- raft_api.c ---- */

struct raft_api_group;
void raft_api_close(struct script *s); /* frees memory outside the Lua state */
int raft_api_declare(lua_State *L);    /* Lua: raft_open(options) -> group */
int raft_api_snapshot(lua_State *L);   /* Lua: raft_snapshot(group): takes a snapshot at once (node_group_snapshot) */
void raft_api_run_on_change(struct script *s, struct raft_api_group *g);
void raft_api_answer(struct script *s, struct task *t, int status, const struct node_answer *answer);
void raft_api_changed(void *self, void *group); /* callback for the node (node/behavior.h) */

/* ---- switch.c: callbacks for the node (node/behavior.h) ---- */

int switch_apply(void *self, void *group, uint64_t index, uint64_t version, struct slice command, struct node_apply_result *result);
int switch_snapshot(void *self, void *group, struct buf *out);
int switch_restore(void *self, void *group, struct slice state);

/* ---- fsm.c ---- */

/* Callback for the node: a command of the first script. */
int fsm_apply(void *self, void *group, uint64_t index, struct slice command, struct node_apply_result *result);

/* As the callbacks, for the state machine that switch.c has chosen. */
int fsm_apply_command(void *self, void *group, uint64_t index, struct slice command, struct node_apply_result *result);
int fsm_snapshot(void *self, void *group, struct buf *out);
int fsm_restore(void *self, void *group, struct slice state);

/* ---- collector.c ---- */

void collector_open(struct script *s);
void collector_tune(struct script *s);          /* adapts the collector's pause to the size of the heap */
void collector_count(struct script *s);         /* counts a call from the node; sometimes tunes the collector */
void collector_rest(struct script *s);          /* called after each call from the node */
void collector_copied(void *self, bool begins); /* callback for the node: a forked child begins or ends */

/* ---- identity.c ---- */

int identity_set_members(lua_State *L);  /* Lua: set_members(ids): replaces the member list (node_set_members) */
int identity_set_module(lua_State *L);   /* Lua: set_module(table): this table gets id, ids and peers at init */
void identity_publish(struct script *s); /* called when init has been received */

/* ---- errors.c ---- */

void errors_open(struct script *s);

/* Pushes an error object. For an empty `text` it gets the text from the list of errors. */
void errors_push(lua_State *L, long long code, const char *name, struct slice text, bool remote);
void errors_push_code(lua_State *L, int error, bool remote);

bool errors_is_object(lua_State *L, int index);

/* Whether the value is an error object; if so, reads its fields. `text` is borrowed from the object. */
bool errors_get(lua_State *L, int index, long long *code, bool *remote, struct slice *text);

int errors_raise(lua_State *L); /* Lua: error(code | name | err, text) */
int errors_new(lua_State *L);   /* Lua: error_new(code | name, text, fields) */
int errors_is(lua_State *L);    /* Lua: is_error(v) */

/* ---- mistakes.c ---- */

/* Finds the innermost line of the script on L's stack. Returns its level, or -1 with *out unchanged. */
int mistakes_locate(lua_State *L, struct position *out);

/* Finds the first line of the function at `index`; for a function of the library, the script's current line. */
void mistakes_locate_function(lua_State *L, int index, struct position *out);

/* Pass a mistake to script_config.mistake. `message` is the text of an error in the function `what`. */
void mistakes_report(struct script *s, enum script_mistake_kind kind, const struct position *where, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void mistakes_report_error(struct script *s, enum script_mistake_kind kind, const struct position *where, const char *what,
                           const char *message);

/* For an __index function that returns nil: stores the field in *out, if the script itself has read it. */
void mistakes_note_missing(lua_State *L, const char *owner, const char *key, struct missing_field *out);

/* Pushes and returns the text of the error on top of L's stack, with the script's line and the likely cause. `co` has raised it: a task's
 * coroutine, or L itself if the caller is a message handler of lua_pcall. Updates *where as mistakes_locate does. */
const char *mistakes_explain(lua_State *L, lua_State *co, struct position *where);

void mistakes_watch_globals(lua_State *L);

/* ---- others ---- */

/* Runs `work` for a call from the node. Handles an out-of-memory error if the allocator can fail, and resets the instruction limit
 * afterwards. */
void script_turn(struct script *s, void (*work)(struct script *, const void *), const void *arg);

/* Runs a main chunk, which is below its `nargs` arguments, as lua_pcall does without results. */
int script_run_main(lua_State *L, int nargs);

/* A task for the on_init functions of a version, to be started with one argument. NULL as for task_new. */
struct task *script_init_task(struct script *s, struct version *v);

void script_run_exits(struct script *s);                    /* the on_exit functions of the serving version */
void script_push_arg(const struct script *s, lua_State *L); /* a new table for the global `arg` */
void script_require(lua_State *L, const char *module);      /* pushes it, or raises */

/* Pushes a search path: `pattern` with the folder of this file for each %, and for a symbolic link once more with that of its target. */
void script_push_beside(lua_State *L, const char *path, const char *pattern);
#define SCRIPT_LUA_BESIDE "%/?.lua;%/?/init.lua;"

/* Reads a file into an empty buffer, as terminated UTF-8. 0, or an errno; *step is "open" or "read". */
int script_read_file(const char *path, struct buf *text, const char **step);

/* Removes the watchdog's traceback hook and restores the thread's previous one. */
void script_unhook(struct script *s);

/* While held, time() and clock() return 0 to Lua's libraries. table.sort chooses pivots by them in large arrays; a constant gives
 * elements that compare equal the same order on every replica. */
void script_zero_clock(bool hold);

/* Converts seconds to ns, limited to NODE_RPC_TIMEOUT_MAX_NS. */
uint64_t script_seconds_ns(lua_Number seconds);

/* Writes to the node's log, or without a node to script_config.log. */
void script_log(struct script *s, enum log_level level, struct slice text);

/* Compile a library chunk or a file, or load it from the cache. Results as for luaL_loadbufferx and luaL_loadfilex. */
int script_load_text(lua_State *L, struct slice source, const char *name);
int script_load_file(lua_State *L, const char *path);

int api_open(lua_State *L); /* lua_CFunction: vortex.core */
void stdlib_open(struct script *s);
void stdlib_flush(struct script *s); /* logs text given to io.write without a final newline */

/* Pushes a value as text and returns it, like luaL_tolstring, but never raises, and shows a table as JSON, not as an address. */
const char *script_tostring(lua_State *L, int index, size_t *len);

/* Encodes the body at `index` into a separate buffer, since a line must not be begun for a body that cannot be encoded. Returns it, or
 * NULL with *error set; valid until the next call. Arguments as for codec_encode_body. */
struct buf *script_encode_body(struct script *s, lua_State *L, int index, struct slice type, enum codec_body kind,
                               struct codec_error *error);

/* Converts the argument `arg` from seconds to ns. Raises if it is not a number or is negative. */
uint64_t script_check_seconds(lua_State *L, int arg);

/* The field `timeout` of the optional table at `arg`, in ns. Raises as script_check_seconds does. */
uint64_t script_check_timeout(lua_State *L, int arg, uint64_t default_ns);

/* Adds each function to the table on top of the stack twice: as NAME, which raises its error, and as try_NAME, which returns it. Such a
 * function finds its name for messages, with `prefix`, by script_call_name, and its form by script_call_is_try. */
void script_add_waiting_calls(lua_State *L, const char *prefix, const luaL_Reg *functions);
#define script_call_name(L)   lua_tostring(L, lua_upvalueindex(1))
#define script_call_is_try(L) lua_toboolean(L, lua_upvalueindex(2))

#endif
