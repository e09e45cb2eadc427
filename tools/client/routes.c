#include "tools/client/routes.h"

#include <stdlib.h>

#include "tools/cli/interrupt.h"
#include "tools/client/connect.h"

static int by_topic_id(const void *a, const void *b)
{
    const struct metadata_response_topic *x = a, *y = b;
    return memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
}

bool routes_refresh(struct routes *r, int timeout_ms)
{
    const struct client_request call = {.cli = r->cli,
                                        .timeout_ms = timeout_ms,
                                        .api = API_METADATA,
                                        .version = 12,
                                        .or_older = true};
    struct arena arena = {0};
    struct metadata_request in = {
        .topics = arena_array(&arena, (size_t)r->n_topics, sizeof *in.topics),
        .n_topics = r->topics != NULL ? r->n_topics : -1};
    struct metadata_response out;
    for (int i = 0; i < in.n_topics; i++) {
        in.topics[i].name = r->topics[i];
    }
    if (!client_request(&call, &in, &arena, &out) || out.n_brokers == 0) {
        arena_free(&arena);
        return false;
    }
    if (out.n_topics > 0) {
        qsort(out.topics, (size_t)out.n_topics, sizeof *out.topics,
              by_topic_id);
    }
    arena_free(&r->arena);
    r->arena = arena;
    r->metadata = out;
    return true;
}

/* A broker that is cut off from the cluster keeps reporting old leaders. */
static void prefer_next_broker(struct routes *r, node_id failed)
{
    for (int i = 0; i < r->metadata.n_brokers; i++) {
        r->rotation = (r->rotation + 1) % r->metadata.n_brokers;
        node_id node = r->metadata.brokers[r->rotation].node_id;
        const char *address = routes_address(r, node);
        if (address != NULL && node != failed) {
            kafka_client_prefer(client_connect(r->cli), address);
            return;
        }
    }
}

bool routes_retry(struct routes *r, node_id failed)
{
    while (client_pause(r->cli)) {
        prefer_next_broker(r, failed);
        if (routes_refresh(r, client_attempt_ms(r->cli)) || interrupt_came()) {
            return true;
        }
    }
    return false;
}

const struct metadata_response_topic *routes_topic(const struct routes *r,
                                                   const struct uuid *id)
{
    const struct metadata_response_topic key = {.topic_id = *id};
    size_t n = (size_t)r->metadata.n_topics;
    return n > 0 ? bsearch(&key, r->metadata.topics, n, sizeof key, by_topic_id)
                 : NULL;
}

node_id routes_leader(const struct routes *r,
                      const struct metadata_response_topic *topic,
                      int32_t partition)
{
    return kafka_leader(&r->metadata, kafka_partition(topic, partition));
}

const char *routes_address(const struct routes *r, node_id node)
{
    return kafka_client_route(client_connect(r->cli), node);
}
