/* `vortex-lua log`: the code of recovery reads the log, so this command calls damaged what a start would refuse. It changes
 * nothing in the folder.
 *
 * The member may be running. It never changes durable data, but a flush may be half written, or a segment removed since the folder was
 * listed. So a log that looks damaged is read again. Damage is real if two passes in a row report it in the same words. A pass that has
 * missed a file does not count. */
#include "app/log_command.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "app/command_line.h"
#include "app/log_replay.h"
#include "app/skip.h"
#include "base/error.h"
#include "base/escape.h"
#include "base/utf8.h"
#include "host/segment_dir.h"
#include "lab/run/print.h"
#include "raft/raft.h"
#include "wal/inspect.h"

enum {
  SHOWN_BYTES = 100, /* bytes shown of an entry */
  LOOKS_MAX = 20,
};

static const char help_command[] = "vortex-lua log --help";

struct log_scan {
  const char *folder;
  bool records;
  const char *group;  /* NULL = all */
  const char *backup; /* NULL = none, here and below */
  const char *new_script;
  struct skip_list skips;
  struct log_replay replay;
  struct segment_dir segments;
  bool missed;      /* a listed file has been removed */
  struct buf lines; /* text of the selected records */
  struct buf report;
  uint64_t record_count;
  uint64_t flush_count;
  uint64_t segment_count;
  unsigned segment; /* of the last record */
  uint32_t flush;
};

#define AT(field) offsetof(struct log_scan, field)

static bool parse_skip(const struct option_row *row, const char *text, void *field)
{
  (void)row;
  return skip_take(field, text);
}

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua log [--records | --group NAME] DIR\n"
             "       vortex-lua log --backup FILE DIR [SCRIPT [ARG...]]\n"
             "       vortex-lua log --replay NEW DIR [SCRIPT [ARG...]]\n"
             "\n"
             "Verifies the durable log in a folder, and says what it holds. Changes nothing; the member may be\n"
             "running. DIR is what `vortex-lua serve` was given as --data, or DIR/NODE of `vortex-lua --data DIR`.\n"
             "SCRIPT is the one that the member ran, if the folder keeps none.\n"
             ""},
    {"--records", NULL, option_flag, AT(records), .help = "print every record: segment, offset, flush, group, what it is, its first bytes"},
    {"--group", "NAME", option_text, AT(group), .help = "print those of one Raft group"},
    {"--backup", "FILE", option_text, AT(backup), .added = true,
     .help = "write a backup for `serve --restore` from a folder that no process uses"},
    {"--replay", "NEW", option_text, AT(new_script), .added = true,
     .help = "apply the log with the script NEW, too, and name the first entry with another result"},
    {"--skip", "GROUP:ENTRY", parse_skip, AT(skips), .added = true, .help = "leave out an entry, as `serve --skip` did"},
    OPTION_HELP("this text"),
    {.help = "\n"
             "Exit status: 0, 1 if the log is damaged, no backup was written or a result differs, 2 if the command\n"
             "line is wrong, there is no log, or the member changes it faster than it can be read."},
    OPTION_VERSION(NULL),
    {0},
};

static const struct command_line command_line = {help_command, rows, .help_column = 22};

/* ---- records ---- */

static void write_body(struct buf *out, struct slice body)
{
  struct slice shown = utf8_cut(body, SHOWN_BYTES);
  escape_text(out, shown, ESCAPE_IN_LINE);
  if (shown.len < body.len) {
    buf_printf(out, "... (%zu bytes)", body.len);
  }
}

static const char *entry_kind(uint8_t type)
{
  static const char *const names[] = {[RAFT_NOOP] = "beginning of a term", [RAFT_COMMAND] = "command", [RAFT_CONFIGURATION] = "members"};
  return type < sizeof names / sizeof *names ? names[type] : "unknown";
}

static void write_mark(struct buf *out, const struct wal_record *r, struct slice body)
{
  struct wal_snapshot_record record;
  wal_snapshot_record_decode(body.ptr, &record);
  buf_printf(out, "begins with the snapshot of entry %" PRIu64 " term %" PRIu64 " in file %u; entries are kept from %" PRIu64 " on",
             r->index, r->term, record.file, record.reset ? r->index + 1 : record.first_kept);
}

static void write_checkpoint(struct buf *out, const struct wal_record *r, struct slice body)
{
  struct wal_checkpoint c;
  wal_checkpoint_decode(body.ptr, &c);
  buf_printf(out,
             "checkpoint: term %" PRIu64 " vote %016" PRIx64 ", entries are kept from %" PRIu64 " on, and repeated from %" PRIu64 " on",
             c.term, c.vote, c.first, r->index);
  if (c.snapshot_file != 0) {
    buf_printf(out, "; snapshot of entry %" PRIu64 " term %" PRIu64 " in file %u", c.snapshot_index, c.snapshot_term, c.snapshot_file);
  }
}

static void write_record(struct buf *out, const struct wal_record *r, struct slice body)
{
  switch (r->type) {
  case WAL_RECORD_GROUP:
    buf_printf(out, "is group number %u", r->group);
    break;
  case WAL_RECORD_ENTRY:
    buf_printf(out, "entry %" PRIu64 " term %" PRIu64 " %s ", r->index, r->term, entry_kind(r->entry_type));
    write_body(out, body);
    break;
  case WAL_RECORD_HARD_STATE:
    buf_printf(out, "term %" PRIu64 " vote %016" PRIx64, r->term, r->index);
    break;
  case WAL_RECORD_TRUNCATE:
    buf_printf(out, "entries from %" PRIu64 " on are gone", r->index);
    break;
  case WAL_RECORD_SNAPSHOT:
    write_mark(out, r, body);
    break;
  default: /* recovery accepts no other types */
    write_checkpoint(out, r, body);
    break;
  }
}

static void see(void *self, const struct wal_visited_record *record)
{
  struct log_scan *l = self;
  const struct wal_record *r = record->record;
  bool next = record->file != l->segment;
  l->segment_count += next;
  l->flush_count += next || r->flush != l->flush;
  l->record_count++;
  l->segment = record->file;
  l->flush = r->flush;
  if (l->records && (l->group == NULL || slice_equal(record->group, slice_of(l->group, strlen(l->group))))) {
    buf_printf(&l->lines, "segment %u offset %" PRIu64 " flush %" PRIu32 " group ", record->file, record->offset, r->flush);
    escape_text(&l->lines, record->group, ESCAPE_IN_LINE);
    buf_append_str(&l->lines, ": ");
    write_record(&l->lines, r, record->body);
    buf_append_char(&l->lines, '\n');
  }
}

/* ---- output ---- */

static void print_group(const struct wal *w, unsigned number)
{
  struct wal_group_state s;
  struct buf line = {0};
  wal_state(w, number, &s);
  buf_append_str(&line, "group ");
  escape_text(&line, wal_group_name(w, number), ESCAPE_IN_LINE);
  buf_printf(&line, ": term %" PRIu64, s.term);
  if (s.snapshot_index > 0) {
    buf_printf(&line, ", snapshot of entry %" PRIu64 " (%zu bytes)", s.snapshot_index, s.snapshot_data.len);
  }
  if (s.last >= s.first) {
    buf_printf(&line, ", entries %" PRIu64 " to %" PRIu64 " (%zu bytes)\n", s.first, s.last, s.bytes);
  } else {
    buf_append_str(&line, ", no entries\n");
  }
  fwrite(line.data, 1, line.len, stdout);
  buf_free(&line);
}

static void print(const struct log_scan *l, const struct wal *w, int error)
{
  if (l->records) {
    fwrite(l->lines.data, 1, l->lines.len, stdout);
  } else if (l->backup == NULL) {
    printf("segments: %" PRIu64 ", flushes: %" PRIu64 ", records: %" PRIu64 "\n", l->segment_count, l->flush_count, l->record_count);
    for (unsigned i = 1; wal_group_name(w, i).len > 0; i++) {
      print_group(w, i);
    }
  }
  (void)fflush(stdout);
  if (l->report.len > 0) {
    fputs("recovery would report:\n", stderr);
    lab_print_text(stderr, buf_slice(&l->report));
  }
  if (error != 0) {
    lab_print(stderr, "vortex-lua: log: %s: %s; later records were not checked", l->folder, error_text(error));
  }
}

/* ---- the log ---- */

static unsigned read_next(void *self, unsigned file)
{
  const struct log_scan *l = self;
  return segment_dir_next(&l->segments, file);
}

static uint64_t read_size(void *self, unsigned file)
{
  const struct log_scan *l = self;
  return segment_dir_size(&l->segments, file);
}

static int read_bytes(void *self, unsigned file, uint64_t offset, void *to, size_t len)
{
  struct log_scan *l = self;
  int code = segment_dir_read(&l->segments, file, offset, to, len);
  l->missed = l->missed || code == ENOENT;
  return code == 0 ? 0 : code == EIO ? ERROR_CORRUPT : ERROR_IO;
}

/* Reads the whole log once. Returns owned. */
static struct wal *look_once(struct log_scan *l, int *error)
{
  struct wal *w = wal_new(&(struct wal_config){0});
  struct wal_reader reader = {l, read_next, read_size, read_bytes};
  struct wal_visitor visitor = {l, see};
  l->missed = false;
  buf_clear(&l->lines);
  buf_clear(&l->report);
  l->record_count = 0;
  l->flush_count = 0;
  l->segment_count = 0;
  l->segment = 0;
  *error = wal_inspect(w, &reader, &visitor, &l->report);
  return w;
}

/* Lists the files. False: there are none, and a message is on stderr. */
static bool find_files(struct log_scan *l, int dir)
{
  int code = segment_dir_open_read_only(&l->segments, dir);
  if (code == 0 && segment_dir_next(&l->segments, 0) != 0) {
    return true;
  }
  lab_print(stderr, "vortex-lua: log: %s: %s", l->folder, code != 0 ? strerror(code) : "there is no log in this folder");
  return false;
}

static int use(struct log_scan *l, const struct wal *w, int error)
{
  if (error != 0 || (l->backup == NULL && l->new_script == NULL)) {
    print(l, w, error);
    return error == 0 ? EXIT_CLEAN : EXIT_FOUND;
  }
  if (l->backup != NULL && l->report.len > 0) {
    lab_print_text(stderr, buf_slice(&l->report));
  }
  l->replay.wal = w;
  return l->backup != NULL ? log_replay_backup(&l->replay, l->backup) : log_replay_compare(&l->replay, l->new_script);
}

static int look(struct log_scan *l, int dir)
{
  struct buf before = {0};
  int status = EXIT_WRONG;
  bool again = true;
  bool compares = false; /* the previous pass has missed no file */
  for (int i = 0; again && find_files(l, dir); i++) {
    int error;
    struct wal *w = look_once(l, &error);
    bool same = compares && !l->missed && slice_equal(buf_slice(&before), buf_slice(&l->report));
    again = error != 0 && !same;
    if (!again) {
      status = use(l, w, error);
    } else if (i == LOOKS_MAX) {
      lab_print(stderr, "vortex-lua: log: %s: the log changes too fast to be looked at; try again when its member has less to do",
                l->folder);
      again = false;
    }
    compares = !l->missed;
    buf_clear(&before);
    buf_append_slice(&before, buf_slice(&l->report));
    wal_free(w);
    segment_dir_close(&l->segments);
  }
  segment_dir_close(&l->segments);
  buf_free(&before);
  return status;
}

/* A running member would go on acknowledging writes that the backup lacks. The folder may be read-only. */
static int look_alone(struct log_scan *l, int dir)
{
  int status = EXIT_WRONG;
  int lock = openat(dir, "lock", O_RDONLY | O_CLOEXEC);
  if (lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    lab_print(stderr, "vortex-lua: log: %s is in use by another process: stop it, or use `vortex-lua cluster backup`", l->folder);
  } else {
    status = look(l, dir);
  }
  if (lock >= 0) {
    close(lock);
  }
  return status;
}

static int run(struct log_scan *l, int count, char **words)
{
  int applies = (l->backup != NULL) + (l->new_script != NULL);
  l->records |= l->group != NULL;
  const char *wrong = NULL;
  if (count == 0 || (count > 1 && applies == 0)) {
    wrong = "a folder expected";
  } else if (applies + l->records > 1) {
    wrong = "--backup, --replay, and --records or --group exclude each other";
  } else if (applies == 0 && l->skips.skips.count > 0) {
    wrong = "--skip is for --backup and --replay";
  }
  if (wrong != NULL) {
    lab_print(stderr, "vortex-lua: log: %s (%s shows how)", wrong, help_command);
    return EXIT_WRONG;
  }
  l->folder = words[0];
  int dir = open(l->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir < 0) {
    lab_print(stderr, "vortex-lua: log: %s: %s", l->folder, strerror(errno));
    return EXIT_WRONG;
  }
  l->replay = (struct log_replay){.folder = l->folder, .dir = dir, .skips = &l->skips.skips};
  if (count > 1) {
    l->replay.script = words[1];
    l->replay.argv = (const char *const *)words + 2;
    l->replay.argc = count - 2;
  }
  int status = l->backup != NULL ? look_alone(l, dir) : look(l, dir);
  close(dir);
  return status;
}

int app_log(int argc, char **argv)
{
  struct log_scan l = {0};
  int rest;
  enum options_result parsed = command_line_parse(&command_line, &l, argc, argv, &rest);
  int status = parsed == OPTIONS_RUN ? run(&l, argc - rest, argv + rest) : parsed == OPTIONS_DONE ? EXIT_CLEAN : EXIT_WRONG;
  skip_free(&l.skips);
  buf_free(&l.lines);
  buf_free(&l.report);
  return status;
}
