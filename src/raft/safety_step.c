/* Checks after each step of a core: its append, its status, new leaders, commits and reads.
 * A commit is judged by the durable logs of all members, which only a simulator can see, not by what the leader believes about them. */
#include "raft/safety_internal.h"

#include "base/memory.h"

/* ---- leaders ---- */

typedef bool (*agrees_fn)(const struct safety_member *m, uint64_t a, uint64_t b);

/* Whether a member holds an entry durably, or did so before it lost its log. A log that was lost counts, since the member votes for
 * nobody until it has the entry again. An acknowledgement during the rejoin does not: the member may have forgotten a vote for another
 * leader. */
static bool holds(const struct safety_member *m, uint64_t index, uint64_t term)
{
  bool held = !m->doubted && safety_log_holds(&m->log, index, term);
  for (size_t i = 0; i < m->lost_count && !held; i++) {
    held = safety_log_holds(&m->lost[i], index, term);
  }
  return held;
}

/* Whether a majority of the voters agrees, and of the old voters in a joint configuration. */
static bool is_quorum(const struct raft_safety *w, const struct raft_configuration *c, agrees_fn agrees, uint64_t a, uint64_t b)
{
  size_t voters = 0;
  size_t old_voters = 0;
  size_t for_new = 0;
  size_t for_old = 0;
  for (size_t i = 0; c != NULL && i < c->count; i++) {
    uint8_t voice = c->members[i].suffrage;
    if (voice & (RAFT_VOTER | RAFT_OLD_VOTER)) {
      const struct safety_member *m = safety_find(w, c->members[i].id);
      bool yes = m != NULL && agrees(m, a, b);
      voters += (voice & RAFT_VOTER) != 0;
      old_voters += (voice & RAFT_OLD_VOTER) != 0;
      for_new += yes && (voice & RAFT_VOTER) != 0;
      for_old += yes && (voice & RAFT_OLD_VOTER) != 0;
    }
  }
  return voters > 0 && for_new * 2 > voters && (old_voters == 0 || for_old * 2 > old_voters);
}

static void check_new_leader(struct raft_safety *w, struct safety_member *m, const struct raft_status *now)
{
  const struct global_log_election *other = global_log_find_election(&w->global_log, now->term);
  if (other != NULL) {
    safety_fail(w, m, 0, "leads in the term of %llu%s (election safety)", (unsigned long long)other->id,
                other->id == m->id ? ", its own earlier life" : "");
    return;
  }
  /* The leader's own vote counts once it is durable. */
  if (m->log.durable_term == now->term && m->log.durable_vote == m->id) {
    safety_cast_ballot(w, m, now->term, m->id);
  }
  uint64_t must_have = global_log_add_election(&w->global_log, now->term, m->id, m->start);
  if (!is_quorum(w, raft_configuration(m->raft), safety_voted_for, now->term, m->id)) {
    safety_fail(w, m, 0, "leads without the durable votes of a majority (election safety)");
  }
  uint64_t has = safety_log_term(&m->log, must_have);
  if (must_have > m->log.last || !global_log_same(has, global_log_committed_term(&w->global_log, must_have))) {
    safety_fail(w, m, must_have, "leads without a committed entry (leader completeness)");
  }
  w->stats.leaders++;
}

/* ---- commitment ---- */

/* Leader completeness (paper 5.4.3) for leaders of later terms that were elected before this commit was known. */
static void check_later_leaders(struct raft_safety *w, const struct safety_member *m, uint64_t term, uint64_t index)
{
  for (size_t i = 0; i < w->member_count; i++) {
    const struct safety_member *later = w->members[i];
    if (later->raft != NULL && later->role == RAFT_LEADER && later->log.term > term &&
        (later->log.last < index || !global_log_same(later->log.terms[index - 1], m->log.terms[index - 1]))) {
      safety_fail(w, later, index, "leads without an entry that %llu has committed in term %llu (leader completeness)",
                  (unsigned long long)m->id, (unsigned long long)term);
    }
  }
}

/* Marks the members whose log is lost as far as the committing leader knows from their answers. */
static void mark_lost_logs(struct raft_safety *w, const struct safety_member *leader)
{
  for (size_t i = 0; i < w->member_count; i++) {
    w->members[i]->doubted = false;
  }
  for (size_t i = 0; i < raft_peer_count(leader->raft); i++) {
    struct raft_peer_status p;
    raft_peer(leader->raft, i, &p);
    struct safety_member *m = safety_find(w, p.id);
    if (m != NULL) {
      m->doubted = p.lost;
    }
  }
}

static void check_leader_commit(struct raft_safety *w, struct safety_member *m, uint64_t term, uint64_t index,
                                const struct raft_configuration *before)
{
  uint64_t entry_term = safety_log_term(&m->log, index);
  if (entry_term != term) {
    safety_fail(w, m, index, "commits through an entry of term %llu (paper 5.4.2)", (unsigned long long)entry_term);
  }
  mark_lost_logs(w, m);
  if (!is_quorum(w, before, holds, index, entry_term) && !is_quorum(w, raft_configuration(m->raft), holds, index, entry_term)) {
    safety_fail(w, m, index, "commits what is not durable on a majority (commitment)");
  }
  if (!global_log_commit(&w->global_log, m->log.terms, index)) {
    safety_fail(w, m, index, "commits another entry than is committed (state machine safety)");
  }
  global_log_note_commit(&w->global_log, term, index);
  check_later_leaders(w, m, term, index);
}

/* Whether the commit index moved by this member's own decision as leader. It may have stepped down in the same step (thesis 4.2.2). */
static bool decides(const struct raft_status *before, const struct raft_status *now, const struct raft_event *event)
{
  bool told = event->type == RAFT_EVENT_SNAPSHOT_RESTORED ||
              (event->type == RAFT_EVENT_RECEIVE && (event->message->type == RAFT_APPEND || event->message->type == RAFT_INSTALL_SNAPSHOT));
  return !told && (now->role == RAFT_LEADER || (before->role == RAFT_LEADER && before->term == now->term));
}

static void check_commit(struct raft_safety *w, struct safety_member *m, const struct raft_status *before, const struct raft_status *now,
                         const struct raft_event *event, const struct raft_configuration *configuration_before)
{
  if (now->commit < m->commit) {
    safety_fail(w, m, now->commit, "commit index goes back from %llu", (unsigned long long)m->commit);
  }
  if (now->commit == m->commit) {
    return;
  }
  m->commit = now->commit;
  if (now->commit > m->log.last) {
    safety_fail(w, m, now->commit, "commits what its log does not have");
  } else if (decides(before, now, event)) {
    check_leader_commit(w, m, now->term, now->commit, configuration_before);
    w->stats.committed = w->global_log.committed_count;
  } else if (now->commit > w->global_log.committed_count) {
    safety_fail(w, m, now->commit, "takes for committed what no leader has committed (commitment)");
  } else if (!global_log_same(global_log_committed_term(&w->global_log, now->commit), safety_log_term(&m->log, now->commit))) {
    safety_fail(w, m, now->commit, "takes for committed another entry than is committed (state machine safety)");
  }
}

/* ---- a step ---- */

/* Checks the answer to a vote request. A candidate whose log is behind gets no vote (paper 5.4.1). This is checked at each vote, since
 * such a vote loses an entry only together with a second fault, which many runs do not have. A pre-vote request changes nothing at the
 * voter (thesis 9.6): if it raised the term, it would depose leaders, which pre-votes are there to prevent. */
static void check_vote(struct raft_safety *w, const struct safety_member *m, const struct raft_status *before,
                       const struct raft_status *now, const struct raft_event *event, const struct raft_update *update)
{
  if (event->type != RAFT_EVENT_RECEIVE || event->message->type != RAFT_REQUEST_VOTE) {
    return;
  }
  const struct raft_message *asks = event->message;
  uint64_t last = asks->request_vote.last_index;
  uint64_t last_term = asks->request_vote.last_term;
  bool behind = last_term < before->last_term || (last_term == before->last_term && last < before->last_index);
  for (size_t i = 0; behind && i < update->message_count; i++) {
    if (update->messages[i].type == RAFT_VOTE_RESPONSE && update->messages[i].vote.granted) {
      safety_fail(w, m, before->last_index, "votes for %llu, whose log is behind: it ends at %llu, of term %llu (paper 5.4.1)",
                  (unsigned long long)asks->from, (unsigned long long)last, (unsigned long long)last_term);
    }
  }
  if (asks->request_vote.pre && (now->term != before->term || now->vote != before->vote || now->role != before->role)) {
    safety_fail(w, m, 0, "changed its term, vote or role on a pre-vote request (was in term %llu)", (unsigned long long)before->term);
  }
}

static void check_append(struct raft_safety *w, struct safety_member *m, const struct raft_status *before, const struct raft_status *now,
                         const struct raft_storage_append *a)
{
  uint64_t at = 0;
  if (a->truncate_from != 0 && before->role == RAFT_LEADER && before->term == now->term) {
    safety_fail(w, m, a->truncate_from, "a leader truncates its log (leader append-only)");
  }
  if (a->truncate_from != 0 && a->truncate_from <= m->commit) {
    safety_fail(w, m, a->truncate_from, "truncates what is committed, up to %llu", (unsigned long long)m->commit);
  }
  const char *wrong = safety_log_append(&m->log, &w->global_log, a, m->hash, m->arg, &at);
  if (wrong != NULL) {
    safety_fail(w, m, at, "%s", wrong);
  }
}

/* A member's status must match what it has appended and what has become durable. */
void safety_check_status(struct raft_safety *w, const struct safety_member *m, const struct raft_status *now)
{
  const struct safety_log *l = &m->log;
  if (now->term != l->term || now->vote != l->vote) {
    safety_fail(w, m, 0, "term %llu and vote %llu were not appended", (unsigned long long)now->term, (unsigned long long)now->vote);
  }
  if (now->last_index != l->last || now->last_term != safety_log_term(l, l->last)) {
    safety_fail(w, m, now->last_index, "its last entry, of term %llu, was not appended", (unsigned long long)now->last_term);
  }
  if (now->durable_term != l->durable_term || now->durable_vote != l->durable_vote) {
    safety_fail(w, m, 0, "takes term %llu and vote %llu for durable", (unsigned long long)now->durable_term,
                (unsigned long long)now->durable_vote);
  }
  /* A snapshot is durable before it replaces entries, so those need not be. */
  if (now->durable_index > l->snapshot &&
      (now->durable_index > l->last || !safety_log_holds(l, now->durable_index, safety_log_term(l, now->durable_index)))) {
    safety_fail(w, m, now->durable_index, "takes for durable what is not");
  }
}

void safety_check_configuration(struct raft_safety *w, const struct safety_member *m, const struct raft_status *now, bool compare)
{
  struct global_log_configuration effective = safety_log_configuration(&m->log, m->log.last);
  struct global_log_configuration committed = safety_log_configuration(&m->log, now->commit);
  if (now->configuration_index != effective.index) {
    safety_fail(w, m, effective.index, "the effective configuration is taken to be that of index %llu",
                (unsigned long long)now->configuration_index);
  }
  if (now->committed_configuration_index != committed.index) {
    safety_fail(w, m, committed.index, "the committed configuration is taken to be that of index %llu",
                (unsigned long long)now->committed_configuration_index);
  }
  if (!compare) {
    return;
  }
  const struct global_log_configuration of[] = {effective, committed};
  const struct raft_configuration *said[] = {raft_configuration(m->raft), raft_committed_configuration(m->raft)};
  for (size_t i = 0; i < 2; i++) {
    if (!raft_configuration_equal(of[i].configuration, said[i])) {
      safety_fail(w, m, of[i].index, "the %s configuration has other members than the log says", i == 0 ? "effective" : "committed");
    }
  }
}

static void check_read(struct raft_safety *w, struct safety_member *m, uint64_t through, uint64_t index)
{
  if (through > m->read_context) {
    safety_fail(w, m, index, "answers read %llu, which was not begun", (unsigned long long)through);
  }
  if (index > w->global_log.committed_count) {
    safety_fail(w, m, index, "lets reads wait for what is not committed");
  }
  for (; m->read_head < m->read_count && m->reads[m->read_head].context <= through; m->read_head++) {
    if (index < m->reads[m->read_head].floor) {
      safety_fail(w, m, index, "read %llu may miss what was committed when it began, up to %llu (linearizable reads)",
                  (unsigned long long)m->reads[m->read_head].context, (unsigned long long)m->reads[m->read_head].floor);
    }
  }
  if (m->read_head == m->read_count) {
    m->read_head = m->read_count = 0;
  }
}

static void begin_read(struct raft_safety *w, struct safety_member *m, uint64_t context)
{
  m->reads = memory_grow(m->reads, &m->read_cap, m->read_count + 1, sizeof *m->reads);
  m->reads[m->read_count++] = (struct safety_read){.context = context, .floor = w->global_log.committed_count};
  m->read_context = context;
}

void raft_safety_stepped(struct raft_safety *w, uint64_t id, const struct raft_status *before, const struct raft_event *event,
                         const struct raft_update *update)
{
  struct safety_member *m = safety_find(w, id);
  w->stats.steps++;
  if (safety_failed(w) || m == NULL || m->raft == NULL) {
    return;
  }
  const char *wrong = raft_failure(m->raft);
  if (wrong != NULL || (wrong = raft_check_invariants(m->raft, before)) != NULL) {
    safety_fail(w, m, 0, "%s", wrong);
    return;
  }
  struct raft_status now;
  raft_status(m->raft, &now);
  struct global_log_configuration configuration_before = safety_log_configuration(&m->log, m->log.last);
  if (event->type == RAFT_EVENT_PERSISTED) {
    safety_log_persist(&m->log, &w->global_log, event->sequence);
  } else if (event->type == RAFT_EVENT_READ) {
    begin_read(w, m, event->context);
  }
  if (update->append.sequence != 0) {
    check_append(w, m, before, &now, &update->append);
    if (safety_failed(w)) {
      return;
    }
  }
  safety_check_status(w, m, &now);
  check_vote(w, m, before, &now, event, update);
  m->role = now.role;
  if (now.role == RAFT_LEADER && (before->role != RAFT_LEADER || before->term != now.term)) {
    check_new_leader(w, m, &now);
  }
  bool committed = now.commit != m->commit;
  check_commit(w, m, before, &now, event, configuration_before.configuration);
  if (committed || update->append.sequence != 0 || update->configuration_changed) {
    safety_check_configuration(w, m, &now, update->configuration_changed);
  }
  if (update->read.through != 0) {
    check_read(w, m, update->read.through, update->read.index);
  }
}
