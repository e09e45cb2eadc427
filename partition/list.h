/* Intrusive circular lists of struct partition_link. The head is a link too. */
#ifndef PARTITION_LIST_H
#define PARTITION_LIST_H

#include "partition/partition.h"

static inline void link_init(struct partition_link *head)
{
    head->next = head->prev = head;
}
static inline bool list_empty(const struct partition_link *head)
{
    return head->next == head;
}
static inline void link_add(struct partition_link *before,
                            struct partition_link *link)
{
    link->next = before;
    link->prev = before->prev;
    link->prev->next = link;
    before->prev = link;
}
/* Idempotent, and safe on a zeroed link. */
static inline void link_remove(struct partition_link *link)
{
    if (link->next != NULL) {
        link->next->prev = link->prev;
        link->prev->next = link->next;
        link->next = link->prev = NULL;
    }
}
/* Moves all of `from` to the end of `to`. */
void list_move(struct partition_link *to, struct partition_link *from);
#define LINK_OF(type, member, ptr) \
    ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

#endif
