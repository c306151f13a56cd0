/* Backups are fetched line by line from the member that made them, since no other has the lines. A restore writes an ordinary log with a
 * snapshot per group: the member recovers from it like after any stop. */
#include "app/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "app/call_command.h"
#include "app/read_file.h"
#include "base/error.h"
#include "base/mix.h"
#include "cluster/cluster.h"
#include "host/atomic_file.h"
#include "host/private_folder.h"
#include "host/segment_dir.h"
#include "lab/run/print.h"
#include "replica/group.h"
#include "wal/wal.h"
#include "json/iter.h"
#include "json/scan.h"

#define FILE_MAX_BYTES (SIZE_MAX / 2) /* whatever was written must be readable */

static bool complain(const char *path, const char *why)
{
  lab_print(stderr, "vortex-lua: %s: %s", path, why);
  return false;
}

/* ---- writing ---- */

/* Takes fd; -1 = errno has the reason. */
static bool write_to(int fd, const char *name, bool (*fill)(void *arg, FILE *file), void *arg)
{
  FILE *file = fd < 0 ? NULL : fdopen(fd, "wb");
  if (file == NULL) {
    return complain(name, strerror(errno));
  }
  bool good = isatty(fd) ? complain(name, "a backup is not written to a terminal: name a file, or use a pipe") : fill(arg, file);
  if (ferror(file) || fflush(file) != 0 || (fsync(fd) != 0 && errno != EINVAL)) { /* EINVAL: a pipe has nothing to sync */
    good = complain(name, strerror(errno));
  }
  return fclose(file) == 0 ? good : good && complain(name, strerror(errno));
}

static bool replace_file(const char *path, bool (*fill)(void *arg, FILE *file), void *arg)
{
  struct buf part = {0};
  buf_printf(&part, "%s.part%c", path, '\0');
  (void)unlink(part.data); /* a leftover would keep its mode */
  bool good = write_to(open(part.data, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), part.data, fill, arg) &&
              (rename(part.data, path) == 0 || complain(path, strerror(errno)));
  if (good) {
    private_folder_sync_name(path);
  } else {
    (void)unlink(part.data);
  }
  buf_free(&part);
  return good;
}

bool backup_write(const char *path, bool (*fill)(void *arg, FILE *file), void *arg)
{
  struct stat st;
  (void)signal(SIGPIPE, SIG_IGN); /* a reader that has ended is reported */
  if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
    return write_to(dup(STDOUT_FILENO), "stdout", fill, arg);
  }
  char *resolved = realpath(path, NULL); /* a link stays, and its target gets the backup */
  const char *target = resolved != NULL ? resolved : path;
  bool good = lstat(target, &st) != 0 || S_ISREG(st.st_mode)
                  ? replace_file(target, fill, arg)
                  : write_to(open(path, O_WRONLY | O_NOCTTY | O_CLOEXEC | (S_ISLNK(st.st_mode) ? O_CREAT : 0), 0600), path, fill, arg);
  free(resolved);
  return good;
}

/* ---- fetching ---- */

struct source {
  const char *members;
  const struct tls_files *tls;
};

/* Fetches all lines from the member that has made the backup. False: the reason is on stderr. */
static bool fetch_lines(void *arg, FILE *file)
{
  const struct source *from = arg;
  struct buf member = {0};
  struct buf reply = {0};
  struct buf request = {0};
  struct buf line = {0};
  bool good = app_request_long(from->members, from->tls, "{\"type\":\"vortex.cluster.backup\"}", &reply, &member);
  struct slice found = good ? json_member(buf_slice(&reply), SLICE("ticket")) : slice_of("", 0);
  char ticket[32];
  snprintf(ticket, sizeof ticket, "%.*s", (int)found.len, found.ptr);
  buf_append_char(&member, '\0');
  if (good && json_value_string(json_member(buf_slice(&reply), SLICE("warning")), &line)) {
    lab_print(stderr, "vortex-lua: warning: %.*s", (int)line.len, line.data);
  }
  for (unsigned number = 1; good; number++) {
    buf_clear(&request);
    buf_clear(&reply);
    buf_printf(&request, "{\"type\":\"vortex.cluster.backup\",\"ticket\":%s,\"number\":%u}%c", ticket, number, '\0');
    good = app_request(member.data, from->tls, request.data, &reply);
    if (good && !json_value_string(json_member(buf_slice(&reply), SLICE("line")), &line)) {
      break; /* that was the last one */
    }
    good = good && fwrite(line.data, 1, line.len, file) == line.len && fputc('\n', file) != EOF;
  }
  if (!good && !ferror(file)) {
    lab_print(stderr, "vortex-lua: cluster: backup: %.*s", (int)reply.len, reply.data != NULL ? reply.data : "");
  }
  buf_free(&member);
  buf_free(&reply);
  buf_free(&request);
  buf_free(&line);
  return good;
}

bool backup_fetch(const char *members, const struct tls_files *tls, const char *path)
{
  return backup_write(path, fetch_lines, &(struct source){members, tls});
}

/* ---- restoring ---- */

struct restore {
  const char *path;
  struct segment_dir segments;
  struct wal *wal;
  struct buf meta;  /* metadata of all snapshots: the founders */
  struct buf group; /* name of the group whose state is being read */
  struct buf data;
  struct buf scratch;
  struct slice head; /* the first line */
  unsigned groups;
};

/* Executes the disk operations that the log requests. 0 or an error. */
static int pump(struct restore *r)
{
  struct wal_op op;
  while (wal_next(r->wal, &op)) {
    int code = 0;
    switch (op.kind) {
    case WAL_ALLOCATE:
      code = segment_dir_allocate(&r->segments, op.file, op.size, true);
      break;
    case WAL_WRITE:
      code = segment_dir_write(&r->segments, op.file, op.offset, op.bytes);
      break;
    case WAL_SYNC:
      code = segment_dir_sync(&r->segments, op.file, true);
      break;
    case WAL_REMOVE:
      code = segment_dir_remove(&r->segments, op.file);
      break;
    case WAL_VERIFY:
      code = segment_dir_check(&r->segments, op.file, op.offset, op.bytes);
      break;
    }
    if (code != 0) {
      complain(r->path, strerror(code));
      return ERROR_IO;
    }
    wal_done(r->wal, 0);
  }
  return wal_error(r->wal);
}

/* Saves the state read so far as the snapshot of entry 1, and begins the group's log with it. */
static bool end_group(struct restore *r)
{
  if (r->group.len == 0) {
    return true;
  }
  unsigned number = wal_group(r->wal, buf_slice(&r->group));
  if (number == 0) {
    return complain(r->path, "too many groups");
  }
  wal_snapshot_save(r->wal, number, 1, 1, buf_slice(&r->meta), &r->data);
  if (pump(r) != 0 || !wal_snapshot_durable(r->wal, number, 1)) {
    return complain(r->path, "the folder cannot take it");
  }
  wal_append(
      r->wal, number,
      &(struct wal_batch){
          .sequence = 1, .hard = true, .term = 1, .snapshot = true, .reset = true, .snapshot_index = 1, .first_kept = 2, .first = 2});
  r->groups++;
  buf_clear(&r->group);
  return pump(r) == 0;
}

static bool take_part(struct restore *r, struct slice line)
{
  if (!json_value_string(json_member(line, SLICE("group")), &r->scratch) || r->scratch.len == 0) {
    return complain(r->path, "a line names no group");
  }
  if (!slice_equal(buf_slice(&r->scratch), buf_slice(&r->group))) {
    if (!end_group(r)) {
      return false;
    }
    buf_append_slice(&r->group, buf_slice(&r->scratch));
    buf_append_str(&r->data, "{\"digest\":\"0000000000000000\",\"sessions\":[]}\n"); /* as in replica/raft_snapshot.c */
  }
  if (!json_value_string(json_member(line, SLICE("state")), &r->scratch)) {
    return complain(r->path, "a line has no state");
  }
  buf_append_slice(&r->data, buf_slice(&r->scratch));
  return true;
}

static bool take_lines(struct restore *r, struct slice text)
{
  struct json_error error;
  int64_t number = 0;
  int64_t last = 0;
  for (size_t begin = 0; begin < text.len; number++) {
    const char *end = memchr(text.ptr + begin, '\n', text.len - begin);
    struct slice line = slice_of(text.ptr + begin, end == NULL ? 0 : (size_t)(end - text.ptr) - begin);
    if (line.len == 0 || line.ptr[0] != '{' || json_scan(line, &error) != 0 || last != 0) {
      return complain(r->path, "this is no backup, or a damaged one");
    }
    if (number == 0 && !slice_equal(json_member(line, SLICE("backup")), SLICE("1"))) {
      return complain(r->path, "this is no backup, or one of another version");
    }
    r->head = number == 0 ? line : r->head;
    struct slice count = json_member(line, SLICE("end"));
    int64_t wanted = -1;
    if (count.len > 0) {
      if (!json_value_integer(count, &wanted) || wanted != number || number == 0) {
        return complain(r->path, "lines are missing");
      }
      last = number;
    } else if (number > 0 && !take_part(r, line)) {
      return false;
    }
    begin += line.len + 1;
  }
  return last != 0 ? end_group(r) : complain(r->path, "its end is missing");
}

/* Appends {"configuration":{"voters":[…]},"configuration_index":0}: the founders, changed by no entry. */
static void write_meta(const struct membership *founders, struct buf *out)
{
  buf_append_str(out, "{\"configuration\":{\"voters\":");
  membership_write_founders(founders, out);
  buf_append_str(out, "},\"configuration_index\":0}");
}

static bool write_log(struct restore *r, int dir, const char *folder, const char *node, struct slice text)
{
  uint64_t salt = 0;
  if (segment_dir_open(&r->segments, dir) != 0 || uv_random(NULL, NULL, &salt, sizeof salt, 0, NULL) != 0) {
    return complain(folder, "it cannot be used");
  }
  if (segment_dir_next(&r->segments, 0) != 0) {
    return complain(folder, "there is a log already: --restore is for a member that has never started");
  }
  r->wal = wal_new(&(struct wal_config){.node = node_group_member_id(slice_of(node, strlen(node))),
                                        .salt = salt,
                                        .segment_bytes = CLUSTER_SEGMENT_BYTES,
                                        .sync = true,
                                        .checks = true});
  if (!take_lines(r, text)) {
    return false;
  }
  bool has_scripts = json_value_string(json_member(r->head, SLICE("scripts")), &r->scratch);
  return (has_scripts ? atomic_file_write(dir, "scripts", buf_slice(&r->scratch)) : fsync(dir)) == 0 || complain(folder, strerror(errno));
}

bool backup_restore(const char *path, const char *folder, const char *node, const struct membership *founders, uint64_t *hash)
{
  struct restore r = {.path = path};
  struct buf text = {0};
  int dir = -1;
  bool good = app_read_file(strcmp(path, "-") == 0 ? "/dev/stdin" : path, FILE_MAX_BYTES, &text) || complain(path, strerror(errno));
  if (good && (!private_folder_make(folder) || (dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)) {
    good = complain(folder, strerror(errno));
  }
  if (good) {
    write_meta(founders, &r.meta);
    good = write_log(&r, dir, folder, node, buf_slice(&text));
    *hash = mix_bytes(1, buf_slice(&text));
    wal_free(r.wal);
    segment_dir_close(&r.segments);
  }
  if (dir >= 0) {
    close(dir);
  }
  buf_free(&r.meta);
  buf_free(&r.group);
  buf_free(&r.data);
  buf_free(&r.scratch);
  buf_free(&text);
  return good;
}
