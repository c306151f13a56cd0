/* Orders the versions of registers by time. If a transaction that wrote or read one version ended before another began that wrote or read a
 * second, the first version is the older: otherwise these two and the writers form a cycle with at most one rw. So a model that forbids
 * such cycles lets each read of the first version precede the write of the second. The same holds within one process.
 *
 * All such pairs would be quadratic. A read gets the later version that was certain first, which shows every stale read, and the next few.
 */
#include "base/memory.h"
#include "check/txn_internal.h"

enum {
  NEIGHBOURS = 2,
};

/* When a version was written or read: by one process, or under TXN_REAL_TIME by any. */
struct zone {
  int64_t process;
  uint32_t key;
  uint32_t version;
  uint32_t first_end;
  uint32_t last_begin;
  union {
    uint32_t op;         /* before the zones of single operations are joined */
    uint32_t soonest[2]; /* of this zone and those behind it with its process and key: the two with the least first_end, or TXN_NONE */
  };
};

struct finder {
  struct txn_checker *j;
  size_t count; /* of j->overwrites */
  size_t cap;
  struct zone *zones; /* sorted by process, key and last_begin */
  uint32_t zone_count;
  uint32_t *first_end; /* by operation: that of its zone */
};

static void add(struct finder *f, uint32_t read, uint32_t write)
{
  f->j->overwrites = memory_grow(f->j->overwrites, &f->cap, f->count + 1, sizeof *f->j->overwrites);
  f->j->overwrites[f->count++] = (struct txn_overwrite){.read = read, .write = write};
}

/* The version that a successful operation installed or read from another transaction; TXN_NONE for others, and for the initial one. */
static uint32_t version_of(const struct txn_checker *j, uint32_t op)
{
  uint32_t version = txn_is_linked_read(j, op) ? j->infos[op].version : op;
  return version < j->h->op_count && j->infos[version].is_final && txn_outcome_of(j->h, op) == TXN_OK ? version : TXN_NONE;
}

/* A transaction that reads two versions of a key is on a cycle with one rw, whichever of them is the older. */
static void find_reread(struct finder *f)
{
  const struct txn_checker *j = f->j;
  for (uint32_t op = 0; op < j->h->op_count; op++) {
    uint32_t before = j->infos[op].before;
    if (before != TXN_NONE && txn_is_linked_read(j, op) && txn_is_linked_read(j, before) && version_of(j, op) != TXN_NONE &&
        version_of(j, op) != j->infos[before].version) {
      add(f, before, version_of(j, op));
    }
  }
}

/* ---- zones ---- */

static struct zone zone_of(const struct txn_checker *j, uint32_t op, enum txn_order order)
{
  const struct txn *txn = &j->h->txns[j->h->ops[op].txn];
  return (struct zone){.process = order == TXN_PROCESS_ORDER ? txn->process : 0,
                       .key = j->h->ops[op].key,
                       .version = version_of(j, op),
                       .first_end = txn->complete,
                       .last_begin = txn->invoke};
}

static int compare(int64_t x, int64_t y)
{
  return (x > y) - (x < y);
}

static int compare_scopes(const struct zone *x, const struct zone *y)
{
  return x->key != y->key ? compare(x->key, y->key) : compare(x->process, y->process);
}

static int compare_versions(const void *a, const void *b)
{
  const struct zone *x = a;
  const struct zone *y = b;
  return x->version != y->version ? compare(x->version, y->version) : compare(x->process, y->process);
}

static int compare_begins(const void *a, const void *b)
{
  const struct zone *x = a;
  const struct zone *y = b;
  int order = compare_scopes(x, y);
  return order != 0 ? order : x->last_begin != y->last_begin ? compare(x->last_begin, y->last_begin) : compare(x->version, y->version);
}

static void find_zones(struct finder *f, enum txn_order order)
{
  uint32_t count = 0;
  for (uint32_t op = 0; op < f->j->h->op_count; op++) {
    if (version_of(f->j, op) != TXN_NONE) {
      f->zones[count] = zone_of(f->j, op, order);
      f->zones[count++].op = op;
    }
  }
  qsort(f->zones, count, sizeof *f->zones, compare_versions);
  f->zone_count = 0;
  for (uint32_t from = 0, to = 0; from < count;) {
    struct zone joined = f->zones[from];
    for (; to < count && compare_versions(&joined, &f->zones[to]) == 0; to++) {
      joined.first_end = f->zones[to].first_end < joined.first_end ? f->zones[to].first_end : joined.first_end;
      joined.last_begin = f->zones[to].last_begin > joined.last_begin ? f->zones[to].last_begin : joined.last_begin;
    }
    for (; from < to; from++) {
      f->first_end[f->zones[from].op] = joined.first_end;
    }
    f->zones[f->zone_count++] = joined;
  }
  qsort(f->zones, f->zone_count, sizeof *f->zones, compare_begins);
}

static void find_soonest(struct finder *f)
{
  uint32_t first = TXN_NONE;
  uint32_t second = TXN_NONE;
  for (uint32_t i = f->zone_count; i-- > 0;) {
    struct zone *z = &f->zones[i];
    if (first == TXN_NONE || compare_scopes(z, z + 1) != 0) {
      first = i;
      second = TXN_NONE;
    } else if (z->first_end < f->zones[first].first_end) {
      second = first;
      first = i;
    } else if (second == TXN_NONE || z->first_end < f->zones[second].first_end) {
      second = i;
    }
    z->soonest[0] = first;
    z->soonest[1] = second;
  }
}

/* Adds the versions that follow that of `read` in the scope of `witness`, an operation on the same version. */
static void add_later(struct finder *f, uint32_t read, uint32_t witness, enum txn_order order)
{
  struct zone own = zone_of(f->j, witness, order);
  own.last_begin = f->first_end[witness];
  uint32_t from = 0;
  for (uint32_t to = f->zone_count; from < to;) {
    uint32_t middle = from + (to - from) / 2;
    if (compare_begins(&f->zones[middle], &own) < 0) {
      from = middle + 1;
    } else {
      to = middle;
    }
  }
  if (from == f->zone_count || compare_scopes(&f->zones[from], &own) != 0) {
    return;
  }
  const uint32_t *two = f->zones[from].soonest;
  uint32_t soonest = two[f->zones[two[0]].version == own.version];
  if (soonest != TXN_NONE) {
    add(f, read, f->zones[soonest].version);
  }
  for (uint32_t i = from; i < from + NEIGHBOURS && i < f->zone_count && compare_scopes(&f->zones[i], &own) == 0; i++) {
    if (i != soonest && f->zones[i].version != own.version) {
      add(f, read, f->zones[i].version);
    }
  }
}

void txn_find_overwrites(struct txn_checker *j)
{
  struct finder f = {
      .j = j,
      .zones = memory_zeroed(j->h->op_count, sizeof *f.zones),
      .first_end = memory_zeroed(j->h->op_count, sizeof *f.first_end),
  };
  find_reread(&f);
  j->overwrite_count[TXN_NO_ORDER] = f.count;
  for (enum txn_order order = TXN_PROCESS_ORDER; order <= TXN_REAL_TIME; order++) {
    find_zones(&f, order);
    find_soonest(&f);
    for (uint32_t op = 0; op < j->h->op_count; op++) {
      uint32_t version = version_of(j, op);
      if (version == TXN_NONE || j->h->ops[op].is_write) {
        continue;
      }
      add_later(&f, op, op, order);
      if (order == TXN_PROCESS_ORDER && txn_outcome_of(j->h, version) == TXN_OK) {
        add_later(&f, op, version, order); /* what the writer's process did next */
      }
    }
    j->overwrite_count[order] = f.count;
  }
  free(f.zones);
  free(f.first_end);
}
