#include "monitoring/topics.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "broker/shard/traffic.h"
#include "monitoring/limits.h"

/* Partitions visited per step, which takes about a millisecond. */
#define PARTITIONS_AT_ONCE 1000
/* Finding a topic costs as much as this many partitions. */
#define TOPIC_WORK 2

static struct topic_row *row_get(struct topics *t, const char *name)
{
    struct topic_row *row = NULL;
    HASH_FIND_STR(t->rows, name, row);
    if (row != NULL) {
        return row;
    }
    if (HASH_COUNT(t->rows) >= LIMIT_TOPIC_ROWS &&
        strcmp(name, TOPICS_OTHERS) != 0) {
        return row_get(t, TOPICS_OTHERS);
    }
    row = mem_zalloc(sizeof *row);
    row->name = mem_strdup(name);
    HASH_ADD_KEYPTR(hh, t->rows, row->name, strlen(row->name), row);
    return row;
}

/* Makes space for one more element in an array of `n`, by doubling. */
static void *grown(void *array, size_t n, size_t size)
{
    return (n & (n - 1)) == 0 ? mem_realloc(array, (2 * n + 1) * size) : array;
}

static char *name_add(struct topics *t, const struct image_topic *topic)
{
    t->names = grown(t->names, t->n_names, sizeof *t->names);
    t->names[t->n_names] = mem_strdup(topic->name);
    return t->names[t->n_names++];
}

static void size_add(struct topics *t, const struct image_topic *topic,
                     struct topics_place *at, uint64_t bytes)
{
    if (!t->detailed || t->n_sizes == LIMIT_EXPORTED_PARTITIONS) {
        return;
    }
    if (at->n_sizes++ == 0) {
        at->sizes_name = name_add(t, topic);
    }
    t->sizes = grown(t->sizes, t->n_sizes, sizeof *t->sizes);
    t->sizes[t->n_sizes++] =
        (struct replica_size){at->sizes_name, at->partition, bytes};
}

static void traffic_add(struct topic_row *row,
                        const struct partition_traffic *went)
{
    row->records_in += went->records_in;
    row->bytes_in += went->bytes_in;
    row->bytes_out += went->bytes_out;
}

/* ---- incremental walks --------------------------------------------------- */
const struct image_topic *topics_place_topic(const struct broker_shard *s,
                                             struct topics_place *at)
{
    const struct image_topic *const *topics = NULL;
    int n = image_topics(s->image, &topics);
    int i = image_topics_place(s->image, at->name);
    if (i < n && at->ended && strcmp(topics[i]->name, at->name) == 0) {
        i++;
    }
    if (i == n) {
        return NULL;
    }
    if (at->ended || !uuid_equal(&topics[i]->id, &at->id)) {
        snprintf(at->name, sizeof at->name, "%s", topics[i]->name);
        at->id = topics[i]->id;
        at->partition = 0;
        at->ended = false;
    }
    return topics[i];
}

static struct partition_traffic past_of(const struct broker_shard *s,
                                        const struct image_topic *topic)
{
    const struct partition_traffic *past = past_traffic_of(s, &topic->id);
    return past != NULL ? *past : (struct partition_traffic){0};
}

/* Starts counting a topic, and discards the counts of any unfinished topic. */
static void topic_begin(struct topics *t, const struct broker_shard *s,
                        const struct image_topic *topic,
                        struct topics_place *at)
{
    t->n_sizes -= at->n_sizes;
    at->n_sizes = 0;
    at->partition = 0;
    at->sum = (struct topic_row){0};
    at->past = past_of(s, topic);
    at->is_here = past_traffic_of(s, &topic->id) != NULL;
    traffic_add(&at->sum, &at->past);
}

static void partition_add(struct topics *t, struct broker_shard *s,
                          const struct image_topic *topic,
                          struct topics_place *at)
{
    struct partition_id id = {.topic = topic->id, .partition = at->partition};
    const struct partition *p = shard_find_partition(s, &id);
    if (p == NULL) {
        return;
    }
    struct partition_traffic went = partition_traffic(p);
    at->is_here = true;
    traffic_add(&at->sum, &went);
    uint64_t bytes = (uint64_t)partition_size_bytes(p);
    at->sum.bytes += bytes;
    at->sum.largest_bytes = MAX(at->sum.largest_bytes, bytes);
    size_add(t, topic, at, bytes);
    at->sum.compaction_backlog += partition_compaction_backlog(p);
    at->sum.corrupt_replicas += partition_awaits_repair(p);
    if (topic->tiered) {
        tier_sums_add(&at->sum.tier, tier_sums_of(s, &id));
    }
    if (!partition_role(p).ready) {
        return;
    }
    at->sum.future_timestamp_ms =
        MAX(at->sum.future_timestamp_ms, partition_future_timestamp_ms(p));
    uint64_t open_ms = partition_open_transaction_ms(p);
    if (open_ms > at->sum.open_transaction_ms) {
        at->sum.open_transaction_ms = open_ms;
    }
}

static void topic_end(struct topics *t, struct topics_place *at)
{
    at->n_sizes = 0;
    if (!at->is_here) {
        return;
    }
    struct topic_row *row = row_get(t, at->name);
    row->records_in += at->sum.records_in;
    row->bytes_in += at->sum.bytes_in;
    row->bytes_out += at->sum.bytes_out;
    row->bytes += at->sum.bytes;
    row->largest_bytes = MAX(row->largest_bytes, at->sum.largest_bytes);
    row->future_timestamp_ms =
        MAX(row->future_timestamp_ms, at->sum.future_timestamp_ms);
    row->compaction_backlog += at->sum.compaction_backlog;
    row->corrupt_replicas += at->sum.corrupt_replicas;
    tier_sums_add(&row->tier, at->sum.tier);
    if (at->sum.open_transaction_ms > row->open_transaction_ms) {
        row->open_transaction_ms = at->sum.open_transaction_ms;
    }
}

bool topics_add(struct topics *t, struct broker_shard *s,
                struct topics_place *at)
{
    for (int left = PARTITIONS_AT_ONCE; left > 0; left -= TOPIC_WORK) {
        const struct image_topic *topic = topics_place_topic(s, at);
        if (topic == NULL) {
            return true;
        }
        /* Count the topic again from its first partition if a replica has left
         * the shard since the last call. That replica would otherwise count
         * twice or not at all, and the topic's counters would fall. */
        struct partition_traffic past = past_of(s, topic);
        if (at->partition == 0 || memcmp(&past, &at->past, sizeof past) != 0) {
            topic_begin(t, s, topic, at);
        }
        for (; at->partition < topic->n_partitions && left > 0; left--) {
            partition_add(t, s, topic, at);
            at->partition++;
        }
        at->ended = at->partition == topic->n_partitions;
        if (at->ended) {
            topic_end(t, at);
        }
    }
    return false;
}

void topics_free(struct topics *t)
{
    while (t->rows != NULL) {
        struct topic_row *row = t->rows;
        HASH_DEL(t->rows, row);
        mem_free(row->name);
        mem_free(row);
    }
    for (size_t i = 0; i < t->n_names; i++) {
        mem_free(t->names[i]);
    }
    mem_free(t->names);
    mem_free(t->sizes);
    *t = (struct topics){0};
}
