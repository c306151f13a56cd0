/* Versions: several scripts in one Lua state, of which one serves (lua/vortex/upgrade/init.lua has the whole picture). Private to script.
 *
 * Every handler, timer, task and declaration of a Raft group belongs to the version whose code has created it. A version can be loaded
 * without serving, since a group may need its `apply`: then its tasks and timers are held, and nothing of it leaves the node. */
#ifndef VORTEX_SCRIPT_VERSION_H
#define VORTEX_SCRIPT_VERSION_H

#include <lua.h>

#include "base/buf.h"
#include "base/map.h"

struct script;
struct task;

enum version_stage {
  VERSION_LOADED,   /* its main chunk has run, and on_init up to its first wait */
  VERSION_STARTING, /* the rest of on_init runs; requests are held */
  VERSION_SERVING,
  VERSION_FAILED,  /* on_init has raised; requests are refused */
  VERSION_RETIRED, /* another one serves; its tasks may finish */
};

/* Lives as long as the script, since messages and timers point to it. */
struct version {
  struct version *next;
  uint64_t number; /* travels with its proposals. 0 = the cluster's first script, or the library's own code */
  enum version_stage stage;
  struct buf name; /* terminated; empty = script_config.path */
  struct dict handlers;
  int default_handler; /* references into the registry; LUA_NOREF = none */
  int inits_ref;       /* a table: the on_init functions in order */
  int exits_ref;
  bool init_begun;
  bool init_ended;
  bool call_failed; /* on_init has ended with an error object, such as a timeout, and not by a mistake in its code */
  uint64_t retired_ns;
};

struct versions {
  struct version *all;
  struct version *library; /* of script_config.preload: it always serves */
  struct version *file;    /* of script_config.path: the node's init starts it */
  struct version *serving;
  struct version *loading; /* its main chunk or on_init runs; NULL = none */
  struct task *held;       /* tasks of loaded versions, and requests, which have no version yet; oldest first */
  struct task **held_last;
  int held_count;
  bool holds_requests;   /* a change is under way */
  bool has_sent;         /* version_gate() has been passed */
  bool has_late_groups;  /* a group was declared after on_init had waited or sent: loading the script would not find it */
  bool is_trial;         /* this is a forked child, which has no log */
  struct buf first_hash; /* of script_hash() */
};

void versions_open(struct script *s);
void versions_close(struct script *s); /* frees memory outside the Lua state */

/* Queues the held tasks that may run, and sets the timers that may. */
void versions_release(struct script *s);

struct version *version_new(struct script *s, uint64_t number, enum version_stage stage);

/* Keeps a task until versions_release() finds that it may run. */
void version_hold(struct script *s, struct task *t);

/* Whether the time for the tasks of a retired version is up. */
bool version_is_over(const struct script *s, const struct version *v);

/* Lets a function of vortex pass that would wait or send; call it before any effect. If the task's version is only loaded, the task yields,
 * and the function is called again when it serves. If the version is over, the task ends here. */
void version_gate(lua_State *L);

/* on_init has returned or raised. */
void version_init_ended(struct script *s, struct version *v, bool failed);

/* Retires the serving version, and starts this one. */
void version_serve(struct script *s, struct version *v);

/* Leaves the functions of a version that does not serve to the collector. */
void version_unload(struct script *s, struct version *v);

int version_api_open(lua_State *L); /* lua_CFunction: vortex.upgrade.core */

#endif
