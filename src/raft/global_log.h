/* What the safety checks know about the whole cluster: every entry that any member ever had, the committed log, and the leader of each
 * term.
 *
 * Each pair of index and term may have only one predecessor; global_log_entry() checks this. By induction, two logs that have an entry
 * with equal index and term are equal up to there (log matching, paper 5.3), so comparing logs means comparing terms. Term 0 is
 * "unknown": the checks can start on a cluster that already has a log. */
#ifndef VORTEX_RAFT_GLOBAL_LOG_H
#define VORTEX_RAFT_GLOBAL_LOG_H

#include "raft/raft.h"

/* An entry. The first one of each index is in the array; others with that index are linked to it. */
struct global_log_cell {
  uint64_t term; /* 0 = free */
  uint64_t prev_term;
  uint64_t hash;
  uint32_t size;
  uint8_t type;
  struct raft_configuration *configuration; /* owned; NULL if the entry is no configuration */
  struct global_log_cell *next;
};

/* A configuration and the index of its entry; 0 = the initial one. */
struct global_log_configuration {
  uint64_t index;
  const struct raft_configuration *configuration;
};

/* One term's leader. */
struct global_log_election {
  uint64_t term;
  uint64_t id;
  uint64_t start;     /* number of the member's process, as in safety_member.start */
  uint64_t committed; /* newest index known to be committed in this term or an earlier one */
};

struct global_log {
  struct global_log_cell *cells; /* of index 1, 2, … */
  size_t cell_cap;
  size_t cell_count;

  uint64_t *committed; /* terms of entries 1, 2, … */
  size_t committed_cap;
  size_t committed_count;

  uint64_t *outcomes; /* hashes of the state after entry 1, 2, …; 0 = unknown */
  size_t outcome_cap;
  size_t outcome_count;

  struct global_log_configuration *configurations; /* committed ones, ascending */
  size_t configuration_cap;
  size_t configuration_count;

  struct raft_configuration **firsts; /* owned: initial configurations, which have no entry */
  size_t first_cap;
  size_t first_count;

  struct global_log_election *elections; /* ascending terms */
  size_t election_cap;
  size_t election_count;
};

void global_log_init(struct global_log *c);
void global_log_free(struct global_log *c);

/* Whether two terms at one index may belong to the same entry. */
static inline bool global_log_same(uint64_t a, uint64_t b)
{
  return a == b || a == 0 || b == 0;
}

/* Term of a committed entry; 0 = not known, or not committed. */
static inline uint64_t global_log_committed_term(const struct global_log *c, uint64_t index)
{
  return index - 1 < c->committed_count ? c->committed[index - 1] : 0;
}

/* Records an entry, and copies its configuration. Returns NULL, or how it differs from what is known, as text. */
const char *global_log_entry(struct global_log *c, uint64_t index, uint64_t prev_term, uint64_t hash, const struct raft_entry *e);

/* A recorded entry; NULL = none. Valid until the next one is recorded. */
const struct global_log_cell *global_log_find(const struct global_log *c, uint64_t index, uint64_t term);

/* Records that the log with these terms is committed through `index`. False: another entry is committed. */
bool global_log_commit(struct global_log *c, const uint64_t *terms, uint64_t index);

/* Records that a log begins with a snapshot, whose state must be committed. False: another entry or configuration is committed. */
bool global_log_begins(struct global_log *c, uint64_t index, uint64_t term, uint64_t made_at,
                       const struct raft_configuration *configuration);

/* The committed configuration at an index; false = none is known. */
bool global_log_configuration_at(const struct global_log *c, uint64_t index, struct global_log_configuration *out);

/* Records a hash of the state after an entry. False: another one is known. 0 is not compared. */
bool global_log_outcome(struct global_log *c, uint64_t index, uint64_t outcome);

/* The election of a term, or NULL. Valid until the next one begins. */
const struct global_log_election *global_log_find_election(const struct global_log *c, uint64_t term);

/* Records the leader of a term that has none. Returns the newest index known to be committed in earlier terms: the leader must have it. */
uint64_t global_log_add_election(struct global_log *c, uint64_t term, uint64_t id, uint64_t start);

/* Records that the leader of a term has committed through an index. */
void global_log_note_commit(struct global_log *c, uint64_t term, uint64_t index);

#endif
