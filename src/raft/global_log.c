/* Every entry and configuration that any member of a simulated cluster ever had, by index and term. Nothing is removed when members
 * compact their logs. */
#include "raft/global_log.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"

void global_log_init(struct global_log *c)
{
  *c = (struct global_log){0};
}

void global_log_free(struct global_log *c)
{
  for (size_t i = 0; i < c->cell_count; i++) {
    free(c->cells[i].configuration);
    for (struct global_log_cell *cell = c->cells[i].next, *next; cell != NULL; cell = next) {
      next = cell->next;
      free(cell->configuration);
      free(cell);
    }
  }
  for (size_t i = 0; i < c->first_count; i++) {
    free(c->firsts[i]);
  }
  free(c->cells);
  free(c->committed);
  free(c->outcomes);
  free(c->configurations);
  free(c->firsts);
  free(c->elections);
  *c = (struct global_log){0};
}

/* ---- entries ---- */

static struct raft_configuration *copy_configuration(const struct raft_configuration *from)
{
  if (from == NULL) {
    return NULL;
  }
  struct raft_configuration *to = memory_zeroed(1, sizeof *to);
  to->count = from->count;
  memcpy(to->members, from->members, from->count * sizeof from->members[0]);
  return to;
}

/* The cell of an entry. A new one has term 0. */
static struct global_log_cell *cell_of(struct global_log *c, uint64_t index, uint64_t term)
{
  if (index > c->cell_count) {
    c->cells = memory_grow(c->cells, &c->cell_cap, index, sizeof *c->cells);
    memset(&c->cells[c->cell_count], 0, (index - c->cell_count) * sizeof *c->cells);
    c->cell_count = index;
  }
  struct global_log_cell *cell = &c->cells[index - 1];
  while (cell->term != term && cell->term != 0) {
    if (cell->next == NULL) {
      cell->next = memory_zeroed(1, sizeof *cell);
    }
    cell = cell->next;
  }
  return cell;
}

const char *global_log_entry(struct global_log *c, uint64_t index, uint64_t prev_term, uint64_t hash, const struct raft_entry *e)
{
  struct global_log_cell *cell = cell_of(c, index, e->term);
  if (cell->term == 0) {
    cell->term = e->term;
    cell->prev_term = prev_term;
    cell->hash = hash;
    cell->size = e->size;
    cell->type = e->type;
    cell->configuration = copy_configuration(e->configuration);
    return NULL;
  }
  if (!global_log_same(cell->prev_term, prev_term)) {
    return "another entry before it elsewhere (log matching)";
  }
  if (cell->prev_term == 0) {
    cell->prev_term = prev_term;
  }
  if (cell->type != e->type || cell->size != e->size) {
    return "an entry of another type or size elsewhere (log matching)";
  }
  if (cell->hash != hash) {
    return "other bytes elsewhere (log matching)";
  }
  return raft_configuration_equal(cell->configuration, e->configuration) ? NULL : "another configuration elsewhere (log matching)";
}

const struct global_log_cell *global_log_find(const struct global_log *c, uint64_t index, uint64_t term)
{
  if (index == 0 || index > c->cell_count) {
    return NULL;
  }
  const struct global_log_cell *cell = &c->cells[index - 1];
  while (cell != NULL && cell->term != term) {
    cell = cell->next;
  }
  return cell;
}

/* ---- what is committed ---- */

static void add_configuration(struct global_log *c, uint64_t index, const struct raft_configuration *configuration)
{
  c->configurations = memory_grow(c->configurations, &c->configuration_cap, c->configuration_count + 1, sizeof *c->configurations);
  size_t at = c->configuration_count++;
  for (; at > 0 && c->configurations[at - 1].index > index; at--) {
    c->configurations[at] = c->configurations[at - 1];
  }
  c->configurations[at] = (struct global_log_configuration){.index = index, .configuration = configuration};
}

bool global_log_configuration_at(const struct global_log *c, uint64_t index, struct global_log_configuration *out)
{
  size_t i = c->configuration_count;
  while (i > 0 && c->configurations[i - 1].index > index) {
    i--;
  }
  if (i == 0) {
    return false;
  }
  *out = c->configurations[i - 1];
  return true;
}

bool global_log_commit(struct global_log *c, const uint64_t *terms, uint64_t index)
{
  size_t known = c->committed_count;
  size_t common = index < known ? index : known;
  if (common > 0 && !global_log_same(c->committed[common - 1], terms[common - 1])) {
    return false;
  }
  c->committed = memory_grow(c->committed, &c->committed_cap, index, sizeof *c->committed);
  for (size_t i = known; i < index; i++) {
    c->committed[i] = terms[i];
    c->committed_count = i + 1;
    const struct global_log_cell *cell = global_log_find(c, i + 1, terms[i]);
    if (cell != NULL && cell->configuration != NULL) {
      add_configuration(c, i + 1, cell->configuration);
    }
  }
  return true;
}

bool global_log_begins(struct global_log *c, uint64_t index, uint64_t term, uint64_t made_at,
                       const struct raft_configuration *configuration)
{
  if (index > c->committed_count) {
    c->committed = memory_grow(c->committed, &c->committed_cap, index, sizeof *c->committed);
    memset(&c->committed[c->committed_count], 0, (index - c->committed_count) * sizeof *c->committed);
    c->committed_count = index;
  }
  if (index > 0) {
    if (!global_log_same(c->committed[index - 1], term)) {
      return false;
    }
    c->committed[index - 1] = term;
  }
  struct global_log_configuration known;
  if (configuration->count == 0) {
    return true; /* a member that has not been added yet */
  }
  if (global_log_configuration_at(c, made_at, &known) && known.index == made_at) {
    return raft_configuration_equal(known.configuration, configuration);
  }
  c->firsts = memory_grow(c->firsts, &c->first_cap, c->first_count + 1, sizeof *c->firsts);
  c->firsts[c->first_count++] = copy_configuration(configuration);
  add_configuration(c, made_at, c->firsts[c->first_count - 1]);
  return true;
}

bool global_log_outcome(struct global_log *c, uint64_t index, uint64_t outcome)
{
  if (outcome == 0 || index == 0) {
    return true;
  }
  if (index > c->outcome_count) {
    c->outcomes = memory_grow(c->outcomes, &c->outcome_cap, index, sizeof *c->outcomes);
    memset(&c->outcomes[c->outcome_count], 0, (index - c->outcome_count) * sizeof *c->outcomes);
    c->outcome_count = index;
  }
  uint64_t *known = &c->outcomes[index - 1];
  if (*known == 0) {
    *known = outcome;
  }
  return *known == outcome;
}

/* ---- who led ---- */

/* Number of elections in terms up to this one. */
static size_t elections_through(const struct global_log *c, uint64_t term)
{
  size_t i = c->election_count;
  while (i > 0 && c->elections[i - 1].term > term) {
    i--;
  }
  return i;
}

const struct global_log_election *global_log_find_election(const struct global_log *c, uint64_t term)
{
  size_t i = elections_through(c, term);
  return i > 0 && c->elections[i - 1].term == term ? &c->elections[i - 1] : NULL;
}

uint64_t global_log_add_election(struct global_log *c, uint64_t term, uint64_t id, uint64_t start)
{
  size_t at = elections_through(c, term);
  assert(at == 0 || c->elections[at - 1].term != term);
  uint64_t committed = at == 0 ? 0 : c->elections[at - 1].committed;
  c->elections = memory_grow(c->elections, &c->election_cap, c->election_count + 1, sizeof *c->elections);
  memmove(&c->elections[at + 1], &c->elections[at], (c->election_count - at) * sizeof *c->elections);
  c->elections[at] = (struct global_log_election){.term = term, .id = id, .start = start, .committed = committed};
  c->election_count++;
  return committed;
}

void global_log_note_commit(struct global_log *c, uint64_t term, uint64_t index)
{
  size_t i = elections_through(c, term);
  for (i = i == 0 ? 0 : i - 1; i < c->election_count; i++) {
    if (c->elections[i].term >= term && c->elections[i].committed < index) {
      c->elections[i].committed = index;
    }
  }
}
