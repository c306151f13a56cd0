/* `vortex-lua check`: C reads the histories, and Lua judges them with the checkers of simulated runs (lua/vortex/lab/check_history.lua). A
 * history that cannot be read or judged does not stop the others. */
#include "app/check_command.h"

#include <errno.h>
#include <lauxlib.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/command_line.h"
#include "base/buf.h"
#include "lab/history/history.h"
#include "lab/run/print.h"
#include "lab/run/sandbox.h"
#include "script/codec.h"
#include "script/script.h"
#include "json/scan.h"

enum {
  STATUS_VALID = 0,
  STATUS_INVALID = 1,
  STATUS_UNKNOWN = 2,
  STATUS_BROKEN = 3,
};

struct check {
  const char *workload;
  const char *consistency_models; /* NULL = the default */
  const char *library;
  const char *initial; /* JSON; NULL = inferred */
  bool has_transactions;
  bool strict;
  bool several;
  char **files;
  int file_count;
  int judge_ref; /* registry reference of the function `judge` in vortex.lab.check_history */
};

/* ---- the command line ---- */

static bool parse_json(const struct option_row *row, const char *text, void *field)
{
  struct json_error error;
  return json_scan(slice_of(text, strlen(text)), &error) == 0 ? option_text(row, text, field)
                                                              : app_report_bad_value(row->name, "JSON such as 0, null or '\"text\"'", text);
}

#define AT(field) offsetof(struct check, field)

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua check [options] -w WORKLOAD HISTORY...\n"
             "\n"
             "Judges stored histories: was what the clients saw correct for this workload?\n"
             "\n"
             "A history is EDN (.edn), JSON (.jsonl, .json), or Jepsen's jepsen.log or history.txt; of a file\n"
             "with another ending, the first bytes say what it is. In a log, a compare-and-set that failed shows\n"
             "that the value was another one, unless it names another reason; in EDN and JSON it did not happen.\n"
             "\n"
             "Options:"},
    {"--workload", "NAME", option_text, AT(workload), .letters = "w",
     .help = "what was tested: broadcast, echo, g-counter, g-set, kafka, lin-kv,\n"
             "pn-counter, txn-list-append, txn-rw-register or unique-ids;\n"
             "or the file of a workload of your own"},
    {"--consistency-models", "MODEL,...", option_text, AT(consistency_models),
     .help = "what transactions must satisfy (default: strict-serializable)"},
    {"--initial", "JSON", parse_json, AT(initial), .help = "the first value of lin-kv's registers (default: what the history shows)"},
    {"--strict", NULL, option_flag, AT(strict), .help = "warnings count as errors"},
    {"--lua-path", "DIR", option_text, AT(library), .help = "take vortex's own Lua files from DIR instead of the binary"},
    OPTION_HELP("this text"),
    {.help = "\n"
             "Of one history, the explanation is printed, and the verdict as the last line; of several, a line\n"
             "each: FILE: valid, FILE: invalid: REASON, or FILE: unknown: REASON\n"
             "\n"
             "Exit status:\n"
             "  0  all are valid\n"
             "  1  one is invalid\n"
             "  2  one could not be decided, and none is invalid\n"
             "  3  a file could not be read or judged (the others are all the same), or the command line is wrong\n"
             "\n"
             "Examples:\n"
             "  vortex-lua check -w lin-kv store/lin-kv/latest/history.edn\n"
             "  vortex-lua check -w broadcast --strict run-*/history.jsonl"},
    {0},
};

static const struct command_line command_line = {"vortex-lua check --help", rows, .help_column = 25, .aligns_names = true,
                                                 .mixes_words = true};

/* ---- Lua ---- */

static void log_line(void *arg, enum log_level level, struct slice text)
{
  (void)arg;
  (void)level;
  lab_print(stderr, "%.*s", (int)text.len, text.ptr);
}

static void require(lua_State *L, const char *module)
{
  lua_getglobal(L, "require");
  lua_pushstring(L, module);
  lua_call(L, 1, 1);
}

/* Loads the checker. Raises an error unless a workload is given, and it and the consistency models exist. Lua: (check) */
static int prepare(lua_State *L)
{
  struct check *c = lua_touserdata(L, 1);
  require(L, "vortex.lab.check_history");
  if (c->workload == NULL) {
    lua_pushliteral(L, "-w WORKLOAD expected, one of ");
    require(L, "table");
    lua_getfield(L, -1, "concat");
    lua_getfield(L, 2, "names");
    lua_pushliteral(L, ", ");
    lua_call(L, 2, 1);
    lua_remove(L, -2);
    lua_concat(L, 2);
    return lua_error(L);
  }
  lua_getfield(L, 2, "find"); /* raises an error with a readable message */
  lua_pushstring(L, c->workload);
  lua_pushstring(L, c->consistency_models); /* nil for NULL */
  lua_pushstring(L, c->initial);
  lua_call(L, 3, 1);
  c->has_transactions = lua_toboolean(L, -1);
  lua_getfield(L, 2, "judge");
  c->judge_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  return 0;
}

struct job {
  const struct check *check;
  struct history_file file;
  int status;
};

static void print_verdict(const struct job *job, lua_State *L, int result)
{
  size_t len = 0;
  if (!job->check->several && lua_getfield(L, result, "text") == LUA_TSTRING) {
    const char *text = lua_tolstring(L, -1, &len);
    if (len > 0) {
      printf("%s%s", text, text[len - 1] == '\n' ? "" : "\n");
    }
  }
  lua_getfield(L, result, "reason");
  const char *reason = lua_tostring(L, -1);
  const char *verdict = job->status == STATUS_VALID ? "valid" : job->status == STATUS_INVALID ? "invalid" : "unknown";
  bool explained = job->status != STATUS_VALID && reason != NULL && *reason != '\0';
  lab_print(stdout, "%s: %s%s%s", job->file.name, verdict, explained ? ": " : "", explained ? reason : "");
  (void)fflush(stdout); /* keeps the order of stdout and stderr; errors are checked at the end */
}

/* Reads and judges one history. Lua: (job) */
static int judge(lua_State *L)
{
  struct job *job = lua_touserdata(L, 1);
  struct buf message = {0};
  if (history_read(L, &job->file, &message) != 0) {
    lab_print(stderr, "vortex-lua check: %.*s", (int)message.len, message.data);
    buf_free(&message);
    return 0;
  }
  int history = lua_gettop(L);
  lua_rawgeti(L, LUA_REGISTRYINDEX, job->check->judge_ref);
  lua_pushstring(L, job->check->workload);
  lua_pushvalue(L, history);
  lua_createtable(L, 0, 3);
  lua_pushstring(L, job->check->consistency_models);
  lua_setfield(L, -2, "consistency_models");
  lua_pushstring(L, job->file.format == HISTORY_LOG ? "observed" : "dropped");
  lua_setfield(L, -2, "failed");
  lua_pushboolean(L, job->check->strict);
  lua_setfield(L, -2, "strict");
  if (job->check->initial != NULL) {
    codec_decode(script_of(L), L, slice_of(job->check->initial, strlen(job->check->initial)));
    lua_setfield(L, -2, "initial");
  }
  lua_pushstring(L, job->file.order == TIME_ORDER_KEPT ? NULL : job->file.order == TIME_ORDER_SORTED ? "sorted" : "guessed");
  lua_setfield(L, -2, "order");
  lua_call(L, 3, 1);
  int result = lua_gettop(L);
  lua_getfield(L, result, "valid");
  job->status = lua_isstring(L, -1) ? STATUS_UNKNOWN : lua_toboolean(L, -1) ? STATUS_VALID : STATUS_INVALID;
  print_verdict(job, L, result);
  return 0;
}

/* Calls a function with a pointer. False: it has raised an error, which is on stderr after `about`. */
static bool call(struct script *s, lua_CFunction function, void *arg, const char *about)
{
  lua_State *L = script_lua(s);
  lua_settop(L, 0);
  lua_pushcfunction(L, function);
  lua_pushlightuserdata(L, arg);
  bool ok = lua_pcall(L, 1, 0, 0) == LUA_OK;
  if (!ok) {
    const char *text = lua_tostring(L, -1);
    lab_print(stderr, "vortex-lua check: %s%s", about, text != NULL ? text : "an error without a text was raised");
  }
  lua_settop(L, 0);
  return ok;
}

/* ---- files ---- */

static int worse(int a, int b)
{
  static const int rank[] = {[STATUS_VALID] = 0, [STATUS_UNKNOWN] = 1, [STATUS_INVALID] = 2, [STATUS_BROKEN] = 3};
  return rank[a] > rank[b] ? a : b;
}

static int judge_file(struct check *c, struct script *s, const char *path)
{
  FILE *file = fopen(path, "rb");
  struct job job = {.check = c, .file = {.file = file, .name = path, .has_transactions = c->has_transactions}, .status = STATUS_BROKEN};
  if (file == NULL) {
    lab_print(stderr, "vortex-lua check: %s: %s", path, strerror(errno));
  } else {
    struct buf about = {0};
    buf_printf(&about, "%s: cannot be judged: ", path);
    buf_append_char(&about, '\0');
    if (!call(s, judge, &job, about.data)) {
      job.status = STATUS_BROKEN;
    }
    buf_free(&about);
    (void)fclose(file);
  }
  return job.status;
}

int app_check(int argc, char **argv)
{
  struct check c = {0};
  int status;
  int rest;
  enum options_result parsed = command_line_parse(&command_line, &c, argc, argv, &rest);
  if (parsed != OPTIONS_RUN) {
    return parsed == OPTIONS_DONE ? STATUS_VALID : STATUS_BROKEN;
  }
  c.files = argv + rest;
  c.file_count = argc - rest;
  c.several = c.file_count > 1;
  struct script *s = script_new(&(struct script_config){
      .path = "check",
      .library = c.library,
      .log = log_line,
      .open = sandbox_open, /* a user's workload has the same environment as in a run */
  });
  if (s == NULL) {
    lab_print(stderr, "vortex-lua check: out of memory");
    return STATUS_BROKEN;
  }
  lua_gc(script_lua(s), LUA_GCGEN, 0, 0); /* unpacked events die young */
  if (!call(s, prepare, &c, "")) {
    status = STATUS_BROKEN;
  } else if (c.file_count == 0) {
    lab_print(stderr, "vortex-lua check: a history expected (--help shows how)");
    status = STATUS_BROKEN;
  } else {
    status = STATUS_VALID;
    for (int i = 0; i < c.file_count; i++) {
      status = worse(status, judge_file(&c, s, c.files[i]));
    }
  }
  script_free(s);
  if (fflush(stdout) != 0 || ferror(stdout)) {
    lab_print(stderr, "vortex-lua check: cannot write: %s", strerror(errno));
    status = STATUS_BROKEN;
  }
  return status;
}
