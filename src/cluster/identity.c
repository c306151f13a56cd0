/* Reads and writes DIR/identity, and detects members whose folder was copied, replaced or restored. A new incarnation is saved before the
 * first hello: the others remember it, and would reject a later start that repeats it. */
#include "cluster/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "host/atomic_file.h"
#include "host/durable_disk.h"

#define FILE_NAME "identity"
#define LOCK_NAME "lock"
#define MET_MAX   65536 /* members remembered */

/* Versions without HELLO_KNOWS_SCRIPTS cannot read this line, and do not start. They would take a changed script's entries for nothing. */
#define NEEDS_SCRIPTS "needs scripts"

/* The newest known start of another member. */
struct identity_peer {
  uint64_t incarnation;
  uint64_t start;
  uint64_t folder;
  uint64_t knows;
};

/* ---- the file ---- */

/* The file has this node's hello, and one more line for each member that it has met. */
static void write_all(const struct identity *id, struct buf *out)
{
  hello_write(out, &id->self);
  for (size_t i = dict_next(&id->known_peers, 0); i < id->known_peers.cap; i = dict_next(&id->known_peers, i + 1)) {
    const struct identity_peer *m = id->known_peers.slots[i].value;
    struct hello h = {.incarnation = m->incarnation, .start = m->start, .folder = m->folder, .knows = m->knows};
    memcpy(h.cluster, id->self.cluster, sizeof h.cluster);
    memcpy(h.from, id->known_peers.slots[i].key, id->known_peers.slots[i].key_len);
    hello_write(out, &h);
  }
  buf_append_str(out, id->must_know > 0 ? NEEDS_SCRIPTS "\n" : "");
}

/* 0, or -1 with errno. */
static int save(const struct identity *id)
{
  struct buf text = {0};
  write_all(id, &text);
  int result = atomic_file_write(id->dir, FILE_NAME, buf_slice(&text));
  buf_free(&text);
  return result;
}

static void remember(struct identity *id, const struct hello *h)
{
  struct slice name = slice_of(h->from, strlen(h->from));
  struct identity_peer *m = dict_get(&id->known_peers, name);
  if (m == NULL) {
    m = memory_must(calloc(1, sizeof *m));
    dict_put(&id->known_peers, name, m);
  }
  m->incarnation = h->incarnation;
  m->start = h->start;
  m->folder = h->folder;
  m->knows = h->knows;
}

/* Reads the file. A folder without one is new. 0, or -1 with a reason. */
static int load(struct identity *id, struct buf *why)
{
  struct buf text = {0};
  if (atomic_file_read(id->dir, FILE_NAME, &text) != 0) {
    int error = errno;
    buf_free(&text);
    if (error != ENOENT) {
      buf_printf(why, "%s/" FILE_NAME ": %s", id->folder.data, strerror(error));
    }
    return error == ENOENT ? 0 : -1;
  }
  int result = 0;
  size_t begin = 0;
  for (size_t i = 0; i < text.len && result == 0; i++) {
    struct hello h;
    if (text.data[i] != '\n') {
      continue;
    }
    struct slice line = slice_of(text.data + begin, i - begin);
    if (begin > 0 && slice_equal(line, SLICE(NEEDS_SCRIPTS))) {
      id->must_know = HELLO_KNOWS_SCRIPTS;
    } else if ((result = hello_read(line, &h)) == 0 && begin == 0) {
      id->self = h;
    } else if (result == 0) {
      remember(id, &h);
    }
    begin = i + 1;
  }
  if (result != 0 || begin != text.len || begin == 0) {
    buf_printf(why, "%s/" FILE_NAME " is damaged", id->folder.data);
    result = -1;
  }
  buf_free(&text);
  return result;
}

/* ---- opening ---- */

static int open_folder(struct identity *id, struct buf *why)
{
  if (mkdir(id->folder.data, 0700) != 0 && errno != EEXIST) {
    buf_printf(why, "%s: %s", id->folder.data, strerror(errno));
    return -1;
  }
  id->dir = open(id->folder.data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (id->dir < 0) {
    buf_printf(why, "%s: %s", id->folder.data, strerror(errno));
    return -1;
  }
  id->lock = openat(id->dir, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (id->lock < 0 || flock(id->lock, LOCK_EX | LOCK_NB) != 0) {
    id->is_taken = id->lock >= 0 && errno == EWOULDBLOCK;
    buf_printf(why, id->is_taken ? "%s is in use by another process" : "%s/" LOCK_NAME ": %s", id->folder.data, strerror(errno));
    return -1;
  }
  return 0;
}

int identity_open(struct identity *id, const char *folder, const char *node, const char *cluster, uint64_t random, struct buf *why)
{
  *id = (struct identity){.dir = -1, .lock = -1};
  buf_append(&id->folder, folder, strlen(folder) + 1);
  if (open_folder(id, why) != 0 || load(id, why) != 0) {
    return -1;
  }
  struct hello *self = &id->self;
  if (self->incarnation == 0) {
    snprintf(self->from, sizeof self->from, "%s", node);
    snprintf(self->cluster, sizeof self->cluster, "%s", cluster);
  } else if (strcmp(self->from, node) != 0) {
    buf_printf(why, "%s belongs to node %s, not to %s", folder, self->from, node);
    return -1;
  } else if (cluster[0] != '\0' && strcmp(self->cluster, cluster) != 0) {
    buf_printf(why, "%s belongs to cluster %s, not to %s", folder, self->cluster, cluster);
    return -1;
  }
  durable_disk_clear(id->dir); /* safe, since the folder is locked. On a full disk, it makes room for the identity file */
  if (self->incarnation++ > 0) {
    memmove(self->past + 1, self->past, (HELLO_PAST_MAX - 1) * sizeof *self->past);
    self->past[0] = self->start;
    self->past_count += self->past_count < HELLO_PAST_MAX;
  }
  id->was_downgraded = self->incarnation > 1 && self->knows < HELLO_KNOWS_SCRIPTS;
  self->knows = HELLO_KNOWS_SCRIPTS;
  /* Hellos take numbers from 1 to INT64_MAX. */
  self->start = random >> 1 | 1;
  self->folder = self->incarnation == 1 ? self->start : self->folder;
  if (save(id) != 0) {
    buf_printf(why, "%s/" FILE_NAME " cannot be written: %s", folder, strerror(errno));
    return -1;
  }
  return 0;
}

void identity_close(struct identity *id)
{
  for (size_t i = dict_next(&id->known_peers, 0); i < id->known_peers.cap; i = dict_next(&id->known_peers, i + 1)) {
    free(id->known_peers.slots[i].value);
  }
  dict_free(&id->known_peers);
  buf_free(&id->folder);
  buf_free(&id->why);
  if (id->dir >= 0) {
    close(id->dir);
  }
  if (id->lock >= 0) {
    close(id->lock);
  }
}

/* ---- others ---- */

/* Saves a member's incarnation. 0, or -1: then the former one is kept in memory, too, or the next hello would be accepted although nothing
 * was saved. */
static int write_down(struct identity *id, const struct hello *other)
{
  struct slice name = slice_of(other->from, strlen(other->from));
  struct identity_peer *m = dict_get(&id->known_peers, name);
  struct identity_peer before = m != NULL ? *m : (struct identity_peer){0};
  remember(id, other);
  if (save(id) == 0) {
    return 0;
  }
  if (m != NULL) {
    *m = before;
  } else {
    free(dict_remove(&id->known_peers, name));
  }
  return -1;
}

/* Whether a member with a newer incarnation does not list the known start: it runs on a copy from before that start, and was started often
 * enough to look new. If more starts lie between than a hello lists, the member is believed. */
static bool is_rolled_back(const struct hello *other, const struct identity_peer *m)
{
  uint64_t since = other->incarnation - m->incarnation;
  return since <= other->past_count && other->past[since - 1] != m->start;
}

bool identity_has_met(const struct identity *id, const struct hello *other)
{
  const struct identity_peer *m = dict_get(&id->known_peers, slice_of(other->from, strlen(other->from)));
  return m != NULL && m->folder == other->folder;
}

void identity_refuse_older(struct identity *id)
{
  if (id->must_know == 0) {
    id->must_know = HELLO_KNOWS_SCRIPTS;
    (void)save(id);
  }
}

bool identity_knows(const struct identity *id, const char *other, uint64_t what)
{
  const struct identity_peer *m = dict_get(&id->known_peers, slice_of(other, strlen(other)));
  return m != NULL && m->knows >= what;
}

/* If the copy was met first, the real member is the one that is rejected. Only an operator can tell; the text names the command. */
static const char *refuse_copy(struct identity *id, const struct hello *other, const char *why)
{
  buf_clear(&id->why);
  buf_printf(&id->why, "%s. If that one was the copy, have this one accepted where it is refused: vortex-lua cluster accept HOST:PORT %s%c",
             why, other->from, '\0');
  return id->why.data;
}

const char *identity_reject_reason(struct identity *id, const struct hello *other)
{
  const struct identity_peer *m = dict_get(&id->known_peers, slice_of(other->from, strlen(other->from)));
  if (strcmp(other->cluster, id->self.cluster) != 0) {
    return "it belongs to another cluster";
  }
  if (m == NULL) {
    return id->known_peers.len < MET_MAX ? NULL : "too many members have been met";
  }
  if (other->folder != m->folder) {
    buf_clear(&id->why);
    buf_printf(&id->why,
               "its data folder is not the one it used in this cluster, so votes and entries may be lost. Remove %s and add a member with "
               "a new id%c",
               other->from, '\0');
    return id->why.data;
  }
  if (other->incarnation < m->incarnation || (other->incarnation > m->incarnation && is_rolled_back(other, m))) {
    return refuse_copy(id, other, "its data folder is an old copy: it has been in the cluster with a newer one");
  }
  return other->incarnation > m->incarnation || other->start == m->start
             ? NULL
             : refuse_copy(id, other, "another process runs on a copy of its data folder");
}

const char *identity_admit(struct identity *id, const struct hello *other)
{
  const struct identity_peer *m = dict_get(&id->known_peers, slice_of(other->from, strlen(other->from)));
  const char *why = identity_reject_reason(id, other);
  if (why != NULL || (m != NULL && other->incarnation == m->incarnation && other->knows == m->knows)) {
    return why;
  }
  return write_down(id, other) == 0 ? NULL : "its incarnation cannot be written down here";
}

const char *identity_accept(struct identity *id, const char *other)
{
  const struct identity_peer *m = dict_get(&id->known_peers, slice_of(other, strlen(other)));
  if (m == NULL || m->folder == 0) {
    return "it has not been met here";
  }
  struct hello first = {.incarnation = 1, .start = m->folder, .folder = m->folder};
  snprintf(first.from, sizeof first.from, "%s", other);
  return write_down(id, &first) == 0 ? NULL : "that cannot be written down here";
}
