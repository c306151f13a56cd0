#include "base/list.h"

#include <stdlib.h>

#include "test.h"

struct item {
  int number;
  struct list link;
};

static void assert_order(const struct list *list, const int *numbers, size_t count)
{
  size_t i = 0;
  list_each (const struct item, item, list, link) {
    assert_true(i < count);
    assert_int_equal(item->number, numbers[i++]);
  }
  assert_int_equal(i, count);
  for (const struct list *at = list->prev; at != list; at = at->prev) {
    assert_ptr_equal(at->next->prev, at);
    i--;
  }
  assert_int_equal(i, 0);
}

TEST(items_keep_their_order)
{
  struct list list;
  struct item a = {.number = 1};
  struct item b = {.number = 2};
  struct item c = {.number = 3};
  list_init(&list);
  assert_true(list_is_empty(&list));
  assert_null(list_first(struct item, &list, link));
  assert_null(list_last(struct item, &list, link));
  assert_order(&list, NULL, 0);
  list_add(&list, &a.link);
  list_add(&list, &c.link);
  list_add(&c.link, &b.link);
  assert_false(list_is_empty(&list));
  assert_order(&list, (const int[]){1, 2, 3}, 3);
  assert_ptr_equal(list_first(struct item, &list, link), &a);
  assert_ptr_equal(list_last(struct item, &list, link), &c);
  assert_ptr_equal(list_next(struct item, &list, &a, link), &b);
  assert_null(list_next(struct item, &list, &c, link));
  list_remove(&b.link);
  list_remove(&b.link);
  assert_order(&list, (const int[]){1, 3}, 2);
  list_add(list.next, &b.link);
  assert_order(&list, (const int[]){2, 1, 3}, 3);
}

TEST(a_loop_may_free_its_item)
{
  struct list list;
  list_init(&list);
  for (int i = 0; i < 5; i++) {
    struct item *item = malloc(sizeof *item);
    assert_non_null(item);
    item->number = i;
    list_add(&list, &item->link);
  }
  list_each (struct item, item, &list, link) {
    if (item->number % 2 == 0) {
      list_remove(&item->link);
      free(item);
    }
  }
  assert_order(&list, (const int[]){1, 3}, 2);
  list_each (struct item, item, &list, link) {
    list_remove(&item->link);
    free(item);
  }
  assert_true(list_is_empty(&list));
}
