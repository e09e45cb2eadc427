/* FindCoordinator: the leader of the group's partition of __consumer_offsets,
 * or of the transactional id's of __transaction_state; the topic is made at the
 * first need. Kafka's share state coordinators do not exist here. */
#include <stdio.h>

#include "base/assert.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"
#include "net/api/api.h"
#include "net/api/redirect.h"
#include "net/api/walk.h"
#include "schema/find_coordinator.h"

#define CREATE_WAIT_MS 5000
/* Three such waits cover an election that takes as long as Kafka's failover. */
#define ELECTION_WAIT_MS 3000
#define ELECTION_POLL_MS 5
#define KEY_GROUP 0
#define KEY_TRANSACTION 1

struct find_call {
    struct request *rq;
    struct find_coordinator_request in;
    struct api_metadata_step step;
    struct metadata_new_topic topic;
    bool created;
    uint64_t election_deadline_ms;
    struct find_coordinator_response out;
    struct api_walk walk;
};

static const struct image_topic *topic_of(const struct request *rq, int8_t type)
{
    return type == KEY_TRANSACTION ? access_transactions_topic(rq)
                                   : access_offsets_topic(rq);
}

static void find_one(struct request *rq, int8_t type, struct wire_str key,
                     struct find_coordinator_response_coordinator *out)
{
    struct broker_shard *s = rq->shard;
    out->key = key;
    out->node_id = -1;
    out->host = WIRE_STR("");
    out->port = -1;
    out->error_message = WIRE_NULL_STR;
    if (type != KEY_GROUP && type != KEY_TRANSACTION) {
        out->error_code = KAFKA_INVALID_REQUEST;
        out->error_message = WIRE_STR(
            "Unsupported coordinator key type: only group and transaction "
            "coordinators exist.");
        return;
    }
    const struct image_topic *topic = topic_of(rq, type);
    enum kafka_error e = type == KEY_TRANSACTION
                             ? access_transactional_id(rq, ACCESS_DESCRIBE, key)
                             : access_group(rq, ACCESS_DESCRIBE, key);
    if (type == KEY_TRANSACTION && image_level(s->image) < LEVEL_TRANSACTIONS) {
        /* of the errors a producer takes for final, this is the one */
        e = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        out->error_message = WIRE_STR(
            "Transactions are not available until the cluster upgrade is "
            "finalized (flotilla cluster finalize).");
    }
    if (e != KAFKA_NONE) {
        out->error_code = (int16_t)e;
        return;
    }
    if (topic == NULL) {
        out->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        api_send_client_elsewhere(rq);
        return;
    }
    int32_t index =
        coordinator_partition_of(api_text(key), topic->n_partitions);
    node_id leader = -1;
    int32_t epoch = -1;
    shard_leader_of(s, topic, index, &leader, &epoch);
    /* After an error, librdkafka reconnects and asks this broker again. */
    bool predicted = leader < 0 && api_redirects(rq);
    if (predicted) {
        leader = api_likely_leader(s, &topic->partitions[index]);
    }
    const struct image_broker *b = NULL;
    if (leader < 0 || !api_endpoint(s, leader, &b)) {
        out->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        api_send_client_elsewhere(rq);
        return;
    }
    if (leader != broker_node(s->broker) && rq->client->view != VIEW_GATEWAY &&
        peer_status_is_stale(s->peer_status, broker_node(s->broker)) &&
        (!predicted || api_avoids_broker(rq, broker_node(s->broker)))) {
        api_send_client_elsewhere(rq); /* the leader may be outdated */
    }
    out->node_id = api_shown_id(rq, leader);
    struct api_address address = api_address_of(rq, b);
    out->host = address.host;
    out->port = address.port;
}

/* librdkafka asks three times within a second. If it gets no coordinator,
 * send_offsets_to_transaction blocks until one of its connections changes.
 * Kafka names the old coordinator until it names the next one. */
static bool waits_for_election(const struct find_call *call,
                               struct wire_str key)
{
    const struct request *rq = call->rq;
    const struct image_topic *topic = access_offsets_topic(rq);
    if (!rq->client->librdkafka || call->in.key_type != KEY_GROUP ||
        topic == NULL || api_redirects(rq) ||
        env_now_ms(rq->shard->env) >= call->election_deadline_ms) {
        return false;
    }
    int32_t partition =
        coordinator_partition_of(api_text(key), topic->n_partitions);
    return shard_expects_leader(rq->shard, topic, partition,
                                2 * (uint64_t)ELECTION_WAIT_MS);
}

static int find_next(struct api_walk *walk)
{
    struct find_call *call = walk->rq->handler_data;
    int i = call->out.n_coordinators;
    if (i >= call->in.n_coordinator_keys) {
        return 0;
    }
    if (waits_for_election(call, call->in.coordinator_keys[i])) {
        return api_walk_pause(walk, ELECTION_POLL_MS);
    }
    find_one(walk->rq, call->in.key_type, call->in.coordinator_keys[i],
             &call->out.coordinators[i]);
    call->out.n_coordinators++;
    return 1;
}

static void respond(struct api_walk *walk)
{
    struct find_call *call = walk->rq->handler_data;
    struct find_coordinator_response *out = &call->out;
    if (walk->rq->api_version < 4) {
        ASSERT(out->n_coordinators == 1);
        out->error_code = out->coordinators[0].error_code;
        out->error_message = out->coordinators[0].error_message;
        out->node_id = out->coordinators[0].node_id;
        out->host = out->coordinators[0].host;
        out->port = out->coordinators[0].port;
        out->n_coordinators = 0;
    }
    request_respond(walk->rq, &find_coordinator_response_message, out);
}

static void answer(struct find_call *call)
{
    struct request *rq = call->rq;
    struct find_coordinator_request *in = &call->in;
    struct find_coordinator_response *out = &call->out;
    if (rq->api_version < 4) {
        in->coordinator_keys = &in->key;
        in->n_coordinator_keys = 1;
    }
    find_coordinator_response_init(out);
    out->coordinators = api_alloc(rq, (size_t)in->n_coordinator_keys,
                                  sizeof *out->coordinators);
    out->n_coordinators = 0;
    call->election_deadline_ms = env_now_ms(rq->shard->env) + ELECTION_WAIT_MS;
    api_walk_begin(&call->walk, rq, find_next, respond);
}

static void create_back(struct api_metadata_step *step)
{
    answer(step->rq->handler_data);
}

static void create_start(struct api_metadata_step *step, struct metadata *m)
{
    struct find_call *call = step->rq->handler_data;
    metadata_create_topics(m, &call->topic, 1, false, CREATE_WAIT_MS,
                           &step->call);
}

/* Where the topic of a kind of coordinator is configured. */
static const struct {
    const char *topic, *partitions, *replicas, *segment_bytes;
} topics[] = {
    [KEY_GROUP] = {OFFSETS_TOPIC, "offsets.topic.num.partitions",
                   "offsets.topic.replication.factor",
                   "offsets.topic.segment.bytes"},
    [KEY_TRANSACTION] = {TRANSACTIONS_TOPIC,
                         "transaction.state.log.num.partitions",
                         "transaction.state.log.replication.factor",
                         "transaction.state.log.segment.bytes"},
};

void api_find_coordinator(struct request *rq)
{
    struct find_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    rq->handler_data = call;
    if (!request_decode(rq, &find_coordinator_request_message, &call->in)) {
        return;
    }
    struct broker_shard *s = rq->shard;
    int8_t type = call->in.key_type;
    if ((type != KEY_GROUP && type != KEY_TRANSACTION) ||
        topic_of(rq, type) != NULL ||
        (type == KEY_TRANSACTION &&
         image_level(s->image) < LEVEL_TRANSACTIONS)) {
        answer(call);
        return;
    }
    const struct broker_config *c = broker_static_config(s->broker);
    struct image_config *configs = api_alloc(rq, 2, sizeof *configs);
    configs[0].name = api_cstr(rq, WIRE_STR("cleanup.policy"));
    configs[0].value = api_cstr(rq, WIRE_STR("compact"));
    configs[1].name = api_cstr(rq, WIRE_STR("segment.bytes"));
    char bytes[24];
    snprintf(bytes, sizeof bytes, "%lld",
             (long long)broker_config_int(c, topics[type].segment_bytes));
    configs[1].value = arena_strdup(&rq->arena, bytes);
    call->topic = (struct metadata_new_topic){
        .name = topics[type].topic,
        .n_partitions = (int32_t)broker_config_int(c, topics[type].partitions),
        .replication_factor = image_internal_replicas(
            s->image, broker_config_int(c, topics[type].replicas)),
        .n_configs = 2,
        .configs = configs,
        .internal = true,
    };
    call->step.then = create_start;
    call->step.back = create_back;
    api_metadata_begin(rq, &call->step);
}
