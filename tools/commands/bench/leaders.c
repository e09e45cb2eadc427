#include "tools/commands/bench/leaders.h"

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/metadata.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"

static struct leader *find(struct leaders *l, int32_t id)
{
    for (uint32_t i = 0; i < l->n_brokers; i++) {
        if (l->brokers[i].id == id) {
            return &l->brokers[i];
        }
    }
    return NULL;
}

static void add_broker(struct leaders *l,
                       const struct metadata_response_broker *broker)
{
    struct leader *leader = find(l, broker->node_id);
    if (leader == NULL && l->n_brokers < LEADERS_MAX) {
        leader = &l->brokers[l->n_brokers++];
        leader->id = broker->node_id;
    }
    if (leader != NULL) {
        char host[LIMIT_ADDRESS];
        snprintf(host, sizeof host, "%.*s", (int)broker->host.n,
                 broker->host.p);
        address_write(host, broker->port, leader->address);
    }
}

static bool assign(struct leaders *l,
                   const struct metadata_response_topic *topic)
{
    if (l->n_partitions == 0) {
        l->n_partitions = topic->n_partitions;
    }
    for (uint32_t i = 0; i < l->n_brokers; i++) {
        l->brokers[i].n_partitions = 0;
    }
    int32_t led = 0;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        int32_t index = topic->partitions[i].partition_index;
        struct leader *leader = find(l, topic->partitions[i].leader_id);
        if (leader != NULL && index >= 0 && index < l->n_partitions) {
            size_t n = (size_t)++leader->n_partitions;
            leader->partitions =
                mem_realloc(leader->partitions, n * sizeof index);
            leader->partitions[n - 1] = index;
            led++;
        }
    }
    return led > 0 && led == l->n_partitions;
}

bool leaders_refresh(struct leaders *l, const struct cli *cli,
                     const char *topic, int timeout_ms, char *why,
                     size_t why_size)
{
    struct arena arena = {0};
    const struct client_request call = {.cli = cli,

                                        .timeout_ms = timeout_ms};
    struct metadata_response out;
    bool complete = false;
    if (client_topic(call, topic, &arena, &out) != NULL) {
        for (int32_t i = 0; i < out.n_brokers; i++) {
            add_broker(l, &out.brokers[i]);
        }
        int16_t error = out.topics->error_code;
        complete = error == KAFKA_NONE && assign(l, out.topics);
        snprintf(why, why_size, "%s",
                 error != KAFKA_NONE ? kafka_error_name(error)
                                     : "a partition has no leader");
    } else {
        snprintf(why, why_size, "%s", client_why());
    }
    arena_free(&arena);
    return complete;
}

void leaders_free(struct leaders *l)
{
    for (uint32_t i = 0; i < l->n_brokers; i++) {
        mem_free(l->brokers[i].partitions);
    }
}
