#include "jepsen/wire_txn.h"

#include <string.h>
#include <unistd.h>

#include "base/kafka_error.h"
#include "jepsen/support/random.h"
#include "schema/add_offsets_to_txn.h"
#include "schema/add_partitions_to_txn.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/txn_offset_commit.h"

#define FIND_COORDINATOR_VERSION 4
#define INIT_VERSION 4
/* Versions of the remaining transaction requests: for a producer that keeps its
 * epoch between transactions, and for one that bumps it. */
#define KEEPS_VERSION 3
#define BUMPS_VERSION 5
#define KEY_TYPE_TRANSACTION 1
#define END_TRIES 8
#define END_BACKOFF_US 200000
#define DELAY_ONE_IN 8

static int version_of(const struct wire_txn *t)
{
    return t->bumps ? BUMPS_VERSION : KEEPS_VERSION;
}

static struct wire_broker *find_coordinator(struct wire_txn *t)
{
    struct wire_client *c = t->client;
    struct wire_broker *any =
        &c->bootstrap[prng_below(t->prng, (uint64_t)c->n_bootstrap)];
    struct wire_str id = wire_str_of(t->id);
    struct find_coordinator_request request = {.key_type = KEY_TYPE_TRANSACTION,
                                               .coordinator_keys = &id,
                                               .n_coordinator_keys = 1};
    struct find_coordinator_response r;

    if (wire_call(c, any, API_FIND_COORDINATOR, FIND_COORDINATOR_VERSION,
                  &request, t->arena, &r) != WIRE_ANSWERED ||
        r.n_coordinators != 1 || r.coordinators[0].error_code != KAFKA_NONE)
        return NULL;
    wire_client_learn(c, r.coordinators[0].node_id, r.coordinators[0].host,
                      r.coordinators[0].port);
    return wire_client_broker(c, r.coordinators[0].node_id);
}

/* Sends a request to the coordinator. Like a real client, begins each
 * connection with ApiVersions. */
static bool call_coordinator(struct wire_txn *t, int16_t api, int version,
                             const void *request, void *response)
{
    struct api_versions_request hello = {0};
    struct api_versions_response versions;

    if (t->coordinator == NULL)
        t->coordinator = find_coordinator(t);
    if (t->coordinator == NULL)
        return false;
    if (t->coordinator->fd < 0 &&
        wire_call(t->client, t->coordinator, API_API_VERSIONS, 0, &hello,
                  t->arena, &versions) != WIRE_ANSWERED)
        return false;
    return wire_call(t->client, t->coordinator, api, version, request, t->arena,
                     response) == WIRE_ANSWERED;
}

static void set_identity(struct wire_txn *t, int64_t producer_id, int16_t epoch)
{
    t->producer_id = producer_id;
    t->epoch = epoch;
    memset(t->sequences, 0, sizeof t->sequences);
}

bool wire_txn_init_producer(struct wire_txn *t)
{
    struct init_producer_id_request request;
    struct init_producer_id_response r;

    init_producer_id_request_init(&request);
    request.transactional_id = wire_str_of(t->id);
    request.transaction_timeout_ms = TXN_TIMEOUT_MS;
    t->coordinator = NULL;
    if (!call_coordinator(t, API_INIT_PRODUCER_ID, INIT_VERSION, &request,
                          &r) ||
        r.error_code != KAFKA_NONE)
        return false;
    set_identity(t, r.producer_id, r.producer_epoch);
    return true;
}

static bool add_partition(struct wire_txn *t, int64_t key)
{
    char name[TOPIC_MAX];
    int32_t partition;
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic topic = {
        .partitions = &partition, .n_partitions = 1};
    struct add_partitions_to_txn_request request = {
        .v3_and_below_transactional_id = wire_str_of(t->id),
        .v3_and_below_producer_id = t->producer_id,
        .v3_and_below_producer_epoch = t->epoch,
        .v3_and_below_topics = &topic,
        .n_v3_and_below_topics = 1};
    struct add_partitions_to_txn_response r;

    key_topic(key, name, &partition);
    topic.name = wire_str_of(name);
    return call_coordinator(t, API_ADD_PARTITIONS_TO_TXN, KEEPS_VERSION,
                            &request, &r) &&
           r.n_results_by_topic_v3_and_below == 1 &&
           r.results_by_topic_v3_and_below->n_results_by_partition == 1 &&
           r.results_by_topic_v3_and_below->results_by_partition
                   ->partition_error_code == KAFKA_NONE;
}

bool wire_txn_add(struct wire_txn *t, int64_t key, struct batch_producer *out)
{
    int64_t at = key % WIRE_TXN_KEYS;

    if (t->sequences[at].key != key) {
        t->sequences[at].key = key;
        t->sequences[at].next = 0;
    }
    *out = (struct batch_producer){t->producer_id, t->epoch,
                                   t->sequences[at].next++};
    return t->bumps || add_partition(t, key);
}

static bool add_group(struct wire_txn *t, struct wire_str group)
{
    struct add_offsets_to_txn_request request = {
        .transactional_id = wire_str_of(t->id),
        .producer_id = t->producer_id,
        .producer_epoch = t->epoch,
        .group_id = group};
    struct add_offsets_to_txn_response r;

    return call_coordinator(t, API_ADD_OFFSETS_TO_TXN, KEEPS_VERSION, &request,
                            &r) &&
           r.error_code == KAFKA_NONE;
}

bool wire_txn_offset(struct wire_txn *t, struct wire_broker *b,
                     struct wire_str group, int64_t key, int64_t offset)
{
    char name[TOPIC_MAX];
    struct txn_offset_commit_request_partition p = {
        .committed_offset = offset,
        .committed_leader_epoch = -1,
        .committed_metadata = WIRE_NULL_STR};
    struct txn_offset_commit_request_topic topic = {.partitions = &p,
                                                    .n_partitions = 1};
    struct txn_offset_commit_request request;
    struct txn_offset_commit_response r;

    key_topic(key, name, &p.partition_index);
    topic.name = wire_str_of(name);
    txn_offset_commit_request_init(&request);
    request.transactional_id = wire_str_of(t->id);
    request.group_id = group;
    request.producer_id = t->producer_id;
    request.producer_epoch = t->epoch;
    request.topics = &topic;
    request.n_topics = 1;
    return (t->bumps || add_group(t, group)) &&
           wire_call(t->client, b, API_TXN_OFFSET_COMMIT, version_of(t),
                     &request, t->arena, &r) == WIRE_ANSWERED &&
           r.n_topics == 1 && r.topics[0].n_partitions == 1 &&
           r.topics[0].partitions[0].error_code == KAFKA_NONE;
}

static void delay(struct wire_txn *t, const struct end_txn_request *request)
{
    if (t->has_delayed || t->coordinator == NULL || t->coordinator->fd < 0)
        return;
    t->has_delayed = true;
    t->delayed = *request;
    t->delayed_by = *t->coordinator;
    t->coordinator->fd = -1;
}

void wire_txn_deliver_delayed(struct wire_txn *t)
{
    struct end_txn_response r;

    if (t->has_delayed &&
        wire_call(t->client, &t->delayed_by, API_END_TXN, version_of(t),
                  &t->delayed, t->arena, &r) == WIRE_ANSWERED)
        close(t->delayed_by.fd);
    t->has_delayed = false;
}

bool wire_txn_end(struct wire_txn *t, bool commits)
{
    struct end_txn_request request = {.transactional_id = wire_str_of(t->id),
                                      .producer_id = t->producer_id,
                                      .producer_epoch = t->epoch,
                                      .committed = commits};
    struct end_txn_response r;

    if (prng_chance(t->prng, 1, DELAY_ONE_IN))
        delay(t, &request);
    for (int i = 0; i < END_TRIES; i++) {
        if (call_coordinator(t, API_END_TXN, version_of(t), &request, &r) &&
            r.error_code == KAFKA_NONE) {
            if (t->bumps)
                set_identity(t, r.producer_id, r.producer_epoch);
            return true;
        }
        t->coordinator = NULL;
        usleep(END_BACKOFF_US);
    }
    return false;
}
