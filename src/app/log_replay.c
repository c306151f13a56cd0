/* Runs a member's script on a node without network, disk or time, and gives it all entries of the log. A log does not record which of its
 * last entries were committed. Leaving one out could lose an acknowledged write, so all are applied. */
#include "app/log_replay.h"

#include <errno.h>
#include <inttypes.h>
#include <lauxlib.h>
#include <lua-cjson.h>
#include <luv/luv.h>
#include <string.h>

#include "app/backup.h"
#include "app/read_file.h"
#include "base/error.h"
#include "base/utf8.h"
#include "cluster/hello.h"
#include "lab/checkers/checkers.h"
#include "lab/run/print.h"
#include "replica/replay.h"
#include "script/script.h"
#include "json/iter.h"
#include "json/write.h"

#define CLUSTER_GROUP "vortex.cluster"

enum {
  PART_BYTES = 1 << 20, /* of a state, per line of a backup */
  SHOWN_BYTES = 200,    /* of a command or a result */
  FILE_MAX_BYTES = 64 << 20,
};

int luaopen_cjson_safe(lua_State *L); /* exported by lua-cjson, missing in its header */

/* A script with its node. */
struct machine {
  struct script *script;
  struct node_behavior behavior;
  struct node *node;
  struct buf error; /* logged errors; shown only if they stop the replay, since those of commands are results */
};

struct member {
  const struct log_replay *replay;
  struct membership membership;
  struct hello self;
  struct buf scripts; /* the file of this name; empty = none */
  struct machine machine;
  lua_Integer active; /* the number of the active script; known behind CLUSTER_GROUP, the first group of a log */
};

/* ---- a node without a world ---- */

static uint64_t env_constant(void *self)
{
  (void)self;
  return NODE_S_NS;
}

static void env_send(void *self, struct slice dest, struct slice line, bool originated)
{
  (void)self, (void)dest, (void)line, (void)originated;
}

static void env_wake_at(void *self, uint64_t deadline_ns)
{
  (void)self, (void)deadline_ns;
}

static void env_log(void *self, enum log_level level, struct slice text)
{
  struct machine *m = self;
  if (level == LOG_ERROR) {
    buf_append_slice(&m->error, text);
    buf_append_char(&m->error, '\n');
  }
}

static int open_nothing(lua_State *L)
{
  lua_newtable(L);
  return 1;
}

static void open_libraries(lua_State *L, void *arg)
{
  static const luaL_Reg loaders[] = {
      {"cjson", luaopen_cjson}, {"cjson.safe", luaopen_cjson_safe}, {"vortex.check.core", checkers_open},
      {"luv", luaopen_luv},     {"vortex.host", open_nothing},      {NULL, NULL},
  };
  (void)arg;
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  luaL_setfuncs(L, loaders, 0);
  lua_pop(L, 1);
}

static bool machine_failed(struct machine *m)
{
  fputs("vortex-lua: log: ", stderr);
  lab_print_text(stderr, buf_slice(&m->error));
  return false;
}

static bool machine_open(struct machine *m, const struct member *member, const char *path, const char *folder)
{
  const struct log_replay *r = member->replay;
  struct node_env env = {.self = m, .now = env_constant, .random = env_constant, .send = env_send, .wake_at = env_wake_at, .log = env_log};
  struct node_config config = node_config_default();
  config.skips = r->skips;
  m->script = script_new(&(struct script_config){
      .path = path, .folder = folder, .argv = r->argv, .argc = r->argc, .preload = CLUSTER_GROUP, .open = open_libraries});
  m->behavior = script_behavior(m->script);
  m->node = node_new(&config, &env, &m->behavior);
  script_attach(m->script, m->node);
  if (script_load(m->script, &m->error) != 0) {
    buf_append_char(&m->error, '\n');
    return machine_failed(m);
  }
  struct buf init = {0};
  buf_printf(&init, "{\"src\":\"vortex\",\"dest\":\"%s\",\"body\":{\"type\":\"init\",\"node_id\":\"%s\",\"node_ids\":[", member->self.from,
             member->self.from);
  for (size_t i = 0; i < member->membership.count; i++) {
    buf_printf(&init, "%s\"%s\"", i > 0 ? "," : "", member->membership.members[i].id);
  }
  buf_append_str(&init, "],\"founders\":");
  membership_write_founders(&member->membership, &init);
  buf_append_str(&init, "}}\n");
  node_receive(m->node, slice_of(init.data, init.len - 1), NODE_S_NS);
  buf_free(&init);
  return !node_failed(m->node) || machine_failed(m);
}

static void machine_close(struct machine *m)
{
  if (m->script != NULL) {
    script_free(m->script);
    node_free(m->node);
  }
  buf_free(&m->error);
}

static struct node_group *machine_group(struct machine *m, struct slice name, const char *which)
{
  struct node_group *g = replay_group(m->node, name);
  if (g == NULL) {
    buf_printf(&m->error, "the log has the group %.*s, which %s does not open at its start\n", (int)name.len, name.ptr, which);
    machine_failed(m);
  }
  return g;
}

static bool machine_state(struct machine *m, struct node_group *g, struct buf *out)
{
  buf_clear(out);
  return m->behavior.snapshot(m->behavior.self, replay_tag(g), out) == 0 || machine_failed(m);
}

/* ---- the folder ---- */

static bool read_in_folder(const struct log_replay *r, const char *name, struct buf *out)
{
  struct buf path = {0};
  buf_printf(&path, "%s/%s", r->folder, name);
  bool good = app_read_file(path.data, FILE_MAX_BYTES, out);
  buf_free(&path);
  return good;
}

/* The states do not depend on it, so any member's id serves if the file is lost. */
static void read_identity(struct member *m)
{
  struct buf text = {0};
  const char *end = read_in_folder(m->replay, "identity", &text) && text.len > 0 ? memchr(text.data, '\n', text.len) : NULL;
  if (end == NULL || hello_read(slice_of(text.data, (size_t)(end - text.data)), &m->self) != 0 || !membership_valid_id(m->self.from)) {
    m->self = (struct hello){0};
    snprintf(m->self.from, sizeof m->self.from, "%s", m->membership.members[0].id);
  }
  buf_free(&text);
}

static bool member_open(struct member *m)
{
  const struct log_replay *r = m->replay;
  if (membership_load(&m->membership, r->dir) != 0 || m->membership.count == 0) {
    lab_print(stderr, "vortex-lua: log: %s/members: %s; a folder of `vortex-lua serve` is expected", r->folder,
              errno == EINVAL ? "it is damaged" : strerror(errno));
    return false;
  }
  read_identity(m);
  bool keeps_script = read_in_folder(r, "scripts", &m->scripts);
  if (!keeps_script && r->script == NULL) {
    lab_print(stderr, "vortex-lua: log: %s keeps no script: name the one that the member ran, behind the folder", r->folder);
    return false;
  }
  return machine_open(&m->machine, m, r->script != NULL ? r->script : "", r->folder);
}

static void member_close(struct member *m)
{
  machine_close(&m->machine);
  membership_free(&m->membership);
  buf_free(&m->scripts);
}

/* The next Raft group of the log; 0 = none. Names with a slash are the driver's own records. */
static unsigned next_group(const struct wal *w, unsigned number)
{
  struct slice name = wal_group_name(w, ++number);
  while (name.len > 0 && memchr(name.ptr, '/', name.len) != NULL) {
    name = wal_group_name(w, ++number);
  }
  return name.len > 0 ? number : 0;
}

/* Only a change of the script leaves a group out. Without one, a missing group means a wrong script. */
static bool is_left_out(struct member *m, struct slice name)
{
  return m->scripts.len > 0 && slice_equal(json_member(buf_slice(&m->scripts), SLICE("changed")), SLICE("true")) &&
         replay_group(m->machine.node, name) == NULL && !node_failed(m->machine.node);
}

/* As next_group(), but passes over groups that are left out, with a warning. */
static unsigned next_used_group(struct member *m, unsigned number)
{
  while ((number = next_group(m->replay->wal, number)) != 0) {
    struct slice name = wal_group_name(m->replay->wal, number);
    if (!is_left_out(m, name)) {
      break;
    }
    lab_print(stderr, "group %.*s: WARNING: its data is left out: the active script does not open it at its start", (int)name.len,
              name.ptr);
  }
  return number;
}

/* A group, with the state of its snapshot. NULL: the reason is on stderr. */
static struct node_group *begin_group(struct member *m, unsigned number, struct wal_group_state *log)
{
  struct slice name = wal_group_name(m->replay->wal, number);
  const char *doubt = replay_doubt(m->replay->wal, name);
  if (doubt != NULL) {
    lab_print(stderr, "group %.*s: WARNING: %s", (int)name.len, name.ptr, doubt);
  }
  wal_state(m->replay->wal, number, log);
  struct node_group *g = machine_group(&m->machine, name, "the script");
  return g != NULL && (replay_begin(g, log) == 0 || machine_failed(&m->machine)) ? g : NULL;
}

static bool apply(struct member *m, struct node_group *g, unsigned number, uint64_t index, struct replay_step *step)
{
  struct wal_entry entry;
  wal_entry(m->replay->wal, number, index, &entry);
  buf_clear(&m->machine.error);
  return replay_next(g, &entry, step) == 0 || machine_failed(&m->machine);
}

/* ---- backups ---- */

/* A new cluster has other members. The group's own rule for backups removes them. `active` gets the active script's number. */
static bool remove_members(struct machine *m, struct buf *state, lua_Integer *active)
{
  lua_State *L = script_lua(m->script);
  luaL_loadstring(L, "local check, group = require 'vortex.check.core', require('vortex.raft').declared_groups[1]\n"
                     "local state = check.thaw(...)\n"
                     "local changing = state.scripts and state.scripts.change\n"
                     "local active = state.scripts and state.scripts.active\n"
                     "return active and active.number or 0, changing, check.freeze(group.snapshot(state), 'state')");
  lua_pushlstring(L, state->data, state->len);
  bool good = lua_pcall(L, 1, 3, 0) == LUA_OK;
  *active = good ? lua_tointeger(L, -3) : 0;
  if (good && lua_toboolean(L, -2)) {
    lab_print(stderr, "WARNING: the script was being changed: see `vortex-lua cluster status` after the restore");
  }
  size_t len;
  const char *text = lua_tolstring(L, -1, &len);
  buf_clear(state);
  buf_append(good ? state : &m->error, text, len);
  lua_pop(L, good ? 3 : 1);
  return good || machine_failed(m);
}

/* Groups replicate independently, so a member can know that a change has ended, and lack a group's part in it. */
static void warn_if_behind(struct member *m, struct slice name)
{
  lua_State *L = script_lua(m->machine.script);
  luaL_loadstring(L, "return require('vortex.upgrade.switch').runs(...)");
  lua_pushlstring(L, name.ptr, name.len);
  if (lua_pcall(L, 1, 1, 0) == LUA_OK && lua_tointeger(L, -1) < m->active) {
    lab_print(stderr,
              "group %.*s: WARNING: it has not switched to the active script: give that to `vortex-lua cluster script` after the restore",
              (int)name.len, name.ptr);
  }
  lua_pop(L, 1);
}

static bool final_state(struct member *m, unsigned number, struct buf *state)
{
  struct wal_group_state log;
  struct replay_step step;
  struct slice name = wal_group_name(m->replay->wal, number);
  struct node_group *g = begin_group(m, number, &log);
  uint64_t committed = replay_committed(m->replay->wal, number);
  uint64_t first = 0, last = 0, count = 0; /* commands behind `committed` */
  bool good = g != NULL;
  for (uint64_t i = log.snapshot_index + 1; good && i <= log.last; i++) {
    good = apply(m, g, number, i, &step);
    if (step.applied && i > committed) {
      first = count++ == 0 ? i : first;
      last = i;
    }
  }
  if (!good || !machine_state(&m->machine, g, state)) {
    return false;
  }
  if (log.last == 0) {
    lab_print(stderr, "group %.*s: WARNING: this member has none of its entries: the state is the initial one", (int)name.len, name.ptr);
  } else if (count == 0) {
    lab_print(stderr, "group %.*s: state of entry %" PRIu64 "; all its commands were committed", (int)name.len, name.ptr, log.last);
  } else {
    lab_print(stderr,
              "group %.*s: state of entry %" PRIu64 "; entries %" PRIu64 " to %" PRIu64 " (%" PRIu64
              " command%s) may never have been acknowledged",
              (int)name.len, name.ptr, log.last, first, last, count, count == 1 ? "" : "s");
  }
  if (slice_equal(name, SLICE(CLUSTER_GROUP))) {
    return remove_members(&m->machine, state, &m->active);
  }
  warn_if_behind(m, name);
  return true;
}

/* Ends the object in `line`, writes it, and begins the next. */
static void write_line(struct buf *line, FILE *file)
{
  buf_append_str(line, "}\n");
  fwrite(line->data, 1, line->len, file);
  line->len = 1;
}

static bool fill_backup(void *arg, FILE *file)
{
  struct member *m = arg;
  const struct wal *w = m->replay->wal;
  struct buf line = {0}, state = {0};
  uint64_t groups = 0, lines = 1;
  bool good = true;
  for (unsigned number = next_group(w, 0); number != 0; number = next_group(w, number)) {
    groups += is_left_out(m, wal_group_name(w, number)) ? 0 : 1;
  }
  buf_append_str(&line, "{\"backup\":1");
  json_add_string(&line, "cluster", slice_of(m->self.cluster, strlen(m->self.cluster)));
  json_add_integer(&line, "groups", groups);
  if (m->scripts.len > 0) {
    json_add_string(&line, "scripts", buf_slice(&m->scripts));
  }
  write_line(&line, file);
  for (unsigned number = next_used_group(m, 0); good && number != 0; number = next_used_group(m, number)) {
    good = final_state(m, number, &state);
    for (size_t at = 0; good && at < state.len; lines++) {
      struct slice part = utf8_cut(slice_of(state.data + at, state.len - at), PART_BYTES);
      json_add_string(&line, "group", wal_group_name(w, number));
      json_add_string(&line, "state", part);
      write_line(&line, file);
      at += part.len;
    }
  }
  if (good) {
    json_add_integer(&line, "end", lines);
    write_line(&line, file);
  }
  buf_free(&line);
  buf_free(&state);
  return good;
}

int log_replay_backup(const struct log_replay *r, const char *path)
{
  struct member m = {.replay = r};
  int status = !member_open(&m) ? EXIT_WRONG : backup_write(path, fill_backup, &m) ? EXIT_CLEAN : EXIT_FOUND;
  if (status == EXIT_CLEAN && m.membership.count > 1) {
    lab_print(stderr, "Writes that the other members acknowledged without this one are not in the backup.");
  }
  member_close(&m);
  return status;
}

/* ---- another script ---- */

struct comparison {
  struct member member;
  struct machine next;
  const char *path;
  struct node_group *group; /* of `next` */
  uint64_t commands;
  struct buf difference; /* the first one, in words */
  struct buf scratch;
};

static void show(struct buf *out, const char *label, long long code, struct slice text)
{
  struct slice shown = utf8_cut(text, SHOWN_BYTES);
  buf_printf(out, "  %-9s", label);
  if (code != 0) {
    buf_printf(out, "error %lld: ", code);
  }
  buf_append_slice(out, shown);
  buf_append_str(out, shown.len < text.len ? "...\n" : "\n");
}

/* Gives the new script the present state, as a change of the script would. */
static bool hand_over(struct comparison *c, struct node_group *from, uint64_t index)
{
  c->commands = 0;
  buf_clear(&c->difference);
  buf_clear(&c->next.error);
  if (!machine_state(&c->member.machine, from, &c->scratch)) {
    return false;
  }
  if (script_adopt(c->next.script, replay_tag(c->group), buf_slice(&c->scratch)) != 0) {
    buf_printf(&c->difference, "%s cannot take the state of entry %" PRIu64 "\n", c->path, index);
    buf_append_slice(&c->difference, buf_slice(&c->next.error));
  }
  return true;
}

/* Errors are compared by their codes, since their texts name files and lines. */
static void compare_step(struct comparison *c, uint64_t index, const struct replay_step *old)
{
  struct node_apply_result result = {.value = &c->scratch};
  buf_clear(&c->scratch);
  buf_clear(&c->next.error);
  c->commands++;
  if (c->next.behavior.apply(c->next.behavior.self, replay_tag(c->group), index, old->command, &result) != 0) {
    buf_printf(&c->difference, "%s cannot apply entry %" PRIu64 "\n", c->path, index);
    show(&c->difference, "command", 0, old->command);
    buf_append_slice(&c->difference, buf_slice(&c->next.error));
  } else if (result.code != old->code || (result.code == 0 && !slice_equal(old->value, buf_slice(&c->scratch)))) {
    buf_printf(&c->difference, "entry %" PRIu64 " has another result with %s\n", index, c->path);
    show(&c->difference, "command", 0, old->command);
    show(&c->difference, "old", old->code, old->value);
    show(&c->difference, "new", result.code, buf_slice(&c->scratch));
  }
}

/* Entries before the last change of the script were written for another one, and do not count. */
static bool compare_group(struct comparison *c, unsigned number, struct slice name)
{
  struct wal_group_state log;
  struct replay_step step;
  struct node_group *g = begin_group(&c->member, number, &log);
  c->group = machine_group(&c->next, name, c->path);
  uint64_t from = log.snapshot_index;
  bool good = g != NULL && c->group != NULL && hand_over(c, g, from);
  for (uint64_t i = from + 1; good && i <= log.last; i++) {
    good = apply(&c->member, g, number, i, &step);
    bool refused = step.code == error_protocol_code(ERROR_UNAVAILABLE) && slice_equal(step.value, SLICE(SCRIPT_CHANGING));
    if (good && step.switched) {
      from = i;
      good = hand_over(c, g, i);
    } else if (good && step.applied && step.version != SCRIPT_SWITCH && !refused && c->difference.len == 0) {
      compare_step(c, i, &step);
    }
  }
  if (good && c->difference.len > 0) {
    printf("group %.*s: ", (int)name.len, name.ptr); /* the script has opened it, so its name is plain */
    lab_print_text(stdout, buf_slice(&c->difference));
  } else if (good && c->commands == 0) {
    lab_print(stdout, "group %.*s: nothing was compared: the log has no command behind entry %" PRIu64, (int)name.len, name.ptr, from);
  } else if (good) {
    lab_print(stdout, "group %.*s: the same results for %" PRIu64 " command%s, entries %" PRIu64 " to %" PRIu64, (int)name.len, name.ptr,
              c->commands, c->commands == 1 ? "" : "s", from + 1, log.last);
  }
  return good && c->difference.len == 0;
}

/* `migrate` gets the id of the old script, and no state names that of the first one. */
static void tell_first_script(struct comparison *c)
{
  lua_State *L = script_lua(c->next.script);
  luaL_loadstring(L, "require('vortex.upgrade.versions').first = require('vortex.core').decode(...).first");
  lua_pushlstring(L, c->member.scripts.data, c->member.scripts.len);
  if (lua_pcall(L, 1, 0, 0) != LUA_OK) { /* the folder keeps no script */
    lua_pop(L, 1);
  }
}

int log_replay_compare(const struct log_replay *r, const char *new_script)
{
  struct comparison c = {.member.replay = r, .path = new_script};
  bool opened = member_open(&c.member) && machine_open(&c.next, &c.member, new_script, NULL);
  bool same = true;
  if (opened) {
    tell_first_script(&c);
  }
  for (unsigned number = opened ? next_used_group(&c.member, 0) : 0; number != 0; number = next_used_group(&c.member, number)) {
    struct slice name = wal_group_name(r->wal, number);
    same &= slice_equal(name, SLICE(CLUSTER_GROUP)) || compare_group(&c, number, name);
  }
  machine_close(&c.next);
  member_close(&c.member);
  buf_free(&c.difference);
  buf_free(&c.scratch);
  return !opened ? EXIT_WRONG : same ? EXIT_CLEAN : EXIT_FOUND;
}
