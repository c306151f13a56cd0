/* With distinct values, each read names its write. A write, its reads, the cas that replaces its value, the reads of that one, and so on
 * form a chain that no other operation can interrupt. The *zone* of a chain lies between its first completion and its last invocation. A
 * chain must precede another one if its first completion precedes the other's last invocation. If any order of the chains obeys that, the
 * order by the beginnings of their zones does. */
#include "check/zones.h"

#include "base/memory.h"
#include "check/cas_register.h"

#define NONE UINT32_MAX

/* Positions in the history, plus one: the initial value is written at 0. */
struct zone {
  size_t first_end;
  size_t last_begin;
};

/* What an operation wrote. The initial value comes behind those of the operations. */
struct version {
  struct zone reads;
  uint32_t next; /* the cas that replaced it */
  bool happened; /* its write completed, or somebody saw it */
};

struct zones {
  const struct linear_op *const *ops;
  uint32_t count;
  uint32_t *source;  /* by operation: the version that a read or cas expects; NONE if nobody wrote it */
  uint32_t *version; /* by operation: the version that it writes, or NONE */
  uint32_t *writer;  /* by version, except the initial one: its operation */
  uint32_t initial;  /* the last version */
  struct version *versions;
  struct zone *chains;
};

static const struct zone empty = {.first_end = SIZE_MAX};

/* ---- who read whose value ---- */

struct written {
  uint32_t value;
  uint32_t version;
};

static int compare_written(const void *a, const void *b)
{
  uint32_t x = ((const struct written *)a)->value;
  uint32_t y = ((const struct written *)b)->value;
  return (x > y) - (x < y);
}

/* Numbers the versions, and fills in `source`. Returns false if some source is ambiguous. */
static bool find_sources(struct zones *z, uint64_t initial)
{
  struct written *all = memory_zeroed(z->count + 1, sizeof *all);
  for (uint32_t i = 0; i < z->count; i++) {
    z->version[i] = NONE;
    if (cas_register_writes(z->ops[i])) {
      uint32_t v = z->version[i] = z->initial++;
      z->writer[v] = i;
      all[v] = (struct written){.value = (uint32_t)cas_register_written(z->ops[i]), .version = v};
    }
  }
  all[z->initial] = (struct written){.value = (uint32_t)initial, .version = z->initial};
  qsort(all, z->initial + 1, sizeof *all, compare_written);
  bool is_distinct = true;
  for (uint32_t i = 0; i < z->count; i++) {
    const struct linear_op *op = z->ops[i];
    struct written wanted = {.value = (uint32_t)op->a};
    bool expects = op->f == CAS_REGISTER_READ || op->f == CAS_REGISTER_CAS;
    const struct written *w = expects ? bsearch(&wanted, all, z->initial + 1, sizeof *all, compare_written) : NULL;
    z->source[i] = w != NULL ? w->version : NONE;
    if (w != NULL && ((w > all && w[-1].value == w->value) || (w < all + z->initial && w[1].value == w->value))) {
      is_distinct = false;
    }
  }
  free(all);
  return is_distinct;
}

/* The first operation to complete that saw a value which nobody wrote, or NULL. */
static const struct linear_op *find_garbage(const struct zones *z)
{
  const struct linear_op *first = NULL;
  for (uint32_t i = 0; i < z->count; i++) {
    if (cas_register_observes(z->ops[i]) && z->source[i] == NONE && (first == NULL || z->ops[i]->complete < first->complete)) {
      first = z->ops[i];
    }
  }
  return first;
}

/* ---- the history up to a position ---- */

static struct zone zone_of(const struct linear_op *op, size_t until)
{
  return (struct zone){.first_end = op->complete <= until ? op->complete + 1 : SIZE_MAX, .last_begin = op->invoke + 1};
}

/* Adds `later` to a zone. Returns whether real time lets all of it come after the operations that were there. */
static bool extend(struct zone *zone, struct zone later)
{
  bool fits = later.first_end > zone->last_begin;
  zone->first_end = later.first_end < zone->first_end ? later.first_end : zone->first_end;
  zone->last_begin = later.last_begin > zone->last_begin ? later.last_begin : zone->last_begin;
  return fits;
}

/* Notes that a version existed, and so those that it replaced by cas. Returns false if one was never written, or was replaced twice. */
static bool note_happened(struct zones *z, uint32_t v)
{
  while (v != NONE && !z->versions[v].happened) {
    z->versions[v].happened = true;
    if (z->ops[z->writer[v]]->f == CAS_REGISTER_WRITE) {
      return true;
    }
    uint32_t replaced = z->source[z->writer[v]];
    if (replaced == NONE || z->versions[replaced].next != NONE) {
      return false;
    }
    z->versions[replaced].next = v;
    v = replaced;
  }
  return v != NONE;
}

static bool link_versions(struct zones *z, size_t until)
{
  for (uint32_t v = 0; v <= z->initial; v++) {
    z->versions[v] = (struct version){.reads = empty, .next = NONE, .happened = v == z->initial};
  }
  for (uint32_t i = 0; i < z->count; i++) {
    const struct linear_op *op = z->ops[i];
    bool is_read = z->version[i] == NONE;
    if (op->complete > until || (is_read && !cas_register_observes(op))) {
      continue;
    }
    if (!note_happened(z, is_read ? z->source[i] : z->version[i])) {
      return false;
    }
    if (is_read) {
      extend(&z->versions[z->source[i]].reads, zone_of(op, until));
    }
  }
  return true;
}

static size_t beginning(const struct zone *zone)
{
  return zone->first_end < zone->last_begin ? zone->first_end : zone->last_begin;
}

static int compare_zones(const void *a, const void *b)
{
  return (beginning(a) > beginning(b)) - (beginning(a) < beginning(b));
}

/* Whether the history has an order if the outcomes behind position `until` are unknown. */
static bool has_order(struct zones *z, size_t until)
{
  size_t chain_count = 0;
  size_t happened = 0;
  size_t chained = 0; /* fewer if cas operations form a cycle */
  bool fits = link_versions(z, until);
  for (uint32_t head = 0; head <= z->initial && fits; head++) {
    happened += z->versions[head].happened;
    if (!z->versions[head].happened || (head != z->initial && z->ops[z->writer[head]]->f == CAS_REGISTER_CAS)) {
      continue;
    }
    struct zone chain = head == z->initial ? (struct zone){0} : empty;
    for (uint32_t v = head; v != NONE && fits; v = z->versions[v].next) {
      fits = (v == z->initial || extend(&chain, zone_of(z->ops[z->writer[v]], until))) && extend(&chain, z->versions[v].reads);
      chained++;
    }
    z->chains[chain_count++] = chain;
  }
  qsort(z->chains, chain_count, sizeof *z->chains, compare_zones);
  for (size_t i = 1; i < chain_count && fits; i++) {
    fits = extend(&z->chains[0], z->chains[i]);
  }
  return fits && chained == happened;
}

/* The first completion up to which the history has no order, found by bisection; NULL if there is none. */
static const struct linear_op *find_culprit(struct zones *z)
{
  size_t good = 0;
  size_t bad = 0;
  for (uint32_t i = 0; i < z->count; i++) {
    bad = z->ops[i]->complete != LINEAR_NEVER && z->ops[i]->complete > bad ? z->ops[i]->complete : bad;
  }
  if (has_order(z, bad)) {
    return NULL;
  }
  while (bad - good > 1) {
    size_t middle = good + (bad - good) / 2;
    *(has_order(z, middle) ? &good : &bad) = middle;
  }
  uint32_t i = 0;
  while (z->ops[i]->complete != bad) {
    i++;
  }
  return z->ops[i];
}

enum linear_verdict zones_decide(uint64_t initial, const struct linear_op *const *ops, size_t op_count, const struct linear_op **culprit)
{
  struct zones z = {
      .ops = ops,
      .count = (uint32_t)op_count,
      .source = memory_zeroed(op_count, sizeof *z.source),
      .version = memory_zeroed(op_count, sizeof *z.version),
      .writer = memory_zeroed(op_count, sizeof *z.writer),
  };
  bool is_decided = find_sources(&z, initial);
  z.versions = memory_zeroed(z.initial + 1, sizeof *z.versions);
  z.chains = memory_zeroed(z.initial + 1, sizeof *z.chains);
  *culprit = is_decided ? find_culprit(&z) : find_garbage(&z);
  for (size_t i = 0; i < op_count; i++) {
    is_decided = is_decided && ops[i]->f != CAS_REGISTER_FAILED_CAS;
  }
  free(z.source);
  free(z.version);
  free(z.writer);
  free(z.versions);
  free(z.chains);
  return *culprit != NULL ? LINEAR_INVALID : is_decided ? LINEAR_VALID : LINEAR_UNKNOWN;
}
