/* A hash table of endpoints. Members and services are packed into blocks and never freed one by one; clients are allocated singly,
 * because they are removed when there are too many. */
#include "node/endpoint.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mix.h"

#define TABLE_MIN   16
#define BLOCK_BYTES 1000 /* with the headers of the block and of malloc, just below 1 KiB */

struct endpoint_block {
  struct endpoint_block *next;
  size_t used;
  char bytes[BLOCK_BYTES];
};

/* ---- by name ---- */

static inline uint32_t hash_of(struct slice name)
{
  return (uint32_t)mix_bytes(0, name);
}

/* Position of a name in the table, or the free one where it belongs. */
static inline size_t find(const struct endpoints *p, struct slice name, uint32_t hash)
{
  size_t mask = p->table_cap - 1;
  size_t i = hash & mask;
  const struct endpoint *endpoint;
  while ((endpoint = p->table[i]) != NULL && !(endpoint->hash == hash && slice_equal(endpoint_name(endpoint), name))) {
    i = (i + 1) & mask;
  }
  return i;
}

static void place(struct endpoints *p, struct endpoint *endpoint)
{
  size_t i = endpoint->hash & (p->table_cap - 1);
  while (p->table[i] != NULL) {
    i = (i + 1) & (p->table_cap - 1);
  }
  p->table[i] = endpoint;
}

static void insert(struct endpoints *p, struct endpoint *endpoint)
{
  if ((p->count + 1) * 2 > p->table_cap) {
    struct endpoint **old = p->table;
    size_t old_cap = p->table_cap;
    p->table_cap = old_cap == 0 ? TABLE_MIN : 2 * old_cap;
    p->table = memory_must(calloc(p->table_cap, sizeof(struct endpoint *)));
    for (size_t i = 0; i < old_cap; i++) {
      if (old[i] != NULL) {
        place(p, old[i]);
      }
    }
    free(old);
  }
  place(p, endpoint);
  p->count++;
}

/* Removes an endpoint and moves later ones up: linear probing must not meet a gap. */
static void take_out(struct endpoints *p, const struct endpoint *endpoint)
{
  size_t mask = p->table_cap - 1;
  size_t gap = find(p, endpoint_name(endpoint), endpoint->hash);
  assert(p->table[gap] == endpoint);
  for (size_t i = (gap + 1) & mask; p->table[i] != NULL; i = (i + 1) & mask) {
    if (((i - p->table[i]->hash) & mask) >= ((i - gap) & mask)) {
      p->table[gap] = p->table[i];
      gap = i;
    }
  }
  p->table[gap] = NULL;
  p->count--;
}

/* ---- memory ---- */

static void *block_alloc(struct endpoints *p, size_t size)
{
  size = (size + _Alignof(struct endpoint) - 1) / _Alignof(struct endpoint) * _Alignof(struct endpoint);
  if (p->blocks == NULL || size > BLOCK_BYTES - p->blocks->used) {
    struct endpoint_block *block = memory_must(malloc(sizeof *block));
    block->next = p->blocks;
    block->used = 0;
    p->blocks = block;
  }
  void *memory = p->blocks->bytes + p->blocks->used;
  p->blocks->used += size;
  return memory;
}

static struct endpoint *add(struct endpoints *p, struct slice name, enum endpoint_kind kind)
{
  assert(name.len <= UINT8_MAX);
  bool single = kind == ENDPOINT_CLIENT;
  size_t size = offsetof(struct endpoint, name) + name.len;
  size = size < sizeof(struct endpoint) ? sizeof(struct endpoint) : size;
  struct endpoint *endpoint = single ? (void *)((struct list *)memory_must(malloc(sizeof(struct list) + size)) + 1) : block_alloc(p, size);
  *endpoint = (struct endpoint){.hash = hash_of(name), .kind = (uint8_t)kind, .single = single, .name_len = (uint8_t)name.len};
  memcpy(endpoint->name, name.ptr, name.len);
  insert(p, endpoint);
  return endpoint;
}

/* ---- clients ---- */

static struct list *links_of(struct endpoint *endpoint)
{
  assert(endpoint->single);
  return (struct list *)(void *)endpoint - 1;
}

static struct endpoint *endpoint_of(struct list *links)
{
  return (void *)(links + 1);
}

static void unlink_client(struct endpoints *p, struct list *links)
{
  list_remove(links);
  p->client_count--;
}

static void link_newest(struct endpoints *p, struct list *links)
{
  list_add(&p->clients, links);
  p->client_count++;
}

static void forget_oldest(struct endpoints *p)
{
  struct list *links = p->clients.next;
  while (links != &p->clients && endpoint_of(links)->refs > 0) {
    links = links->next;
  }
  if (links != &p->clients) {
    unlink_client(p, links);
    take_out(p, endpoint_of(links));
    free(links);
  }
}

/* ---- from outside ---- */

void endpoints_init(struct endpoints *p, size_t clients_max)
{
  *p = (struct endpoints){.clients_max = clients_max};
  list_init(&p->clients);
  add(p, SLICE("lin-kv"), ENDPOINT_SERVICE);
  add(p, SLICE("seq-kv"), ENDPOINT_SERVICE);
  add(p, SLICE("lww-kv"), ENDPOINT_SERVICE);
  add(p, SLICE("lin-tso"), ENDPOINT_SERVICE);
}

void endpoints_free(struct endpoints *p)
{
  for (size_t i = 0; i < p->table_cap; i++) {
    struct endpoint *endpoint = p->table[i];
    if (endpoint != NULL) {
      free(endpoint->forwarded);
      if (endpoint->single) {
        free(links_of(endpoint));
      }
    }
  }
  while (p->blocks != NULL) {
    struct endpoint_block *block = p->blocks;
    p->blocks = block->next;
    free(block);
  }
  free(p->table);
  free(p->members);
}

void endpoints_add_member(struct endpoints *p, struct slice name)
{
  struct endpoint *endpoint = endpoints_find(p, name);
  if (endpoint == NULL) {
    endpoint = add(p, name, ENDPOINT_MEMBER);
  } else if (endpoint->kind == ENDPOINT_MEMBER) {
    return;
  } else if (endpoint->kind == ENDPOINT_CLIENT) {
    unlink_client(p, links_of(endpoint));
  }
  endpoint->kind = ENDPOINT_MEMBER;
  if (p->member_count == p->member_cap) {
    p->member_cap = p->member_cap == 0 ? 8 : 2 * p->member_cap;
    p->members = memory_must(realloc(p->members, p->member_cap * sizeof *p->members));
  }
  p->members[p->member_count++] = endpoint;
}

struct endpoint *endpoints_remove_member(struct endpoints *p, struct slice name)
{
  struct endpoint *endpoint = endpoints_find(p, name);
  if (endpoint == NULL) {
    return add(p, name, ENDPOINT_FORMER);
  }
  for (size_t i = 0; i < p->member_count; i++) {
    if (p->members[i] == endpoint) {
      endpoint->kind = ENDPOINT_FORMER;
      p->member_count--;
      memmove(&p->members[i], &p->members[i + 1], (p->member_count - i) * sizeof *p->members);
      break;
    }
  }
  return endpoint;
}

struct endpoint *endpoints_find(const struct endpoints *p, struct slice name)
{
  return p->table[find(p, name, hash_of(name))];
}

struct endpoint *endpoints_note_sender(struct endpoints *p, struct slice name)
{
  struct endpoint *endpoint = endpoints_find(p, name);
  if (endpoint == NULL) {
    if (p->client_count >= p->clients_max) {
      forget_oldest(p);
    }
    endpoint = add(p, name, ENDPOINT_CLIENT);
    link_newest(p, links_of(endpoint));
  } else if (endpoint->kind == ENDPOINT_CLIENT && p->clients.prev != links_of(endpoint)) {
    unlink_client(p, links_of(endpoint));
    link_newest(p, links_of(endpoint));
  }
  endpoint->heard = true;
  return endpoint;
}
