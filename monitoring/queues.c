#include "monitoring/queues.h"

#include "base/mem.h"
#include "broker/share/share_calls.h"
#include "broker/share/share_route.h"
#include "monitoring/limits.h"
#include "monitoring/page.h"

void queues_add(struct queues *q, struct wire_str group,
                const struct image_topic *topic, bool assigned)
{
    uint32_t n = (uint32_t)topic->n_partitions;
    q->left_out += n;
    if (q->n_rows == LIMIT_LAG_ROWS ||
        q->n_partitions + n > LIMIT_LAG_OFFSETS) {
        return;
    }
    struct queue_row *row = arena_alloc(&q->arena, sizeof *row);
    *row = (struct queue_row){.next = q->rows,
                              .topic = arena_strdup(&q->arena, topic->name),
                              .topic_id = topic->id,
                              .n_partitions = topic->n_partitions,
                              .assigned = assigned,
                              .partitions[LAG_UNKNOWN] = topic->n_partitions,
                              .sum = {.oldest_timestamp = -1}};
    if (q->rows != NULL && wire_str_equal(q->rows->group_id, group)) {
        row->group = q->rows->group;
        row->group_id = q->rows->group_id;
    } else {
        char *label = page_label(group.p, (size_t)group.n);
        row->group = arena_strdup(&q->arena, label);
        row->group_id = (struct wire_str){
            arena_copy(&q->arena, group.p, (size_t)group.n), group.n};
        mem_free(label);
    }
    q->rows = row;
    q->n_rows++;
    q->n_partitions += n;
}

void queues_free(struct queues *q)
{
    arena_free(&q->arena);
    *q = (struct queues){0};
}

/* The state of one queues_query. Calls to partition leaders cannot be
 * cancelled, so after a timeout this struct can outlive `queues`. */
struct query {
    struct queues *queues; /* NULL once `done` was called */
    struct broker_shard *shard;
    /* `row` and `partition` name the next share-partition to query */
    struct queue_row *row;
    int32_t partition;
    int n_in_flight;
    struct env_timer timeout;
    void (*done)(void *arg);
    void *arg;
};
struct inquiry {
    struct share_call call;
    struct query *query;
    struct queue_row *row;
    char group[];
};

static void add_stats(struct share_stats *sum, const struct share_stats *s)
{
    if (s->oldest_timestamp >= 0 &&
        (sum->oldest_timestamp < 0 ||
         s->oldest_timestamp < sum->oldest_timestamp)) {
        sum->oldest_timestamp = s->oldest_timestamp;
    }
    sum->lag += s->lag > 0 ? s->lag : 0;
    sum->in_flight += s->in_flight;
    sum->waiting += s->waiting;
    sum->archiving += s->archiving;
    sum->blocked += s->blocked;
    sum->accepted += s->accepted;
    sum->redeliveries += s->redeliveries;
    sum->dead_letters += s->dead_letters;
    sum->discarded += s->discarded;
    sum->expired += s->expired;
    sum->invalid_times += s->invalid_times;
    sum->limits |= s->limits;
}

static void finish(struct query *q)
{
    if (q->queues != NULL) {
        env_timer_stop(&q->timeout);
        q->queues = NULL;
        q->row = NULL;
        q->done(q->arg);
    }
}

static void timed_out(struct env_timer *timer)
{
    finish(timer->arg);
}

static void advance(struct query *q);

static void described(struct share_call *call)
{
    struct inquiry *in = call->arg;
    struct query *q = in->query;
    if (q->queues != NULL && call->error == KAFKA_NONE) {
        add_stats(&in->row->sum, &call->stats);
        in->row->n_reported++;
        int64_t age_ms = lag_age_ms(call->stats.oldest_timestamp,
                                    env_wall_ms(q->shard->env));
        struct lag lag = lag_of_share(&call->stats, age_ms, in->row->assigned,
                                      LAG_STUCK_MS, NULL);
        in->row->partitions[LAG_UNKNOWN]--;
        in->row->partitions[lag.state]++;
        q->queues->left_out--;
    }
    mem_free(in);
    q->n_in_flight--;
    advance(q);
}

static void send_next(struct query *q)
{
    struct wire_str group = q->row->group_id;
    struct inquiry *in = mem_alloc(sizeof *in + (size_t)group.n);
    memcpy(in->group, group.p, (size_t)group.n);
    in->query = q;
    in->row = q->row;
    in->call =
        (struct share_call){.kind = SHARE_CALL_DESCRIBE,
                            .group = {in->group, group.n},
                            .partition = {q->row->topic_id, q->partition},
                            .cb = described,
                            .arg = in};
    if (++q->partition == q->row->n_partitions) {
        q->row = q->row->next;
        q->partition = 0;
    }
    q->n_in_flight++;
    share_call_start(q->shard, &in->call);
}

static void advance(struct query *q)
{
    const struct shard_shares *shares = q->shard->shares;
    while (q->row != NULL && q->n_in_flight < LIMIT_QUEUE_CALLS &&
           shares != NULL && !shares->stopping) {
        send_next(q);
    }
    if (q->n_in_flight == 0) {
        finish(q);
        mem_free(q);
    }
}

void queues_query(struct queues *q, struct broker_shard *s, uint32_t timeout_ms,
                  void (*done)(void *arg), void *arg)
{
    struct query *query = mem_alloc(sizeof *query);
    *query = (struct query){
        .queues = q, .shard = s, .row = q->rows, .done = done, .arg = arg};
    env_timer_init(s->env, &query->timeout, timed_out, query);
    env_timer_start(&query->timeout, timeout_ms);
    advance(query);
}
