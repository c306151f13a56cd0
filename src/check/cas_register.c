/* The sequential specification of a compare-and-set register. A failed cas is an operation of its own: it proves that the register held
 * another value at that moment. */
#include "check/cas_register.h"

#include "check/zones.h"

static uint64_t key(void *arg, const struct linear_op *op)
{
  (void)arg;
  return op->key;
}

static uint64_t init(void *arg, uint64_t key_of_register)
{
  const struct cas_register *r = arg;
  uintptr_t inferred = (uintptr_t)map_get(&r->inferred, key_of_register);
  return inferred != 0 ? inferred - 1 : r->initial;
}

static bool step(void *arg, uint64_t state, const struct linear_op *op, uint64_t *next)
{
  (void)arg;
  *next = state;
  switch ((enum cas_register_f)op->f) {
  case CAS_REGISTER_READ:
    *next = op->a;
    return state == op->a || state == LINEAR_ANY_STATE;
  case CAS_REGISTER_WRITE:
    *next = op->a;
    return true;
  case CAS_REGISTER_CAS:
    *next = op->b;
    return state == op->a || state == LINEAR_ANY_STATE;
  case CAS_REGISTER_FAILED_CAS:
    return state != op->a;
  case CAS_REGISTER_FAILED_WRITE:
    return true;
  }
  return false;
}

static uint64_t needs(const struct linear_op *op)
{
  return op->f == CAS_REGISTER_READ || op->f == CAS_REGISTER_CAS ? op->a : LINEAR_ANY_STATE;
}

struct linear_model cas_register_model(struct cas_register *r, bool keyed)
{
  return (struct linear_model){.key = keyed ? key : NULL, .init = init, .step = step, .decide = zones_decide, .needs = needs, .arg = r};
}

/* ---- initial values ---- */

/* Fills `early`: key and value -> the operation that saw it, began before any operation on the key had ended, and ended first. */
static void find_early_observers(const struct linear_op *ops, size_t op_count, struct map *early)
{
  struct map firsts = {0}; /* by key: the successful operation that ends first */
  for (const struct linear_op *op = ops; op < ops + op_count; op++) {
    const struct linear_op *first = map_get(&firsts, op->key);
    if (first != NULL && first->complete < op->invoke) {
      continue;
    }
    const struct linear_op *other = map_get(early, op->key << 32 | op->a);
    if (cas_register_observes(op) && (other == NULL || op->complete < other->complete)) {
      map_put(early, op->key << 32 | op->a, (void *)(uintptr_t)op);
    }
    if ((cas_register_writes(op) || cas_register_observes(op)) && (first == NULL || op->complete < first->complete)) {
      map_put(&firsts, op->key, (void *)(uintptr_t)op);
    }
  }
  map_free(&firsts);
}

/* Whether the values in `early` are better explained by a service that mixes up its keys: each had been written to another register
 * before, and it is not one value that several registers agree on. */
static bool are_of_other_keys(const struct cas_register *r, const struct linear_op *ops, size_t op_count, const struct map *early)
{
  struct map written = {0};
  const struct linear_op *last = NULL;
  bool agree = early->len > 1;
  bool has_new = false;
  for (size_t i = 0, seen = 0; i < op_count && seen < early->len && !has_new; i++) {
    const struct linear_op *op = &ops[i];
    if (map_get(early, op->key << 32 | op->a) == op) {
      has_new = op->a != r->initial && map_get(&written, op->a) == NULL;
      agree = agree && (last == NULL || last->a == op->a);
      last = op;
      seen++;
    }
    if (cas_register_writes(op)) {
      map_put(&written, cas_register_written(op), (void *)(uintptr_t)op);
    }
  }
  map_free(&written);
  return !has_new && !agree;
}

const struct linear_op *cas_register_infer(struct cas_register *r, const struct linear_op *ops, size_t op_count)
{
  if (op_count == 0) {
    return NULL;
  }
  struct map early = {0};
  find_early_observers(ops, op_count, &early);
  for (const struct linear_op *op = ops; op < ops + op_count; op++) {
    uint64_t written = op->key << 32 | cas_register_written(op);
    const struct linear_op *observer = cas_register_writes(op) || op->f == CAS_REGISTER_FAILED_WRITE ? map_get(&early, written) : NULL;
    if (observer != NULL && op->invoke < observer->complete) {
      map_remove(&early, written);
    }
  }
  const struct linear_op *first = NULL;
  bool is_shown = !are_of_other_keys(r, ops, op_count, &early);
  for (const struct linear_op *op = ops; op < ops + op_count && is_shown; op++) {
    if (map_get(&early, op->key << 32 | op->a) == op && map_get(&r->inferred, op->key) == NULL) {
      uint64_t value = map_get(&early, op->key << 32 | r->initial) != NULL ? r->initial : op->a;
      map_put(&r->inferred, op->key, (void *)(uintptr_t)(value + 1));
      first = first == NULL && value != r->initial ? op : first;
    }
  }
  r->initial = first != NULL ? first->a : r->initial;
  map_free(&early);
  return first;
}
