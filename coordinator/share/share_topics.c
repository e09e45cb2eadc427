#include "coordinator/share/share_topics.h"

#include "coordinator/limits.h"
#include "metadata/image/topic_history.h"

typedef struct share_group_state_partition_metadata_value topics_record;
typedef struct share_group_state_partition_metadata_value_topic_partitions_info
    partition_list;

static struct share_topic *entry_of(struct share_topics *ts,
                                    const struct image_topic *topic)
{
    struct share_topic *t = NULL;
    if (topic == NULL) {
        return NULL;
    }
    HASH_FIND(hh, ts->table, &topic->id, sizeof topic->id, t);
    if (t == NULL) {
        t = arena_zalloc(ts->arena, sizeof *t);
        t->topic = topic;
        HASH_ADD_KEYPTR(hh, ts->table, &topic->id, sizeof topic->id, t);
    }
    return t;
}

struct share_topic *share_topics_get(struct share_topics *ts,
                                     const struct uuid *id)
{
    return entry_of(ts, image_topic_by_id(ts->image, id));
}

struct share_topic *share_topics_subscribe(struct share_topics *ts,
                                           struct wire_str name)
{
    struct share_topic *t = entry_of(ts, roster_find_topic(ts->image, name));
    if (t != NULL) {
        t->subscribed = true;
    }
    return t;
}

static void make_known(struct share_topics *ts, struct share_topic *t,
                       enum share_readiness readiness)
{
    size_t n = (size_t)t->topic->n_partitions;
    t->phase = SHARE_TOPIC_KNOWN;
    t->readiness = memset(arena_alloc(ts->arena, n), (int)readiness, n);
    ts->n_partitions += t->topic->n_partitions;
}

bool share_topics_adopt(struct share_topics *ts, struct share_topic *t)
{
    if (t->phase != SHARE_TOPIC_NEW) {
        return true;
    }
    if (ts->n_partitions + t->topic->n_partitions >
        LIMIT_SHARE_GROUP_PARTITIONS) {
        return false;
    }
    make_known(ts, t, SHARE_INITIALIZING);
    return true;
}

bool share_topic_is_ready(const struct share_topic *t, int32_t partition)
{
    return t->phase == SHARE_TOPIC_KNOWN && partition >= 0 &&
           partition < t->topic->n_partitions &&
           t->readiness[partition] == SHARE_INITIALIZED;
}

static void load_list(struct share_topics *ts, const partition_list *list,
                      enum share_readiness readiness)
{
    struct share_topic *t = share_topics_get(ts, &list->topic_id);
    if (t == NULL) {
        return;
    }
    if (t->phase == SHARE_TOPIC_NEW) {
        make_known(ts, t, SHARE_ADDED);
    }
    for (int i = 0; i < list->n_partitions; i++) {
        int32_t partition = list->partitions[i];
        if (partition >= 0 && partition < t->topic->n_partitions) {
            t->readiness[partition] = (uint8_t)readiness;
        }
    }
}

void share_topics_load(struct share_topics *ts, struct arena *arena,
                       const struct image *image, const struct roster *r)
{
    *ts = (struct share_topics){.image = image, .arena = arena};
    if (r == NULL) {
        return;
    }
    const topics_record *v = r->records[ROSTER_TOPICS].value;
    for (int i = 0; i < v->n_initialized_topics; i++) {
        load_list(ts, &v->initialized_topics[i], SHARE_INITIALIZED);
    }
    for (int i = 0; i < v->n_initializing_topics; i++) {
        load_list(ts, &v->initializing_topics[i], SHARE_INITIALIZING);
    }
    for (int i = 0; i < v->n_deleting_topics; i++) {
        struct share_topic *t =
            share_topics_get(ts, &v->deleting_topics[i].topic_id);
        if (t != NULL) {
            t->phase = SHARE_TOPIC_DELETING;
            ts->n_partitions += t->topic->n_partitions;
        }
    }
}

void share_topics_free(struct share_topics *ts)
{
    HASH_CLEAR(hh, ts->table);
}

static int by_name(const struct share_topic *a, const struct share_topic *b)
{
    return strcmp(a->topic->name, b->topic->name);
}

void share_topics_sort(struct share_topics *ts)
{
    HASH_SORT(ts->table, by_name);
}

/* Lists the topic's partitions with the given readiness. Returns false if there
 * are none. */
static bool fill_list(struct arena *arena, const struct share_topic *t,
                      enum share_readiness readiness, partition_list *out)
{
    *out = (partition_list){
        .topic_id = t->topic->id,
        .topic_name = wire_str_of(t->topic->name),
        .partitions = arena_array(arena, (size_t)t->topic->n_partitions,
                                  sizeof(int32_t))};
    for (int32_t p = 0; p < t->topic->n_partitions; p++) {
        if (t->readiness[p] == readiness) {
            out->partitions[out->n_partitions++] = p;
        }
    }
    return out->n_partitions > 0;
}

/* Whether the topic is deleted but can be undeleted, and the group has room for
 * its partitions. If so, they are subtracted from *room. */
static bool keeps_deleted(const struct image *image, const struct uuid *id,
                          int64_t *room)
{
    const struct image_topic *topic = image_stored_topic(image, id);
    if (topic == NULL || !topic_is_deleted(topic) ||
        topic->n_partitions > *room) {
        return false;
    }
    *room -= topic->n_partitions;
    return true;
}

/* The table has no deleted topics, but an undeleted one must be listed again.
 */
static void copy_deleted(const struct share_topics *ts,
                         const topics_record *old, topics_record *v)
{
    int64_t room = LIMIT_SHARE_GROUP_PARTITIONS - ts->n_partitions;
    for (int i = 0; i < old->n_initialized_topics; i++) {
        const partition_list *list = &old->initialized_topics[i];
        if (keeps_deleted(ts->image, &list->topic_id, &room)) {
            v->initialized_topics[v->n_initialized_topics++] = *list;
        }
    }
    for (int i = 0; i < old->n_initializing_topics; i++) {
        const partition_list *list = &old->initializing_topics[i];
        if (keeps_deleted(ts->image, &list->topic_id, &room)) {
            v->initializing_topics[v->n_initializing_topics++] = *list;
        }
    }
    for (int i = 0; i < old->n_deleting_topics; i++) {
        if (keeps_deleted(ts->image, &old->deleting_topics[i].topic_id,
                          &room)) {
            v->deleting_topics[v->n_deleting_topics++] =
                old->deleting_topics[i];
        }
    }
}

void share_topics_put(const struct share_topics *ts, struct roster_draft *d)
{
    static const topics_record none;
    const topics_record *old =
        d->roster != NULL ? d->roster->records[ROSTER_TOPICS].value : &none;
    struct arena *a = ts->arena;
    size_t n = HASH_COUNT(ts->table) + (size_t)old->n_initialized_topics +
               (size_t)old->n_initializing_topics +
               (size_t)old->n_deleting_topics;
    topics_record v = {
        .initializing_topics = arena_array(a, n, sizeof(partition_list)),
        .initialized_topics = arena_array(a, n, sizeof(partition_list)),
        .deleting_topics = arena_array(a, n, sizeof *v.deleting_topics)};
    for (const struct share_topic *t = ts->table; t != NULL; t = t->hh.next) {
        if (t->phase == SHARE_TOPIC_KNOWN) {
            v.n_initializing_topics +=
                fill_list(a, t, SHARE_INITIALIZING,
                          &v.initializing_topics[v.n_initializing_topics]);
            v.n_initialized_topics +=
                fill_list(a, t, SHARE_INITIALIZED,
                          &v.initialized_topics[v.n_initialized_topics]);
        } else if (t->phase == SHARE_TOPIC_DELETING) {
            int i = v.n_deleting_topics++;
            v.deleting_topics[i].topic_id = t->topic->id;
            v.deleting_topics[i].topic_name = wire_str_of(t->topic->name);
        }
    }
    copy_deleted(ts, old, &v);
    roster_put(d, ROSTER_TOPICS, WIRE_NULL_STR, &v);
}
