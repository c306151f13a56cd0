/* Connects script, node and host, in an order that matters. The host comes first, since it moves stdin and stdout before anything else
 * opens a file. The script is freed only after the handles on the loop are closed: their callbacks may run Lua. */
#include "app/run.h"

#include <lauxlib.h>
#include <lua-cjson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "app/cluster_module.h"
#include "app/luv.h"
#include "app/skip.h"
#include "host/host.h"
#include "lab/checkers/checkers.h"
#include "lab/run/print.h"
#include "node/node.h"
#include "script/script.h"

#define SEGMENT_BYTES (4u << 20) /* log segments under Maelstrom: all nodes share one machine's temporary directory */

int luaopen_cjson_safe(lua_State *L); /* exported by lua-cjson, missing in its header */

static void open_libraries(lua_State *L, void *arg)
{
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  lua_pushcfunction(L, luaopen_cjson);
  lua_setfield(L, -2, "cjson");
  lua_pushcfunction(L, luaopen_cjson_safe);
  lua_setfield(L, -2, "cjson.safe");
  lua_pushcfunction(L, checkers_open);
  lua_setfield(L, -2, "vortex.check.core");
  lua_pop(L, 1);
  app_luv_preload(L, arg);
  if (host_transport(arg) != NULL) {
    app_cluster_preload(L, arg);
  }
}

static void flush(void *host)
{
  host_flush(host, 1000);
}

/* Runs in a signal handler on the loop's thread. `script` points to app_run()'s pointer to the script. */
static void interrupt(void *script, bool end, char *who, size_t size)
{
  struct script *volatile *watched = script;
  if (*watched != NULL) {
    script_interrupt(*watched, end, who, size);
  }
}

/* Reports that the script could not be loaded. If the file is missing, adds the usual cause. */
static int complain(struct host_log *log, const struct options *o, bool is_member, struct buf *message)
{
  if (o->script[0] != '/' && access(o->script, F_OK) != 0) {
    buf_printf(message, "\n%s is a relative path; %s, so give it an absolute one", o->script,
               is_member ? "a service manager starts programs in a folder of its own"
                         : "Maelstrom starts nodes in the temporary directory");
  }
  if (o->log_json) {
    host_log_write(log, LOG_ERROR, buf_slice(message));
  } else {
    lab_print(stderr, "vortex-lua: %.*s", (int)message->len, message->data);
  }
  return 1;
}

/* What must be equal on all members, so that they apply entries in the same way. */
struct bundle {
  struct script *script;
  const struct node_skips *skips;
};

static void write_bundle(void *bundle, struct buf *out)
{
  const struct bundle *b = bundle;
  script_hash(b->script, out);
  skip_write(b->skips, out);
}

static int open_cluster(void *config, struct host *h, struct transport *transport)
{
  return cluster_open(h, config, transport);
}

int app_run(const struct options *o, struct cluster_config *cluster)
{
  struct script *volatile watched = NULL;
  struct host *host = host_new(&(struct host_config){
      .line_max_bytes = o->line_max_bytes,
      .log_level = o->log_level,
      .log_json = o->log_json,
      .data = o->data,
      .no_disk = o->no_disk,
      .open = cluster != NULL ? open_cluster : NULL,
      .open_arg = cluster,
      .member = cluster != NULL ? cluster->node : NULL,
      .on_busy = interrupt,
      .on_busy_arg = (void *)&watched,
  });
  if (host == NULL) {
    return 1;
  }
  struct script *script = script_new(&(struct script_config){
      .path = o->script,
      .argv = o->argv,
      .argc = o->argc,
      .rpc_timeout_ns = o->rpc_timeout_ns,
      .check = o->check,
      .check_reads = o->check != NULL,
      .library = o->library,
      .preload = cluster != NULL ? "vortex.cluster" : NULL,
      .folder = cluster != NULL ? cluster->folder : NULL,
      .open = open_libraries,
      .open_arg = host,
      .flush = flush,
      .flush_arg = host,
  });
  struct bundle bundle = {script, o->skips};
  if (cluster != NULL) {
    cluster->script_hash = write_bundle;
    cluster->script_hash_arg = &bundle;
  }
  struct node_env env = host_env(host);
  struct node_config config = node_config_default();
  config.line_max_bytes = o->line_max_bytes;
  config.late_reply_ns = o->late_reply_ns;
  config.segment_bytes = cluster == NULL ? SEGMENT_BYTES : CLUSTER_SEGMENT_BYTES;
  config.skips = o->skips;
  config.marker_idle_ns = cluster == NULL ? 0 : NODE_MARKER_IDLE_NS;
  config.mark_every_ns = cluster == NULL ? 0 : NODE_MARK_EVERY_NS;
  config.hold_ns = cluster == NULL ? config.hold_ns : 0; /* a real cluster tolerates messages to members that have not started */
  struct node_behavior behavior = script_behavior(script);
  struct node *node = node_new(&config, &env, &behavior);
  script_attach(script, node);
  watched = script;
  struct buf message = {0};
  int status;
  if (script_load(script, &message) == 0) {
    status = host_run(host, node);
  } else {
    status = complain(host_log(host), o, cluster != NULL, &message);
    host_close(host); /* closes the script's handles while its Lua state exists */
  }
  buf_free(&message);
  watched = NULL;
  script_free(script);
  node_free(node);
  if (!host_free(host)) {
    _exit(status); /* a thread still works for the script: nothing that it uses may be freed */
  }
  return status;
}
