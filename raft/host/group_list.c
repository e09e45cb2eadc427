#include "raft/host/group_list.h"

#include "raft/group/group_impl.h"

#include "base/assert.h"

static void leave(struct group *g, enum host_list which)
{
    g->listed &= ~LISTED(which);
}

bool group_list_add(struct group *g, enum host_list which)
{
    struct group_list *list = &g->host->lists[which];

    if (group_is_listed(g, which))
        return false;
    if (list->n == list->size) {
        list->size = list->size == 0 ? 16 : list->size * 2;
        list->groups =
            mem_realloc(list->groups, list->size * sizeof *list->groups);
    }
    list->groups[list->n++] = g;
    g->listed |= LISTED(which);
    return true;
}

void group_list_sift(struct raft_host *host, enum host_list which,
                     bool (*stays)(struct group *group))
{
    struct group_list *list = &host->lists[which];
    uint32_t kept = 0;

    for (uint32_t i = 0; i < list->n; i++) {
        struct group *g = list->groups[i];

        if (stays(g))
            list->groups[kept++] = g;
        else
            leave(g, which);
    }
    list->n = kept;
}

void group_list_leave_all(struct group *g)
{
    for (enum host_list which = 0; which < HOST_LISTS; which++) {
        struct group_list *list = &g->host->lists[which];
        uint32_t kept = 0;

        if (!group_is_listed(g, which))
            continue;
        for (uint32_t i = 0; i < list->n; i++)
            if (list->groups[i] != g)
                list->groups[kept++] = list->groups[i];
        ASSERT(kept + 1 == list->n);
        list->n = kept;
        leave(g, which);
    }
}

void group_list_free_all(struct raft_host *host)
{
    for (enum host_list which = 0; which < HOST_LISTS; which++) {
        ASSERT(host->lists[which].n == 0);
        mem_free(host->lists[which].groups);
    }
}

/* Asserts that the list agrees with every Raft group's `listed` bit. */
void group_list_check(const struct raft_host *host, enum host_list which)
{
    const struct group_list *list = &host->lists[which];
    uint32_t listed = 0;

    for (uint32_t i = 0; i < host->n_groups; i++)
        listed += group_is_listed(host->groups[i], which);
    ASSERT(listed == list->n && list->n <= list->size);
    for (uint32_t i = 0; i < list->n; i++) {
        const struct group *g = list->groups[i];

        ASSERT(group_is_listed(g, which) && host->groups[g->slot] == g);
    }
}
