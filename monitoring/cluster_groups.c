#include "monitoring/cluster_groups.h"

#include "base/mem.h"
#include "monitoring/limits.h"
#include "net/route/session.h"
#include "schema/apis.h"
#include "schema/consumer_group_describe.h"
#include "schema/describe_groups.h"
#include "schema/list_groups.h"
#include "schema/offset_fetch.h"

/* A batch costs two round trips, and each of its responses is processed in one
 * event loop iteration. So a batch grows while its groups are small, up to
 * about BATCH_ITEMS groups, members and offsets. */
#define BATCH_GROUPS_MIN 50
#define BATCH_GROUPS_MAX 1000
#define BATCH_GROWTH 8
#define BATCH_ITEMS 10000

struct query {
    struct lags *lags;
    struct broker_shard *shard;
    struct route_session *session;
    struct route_call list, classic, consumer, offsets;
    int n_in_flight;
    struct env_timer timeout;
    struct arena arena; /* holds `listed` */
    struct list_groups_response listed;
    /* Counts through the list twice: for the groups with members, and then for
     * the empty ones, which only get the space that is left. */
    int64_t next;
    size_t batch_groups, batch_items; /* of the last batch */
    void (*done)(void *arg);
    void *arg;
};

static void finish(struct query *q, bool complete)
{
    q->lags->left_out += !complete;
    env_timer_stop(&q->timeout);
    route_session_close(q->session);
    arena_free(&q->arena);
    q->done(q->arg);
    mem_free(q);
}

static void timed_out(struct env_timer *timer)
{
    finish(timer->arg, false);
}

static void submit(struct query *q, struct route_call *call, int16_t api,
                   int16_t version, const void *request,
                   void (*done)(struct route_call *, struct route_response *))
{
    *call = (struct route_call){
        .api_key = api, .version = version, .done = done, .arg = q};
    q->n_in_flight++;
    route_submit(q->session, call, request);
}

static void request_batch(struct query *q);

static void call_done(struct query *q, const struct route_response *response)
{
    if (response->body == NULL) {
        finish(q, false);
    } else if (--q->n_in_flight == 0) {
        request_batch(q);
    }
}

static void add_group(struct query *q, int16_t error, struct wire_str id,
                      int32_t n_members)
{
    q->batch_items += (size_t)n_members;
    if (error == KAFKA_NONE) {
        lags_add_group(q->lags, id, (uint32_t)n_members);
    } else {
        q->lags->left_out += error != KAFKA_GROUP_ID_NOT_FOUND;
    }
}

static void on_classic(struct route_call *call, struct route_response *response)
{
    const struct describe_groups_response *r = response->body;
    for (int32_t i = 0; r != NULL && i < r->n_groups; i++) {
        add_group(call->arg, r->groups[i].error_code, r->groups[i].group_id,
                  r->groups[i].n_members);
    }
    call_done(call->arg, response);
}

static void on_consumer(struct route_call *call,
                        struct route_response *response)
{
    const struct consumer_group_describe_response *r = response->body;
    for (int32_t i = 0; r != NULL && i < r->n_groups; i++) {
        add_group(call->arg, r->groups[i].error_code, r->groups[i].group_id,
                  r->groups[i].n_members);
    }
    call_done(call->arg, response);
}

static void add_offsets(struct query *q,
                        const struct offset_fetch_response_group *g)
{
    q->lags->left_out += g->error_code != KAFKA_NONE;
    for (int32_t i = 0; i < g->n_topics; i++) {
        const struct offset_fetch_response_group_topic *t = &g->topics[i];
        q->batch_items += (size_t)t->n_partitions;
        for (int32_t k = 0; k < t->n_partitions; k++) {
            const struct coordinator_position p = {
                .group = g->group_id,
                .topic = t->name,
                .partition = t->partitions[k].partition_index,
                .offset = {t->partitions[k].committed_offset}};
            lags_add_offset(q->lags, q->shard, &p);
        }
    }
}

static void on_offsets(struct route_call *call, struct route_response *response)
{
    const struct offset_fetch_response *r = response->body;
    for (int32_t i = 0; r != NULL && i < r->n_groups; i++) {
        add_offsets(call->arg, &r->groups[i]);
    }
    call_done(call->arg, response);
}

static size_t next_batch_size(const struct query *q)
{
    size_t grown = q->batch_groups * BATCH_GROWTH;
    size_t fitting = q->batch_groups * BATCH_ITEMS / (q->batch_items + 1);
    size_t n = grown < fitting ? grown : fitting;
    n = n < BATCH_GROUPS_MAX ? n : BATCH_GROUPS_MAX;
    return n > BATCH_GROUPS_MIN ? n : BATCH_GROUPS_MIN;
}

/* Submits nothing if no group is left, or the metrics have no space. Returns
 * whether any group was left. */
static bool submit_batch(struct query *q, struct arena *arena)
{
    size_t size = next_batch_size(q);
    struct wire_str *classic_ids =
        arena_array(arena, size, sizeof *classic_ids);
    struct wire_str *consumer_ids =
        arena_array(arena, size, sizeof *consumer_ids);
    struct offset_fetch_request_group *groups =
        arena_array(arena, size, sizeof *groups);
    struct describe_groups_request classic = {.groups = classic_ids};
    struct consumer_group_describe_request consumer = {.group_ids =
                                                           consumer_ids};
    struct offset_fetch_request offsets = {.groups = groups};
    int64_t n = q->listed.n_groups;
    for (; q->next < 2 * n && (size_t)offsets.n_groups < size; q->next++) {
        const struct list_groups_response_group *g =
            &q->listed.groups[q->next % n];
        if (wire_str_is(g->group_state, "Empty") != (q->next >= n) ||
            wire_str_is(g->group_type, "share")) {
            continue;
        }
        if (wire_str_is(g->group_type, "classic")) {
            classic_ids[classic.n_groups++] = g->group_id;
        } else if (wire_str_is(g->group_type, "consumer")) {
            consumer_ids[consumer.n_group_ids++] = g->group_id;
        }
        groups[offsets.n_groups++] = (struct offset_fetch_request_group){
            .group_id = g->group_id, .n_topics = -1};
    }
    if (offsets.n_groups == 0 || q->lags->n_groups == LIMIT_LAG_ROWS) {
        return offsets.n_groups > 0;
    }
    q->batch_groups = q->batch_items = (size_t)offsets.n_groups;
    if (classic.n_groups > 0) {
        submit(q, &q->classic, API_DESCRIBE_GROUPS, 5, &classic, on_classic);
    }
    if (consumer.n_group_ids > 0) {
        submit(q, &q->consumer, API_CONSUMER_GROUP_DESCRIBE, 0, &consumer,
               on_consumer);
    }
    submit(q, &q->offsets, API_OFFSET_FETCH, 8, &offsets, on_offsets);
    return true;
}

static void request_batch(struct query *q)
{
    struct arena arena = {0};
    bool groups_left = submit_batch(q, &arena);
    arena_free(&arena);
    if (q->n_in_flight == 0) {
        finish(q, !groups_left);
    }
}

static void on_listed(struct route_call *call, struct route_response *response)
{
    struct query *q = call->arg;
    if (response->body != NULL) {
        q->listed = *(const struct list_groups_response *)response->body;
        q->lags->left_out += q->listed.error_code != KAFKA_NONE;
        arena_move(&q->arena, response->arena);
    }
    call_done(q, response);
}

void cluster_groups_query(struct lags *lags, struct broker_shard *s,
                          uint32_t timeout_ms, void (*done)(void *arg),
                          void *arg)
{
    static const struct route_identity identity = {
        .principal = "flotilla-metrics",
        .host = "127.0.0.1",
        .client_id = "flotilla-metrics",
        .internal = true};
    struct query *q = mem_alloc(sizeof *q);
    *q = (struct query){.lags = lags,
                        .shard = s,
                        .session = route_session_open(s, &identity),
                        .done = done,
                        .arg = arg};
    env_timer_init(s->env, &q->timeout, timed_out, q);
    env_timer_start(&q->timeout, timeout_ms);
    submit(q, &q->list, API_LIST_GROUPS, 5, &(struct list_groups_request){0},
           on_listed);
}
