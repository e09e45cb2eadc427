/* Asks the leaders of partitions, here and on the source, where their logs
 * begin and end. A partition whose leader does not respond stays unknown. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "net/links/sync_impl.h"
#include "schema/list_offsets.h"

#define BATCH_PARTITIONS 1000
#define LATEST_OFFSET (-1)

/* Sends one request about `n` partitions, which are ordered by topic. */
typedef void (*ask_fn)(struct survey *s, struct sync_partition **list, int n);

static int by_source_leader(const void *a, const void *b)
{
    const struct sync_partition *x = *(struct sync_partition *const *)a;
    const struct sync_partition *y = *(struct sync_partition *const *)b;
    if (x->source_leader != y->source_leader) {
        return x->source_leader < y->source_leader ? -1 : 1;
    }
    return x->topic != y->topic ? x->topic->index - y->topic->index
                                : x->index - y->index;
}

static void query_each_leader(struct survey *s, struct sync_partition **list,
                              int n, ask_fn ask)
{
    qsort(list, (size_t)n, sizeof(struct sync_partition *), by_source_leader);
    for (int first = 0, end = 0; first < n; first = end) {
        node_id leader = list[first]->source_leader;
        while (end < n && list[end]->source_leader == leader) {
            end++;
        }
        if (leader >= 0) {
            ask(s, list + first, end - first);
        }
    }
}

static bool query_next_batch(struct survey *s, enum topic_role role,
                             bool of_source, ask_fn ask)
{
    struct sync_partition **list =
        mem_alloc((BATCH_PARTITIONS + LIMIT_TOPIC_PARTITIONS) *
                  sizeof(struct sync_partition *));
    struct sync_topic *t;
    int n = 0;
    while (n < BATCH_PARTITIONS && (t = survey_next(s)) != NULL) {
        for (int32_t i = 0; t->role == role && i < t->n_local; i++) {
            ASSERT(n < BATCH_PARTITIONS + LIMIT_TOPIC_PARTITIONS);
            list[n++] = &t->partitions[i];
        }
    }
    if (of_source) {
        query_each_leader(s, list, n, ask);
    } else if (n > 0) {
        ask(s, list, n);
    }
    mem_free(list);
    s->round.work += n;
    return n > 0;
}

static struct sync_partition *partition_of(const struct sync_topic *t,
                                           int32_t index)
{
    return t != NULL && index >= 0 && index < t->n_local ? &t->partitions[index]
                                                         : NULL;
}

/* ---- DescribeMirrors ----------------------------------------------------- */
static const struct describe_mirrors_request *mirrors_request(
    struct arena *arena, struct sync_partition **list, int n)
{
    struct describe_mirrors_request *r = arena_zalloc(arena, sizeof *r);
    int32_t *indexes = arena_array(arena, (size_t)n, sizeof *indexes);
    r->topics = arena_array(arena, (size_t)n, sizeof *r->topics);
    for (int i = 0; i < n; i++) {
        if (i == 0 || list[i]->topic != list[i - 1]->topic) {
            r->topics[r->n_topics].name = wire_str_of(list[i]->topic->name);
            r->topics[r->n_topics++].partitions = &indexes[i];
        }
        r->topics[r->n_topics - 1].n_partitions++;
        indexes[i] = list[i]->index;
    }
    return r;
}

static void take_report(struct survey *s, const struct sync_topic *t,
                        const partition_report *report, bool of_source)
{
    struct sync_partition *p = partition_of(t, report->partition_index);
    if (p == NULL || report->error_code != KAFKA_NONE ||
        !uuid_equal(&report->topic_id, of_source ? &t->source_id : &t->id)) {
        return;
    }
    const partition_report **slot = of_source ? &p->remote : &p->local;
    if (*slot == NULL) {
        partition_report *copy =
            arena_copy(&s->round.arena, report, sizeof *copy);
        copy->detail =
            of_source ? WIRE_NULL_STR : survey_copy(s, report->detail);
        *slot = copy;
    }
}

static void on_mirrors(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct describe_mirrors_response *r = call->response;
    for (int i = 0; r != NULL && i < r->n_topics; i++) {
        const struct sync_topic *t = survey_find(s, r->topics[i].name);
        for (int k = 0; k < r->topics[i].n_partitions; k++) {
            take_report(s, t, &r->topics[i].partitions[k],
                        call->source.request != NULL);
        }
    }
}

static void query_local(struct survey *s, struct sync_partition **list, int n)
{
    struct round_call *call = round_call_new(&s->round, on_mirrors, NULL);
    round_send_local(call, -1, API_DESCRIBE_MIRRORS, 0,
                     mirrors_request(&call->arena, list, n));
}

static void query_remote(struct survey *s, struct sync_partition **list, int n)
{
    struct round_call *call = round_call_new(&s->round, on_mirrors, NULL);
    round_send_source(call, list[0]->source_leader, API_DESCRIBE_MIRRORS, 0, 0,
                      mirrors_request(&call->arena, list, n));
}

bool stage_read_mirrors(struct round *round)
{
    return query_next_batch(survey_of(round), TOPIC_MIRROR, false, query_local);
}

bool stage_read_failback_local(struct round *round)
{
    return query_next_batch(survey_of(round), TOPIC_FAILBACK, false,
                            query_local);
}

bool stage_read_failback_source(struct round *round)
{
    return query_next_batch(survey_of(round), TOPIC_FAILBACK, true,
                            query_remote);
}

/* ---- ListOffsets --------------------------------------------------------- */
static void on_source_ends(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct list_offsets_response *r = call->response;
    for (int i = 0; r != NULL && i < r->n_topics; i++) {
        const struct sync_topic *t = survey_find(s, r->topics[i].name);
        for (int k = 0; k < r->topics[i].n_partitions; k++) {
            const struct list_offsets_response_partition *end =
                &r->topics[i].partitions[k];
            struct sync_partition *p = partition_of(t, end->partition_index);
            if (p != NULL && end->error_code == KAFKA_NONE &&
                end->offset >= 0) {
                p->source_end = end->offset;
                p->source_seen_ms = survey_now(s);
                p->source_end_is_new = true;
            }
        }
    }
}

static void query_ends(struct survey *s, struct sync_partition **list, int n)
{
    struct round_call *call = round_call_new(&s->round, on_source_ends, NULL);
    struct list_offsets_request *r = arena_zalloc(&call->arena, sizeof *r);
    struct list_offsets_request_partition *parts =
        arena_array(&call->arena, (size_t)n, sizeof *parts);
    r->replica_id = -1;
    r->topics = arena_array(&call->arena, (size_t)n, sizeof *r->topics);
    for (int i = 0; i < n; i++) {
        if (i == 0 || list[i]->topic != list[i - 1]->topic) {
            r->topics[r->n_topics].name = wire_str_of(list[i]->topic->name);
            r->topics[r->n_topics++].partitions = &parts[i];
        }
        r->topics[r->n_topics - 1].n_partitions++;
        parts[i].partition_index = list[i]->index;
        parts[i].current_leader_epoch = list[i]->source_epoch;
        parts[i].timestamp = LATEST_OFFSET;
    }
    round_send_source(call, list[0]->source_leader, API_LIST_OFFSETS, 2, 7, r);
}

bool stage_read_source_ends(struct round *round)
{
    return query_next_batch(survey_of(round), TOPIC_MIRROR, true, query_ends);
}
