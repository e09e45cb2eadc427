#include "monitoring/lag.h"

#include <string.h>

#include "base/mem.h"
#include "monitoring/limits.h"
#include "monitoring/page.h"
#include "raft/limits.h"

struct adding {
    struct lags *lags;
    struct broker_shard *shard;
};

struct lag_added {
    UT_hash_handle hh;
    char id[];
};

/* A group may become active or idle between the passes, and must still be added
 * only once. So the second pass goes by the ids of the first. */
static bool wants_group(void *arg, struct wire_str id, bool active)
{
    struct lags *l = ((struct adding *)arg)->lags;
    struct lag_added *added = NULL;
    if (l->second_pass) {
        HASH_FIND(hh, l->added, id.p, (size_t)id.n, added);
        return added == NULL && !(active && l->too_many_active);
    }
    if (active && HASH_COUNT(l->added) == LIMIT_LAG_ROWS) {
        l->too_many_active = true;
    } else if (active) {
        added = mem_zalloc(sizeof *added + (size_t)id.n);
        memcpy(added->id, id.p, (size_t)id.n);
        HASH_ADD_KEYPTR(hh, l->added, added->id, (size_t)id.n, added);
    }
    return active;
}

bool lags_next_pass(struct lags *l)
{
    bool was_first = !l->second_pass;
    l->second_pass = true;
    return was_first;
}

/* Whether an array of `n` elements must grow. Capacities are powers of two. */
static bool is_full(size_t n)
{
    return (n & (n - 1)) == 0;
}

void lags_add_group(struct lags *l, struct wire_str name, uint32_t n_members)
{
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
                               struct wire_str topic, int32_t n_partitions)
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
    row->committed_ms = -1;
    row->partitions[LAG_UNKNOWN] = n_partitions;
    HASH_ADD_KEYPTR(hh, l->rows, row->key, size, row);
    return row;
}

void lags_add_offset(struct lags *l, const struct broker_shard *s,
                     const struct coordinator_position *p)
{
    int32_t partition = p->partition;
    const struct image_topic *t =
        image_topic(s->image, p->topic.p, (size_t)p->topic.n);
    if (t == NULL || partition < 0 || partition >= t->n_partitions) {
        /* Skip the offset of a deleted partition. The offset will be deleted
         * too. */
        return;
    }
    struct lag_row *row = l->n - l->n_uncommitted == LIMIT_LAG_OFFSETS
                              ? NULL
                              : row_get(l, p->group, p->topic, t->n_partitions);
    if (row == NULL) {
        l->left_out += p->committed_ms >= 0;
        return;
    }
    if (is_full(l->n)) {
        l->ends = mem_realloc(l->ends, (2 * l->n + 1) * sizeof *l->ends);
        l->partitions =
            mem_realloc(l->partitions, (2 * l->n + 1) * sizeof *l->partitions);
    }
    struct end *end = &l->ends[l->n];
    int32_t epoch;
    l->n_uncommitted += p->committed_ms < 0;
    l->partitions[l->n++] = (struct lag_partition){
        row, p->committed_ms, p->moved_ms, p->silent_ms, -1};
    *end = (struct end){.id = {.topic = t->id, .partition = partition},
                        .offset = p->offset};
    shard_leader_of(s, t, partition, &end->leader, &epoch);
}

static void add_group(void *arg, struct wire_str name, uint32_t n_members)
{
    lags_add_group(((struct adding *)arg)->lags, name, n_members);
}

static void add_offset(void *arg, const struct coordinator_position *p)
{
    struct adding *a = arg;
    lags_add_offset(a->lags, a->shard, p);
}

static void add_share_topic(void *arg, struct wire_str group,
                            const struct uuid *topic_id, bool assigned)
{
    struct adding *a = arg;
    const struct image_topic *t = image_topic_by_id(a->shard->image, topic_id);
    if (t != NULL) {
        queues_add(&a->lags->queues, group, t, assigned);
    }
}

bool lags_add(struct lags *l, struct broker_shard *s)
{
    const struct group_stats_visitor watcher = {
        .wants = wants_group,
        .group = add_group,
        .offset = add_offset,
        .uncommitted = l->n < LIMIT_LAG_OFFSETS && l->left_out == 0,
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

static void count_commit(const struct lag_partition *p, const struct end *end)
{
    struct lag_row *row = p->row;
    if (end->offset.v < 0) {
        return;
    }
    row->offset_sum += (uint64_t)end->offset.v;
    if (end->start > end->offset.v) {
        row->deleted += (uint64_t)(end->start - end->offset.v);
    }
    if (p->committed_ms >= 0 &&
        (row->committed_ms < 0 || p->committed_ms < row->committed_ms)) {
        row->committed_ms = p->committed_ms;
    }
}

void lags_count(struct lags *l, int64_t now_ms)
{
    l->now_ms = now_ms;
    for (size_t i = 0; i < l->n; i++) {
        const struct end *end = &l->ends[i];
        struct lag_partition *p = &l->partitions[i];
        struct lag_row *row = p->row;
        int64_t age_ms = lag_age_ms(end->timestamp_ms, now_ms);
        const struct lag_facts facts = {
            end->offset.v,         p->committed_ms, p->moved_ms,
            p->silent_ms,          end->start,      end->stable,
            end->high_watermark.v, end->unread,     age_ms};
        struct lag lag = lag_of_consumer(&facts, LAG_STUCK_MS, NULL);
        count_commit(p, end);
        if (lag.state == LAG_UNKNOWN) {
            continue;
        }
        p->records = lag.records > 0 ? lag.records : 0;
        row->known = true;
        row->partitions[LAG_UNKNOWN]--;
        row->partitions[lag.state]++;
        row->records += (uint64_t)p->records;
        if (p->records > 0 && age_ms > row->age_ms) {
            row->age_ms = age_ms;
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
    while (l->added != NULL) {
        struct lag_added *added = l->added;
        HASH_DEL(l->added, added);
        mem_free(added);
    }
    for (size_t i = 0; i < l->n_groups; i++) {
        mem_free(l->groups[i].name);
    }
    queues_free(&l->queues);
    group_stats_cursor_free(&l->place);
    mem_free(l->groups);
    mem_free(l->ends);
    mem_free(l->partitions);
    *l = (struct lags){0};
}
