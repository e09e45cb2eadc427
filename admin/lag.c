#include "admin/lag.h"

#include <string.h>

#include "admin/limits.h"
#include "admin/page.h"
#include "base/mem.h"
#include "raft/limits.h"

struct adding {
    struct lags *lags;
    struct broker_shard *shard;
};

/* Arrays grow by doubling: their size is the next power of two. */
static bool is_full(size_t n)
{
    return (n & (n - 1)) == 0;
}

static void add_group(void *arg, struct wire_str name, uint32_t n_members)
{
    struct adding *a = arg;
    struct lags *l = a->lags;
    if (l->n_groups == LIMIT_LAG_ROWS) {
        l->left_out++;
        return;
    }
    if (is_full(l->n_groups)) {
        l->groups =
            mem_realloc(l->groups, (2 * l->n_groups + 1) * sizeof *l->groups);
    }
    l->groups[l->n_groups++] = (struct lag_group){
        .name = page_label(name.p, (size_t)name.n), .n_members = n_members};
}

static struct lag_row *row_get(struct lags *l, struct wire_str group,
                               struct wire_str topic)
{
    char *g = page_label(group.p, (size_t)group.n);
    size_t n = strlen(g) + 1, size = n + (size_t)topic.n;
    char *key = mem_alloc(size + 1);
    memcpy(key, g, n);
    memcpy(key + n, topic.p, (size_t)topic.n);
    key[size] = '\0';
    mem_free(g);
    struct lag_row *row = NULL;
    HASH_FIND(hh, l->rows, key, size, row);
    if (row != NULL || HASH_COUNT(l->rows) == LIMIT_LAG_ROWS) {
        mem_free(key);
        return row;
    }
    row = mem_zalloc(sizeof *row);
    row->key = key;
    row->group = key;
    row->topic = key + n;
    row->oldest_ms = -1;
    HASH_ADD_KEYPTR(hh, l->rows, row->key, size, row);
    return row;
}

static void add_offset(void *arg, struct wire_str group, struct wire_str topic,
                       int32_t partition, kafka_offset offset)
{
    struct adding *a = arg;
    struct lags *l = a->lags;
    const struct image_topic *t =
        image_topic(a->shard->image, topic.p, (size_t)topic.n);
    if (t == NULL || partition < 0 || partition >= t->n_partitions) {
        return; /* deleted; the offset will be, too */
    }
    struct lag_row *row =
        l->n == LIMIT_LAG_OFFSETS ? NULL : row_get(l, group, topic);
    if (row == NULL) {
        l->left_out++;
        return;
    }
    if (is_full(l->n)) {
        l->ends = mem_realloc(l->ends, (2 * l->n + 1) * sizeof *l->ends);
        l->row_of = mem_realloc(l->row_of, (2 * l->n + 1) * sizeof *l->row_of);
    }
    struct end *end = &l->ends[l->n];
    int32_t epoch;
    l->row_of[l->n++] = row;
    *end = (struct end){.id = {.topic = t->id, .partition = partition},
                        .offset = offset};
    shard_leader_of(a->shard, t, partition, &end->leader, &epoch);
}

static void add_share_topic(void *arg, struct wire_str group,
                            const struct uuid *topic_id)
{
    struct adding *a = arg;
    const struct image_topic *t = image_topic_by_id(a->shard->image, topic_id);
    if (t != NULL) {
        queues_add(&a->lags->queues, group, t);
    }
}

bool lags_add(struct lags *l, struct broker_shard *s)
{
    static const struct group_stats_visitor watcher = {
        .group = add_group,
        .offset = add_offset,
        .share_topic = add_share_topic};
    const struct image_topic *t =
        image_topic(s->image, OFFSETS_TOPIC, strlen(OFFSETS_TOPIC));
    struct adding a = {.lags = l, .shard = s};
    int left = LIMIT_TURN_STEPS;
    for (; t != NULL && l->index < t->n_partitions; l->index++) {
        if (!coordinator_group_stats(s->coordinator, l->index, &l->place, &left,
                                     &watcher, &a)) {
            return false;
        }
    }
    l->index = 0;
    return true;
}

void lags_count(struct lags *l, int64_t now_ms)
{
    l->now_ms = now_ms;
    for (size_t i = 0; i < l->n; i++) {
        const struct end *end = &l->ends[i];
        struct lag_row *row = l->row_of[i];
        if (end->high_watermark.v < 0) {
            continue; /* no leader, or it did not respond */
        }
        row->known = true;
        if (end->offset.v < end->high_watermark.v) {
            row->records += (uint64_t)(end->high_watermark.v - end->offset.v);
        }
        if (end->timestamp_ms >= 0 &&
            (row->oldest_ms < 0 || end->timestamp_ms < row->oldest_ms)) {
            row->oldest_ms = end->timestamp_ms;
        }
    }
}

void lags_free(struct lags *l)
{
    while (l->rows != NULL) {
        struct lag_row *row = l->rows;
        HASH_DEL(l->rows, row);
        mem_free(row->key);
        mem_free(row);
    }
    for (size_t i = 0; i < l->n_groups; i++) {
        mem_free(l->groups[i].name);
    }
    queues_free(&l->queues);
    group_stats_cursor_free(&l->place);
    mem_free(l->groups);
    mem_free(l->ends);
    mem_free(l->row_of);
    *l = (struct lags){0};
}
