/* Membership changes by joint consensus (paper 6): any set of voters can be replaced in one change.
 *
 * A change appends at most three configurations:
 *   1. New voters join as learners; other learners are added or removed.
 *   2. Once that is committed and they have caught up (thesis 4.2.1): the joint configuration of old and new voters.
 *   3. Once that is committed: the new configuration alone.
 *
 * A joint configuration contains all that is needed for step 3, so a new leader can finish the change. For this, an old voter that
 * remains as a learner is marked as both. */
#include "base/error.h"
#include "raft/internal.h"

enum {
  GIVE_UP_TIMEOUTS = 10, /* election timeouts without progress of any learner, after which the change is undone */
};

static bool is_suffrage(uint8_t voice)
{
  return voice == RAFT_VOTER || voice == RAFT_OLD_VOTER || voice == RAFT_LEARNER || voice == (RAFT_VOTER | RAFT_OLD_VOTER) ||
         voice == (RAFT_OLD_VOTER | RAFT_LEARNER);
}

bool raft_configuration_valid(const struct raft_configuration *c)
{
  uint64_t last = 0;
  for (size_t i = 0; i < c->count && i < RAFT_MEMBERS_MAX; i++) {
    if (c->members[i].id <= last || !is_suffrage(c->members[i].suffrage)) {
      return false;
    }
    last = c->members[i].id;
  }
  return c->count <= RAFT_MEMBERS_MAX;
}

static uint8_t suffrage_in(const struct raft_configuration *c, uint64_t id)
{
  const struct raft_member *m = raft_configuration_find(c, id);
  return m != NULL ? m->suffrage : 0;
}

/* ---- the three configurations ---- */

/* Step 1: the current voters; all other members of the target are learners. These functions return false if there are more than
 * RAFT_MEMBERS_MAX members. */
static bool with_learners(const struct raft_configuration *now, const struct raft_configuration *target, struct raft_configuration *out)
{
  bool fits = true;
  *out = (struct raft_configuration){0};
  for (size_t i = 0; i < now->count; i++) {
    if (now->members[i].suffrage & RAFT_VOTER) {
      fits &= raft_configuration_set(out, now->members[i].id, RAFT_VOTER);
    }
  }
  for (size_t i = 0; i < target->count; i++) {
    if (suffrage_in(out, target->members[i].id) == 0) {
      fits &= raft_configuration_set(out, target->members[i].id, RAFT_LEARNER);
    }
  }
  return fits;
}

/* Step 2: the target, with the current voters marked as old voters. */
static bool joint_of(const struct raft_configuration *now, const struct raft_configuration *target, struct raft_configuration *out)
{
  bool fits = true;
  *out = *target;
  for (size_t i = 0; i < now->count; i++) {
    if (now->members[i].suffrage & RAFT_VOTER) {
      uint64_t id = now->members[i].id;
      fits &= raft_configuration_set(out, id, suffrage_in(target, id) | RAFT_OLD_VOTER);
    }
  }
  return fits;
}

/* Step 3, derived from the joint configuration alone. */
static void final_of(const struct raft_configuration *joint, struct raft_configuration *out)
{
  *out = (struct raft_configuration){0};
  for (size_t i = 0; i < joint->count; i++) {
    uint8_t voice = joint->members[i].suffrage & (RAFT_VOTER | RAFT_LEARNER);
    if (voice != 0) {
      raft_configuration_set(out, joint->members[i].id, voice);
    }
  }
}

/* Whether there is a voter, and no member has other suffrage than `voices`. */
static bool has_voters(const struct raft_configuration *c, uint8_t voices)
{
  bool any = false;
  for (size_t i = 0; i < c->count; i++) {
    if (c->members[i].suffrage & ~voices) {
      return false;
    }
    any |= c->members[i].suffrage == RAFT_VOTER;
  }
  return any;
}

/* ---- one step after the other ---- */

static bool is_committed(const struct raft *r)
{
  return r->log.committed_configuration + 1 == r->log.configuration_count && raft_log_effective(&r->log)->index <= r->commit;
}

static void append(struct raft *r, const struct raft_configuration *c, enum raft_change_phase phase)
{
  struct raft_configuration copy = *c;
  r->change.phase = phase;
  raft_append_own(r, RAFT_CONFIGURATION, &copy);
  raft_replicate_all(r);
}

static void begin_catching_up(struct raft *r)
{
  r->change.phase = RAFT_CHANGE_CATCH_UP;
  r->change.moved_ns = r->now;
  for (size_t i = 0; i < r->progress_count; i++) {
    struct raft_progress *v = &r->progress[i];
    v->catching_up = v->suffrage == RAFT_LEARNER && suffrage_in(&r->change.target, v->id) == RAFT_VOTER;
    v->caught_up = false;
    v->catch_end = r->log.last;
    v->catch_ns = r->now;
    if (v->catching_up && v->match >= v->catch_end) {
      v->caught_up = true;
    }
  }
}

/* Whether a majority of the target's voters have their logs. Otherwise nothing could be committed any more, and no lost log restored. */
static bool can_decide(struct raft *r, const struct raft_configuration *target)
{
  size_t voters = 0;
  size_t lost = 0;
  for (size_t i = 0; i < target->count; i++) {
    const struct raft_progress *v = raft_progress_find(r, target->members[i].id);
    voters += target->members[i].suffrage == RAFT_VOTER;
    lost += target->members[i].suffrage == RAFT_VOTER && v != NULL && v->log_lost;
  }
  return voters - lost > voters / 2;
}

int raft_change(struct raft *r, const struct raft_configuration *target)
{
  if (r->role != RAFT_LEADER) {
    return ERROR_NOT_LEADER;
  }
  if (!raft_configuration_valid(target) || !has_voters(target, RAFT_VOTER | RAFT_LEARNER)) {
    return ERROR_MALFORMED;
  }
  if (raft_changing(r) || r->transferee != 0 || r->commit < r->noop_index || !can_decide(r, target)) {
    return ERROR_BUSY;
  }
  if (r->disk_full) {
    return ERROR_DISK_FULL;
  }
  const struct raft_configuration *now = raft_configuration(r);
  struct raft_configuration learning;
  struct raft_configuration joint;
  if (!with_learners(now, target, &learning) || !joint_of(now, target, &joint)) {
    return ERROR_MALFORMED;
  }
  if (raft_configuration_equal(now, target)) {
    return 0;
  }
  r->change.before = *now;
  r->change.target = *target;
  if (raft_configuration_equal(&learning, target)) {
    append(r, target, RAFT_CHANGE_FINAL); /* only learners change: no joint configuration needed */
    return 0;
  }
  if (!raft_configuration_equal(&learning, now)) {
    append(r, &learning, RAFT_CHANGE_CATCH_UP);
  }
  begin_catching_up(r);
  raft_change_advance(r);
  return 0;
}

/* Thesis 4.2.1: a catch-up round replicates the entries that were in the log when it began. A learner has caught up when a round takes
 * less than an election timeout: then its remaining entries cannot delay commits for longer. Or when no entries remain: in an idle
 * group, no further round would ever end. */
void raft_change_heard(struct raft *r, struct raft_progress *v)
{
  if (!v->catching_up) {
    return;
  }
  r->change.moved_ns = r->now;
  if (v->match < v->catch_end) {
    return;
  }
  if (v->match >= r->log.last || r->now - v->catch_ns <= r->config.election_timeout_ns) {
    v->caught_up = true;
    r->commit_moved = true; /* run raft_change_advance() at the end of the step */
  }
  v->catch_end = r->log.last;
  v->catch_ns = r->now;
}

static bool all_caught_up(const struct raft *r)
{
  for (size_t i = 0; i < r->progress_count; i++) {
    if (r->progress[i].catching_up && !r->progress[i].caught_up) {
      return false;
    }
  }
  return true;
}

/* Starts the joint configuration once all new voters have caught up. If they make no progress, the previous configuration is restored: a
 * change that never ends would block all later ones. */
static void catch_up(struct raft *r)
{
  struct raft_configuration next;
  if (all_caught_up(r)) {
    joint_of(raft_configuration(r), &r->change.target, &next);
    append(r, &next, RAFT_CHANGE_JOINT);
  } else if (r->now - r->change.moved_ns >= GIVE_UP_TIMEOUTS * r->config.election_timeout_ns) {
    if (raft_configuration_equal(raft_configuration(r), &r->change.before)) {
      r->change.phase = RAFT_CHANGE_NONE;
    } else {
      next = r->change.before;
      append(r, &next, RAFT_CHANGE_FINAL);
    }
  } else {
    return;
  }
  for (size_t i = 0; i < r->progress_count; i++) {
    r->progress[i].catching_up = false;
  }
}

/* Thesis 4.2.2: a leader that is no voter of the new configuration steps down once that is committed. It tells the others the commit
 * index first, and lets the voter with the longest log start an election without waiting for its timeout. */
static void step_down(struct raft *r)
{
  for (size_t i = 0; i < r->progress_count; i++) {
    raft_heartbeat(r, &r->progress[i]);
  }
  struct raft_progress *v = raft_pick_transferee(r);
  if (v != NULL) {
    raft_send(r, RAFT_TIMEOUT_NOW, v->id);
  }
  raft_become_follower(r, r->term, 0);
}

void raft_change_advance(struct raft *r)
{
  if (r->commit < r->noop_index || !is_committed(r)) {
    return;
  }
  if (r->joint) {
    if (!r->disk_full) {
      struct raft_configuration next;
      final_of(raft_configuration(r), &next);
      append(r, &next, RAFT_CHANGE_FINAL);
    }
  } else if (!(r->own_suffrage & RAFT_VOTER)) {
    step_down(r);
  } else if (r->change.phase == RAFT_CHANGE_CATCH_UP) {
    if (!r->disk_full) {
      catch_up(r);
    }
  } else {
    r->change.phase = RAFT_CHANGE_NONE;
  }
}

bool raft_changing(const struct raft *r)
{
  return r->joint || r->change.phase != RAFT_CHANGE_NONE || raft_log_effective(&r->log)->index > r->commit;
}
