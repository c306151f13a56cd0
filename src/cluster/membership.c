/* The member list in memory, as JSON and in the file DIR/members. A list is parsed completely before it replaces the old one. Once the file
 * exists, it counts, not the command line: members may have joined or left since the first start. */
#include "cluster/membership.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "host/atomic_file.h"
#include "json/iter.h"
#include "json/scan.h"
#include "json/write.h"

#define FILE_NAME "members"

void membership_free(struct membership *r)
{
  free(r->members);
  free(r->founders);
  *r = (struct membership){0};
}

bool membership_valid_id(const char *id)
{
  size_t len = strlen(id);
  return len > 0 && len <= MEMBERSHIP_ID_MAX && strspn(id, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-") == len;
}

static struct membership_member *find(const struct membership *r, const char *id)
{
  for (size_t i = 0; i < r->count; i++) {
    if (strcmp(r->members[i].id, id) == 0) {
      return &r->members[i];
    }
  }
  return NULL;
}

const struct membership_member *membership_find(const struct membership *r, const char *id)
{
  return find(r, id);
}

bool membership_set(struct membership *r, const char *id, const struct address *address)
{
  struct membership_member *m = find(r, id);
  if (m == NULL) {
    if (!membership_valid_id(id) || r->count == MEMBERSHIP_MEMBERS_MAX) {
      return false;
    }
    r->members = memory_grow(r->members, &r->cap, r->count + 1, sizeof *r->members);
    m = &r->members[r->count++];
    snprintf(m->id, sizeof m->id, "%s", id);
  }
  m->address = *address;
  return true;
}

static bool add_founder(struct membership *r, const char *id)
{
  if (!membership_valid_id(id) || r->founder_count == MEMBERSHIP_MEMBERS_MAX) {
    return false;
  }
  r->founders = memory_grow(r->founders, &r->founder_cap, r->founder_count + 1, sizeof *r->founders);
  snprintf(r->founders[r->founder_count++], sizeof *r->founders, "%s", id);
  return true;
}

void membership_set_founders(struct membership *r)
{
  r->founder_count = 0;
  for (size_t i = 0; i < r->count; i++) {
    add_founder(r, r->members[i].id);
  }
}

bool membership_check_addresses(const struct membership *r, struct buf *why)
{
  for (size_t i = 0; i < r->count; i++) {
    const struct membership_member *m = &r->members[i];
    if (address_is_wildcard(&m->address)) {
      buf_printf(why, "no other machine can reach %s at ", m->id);
      address_write(&m->address, why);
      buf_append_str(why, ": give the address of its machine. To listen on all interfaces, add --listen");
      return false;
    }
    for (size_t k = 0; k < i; k++) {
      if (address_equal(&m->address, &r->members[k].address)) {
        buf_printf(why, "%s and %s have the same address, ", r->members[k].id, m->id);
        address_write(&m->address, why);
        buf_append_str(why, ": each member needs its own");
        return false;
      }
    }
  }
  return true;
}

bool membership_moves(const struct membership *before, const struct membership *now, const char *id)
{
  const struct membership_member *old = find(before, id);
  const struct membership_member *new = find(now, id);
  return old != NULL && new != NULL && !address_equal(&old->address, &new->address);
}

static void write_difference(struct buf *out, const struct membership_member *m, const char *text)
{
  buf_printf(out, "%s%s=", out->len > 0 ? ", " : "", m->id);
  address_write(&m->address, out);
  buf_append_str(out, text);
}

void membership_compare(const struct membership *known, const struct membership *given, bool all, struct buf *out)
{
  for (size_t i = 0; i < given->count; i++) {
    const struct membership_member *m = &given->members[i];
    const struct membership_member *old = find(known, m->id);
    if (old == NULL && all) {
      write_difference(out, m, " (not known)");
    } else if (old != NULL && !address_equal(&old->address, &m->address)) {
      write_difference(out, m, " (known at ");
      address_write(&old->address, out);
      buf_append_char(out, ')');
    }
  }
  for (size_t i = 0; all && i < known->count; i++) {
    if (find(given, known->members[i].id) == NULL) {
      write_difference(out, &known->members[i], " (known, and not in the list)");
    }
  }
}

/* ---- JSON ---- */

bool membership_read_members(struct membership *r, struct slice json)
{
  struct membership fresh = {0};
  struct buf id = {0};
  struct buf text = {0};
  struct json_iter it;
  struct slice key;
  struct slice value;
  struct address address;
  const char *why;
  bool good = json.len > 0 && json.ptr[0] == '{';
  if (good) {
    json_iter_init(&it, json);
  }
  while (good && json_iter_member(&it, &key, &value)) {
    buf_clear(&id);
    buf_append_slice(&id, key); /* an id with escapes is invalid */
    buf_append_char(&id, '\0');
    good = json_value_c_string(value, &text) && address_parse(text.data, &address, &why) && membership_set(&fresh, id.data, &address);
  }
  buf_free(&id);
  buf_free(&text);
  good = good && fresh.count > 0;
  free(good ? r->members : fresh.members);
  if (good) {
    r->members = fresh.members;
    r->count = fresh.count;
    r->cap = fresh.cap;
  }
  return good;
}

bool membership_read_founders(struct membership *r, struct slice json)
{
  struct membership fresh = {0};
  struct buf id = {0};
  struct json_iter it;
  struct slice value;
  bool good = json.len > 0 && json.ptr[0] == '[';
  if (good) {
    json_iter_init(&it, json);
  }
  while (good && json_iter_element(&it, &value)) {
    good = json_value_c_string(value, &id) && add_founder(&fresh, id.data);
  }
  buf_free(&id);
  good = good && fresh.founder_count > 0;
  free(good ? r->founders : fresh.founders);
  if (good) {
    r->founders = fresh.founders;
    r->founder_count = fresh.founder_count;
    r->founder_cap = fresh.founder_cap;
  }
  return good;
}

void membership_write_members(const struct membership *r, struct buf *out)
{
  for (size_t i = 0; i < r->count; i++) {
    const struct membership_member *m = &r->members[i];
    buf_printf(out, "%s\"%s\":\"", i == 0 ? "{" : ",", m->id);
    address_write(&m->address, out);
    buf_append_char(out, '"');
  }
  buf_append_str(out, r->count == 0 ? "{}" : "}");
}

void membership_write_founders(const struct membership *r, struct buf *out)
{
  for (size_t i = 0; i < r->founder_count; i++) {
    buf_printf(out, "%s\"%s\"", i == 0 ? "[" : ",", r->founders[i]);
  }
  buf_append_str(out, r->founder_count == 0 ? "[]" : "]");
}

void membership_write(const struct membership *r, struct buf *out)
{
  json_add_key(out, "founders");
  membership_write_founders(r, out);
  json_add_integer(out, "version", r->version);
  json_add_key(out, "members");
  membership_write_members(r, out);
}

/* ---- the file ---- */

bool membership_read(struct membership *r, struct slice object)
{
  struct slice founders;
  struct slice version;
  struct slice members;
  int64_t number;
  json_find(object, {SLICE("founders"), &founders}, {SLICE("version"), &version}, {SLICE("members"), &members});
  r->version = json_value_integer(version, &number) && number > 0 ? (uint64_t)number : 0;
  return membership_read_members(r, members) && membership_read_founders(r, founders);
}

static bool read_file(struct membership *r, struct slice text)
{
  struct json_error error;
  return text.len > 0 && json_scan(text, &error) == 0 && membership_read(r, text);
}

int membership_load(struct membership *r, int dir)
{
  struct buf text = {0};
  int result = atomic_file_read(dir, FILE_NAME, &text);
  int error = errno;
  if (result == 0 && !read_file(r, buf_slice(&text))) {
    result = -1;
    error = EINVAL;
  }
  buf_free(&text);
  errno = error;
  return result;
}

int membership_save(const struct membership *r, int dir)
{
  struct buf text = {0};
  buf_append_char(&text, '{');
  membership_write(r, &text);
  buf_append_str(&text, "}\n");
  int result = atomic_file_write(dir, FILE_NAME, buf_slice(&text));
  int error = errno;
  buf_free(&text);
  errno = error;
  return result;
}

const char *membership_open(struct membership *r, int dir, const struct membership *given)
{
  if (membership_load(r, dir) == 0) {
    return NULL;
  }
  if (errno != ENOENT) {
    return strerror(errno);
  }
  if (given->count == 0) {
    return "it is new, and the members are not known: give --cluster or --join";
  }
  r->version = given->version; /* a joining member has it from the cluster; the others recognise it by that */
  for (size_t i = 0; i < given->count; i++) {
    membership_set(r, given->members[i].id, &given->members[i].address);
  }
  for (size_t i = 0; i < given->founder_count; i++) {
    add_founder(r, given->founders[i]);
  }
  return membership_save(r, dir) != 0 ? strerror(errno) : NULL;
}
