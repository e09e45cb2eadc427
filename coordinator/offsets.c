#include "coordinator/offsets.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/roster/roster.h"
#include "coordinator/streams/streams_group.h"

/* Topic, NUL, partition: names of topics have no NUL. */
static void offset_key(struct bytes *key, struct wire_str topic,
                       int32_t partition)
{
    size_t n = topic.n < 0 ? 0 : (size_t)topic.n;
    key->n = (int32_t)(n + 1 + sizeof partition);
    key->p = mem_alloc((size_t)key->n);
    memcpy(key->p, n == 0 ? "" : topic.p, n);
    key->p[n] = '\0';
    memcpy(key->p + n + 1, &partition, sizeof partition);
}

struct committed_offset *offset_find(const struct classic_group *g,
                                     struct wire_str topic, int32_t partition)
{
    struct bytes key = {0};
    struct committed_offset *o = NULL;
    if (g == NULL || g->offsets == NULL) {
        return NULL;
    }
    offset_key(&key, topic, partition);
    HASH_FIND(hh, g->offsets, key.p, (size_t)key.n, o);
    bytes_free(&key);
    return o;
}

static struct topic_offsets *topic_find(const struct group_partition *gp,
                                        struct wire_str topic)
{
    struct topic_offsets *t = NULL;
    size_t size = topic.n > 0 ? (size_t)topic.n : 0;
    HASH_FIND(hh, gp->topics, size > 0 ? topic.p : "", size, t);
    return t;
}

const struct committed_offset *offsets_of_topic(
    const struct group_partition *gp, struct wire_str topic)
{
    const struct topic_offsets *t = topic_find(gp, topic);
    return t != NULL ? t->list : NULL;
}

static void topic_link(struct committed_offset *o)
{
    struct group_partition *gp = o->group->owner;
    struct topic_offsets *t = topic_find(gp, bytes_text(&o->topic));
    if (t == NULL) {
        size_t size = o->topic.n > 0 ? (size_t)o->topic.n : 0;
        t = mem_zalloc(sizeof *t + size + 1);
        memcpy(t->name, o->key.p, size); /* the key starts with the name */
        HASH_ADD_KEYPTR(hh, gp->topics, t->name, size, t);
    }
    DL_APPEND2(t->list, o, prev_of_topic, next_of_topic);
}

static void set_topic_id(struct committed_offset *o, const struct uuid *id)
{
    if (!uuid_is_zero(id) && !uuid_equal(id, &o->value.topic_id)) {
        struct topic_offsets *t =
            topic_find(o->group->owner, bytes_text(&o->topic));
        t->several_ids |= !uuid_is_zero(&t->id) && !uuid_equal(&t->id, id);
        t->id = *id;
    }
    o->value.topic_id = *id;
}

static void topic_unlink(struct committed_offset *o)
{
    struct group_partition *gp = o->group->owner;
    struct topic_offsets *t = topic_find(gp, bytes_text(&o->topic));
    ASSERT(t != NULL);
    DL_DELETE2(t->list, o, prev_of_topic, next_of_topic);
    if (t->list == NULL) {
        HASH_DEL(gp->topics, t);
        mem_free(t);
    }
}

static void offset_free(struct classic_group *g, struct committed_offset *o)
{
    topic_unlink(o);
    HASH_DEL(g->offsets, o);
    bytes_free(&o->topic);
    bytes_free(&o->value.metadata);
    bytes_free(&o->key);
    mem_free(o);
}

void offsets_free(struct classic_group *g)
{
    while (g->offsets != NULL) {
        offset_free(g, g->offsets);
    }
}

void offset_value_free(void *value)
{
    struct offset_value *v = value;
    bytes_free(&v->metadata);
    mem_free(v);
}

static struct committed_offset *offset_add(struct classic_group *g,
                                           const struct offset_record *r)
{
    ASSERT(!assert_is_thorough() ||
           offset_find(g, r->topic, r->partition) == NULL);
    struct committed_offset *o = mem_zalloc(sizeof *o);
    bytes_set(&o->topic, r->topic.p, r->topic.n);
    o->partition = r->partition;
    offset_key(&o->key, r->topic, r->partition);
    HASH_ADD_KEYPTR(hh, g->offsets, o->key.p, (size_t)o->key.n, o);
    o->group = g;
    topic_link(o);
    return o;
}

void offset_replay(struct group_partition *gp, const struct offset_record *r,
                   bool tombstone, void **before)
{
    struct classic_group *g = classic_group_find(gp, r->group_id);
    struct committed_offset *o = offset_find(g, r->topic, r->partition);
    if (o != NULL && before != NULL) {
        struct offset_value *was = mem_alloc(sizeof *was);
        *was = o->value;
        o->value.metadata = (struct bytes){0};
        *before = was;
    }
    if (tombstone) {
        if (o != NULL) {
            offset_free(g, o);
        }
        return;
    }
    if (r->group_id.n < 0) {
        return;
    }
    bool moves = o == NULL || o->value.offset.v != r->offset.v;
    if (o == NULL) {
        g = classic_group_make(gp, r->group_id);
        o = offset_add(g, r);
    }
    g->committed_ms = r->commit_timestamp_ms;
    o->moved_ms = moves ? r->commit_timestamp_ms : o->moved_ms;
    o->value.offset = r->offset;
    o->value.leader_epoch = r->leader_epoch;
    bytes_set(&o->value.metadata, r->metadata.p,
              r->metadata.n < 0 ? 0 : r->metadata.n);
    o->value.commit_timestamp_ms = r->commit_timestamp_ms;
    o->value.expire_timestamp_ms = r->expire_timestamp_ms;
    set_topic_id(o, &r->topic_id);
    offset_moves_replayed(gp, o);
}

bool offset_is_unstable(const struct group_partition *gp, struct wire_str group,
                        struct wire_str topic, int32_t partition)
{
    struct buffer key = {0};
    struct offset_record r = {
        .group_id = group, .topic = topic, .partition = partition};
    records_offset_key(&key, &r);
    bool pending = replicated_is_pending(gp->log, key.data, key.size);
    buffer_free(&key);
    return pending;
}

void offset_put_tombstone(struct replicated_write *w,
                          const struct classic_group *g,
                          const struct committed_offset *o, int64_t now)
{
    struct offset_record r = {.group_id = bytes_text(&g->id),
                              .topic = bytes_text(&o->topic),
                              .partition = o->partition};
    records_add_offset(replicated_more_records(w), now, &r, true);
}

void offsets_put_group_tombstone(struct replicated_write *w,
                                 const struct classic_group *g, int64_t now)
{
    struct group_record r = {.group_id = bytes_text(&g->id)};
    if (g->consumer != NULL) {
        consumer_forget_group(replicated_more_records(w), now, r.group_id);
    }
    if (g->roster != NULL) {
        roster_put_deletion(w, g->roster);
    }
    records_add_group(replicated_more_records(w), now, &r, true);
}

/* Marks the topics that the subscription (version, then names of topics) names.
 * False: it cannot be read, and may name anything. */
static bool mark_subscription(struct wire_str subscription,
                              struct topic_set *marks)
{
    struct reader r =
        codec_reader((const uint8_t *)subscription.p,
                     subscription.n < 0 ? 0 : (size_t)subscription.n);
    (void)codec_get_u16(&r);
    uint32_t n = codec_get_u32(&r);
    for (uint32_t i = 0; i < n && codec_ok(&r); i++) {
        uint16_t size = codec_get_u16(&r);
        const char *name = (const char *)codec_take(&r, size);
        if (name != NULL) {
            topic_set_mark(marks, (struct wire_str){name, size});
        }
    }
    return codec_ok(&r);
}

static bool classic_mark_subscribed(const struct classic_group *g,
                                    struct topic_set *marks)
{
    for (struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        if (g->protocol.p == NULL ||
            !mark_subscription(group_member_subscription(m, &g->protocol),
                               marks)) {
            return false;
        }
    }
    return true;
}

void offsets_find_subscribed(const struct classic_group *g,
                             const struct wire_str *topics, int n, bool *out)
{
    struct topic_set marks;
    if (n == 0) {
        return;
    }
    topic_set_init(&marks, topics, (size_t)n);
    if (g->roster != NULL && g->roster->type == &streams_group_type) {
        streams_mark_subscribed(g->roster, &marks);
    }
    bool known = g->consumer != NULL
                     ? consumer_mark_subscribed(g->consumer, &marks)
                     : classic_mark_subscribed(g, &marks);
    for (int i = 0; i < n; i++) {
        out[i] = !known || topic_set_is_marked(&marks, topics[i]);
    }
    topic_set_free(&marks);
}
