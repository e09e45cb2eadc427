/* Read-only views of groups and offsets: iteration in bounded steps for
 * metrics, and the details of one group for diagnosis. */
#include <stdio.h>

#include "base/mem.h"
#include "coordinator/classic_assignment.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/offsets.h"
#include "coordinator/roster/roster.h"
#include "coordinator/streams/topology.h"

/* ---- partition owners ---------------------------------------------------- */
struct group_topic {
    char name[TOPIC_NAME_MAX + 1];
    /* `next` is the next partition to visit among those without an offset */
    int32_t n_partitions, next;
    UT_hash_handle hh;
    /* Per partition: the assigned member's silent_ms + 1, or 0 if
     * unassigned. */
    uint32_t owners[];
};

struct walk {
    struct group_stats_cursor *at;
    const struct image *image;
    const struct group_stats_visitor *visitor;
    void *arg;
    uint32_t silent_ms; /* time since the current member's last heartbeat */
    int n_assigned; /* partitions read from the current group's assignments */
};

/* Finds or adds the topic's entry. Returns NULL if the topic does not exist. */
static struct group_topic *topic_get(struct walk *w, struct wire_str name)
{
    struct group_topic *t = NULL;
    const struct image_topic *known =
        w->image == NULL ? NULL : roster_find_topic(w->image, name);
    if (known == NULL) {
        return NULL;
    }
    HASH_FIND_STR(w->at->topics, known->name, t);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t +
                       (size_t)known->n_partitions * sizeof *t->owners);
        snprintf(t->name, sizeof t->name, "%s", known->name);
        t->n_partitions = known->n_partitions;
        HASH_ADD_STR(w->at->topics, name, t);
    }
    return t;
}

static void drop_first_topic(struct group_stats_cursor *at)
{
    struct group_topic *t = at->topics;
    HASH_DEL(at->topics, t);
    mem_free(t);
}

static void own(struct walk *w, struct wire_str topic,
                const int32_t *partitions, int n)
{
    struct group_topic *t = n > 0 ? topic_get(w, topic) : NULL;
    w->n_assigned += n;
    for (int i = 0; t != NULL && i < n; i++) {
        if (partitions[i] >= 0 && partitions[i] < t->n_partitions) {
            t->owners[partitions[i]] = w->silent_ms + 1;
        }
    }
}

static void own_classic(struct walk *w, const struct group_member *m)
{
    struct arena arena;
    arena_init(&arena, CLASSIC_ASSIGNMENT_BYTES_MAX);
    struct consumer_protocol_assignment a = classic_assignment(
        (struct wire_bytes){(const uint8_t *)m->assignment.p, m->assignment.n},
        &arena);
    for (int i = 0; i < a.n_assigned_partitions; i++) {
        own(w, a.assigned_partitions[i].topic,
            a.assigned_partitions[i].partitions,
            a.assigned_partitions[i].n_partitions);
    }
    arena_free(&arena);
}

static void own_shares(struct walk *w, struct shares shares)
{
    for (int i = 0; i < shares.n; i++) {
        const struct image_topic *t =
            image_topic_by_id(w->image, &shares.list[i].topic);
        if (t != NULL) {
            own(w, wire_str_of(t->name), &shares.list[i].partition, 1);
        }
    }
}

static void own_tasks(struct walk *w, const struct roster_member *m,
                      const streams_subtopology *s)
{
    const struct streams_group_current_member_assignment_value *v =
        roster_member_value(m, ROSTER_CURRENT);
    for (int i = 0; i < v->n_active_tasks; i++) {
        const int32_t *tasks = v->active_tasks[i].partitions;
        int n = v->active_tasks[i].n_partitions;
        if (!wire_str_equal(v->active_tasks[i].subtopology_id,
                            s->subtopology_id)) {
            continue;
        }
        for (int k = 0; k < s->n_source_topics; k++) {
            own(w, s->source_topics[k], tasks, n);
        }
        for (int k = 0; k < s->n_repartition_source_topics; k++) {
            own(w, s->repartition_source_topics[k].name, tasks, n);
        }
    }
}

static void visit_member(struct walk *w, const struct bytes *id,
                         uint64_t silent_ms)
{
    w->silent_ms = (uint32_t)silent_ms;
    if (w->visitor->member != NULL) {
        w->visitor->member(w->arg, bytes_text(id), w->silent_ms);
    }
}

static void visit_members(struct walk *w, const struct classic_group *g)
{
    uint64_t now_ms = env_now_ms(g->owner->c->options.env);
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        visit_member(w, &m->id, now_ms - m->heard_ms);
        if (wire_str_is(bytes_text(&g->protocol_type), "consumer")) {
            own_classic(w, m);
        }
    }
    for (const struct consumer_member *m =
             g->consumer == NULL ? NULL : g->consumer->members;
         m != NULL; m = m->hh.next) {
        visit_member(w, &m->id, now_ms - m->heard_ms);
        own_shares(w, m->current.assigned);
    }
    for (const struct roster_member *m = g->roster == NULL ? NULL
                                                           : g->roster->members;
         m != NULL; m = m->hh.next) {
        const streams_topology *t =
            g->roster->type == &streams_group_type
                ? g->roster->records[ROSTER_TOPICS].value
                : NULL;
        visit_member(w, &m->id, now_ms - m->heard_ms);
        for (int i = 0; t != NULL && i < t->n_subtopologies; i++) {
            own_tasks(w, m, &t->subtopologies[i]);
        }
    }
}

/* ---- positions ----------------------------------------------------------- */
/* `o` is NULL if the partition has no committed offset. */
static void visit_position(struct walk *w, const struct classic_group *g,
                           struct wire_str topic, int32_t partition,
                           const struct committed_offset *o)
{
    const struct group_topic *t = topic_get(w, topic);
    int64_t now = env_wall_ms(g->owner->c->options.env);
    struct coordinator_position p = {
        bytes_text(&g->id), topic, partition, {-1}, -1, -1, -1, false};
    p.in_transaction = offset_is_unstable(g->owner, p.group, topic, partition);
    if (t != NULL && partition >= 0 && partition < t->n_partitions) {
        p.silent_ms = (int64_t)t->owners[partition] - 1;
    }
    if (o != NULL) {
        int64_t committed = o->value.commit_timestamp_ms;
        p.offset = o->value.offset;
        p.committed_ms = now > committed ? now - committed : 0;
        p.moved_ms = now > o->moved_ms ? now - o->moved_ms : 0;
    }
    w->visitor->offset(w->arg, &p);
}

/* Visits the offsets from `o` on, and then the partitions without a committed
 * offset. Returns false if `*left` ran out first; the cursor then has the next
 * offset. */
static bool visit_positions(struct walk *w, const struct classic_group *g,
                            const struct committed_offset *o, int *left)
{
    for (; o != NULL && *left > 0; o = o->hh.next, --*left) {
        if (!offset_is_parked(bytes_text(&o->topic))) {
            visit_position(w, g, bytes_text(&o->topic), o->partition, o);
        }
    }
    buffer_clear(&w->at->offset);
    if (o != NULL) {
        buffer_append(&w->at->offset, o->key.p, (size_t)o->key.n);
        return false;
    }
    while (w->at->topics != NULL) {
        struct group_topic *t = w->at->topics;
        for (; w->visitor->uncommitted && t->next < t->n_partitions;
             t->next++) {
            if ((*left)-- <= 0) {
                return false;
            }
            if (offset_find(g, wire_str_of(t->name), t->next) == NULL) {
                visit_position(w, g, wire_str_of(t->name), t->next, NULL);
            }
        }
        drop_first_topic(w->at);
    }
    return true;
}

/* ---- groups -------------------------------------------------------------- */
void group_stats_cursor_free(struct group_stats_cursor *at)
{
    while (at->topics != NULL) {
        drop_first_topic(at);
    }
    buffer_free(&at->group);
    buffer_free(&at->offset);
    *at = (struct group_stats_cursor){0};
}

static uint32_t count_members(const struct classic_group *g)
{
    if (roster_of(g) != NULL) {
        return HASH_COUNT(g->roster->members);
    }
    return g->consumer != NULL ? HASH_COUNT(g->consumer->members)
                               : HASH_COUNT(g->members);
}

/* Consumers that assign their own partitions commit without being members, so a
 * group also counts as active for this long after a commit. */
#define ACTIVE_AFTER_COMMIT_MS 600000

static bool is_active(const struct classic_group *g)
{
    return count_members(g) > 0 ||
           g->committed_ms >
               env_wall_ms(g->owner->c->options.env) - ACTIVE_AFTER_COMMIT_MS;
}

/* Whether any member of a share group has partitions of the topic. */
static bool is_assigned(const struct roster *r, const struct uuid *topic_id)
{
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        const struct share_group_current_member_assignment_value *v =
            roster_member_value(m, ROSTER_CURRENT);
        for (int i = 0; i < v->n_assigned_partitions; i++) {
            if (uuid_equal(&v->assigned_partitions[i].topic_id, topic_id)) {
                return true;
            }
        }
    }
    return false;
}

/* Visits a share group's initialized topics, and returns their number. */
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
        const struct uuid *id = &v->initialized_topics[i].topic_id;
        visitor->share_topic(arg, bytes_text(&g->id), id,
                             is_assigned(g->roster, id));
    }
    return v->n_initialized_topics;
}

bool coordinator_group_stats(struct coordinator *c, int32_t index,
                             struct group_stats_cursor *at, int *left,
                             const struct group_stats_visitor *visitor,
                             void *arg)
{
    struct walk w = {at, c->options.image, visitor, arg, 0, 0};
    struct group_partition *gp = NULL;
    const struct classic_group *g = NULL;
    enum kafka_error error = partition_live(c, index, &gp);
    if (error == KAFKA_NONE) {
        struct wire_str id = {(char *)at->group.data, (int32_t)at->group.size};
        g = at->begun ? classic_group_find(gp, id) : gp->groups;
    }
    bool skipped = at->skipped || (at->begun && g == NULL) ||
                   error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    while (g != NULL && *left > 0) {
        struct committed_offset *o = NULL;
        if (!at->in_group && visitor->wants != NULL &&
            !visitor->wants(arg, bytes_text(&g->id), is_active(g))) {
            --*left;
            g = g->hh.next;
            continue;
        }
        if (!at->in_group) {
            visitor->group(arg, bytes_text(&g->id), count_members(g));
            w.n_assigned = 0;
            visit_members(&w, g);
            *left -= 1 + w.n_assigned + (int)count_members(g) +
                     visit_share_topics(g, visitor, arg);
            o = g->offsets;
        } else if (at->offset.size > 0) {
            HASH_FIND(hh, g->offsets, at->offset.data, at->offset.size, o);
        }
        at->in_group = !visit_positions(&w, g, o, left);
        g = at->in_group ? g : g->hh.next;
    }
    if (g == NULL) {
        group_stats_cursor_free(at);
        at->skipped = skipped;
        return true;
    }
    at->begun = true;
    buffer_clear(&at->group);
    buffer_append(&at->group, g->id.p, (size_t)g->id.n);
    return false;
}

enum kafka_error coordinator_explain(struct coordinator *c, int32_t index,
                                     struct wire_str group_id,
                                     const struct group_stats_visitor *visitor,
                                     void *arg)
{
    struct group_stats_cursor at = {0};
    struct walk w = {&at, c->options.image, visitor, arg, 0, 0};
    struct group_partition *gp = NULL;
    enum kafka_error error = partition_live(c, index, &gp);
    const struct classic_group *g =
        error == KAFKA_NONE ? classic_group_find(gp, group_id) : NULL;
    if (g == NULL) {
        return error == KAFKA_NONE ? KAFKA_GROUP_ID_NOT_FOUND : error;
    }
    visit_members(&w, g);
    (void)visit_positions(&w, g, g->offsets, &(int){INT32_MAX});
    group_stats_cursor_free(&at);
    return KAFKA_NONE;
}
