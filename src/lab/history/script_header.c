/* Parses the command line in a script's leading comment, so that `vortex-lua test SCRIPT` needs no options. The comment is free text:
 * anything that is not a test command is ignored. */
#include "lab/history/script_header.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/encoding.h"
#include "sim/sim.h"

static bool is_blank(char c)
{
  return c == ' ' || c == '\t' || c == '\r';
}

static struct slice trimmed(struct slice s)
{
  while (s.len > 0 && is_blank(s.ptr[0])) {
    s.ptr++;
    s.len--;
  }
  while (s.len > 0 && is_blank(s.ptr[s.len - 1])) {
    s.len--;
  }
  return s;
}

/* Removes the next line from *text. */
static struct slice take_line(struct slice *text)
{
  const char *end = memchr(text->ptr, '\n', text->len);
  size_t len = end != NULL ? (size_t)(end - text->ptr) : text->len;
  struct slice line = slice_of(text->ptr, len);
  size_t taken = end != NULL ? len + 1 : len;
  text->ptr += taken;
  text->len -= taken;
  return line;
}

/* Length of the long bracket at the start of a text: "[[" or "[==[" for '['. 0 = there is none. */
static size_t bracket_len(struct slice text, char bracket)
{
  size_t n = 1;
  while (n < text.len && text.ptr[n] == '=') {
    n++;
  }
  return n < text.len && text.ptr[0] == bracket && text.ptr[n] == bracket ? n + 1 : 0;
}

/* The part of a line within a long comment whose bracket has *open characters. Sets *open to 0 if the comment ends in it. */
static struct slice long_comment(struct slice line, size_t *open)
{
  for (size_t i = 0; i < line.len; i++) {
    if (bracket_len(slice_of(line.ptr + i, line.len - i), ']') == *open) {
      *open = 0;
      line.len = i;
    }
  }
  return line;
}

/* Extracts the text of a comment line. Returns false at the first line of code. *open: as for long_comment(); 0 = outside of one. */
static bool comment_of(struct slice line, bool first, size_t *open, struct slice *out)
{
  line = trimmed(line);
  if (line.len == 0 || (first && line.len >= 2 && memcmp(line.ptr, "#!", 2) == 0)) {
    *out = SLICE("");
    return true;
  }
  if (*open == 0) {
    if (line.len < 2 || memcmp(line.ptr, "--", 2) != 0) {
      return false;
    }
    *open = bracket_len(slice_of(line.ptr + 2, line.len - 2), '[');
    line = slice_of(line.ptr + 2 + *open, line.len - 2 - *open);
  }
  if (*open > 0) {
    *out = trimmed(long_comment(line, open));
    return true;
  }
  while (line.len > 0 && line.ptr[0] == '-') {
    line.ptr++;
    line.len--;
  }
  *out = trimmed(line);
  return true;
}

/* Removes the next word from *text, and returns it without surrounding quotes. Empty at the end. */
static struct slice take_word(struct slice *text)
{
  *text = trimmed(*text);
  size_t n = 0;
  while (n < text->len && !is_blank(text->ptr[n])) {
    n++;
  }
  struct slice word = slice_of(text->ptr, n);
  text->ptr += n;
  text->len -= n;
  if (word.len >= 2 && (word.ptr[0] == '"' || word.ptr[0] == '\'') && word.ptr[word.len - 1] == word.ptr[0]) {
    word = slice_of(word.ptr + 1, word.len - 2);
  }
  return word;
}

static bool ends_with(struct slice s, struct slice end)
{
  return s.len >= end.len && memcmp(s.ptr + s.len - end.len, end.ptr, end.len) == 0;
}

/* Whether `word` is this option. If so, *value is the part after `=`, or the next word of *rest. */
static bool option_value(struct slice word, struct slice name, struct slice *rest, struct slice *value)
{
  if (slice_equal(word, name)) {
    *value = take_word(rest);
    return true;
  }
  if (word.len > name.len && memcmp(word.ptr, name.ptr, name.len) == 0 && word.ptr[name.len] == '=') {
    *value = slice_of(word.ptr + name.len + 1, word.len - name.len - 1);
    return true;
  }
  return false;
}

static unsigned node_count(struct slice digits)
{
  unsigned n = 0;
  for (size_t i = 0; i < digits.len; i++) {
    char c = digits.ptr[i];
    if (c < '0' || c > '9' || (n = n * 10 + (unsigned)(c - '0')) > SIM_NODES_MAX) {
      return 0;
    }
  }
  return n;
}

/* ---- a workload that is a file ---- */

static bool is_file(struct slice workload)
{
  return memchr(workload.ptr, '/', workload.len) != NULL || ends_with(workload, SLICE(".lua"));
}

/* Length of the folder part of a path, including the slash; 0 = none. */
static size_t folder_len(struct slice path)
{
  size_t n = path.len;
  while (n > 0 && path.ptr[n - 1] != '/') {
    n--;
  }
  return n;
}

/* Number of folders in a relative path; 0 if the path is absolute or contains "..". */
static unsigned depth_of(struct slice path)
{
  unsigned depth = 0;
  size_t begin = 0;
  for (size_t i = 0; i < path.len; i++) {
    if (path.ptr[i] == '/') {
      struct slice part = slice_of(path.ptr + begin, i - begin);
      if (part.len == 0 || slice_equal(part, SLICE(".."))) {
        return 0;
      }
      depth += !slice_equal(part, SLICE("."));
      begin = i + 1;
    }
  }
  return depth;
}

/* Finds the script in a command line: the last word with its file name. Empty = none. */
static struct slice find_script(struct slice words, struct slice script)
{
  struct slice name = slice_of(script.ptr + folder_len(script), script.len - folder_len(script));
  struct slice found = SLICE("");
  for (struct slice word; (word = take_word(&words)).len > 0 && !slice_equal(word, SLICE("--"));) {
    size_t folder = folder_len(word);
    if (slice_equal(slice_of(word.ptr + folder, word.len - folder), name)) {
      found = word;
    }
  }
  return found;
}

/* Replaces a folder by its parent. The path ends in a slash or is empty. */
static void go_up(struct buf *folder)
{
  struct slice path = slice_of(folder->data, folder->len > 0 ? folder->len - 1 : 0);
  struct slice last = slice_of(path.ptr + folder_len(path), path.len - folder_len(path));
  if (last.len == 0 || slice_equal(last, SLICE(".")) || slice_equal(last, SLICE(".."))) {
    buf_append_str(folder, "../");
  } else {
    folder->len = folder_len(path);
  }
}

static void set_workload(struct slice workload, struct slice words, struct slice script, struct lab_header *out)
{
  struct buf path = {0};
  buf_reserve(&path, sizeof out->workload);
  if (is_file(workload) && workload.ptr[0] != '/') {
    buf_append(&path, script.ptr, folder_len(script));
    for (unsigned i = depth_of(find_script(words, script)); i > 0; i--) {
      go_up(&path);
    }
  }
  buf_append_slice(&path, workload);
  if (path.len > 0 && path.len < sizeof out->workload) {
    memcpy(out->workload, path.data, path.len);
    out->workload[path.len] = '\0';
  }
  buf_free(&path);
}

static void set_models(struct slice models, struct lab_header *out)
{
  if (models.len < sizeof out->consistency_models) {
    memcpy(out->consistency_models, models.ptr, models.len);
    out->consistency_models[models.len] = '\0';
  }
}

/* Parses a command line. Returns false unless it is a test command with a workload. */
static bool parse_command(struct slice words, struct slice script, struct lab_header *out)
{
  struct slice program = take_word(&words);
  if (slice_equal(program, SLICE("$"))) {
    program = take_word(&words);
  }
  bool known = ends_with(program, SLICE("maelstrom")) || ends_with(program, SLICE("vortex-lua"));
  if (!known || !slice_equal(take_word(&words), SLICE("test"))) {
    return false;
  }
  struct lab_header found = {0};
  struct slice all = words;
  for (struct slice word; (word = take_word(&words)).len > 0 && !slice_equal(word, SLICE("--"));) {
    struct slice value;
    if (option_value(word, SLICE("-w"), &words, &value) || option_value(word, SLICE("--workload"), &words, &value)) {
      set_workload(value, all, script, &found);
    } else if (option_value(word, SLICE("--node-count"), &words, &value)) {
      found.nodes = node_count(value);
    } else if (option_value(word, SLICE("--consistency-models"), &words, &value)) {
      set_models(value, &found);
    }
  }
  if (found.workload[0] == '\0') {
    out->nodes = out->nodes > 0 ? out->nodes : found.nodes; /* for a workload that is inferred */
    return false;
  }
  *out = found;
  return true;
}

void lab_header_parse(struct slice text, const char *path, struct lab_header *out)
{
  struct slice script = slice_of(path, strlen(path));
  *out = (struct lab_header){0};
  struct buf command = {0}; /* a line and its continuations */
  bool goes_on = false;
  size_t open = 0;
  struct slice comment;
  for (bool first = true; text.len > 0 && comment_of(take_line(&text), first, &open, &comment); first = false) {
    goes_on = comment.len > 0 && comment.ptr[comment.len - 1] == '\\';
    buf_append(&command, comment.ptr, comment.len - goes_on);
    buf_append_char(&command, ' ');
    if (!goes_on) {
      if (parse_command(buf_slice(&command), script, out)) {
        break;
      }
      buf_clear(&command);
    }
  }
  if (goes_on) { /* the comment ended after a `\` */
    parse_command(buf_slice(&command), script, out);
  }
  buf_free(&command);
}

void lab_header_read(const char *path, struct lab_header *out)
{
  *out = (struct lab_header){0};
  FILE *f = fopen(path, "rb");
  if (f == NULL) {
    return;
  }
  struct buf text = {0};
  text.len = fread(buf_reserve(&text, LAB_HEADER_BYTES), 1, LAB_HEADER_BYTES, f);
  encoding_to_utf8(&text);
  lab_header_parse(buf_slice(&text), path, out);
  bool missing = is_file(slice_of(out->workload, strlen(out->workload))) && access(out->workload, F_OK) != 0;
  char *target = missing ? realpath(path, NULL) : NULL; /* the script may be a symbolic link */
  if (target != NULL) {
    lab_header_parse(buf_slice(&text), target, out);
    free(target);
  }
  buf_free(&text);
  fclose(f);
}
