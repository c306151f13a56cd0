/* Joins a cluster, and leaves it again if the start fails. A member needs the cluster's reply before it can open its folder, listen and
 * load the script, and each of these may fail. */
#include "app/join.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "app/call_command.h"
#include "app/cluster_command.h"
#include "app/script_host.h"
#include "host/atomic_file.h"
#include "host/private_folder.h"
#include "lab/run/print.h"
#include "json/iter.h"

#define TRIES 3 /* of a request that times out or finds the cluster busy; repeating it does no harm */

static bool has_field(const struct buf *reply, struct slice key, struct slice json)
{
  return slice_equal(json_member(buf_slice(reply), key), json);
}

static bool is_transient(const struct buf *reply)
{
  return has_field(reply, SLICE("code"), SLICE("0")) || has_field(reply, SLICE("code"), SLICE("11"));
}

/* Such members have been tried for a whole time-out already (app/connection.c). */
static bool is_unreachable(const struct buf *reply)
{
  struct slice head = SLICE("\"cannot reach ");
  struct slice text = json_member(buf_slice(reply), SLICE("text"));
  return text.len > head.len && slice_equal(slice_of(text.ptr, head.len), head);
}

/* `type`: "enter" for a member that was added before, or "join" to be added now. */
static bool ask(const struct join *j, const struct tls_files *tls, const char *type, const char *fields, struct buf *reply)
{
  struct buf request = {0};
  buf_printf(&request, "{\"type\":\"vortex.cluster.%s\",%s}%c", type, fields, '\0');
  bool good;
  int tries = 0;
  do {
    buf_clear(reply);
    good = app_request(j->members, tls, request.data, reply);
  } while (is_transient(reply) && ++tries < TRIES && !is_unreachable(reply));
  buf_free(&request);
  return good;
}

/* A cluster whose script has been changed sends it along. False: the reason is on stderr. */
static bool keep_scripts(const char *folder, struct slice reply)
{
  struct buf text = {0};
  bool good = true;
  if (json_value_string(json_member(reply, SLICE("scripts")), &text)) {
    int dir = private_folder_make(folder) ? open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    good = dir >= 0 && atomic_file_write(dir, SCRIPT_HOST_FILE, buf_slice(&text)) == 0;
    if (!good) {
      lab_print(stderr, "vortex-lua: --join: %s: %s", folder, strerror(errno));
    }
    if (dir >= 0) {
      close(dir);
    }
  }
  buf_free(&text);
  return good;
}

bool join_cluster(struct join *j, struct cluster_config *config, const struct address *address, bool has_folder)
{
  struct buf fields = {0};
  struct buf reply = {0};
  buf_printf(&fields, "\"id\":\"%s\",\"has_folder\":%s,\"address\":\"", config->node, has_folder ? "true" : "false");
  address_write(address, &fields);
  buf_printf(&fields, "\"%c", '\0');
  bool good = ask(j, &config->tls, "enter", fields.data, &reply);
  bool is_unlisted = has_field(&reply, SLICE("text"), SLICE("\"no member of this id and address has been added\""));
  if (is_unlisted) {
    good = j->has_added = ask(j, &config->tls, "join", fields.data, &reply);
  }
  good = good && membership_read(&config->membership, buf_slice(&reply));
  if (good) {
    json_value_string(json_member(buf_slice(&reply), SLICE("cluster")), &j->cluster);
    buf_append_char(&j->cluster, '\0');
    config->cluster = j->cluster.data;
    config->must_stay = &j->must_stay;
    good = keep_scripts(config->folder, buf_slice(&reply));
  } else {
    lab_print(stderr, "vortex-lua: --join: %.*s", (int)reply.len, reply.data != NULL ? reply.data : "");
    if (is_unlisted && is_transient(&reply)) {
      lab_print(stderr, "vortex-lua: %s may be on the member list: start it again, or see vortex-lua cluster status", config->node);
    } else if (is_unlisted && has_field(&reply, SLICE("code"), SLICE("12"))) {
      lab_print(stderr, "vortex-lua: from another machine, it has to be added on one of the cluster's first: vortex-lua cluster add");
    }
  }
  buf_free(&fields);
  buf_free(&reply);
  return good;
}

/* Whether the cluster is connected to a process of this id. That is another one, since this one has met no member. */
static bool is_connected(const struct join *j, const struct cluster_config *config)
{
  struct buf reply = {0};
  app_request(j->members, &config->tls, "{\"type\":\"vortex.cluster.status\"}", &reply);
  struct slice peer = json_member(json_member(buf_slice(&reply), SLICE("peers")), slice_of(config->node, strlen(config->node)));
  bool connected = slice_equal(json_member(peer, SLICE("connected")), SLICE("true"));
  buf_free(&reply);
  return connected;
}

void join_undo(const struct join *j, const struct cluster_config *config)
{
  if (!j->has_added || j->must_stay) {
    return;
  }
  struct buf path = {0};
  buf_printf(&path, "%s/members%c", config->folder, '\0');
  unlink(path.data); /* the next start joins again */
  buf_free(&path);
  if (is_connected(j, config)) {
    lab_print(stderr, "vortex-lua: --join: another process runs as %s, which stays on the member list", config->node);
  } else if (app_cluster_remove(j->members, &config->tls, config->node)) {
    lab_print(stderr, "vortex-lua: --join: the start has failed, so %s is taken off the member list", config->node);
  }
}
