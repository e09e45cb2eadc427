/* Deletes expired offsets and groups, and the offsets of deleted topics. */
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "coordinator/offsets.h"
#include "coordinator/roster/roster.h"
#include "metadata/image/topic_history.h"

/* The groups and offsets that a shard checks for expiry in one event loop
 * iteration: a few milliseconds if all have expired. A group is never split. */
#define STEP_RECORDS 2000

/* One step of a scan. It names its groups, because the write may wait for space
 * in the log. If it does not commit, the next scan retries it. */
struct expiry_step {
    struct replicated_write write;
    struct arena names;
    int n;
    struct wire_str groups[STEP_RECORDS];
};

/* The deletion of some topics' offsets in one partition. It is not split into
 * steps, so that a new topic never inherits the offsets of a deleted one. */
struct forgetting {
    struct replicated_write write;
    struct deleted_topics *topics;
    struct arena names;
    struct buffer groups; /* deleted ones that lose offsets; wire_str */
    uint64_t n_checks;
};

/* Names of deleted topics, collected so that one write handles many. */
struct deleted_topics {
    struct deleted_topic {
        size_t size;
        UT_hash_handle hh;
        char name[]; /* hash key */
    } * names;
    bool has_purged; /* a name is a parked one, which stands for a topic id */
    unsigned refs;
};

static void deleted_topics_unref(struct deleted_topics *topics)
{
    struct deleted_topic *t = NULL;
    struct deleted_topic *next = NULL;
    ASSERT(topics == NULL || topics->refs > 0);
    if (topics == NULL || --topics->refs > 0) {
        return;
    }
    HASH_ITER(hh, topics->names, t, next)
    {
        HASH_DEL(topics->names, t);
        mem_free(t);
    }
    mem_free(topics);
}

static void deletion_done(struct replicated_write *w, void *state)
{
    struct forgetting *f = w->arg;
    struct group_partition *gp = state;
    const struct wire_str *ids = (const void *)f->groups.data;
    for (size_t i = 0; gp != NULL && i < f->groups.size / sizeof *ids; i++) {
        struct classic_group *g = classic_group_find(gp, ids[i]);
        if (g != NULL) {
            classic_group_forget_deleted(g);
        }
    }
    if (gp != NULL) {
        gp->c->n_deletion_checks += f->n_checks;
    }
    buffer_free(&f->groups);
    arena_free(&f->names);
    deleted_topics_unref(f->topics);
    mem_free(f);
}

/* `retention_ms` applies to an offset without its own expiry time. */
static bool offset_expired(const struct committed_offset *o,
                           int64_t retention_ms, struct expiry_time now)
{
    const struct offset_value *v = &o->value;
    return v->expire_timestamp_ms > 0
               ? expiry_reached(now, v->expire_timestamp_ms)
               : expiry_age_ms(now, v->commit_timestamp_ms) >= retention_ms;
}

/* Whether the offset belongs to a mirror topic. Such offsets do not expire, so
 * that they survive an outage of the source cluster. */
static bool is_of_mirror(const struct classic_group *g,
                         const struct committed_offset *o)
{
    const struct image *image = g->owner->c->options.image;
    struct wire_str name = bytes_text(&o->topic);
    const struct image_topic *topic =
        image != NULL && name.n > 0 ? image_topic(image, name.p, (size_t)name.n)
                                    : NULL;
    return topic != NULL && mirror_is_read_only(topic->mirror.state);
}

/* As in Kafka, an offset does not expire while an open transaction may replace
 * it: the tombstone would be the newer record, and override that commit. */
static bool may_expire(const struct classic_group *g,
                       const struct committed_offset *o, int64_t retention_ms,
                       struct expiry_time now)
{
    return offset_expired(o, retention_ms, now) &&
           !offset_is_kept(g->owner->c, o) && !is_of_mirror(g, o) &&
           !offset_is_unstable(g->owner, bytes_text(&g->id),
                               bytes_text(&o->topic), o->partition);
}

/* Deletes expired offsets, and the group if none remain. If the group had
 * members, retention starts no earlier than when it became empty, except for
 * offsets with their own expiry time. */
static void group_expire(struct replicated_write *w,
                         const struct classic_group *g, int64_t retention_ms,
                         struct expiry_time now)
{
    bool all = true;
    int64_t timestamp = env_wall_ms(classic_group_env(g));
    bool rested = expiry_age_ms(now, g->state_since_ms) >= retention_ms;
    if ((g->protocol_type.n > 0 || g->consumer != NULL || g->roster != NULL) &&
        !rested) {
        retention_ms = INT64_MAX;
    }
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        if (may_expire(g, o, retention_ms, now)) {
            offset_put_tombstone(w, g, o, timestamp);
        } else {
            all = false;
        }
    }
    if (all && (rested || g->offsets != NULL)) {
        offsets_put_group_tombstone(w, g, timestamp);
    }
}

/* In an active group, only the offsets of unsubscribed topics expire. */
static void group_expire_unsubscribed(struct replicated_write *w,
                                      const struct classic_group *g,
                                      int64_t retention_ms,
                                      struct expiry_time now)
{
    size_t most = HASH_COUNT(g->offsets), n = 0;
    const struct committed_offset **old = mem_alloc((most + 1) * sizeof *old);
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        if (may_expire(g, o, retention_ms, now)) {
            old[n++] = o;
        }
    }
    struct wire_str *topics = mem_alloc((n + 1) * sizeof *topics);
    bool *subscribed = mem_zalloc(n + 1);
    for (size_t i = 0; i < n; i++) {
        topics[i] = bytes_text(&old[i]->topic);
    }
    offsets_find_subscribed(g, topics, (int)n, subscribed);
    for (size_t i = 0; i < n; i++) {
        if (!subscribed[i]) {
            offset_put_tombstone(w, g, old[i],
                                 env_wall_ms(classic_group_env(g)));
        }
    }
    mem_free(old);
    mem_free(topics);
    mem_free(subscribed);
}

static enum kafka_error expire_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    const struct expiry_step *step = w->arg;
    struct expiry_time now = env_expiry_time(gp->c->options.env);
    int64_t retention_ms = gp->c->options.offsets_retention_ms;
    for (int i = 0; i < step->n; i++) {
        const struct classic_group *g = classic_group_find(gp, step->groups[i]);
        if (g == NULL || roster_is_share_group(g)) {
            continue; /* share groups never expire */
        }
        if (group_is_empty(g) && g->pending == NULL) {
            group_expire(w, g, retention_ms, now);
        } else if (g->consumer != NULL || roster_of(g) != NULL ||
                   (g->state == GROUP_STABLE &&
                    bytes_is(&g->protocol_type, TEXT("consumer")))) {
            group_expire_unsubscribed(w, g, retention_ms, now);
        }
    }
    return KAFKA_NONE;
}

static void schedule_step(struct group_partition *gp)
{
    ASSERT(gp->live && gp->prev_expiring == NULL);
    gp->is_expiring = gp->expire_next != NULL;
    if (gp->is_expiring) {
        DL_APPEND2(gp->c->expiring, gp, prev_expiring, next_expiring);
        env_timer_start(&gp->c->expiry_step, 0);
    }
}

void offsets_expiry_cancel(struct group_partition *gp)
{
    if (gp->prev_expiring != NULL) {
        DL_DELETE2(gp->c->expiring, gp, prev_expiring, next_expiring);
        gp->prev_expiring = NULL;
    }
    if (gp->c->expiring == NULL) {
        env_timer_stop(&gp->c->expiry_step);
    }
}

static void expire_done(struct replicated_write *w, void *state)
{
    struct expiry_step *step = w->arg;
    struct group_partition *gp = state;
    for (int i = 0; gp != NULL && i < step->n; i++) {
        struct classic_group *g = classic_group_find(gp, step->groups[i]);
        if (g != NULL) {
            classic_group_forget_deleted(g);
        }
    }
    if (gp != NULL) {
        if (w->error == KAFKA_COORDINATOR_NOT_AVAILABLE) {
            gp->expire_next = NULL; /* overloaded: wait for the next scan */
        }
        schedule_step(gp);
    }
    arena_free(&step->names);
    mem_free(step);
}

/* Continues the scan of one partition. Its next step follows when this step's
 * write has committed, so a scan deletes any number of groups. */
void offsets_expiry_step(struct env_timer *timer)
{
    struct coordinator *c = timer->arg;
    struct group_partition *gp = c->expiring;
    ASSERT(gp != NULL && gp->is_expiring);
    offsets_expiry_cancel(gp);
    if (c->expiring != NULL) {
        env_timer_start(timer, 0);
    }
    struct expiry_step *step = mem_zalloc(sizeof *step);
    arena_init(&step->names, 0);
    for (size_t records = 0; gp->expire_next != NULL &&
                             records < STEP_RECORDS &&
                             step->names.used < LIMIT_REPLICATED_BATCH;) {
        const struct classic_group *g = gp->expire_next;
        gp->expire_next = g->hh.next;
        records += 1 + HASH_COUNT(g->offsets);
        step->groups[step->n++] = (struct wire_str){
            arena_copy(&step->names, g->id.p, (size_t)g->id.n), g->id.n};
    }
    step->write = (struct replicated_write){
        .decide = expire_decide, .done = expire_done, .arg = step};
    replicated_write(c->log, gp->index, &step->write);
}

void offsets_expire(struct group_partition *gp)
{
    if (!gp->is_expiring) {
        gp->expire_next = gp->groups;
        schedule_step(gp);
    }
}

static bool has_name(const struct deleted_topics *topics, struct wire_str name)
{
    struct deleted_topic *t = NULL;
    HASH_FIND(hh, topics->names, name.p, (size_t)name.n, t);
    return t != NULL;
}

static bool has_purged_id(const struct deleted_topics *topics,
                          const struct uuid *id)
{
    const struct parked_name parked = offset_parked_name(id);
    return !uuid_is_zero(id) && has_name(topics, wire_str_of(parked.text));
}

static bool is_of_deleted(const struct coordinator *c,
                          const struct deleted_topics *topics,
                          const struct committed_offset *o)
{
    const struct uuid *id = &o->value.topic_id;
    /* Keep the offset if its topic still exists, even if another topic of that
     * name was deleted. */
    if (!uuid_is_zero(id) && image_stored_topic(c->options.image, id) != NULL) {
        return false;
    }
    return has_name(topics, bytes_text(&o->topic)) || has_purged_id(topics, id);
}

/* Deletes those of the listed offsets that belong to a deleted topic. */
static void forget_offsets(struct forgetting *f,
                           const struct group_partition *gp,
                           const struct committed_offset *o)
{
    int64_t now = env_wall_ms(gp->c->options.env);
    for (; o != NULL; o = o->next_of_topic) {
        const struct classic_group *g = o->group;
        f->n_checks++;
        if (!is_of_deleted(gp->c, f->topics, o)) {
            continue;
        }
        offset_put_tombstone(&f->write, g, o, now);
        if (g->log == GROUP_LOG_TOMBSTONE) {
            struct wire_str id = {
                arena_copy(&f->names, g->id.p, (size_t)g->id.n), g->id.n};
            buffer_append(&f->groups, &id, sizeof id);
        }
    }
}

/* The offsets of a purged topic may be under any of its former names, so every
 * name is checked for its id. */
static enum kafka_error topic_deleted_decide(struct replicated_write *w,
                                             const void *state)
{
    const struct group_partition *gp = state;
    struct forgetting *f = w->arg;
    if (f->topics->has_purged) {
        for (const struct topic_offsets *t = gp->topics; t != NULL;
             t = t->hh.next) {
            if (t->several_ids || has_purged_id(f->topics, &t->id) ||
                has_name(f->topics, wire_str_of(t->name))) {
                forget_offsets(f, gp, t->list);
            }
        }
        return KAFKA_NONE;
    }
    for (const struct deleted_topic *t = f->topics->names; t != NULL;
         t = t->hh.next) {
        struct wire_str name = {t->name, (int32_t)t->size};
        forget_offsets(f, gp, offsets_of_topic(gp, name));
    }
    return KAFKA_NONE;
}

static void forget_topics(void *arg, void *state)
{
    struct group_partition *gp = state;
    struct forgetting *f = mem_zalloc(sizeof *f);
    f->topics = arg;
    f->topics->refs++;
    arena_init(&f->names, 0);
    f->write = (struct replicated_write){
        .decide = topic_deleted_decide, .done = deletion_done, .arg = f};
    replicated_write(gp->c->log, gp->index, &f->write);
    /* Deleting these offsets may free keys that the offsets of a renamed or
     * undeleted topic are waiting for (offset_moves.h). */
    offset_moves_schedule(gp);
}

void offsets_forget_deleted(struct env_timer *timer)
{
    struct coordinator *c = timer->arg;
    struct deleted_topics *topics = c->deleted;
    c->deleted = NULL;
    (void)replicated_each(c->log, forget_topics, topics);
    deleted_topics_unref(topics);
}

void offsets_forget_stop(struct coordinator *c)
{
    env_timer_stop(&c->forget_deleted);
    deleted_topics_unref(c->deleted);
    c->deleted = NULL;
}

void coordinator_topic_deleted(struct coordinator *c, const char *topic)
{
    size_t size = strlen(topic);
    struct deleted_topic *t = NULL;
    if (c->deleted == NULL) {
        c->deleted = mem_zalloc(sizeof *c->deleted);
        c->deleted->refs = 1;
        env_timer_start(&c->forget_deleted, 0);
    }
    HASH_FIND(hh, c->deleted->names, topic, size, t);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t + size);
        t->size = size;
        memcpy(t->name, topic, size);
        HASH_ADD_KEYPTR(hh, c->deleted->names, t->name, size, t);
    }
}

void coordinator_topic_purged(struct coordinator *c, const struct uuid *topic)
{
    const struct parked_name parked = offset_parked_name(topic);
    coordinator_topic_deleted(c, parked.text);
    c->deleted->has_purged = true;
}
