/* Receiver side of AppendEntries (paper, figure 2) and InstallSnapshot (figure 13).
 * An acknowledgement carries the sequence that makes its entries durable: the message waits for that, not the core. */
#include <string.h>

#include "raft/internal.h"

#define FULL_BYTES_MAX (64u << 10) /* bytes of commands that a full log accepts to reach a leader's no-op */

/* ---- answers ---- */

static struct raft_message *answer(struct raft *r, const struct raft_message *m)
{
  struct raft_message *reply = raft_send(r, RAFT_APPEND_RESPONSE, m->from);
  reply->send_after = raft_hard_state_wait(r);
  reply->appended.session = m->append.session;
  reply->appended.incarnation = r->config.incarnation;
  reply->appended.round = m->append.round;
  reply->appended.lost = r->rejoin.lost;
  reply->appended.full = r->disk_full;
  reply->appended.rejected = false;
  reply->appended.match = 0;
  reply->appended.hint = 0;
  reply->appended.hint_term = 0;
  return reply;
}

/* Acknowledges the log up to `match`. at_once: a heartbeat is answered without waiting for the disk, so it acknowledges only what is
 * durable already. Otherwise a leader would take a member with a slow disk for dead. */
static void accept(struct raft *r, const struct raft_message *m, uint64_t match, bool at_once)
{
  if (at_once && match > r->log.durable_index) {
    match = r->log.durable_index;
  }
  uint64_t covers = raft_log_sequence_for(&r->log, match);
  struct raft_message *reply = answer(r, m);
  reply->appended.match = match;
  if (covers > reply->send_after) {
    reply->send_after = covers;
  }
}

/* Rejects an append, with a hint that lets the leader skip whole terms (paper 5.3, end). The hint is never below the commit index:
 * committed entries match those of every leader. */
static void reject(struct raft *r, const struct raft_message *m)
{
  const struct raft_log *log = &r->log;
  uint64_t hint = raft_log_find_conflict_by_term(log, m->append.prev_index - 1, m->append.prev_term);
  if (hint < r->commit) {
    hint = r->commit;
  }
  struct raft_message *reply = answer(r, m);
  reply->appended.rejected = true;
  reply->appended.hint = hint;
  reply->appended.hint_term = raft_log_term(log, hint);
}

static void answer_chunk(struct raft *r, const struct raft_message *m, uint64_t offset, bool done)
{
  struct raft_message *reply = raft_send(r, RAFT_INSTALL_SNAPSHOT_RESPONSE, m->from);
  reply->send_after = raft_hard_state_wait(r);
  reply->installed.session = m->install.session;
  reply->installed.incarnation = r->config.incarnation;
  reply->installed.index = m->install.index;
  reply->installed.offset = offset;
  reply->installed.done = done;
  reply->installed.lost = r->rejoin.lost;
  reply->installed.round = m->install.round;
  if (done) {
    uint64_t covers = raft_log_sequence_for(&r->log, m->install.index);
    reply->send_after = covers > reply->send_after ? covers : reply->send_after;
  }
}

/* Answers a leader of an earlier term with the current one, so that it steps down. It may have missed the election. */
void raft_refuse_old_leader(struct raft *r, const struct raft_message *m)
{
  if (m->type == RAFT_INSTALL_SNAPSHOT) {
    answer_chunk(r, m, 0, false);
  } else {
    answer(r, m)->appended.rejected = true;
  }
}

/* ---- appends ---- */

/* Whether the entries are possible in a message of this term: terms do not decrease, and configurations are valid. */
static bool make_sense(const struct raft_message *m)
{
  uint64_t term = m->append.prev_term;
  const struct raft_entry *e = m->append.entries;
  if (m->append.count > 0 && e == NULL) {
    return false;
  }
  for (size_t i = 0; i < m->append.count; i++) {
    if (e[i].term < term || e[i].type > RAFT_CONFIGURATION) {
      return false;
    }
    if (e[i].type == RAFT_CONFIGURATION && (e[i].configuration == NULL || !raft_configuration_valid(e[i].configuration))) {
      return false;
    }
    term = e[i].term;
  }
  return term <= m->term && (m->append.count == 0 || e[0].term > 0);
}

/* Figure 2, AppendEntries 2: whether the log contains prev_index with prev_term. Compacted entries are committed, so they match every
 * leader. */
static bool matches_previous(struct raft *r, const struct raft_message *m)
{
  uint64_t prev = m->append.prev_index;
  if (prev > r->log.last) {
    return false;
  }
  if (!raft_log_knows(&r->log, prev)) {
    return true; /* compacted */
  }
  if (raft_log_term(&r->log, prev) == m->append.prev_term) {
    return true;
  }
  if (prev <= r->commit && prev > 0) {
    raft_fail(r, "member %llu has (%llu, term %llu), here committed of term %llu", (unsigned long long)m->from, (unsigned long long)prev,
              (unsigned long long)m->append.prev_term, (unsigned long long)raft_log_term(&r->log, prev));
  }
  return prev == 0;
}

/* Number of the append's entries that the log already has. */
static size_t count_present(const struct raft *r, const struct raft_message *m)
{
  const struct raft_log *log = &r->log;
  uint64_t index = m->append.prev_index + 1;
  size_t i = 0;
  while (i < m->append.count && index + i <= log->last &&
         (!raft_log_knows(log, index + i) || raft_log_term(log, index + i) == m->append.entries[i].term)) {
    i++;
  }
  return i;
}

/* Number of the append's entries that are accepted. A full log accepts only what a new leader needs to commit its no-op, with a few
 * commands before it: without a committed no-op, nothing could be read either. */
static size_t count_accepted(const struct raft *r, const struct raft_message *m, size_t here)
{
  size_t end = here;
  uint64_t bytes = 0;
  if (!r->disk_full) {
    return m->append.count;
  }
  for (size_t i = here; i < m->append.count && bytes <= (r->log_reserve_low ? 0 : FULL_BYTES_MAX); i++) {
    end = m->append.entries[i].type == RAFT_NOOP ? i + 1 : end;
    bytes += m->append.entries[i].size;
  }
  return end;
}

/* Figure 2, AppendEntries 3 and 4: appends entries `skip` … `end` - 1 of the message, after deleting the ones that conflict. */
static bool append_entries(struct raft *r, const struct raft_message *m, size_t skip, size_t end)
{
  uint64_t first = m->append.prev_index + 1 + skip;
  size_t count = end - skip;
  struct raft_storage_append *a = &r->update->append;
  if (first <= r->commit) {
    raft_fail(r, "member %llu sends (%llu, term %llu), here committed of term %llu", (unsigned long long)m->from, (unsigned long long)first,
              (unsigned long long)m->append.entries[skip].term, (unsigned long long)raft_log_term(&r->log, first));
    return false;
  }
  bool reconfigured = false;
  if (first <= r->log.last) {
    a->truncate_from = first;
    if (r->leader_match >= first) {
      r->leader_match = first - 1;
    }
    reconfigured = raft_log_truncate(&r->log, first);
  }
  raft_ensure_append(r);
  struct raft_entry *entries = raft_entries(r, count);
  memcpy(entries, m->append.entries + skip, count * sizeof *entries);
  a->first = first;
  a->count = count;
  a->skip = skip;
  reconfigured |= raft_log_append(&r->log, entries, count);
  if (reconfigured) {
    raft_switch_configuration(r);
  }
  return true;
}

void raft_on_append(struct raft *r, const struct raft_message *m)
{
  if (!raft_update_leader(r, m->from) || !make_sense(m)) {
    return;
  }
  if (!matches_previous(r, m)) {
    if (r->failure[0] == 0) {
      reject(r, m);
    }
    return;
  }
  size_t here = m->append.prev_index == r->log.last ? 0 : count_present(r, m);
  uint64_t match = m->append.prev_index + here;
  size_t end = count_accepted(r, m, here);
  if (here < end) {
    if (!append_entries(r, m, here, end)) {
      return;
    }
    match = m->append.prev_index + end;
  }
  if (match > r->leader_match) {
    r->leader_match = match;
  }
  /* Figure 2, AppendEntries 5. leader_match instead of the last new entry: a heartbeat that has overtaken entries may commit what
   * earlier appends of this leader have matched. */
  uint64_t commit = m->append.commit < r->leader_match ? m->append.commit : r->leader_match;
  if (commit > r->commit) {
    raft_commit_to(r, commit);
  }
  accept(r, m, match, m->append.count == 0);
}

/* ---- snapshots ---- */

static bool chunk_makes_sense(const struct raft_message *m)
{
  const struct raft_configuration *c = m->install.configuration;
  return m->install.index > 0 && m->install.index < RAFT_NUMBER_MAX && m->install.size < RAFT_NUMBER_MAX && m->install.log_term > 0 &&
         m->install.log_term <= m->term && m->install.offset <= m->install.size &&
         m->install.length <= m->install.size - m->install.offset && (m->install.length > 0 || m->install.size == 0) &&
         m->install.configuration_index <= m->install.index && c != NULL && c->count > 0 && raft_configuration_valid(c);
}

/* Whether the chunk belongs to the snapshot that is being received. */
static bool is_of_incoming(const struct raft *r, const struct raft_message *m)
{
  const struct raft_incoming_snapshot *in = &r->incoming;
  return in->active && in->from == m->from && in->session == m->install.session && in->index == m->install.index &&
         in->log_term == m->install.log_term && in->size == m->install.size;
}

void raft_on_install(struct raft *r, const struct raft_message *m)
{
  if (!raft_update_leader(r, m->from) || !chunk_makes_sense(m)) {
    return;
  }
  struct raft_incoming_snapshot *in = &r->incoming;
  if (m->install.index <= r->commit) {
    if (in->index <= r->commit && !in->complete) {
      in->active = false;
    }
    answer_chunk(r, m, m->install.size, true);
    return;
  }
  if (!is_of_incoming(r, m)) {
    if (in->active && in->complete) {
      return; /* the caller is still restoring a snapshot, which this one would overwrite */
    }
    *in = (struct raft_incoming_snapshot){.active = true,
                                          .from = m->from,
                                          .session = m->install.session,
                                          .index = m->install.index,
                                          .log_term = m->install.log_term,
                                          .size = m->install.size};
  }
  if (in->complete || m->install.offset != in->offset) {
    answer_chunk(r, m, in->offset, false);
    return;
  }
  struct raft_chunk *chunk = &r->update->chunk;
  in->offset += m->install.length;
  in->complete = in->offset == in->size;
  in->configuration_index = m->install.configuration_index;
  in->configuration = *m->install.configuration;
  chunk->present = true;
  chunk->last = in->complete;
  chunk->index = in->index;
  chunk->log_term = in->log_term;
  chunk->size = in->size;
  chunk->offset = m->install.offset;
  chunk->length = m->install.length;
  chunk->configuration_index = in->configuration_index;
  chunk->configuration = &in->configuration;
  answer_chunk(r, m, in->offset, false);
}

/* Figure 13, 6 and 7: a log that contains the snapshot's last entry keeps the entries after it; any other log is discarded. */
static void restore_snapshot(struct raft *r, const struct raft_incoming_snapshot *in)
{
  struct raft_log *log = &r->log;
  struct raft_storage_append *a = &r->update->append;
  if (r->role != RAFT_FOLLOWER) {
    raft_become_follower(r, r->term, 0); /* the votes were collected for another configuration */
  }
  bool matches = in->index <= log->last && raft_log_term(log, in->index) == in->log_term;
  if (matches) {
    raft_log_compact(log, in->index, in->size, log->first);
  } else {
    raft_log_reset(log, in->index, in->log_term);
    log->snapshot_size = in->size;
    r->leader_match = 0;
  }
  raft_log_set_base(log, &in->configuration, in->configuration_index);
  if (log->durable_index < in->index) {
    log->durable_index = in->index;
  }
  r->hard_state_sequence = raft_ensure_append(r);
  a->snapshot = true;
  a->reset = !matches;
  a->snapshot_index = in->index;
  a->snapshot_term = in->log_term;
  a->first_kept = log->first;
  raft_switch_configuration(r);
  raft_commit_to(r, in->index);
}

void raft_snapshot_restored(struct raft *r, uint64_t index, bool ok)
{
  struct raft_incoming_snapshot *in = &r->incoming;
  if (!in->active || !in->complete || in->index != index) {
    return;
  }
  /* Answers as if the leader had just repeated the last chunk: this tells it the result. */
  struct raft_message asked = {.type = RAFT_INSTALL_SNAPSHOT, .from = in->from, .install = {.session = in->session, .index = index}};
  bool ask_again = !ok && index > r->commit;
  if (ask_again) {
    in->complete = false;
    in->offset = 0;
  } else {
    in->active = false;
    if (index > r->commit) {
      restore_snapshot(r, in);
    }
  }
  if (r->leader == asked.from) {
    answer_chunk(r, &asked, ask_again ? 0 : in->size, !ask_again);
  }
}
