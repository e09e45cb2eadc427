#include "tools/query/schemas_topic.h"

#include "client/retry.h"
#include "registry/store/log.h"
#include "schema/fetch.h"
#include "schema/list_offsets.h"
#include "tools/cli/interrupt.h"
#include "tools/client/routes.h"

#define FETCH_VERSION 12 /* the last with topic names */
#define FETCH_BYTES (4 << 20)
#define LIST_OFFSETS_VERSION 7
#define EARLIEST_OFFSET (-2)

/* Moves to the start of a log whose oldest offsets are gone. */
static int16_t skip_to_start(struct client_request call, struct wire_str name,
                             struct registry_log *log)
{
    struct list_offsets_request_partition partition = {
        .current_leader_epoch = -1, .timestamp = EARLIEST_OFFSET};
    struct list_offsets_request_topic topic = {
        .name = name, .partitions = &partition, .n_partitions = 1};
    const struct list_offsets_request in = {
        .replica_id = -1, .topics = &topic, .n_topics = 1};
    struct list_offsets_response out;
    call.api = API_LIST_OFFSETS;
    call.version = LIST_OFFSETS_VERSION;
    if (!client_request(&call, &in, NULL, &out) || out.n_topics != 1 ||
        out.topics->n_partitions != 1) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    const struct list_offsets_response_partition *p = out.topics->partitions;
    if (p->error_code != KAFKA_NONE) {
        return p->error_code;
    }
    if (p->offset <= log->next) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    log->next = p->offset;
    return KAFKA_NONE;
}

/* Applies one response. Sets `*end` to the high watermark of the first. */
static int16_t fetch(const struct routes *routes, node_id leader,
                     struct registry_log *log, int64_t *end)
{
    struct fetch_request_partition partition = {
        .current_leader_epoch = -1,
        .fetch_offset = log->next,
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes = FETCH_BYTES};
    struct fetch_request_topic topic = {
        .topic = *routes->topics, .partitions = &partition, .n_partitions = 1};
    const struct client_request call = {
        .cli = routes->cli,
        .address = routes_address(routes, leader),
        .timeout_ms = client_attempt_ms(routes->cli),
        .api = API_FETCH,
        .version = FETCH_VERSION,
        .or_older = true};
    struct fetch_request in;
    struct fetch_response out;
    fetch_request_init(&in);
    in.max_bytes = FETCH_BYTES;
    in.topics = &topic;
    in.n_topics = 1;
    if (!client_request(&call, &in, NULL, &out) || out.n_responses != 1 ||
        out.responses->n_partitions != 1) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    const struct fetch_response_partition *p = out.responses->partitions;
    if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        return skip_to_start(call, topic.topic, log);
    }
    if (p->error_code != KAFKA_NONE) {
        return p->error_code;
    }
    *end = *end < 0 ? p->high_watermark : *end;
    if (p->records.n > 0) {
        registry_log_apply(log, p->records.p, (size_t)p->records.n);
    }
    return log->next > partition.fetch_offset || log->next >= *end
               ? KAFKA_NONE
               : KAFKA_OFFSET_NOT_AVAILABLE;
}

int16_t schemas_topic_read(const struct cli *cli, struct wire_str topic,
                           struct registry_state *state)
{
    struct routes routes = {.cli = cli, .topics = &topic, .n_topics = 1};
    struct registry_log log = {.state = state};
    int64_t end = -1;
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    client_restart_timeout();
    bool retries = routes_refresh(&routes, client_attempt_ms(cli)) ||
                   routes_retry(&routes, KAFKA_ANY_BROKER);
    while (retries && routes.metadata.n_topics == 1 &&
           (end < 0 || log.next < end)) {
        const struct metadata_response_topic *found = routes.metadata.topics;
        node_id leader = routes_leader(&routes, found, 0);
        error = found->error_code != KAFKA_NONE
                    ? found->error_code
                    : fetch(&routes, leader, &log, &end);
        if (error == KAFKA_NONE) {
            client_restart_timeout();
        } else {
            retries = found->error_code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
                      partition_error_is_retriable(error) &&
                      !interrupt_came() && routes_retry(&routes, leader);
        }
    }
    arena_free(&routes.arena);
    client_restart_timeout();
    return error;
}
