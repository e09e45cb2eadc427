#include "coordinator/consumer/consumer.h"

void coordinator_place_free(struct coordinator_place *at)
{
    buffer_free(&at->group);
    buffer_free(&at->offset);
    *at = (struct coordinator_place){0};
}

/* `o` is next, or if that is NULL, the group itself. */
static void place_set(struct coordinator_place *at,
                      const struct classic_group *g,
                      const struct committed_offset *o)
{
    at->begun = true;
    at->in_group = o != NULL;
    buffer_append(&at->group, g->id.p, (size_t)g->id.n);
    if (o != NULL) {
        buffer_append(&at->offset, o->key.p, (size_t)o->key.n);
    }
}

static const struct classic_group *place_find(
    const struct group_partition *gp, const struct coordinator_place *at,
    const struct committed_offset **o)
{
    if (!at->begun) {
        return gp->groups;
    }
    const struct classic_group *g =
        classic_group_find(gp, (struct wire_str){(const char *)at->group.data,
                                                 (int32_t)at->group.size});
    if (g == NULL || !at->in_group) {
        return g;
    }
    struct committed_offset *found = NULL;
    HASH_FIND(hh, g->offsets, at->offset.data, at->offset.size, found);
    *o = found;
    return found != NULL ? g : g->hh.next;
}

bool coordinator_watch(struct coordinator *c, int32_t index,
                       struct coordinator_place *at, int *left,
                       const struct coordinator_watcher *watcher, void *arg)
{
    struct group_partition *gp = NULL;
    const struct committed_offset *o = NULL;
    const struct classic_group *g = partition_live(c, index, &gp) == KAFKA_NONE
                                        ? place_find(gp, at, &o)
                                        : NULL;
    coordinator_place_free(at);
    for (; g != NULL && *left > 0; --*left) {
        if (o == NULL) {
            watcher->group(arg, bytes_text(&g->id),
                           g->consumer != NULL
                               ? HASH_COUNT(g->consumer->members)
                               : HASH_COUNT(g->members));
            o = g->offsets;
        } else {
            watcher->offset(arg, bytes_text(&g->id), bytes_text(&o->topic),
                            o->partition, o->value.offset);
            o = o->hh.next;
        }
        g = o == NULL ? g->hh.next : g;
    }
    if (g != NULL) {
        place_set(at, g, o);
    }
    return g == NULL;
}
