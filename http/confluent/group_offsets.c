#include "http/confluent/group_offsets.h"

#define OFFSET_FETCH_VERSION 7
#define OFFSET_COMMIT_VERSION 9
#define LIST_OFFSETS_VERSION 7
/* How long ListOffsets is retried: enough for an election. A partition that
 * still has no leader is left for the next poll. */
#define LIST_OFFSETS_MS 2000

struct partition_selection consumer_select(
    struct consumer *c, bool (*wanted)(const struct instance_partition *p))
{
    struct partition_selection s = {0};
    s.list = arena_array(&c->arena, (size_t)c->instance.n_partitions,
                         sizeof *s.list);
    for (int t = 0; t < c->instance.n_topics; t++) {
        const struct instance_topic *topic = &c->instance.topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            const struct instance_partition *p = &topic->partitions[i];
            if (!topic->deleted && wanted(p)) {
                s.list[s.n++] = (struct named_partition){.topic = topic->name,
                                                         .partition = p->index,
                                                         .offset = p->offset};
            }
        }
    }
    return s;
}

void consumer_request(struct rest_call *call, struct rest_kafka_options options)
{
    struct consumer *c = call->state;
    options.arena = &c->arena;
    rest_kafka_with(call, &options);
}

/* The number of partitions of the topic that starts at index `i`, or 0 if no
 * topic starts there. */
static int32_t topic_at(struct partition_selection s, int32_t i)
{
    return i > 0 && wire_str_equal(s.list[i - 1].topic, s.list[i].topic)
               ? 0
               : named_partitions_of_topic(s.list + i, s.n - i);
}

void consumer_fetch_offsets(struct rest_call *call,
                            struct partition_selection partitions,
                            rest_kafka_done done)
{
    struct consumer *c = call->state;
    struct offset_fetch_request request = {.group_id = c->group};
    int32_t *all = arena_array(&c->arena, (size_t)partitions.n, sizeof *all);
    request.topics =
        arena_array(&c->arena, (size_t)partitions.n, sizeof *request.topics);
    for (int32_t i = 0; i < partitions.n; i++) {
        int32_t n = topic_at(partitions, i);
        all[i] = partitions.list[i].partition;
        if (n > 0) {
            request.topics[request.n_topics++] =
                (struct offset_fetch_request_topic){partitions.list[i].topic,
                                                    &all[i], n};
        }
    }
    consumer_request(
        call, (struct rest_kafka_options){.api_key = API_OFFSET_FETCH,
                                          .version = OFFSET_FETCH_VERSION,
                                          .request = &request,
                                          .done = done});
}

void consumer_commit_offsets(struct rest_call *call,
                             struct partition_selection partitions,
                             rest_kafka_done done)
{
    struct consumer *c = call->state;
    struct offset_commit_request request;
    struct offset_commit_request_partition *all =
        arena_array(&c->arena, (size_t)partitions.n, sizeof *all);
    offset_commit_request_init(&request);
    request.group_id = c->group;
    if (c->instance.member_epoch > 0) {
        request.member_id = c->instance.member_id;
        request.generation_id_or_member_epoch = c->instance.member_epoch;
    }
    request.topics =
        arena_array(&c->arena, (size_t)partitions.n, sizeof *request.topics);
    for (int32_t i = 0; i < partitions.n; i++) {
        const struct named_partition *p = &partitions.list[i];
        int32_t n = topic_at(partitions, i);
        all[i] = (struct offset_commit_request_partition){
            .partition_index = p->partition,
            .committed_offset = p->offset,
            .committed_leader_epoch = -1,
            .committed_metadata = p->metadata};
        if (n > 0) {
            request.topics[request.n_topics++] =
                (struct offset_commit_request_topic){
                    .name = p->topic, .partitions = &all[i], .n_partitions = n};
        }
    }
    consumer_request(
        call, (struct rest_kafka_options){.api_key = API_OFFSET_COMMIT,
                                          .version = OFFSET_COMMIT_VERSION,
                                          .request = &request,
                                          .done = done});
}

void consumer_list_offsets(struct rest_call *call,
                           struct partition_selection partitions, bool retries,
                           rest_kafka_done done)
{
    struct consumer *c = call->state;
    struct list_offsets_request request = {
        .replica_id = -1,
        .isolation_level = (int8_t)c->instance.read_committed};
    struct list_offsets_request_partition *all =
        arena_array(&c->arena, (size_t)partitions.n, sizeof *all);
    request.topics =
        arena_array(&c->arena, (size_t)partitions.n, sizeof *request.topics);
    for (int32_t i = 0; i < partitions.n; i++) {
        const struct named_partition *p = &partitions.list[i];
        int32_t n = topic_at(partitions, i);
        all[i] = (struct list_offsets_request_partition){
            .partition_index = p->partition,
            .current_leader_epoch = -1,
            .timestamp = p->offset};
        if (n > 0) {
            request.topics[request.n_topics++] =
                (struct list_offsets_request_topic){p->topic, &all[i], n};
        }
    }
    consumer_request(
        call, (struct rest_kafka_options){
                  .api_key = API_LIST_OFFSETS,
                  .version = LIST_OFFSETS_VERSION,
                  .request = &request,
                  .done = done,
                  .retry_ms = retries ? LIST_OFFSETS_MS : REST_NO_RETRY});
}

static void keep_first(void *arg, int16_t code)
{
    int16_t *first = arg;
    if (*first == KAFKA_NONE) {
        *first = code;
    }
}

int16_t offset_fetch_error(const struct offset_fetch_response *response)
{
    int16_t first = KAFKA_NONE;
    codec_errors(&offset_fetch_response_message, response, OFFSET_FETCH_VERSION,
                 keep_first, &first);
    return first;
}

int16_t offset_commit_error(const struct offset_commit_response *response)
{
    int16_t first = KAFKA_NONE;
    codec_errors(&offset_commit_response_message, response,
                 OFFSET_COMMIT_VERSION, keep_first, &first);
    return first;
}
