/* The command line of `vortex-lua test`. Maelstrom's options have the same names and values here, so that its command lines keep working.
 * The words that describe a run are collected: they are the command that reproduces it. */
#include "app/test_options.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/random.h>
#endif

#include "app/read_file.h"
#include "base/buf.h"
#include "lab/campaign/infer.h"
#include "lab/campaign/report.h"
#include "lab/run/print.h"

#define JOBS_MAX     1024
#define RATE_MAX     1000000
#define CLIENTS_MAX  100000
#define SCENARIO_MAX (256u << 20) /* bytes */
#define COUNT_MAX    1000000

#define WORKLOAD_VARIABLE "VORTEX_TEST_WORKLOAD" /* gives newly executed workers the workload that their parent found */

/* Flags of rows, above LAB_GIVEN_*. */
enum {
  WITH_REPLAY = 1 << 23, /* says nothing about the run itself, which only the file of --replay may do */
  THIS_ONCE = 1 << 25,   /* left out of the command that reproduces a run: it chooses seeds, or names an output file */
  GIVEN_SEED = 1 << 26,
  GIVEN_SEEDS = 1 << 27,
  GIVEN_SHRINK = 1 << 28,
  GIVEN_TEST_COUNT = 1 << 29,
  OF_NODE = 1 << 30, /* says how a node is started, so a replay needs it, too */
  GIVEN_NEMESIS = 1 << 24,
};

/* ---- values with a syntax of their own ---- */

static bool parse_concurrency(const struct option_row *row, const char *text, void *field)
{
  struct lab_options *o = field;
  static const char expected[] = "a number of clients, such as 10, or a multiple of the node count, such as 2n,";
  const char *end = text + strspn(text, "0123456789");
  unsigned long n = strtoul(text, NULL, 10);
  if (end == text || n == 0 || n > CLIENTS_MAX || (strcmp(end, "") != 0 && strcmp(end, "n") != 0)) {
    return app_report_bad_value(row->name, expected, text);
  }
  bool per_node = *end == 'n';
  o->clients_per_node = per_node ? (unsigned)n : 0;
  o->base.clients = per_node ? 0 : (unsigned)n;
  return true;
}

/* Consecutive names: "n1,n2,n3". */
static bool parse_nodes(const struct option_row *row, const char *text, void *field)
{
  struct lab_options *o = field;
  static const char expected[] = "names that count up, such as n1,n2,n3 (all nodes have such names here),";
  unsigned count = 0, first = 0;
  for (const char *p = text;; p++) {
    size_t len = p[0] == 'n' ? strspn(p + 1, "0123456789") : 0;
    if (len == 0 || len > 6 || (len > 1 && p[1] == '0')) {
      return app_report_bad_value(row->name, expected, text);
    }
    unsigned number = (unsigned)strtoul(p + 1, NULL, 10);
    first = count == 0 ? number : first;
    p += 1 + len;
    if (number != first + count++ || count > SIM_NODES_MAX || (*p != ',' && *p != '\0')) {
      return app_report_bad_value(row->name, expected, text);
    }
    if (*p == '\0') {
      break;
    }
  }
  o->base.nodes = count;
  o->base.first_name = first;
  return true;
}

/* The run checks the names: which nodes exist is known only when their number has been drawn. */
static bool parse_view(const struct option_row *row, const char *text, void *field)
{
  struct test_options *o = field;
  (void)row;
  if (o->view.len > 0) {
    o->view.data[o->view.len - 1] = ',';
  }
  buf_append(&o->view, text, strlen(text) + 1);
  o->lab.base.view = o->view.data;
  o->lab.base.color = isatty(STDERR_FILENO) && getenv("NO_COLOR") == NULL;
  return true;
}

static bool parse_merge(const struct option_row *row, const char *text, void *field)
{
  *(uint64_t *)field = LAB_LWW_NEVER;
  if (strspn(text, "0123456789.") > 0) {
    return option_positive_seconds(row, text, field);
  }
  return strcmp(text, "never") == 0 || app_report_bad_value(row->name, "never, or seconds above 0,", text);
}

static bool parse_node_count(const struct option_row *row, const char *text, void *field)
{
  struct lab_options *o = field;
  o->base.first_name = 0;
  return option_count(row, text, &o->base.nodes);
}

static bool parse_availability(const struct option_row *row, const char *text, void *field)
{
  struct lab_options *o = field;
  bool is_number = text[0] != '\0' && text[strspn(text, "0123456789.")] == '\0' && strcmp(text, ".") != 0;
  double fraction = is_number ? strtod(text, NULL) : -1;
  bool is_fraction = fraction >= 0 && fraction <= 1;
  if (!is_fraction && strcmp(text, "none") != 0 && strcmp(text, "total") != 0) {
    return app_report_bad_value(row->name, "none, total or a fraction from 0 to 1", text);
  }
  o->base.availability = text;
  return true;
}

static bool add_fault(struct lab_options *o, struct slice text)
{
  struct sim_fault_spec spec;
  struct buf why = {0};
  if (!sim_fault_parse(text, &spec, &why)) {
    lab_print(stderr, "vortex-lua: --nemesis: %.*s", (int)why.len, why.data);
    buf_free(&why);
    return false;
  }
  buf_free(&why);
  for (size_t i = 0; i < o->base.fault_count; i++) {
    if (o->base.faults[i].fault == spec.fault && o->base.faults[i].target == spec.target) {
      return true;
    }
  }
  if (o->base.fault_count == LAB_FAULTS_MAX) {
    lab_print(stderr, "vortex-lua: --nemesis: at most %d faults", LAB_FAULTS_MAX);
    return false;
  }
  o->base.faults[o->base.fault_count++] = spec;
  return true;
}

static bool parse_nemesis(const struct option_row *row, const char *text, void *field)
{
  struct lab_options *o = field;
  (void)row;
  for (;;) {
    size_t len = strcspn(text, ",");
    struct slice name = slice_of(text, len);
    while (name.len > 0 && name.ptr[0] == ' ') {
      name = slice_of(name.ptr + 1, name.len - 1);
    }
    if (!slice_equal(name, SLICE("none")) && !add_fault(o, name)) {
      return false;
    }
    if (text[len] == '\0') {
      return true;
    }
    text += len + 1;
  }
}

static bool parse_topology(const struct option_row *row, const char *text, void *field)
{
  static const char *const names[] = {"grid", "line", "tree", "tree2", "tree3", "tree4", "total"};
  unsigned index;
  return option_text(row, text, field) && app_parse_name(row->name, text, names, sizeof names / sizeof *names, &index);
}

static bool parse_distribution(const struct option_row *row, const char *text, void *field)
{
  static const char *const names[] = {"constant", "uniform", "exponential", "heavy"};
  unsigned index = 0;
  bool good = app_parse_name(row->name, text, names, sizeof names / sizeof *names, &index);
  *(enum sim_dist *)field = (enum sim_dist)index;
  return good;
}

/* With a rate of 0, Maelstrom's tutorial watches an idle cluster. */
static bool parse_rate(const struct option_row *row, const char *text, void *field)
{
  *(double *)field = 0;
  return strcmp(text, "0") == 0 || strcmp(text, "0.0") == 0 || option_rate(row, text, field);
}

static bool parse_shrink(const struct option_row *row, const char *text, void *field)
{
  (void)text;
  *(bool *)field = strcmp(row->name, "--shrink") == 0;
  return true;
}

static bool parse_seed(const struct option_row *row, const char *text, void *field)
{
  return app_parse_count(row->name, text, 0, UINT64_MAX, field);
}

static bool parse_seeds(const struct option_row *row, const char *text, void *field)
{
  struct test_options *o = field;
  const char *option = row->name;
  const char *dash = strchr(text, '-');
  char first[24] = "1";
  size_t len = dash != NULL ? (size_t)(dash - text) : 0;
  o->given |= GIVEN_SEEDS;
  if (dash != NULL && len > 0 && len < sizeof first && text[strspn(text, "0123456789-")] == '\0' && strchr(dash + 1, '-') == NULL) {
    memcpy(first, text, len);
    first[len] = '\0';
  } else if (dash != NULL) {
    return app_report_bad_value(option, "a number of seeds, such as 100, or a range, such as 17-42,", text);
  }
  if (!app_parse_count(option, first, 0, UINT64_MAX, &o->first) ||
      !app_parse_count(option, dash != NULL ? dash + 1 : text, dash != NULL ? 0 : 1, UINT64_MAX, &o->last)) {
    return false;
  }
  if (o->last < o->first) {
    return app_report_bad_value(option, "a range that counts up", text);
  }
  return true;
}

static bool parse_test_count(const struct option_row *row, const char *text, void *field)
{
  return strcmp(text, "1") == 0 || parse_seeds(row, text, field); /* one run is the default */
}

/* ---- the options ---- */

#define AT(field)  offsetof(struct test_options, field)
#define RUN(field) AT(lab.base.field)

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua test [options] SCRIPT [-- ARGS...]\n"
             "       vortex-lua test [options] --bin PROGRAM [-- ARGS...]\n"
             "\n"
             "Runs SCRIPT as every node of a simulated cluster, on virtual time: clients load\n"
             "it, faults disturb it, and what the clients saw is judged as Maelstrom would.\n"
             "The same seed gives the same run, always. A command line of Maelstrom moves over\n"
             "as it is: `maelstrom test ... --bin X` becomes `vortex-lua test ... --bin X`.\n"
             "PROGRAM is a node in any language (docs/your-own-node.md).\n"
             "\n"
             "Without -w and --node-count, those of the first such command line in SCRIPT's\n"
             "leading comment are taken; with -w from there, --consistency-models, too.\n"
             "Without either, SCRIPT's handlers decide the workload. The SCRIPT - is stdin.\n"
             "\n"
             "Workload:"},
    {"--workload", "NAME", option_text, RUN(workload), .flags = LAB_GIVEN_WORKLOAD, .letters = "w",
     .help = "echo, unique-ids, broadcast, g-set, g-counter,\n"
             "pn-counter, kafka, lin-kv,\n"
             "txn-list-append or txn-rw-register; or a file\n"
             "with one of your own, such as ./mine.lua\n"
             "(docs/workloads.md)"},
    {"--rate", "HZ", parse_rate, RUN(rate), .max = RATE_MAX, .flags = LAB_GIVEN_RATE,
     .help = "operations per second, all clients together\n"
             "(default: 5)"},
    {"--time-limit", "SECONDS", option_positive_seconds, RUN(time_limit_ns), .flags = LAB_GIVEN_TIME_LIMIT,
     .help = "how long clients are at work (default: 60)"},
    {"--concurrency", "N|Nn", parse_concurrency, AT(lab), .flags = LAB_GIVEN_CONCURRENCY,
     .help = "clients; with an n, N times the number of nodes\n"
             "(default: 1n; lin-kv: 2n)"},
    {"--topology", "NAME", parse_topology, RUN(topology), .flags = LAB_GIVEN_TOPOLOGY,
     .help = "whom broadcast's nodes are told to talk to: grid\n"
             "(default), line, tree, tree2, tree3, tree4, total"},
    {"--availability", "WHAT", parse_availability, AT(lab),
     .help = "how many operations must succeed: none (default),\n"
             "total, or a fraction from 0 to 1"},
    {"--consistency-models", "MODEL,...", option_text, RUN(consistency_models), .flags = LAB_GIVEN_CONSISTENCY,
     .help = "what transactions must satisfy, from\n"
             "read-uncommitted to strict-serializable (default)"},
    {"--key-count", "N", option_count, RUN(key_count), .max = COUNT_MAX, .flags = LAB_GIVEN_KEY_COUNT,
     .help = "keys in use at a time (logs, transactions: 10)"},
    {"--max-txn-length", "N", option_count, RUN(max_txn_length), .max = COUNT_MAX, .flags = LAB_GIVEN_TXN_LENGTH,
     .help = "operations in a transaction (default: 4)"},
    {"--max-writes-per-key", "N", option_count, RUN(max_writes_per_key), .max = COUNT_MAX, .flags = LAB_GIVEN_WRITES_PER_KEY,
     .help = "then another key takes its place (default: 16)"},
    {"--strict", NULL, option_flag, RUN(strict), .help = "what Maelstrom lets pass with a warning is an error"},
    {.help = "\nCluster:"},
    {"--bin", "FILE", option_text, AT(bin), .flags = WITH_REPLAY,
     .help = "PROGRAM or SCRIPT; what stands behind the\n"
             "options are its arguments then. If FILE is\n"
             "vortex-lua, SCRIPT is the first of them"},
    {"--node-count", "N", parse_node_count, AT(lab), .max = SIM_NODES_MAX, .flags = LAB_GIVEN_NODES,
     .help = "nodes n0, n1, ... (default: 5, named n1 to n5)"},
    {"--nodes", "n1,n2,...", parse_nodes, AT(lab), .flags = LAB_GIVEN_NODES, .help = "nodes of these names, which count up"},
    {"--latency", "MS", option_milliseconds, RUN(latency.mean_ns), .flags = LAB_GIVEN_LATENCY,
     .help = "mean time of a message between nodes, or between a\n"
             "node and a service (default: 0)"},
    {"--latency-dist", "NAME", parse_distribution, RUN(latency.dist), .flags = LAB_GIVEN_DISTRIBUTION,
     .help = "constant (default), uniform, exponential, heavy"},
    {"--seq-kv-window", "N", option_count, RUN(seq_window), .max = COUNT_MAX,
     .help = "a kinder seq-kv than Maelstrom's: it shows one of\n"
             "its last N states, and never goes back"},
    {"--lww-kv-merge", "SECONDS", parse_merge, RUN(lww_merge_ns),
     .help = "mean time between merges of lww-kv's replicas, or\n"
             "never (the default, as in Maelstrom)"},
    {"--rpc-timeout", "SECONDS", option_positive_seconds, RUN(rpc_timeout_ns), .help = "default timeout of an RPC (default: 1)"},
    {"--late-reply", "SECONDS", option_seconds, RUN(late_reply_ns),
     .help = "drop answers to requests older than this\n"
             "(default: 4.5; 0: never)"},
    {"--lua-path", "DIR", option_text, RUN(library), .flags = WITH_REPLAY | OF_NODE, .help = "take vortex's own Lua files from DIR"},
    {.help = "\nPrograms:"},
    {"--process", NULL, option_flag, AT(program.of_script), .added = true, .flags = WITH_REPLAY | OF_NODE,
     .help = "run SCRIPT as a program, a process for each node"},
    {"--real-time", NULL, option_flag, AT(program.program.real_time), .added = true, .flags = WITH_REPLAY | OF_NODE,
     .help = "processes on the real clock, without ptrace: runs\n"
             "do not repeat, and --jobs can be high"},
    {"--env", "NAME[=VALUE]", test_program_parse_env, AT(program), .added = true, .flags = WITH_REPLAY | OF_NODE,
     .help = "give the nodes this variable (default: PATH, HOME\n"
             "and those that locate interpreters)"},
    {"--cwd", "DIR", option_path, AT(program.program.cwd), .added = true, .flags = WITH_REPLAY | OF_NODE,
     .help = "start all nodes in DIR (default: each in an empty\n"
             "folder, which outlasts a kill)"},
    {.help = "\nFaults:"},
    {"--nemesis", "KIND[:TARGET],...", parse_nemesis, AT(lab), .flags = GIVEN_NEMESIS,
     .help = "what happens to the cluster, each on a schedule\n"
             "of its own: partition, partition-oneway, kill,\n"
             "pause, slow, loss, duplicate, clock, disk; or\n"
             "none (default). Targets: one, minority,\n"
             "majority, all, leader (of a Raft group); of\n"
             "partitions also halves, ring, bridge (default:\n"
             "drawn each time)"},
    {"--nemesis-interval", "SECONDS", option_positive_seconds, RUN(nemesis_interval_ns), .flags = LAB_GIVEN_INTERVAL,
     .help = "mean length of faults and of the time between\n"
             "them (default: 10)"},
    {"--upgrade", "OLD", option_text, RUN(old_script), .added = true, .flags = WITH_REPLAY | OF_NODE,
     .help = "the nodes begin with the script OLD, and change to\n"
             "SCRIPT at a random moment (docs/upgrades.md).\n"
             "The default of --nemesis is kill,partition then"},
    {.help = "\nSeeds:"},
    {"--seed", "N", parse_seed, AT(first), .flags = THIS_ONCE | GIVEN_SEED, .help = "one run, of this seed (default: a fresh one)"},
    {"--seeds", "N|A-B", parse_seeds, .flags = THIS_ONCE,
     .help = "a campaign: a run of each seed from 1 to N, or\n"
             "from A to B. The seed also draws what was not\n"
             "given: rate, latency, concurrency, node count,\n"
             "..., and which of the faults take part"},
    {"--test-count", "N", parse_test_count, .flags = THIS_ONCE | GIVEN_TEST_COUNT,
     .help = "the same as --seeds N; but for a program no\n"
             "settings are drawn"},
    {"--budget", "TIME", option_duration, AT(budget_ns), .flags = THIS_ONCE,
     .help = "a campaign of as many seeds as fit in 30s, 5m, 1h;\n"
             "from --seed or --seeds on, or from 1 on"},
    {"--jobs", "N", option_count, AT(jobs), .max = JOBS_MAX, .flags = WITH_REPLAY, .help = "processes at a time (default: all processors)"},
    {.help = "\nFailures:"},
    {"--shrink", NULL, parse_shrink, AT(shrink), .flags = WITH_REPLAY | GIVEN_SHRINK,
     .help = "make a failing run small: the same failure with as\n"
             "few operations, faults and late messages as\n"
             "possible (default: if one seed is run). In a\n"
             "campaign, the run to look at first"},
    {"--no-shrink", NULL, parse_shrink, AT(shrink), .flags = WITH_REPLAY | GIVEN_SHRINK, .help = "leave it as it is"},
    {"--watch", NULL, option_flag, AT(watch), .added = true, .flags = WITH_REPLAY | THIS_ONCE,
     .help = "run the same seeds again on every save of SCRIPT,\n"
             "its workload, or a Lua file beside it"},
    {"--replay", "FILE", option_text, AT(replay_file), .flags = WITH_REPLAY,
     .help = "run what --shrink has left, a scenario, instead of\n"
             "a seed. It says all about the run"},
    {.help = "\nOutput:"},
    {"--report", "FILE", option_path, AT(report), .flags = WITH_REPLAY | THIS_ONCE,
     .help = "a web page about the run, in one file: what\n"
             "happened, message by message. In a campaign, about\n"
             "the run to look at first"},
    {"--diagram", "FILE", option_path, AT(diagram), .flags = WITH_REPLAY | THIS_ONCE, .help = "its picture alone (SVG): what went wrong"},
    {"--json", "FILE", option_path, AT(json), .added = true, .flags = WITH_REPLAY | THIS_ONCE, .help = "the result as JSON"},
    {"--junit", "FILE", option_path, AT(junit), .added = true, .flags = WITH_REPLAY | THIS_ONCE, .help = "the result as JUnit's XML"},
    {"--keep", "DIR", option_path, AT(keep), .flags = WITH_REPLAY,
     .help = "write DIR/seed-N/: history, messages, logs of the\n"
             "nodes, report. In a campaign, of the first 20 seeds\n"
             "that fail. A scenario goes there, too"},
    {"--store", "DIR", option_path, AT(store), .added = true, .flags = WITH_REPLAY,
     .help = "write every run as Maelstrom does: DIR/latest/ has\n"
             "results.edn, history.edn, node-logs, messages.svg"},
    {"--until", "SECONDS", option_positive_seconds, RUN(until_ns), .flags = WITH_REPLAY,
     .help = "stop the run at this time, and judge it so far"},
    {"--node", "NAME,...", parse_view, .flags = WITH_REPLAY,
     .help = "show what these nodes or services get, send and\n"
             "log, or all; NAME:raft adds messages of Raft"},
    {"--log-stderr", NULL, option_flag, RUN(log_stderr), .flags = WITH_REPLAY, .help = "show what nodes log"},
    {"--log-net-send", NULL, option_flag, RUN(log_net_send), .flags = WITH_REPLAY, .help = "show messages as they are sent"},
    {"--log-net-recv", NULL, option_flag, RUN(log_net_recv), .flags = WITH_REPLAY, .help = "show messages as they arrive"},
    OPTION_HELP("this text"),
    {.help = "\n"
             "Exit status: 0 valid, 1 invalid, 2 unknown, 3 the test itself could not run.\n"
             "\n"
             "Examples:\n"
             "  vortex-lua test -w echo echo.lua\n"
             "  vortex-lua test -w broadcast --node-count 5 --rate 100 --latency 50 \\\n"
             "      --nemesis partition broadcast.lua\n"
             "  vortex-lua test -w lin-kv --nemesis partition:halves,kill,pause --seeds 200 \\\n"
             "      kv.lua -- --replicas 3\n"
             "  vortex-lua test --budget 5m --nemesis kill --keep failures counter.lua\n"
             "  vortex-lua test -w echo --bin ./echo.lua --node-count 1 --time-limit 10"},
    {0},
};

/* ---- the whole line ---- */

static void keep_words(struct test_options *o, char **argv, int from, int to)
{
  for (int i = from; i < to; i++) {
    o->command[o->command_count++] = argv[i];
  }
}

static bool take(const struct option_row *row, const char *text, void *target, char **words, int count)
{
  struct test_options *o = target;
  o->given |= row->flags;
  o->lab.given |= row->flags & (WITH_REPLAY - 1);
  if (!(row->flags & WITH_REPLAY)) {
    o->about_run = words[0];
  }
  if (!(row->flags & THIS_ONCE)) {
    keep_words(o, words, 0, count);
  }
  for (int i = 0; i < count && (row->flags & OF_NODE); i++) {
    lab_quote(words[i], &o->node_options);
    buf_append_char(&o->node_options, ' ');
  }
  return option_store(row, text, o);
}

static const struct command_line command_line = {"vortex-lua test --help", rows, .help_column = 29, .aligns_names = true, .take = take};

/* Whether a word after the script is one of our options. The script would get it as an argument, which is rarely intended, and hard to
 * notice. */
static bool is_late_option(const char *word)
{
  return strncmp(word, "-w", 2) == 0 ||
         (strncmp(word, "--", 2) == 0 && command_line_find(&command_line, slice_of(word + 2, strcspn(word + 2, "="))) != NULL);
}

/* Replaces stdin by a copy, which worker processes inherit and open anew. */
static bool take_stdin(struct test_options *o)
{
  o->lab.base.script = "/dev/stdin";
  if (o->watch) {
    lab_print(stderr, "vortex-lua: --watch needs a script in a file, not on stdin");
    return false;
  }
  int copy = o->tasks_fd >= 0 ? STDIN_FILENO : app_copy_stdin();
  return copy >= 0 && dup2(copy, STDIN_FILENO) == STDIN_FILENO;
}

/* Finds the script and its arguments after the options. */
static bool take_script(struct test_options *o, int argc, char **argv, int at)
{
  struct lab_config *base = &o->lab.base;
  bool raw = strcmp(argv[at - 1], "--") == 0; /* no option has this value */
  keep_words(o, argv, at - raw, argc);
  const char *slash = o->bin != NULL ? strrchr(o->bin, '/') : NULL;
  const char *program = slash != NULL ? slash + 1 : o->bin;
  bool node_options = at < argc && argv[at][0] == '-' && argv[at][1] != '\0' && access(argv[at], F_OK) != 0; /* they need a process */
  if (o->bin != NULL && (strcmp(program, "vortex-lua") != 0 || node_options)) {
    base->script = o->bin;
  } else if (at < argc) {
    base->script = argv[at++];
  } else {
    lab_print(stderr, "vortex-lua: a script expected%s (vortex-lua test --help shows how)",
              o->bin != NULL ? " behind --, since --bin names vortex-lua itself" : "");
    return false;
  }
  if (!raw && at < argc && strcmp(argv[at], "--") == 0) {
    at++;
    raw = true;
  }
  for (int i = at; i < argc && !raw; i++) {
    if (is_late_option(argv[i])) {
      lab_print(stderr, "vortex-lua: %s stands behind the script: options come before it, and -- before arguments of the script", argv[i]);
      return false;
    }
    const char *dot = strrchr(argv[i], '.');
    if (dot != NULL && strcmp(dot, ".lua") == 0 && o->tasks_fd < 0) {
      lab_print(stderr, "vortex-lua: %s is not tested: it is an argument of %s. Test one script at a time, or write -- before arguments",
                argv[i], base->script);
    }
  }
  base->argv = (const char *const *)(argv + at);
  base->argc = argc - at;
  return (strcmp(base->script, "-") != 0 && strcmp(base->script, "/dev/stdin") != 0) || take_stdin(o);
}

/* Returns a random seed, short enough to be typed. */
static uint64_t fresh_seed(void)
{
  uint32_t seed;
  if (getentropy(&seed, sizeof seed) != 0) {
    return (uint64_t)getpid();
  }
  return seed;
}

static bool settle_seeds(struct test_options *o)
{
  bool seed = o->given & GIVEN_SEED;
  bool seeds = o->given & GIVEN_SEEDS;
  o->swarm = seeds || o->budget_ns > 0;
  if (seed && seeds) {
    lab_print(stderr, "vortex-lua: --seed and --seeds (or --test-count) exclude each other: --seeds A-B is a campaign of these seeds");
    return false;
  }
  if (!seed && !seeds) {
    o->first = o->budget_ns > 0 ? 1 : fresh_seed();
  }
  if (!seeds) {
    o->last = o->budget_ns > 0 ? UINT64_MAX : o->first;
  }
  if (o->lab.base.view != NULL && o->first != o->last) {
    lab_print(stderr, "vortex-lua: --node shows one run, and this is a campaign: choose a run of it with --seeds N-N");
    return false;
  }
  return true;
}

/* The file of --replay describes the run completely. False: it is invalid or cannot be read; the reason is on stderr. */
static bool open_replay(struct test_options *o)
{
  struct buf text = {0};
  struct buf why = {0};
  bool good = app_read_file(o->replay_file, SCENARIO_MAX, &text);
  if (!good) {
    buf_append_str(&why, strerror(errno));
  } else {
    good = lab_scenario_read(&o->replay, buf_slice(&text), &why);
  }
  if (good) {
    lab_scenario_apply(&o->replay, &o->lab.base);
    o->lab.base.journal = true;
    o->lab.base.story = LAB_STORY_TOO;
    o->lab.given = ~0u; /* no value is drawn at random */
    o->lab.clients_per_node = 0;
    o->first = o->last = o->lab.base.seed;
  } else {
    lab_print(stderr, "vortex-lua: --replay: %s: %.*s", o->replay_file, (int)why.len, why.data);
  }
  buf_free(&text);
  buf_free(&why);
  return good;
}

static bool settle_replay(struct test_options *o)
{
  o->shrink_given = o->given & GIVEN_SHRINK;
  if (!o->shrink_given) {
    o->shrink = o->first == o->last && o->replay_file == NULL && o->lab.base.until_ns == 0 && o->lab.base.rate > 0;
  }
  if (o->replay_file != NULL && o->about_run != NULL) {
    lab_print(stderr, "vortex-lua: %s cannot be given with --replay: the file says all about the run", o->about_run);
    return false;
  }
  return o->replay_file == NULL || open_replay(o);
}

static bool settle_program(struct test_options *o)
{
  if (!test_program_settle(&o->program, &o->lab.base, o->bin != NULL)) {
    return false;
  }
  if (o->lab.base.program != NULL && !o->program.of_script) {
    buf_append_str(&o->node_options, "--bin ");
    o->swarm &= !(o->given & GIVEN_TEST_COUNT);
  }
  return true;
}

static bool spares_script(const struct test_options *o, const char *path)
{
  const char *const outputs[] = {o->report, o->diagram, o->json, o->junit};
  struct stat script, output;
  for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++) {
    if (outputs[i] != NULL && stat(outputs[i], &output) == 0 && stat(path, &script) == 0 && output.st_dev == script.st_dev &&
        output.st_ino == script.st_ino) {
      lab_print(stderr, "vortex-lua: %s is the file under test, and would be overwritten", outputs[i]);
      return false;
    }
  }
  return true;
}

static bool is_script_file(const char *path)
{
  struct stat file;
  const char *why = stat(path, &file) != 0 ? strerror(errno) : S_ISREG(file.st_mode) ? NULL : "a regular file expected";
  if (why != NULL) {
    lab_print(stderr, "vortex-lua: --upgrade: %s: %s", path, why);
  }
  return why == NULL;
}

static bool settle_upgrade(struct test_options *o)
{
  struct lab_config *c = &o->lab.base;
  if (o->replay_file != NULL && (c->old_script != NULL) != (c->upgrade_ns > 0)) {
    lab_print(stderr, "vortex-lua: --replay: %s is a run %s --upgrade OLD", o->replay_file, c->upgrade_ns > 0 ? "with" : "without");
    return false;
  }
  if (c->old_script == NULL) {
    return true;
  }
  if (c->program != NULL) {
    lab_print(stderr, "vortex-lua: --upgrade is for scripts inside the simulator, not for processes");
    return false;
  }
  if (!(o->given & GIVEN_NEMESIS) && o->replay_file == NULL) {
    c->faults[c->fault_count++] = (struct sim_fault_spec){.fault = SIM_FAULT_KILL};
    c->faults[c->fault_count++] = (struct sim_fault_spec){.fault = SIM_FAULT_PARTITION};
  }
  return is_script_file(c->old_script) && is_script_file(c->script) && spares_script(o, c->old_script);
}

/* Under the name maelstrom there is a store, which scripts around it read. */
static bool settle_store(struct test_options *o)
{
  if (o->store != NULL && o->keep != NULL) {
    lab_print(stderr, "vortex-lua: --store and --keep exclude each other: a store has all files of --keep");
    return false;
  }
  if (o->store == NULL && o->keep == NULL && strcmp(basename(o->command[0]), "maelstrom") == 0) {
    o->store = "store";
  }
  return true;
}

/* Parses the option with which a campaign starts a worker process; it is for internal use, and not in the help. Returns the index of the
 * first other option. */
static int take_descriptors(struct test_options *o, int argc, char **argv)
{
  size_t len = strlen(TEST_WORKER_OPTION);
  if (argc < 3 || strncmp(argv[2], TEST_WORKER_OPTION, len) != 0 || sscanf(argv[2] + len, "%d,%d", &o->tasks_fd, &o->results_fd) != 2) {
    return 2;
  }
  return 3;
}

static enum options_result parse_all(struct test_options *o, int argc, char **argv)
{
  int skipped = take_descriptors(o, argc, argv) - 1;
  int rest;
  keep_words(o, argv, 0, 2);
  enum options_result result = command_line_parse(&command_line, o, argc - skipped, argv + skipped, &rest);
  if (result != OPTIONS_RUN) {
    return result;
  }
  bool good = take_script(o, argc, argv, skipped + rest) && settle_seeds(o) && settle_replay(o) && settle_program(o) && settle_upgrade(o) &&
              settle_store(o) && spares_script(o, o->lab.base.script);
  return good ? OPTIONS_RUN : OPTIONS_BAD;
}

/* Warns about options that the workload does not use. Maelstrom accepts them, too, and its command lines have to work here. A user's own
 * workload, which is a file, gets all options. */
static void warn_unused_options(const struct lab_options *o)
{
  struct lab_config c;
  lab_draw(o, 0, false, &c);
  if (c.rate == 0) {
    lab_print(stderr, "vortex-lua: --rate 0: there is no load, so the verdict says little");
  }
  if (strpbrk(c.workload, "./") != NULL) {
    return;
  }
  bool transactions = strncmp(c.workload, "txn-", 4) == 0;
  bool keys = transactions || strcmp(c.workload, "kafka") == 0;
  const struct {
    unsigned given;
    const char *name;
    bool useful;
  } options[] = {
      {LAB_GIVEN_TOPOLOGY, "--topology", strcmp(c.workload, "broadcast") == 0},
      {LAB_GIVEN_CONSISTENCY, "--consistency-models", transactions},
      {LAB_GIVEN_TXN_LENGTH, "--max-txn-length", transactions},
      {LAB_GIVEN_KEY_COUNT, "--key-count", keys},
      {LAB_GIVEN_WRITES_PER_KEY, "--max-writes-per-key", keys},
  };
  for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
    if ((o->given & options[i].given) && !options[i].useful) {
      lab_print(stderr, "vortex-lua: %s has no effect: workload %s does not use it", options[i].name, c.workload);
    }
  }
}

enum options_result test_options_parse(struct test_options *o, int argc, char **argv)
{
  long cores = sysconf(_SC_NPROCESSORS_ONLN);
  *o = (struct test_options){.jobs = cores < 1 ? 1 : cores > JOBS_MAX ? JOBS_MAX : (unsigned)cores, .tasks_fd = -1, .results_fd = -1};
  lab_options_default(&o->lab);
  o->command = calloc((size_t)argc + 1, sizeof *o->command);
  if (o->command == NULL) {
    abort();
  }
  return parse_all(o, argc, argv);
}

int test_options_read_script(struct test_options *o)
{
  struct lab_header *header = &o->lab.header;
  bool is_lua = o->lab.base.program == NULL || o->program.of_script;
  if (is_lua) {
    lab_header_read(o->lab.base.script, header);
  }
  if (o->tasks_fd >= 0) {
    const char *workload = getenv(WORKLOAD_VARIABLE);
    snprintf(header->workload, sizeof header->workload, "%s", workload != NULL ? workload : "");
    return 0;
  }
  if (o->lab.base.program != NULL && !test_program_try(&o->program, &o->lab.base)) {
    return LAB_EXIT_BROKEN;
  }
  if (o->program.program.real_time && o->shrink && (o->given & GIVEN_SHRINK)) {
    lab_print(stderr, "vortex-lua: --shrink has no effect: runs on the real clock do not repeat");
  }
  if (is_lua && !(o->lab.given & LAB_GIVEN_WORKLOAD) && header->workload[0] == '\0') {
    enum lab_inference inference = lab_infer_workload(&o->lab.base, header->workload, sizeof header->workload);
    if (inference == LAB_INFERRED) {
      lab_print(stderr, "vortex-lua: the script's handlers fit the workload %s; -w names another", header->workload);
    } else if (inference == LAB_INFER_NO_MATCH) {
      lab_print(stderr, "vortex-lua: the script's handlers fit no built-in workload, so it is tested as lin-kv; -w ./FILE.lua names your "
                        "own (vortex-lua new writes an example)");
    } else if (inference == LAB_INFER_INTERRUPTED) {
      return LAB_EXIT_UNKNOWN;
    }
  }
  setenv(WORKLOAD_VARIABLE, header->workload, 1);
  if (o->replay_file == NULL) {
    warn_unused_options(&o->lab);
  }
  return 0;
}

void test_options_free(struct test_options *o)
{
  lab_scenario_free(&o->replay);
  buf_free(&o->view);
  buf_free(&o->node_options);
  test_program_free(&o->program);
  free(o->command);
}
