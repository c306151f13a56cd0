/* Compares the members' reports of a mark. The leader does so, and all members adopt its verdict and say it.
 *
 * A member is excluded only if its own hash is not the one that a majority of all voters has reported for the same mark. Excluded
 * members report nothing, so a majority always remains. Different results with equal states exclude nobody: a list in the order of
 * `pairs` is a correct answer on every member. */
#include "node/wire.h"
#include "replica/raft_internal.h"
#include "json/iter.h"

/* ---- words ---- */

static void write_names(const struct node_group *g, const struct raft_configuration *members, struct buf *out)
{
  struct buf text = {0};
  wire_encode_configuration(&text, members, &g->groups->wire);
  buf_append_slice(out, json_member(buf_slice(&text), SLICE("voters")));
  buf_free(&text);
}

static void describe(const struct node_group *g, struct buf *out)
{
  const struct verdict *v = &g->marks.verdict;
  struct buf names = {0};
  struct json_iter it;
  struct slice name;
  buf_printf(out, "raft %s: replicas differ at entry %llu: ", g->name.data, (unsigned long long)g->marks.since);
  write_names(g, &v->members, &names);
  json_iter_init(&it, buf_slice(&names));
  for (const char *before = ""; json_iter_element(&it, &name); before = ", ") {
    buf_printf(out, "%s%.*s", before, (int)name.len - 2, name.ptr + 1);
  }
  buf_free(&names);
  if (v->kind == VERDICT_RESULTS) {
    buf_printf(out, " got %s from apply. The states are equal, so all go on",
               v->split ? "different results" : "other results than the majority");
  } else if (v->split) {
    buf_append_str(out, " have different states. No majority has the same, so all go on, and answers depend on the member");
  } else {
    buf_printf(out, " %s another state than the majority", v->members.count == 1 ? "has" : "have");
  }
}

void verdict_write_status(const struct node_group *g, struct buf *out)
{
  struct verdict v = g->marks.verdict;
  struct buf text = {0};
  bool excluded = group_is_excluded(g);
  json_add_integer(out, "compared", v.index);
  if (excluded) {
    v = (struct verdict){.kind = VERDICT_STATE};
    raft_configuration_set(&v.members, g->groups->self, RAFT_VOTER);
    repair_describe(g, &text);
  } else if (v.kind != VERDICT_EQUAL) {
    describe(g, &text);
  } else {
    return;
  }
  wire_write_field(out, ",\"difference\":{\"entry\":", excluded ? g->repair.mark : g->marks.since);
  json_add_string(out, "of", v.kind == VERDICT_STATE ? SLICE("state") : SLICE("results"));
  json_add_key(out, "members");
  write_names(g, &v.members, out);
  json_add_bool(out, "majority", !v.split);
  json_add_bool(out, "excluded", excluded);
  json_add_string(out, "text", buf_slice(&text));
  buf_append_char(out, '}');
  buf_free(&text);
}

/* ---- consequences ---- */

static void log_verdict(const struct node_group *g)
{
  const struct verdict *v = &g->marks.verdict;
  struct buf text = {0};
  if (v->kind == VERDICT_EQUAL) {
    node_log(g->groups->node, LOG_INFO, "raft %s: the replicas compared at entry %llu are equal", g->name.data,
             (unsigned long long)v->index);
    return;
  }
  describe(g, &text);
  node_log_text(g->groups->node, v->kind == VERDICT_STATE ? LOG_ERROR : LOG_WARN, buf_slice(&text));
  buf_free(&text);
}

static void adopt(struct node_group *g, const struct verdict *v)
{
  struct marks *m = &g->marks;
  bool news = v->kind != m->verdict.kind || v->split != m->verdict.split || !raft_configuration_equal(&v->members, &m->verdict.members);
  if (news || v->index != m->verdict.index || v->hash != m->verdict.hash) {
    marks_announce(g);
  }
  m->since = v->kind != m->verdict.kind ? v->index : m->since;
  m->verdict = *v;
  if (news) {
    log_verdict(g);
  }
  if (v->hash == 0 || m->own.index != v->index || m->own.hash == 0) {
    return;
  }
  if (m->own.hash == v->hash) {
    m->confirmed = v->index;
  } else {
    repair_begin(g, v->index);
  }
}

/* ---- comparing: `values` has one value for each member of the configuration, 0 = unknown ---- */

static bool has_majority(const struct raft_configuration *c, const uint64_t *values, uint64_t value, uint8_t suffrage)
{
  size_t all = 0;
  size_t equal = 0;
  for (size_t i = 0; i < c->count; i++) {
    all += (c->members[i].suffrage & suffrage) != 0;
    equal += (c->members[i].suffrage & suffrage) != 0 && values[i] == value;
  }
  return all == 0 || equal > all / 2;
}

/* Adds the members that differ to the verdict. Returns the majority's value; 0 = none. */
static uint64_t compare(const struct raft_configuration *c, const uint64_t *values, struct verdict *v)
{
  uint64_t majority = 0;
  uint64_t last = 0;
  bool differ = false;
  for (size_t i = 0; i < c->count; i++) {
    if (values[i] != 0 && values[i] != last) {
      differ |= last != 0;
      last = values[i];
      majority = has_majority(c, values, last, RAFT_VOTER) && has_majority(c, values, last, RAFT_OLD_VOTER) ? last : majority;
    }
  }
  for (size_t i = 0; differ && i < c->count; i++) {
    if (values[i] != 0 && values[i] != majority) {
      raft_configuration_set(&v->members, c->members[i].id, RAFT_VOTER);
    }
  }
  v->split = differ && majority == 0;
  return majority;
}

void verdict_reach(struct node_group *g, bool patient)
{
  struct marks *m = &g->marks;
  const struct raft_configuration *c = raft_configuration(g->raft);
  const struct mark_peer self = {.report = m->own, .excluded = group_is_excluded(g)};
  struct verdict v = {.index = m->placed, .kind = VERDICT_STATE};
  uint64_t hashes[RAFT_MEMBERS_MAX] = {0};
  uint64_t digests[RAFT_MEMBERS_MAX] = {0};
  size_t reports = 0;
  size_t hashed = 0;
  for (size_t i = 0; i < c->count; i++) {
    const struct mark_peer *p = c->members[i].id == g->groups->self ? &self : map_get(&m->peers, c->members[i].id);
    if (p != NULL && p->excluded) {
      raft_configuration_set(&v.members, c->members[i].id, RAFT_VOTER);
    } else if (p != NULL && p->report.index == v.index) {
      hashes[i] = p->report.hash;
      digests[i] = p->report.digest;
      reports++;
      hashed += hashes[i] != 0;
    }
  }
  size_t excluded = v.members.count;
  bool complete = hashed + excluded == c->count;
  v.hash = compare(c, hashes, &v);
  if (v.members.count == 0) {
    compare(c, digests, &v);
    v.kind = v.members.count > 0 ? VERDICT_RESULTS : VERDICT_EQUAL;
  }
  bool convicts = v.kind == VERDICT_STATE && v.hash != 0 && v.members.count > excluded;
  if (patient && !complete && !convicts) {
    return;
  }
  /* A member was busy with another child. Without its hash, a known difference of states is not taken back. */
  bool lacks_hash = hashed < reports && v.kind != VERDICT_STATE;
  m->settled = complete;
  m->incomplete = hashed < reports;
  if ((hashed >= 2 || v.kind != VERDICT_EQUAL) && !(lacks_hash && m->verdict.kind == VERDICT_STATE)) {
    adopt(g, &v);
  }
}

/* ---- in notes ---- */

void verdict_write(const struct node_group *g, struct buf *out)
{
  const struct verdict *v = &g->marks.verdict;
  json_add_integer(out, "at", v->index);
  json_add_integer(out, "hash", v->hash);
  if (v->kind != VERDICT_EQUAL) {
    json_add_bool(out, "split", v->split);
    json_add_key(out, v->kind == VERDICT_STATE ? "state" : "results");
    wire_encode_configuration(out, &v->members, &g->groups->wire);
  }
}

void verdict_read(struct node_group *g, struct slice note)
{
  struct slice at, hash, split, state, results;
  json_find(note, {SLICE("at"), &at}, {SLICE("hash"), &hash}, {SLICE("split"), &split}, {SLICE("state"), &state},
            {SLICE("results"), &results});
  struct slice members = state.len > 0 ? state : results;
  struct verdict v = {
      .kind = state.len > 0     ? VERDICT_STATE
              : results.len > 0 ? VERDICT_RESULTS
                                : VERDICT_EQUAL,
      .split = slice_equal(split, SLICE("true")),
  };
  if (at.len > 0 && hash.len > 0 && wire_read_number(at, &v.index) && wire_read_number(hash, &v.hash) && v.index <= g->commit &&
      v.index >= g->marks.verdict.index && (members.len == 0 || wire_decode_configuration(members, &v.members, &g->groups->wire) == 0)) {
    adopt(g, &v);
  }
}
