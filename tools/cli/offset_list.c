#include "tools/cli/offset_list.h"

#include <stdlib.h>

#include "base/mem.h"

struct offset_list *offset_list_new(void)
{
    return mem_zalloc(sizeof(struct offset_list));
}

struct offset_list *offset_list_copy(const struct offset_list *list)
{
    struct offset_list *copy = offset_list_new();
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *from = &list->items[i];
        struct partition_offset *to =
            offset_list_add(copy, from->topic, from->partition);
        to->error = from->error;
        to->offset = from->offset;
        if (from->metadata.n > 0) {
            to->metadata =
                (struct wire_str){arena_copy(&copy->arena, from->metadata.p,
                                             (size_t)from->metadata.n),
                                  from->metadata.n};
        }
    }
    return copy;
}

void offset_list_free(struct offset_list *list)
{
    if (list != NULL) {
        arena_free(&list->arena);
        mem_free(list->items);
        mem_free(list);
    }
}

struct partition_offset *offset_list_add(struct offset_list *list,
                                         const char *topic, int32_t partition)
{
    if (list->n == list->capacity) {
        list->capacity = 2 * list->capacity + 1;
        list->items = mem_realloc(list->items,
                                  (size_t)list->capacity * sizeof *list->items);
    }
    struct partition_offset *p = &list->items[list->n];
    bool same_topic = list->n > 0 && strcmp(p[-1].topic, topic) == 0;
    *p = (struct partition_offset){
        .topic = same_topic ? p[-1].topic : arena_strdup(&list->arena, topic),
        .partition = partition,
        .offset = OFFSET_UNSET};
    list->n++;
    return p;
}

static int compare(const void *a, const void *b)
{
    const struct partition_offset *x = a, *y = b;
    int topics = strcmp(x->topic, y->topic);
    return topics != 0
               ? topics
               : (x->partition > y->partition) - (x->partition < y->partition);
}

void offset_list_sort(struct offset_list *list)
{
    if (list->n > 0) {
        qsort(list->items, (size_t)list->n, sizeof *list->items, compare);
    }
}

const struct partition_offset *offset_list_find(const struct offset_list *list,
                                                const char *topic,
                                                int32_t partition)
{
    const struct partition_offset key = {.topic = topic,
                                         .partition = partition};
    return list->n == 0 ? NULL
                        : bsearch(&key, list->items, (size_t)list->n,
                                  sizeof key, compare);
}

bool offset_list_starts_topic(const struct offset_list *list, int i)
{
    return i == 0 ||
           strcmp(list->items[i].topic, list->items[i - 1].topic) != 0;
}
