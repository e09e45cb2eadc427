/* What a routed Produce and Fetch need beyond splitting and merging: the order
 * of batches, and the limits of a Fetch response. */
#include <utlist.h>

#include "base/crc32c.h"
#include "net/api/api.h"
#include "net/limits.h"
#include "net/quota/throttle.h"
#include "net/route/router_impl.h"
#include "partition/record/batch.h"
#include "schema/fetch.h"
#include "schema/produce.h"

/* ---- Produce ------------------------------------------------------------- */
/* The most partitions per shard that wait for a retried batch, at about 150
 * bytes each. Beyond this limit, each connection may have only a few. */
#define LIMIT_SHARD_BLOCKED 100000
#define LIMIT_FEW_BLOCKED 64

struct leg_batch {
    struct leg_batch *prev, *next;
    struct order_batch batch;
};

/* Identifies a topic by its id, or by a hash of its name. Looking up the id
 * would change the key if this broker learned of the topic between two
 * batches. */
static struct uuid topic_key(const struct produce_request_topic *topic)
{
    struct uuid key = topic->topic_id;
    if (topic->name.n > 0) {
        size_t n = (size_t)topic->name.n;
        unsigned hashes[2] = {crc32c(0, topic->name.p, n)};
        HASH_VALUE(topic->name.p, n, hashes[1]);
        memcpy(key.b, hashes, sizeof hashes);
    }
    return key;
}

static struct order_batch batch_of(struct wire_records records)
{
    struct batch_header h;
    if (records.n <= 0 ||
        batch_header_read(records.p, (size_t)records.n, &h) != ERR_OK) {
        return (struct order_batch){.producer_id = -1};
    }
    return (struct order_batch){.producer_id = h.producer_id,
                                .producer_epoch = h.producer_epoch,
                                .sequence = h.base_sequence,
                                .n_records = h.record_count};
}

struct leg *relay_produce_admit(struct relay *relay, node_id node)
{
    const struct produce_request_partition *in = relay->path.nodes[2];
    struct partition_id id = {.topic = topic_key(relay->path.nodes[1]),
                              .partition = in->index};
    struct leg_batch *item = api_alloc(relay->rq, 1, sizeof *item);
    item->batch = batch_of(in->records);
    if (!produce_order_admit(&relay->client->order, &id, node, &item->batch,
                             env_now_ms(relay->rq->env))) {
        return relay_leg(relay, LEG_REJECTED);
    }
    struct leg *leg = relay_leg(relay, node);
    DL_APPEND(leg->batches, item);
    return leg;
}

/* Records each batch's result. The response lists the partitions in the order
 * of the request. */
void relay_produce_done(const struct leg *leg)
{
    struct relay *relay = leg->relay;
    struct tree_path path = {.nodes = {leg->response}};
    const struct leg_batch *item = leg->response != NULL ? leg->batches : NULL;
    while (item != NULL && tree_next(&relay->response_shape, 2, &path)) {
        const struct produce_response_partition *out = path.nodes[2];
        produce_order_result(&relay->client->order, &item->batch,
                             (enum kafka_error)out->error_code,
                             env_now_ms(relay->rq->env));
        item = item->next;
    }
}

/* Updates the shard's count of blocked partitions. Returns false if the client
 * has exceeded its limit. */
static bool count_blocked(struct route_client *client)
{
    struct router *router = client->router;
    unsigned before = client->n_blocked, now = client->order.n_blocked;
    router->n_blocked = router->n_blocked - before + now;
    client->n_blocked = now;
    bool scarce = router->n_blocked > LIMIT_SHARD_BLOCKED && now > before;
    return now <= (scarce ? LIMIT_FEW_BLOCKED : LIMIT_ROUTE_BLOCKED);
}

void relay_produce_release(struct relay *relay)
{
    struct produce_order *order = &relay->client->order;
    for (const struct leg *leg = relay->legs; leg != NULL; leg = leg->next) {
        for (struct leg_batch *b = leg->batches; b != NULL; b = b->next) {
            produce_order_release(order, &b->batch);
        }
    }
    if (!count_blocked(relay->client)) {
        relay->rq->closes =
            "too many of the client's partitions have failed batches; check "
            "the producer's log and `flotilla cluster health`";
    }
}

/* ---- Fetch --------------------------------------------------------------- */
static int32_t at_most(int32_t value, int64_t limit)
{
    return value < 0 || value > limit ? (int32_t)limit : value;
}

/* The size limit of a Fetch response. It shrinks as memory runs out, so that a
 * few slow consumers cannot make all others wait. */
static int64_t fair_share(const struct router *router)
{
    size_t left =
        router_is_short(router) ? 0 : router->relayed_max / 2 - router->relayed;
    return (int64_t)(LIMIT_FRAME_FIRST + left / 4);
}

void relay_fetch_prepare(struct relay *relay)
{
    struct fetch_request *in = relay->request;
    const struct broker_config *c =
        broker_static_config(relay->rq->shard->broker);
    in->max_bytes = throttle_fetch_max(
        relay->rq,
        at_most(in->max_bytes, broker_config_int(c, "fetch.max.bytes")));
    int32_t total = at_most(at_most(in->max_bytes, LIMIT_ROUTE_FETCH),
                            fair_share(relay->router));
    for (struct leg *leg = relay->legs; leg != NULL; leg = leg->next) {
        struct fetch_request *part = leg->items.nodes[0];
        if (part != NULL) {
            part->n_forgotten_topics_data = 0; /* there is no fetch session */
            /* Round up: a leg with max_bytes 0 would not wait for records. */
            part->max_bytes = (total + relay->n_legs - 1) / relay->n_legs;
            /* Cap min_bytes at half of max_bytes. Whole batches seldom fill
             * max_bytes exactly, so a higher minimum might never be reached. */
            int32_t enough = (part->max_bytes + 1) / 2;
            part->min_bytes = in->min_bytes < enough ? in->min_bytes : enough;
        }
    }
}

/* Counts the response's partitions that have records, and lists them in `out`
 * unless it is NULL. */
static size_t with_records(const struct fetch_response *response,
                           struct fetch_response_partition **out)
{
    size_t n = 0;
    for (int t = 0; t < response->n_responses; t++) {
        const struct fetch_response_topic *topic = &response->responses[t];
        for (int p = 0; p < topic->n_partitions; p++) {
            if (topic->partitions[p].records.n > 0 && out != NULL) {
                out[n] = &topic->partitions[p];
            }
            n += topic->partitions[p].records.n > 0;
        }
    }
    return n;
}

/* Drops records beyond max_bytes, which the merged response can exceed because
 * each leader returns at least one batch. Starts at a random partition, so that
 * none starves. Returns the bytes kept. */
static int64_t trim(struct relay *relay)
{
    const struct fetch_request *in = relay->request;
    size_t n = with_records(relay->merged.message, NULL);
    struct fetch_response_partition **list =
        api_alloc(relay->rq, n, sizeof(struct fetch_response_partition *));
    size_t first = n > 1 ? env_random(relay->rq->env) % n : 0;
    int64_t bytes = 0;
    (void)with_records(relay->merged.message, list);
    for (size_t i = 0; i < n; i++) {
        struct fetch_response_partition *p = list[(first + i) % n];
        if (bytes > 0 && bytes + p->records.n > in->max_bytes) {
            p->records = (struct wire_records){.n = 0};
            p->n_aborted_transactions = p->n_aborted_transactions < 0 ? -1 : 0;
        }
        bytes += p->records.n;
    }
    return bytes;
}

static void fetch_counted(struct request *rq)
{
    struct relay *relay = rq->handler_data;
    struct fetch_response *out = relay->merged.message;
    if (rq->throttle_ms > 0) {
        out->throttle_time_ms = (int32_t)rq->throttle_ms;
        out->n_responses = 0;
    }
    request_respond(rq, &fetch_response_message, out);
}

void relay_fetch_respond(struct relay *relay)
{
    if (!throttle_fetch(relay->rq, trim(relay), fetch_counted)) {
        fetch_counted(relay->rq);
    }
}
