/* `vortex-lua serve`: reads the configuration, prepares the first start, and runs the member. The first start needs a member list: from
 * --cluster, or from a running cluster (--join). Later starts take it from the data folder. */
#include "app/serve_command.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/backup.h"
#include "app/config_file.h"
#include "app/environment.h"
#include "app/join.h"
#include "app/options.h"
#include "app/run.h"
#include "app/skip.h"
#include "base/memory.h"
#include "base/mix.h"
#include "host/segment_dir.h"
#include "host/signals.h"
#include "lab/run/print.h"

#define CLIENT_IDLE_MS 600000
#define LONE_WAIT_NS   UINT64_C(3000000000) /* members call a missing one every two seconds (PEERS_RETRY_MAX_MS) */

static const char help_command[] = "vortex-lua serve --help";

struct serve {
  struct options common;
  struct cluster_config config;
  struct address address; /* where the others can reach this member; no port = not given */
  struct address listen;
  struct address client;
  struct address http;
  struct address https;
  struct join join;    /* no `members` = --join is not given */
  const char *restore; /* backup for the first start; NULL = none */
  struct skip_list skips;
  struct buf config_text; /* text of --config; option values point into it */
  bool has_read_config;
  struct buf cluster;
  struct buf folder; /* the data folder, if its name has a comment in it */
};

static bool complain(const char *option, const char *what, const char *text)
{
  lab_print(stderr, "vortex-lua: %s: %s: \"%s\"", option, what, text);
  return false;
}

static bool check_id(const char *option, const char *text)
{
  return membership_valid_id(text) || complain(option, "an id has 1 to 64 letters, digits, _ . or -", text);
}

static bool read_address(const char *option, const char *text, struct address *out)
{
  const char *why;
  return address_parse(text, out, &why) || complain(option, why, text);
}

/* Parses an address to which other members connect. */
static bool read_reachable(const char *option, const char *text, struct address *out)
{
  return read_address(option, text, out) && ((out->host[0] != '\0' && strcmp(out->port, "0") != 0) ||
                                             complain(option, "the others need a host and a port to reach this member by", text));
}

/* Adds a member from "n1=host:port". Changes the text. */
static bool add_member(struct serve *s, const char *option, char *text)
{
  char *equals = strchr(text, '=');
  struct address address;
  if (equals == NULL) {
    return complain(option, "ID=HOST:PORT expected", text);
  }
  *equals = '\0';
  if (!check_id(option, text) || !read_reachable(option, equals + 1, &address)) {
    return false;
  }
  if (membership_find(&s->config.membership, text) != NULL) {
    return complain(option, "a member is there twice", text);
  }
  return membership_set(&s->config.membership, text, &address) || complain(option, "too many members", text);
}

static bool parse_cluster(const struct option_row *row, const char *text, void *field)
{
  struct serve *s = field;
  char *copy = memory_must(strdup(text));
  char *rest = copy;
  bool good = true;
  membership_free(&s->config.membership); /* the list on the command line replaces that of the file */
  while (good && rest != NULL) {
    char *one = rest;
    rest = strchr(one, ',');
    if (rest != NULL) {
      *rest++ = '\0';
    }
    good = add_member(s, row->name, one + strspn(one, " "));
  }
  free(copy);
  return good;
}

static bool parse_idle(const struct option_row *row, const char *text, void *field)
{
  uint64_t ns = 0;
  bool good = option_positive_seconds(row, text, &ns);
  *(uint64_t *)field = (ns + 999999) / 1000000;
  return good;
}

static bool parse_id(const struct option_row *row, const char *text, void *field)
{
  return option_text(row, text, field) && check_id(row->name, text);
}

static bool parse_address(const struct option_row *row, const char *text, void *field)
{
  return read_address(row->name, text, field);
}

static bool parse_reachable(const struct option_row *row, const char *text, void *field)
{
  return read_reachable(row->name, text, field);
}

static bool parse_folder(const struct option_row *row, const char *text, void *field)
{
  return option_text(row, text, field) && (text[0] != '\0' || complain(row->name, "a folder expected", text));
}

static bool parse_skip(const struct option_row *row, const char *text, void *field)
{
  (void)row;
  return skip_take(field, text);
}

static bool parse_config(const struct option_row *row, const char *text, void *field)
{
  const struct serve *s = field;
  return s->has_read_config || complain(row->name, "a file cannot name another one", text);
}

#define AT(field) offsetof(struct serve, field)

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua serve --id ID --cluster ID=HOST:PORT,... --data DIR [options] SCRIPT [ARGS...]\n"
             "       vortex-lua serve --id ID --join HOST:PORT --address HOST:PORT --data DIR [options] SCRIPT [ARGS...]\n"
             "\n"
             "Runs a Lua script as one member of a cluster of real processes that talk over TCP.\n"
             "\n"
             "Options:"},
    {"--config", "FILE", parse_config, .help = "take options from there: lines like `id = n1`; those of the command line count more"},
    {"--script", "FILE", option_text, AT(common.script), .help = "the script, if none is behind the options"},
    {"--id", "ID", parse_id, AT(config.node), .help = "who this member is"},
    {"--data", "DIR", parse_folder, AT(config.folder), .help = "the folder for everything that must outlive the process"},
    {"--client", "HOST:PORT", parse_address, AT(client), .help = "listen for clients there: a line of JSON a message"},
    {"--client-idle", "SECONDS", parse_idle, AT(config.idle_ms), .help = "close idle client connections after this time (default: 600)"},
    {"--http", "HOST:PORT", parse_address, AT(http),
     .help = "speak HTTP there: POST /rpc, GET /status, /health, /readyz, /livez and /metrics"},
    {"--https", "HOST:PORT", parse_address, AT(https), .added = true,
     .help = "the same with TLS, as --tls-cert. Clients need a certificate, except for the three probes"},
    {"--http-name", "NAME", option_text, AT(config.http_name), .help = "another name by which clients may call the --http server"},
    {"--address", "HOST:PORT", parse_reachable, AT(address),
     .help = "where the others can reach this member, with --join or when it has moved: there it listens. They\n"
             "hear it by `vortex-lua cluster add`"},
    {"--listen", "HOST:PORT", parse_address, AT(listen),
     .help = "listen for members there instead (default: where they know this one to be)"},
    {"--tls-cert", "FILE", option_text, AT(config.tls.cert),
     .help = "encrypt what members and clients say: this member's certificate, which names its id …"},
    {"--tls-key", "FILE", option_text, AT(config.tls.key), .help = "… the key to it …"},
    {"--tls-ca", "FILE", option_text, AT(config.tls.ca), .help = "… and who has to have signed the others' certificates"},
    {"--insecure", NULL, option_flag, AT(config.insecure),
     .help = "accept connections from other machines without TLS: for a trusted network"},
    {"--skip", "GROUP:ENTRY", parse_skip, AT(skips),
     .help = "leave out an entry of a Raft group's log that no member can apply: give it to all of them"},
    {"--lone-wait", "SECONDS", option_seconds, AT(config.lone_wait_ns), .added = true,
     .help = "a member that has always been alone listens this long before it serves: if its folder was\n"
             "lost, its former members call (default: 3)"},
    {"--log-level", "LEVEL", options_log_level, AT(common.log_level), .help = "debug, info, warn or error (default: info)"},
    {"--log-file", "FILE", option_path, AT(config.log_file), .added = true, .help = "append the log to FILE instead of stderr"},
    {"--log-json", NULL, option_flag, AT(common.log_json), .help = "write the log as JSON lines"},
    {"--rpc-timeout", "SECONDS", option_positive_seconds, AT(common.rpc_timeout_ns), .help = "default timeout of an RPC (default: 1)"},
    {"--max-line", "BYTES", option_count, AT(common.line_max_bytes), .max = OPTIONS_LINE_MAX,
     .help = "refuse longer messages (default: 16777216)"},
    {"--lua-path", "DIR", option_text, AT(common.library), .help = "take vortex's own Lua files from DIR instead of the binary"},
    OPTION_HELP("this text"),
    OPTION_VERSION("the version"),
    {.help = "\nFor the first start; later the folder knows:"},
    {"--cluster", "LIST", parse_cluster, .help = "a new cluster: all its members, and where each listens for the others"},
    {"--cluster-id", "TEXT", parse_id, AT(config.cluster), .help = "tells clusters apart (default: made of the members' names)"},
    {"--restore", "FILE", option_text, AT(restore),
     .help = "a new cluster begins with what `vortex-lua cluster backup` wrote: for all its members"},
    {"--join", "HOST:PORT,...", option_text, AT(join.members),
     .help = "enter a running cluster: where some of its members listen for clients. From another machine,\n"
             "`vortex-lua cluster add` on one of theirs comes first"},
    {.help = "\n"
             "Each option is also read from the environment: VORTEX_DATA=DIR, VORTEX_LOG_JSON=true. The command line counts\n"
             "more, --config less. SIGHUP reopens the log file and reloads the certificates.\n"
             "\n"
             "Example, three members on this machine (the first one):\n"
             "  vortex-lua serve --id n1 --cluster n1=127.0.0.1:7001,n2=127.0.0.1:7002,n3=127.0.0.1:7003 \\\n"
             "    --data /tmp/n1 --client 127.0.0.1:8001 examples/lin_kv.lua"},
    {0},
};

static const struct command_line command_line = {help_command, rows, .help_column = 25};

/* The paths that consist of `path` and a match of the glob pattern `suffix`. The caller calls globfree(). */
static glob_t find_paths(const char *path, const char *suffix)
{
  struct buf pattern = {0};
  glob_t found = {0};
  for (const char *at = path; *at != '\0'; at++) {
    buf_printf(&pattern, "%s%c", strchr("*?[\\", *at) != NULL ? "\\" : "", *at);
  }
  buf_printf(&pattern, "%s%c", suffix, '\0');
  glob(pattern.data, 0, NULL, &found);
  buf_free(&pattern);
  return found;
}

static bool folder_has(const struct serve *s, const char *pattern)
{
  glob_t found = find_paths(s->config.folder, pattern);
  bool has = found.gl_pathc > 0;
  globfree(&found);
  return has;
}

/* Whether this is the first start: the folder has no member list. */
static bool is_new(const struct serve *s)
{
  return !folder_has(s, "/members");
}

/* The first release took a comment behind `data =` for a part of the name. The comment may have been edited since. */
static bool find_commented_folder(struct serve *s)
{
  if (s->config_text.len == 0 || s->config.folder == NULL || !is_new(s)) {
    return true;
  }
  glob_t found = find_paths(s->config.folder, "*#*/members");
  size_t count = 0;
  for (size_t i = 0; i < found.gl_pathc; i++) {
    if (config_file_is_comment(found.gl_pathv[i] + strnlen(found.gl_pathv[i], strlen(s->config.folder))) && count++ == 0) {
      buf_append_str(&s->folder, found.gl_pathv[i]);
    }
  }
  globfree(&found);
  if (count > 1) {
    return complain("--data", "several folders have this name and a comment; rename the member's to", s->config.folder);
  }
  if (count == 1) {
    s->folder.data[s->folder.len - strlen("/members")] = '\0';
    lab_print(stderr, "vortex-lua: data: using \"%s\", which has a comment in its name. Rename it to %s while the member is stopped",
              s->folder.data, s->config.folder);
    s->config.folder = s->folder.data;
  }
  return true;
}

/* Cleaners of temporary folders delete the files that are not written to. With --cluster-id a new identity can be made. */
static bool check_identity(const struct serve *s)
{
  bool was_used = !is_new(s) || (s->restore == NULL && folder_has(s, "/[0-9]*" SEGMENT_SUFFIX));
  if (!was_used || folder_has(s, "/identity")) {
    return true;
  }
  lab_print(stderr, "vortex-lua: %s/identity is missing, though a member has used this folder. %s", s->config.folder,
            s->config.cluster != NULL ? "A new one is made: members that knew the old one will refuse this member"
                                      : "Remove this member, and add one with a new id. If most members have lost the file: stop all, "
                                        "delete it on all, and start all with the same --cluster-id");
  return s->config.cluster != NULL;
}

/* Only a first start is refused for its addresses; later the log warns (cluster/cluster.c). */
static bool check_addresses(const struct serve *s)
{
  struct buf why = {0};
  bool good = !is_new(s) || membership_check_addresses(&s->config.membership, &why);
  if (!good) {
    lab_print(stderr, "vortex-lua: %.*s", (int)why.len, why.data);
  }
  buf_free(&why);
  return good;
}

static bool is_complete(const struct serve *s)
{
  const char *missing = s->config.node == NULL ? "--id" : s->config.folder == NULL ? "--data" : NULL;
  if (missing == NULL && is_new(s)) {
    missing = s->join.members != NULL           ? (s->address.port[0] == '\0' ? "--address" : NULL)
              : s->config.membership.count == 0 ? "--cluster"
                                                : NULL;
  }
  if (missing == NULL && s->config.https != NULL && s->config.tls.cert == NULL) {
    missing = "--https: --tls-cert";
  }
  if (missing != NULL) {
    fprintf(stderr, "vortex-lua: %s is missing (%s shows how)\n", missing, help_command);
    return false;
  }
  if (s->join.members == NULL && s->config.membership.count > 0 && membership_find(&s->config.membership, s->config.node) == NULL) {
    return complain("--id", "it is not in --cluster", s->config.node);
  }
  return true;
}

/* Derives the cluster's id from the members' ids, in any order: members with the same list get the same one. `sum`: hash of anything else
 * that must be equal, such as a restored backup. */
static void name_cluster(struct serve *s, uint64_t sum)
{
  for (size_t i = 0; i < s->config.membership.count; i++) {
    const char *id = s->config.membership.members[i].id;
    sum += mix_bytes(1, slice_of(id, strlen(id)));
  }
  buf_printf(&s->cluster, "%016llx%c", (unsigned long long)sum, '\0');
  s->config.cluster = s->cluster.data;
}

/* --address overrides the member list, at every start: the member may have moved while it was down, and then none of the others can tell
 * it. */
static void parse_own_address(struct serve *s)
{
  if (s->address.port[0] != '\0') {
    membership_set(&s->config.membership, s->config.node, &s->address);
    s->config.listen = s->config.listen == NULL ? &s->address : s->config.listen;
  }
}

static bool take_config_path(const struct option_row *row, const char *text, void *path, char **words, int count)
{
  (void)words;
  (void)count;
  return row->parse != parse_config || option_text(row, text, path);
}

/* Reads the file of --config, the environment and the command line: each overrides the one before. */
static enum options_result read_options(struct serve *s, int argc, char **argv, int *rest)
{
  const char *path = environment_get("--config");
  struct command_line first_pass = command_line;
  first_pass.take = take_config_path;
  enum options_result result = command_line_parse(&first_pass, (void *)&path, argc, argv, rest);
  if (result != OPTIONS_RUN) {
    return result;
  }
  if (path != NULL && !config_file_read(path, &command_line, s, &s->config_text)) {
    return OPTIONS_BAD;
  }
  s->has_read_config = true;
  result = environment_read(&command_line, s) ? command_line_parse(&command_line, s, argc, argv, rest) : OPTIONS_BAD;
  s->config.listen = s->listen.port[0] != '\0' ? &s->listen : NULL;
  s->config.clients = s->client.port[0] != '\0' ? &s->client : NULL;
  s->config.http = s->http.port[0] != '\0' ? &s->http : NULL;
  s->config.https = s->https.port[0] != '\0' ? &s->https : NULL;
  return result;
}

static enum options_result parse(struct serve *s, int argc, char **argv)
{
  int rest;
  options_init(&s->common);
  enum options_result read = read_options(s, argc, argv, &rest);
  if (read != OPTIONS_RUN) {
    return read;
  }
  bool has_script = (rest >= argc && s->common.script != NULL) || options_parse_script(&s->common, argc - rest, argv + rest, help_command);
  if (!has_script || !find_commented_folder(s) || !is_complete(s) || !check_identity(s) || !options_tls_complete(&s->config.tls)) {
    return OPTIONS_BAD;
  }
  s->common.late_reply_ns = 0; /* no limit: the connection shows whether the client is still there */
  if (is_new(s) && s->join.members != NULL) {
    membership_free(&s->config.membership);
    parse_own_address(s);
    return check_addresses(s) && join_cluster(&s->join, &s->config, &s->address, folder_has(s, "/identity")) ? OPTIONS_RUN : OPTIONS_BAD;
  }
  s->config.wants_to_join = s->join.members != NULL;
  parse_own_address(s);
  if (!check_addresses(s)) {
    return OPTIONS_BAD;
  }
  membership_set_founders(&s->config.membership);
  uint64_t restored = 0;
  if (is_new(s) && s->restore != NULL && !backup_restore(s->restore, s->config.folder, s->config.node, &s->config.membership, &restored)) {
    return OPTIONS_BAD;
  }
  if (s->config.cluster == NULL && is_new(s)) {
    name_cluster(s, restored);
  }
  s->config.cluster = s->config.cluster == NULL ? "" : s->config.cluster;
  return OPTIONS_RUN;
}

/* A log file takes the place of stderr. Whoever has started a member that fails is told where to look. */
static int run(struct serve *s)
{
  int original = s->config.log_file != NULL ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
  int status = app_run(&s->common, &s->config);
  if (original >= 0) {
    dup2(original, STDERR_FILENO);
    close(original);
    if (status != 0 && access(s->config.log_file, W_OK) == 0) {
      lab_print(stderr, "vortex-lua: the member has failed: see %s", s->config.log_file);
    }
  }
  return status;
}

int app_serve(int argc, char **argv)
{
  struct serve s = {.config = {.idle_ms = CLIENT_IDLE_MS, .lone_wait_ns = LONE_WAIT_NS, .tls = {.of_member = true}}};
  signals_survive_hangup();
  enum options_result parsed = parse(&s, argc, argv);
  int status = parsed == OPTIONS_DONE ? 0 : 1;
  if (parsed == OPTIONS_RUN) {
    s.common.skips = &s.skips.skips;
    status = run(&s);
  }
  if (status != 0) {
    join_undo(&s.join, &s.config);
  }
  buf_free(&s.join.cluster);
  buf_free(&s.folder);
  skip_free(&s.skips);
  membership_free(&s.config.membership);
  buf_free(&s.cluster);
  buf_free(&s.config_text);
  return status;
}
