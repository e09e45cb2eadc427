/* The requests that make up each canary's operation. */
#include <stdio.h>

#include "base/assert.h"
#include "partition/record/batch.h"
#include "schema/create_topics.h"
#include "schema/end_txn.h"
#include "schema/fetch.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/offset_commit.h"
#include "schema/produce.h"
#include "tests/sim/whole/liveness/impl.h"

#define TIMEOUT_MS 30000 /* the clients' default */
#define VALUE_BYTES 2000 /* more than one packet */

static int leader(const struct canary *c)
{
    return c->client.parts[c->partition].leader;
}

static struct wire_str transactional_id(const struct canary *c)
{
    return c->role == ROLE_TRANSACT ? wire_str_of(c->client.name)
                                    : WIRE_NULL_STR;
}

static void on_coordinator(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct find_coordinator_response *r = a->response;
    if (canary_accept(c, a, r ? r->error_code : 0)) {
        c->coordinator = client_broker_of(r->node_id);
        /* Count the coordinator as listed, because FindCoordinator gave its
         * address. */
        c->listed |= 1u << c->coordinator;
        canary_continue(c);
    }
}

static void find_coordinator(struct canary *c)
{
    struct find_coordinator_request q = {.key = wire_str_of(c->client.name),
                                         .key_type = c->role == ROLE_TRANSACT};
    canary_send(c, c->source, API_FIND_COORDINATOR, &q, on_coordinator);
}

static void on_producer_id(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct init_producer_id_response *r = a->response;
    if (canary_accept(c, a, r ? r->error_code : 0)) {
        c->producer_id = r->producer_id;
        c->producer_epoch = r->producer_epoch;
        c->sequence = 0;
        canary_continue(c);
    }
}

static void init_producer_id(struct canary *c)
{
    struct init_producer_id_request q = {
        .transactional_id = transactional_id(c),
        .transaction_timeout_ms = 60000,
        .producer_id = -1,
        .producer_epoch = -1};
    canary_send(c, c->role == ROLE_TRANSACT ? c->coordinator : c->source,
                API_INIT_PRODUCER_ID, &q, on_producer_id);
}

static void on_produced(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct produce_response *r = a->response;
    const struct produce_response_partition *p =
        r ? r->responses[0].partition_responses : NULL;
    if (!canary_accept(c, a, p ? p->error_code : 0)) {
        return;
    }
    if (p->base_offset > c->trial->acked[c->partition]) {
        c->trial->acked[c->partition] = p->base_offset;
    }
    c->sequence++;
    c->produced = true;
    canary_continue(c);
}

static void produce(struct canary *c)
{
    static const uint8_t value[FLOOD_BYTES];
    int32_t bytes = canary_floods(c)                              ? FLOOD_BYTES
                    : c->trial->loaded && c->role == ROLE_PRODUCE ? LOAD_BYTES
                    : c->n_done % 4 == 3                          ? VALUE_BYTES
                                                                  : 20;
    struct batch_builder builder;
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    builder.producer_id = c->producer_id;
    builder.producer_epoch = c->producer_epoch;
    builder.base_sequence = c->sequence;
    builder.attributes = c->role == ROLE_TRANSACT ? BATCH_TRANSACTIONAL : 0;
    batch_builder_add(&builder, env_wall_ms(c->client.env), NULL, -1, value,
                      bytes, NULL, 0);
    ASSERT(batch_builder_finish(&builder, &batch, &size) == ERR_OK);
    struct produce_request_partition p = {
        .index = c->partition, .records = {.p = batch, .n = (int32_t)size}};
    struct produce_request_topic t = {
        .name = WIRE_STR(TOPIC), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = transactional_id(c),
                                .acks = -1,
                                .timeout_ms = TIMEOUT_MS,
                                .topic_data = &t,
                                .n_topic_data = 1};
    canary_send(c, leader(c), API_PRODUCE, &q, on_produced);
    batch_builder_free(&builder);
}

static void on_transaction_ended(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct end_txn_response *r = a->response;
    if (canary_accept(c, a, r ? r->error_code : 0)) {
        c->producer_epoch = r->producer_epoch;
        c->sequence = 0;
        canary_finish(c);
    }
}

static void end_transaction(struct canary *c)
{
    struct end_txn_request q = {.transactional_id = transactional_id(c),
                                .producer_id = c->producer_id,
                                .producer_epoch = c->producer_epoch,
                                .committed = true};
    canary_send(c, c->coordinator, API_END_TXN, &q, on_transaction_ended);
}

/* Handles a Fetch response. As in real consumers, an empty response triggers no
 * metadata refresh. */
static void on_fetched(void *arg, const struct answer *a)
{
    struct canary *c = arg;
    const struct fetch_response *r = a->response;
    const struct fetch_response_partition *p =
        r ? r->responses[0].partitions : NULL;
    if (!canary_accept(c, a, p ? p->error_code : 0)) {
        return;
    }
    if (p->records.n > 0 && c->role == ROLE_BACKLOG) {
        canary_finish(c);
        return;
    }
    if (p->records.n > 0) {
        c->position = p->high_watermark;
    }
    canary_continue(c);
}

static void fetch(struct canary *c)
{
    struct fetch_request_partition p = {
        .partition = c->partition,
        .current_leader_epoch = c->client.parts[c->partition].epoch,
        .fetch_offset = c->position,
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes =
            c->role == ROLE_BACKLOG && !canary_floods(c) ? 1 : 1 << 20};
    struct fetch_request_topic t = {
        .topic = WIRE_STR(TOPIC), .partitions = &p, .n_partitions = 1};
    struct fetch_request q;
    if (c->role == ROLE_FETCH && c->position > c->fetch_offset) {
        canary_finish(c);
        return;
    }
    fetch_request_init(&q);
    q.max_wait_ms = 500;
    q.min_bytes = 1;
    q.topics = &t;
    q.n_topics = 1;
    canary_send(c, leader(c), API_FETCH, &q, on_fetched);
}

static void on_committed(void *arg, const struct answer *a)
{
    const struct offset_commit_response *r = a->response;
    if (canary_accept(arg, a, r ? r->topics[0].partitions[0].error_code : 0)) {
        canary_finish(arg);
    }
}

static void commit_offset(struct canary *c)
{
    struct offset_commit_request_partition p = {
        .committed_offset = c->n_done,
        .committed_leader_epoch = -1,
        .committed_metadata = WIRE_STR("")};
    struct offset_commit_request_topic t = {
        .name = WIRE_STR(TOPIC), .partitions = &p, .n_partitions = 1};
    struct offset_commit_request q = {.group_id = wire_str_of(c->client.name),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = WIRE_STR(""),
                                      .group_instance_id = WIRE_NULL_STR,
                                      .topics = &t,
                                      .n_topics = 1};
    canary_send(c, c->coordinator, API_OFFSET_COMMIT, &q, on_committed);
}

static void on_created(void *arg, const struct answer *a)
{
    const struct create_topics_response *r = a->response;
    int16_t error = r ? r->topics[0].error_code : 0;
    if (error == KAFKA_TOPIC_ALREADY_EXISTS || canary_accept(arg, a, error)) {
        canary_finish(arg);
    }
}

/* Creates the next topic. The other canaries use the first topic created. */
static void create_topic(struct canary *c)
{
    char name[16];
    topic_name((int)c->n_done, name);
    struct create_topics_request_topic t = {
        .name = wire_str_of(name),
        .num_partitions = c->n_done == 0 ? PARTITIONS : 1,
        .replication_factor = c->trial->replication};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    canary_send(c, c->client.controller, API_CREATE_TOPICS, &q, on_created);
}

void canary_continue(struct canary *c)
{
    bool coordinated = c->role == ROLE_COMMIT || c->role == ROLE_TRANSACT;
    if (coordinated && c->coordinator < 0) {
        find_coordinator(c);
    } else if (c->role == ROLE_COMMIT) {
        commit_offset(c);
    } else if (c->role == ROLE_CREATE) {
        create_topic(c);
    } else if (c->role == ROLE_FETCH || c->role == ROLE_BACKLOG) {
        fetch(c);
    } else if (c->producer_id < 0) {
        init_producer_id(c);
    } else if (!c->produced) {
        produce(c);
    } else if (c->role == ROLE_TRANSACT) {
        end_transaction(c);
    } else {
        canary_finish(c);
    }
}
