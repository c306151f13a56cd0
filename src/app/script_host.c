/* What a change of the script needs of a real member: the versions of the others, a file in the data folder, and a forked child. */
#include "app/script_host.h"

#include <errno.h>
#include <fcntl.h>
#include <lauxlib.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/error.h"
#include "cluster/cluster.h"
#include "cluster/identity.h"
#include "host/atomic_file.h"
#include "host/child_process.h"
#include "host/host.h"

/* The upvalue of all functions. */
struct script_host {
  struct host *host;
  lua_State *caller; /* of begin_trial, with its arguments; for the child */
  bool has_trial;    /* until its result has been taken */
  bool is_done;
  struct buf result; /* empty = the child has failed */
};

static struct script_host *self_of(lua_State *L)
{
  return lua_touserdata(L, lua_upvalueindex(1));
}

static struct identity *identity_of(lua_State *L)
{
  return cluster_identity(host_transport(self_of(L)->host));
}

/* Lua: knows_scripts(id) -> whether that member's last hello has said so */
static int l_knows_scripts(lua_State *L)
{
  lua_pushboolean(L, identity_knows(identity_of(L), luaL_checkstring(L, 1), HELLO_KNOWS_SCRIPTS));
  return 1;
}

/* Lua: was_downgraded() -> whether an older version has used the folder last */
static int l_was_downgraded(lua_State *L)
{
  lua_pushboolean(L, identity_of(L)->was_downgraded);
  return 1;
}

/* Lua: refuse_older(): members that cannot change scripts are rejected from here on */
static int l_refuse_older(lua_State *L)
{
  identity_refuse_older(identity_of(L));
  return 0;
}

/* Lua: save_scripts(text | nil) -> nil, or why it has failed. nil removes the file. */
static int l_save_scripts(lua_State *L)
{
  struct slice text;
  int dir = identity_of(L)->dir;
  text.ptr = luaL_optlstring(L, 1, NULL, &text.len);
  int result = text.ptr != NULL ? atomic_file_write(dir, SCRIPT_HOST_FILE, text) : unlinkat(dir, SCRIPT_HOST_FILE, 0);
  lua_pushstring(L, result == 0 ? NULL : strerror(errno));
  return 1;
}

/* A node_child_fn. */
static int run_trial(void *arg, struct buf *out)
{
  lua_State *L = ((struct script_host *)arg)->caller;
  dup2(open("/dev/null", O_WRONLY), STDERR_FILENO); /* 1 and 2 are closed: the script's files would get them */
  setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = (time_t)lua_tointeger(L, 2)}, NULL);
  lua_settop(L, 1);
  if (lua_pcall(L, 0, 1, 0) != LUA_OK || !lua_isstring(L, -1)) {
    return ERROR_CRASH;
  }
  buf_append_str(out, lua_tostring(L, -1));
  return 0;
}

static void on_trial_done(void *arg, int error, struct buf *made)
{
  struct script_host *h = arg;
  h->is_done = true;
  if (error == 0) {
    buf_append_slice(&h->result, buf_slice(made));
  }
}

/* Lua: begin_trial(fn, seconds) -> whether a child runs fn, with that much processor time; false while there is another child */
static int l_begin_trial(lua_State *L)
{
  struct script_host *h = self_of(L);
  struct node_env env = host_env(h->host);
  h->caller = L;
  bool begins =
      !h->has_trial && env.run_in_child != NULL && env.run_in_child(env.self, CHILD_PROCESS_MIN_BYTES, run_trial, on_trial_done, h);
  h->has_trial |= begins;
  lua_pushboolean(L, begins);
  return 1;
}

/* Lua: trial_result() -> nothing yet; or true, and the text that fn has returned, if it has */
static int l_trial_result(lua_State *L)
{
  struct script_host *h = self_of(L);
  if (!h->is_done) {
    return 0;
  }
  lua_settop(L, 0);
  lua_pushboolean(L, 1);
  if (h->result.len > 0) {
    lua_pushlstring(L, h->result.data, h->result.len);
  }
  buf_clear(&h->result);
  h->has_trial = h->is_done = false;
  return lua_gettop(L);
}

static int finalize(lua_State *L)
{
  buf_free(&((struct script_host *)lua_touserdata(L, 1))->result);
  return 0;
}

void script_host_open(lua_State *L, struct host *host)
{
  static const luaL_Reg functions[] = {
      {"knows_scripts", l_knows_scripts},
      {"was_downgraded", l_was_downgraded},
      {"refuse_older", l_refuse_older},
      {"save_scripts", l_save_scripts},
      {"begin_trial", l_begin_trial},
      {"trial_result", l_trial_result},
      {NULL, NULL},
  };
  struct script_host *h = lua_newuserdatauv(L, sizeof *h, 0);
  *h = (struct script_host){.host = host};
  lua_newtable(L);
  lua_pushcfunction(L, finalize);
  lua_setfield(L, -2, "__gc");
  lua_setmetatable(L, -2);
  luaL_setfuncs(L, functions, 1);
}
