/* Tells a program from a Lua script, and makes its command line and environment. A node starts in another folder, so paths become absolute.
 * The environment is small, since it is an input: a seed should give the same run in every terminal. */
#include "app/test_program.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "lab/run/print.h"
#include "lab/scenario/scenario.h"

#define HEAD_BYTES 256            /* of a file: the longest #! line of Linux */
#define HOP_NS     (500 * SIM_US) /* the same for all messages, so that a link with constant latency keeps their order, as in Maelstrom */

/* Variables by which programs find their interpreters and libraries. */
static const char *const inherited[] = {
    "PATH=*",      "HOME=*",       "USER=*",    "LD_LIBRARY_PATH=*", "PYTHON*", "PYENV_*",   "VIRTUAL_ENV=*", "NODE_PATH=*",
    "GOROOT=*",    "GOPATH=*",     "GOCACHE=*", "GOMODCACHE=*",      "GEM_*",   "RUBYLIB=*", "RBENV_*",       "JAVA_HOME=*",
    "CLASSPATH=*", "CARGO_HOME=*", "RUSTUP_*",  "DOTNET_ROOT=*",     "ASDF_*",  "LUA_*",
};

__attribute__((format(printf, 2, 3))) static void add_word(struct test_words *words, const char *format, ...)
{
  struct buf word = {0};
  va_list args;
  va_start(args, format);
  buf_vprintf(&word, format, args);
  va_end(args);
  buf_append_char(&word, '\0');
  words->at = memory_grow(words->at, &words->cap, words->count + 2, sizeof *words->at);
  words->at[words->count++] = word.data;
  words->at[words->count] = NULL;
}

/* Links are not resolved: the Python of a virtual environment is one. */
static void add_path(struct test_words *words, const char *path)
{
  char here[PATH_MAX];
  bool relative = path[0] != '/' && getcwd(here, sizeof here) != NULL;
  add_word(words, "%s%s%s", relative ? here : "", relative ? "/" : "", path);
}

/* ---- the environment ---- */

static char **find_variable(const struct test_words *env, const char *text)
{
  size_t len = strcspn(text, "=");
  for (size_t i = 0; i < env->count; i++) {
    if (strncmp(env->at[i], text, len) == 0 && env->at[i][len] == '=') {
      return &env->at[i];
    }
  }
  return NULL;
}

bool test_program_parse_env(const struct option_row *row, const char *text, void *field)
{
  struct test_words *env = &((struct test_program *)field)->env;
  int len = (int)strcspn(text, "=");
  const char *value = text[len] == '=' ? text + len + 1 : getenv(text);
  if (len == 0 || value == NULL) {
    return app_report_bad_value(row->name, "NAME=VALUE, or the name of a variable that is set,", text);
  }
  char **old = find_variable(env, text);
  if (old != NULL) {
    free(*old);
    *old = env->at[--env->count];
  }
  add_word(env, "%.*s=%s", len, text, value);
  return true;
}

static void add_default(struct test_words *env, const char *text)
{
  if (find_variable(env, text) == NULL) {
    add_word(env, "%s", text);
  }
}

static int compare_words(const void *a, const void *b)
{
  return strcmp(*(char *const *)a, *(char *const *)b);
}

static void complete_env(struct test_words *env)
{
  add_default(env, "LANG=C.UTF-8");
  add_default(env, "TZ=UTC");
  add_default(env, "PYTHONDONTWRITEBYTECODE=1");          /* a cache would make the second run differ from the first */
  add_default(env, "JAVA_TOOL_OPTIONS=-XX:-UsePerfData"); /* JVMs would share files in /tmp, named by their process ids */
  for (char **variable = environ; *variable != NULL; variable++) {
    for (size_t i = 0; i < sizeof inherited / sizeof *inherited; i++) {
      if (fnmatch(inherited[i], *variable, 0) == 0) {
        add_default(env, *variable);
      }
    }
  }
  qsort(env->at, env->count, sizeof *env->at, compare_words);
}

/* ---- the command line ---- */

/* Reads the first line of a regular file; a pipe would lose it. */
static bool read_head(const char *path, char head[HEAD_BYTES])
{
  struct stat is;
  FILE *file = stat(path, &is) == 0 && S_ISREG(is.st_mode) ? fopen(path, "rb") : NULL;
  if (file == NULL) {
    return false;
  }
  head[fread(head, 1, HEAD_BYTES - 1, file)] = '\0';
  head[strcspn(head, "\n")] = '\0';
  fclose(file);
  return true;
}

static bool is_elf(const char *head)
{
  return strncmp(head, "\177ELF", 4) == 0;
}

static bool is_program(const char *path)
{
  char head[HEAD_BYTES];
  if (fnmatch("*.lua", path, 0) == 0 || strcmp(path, "/dev/stdin") == 0 || !read_head(path, head)) {
    return false;
  }
  if (strncmp(head, "#!", 2) == 0) {
    return fnmatch("*@(lua|vortex)*([!/ ])?( *)", head, FNM_EXTMATCH) != 0;
  }
  return is_elf(head) || fnmatch("*.@(py|js|mjs|ts|rb|go|rs|c|sh|jar|java|clj|exs|exe)", path, FNM_EXTMATCH) == 0;
}

static bool add_from_path(struct test_words *argv, const char *name)
{
  const char *folder = strchr(name, '/') == NULL && access(name, F_OK) != 0 ? getenv("PATH") : NULL;
  while (folder != NULL && *folder != '\0') {
    char path[PATH_MAX];
    int len = (int)strcspn(folder, ":");
    snprintf(path, sizeof path, "%.*s/%s", len, folder, name);
    if (access(path, X_OK) == 0 && is_program(path)) {
      add_path(argv, path);
      return true;
    }
    folder += len + (folder[len] == ':');
  }
  return false;
}

static bool add_script(struct test_words *argv, const struct lab_config *c)
{
  char self[PATH_MAX];
  char head[HEAD_BYTES];
  if (strcmp(c->script, "/dev/stdin") == 0 || !read_head(c->script, head) || realpath("/proc/self/exe", self) == NULL) {
    lab_print(stderr, "vortex-lua: %s: a readable file expected, since each node is a process", c->script);
    return false;
  }
  add_path(argv, self);
  add_word(argv, "--rpc-timeout=%.9f", (double)c->rpc_timeout_ns / 1e9);
  add_word(argv, "--late-reply=%.9f", (double)c->late_reply_ns / 1e9);
  if (c->library != NULL) {
    add_word(argv, "--lua-path");
    add_path(argv, c->library);
  }
  add_path(argv, c->script);
  return true;
}

bool test_program_settle(struct test_program *p, struct lab_config *c, bool searches)
{
  if (is_program(c->script)) {
    add_path(&p->argv, c->script);
  }
  bool foreign = p->argv.count > 0 || (searches && add_from_path(&p->argv, c->script));
  p->of_script = !foreign && (p->of_script || p->program.real_time);
  if (!foreign && !p->of_script) {
    if (p->env.count > 0 || p->program.cwd != NULL) {
      lab_print(stderr, "vortex-lua: --env and --cwd need a program, and %s is none (--process makes one of a script)", c->script);
      return false;
    }
    return true;
  }
  if (p->of_script && !add_script(&p->argv, c)) {
    return false;
  }
  if (foreign && c->scenario == NULL) {
    c->service_min_ns = c->service_max_ns = HOP_NS;
  }
  for (int i = 0; i < c->argc; i++) { /* a bare word may be a subcommand, even if a folder has its name */
    if (p->program.cwd == NULL && strpbrk(c->argv[i], "./") != NULL && access(c->argv[i], F_OK) == 0) {
      add_path(&p->argv, c->argv[i]);
    } else {
      add_word(&p->argv, "%s", c->argv[i]);
    }
  }
  complete_env(&p->env);
  p->program.argv = p->argv.at;
  p->program.env = p->env.at;
  c->program = &p->program;
  return true;
}

/* ---- the first start ---- */

/* Finds the mistakes for which the kernel's error misleads. */
static const char *file_mistake(const char *path)
{
  char head[HEAD_BYTES] = "";
  read_head(path, head);
  if (!is_elf(head)) {
    if (strncmp(head, "#!", 2) != 0) {
      return strncmp(head, "\xEF\xBB\xBF#!", 5) == 0 ? "a byte order mark stands before its #! line"
                                                     : "it is no Linux executable and has no #! line: build it, or name its interpreter "
                                                       "(--bin python3 -- node.py)";
    }
    if (strchr(head, '\r') != NULL) {
      return "its #! line ends with CR LF, and Linux takes the CR for a part of it";
    }
    char *interpreter = head + 2 + strspn(head + 2, " \t");
    interpreter[strcspn(interpreter, " \t")] = '\0';
    if (access(interpreter, F_OK) != 0) {
      return "the interpreter in its #! line does not exist";
    }
  }
  return access(path, X_OK) != 0 ? "it is not executable (chmod +x)" : NULL;
}

static bool starts(const struct process_program *program, struct buf *why)
{
  struct process_set *set = process_set_new(program, why);
  struct process *p = set != NULL ? process_start(set, &(struct process_start){.name = "try"}, why) : NULL;
  bool started = p != NULL;
  if (started) {
    process_kill(p);
  }
  process_set_free(set);
  return started;
}

static bool has_fault(const struct lab_config *c, enum sim_fault fault)
{
  bool has = false;
  for (size_t i = 0; i < c->fault_count; i++) {
    has |= c->faults[i].fault == fault;
  }
  for (size_t i = 0; c->scenario != NULL && i < c->scenario->fault_count; i++) {
    has |= c->scenario->events[i].spec.fault == fault;
  }
  return has;
}

static bool choose_clock(struct process_program *program, const char *name)
{
  struct buf traced = {0}, plain = {0};
  bool good = !program->real_time && starts(program, &traced);
  if (!good) {
    program->real_time = true;
    good = starts(program, &plain);
  }
  if (!good) {
    lab_print(stderr, "vortex-lua: cannot start %s: %.*s", name, (int)plain.len, plain.data);
  } else if (traced.len > 0) {
    lab_print(stderr,
              "vortex-lua: no virtual time here (%.*s), so the nodes run on the real clock: faults and verdicts work, but a seed does not "
              "repeat a run, and nothing is shrunk",
              (int)traced.len, traced.data);
  }
  buf_free(&traced);
  buf_free(&plain);
  return good;
}

bool test_program_try(struct test_program *p, const struct lab_config *c)
{
  const char *mistake = file_mistake(p->argv.at[0]);
  if (mistake != NULL) {
    lab_print(stderr, "vortex-lua: cannot start %s: %s", c->script, mistake);
  } else if (p->program.cwd != NULL && access(p->program.cwd, X_OK) != 0) {
    lab_print(stderr, "vortex-lua: --cwd: %s: %s", p->program.cwd, strerror(errno));
  } else if (has_fault(c, SIM_FAULT_DISK)) {
    lab_print(stderr, "vortex-lua: the fault disk needs a simulated disk, which only Lua scripts inside the simulator have");
  } else if (choose_clock(&p->program, c->script)) {
    if (!p->program.real_time || !has_fault(c, SIM_FAULT_CLOCK)) {
      return true;
    }
    lab_print(stderr, "vortex-lua: the fault clock needs virtual time");
  }
  return false;
}

static void free_words(struct test_words *words)
{
  for (size_t i = 0; i < words->count; i++) {
    free(words->at[i]);
  }
  free(words->at);
}

void test_program_free(struct test_program *p)
{
  free_words(&p->argv);
  free_words(&p->env);
}
