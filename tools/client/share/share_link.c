#include "tools/client/share/share_link.h"

#include "base/kafka_error.h"
#include "base/mem.h"
#include "tools/client/connect.h"
#include "tools/client/request.h"

#define VERSION 2 /* the first version with an exact record limit */
#define MODE_RECORD_LIMIT 1
#define FETCH_BYTES (8 << 20)
#define RESPONSE_MS 10000

void share_link_add(struct share_link *l, struct uuid topic, int32_t partition)
{
    if (l->n_topics == 0 ||
        !uuid_equal(&l->topics[l->n_topics - 1].topic_id, &topic)) {
        l->topics = mem_realloc(l->topics,
                                ((size_t)l->n_topics + 1) * sizeof *l->topics);
        l->topics[l->n_topics++] =
            (struct share_fetch_request_topic){.topic_id = topic};
    }
    struct share_fetch_request_topic *t = &l->topics[l->n_topics - 1];
    t->partitions = mem_realloc(
        t->partitions, ((size_t)t->n_partitions + 1) * sizeof *t->partitions);
    t->partitions[t->n_partitions++] =
        (struct share_fetch_request_partition){.partition_index = partition};
}

static bool exchange(struct share_link *l, int16_t api, const void *request,
                     struct arena *arena, void *response)
{
    const struct client_request call = {.cli = l->cli,
                                        .address = l->address,
                                        .timeout_ms = RESPONSE_MS,
                                        .api = api,
                                        .version = VERSION,
                                        .session = true};
    l->epoch = l->epoch == INT32_MAX ? 1 : l->epoch + 1;
    return client_request(&call, request, arena, response);
}

int16_t share_link_fetch(struct share_link *l, int32_t max_records,
                         int32_t wait_ms, struct arena *arena,
                         struct share_fetch_response *out)
{
    const struct share_fetch_request in = {
        .group_id = l->group,
        .member_id = l->member,
        .share_session_epoch = l->epoch,
        .max_wait_ms = wait_ms,
        .min_bytes = 1,
        .max_bytes = FETCH_BYTES,
        .max_records = max_records,
        .batch_size = max_records,
        .share_acquire_mode = MODE_RECORD_LIMIT,
        .topics = l->topics,
        .n_topics = l->epoch == 0 ? l->n_topics : 0};
    return exchange(l, API_SHARE_FETCH, &in, arena, out)
               ? out->error_code
               : (int16_t)KAFKA_NETWORK_EXCEPTION;
}

int16_t share_link_acknowledge(struct share_link *l,
                               struct share_acknowledge_request_topic *topics,
                               int32_t n_topics)
{
    const struct share_acknowledge_request in = {
        .group_id = l->group,
        .member_id = l->member,
        .share_session_epoch = l->epoch,
        .topics = topics,
        .n_topics = n_topics};
    struct share_acknowledge_response out;
    struct arena arena = {0};
    int16_t error = exchange(l, API_SHARE_ACKNOWLEDGE, &in, &arena, &out)
                        ? out.error_code
                        : (int16_t)KAFKA_NETWORK_EXCEPTION;
    for (int i = 0; error == KAFKA_NONE && i < out.n_responses; i++) {
        const struct share_acknowledge_response_topic *t = &out.responses[i];
        for (int k = 0; error == KAFKA_NONE && k < t->n_partitions; k++) {
            error = t->partitions[k].error_code;
        }
    }
    arena_free(&arena);
    return error;
}

void share_link_close(struct share_link *l)
{
    kafka_session_close(client_connect(l->cli), l->address);
    for (int i = 0; i < l->n_topics; i++) {
        mem_free(l->topics[i].partitions);
    }
    mem_free(l->topics);
}
