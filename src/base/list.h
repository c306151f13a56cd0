/* A doubly linked list. Intrusive: a link is a member of its owner's structure, so nothing is allocated. The list itself is the link
 * between the last item and the first one: a structure that contains it must not be copied or moved.
 *
 *   struct read { struct list link; … };
 *   struct list reads;
 *   list_init(&reads);
 *   list_add(&reads, &read->link);
 *   list_each (struct read, r, &reads, link) { … } */
#ifndef VORTEX_BASE_LIST_H
#define VORTEX_BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>

#include "base/assert.h"

struct list {
  struct list *next;
  struct list *prev;
};

/* Makes an empty list, or a link that is in no list. */
static inline void list_init(struct list *list)
{
  list->next = list->prev = list;
}

/* Adds a link before another one, or at the end if `before` is the list itself. The link must be in no list. */
static inline void list_add(struct list *before, struct list *link)
{
  link->next = before;
  link->prev = before->prev;
  before->prev->next = link;
  before->prev = link;
}

/* Removes a link from its list. Has no effect on a link that is in no list. */
static inline void list_remove(struct list *link)
{
  link->next->prev = link->prev;
  link->prev->next = link->next;
  list_init(link);
}

static inline bool list_is_empty(const struct list *list)
{
  return list->next == list;
}

/* The item that contains `link`; NULL if `link` is the list itself. */
static inline void *list_item(const struct list *list, struct list *link, size_t offset)
{
  assert(link != NULL); /* list_init() was called */
  return link == list ? NULL : (char *)link - offset;
}

/* The first and the last item of a list of `type`, whose links are its `member`; NULL if there is none. */
#define list_first(type, list, member) ((type *)list_item(list, (list)->next, offsetof(type, member)))
#define list_last(type, list, member)  ((type *)list_item(list, (list)->prev, offsetof(type, member)))

/* The item behind and before another one; NULL at the end. */
#define list_prev(type, list, item, member) ((type *)list_item(list, (item)->member.prev, offsetof(type, member)))
#define list_next(type, list, item, member) ((type *)list_item(list, (item)->member.next, offsetof(type, member)))

/* A loop over all items. Its body may remove and free the current one, but no other. */
// NOLINTBEGIN(bugprone-macro-parentheses): a type and a declared name take none
#define list_each(type, item, list, member)                                                                                                \
  for (type *item = list_first(type, list, member), *item##_next;                                                                          \
       item != NULL && (item##_next = list_next(type, list, item, member), true); item = item##_next)
// NOLINTEND(bugprone-macro-parentheses)

#endif
