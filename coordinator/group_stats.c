/* Read-only views of groups and offsets: iteration in bounded steps for
 * metrics, and the details of one group for diagnosis. */
#include "coordinator/consumer/consumer.h"
#include "coordinator/offsets.h"
#include "coordinator/roster/roster.h"

void group_stats_cursor_free(struct group_stats_cursor *at)
{
    buffer_free(&at->group);
    buffer_free(&at->offset);
    *at = (struct group_stats_cursor){0};
}

/* `o` is next, or if that is NULL, the group itself. */
static void cursor_set(struct group_stats_cursor *at,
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

static const struct classic_group *cursor_find(
    const struct group_partition *gp, const struct group_stats_cursor *at,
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

static uint32_t count_members(const struct classic_group *g)
{
    if (roster_of(g) != NULL) {
        return HASH_COUNT(g->roster->members);
    }
    return g->consumer != NULL ? HASH_COUNT(g->consumer->members)
                               : HASH_COUNT(g->members);
}

/* Returns their number. */
static int visit_share_topics(const struct classic_group *g,
                              const struct group_stats_visitor *visitor,
                              void *arg)
{
    if (!roster_is_share_group(g)) {
        return 0;
    }
    const struct share_group_state_partition_metadata_value *v =
        g->roster->records[ROSTER_TOPICS].value;
    for (int i = 0; i < v->n_initialized_topics; i++) {
        visitor->share_topic(arg, bytes_text(&g->id),
                             &v->initialized_topics[i].topic_id);
    }
    return v->n_initialized_topics;
}

bool coordinator_group_stats(struct coordinator *c, int32_t index,
                             struct group_stats_cursor *at, int *left,
                             const struct group_stats_visitor *visitor,
                             void *arg)
{
    struct group_partition *gp = NULL;
    const struct committed_offset *o = NULL;
    const struct classic_group *g = partition_live(c, index, &gp) == KAFKA_NONE
                                        ? cursor_find(gp, at, &o)
                                        : NULL;
    group_stats_cursor_free(at);
    for (; g != NULL && *left > 0; --*left) {
        if (o == NULL) {
            visitor->group(arg, bytes_text(&g->id), count_members(g));
            *left -= visit_share_topics(g, visitor, arg);
            o = g->offsets;
        } else {
            if (!offset_is_parked(bytes_text(&o->topic))) {
                visitor->offset(arg, bytes_text(&g->id), bytes_text(&o->topic),
                                o->partition, o->value.offset);
            }
            o = o->hh.next;
        }
        g = o == NULL ? g->hh.next : g;
    }
    if (g != NULL) {
        cursor_set(at, g, o);
    }
    return g == NULL;
}

enum kafka_error coordinator_explain(
    struct coordinator *c, int32_t index, struct wire_str group_id,
    const struct coordinator_explainer *explainer, void *arg)
{
    struct group_partition *gp = NULL;
    enum kafka_error error = partition_live(c, index, &gp);
    const struct classic_group *g =
        error == KAFKA_NONE ? classic_group_find(gp, group_id) : NULL;
    int64_t wall_ms = env_wall_ms(c->options.env);
    uint64_t now_ms = env_now_ms(c->options.env);
    if (g == NULL) {
        return error == KAFKA_NONE ? KAFKA_GROUP_ID_NOT_FOUND : error;
    }
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        explainer->member(arg, bytes_text(&m->id),
                          (int64_t)(now_ms - m->heard_ms));
    }
    for (const struct consumer_member *m =
             g->consumer == NULL ? NULL : g->consumer->members;
         m != NULL; m = m->hh.next) {
        explainer->member(arg, bytes_text(&m->id),
                          (int64_t)(now_ms - m->heard_ms));
    }
    for (const struct roster_member *m = g->roster == NULL ? NULL
                                                           : g->roster->members;
         m != NULL; m = m->hh.next) {
        explainer->member(arg, bytes_text(&m->id),
                          (int64_t)(now_ms - m->heard_ms));
    }
    for (const struct committed_offset *o = g->offsets; o != NULL;
         o = o->hh.next) {
        struct coordinator_explained e = {
            .topic = bytes_text(&o->topic),
            .partition = o->partition,
            .offset = o->value.offset,
            .committed_ms = wall_ms - o->value.commit_timestamp_ms,
            .moved_ms = wall_ms - o->moved_ms,
            .in_transaction = offset_is_unstable(
                gp, group_id, bytes_text(&o->topic), o->partition),
        };
        e.committed_ms = e.committed_ms < 0 ? 0 : e.committed_ms;
        e.moved_ms = e.moved_ms < 0 ? 0 : e.moved_ms;
        if (!offset_is_parked(e.topic)) {
            explainer->offset(arg, &e);
        }
    }
    return KAFKA_NONE;
}
