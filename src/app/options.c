/* The command line of a Maelstrom node, and the options that it shares with other commands. Parsing stops at the first word that is not an
 * option: everything after the script belongs to the script. */
#include "app/options.h"

#include <stdio.h>
#include <string.h>

#include "app/read_file.h"
#include "host/log.h"
#include "lab/run/print.h"

bool options_log_level(const struct option_row *row, const char *text, void *field)
{
  int level = host_log_level_from_name(text);
  *(enum log_level *)field = (enum log_level)level;
  return level >= 0 || app_report_bad_value(row->name, "debug, info, warn or error", text);
}

static bool parse_data(const struct option_row *row, const char *text, void *field)
{
  struct options *o = field;
  o->no_disk = strcmp(text, "none") == 0;
  o->data = o->no_disk || strcmp(text, "auto") == 0 ? NULL : text;
  return text[0] != '\0' || app_report_bad_value(row->name, "a folder, auto or none", text);
}

#define AT(field) offsetof(struct options, field)

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua [options] SCRIPT [ARGS...]\n"
             "       vortex-lua new NAME\n"
             "       vortex-lua test [options] SCRIPT [-- ARGS...]\n"
             "       vortex-lua check -w WORKLOAD HISTORY...\n"
             "       vortex-lua serve --id ID --cluster LIST --data DIR [options] SCRIPT [ARGS...]\n"
             "       vortex-lua call [options] HOST:PORT[,HOST:PORT...] [BODY]\n"
             "       vortex-lua cluster [options] COMMAND HOST:PORT [...]\n"
             "       vortex-lua log [options] DIR\n"
             "\n"
             "Runs a Lua script as a node that speaks Maelstrom's protocol on stdin and stdout.\n"
             "The SCRIPT - is read from stdin. `new` writes a first service and its test.\n"
             "`test` runs it as a whole simulated cluster, under faults, and judges what clients\n"
             "saw; `check` judges a history that was stored; `serve` runs it as a member of a real\n"
             "cluster. Of such a cluster, `call` asks a member something, `cluster` shows and changes\n"
             "who the members are, and writes backups, and `log` verifies what a member has on its disk.\n"
             "Each has a --help of its own. (A script of such a name is run by its path: ./test)\n"
             "\n"
             "Options:"},
    {"--log-level", "LEVEL", options_log_level, AT(log_level), .help = "debug, info, warn or error (default: info)"},
    {"--log-json", NULL, option_flag, AT(log_json), .help = "write the log as JSON lines"},
    {"--check", "[=WORKLOAD]", option_text, AT(check),
     .help = "refuse replies that Maelstrom's schemas would refuse; without a\n"
             "workload, infer it from the requests"},
    {"--rpc-timeout", "SECONDS", option_positive_seconds, AT(rpc_timeout_ns), .help = "default timeout of an RPC (default: 1)"},
    {"--late-reply", "SECONDS", option_seconds, AT(late_reply_ns),
     .help = "drop answers to clients' requests older than this (default: 4.5; 0: never)"},
    {"--max-line", "BYTES", option_count, AT(line_max_bytes), .max = OPTIONS_LINE_MAX,
     .help = "skip longer input lines (default: 16777216)"},
    {"--data", "DIR|auto|none", parse_data,
     .help = "where Raft keeps its log: in DIR/<node id>, in memory (none), or in the\n"
             "temporary directory, for the parent process's lifetime (default: auto)"},
    {"--lua-path", "DIR", option_text, AT(library), .help = "take vortex's own Lua files from DIR instead of the binary"},
    OPTION_HELP("this text"),
    OPTION_VERSION("the version (also -v)"),
    {.help = "\n"
             "Examples:\n"
             "  vortex-lua echo.lua < requests.jsonl\n"
             "  maelstrom test -w echo --bin ./echo.lua --node-count 1 --time-limit 10\n"
             "                         (echo.lua is executable and begins with #!/usr/bin/env vortex-lua)\n"
             "  maelstrom test -w echo --bin ./vortex-lua --node-count 1 --time-limit 10 -- /path/to/echo.lua\n"
             "  vortex-lua --check=broadcast --log-level debug broadcast.lua"},
    {0},
};

void options_init(struct options *o)
{
  *o = (struct options){
      .log_level = LOG_INFO, .rpc_timeout_ns = UINT64_C(1000000000), .late_reply_ns = UINT64_C(4500000000), .line_max_bytes = 16u << 20};
}

bool options_parse_script(struct options *o, int argc, char **argv, const char *help_command)
{
  if (argc == 0) {
    lab_print(stderr, "vortex-lua: a script expected (%s shows how)", help_command);
    return false;
  }
  o->script = argv[0];
  o->argv = (const char *const *)(argv + 1);
  o->argc = argc - 1;
  if (strcmp(o->script, "-") == 0) {
    int fd = app_copy_stdin();
    snprintf(o->stdin_copy, sizeof o->stdin_copy, "/dev/fd/%d", fd);
    o->script = o->stdin_copy;
    return fd >= 0;
  }
  return true;
}

bool options_tls_complete(const struct tls_files *files)
{
  const char *missing = files->cert == NULL ? "--tls-cert" : files->key == NULL ? "--tls-key" : files->ca == NULL ? "--tls-ca" : NULL;
  bool none = files->cert == NULL && files->key == NULL && files->ca == NULL;
  if (!none && missing != NULL) {
    fprintf(stderr, "vortex-lua: --tls-cert, --tls-key and --tls-ca belong together: %s is missing\n", missing);
  }
  return none || missing == NULL;
}

enum options_result options_parse(struct options *o, int argc, char **argv)
{
  static const struct command_line line = {"vortex-lua --help", rows, .help_column = 25};
  int rest;
  options_init(o);
  enum options_result result = command_line_parse(&line, o, argc, argv, &rest);
  return result != OPTIONS_RUN || options_parse_script(o, argc - rest, argv + rest, line.help_command) ? result : OPTIONS_BAD;
}
