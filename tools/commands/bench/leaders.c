#include "tools/commands/bench/leaders.h"

#include "base/kafka_error.h"
#include "base/mem.h"
#include "tools/client/routes.h"

/* Finds or adds a broker, and updates its address. NULL if it has no address.
 */
static struct leader *find(struct leaders *l, const struct routes *routes,
                           node_id id)
{
    const char *address = routes_address(routes, id);
    uint32_t i = 0;
    while (i < l->n_brokers && l->brokers[i].id != id) {
        i++;
    }
    if (address == NULL || i == LEADERS_MAX) {
        return NULL;
    }
    l->n_brokers += i == l->n_brokers;
    l->brokers[i].id = id;
    snprintf(l->brokers[i].address, sizeof l->brokers[i].address, "%s",
             address);
    return &l->brokers[i];
}

static bool assign(struct leaders *l, const struct routes *routes)
{
    const struct metadata_response_topic *topic = routes->metadata.topics;
    if (l->n_partitions == 0) {
        l->n_partitions = topic->n_partitions;
    }
    for (uint32_t i = 0; i < l->n_brokers; i++) {
        l->brokers[i].n_partitions = 0;
    }
    int32_t led = 0;
    for (int32_t index = 0; index < l->n_partitions; index++) {
        struct leader *leader =
            find(l, routes, routes_leader(routes, topic, index));
        if (leader != NULL) {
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
    const struct wire_str name = wire_str_of(topic);
    struct routes routes = {.cli = cli, .topics = &name, .n_topics = 1};
    bool complete = false;
    if (routes_refresh(&routes, timeout_ms) && routes.metadata.n_topics == 1) {
        int16_t error = routes.metadata.topics->error_code;
        complete = error == KAFKA_NONE && assign(l, &routes);
        snprintf(why, why_size, "%s",
                 error != KAFKA_NONE ? kafka_error_name(error)
                                     : "a partition has no leader");
    } else {
        snprintf(why, why_size, "%s", client_why());
    }
    arena_free(&routes.arena);
    return complete;
}

void leaders_free(struct leaders *l)
{
    for (uint32_t i = 0; i < l->n_brokers; i++) {
        mem_free(l->brokers[i].partitions);
    }
}
