#include "net/route/produce_order.h"

#include "base/hash.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/record/batch.h"

/* A partition that has batches in flight, or waits for a retried batch. */
struct order_partition {
    UT_hash_handle hh;
    struct partition_id id;
    node_id node; /* where the batches in flight were sent */
    unsigned n_in_flight;
    bool blocked;
    struct order_batch failed; /* the failed batch, to be retried next */
    uint64_t failed_ms;
};

static bool same_producer(const struct order_batch *a,
                          const struct order_batch *b)
{
    return a->producer_id >= 0 && a->producer_id == b->producer_id &&
           a->producer_epoch == b->producer_epoch;
}

/* Whether `a` follows `b`. Sequences wrap from INT32_MAX to 0. */
static bool follows(const struct order_batch *a, const struct order_batch *b)
{
    uint32_t ahead =
        ((uint32_t)a->sequence - (uint32_t)b->sequence) & INT32_MAX;
    return same_producer(a, b) && ahead > 0 && ahead < INT32_MAX / 2;
}

static void unblock(struct produce_order *order, struct order_partition *p)
{
    order->n_blocked -= p->blocked;
    p->blocked = false;
}

static void block(struct produce_order *order, struct order_partition *p,
                  const struct order_batch *batch, uint64_t now_ms)
{
    if (!p->blocked || !follows(batch, &p->failed)) {
        order->n_blocked += !p->blocked;
        p->blocked = true;
        p->failed = *batch;
        p->failed_ms = now_ms;
    }
}

static bool has_expired(const struct order_partition *p, uint64_t now_ms)
{
    return p->n_in_flight == 0 && now_ms - p->failed_ms >= LIMIT_PRODUCE_GAP_MS;
}

static void forget(struct produce_order *order, struct order_partition *p)
{
    unblock(order, p);
    HASH_DEL(order->partitions, p);
    mem_free(p);
}

static void sweep(struct produce_order *order, uint64_t now_ms)
{
    struct order_partition *p, *next;
    order->swept_ms = now_ms;
    HASH_ITER(hh, order->partitions, p, next)
    {
        if (has_expired(p, now_ms)) {
            forget(order, p);
        }
    }
}

static bool would_overtake(const struct order_partition *p,
                           const struct order_batch *batch, uint64_t now_ms)
{
    if (!p->blocked || has_expired(p, now_ms)) {
        return false;
    }
    return p->n_in_flight > 0 || follows(batch, &p->failed);
}

bool produce_order_admit(struct produce_order *order,
                         const struct partition_id *id, node_id node,
                         struct order_batch *batch, uint64_t now_ms)
{
    struct order_partition *p = NULL;
    if (order->n_blocked > 0 &&
        now_ms - order->swept_ms >= LIMIT_PRODUCE_GAP_MS) {
        sweep(order, now_ms);
    }
    HASH_FIND(hh, order->partitions, id, sizeof *id, p);
    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->id = *id;
        HASH_ADD(hh, order->partitions, id, sizeof p->id, p);
    }
    if (would_overtake(p, batch, now_ms) ||
        (p->n_in_flight > 0 && p->node != node)) {
        block(order, p, batch, now_ms);
        return false;
    }
    unblock(order, p);
    p->node = node;
    p->n_in_flight++;
    batch->partition = p;
    return true;
}

static bool is_retriable(enum kafka_error error)
{
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
           error == KAFKA_LEADER_NOT_AVAILABLE ||
           error == KAFKA_REQUEST_TIMED_OUT ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_UNKNOWN_TOPIC_ID ||
           error == KAFKA_NOT_ENOUGH_REPLICAS ||
           error == KAFKA_KAFKA_STORAGE_ERROR;
}

void produce_order_result(struct produce_order *order,
                          const struct order_batch *batch,
                          enum kafka_error error, uint64_t now_ms)
{
    struct order_partition *p = batch->partition;
    if (is_retriable(error)) {
        block(order, p, batch, now_ms);
    } else if (error == KAFKA_NONE && p->blocked &&
               same_producer(batch, &p->failed) &&
               !follows(&p->failed, batch)) {
        /* The failed batch was written after all, and need not be retried. */
        p->failed.sequence = sequence_add(batch->sequence, batch->n_records);
    }
}

void produce_order_release(struct produce_order *order,
                           const struct order_batch *batch)
{
    struct order_partition *p = batch->partition;
    if (--p->n_in_flight == 0 && (!p->blocked || p->failed.producer_id < 0)) {
        forget(order, p);
    }
}

void produce_order_free(struct produce_order *order)
{
    struct order_partition *p, *next;
    HASH_ITER(hh, order->partitions, p, next)
    {
        forget(order, p);
    }
}
