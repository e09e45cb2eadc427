#include "tools/client/gateway/gateway.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "schema/apis.h"
#include "schema/describe_cluster.h"
#include "schema/find_coordinator.h"
#include "schema/metadata.h"
#include "schema/select_broker.h"
#include "tools/client/client.h"

#define METADATA_VERSION 4
#define FIND_VERSION 3
#define LEAST_TIMEOUT_MS 1000

/* ---- connections --------------------------------------------------------- */
int32_t gateway_take_broker(struct address *address)
{
    char *end = NULL;
    long id = strtol(address->host, &end, 10);
    if (end == address->host || *end != '@' || id < 0 || id > INT32_MAX) {
        return -1;
    }
    memmove(address->host, end + 1, strlen(end + 1) + 1);
    return (int32_t)id;
}

bool gateway_select(struct channel *channel, int32_t broker, const char **why)
{
    struct select_broker_request in = {.broker_id = broker};
    struct select_broker_response out;
    struct arena arena = {0};
    void *frame = NULL;
    bool ok =
        wire_ask(channel, API_SELECT_BROKER, 0, &in, &arena, &out, &frame, why);
    mem_free(frame);
    arena_free(&arena);
    if (ok && out.error_code != KAFKA_NONE) {
        *why = out.error_code == KAFKA_BROKER_NOT_AVAILABLE
                   ? "the gateway cannot reach this broker"
                   : "this is not a gateway listener";
        return false;
    }
    return ok;
}

bool gateway_is_in(int16_t api, const void *response)
{
    if (api == API_METADATA) {
        const struct metadata_response *m = response;
        return m->n_brokers == 1 && m->brokers->node_id == GATEWAY_NODE_ID;
    }
    if (api == API_DESCRIBE_CLUSTER) {
        const struct describe_cluster_response *c = response;
        return c->n_brokers == 1 && c->brokers->broker_id == GATEWAY_NODE_ID;
    }
    return api == API_FIND_COORDINATOR &&
           ((const struct find_coordinator_response *)response)->node_id ==
               GATEWAY_NODE_ID;
}

/* ---- librdkafka's metadata ----------------------------------------------- */
/* rd_kafka_metadata_destroy frees a single allocation, so all parts are cut
 * from one. */
static size_t aligned(size_t size)
{
    return (size + sizeof(void *) - 1) / sizeof(void *) * sizeof(void *);
}

static void *cut(char **block, int32_t count, size_t size)
{
    void *part = *block;
    *block += aligned((size_t)count * size);
    return part;
}

static char *cut_text(char **block, struct wire_str text)
{
    return memcpy(cut(block, text.n + 1, 1), text.p, (size_t)text.n);
}

static int32_t *cut_ids(char **block, const int32_t *ids, int32_t n)
{
    int32_t *copy = cut(block, n, sizeof *ids);
    return n > 0 ? memcpy(copy, ids, (size_t)n * sizeof *ids) : copy;
}

static size_t block_size(const struct metadata_response *in)
{
    size_t size = sizeof(struct rd_kafka_metadata) + aligned(1);
    for (int i = 0; i < in->n_brokers; i++) {
        size += sizeof(struct rd_kafka_metadata_broker) +
                aligned((size_t)in->brokers[i].host.n + 1);
    }
    for (int t = 0; t < in->n_topics; t++) {
        const struct metadata_response_topic *topic = &in->topics[t];
        size += sizeof(struct rd_kafka_metadata_topic) +
                aligned((size_t)topic->name.n + 1);
        for (int i = 0; i < topic->n_partitions; i++) {
            const struct metadata_response_partition *p = &topic->partitions[i];
            size += sizeof(struct rd_kafka_metadata_partition) +
                    aligned((size_t)p->n_replica_nodes * sizeof(int32_t)) +
                    aligned((size_t)p->n_isr_nodes * sizeof(int32_t));
        }
    }
    return size;
}

static void convert_topic(char **block,
                          const struct metadata_response_topic *in,
                          struct rd_kafka_metadata_topic *out)
{
    out->topic = cut_text(block, in->name);
    out->err = (rd_kafka_resp_err_t)in->error_code;
    out->partition_cnt = in->n_partitions;
    out->partitions = cut(block, in->n_partitions, sizeof *out->partitions);
    for (int i = 0; i < in->n_partitions; i++) {
        const struct metadata_response_partition *from = &in->partitions[i];
        struct rd_kafka_metadata_partition *to = &out->partitions[i];
        to->id = from->partition_index;
        to->err = (rd_kafka_resp_err_t)from->error_code;
        to->leader = from->leader_id;
        to->replica_cnt = from->n_replica_nodes;
        to->replicas = cut_ids(block, from->replica_nodes, to->replica_cnt);
        to->isr_cnt = from->n_isr_nodes;
        to->isrs = cut_ids(block, from->isr_nodes, to->isr_cnt);
    }
}

static struct rd_kafka_metadata *convert(const struct metadata_response *in)
{
    size_t size = block_size(in);
    char *block = rd_kafka_mem_calloc(NULL, 1, size);
    struct rd_kafka_metadata *out = cut(&block, 1, sizeof *out);
    out->orig_broker_id = GATEWAY_NODE_ID;
    out->orig_broker_name = cut_text(&block, WIRE_STR(""));
    out->broker_cnt = in->n_brokers;
    out->brokers = cut(&block, in->n_brokers, sizeof *out->brokers);
    for (int i = 0; i < in->n_brokers; i++) {
        out->brokers[i].id = in->brokers[i].node_id;
        out->brokers[i].host = cut_text(&block, in->brokers[i].host);
        out->brokers[i].port = in->brokers[i].port;
    }
    out->topic_cnt = in->n_topics;
    out->topics = cut(&block, in->n_topics, sizeof *out->topics);
    for (int i = 0; i < in->n_topics; i++) {
        convert_topic(&block, &in->topics[i], &out->topics[i]);
    }
    ASSERT(block == (char *)out + size);
    return out;
}

/* ---- real ids ------------------------------------------------------------ */
struct reply {
    struct arena arena;
    void *frame;
};

/* reply_free is the caller's, also after a failure. */
static bool ask(const struct cli *cli, int16_t api, int version,
                const void *request, void *response, struct reply *reply)
{
    char why[256];
    int left = client_timeout_ms(cli);
    const struct wire_call call = {
        .cli = cli,
        .addresses = client_addresses(cli),
        .timeout_ms = left > LEAST_TIMEOUT_MS ? left : LEAST_TIMEOUT_MS,
        .api = api,
        .version = version,
        .patient = true};
    arena_init(&reply->arena, WIRE_CALL_ANSWER_MAX);
    return wire_call(&call, request, &reply->arena, response, &reply->frame,
                     why, sizeof why);
}

static void reply_free(struct reply *reply)
{
    mem_free(reply->frame);
    arena_free(&reply->arena);
}

rd_kafka_resp_err_t gateway_real_metadata(
    const struct cli *cli, const struct rd_kafka_metadata **metadata)
{
    struct metadata_request in = {.n_topics = -1};
    struct metadata_response out;
    struct reply reply;
    if ((*metadata)->broker_cnt != 1 ||
        (*metadata)->brokers->id != GATEWAY_NODE_ID) {
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    rd_kafka_metadata_destroy(*metadata);
    bool ok = ask(cli, API_METADATA, METADATA_VERSION, &in, &out, &reply);
    *metadata = ok ? convert(&out) : NULL;
    reply_free(&reply);
    return ok ? RD_KAFKA_RESP_ERR_NO_ERROR : RD_KAFKA_RESP_ERR__TIMED_OUT;
}

int32_t gateway_first_broker(const struct rd_kafka_metadata *metadata)
{
    return metadata->orig_broker_id == GATEWAY_NODE_ID
               ? GATEWAY_NODE_ID
               : metadata->brokers[0].id;
}

int32_t gateway_real_controller(const struct cli *cli, int32_t id)
{
    struct metadata_request in = {.n_topics = 0};
    struct metadata_response out;
    struct reply reply;
    if (id == GATEWAY_NODE_ID) {
        bool ok = ask(cli, API_METADATA, METADATA_VERSION, &in, &out, &reply);
        id = ok ? out.controller_id : -1;
        reply_free(&reply);
    }
    return id;
}

int32_t gateway_real_coordinator(const struct cli *cli, const char *group,
                                 int32_t id)
{
    struct find_coordinator_request in = {.key = wire_str_of(group)};
    struct find_coordinator_response out;
    struct reply reply;
    if (id == GATEWAY_NODE_ID) {
        bool ok =
            ask(cli, API_FIND_COORDINATOR, FIND_VERSION, &in, &out, &reply);
        id = ok ? out.node_id : -1;
        reply_free(&reply);
    }
    return id;
}
