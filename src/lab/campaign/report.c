/* Writes the report of a run. The last line is a command that can be copied to a shell as it is, so arguments with control characters are
 * escaped in a form that the shell decodes. */
#include "lab/campaign/report.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/escape.h"
#include "base/utf8.h"
#include "lab/campaign/progress.h"
#include "lab/run/print.h"

const char *lab_verdict_name(enum lab_verdict verdict)
{
  switch (verdict) {
  case LAB_VALID:
    return "VALID";
  case LAB_INVALID:
    return "INVALID";
  case LAB_UNKNOWN:
    return "UNKNOWN";
  default:
    return "BROKEN";
  }
}

/* ---- processes that died ---- */

static struct slice next_line(struct slice *text)
{
  const char *end = memchr(text->ptr, '\n', text->len);
  size_t len = end != NULL ? (size_t)(end - text->ptr) : text->len;
  struct slice line = slice_of(text->ptr, len);
  text->ptr += end != NULL ? len + 1 : len;
  text->len -= end != NULL ? len + 1 : len;
  return line;
}

static bool has(struct slice line, const char *words)
{
  return memmem(line.ptr, line.len, words, strlen(words)) != NULL;
}

/* The most informative line of the output: that of a sanitizer or an assertion, otherwise the last one. */
static struct slice telling_line(struct slice text)
{
  struct slice last = {0};
  while (text.len > 0) {
    struct slice line = next_line(&text);
    if (has(line, "ERROR: ") || has(line, "runtime error: ") || has(line, "Assertion ")) {
      return line;
    }
    last = line.len > 0 ? line : last;
  }
  return last;
}

static void write_end(const struct lab_outcome *o, struct buf *out)
{
  if (o->kind == LAB_STUCK) {
    buf_append_str(out, "the run reached the limit of 120 s of processor time (programs: 30 min): lower --time-limit or --rate");
  } else if (o->status == LAB_EXIT_ENDLESS) {
    buf_append_str(out, "a node ran away: for ten seconds of processor time it was in one turn, where its instructions are not counted (a "
                        "finaliser, or a function of C such as string.find)");
  } else if (o->signal != 0) {
    buf_printf(out, "the process died of %s", lab_signal_name(o->signal));
  } else {
    buf_printf(out, "the process exited with status %d", o->status);
  }
}

void lab_report_complete(struct lab_outcome *o)
{
  if (o->kind == LAB_RAN) {
    return;
  }
  struct lab_result *r = &o->result;
  r->verdict =
      o->kind == LAB_STUCK ? LAB_UNKNOWN : LAB_INVALID; /* a timeout depends on the machine, so it proves nothing about the cluster */
  buf_append_str(&r->kind, "died");
  write_end(o, &r->reason);
  struct slice telling = telling_line(o->stderr_tail);
  if (telling.len > 0) {
    buf_append_str(&r->reason, ": ");
    buf_append_slice(&r->reason, utf8_cut(telling, 300));
    buf_append_str(&r->text, "What the process wrote last:\n");
    struct slice rest = o->stderr_tail;
    while (rest.len > 0) {
      struct slice line = next_line(&rest);
      buf_printf(&r->text, "  %.*s\n", (int)line.len, line.ptr);
    }
  }
}

/* ---- the command ---- */

static bool is_escaped(struct slice word)
{
  struct buf shown = {0};
  escape_text(&shown, word, ESCAPE_IN_LINE);
  bool same = slice_equal(buf_slice(&shown), word);
  buf_free(&shown);
  return !same;
}

/* Quotes a word as $'…' (bash, zsh, POSIX 2024), which makes control characters visible and still works when copied. */
static void quote_bytes(const char *word, struct buf *out)
{
  buf_append_str(out, "$'");
  for (; *word != '\0'; word++) {
    bool plain = *word >= ' ' && *word < 0x7F && *word != '\'' && *word != '\\';
    buf_printf(out, plain ? "%c" : "\\%03o", (unsigned char)*word);
  }
  buf_append_char(out, '\'');
}

void lab_quote(const char *word, struct buf *out)
{
  static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-";
  if (word[0] != '\0' && word[strspn(word, plain)] == '\0') {
    buf_append_str(out, word);
    return;
  }
  if (is_escaped(slice_of(word, strlen(word)))) {
    quote_bytes(word, out);
    return;
  }
  buf_append_char(out, '\'');
  for (; *word != '\0'; word++) {
    if (*word == '\'') {
      buf_append_str(out, "'\\''");
    } else {
      buf_append_char(out, *word);
    }
  }
  buf_append_char(out, '\'');
}

/* The user's command, with `options` behind `vortex-lua test`. */
static void write_command(const struct lab_campaign *c, const char *options, struct buf *out)
{
  for (size_t i = 0; i < c->command_count; i++) {
    buf_append_str(out, i > 0 ? " " : "");
    lab_quote(c->command[i], out);
    buf_append_str(out, i == 1 ? options : "");
  }
}

void lab_campaign_command(const struct lab_campaign *c, uint64_t seed, bool twice, struct buf *out)
{
  char options[64] = "";
  if (c->swarm) { /* a campaign runs its first seed twice; a range of one seed would be a single run */
    snprintf(options, sizeof options, " --seeds %" PRIu64 "-%" PRIu64, seed, seed + twice);
  } else if (!c->replays) {
    snprintf(options, sizeof options, " --seed %" PRIu64, seed);
  }
  write_command(c, options, out);
}

void lab_replay_command(const struct lab_campaign *c, const char *file, struct buf *out)
{
  const struct lab_config *base = &c->options->base;
  const char *const words[] = {c->command[0], c->command[1], "--replay", file};
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    lab_quote(words[i], out);
    buf_append_char(out, ' ');
  }
  buf_append_slice(out, c->node_options);
  lab_quote(strcmp(base->script, "/dev/stdin") == 0 ? "-" : base->script, out);
  for (int i = 0; i < base->argc; i++) {
    buf_append_str(out, i == 0 ? " -- " : " ");
    lab_quote(base->argv[i], out);
  }
}

/* ---- the report ---- */

void lab_report_head(const struct lab_campaign *c, uint64_t seed, struct buf *out)
{
  struct lab_config config;
  lab_draw(c->options, seed, c->swarm, &config);
  buf_printf(out, "seed %" PRIu64 ": ", seed);
  lab_describe(&config, out);
  if (config.program != NULL) {
    buf_append_str(out, c->real_time ? "; processes on the real clock" : "; processes on virtual time");
  }
  if (c->swarm) {
    buf_printf(out, "\n(--seeds draws the settings that were not given. --seed %" PRIu64 " uses their defaults, and is another run.)",
               seed);
  } else if (!c->replays) {
    buf_printf(out,
               "\n(--seed uses defaults for the settings that were not given. A campaign draws them: its run is --seeds %" PRIu64
               "-%" PRIu64 ".)",
               seed, seed);
  }
  buf_append_str(out, "\n\n");
}

/* People take VALID for a proof. The advice names partitions alone: services that keep their state in memory cannot survive a kill. */
static void write_advice(const struct lab_campaign *c, struct buf *out)
{
  const struct lab_config *base = &c->options->base;
  if (!c->swarm && !c->replays && base->fault_count == 0 && base->view == NULL && base->until_ns == 0) {
    buf_append_str(out, ": but one run without faults says little. To look harder: ");
    write_command(c,
                  c->real_time      ? " --seeds 20 --jobs 20 --nemesis partition"
                  : c->shrink_given ? " --seeds 100 --nemesis partition"
                                    : " --seeds 100 --nemesis partition --shrink",
                  out);
  } else if (base->program != NULL && !c->swarm && !c->replays && base->view == NULL && base->until_ns == 0) {
    buf_append_str(out, ": but faults are drawn at random, and one run can miss a bug. To look harder: ");
    write_command(c, " --test-count 20", out);
  }
}

void lab_report_body(const struct lab_campaign *c, const struct lab_result *r, uint64_t real_ns, struct buf *out)
{
  buf_append_slice(out, buf_slice(&r->text));
  if (r->text.len > 0 && r->text.data[r->text.len - 1] != '\n') {
    buf_append_char(out, '\n');
  }
  if (real_ns > 0 && r->virtual_ns > 0) {
    buf_append_str(out, "real time    ");
    lab_write_time(out, real_ns);
    if (r->virtual_ns > 2 * real_ns) {
      buf_printf(out, ", %.0f times as fast", (double)r->virtual_ns / (double)real_ns);
    }
    buf_append_char(out, '\n');
  }
  buf_append_str(out, lab_verdict_name(r->verdict));
  if (r->reason.len > 0) {
    buf_append_str(out, ": ");
    buf_append_slice(out, buf_slice(&r->reason));
  } else if (r->warning.len > 0) {
    buf_append_str(out, ": but with a warning: ");
    buf_append_slice(out, buf_slice(&r->warning));
  } else if (r->verdict == LAB_VALID) {
    write_advice(c, out);
  }
  buf_append_char(out, '\n');
}

void lab_report_end(const struct lab_campaign *c, uint64_t seed, const struct lab_result *r, struct buf *out)
{
  if (r->verdict == LAB_INVALID || r->verdict == LAB_UNKNOWN) {
    buf_append_str(out, c->real_time ? "To try this again (on the real clock, runs differ):\n" : "To see this again:\n");
    lab_campaign_command(c, seed, false, out);
    buf_append_char(out, '\n');
  }
}

/* ---- files ---- */

bool lab_is_writable(const char *path, struct buf *why)
{
  struct buf folder = {0};
  const char *slash = strrchr(path, '/');
  size_t len = slash == NULL ? 0 : slash == path ? 1 : (size_t)(slash - path);
  buf_printf(&folder, "%.*s%c", slash == NULL ? 1 : (int)len, slash == NULL ? "." : path, '\0');
  struct stat is;
  bool exists = stat(path, &is) == 0;
  bool writable = access(exists ? path : folder.data, W_OK) == 0;
  if (exists && S_ISDIR(is.st_mode)) {
    writable = false;
    errno = EISDIR;
  }
  if (!writable) {
    buf_printf(why, "cannot write %s: %s", path, strerror(errno));
  }
  buf_free(&folder);
  return writable;
}

bool lab_make_folder(const char *path)
{
  struct buf part = {0};
  buf_append(&part, path, strlen(path) + 1);
  bool made = true;
  for (size_t i = 1; made && i < part.len; i++) {
    if (part.data[i] == '/' || part.data[i] == '\0') {
      char kept = part.data[i];
      part.data[i] = '\0';
      made = mkdir(part.data, 0777) == 0 || errno == EEXIST;
      part.data[i] = kept;
    }
  }
  int error = errno;
  struct stat is;
  if (made && stat(path, &is) == 0 && !S_ISDIR(is.st_mode)) {
    made = false;
    error = ENOTDIR;
  }
  buf_free(&part);
  errno = error;
  return made;
}

bool lab_report_keep(const char *folder, struct slice text)
{
  struct buf path = {0};
  struct buf escaped = {0};
  buf_printf(&path, "%s/report.txt%c", folder, '\0');
  escape_text(&escaped, text, "\n");
  bool written = lab_write_file(path.data, buf_slice(&escaped));
  buf_free(&path);
  buf_free(&escaped);
  return written;
}
