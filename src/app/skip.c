/* The entries that a member skips. Members compare these lists, and reject each other if they differ: after one has applied an entry and
 * another has not, their states would differ for ever. The list is part of the text by which members compare their scripts, so that older
 * versions, which skip nothing, compare it as well. */
#include "app/skip.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/option.h"
#include "base/memory.h"
#include "replica/group.h"

static int compare(const struct node_skip *a, const struct node_skip *b)
{
  size_t shorter = a->group.len < b->group.len ? a->group.len : b->group.len;
  int order = memcmp(a->group.ptr, b->group.ptr, shorter);
  if (order == 0 && a->group.len != b->group.len) {
    order = a->group.len < b->group.len ? -1 : 1;
  }
  return order != 0 ? order : a->entry < b->entry ? -1 : a->entry > b->entry;
}

static void insert(struct skip_list *s, struct node_skip skip)
{
  size_t at = s->skips.count;
  while (at > 0 && compare(&s->list[at - 1], &skip) > 0) {
    at--;
  }
  if (at > 0 && compare(&s->list[at - 1], &skip) == 0) {
    return;
  }
  s->list = memory_grow(s->list, &s->cap, s->skips.count + 1, sizeof *s->list);
  memmove(s->list + at + 1, s->list + at, (s->skips.count - at) * sizeof *s->list);
  s->list[at] = skip;
  s->skips = (struct node_skips){s->list, s->skips.count + 1};
}

bool skip_take(struct skip_list *s, const char *text)
{
  const char *colon = strchr(text, ':');
  struct node_skip skip;
  if (colon == NULL || colon == text || colon - text > NODE_GROUP_NAME_MAX_BYTES) {
    return app_report_bad_value("--skip", "GROUP:ENTRY", text);
  }
  if (!app_parse_count("--skip", colon + 1, 1, INT64_MAX, &skip.entry)) {
    return false;
  }
  skip.group = slice_of(text, (size_t)(colon - text));
  insert(s, skip);
  struct buf all = {0};
  skip_write(&s->skips, &all);
  bool fits = all.len <= SKIP_TEXT_MAX;
  buf_free(&all);
  if (!fits) {
    fprintf(stderr, "vortex-lua: --skip: there are too many: members compare them in a text of %d bytes\n", SKIP_TEXT_MAX);
  }
  return fits;
}

void skip_write(const struct node_skips *skips, struct buf *out)
{
  for (size_t i = 0; skips != NULL && i < skips->count; i++) {
    const struct node_skip *skip = &skips->list[i];
    buf_printf(out, "%s%.*s:%llu", i == 0 ? " without " : ",", (int)skip->group.len, skip->group.ptr, (unsigned long long)skip->entry);
  }
}

void skip_free(struct skip_list *s)
{
  free(s->list);
}
