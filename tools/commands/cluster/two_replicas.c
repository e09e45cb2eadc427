#include "tools/commands/cluster/two_replicas.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "config/replication_factor.h"
#include "metadata/placement/obstacle.h"
#include "tools/cli/row.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"

#define REMEDY "`flotilla partition move TOPIC --factor 3` adds a replica."

/* Counts partitions and keeps the name of the first. */
struct found {
    int n;
    char first[320];
};

static void add(struct found *found, struct wire_str topic, int partition)
{
    if (found->n++ == 0) {
        snprintf(found->first, sizeof found->first, "%.*s/%d", (int)topic.n,
                 topic.p, partition);
    }
}

/* Returns text such as "orders/0 and 2 more partitions". */
static const char *describe(struct found *found)
{
    size_t used = strlen(found->first);
    if (found->n > 1) {
        snprintf(found->first + used, sizeof found->first - used,
                 " and %d more partition%s", found->n - 1,
                 found->n == 2 ? "" : "s");
    }
    return found->first;
}

void two_replicas_check_health(const struct health_check *check)
{
    struct found found = {0};
    for (int t = 0; t < check->metadata->n_topics; t++) {
        const struct metadata_response_topic *topic =
            &check->metadata->topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            if (topic->partitions[i].n_replica_nodes == 2) {
                add(&found, topic->name, topic->partitions[i].partition_index);
            }
        }
    }
    if (found.n > 0) {
        health_warn(
            check,
            "The replication factor is 2 for %s. " TWO_REPLICAS_NO_FAILURE
            " " REMEDY,
            describe(&found));
    }
}

/* Returns the topic's replication factor, or -1 if it is not reported. */
static int factor_of(const struct cli *cli, const char *name)
{
    const struct client_request to = {.cli = cli, .timeout_ms = NODE_CALL_MS};
    struct metadata_response out;
    const struct metadata_response_topic *t =
        client_topic(to, name, NULL, &out);
    return t != NULL && t->n_partitions > 0 ? t->partitions->n_replica_nodes
                                            : -1;
}

void two_replicas_warn_created(const struct cli *cli, const char *topic)
{
    int64_t factor = cli_number(cli, "replicas", -1, 1, 9);
    if (factor == 2 || (factor < 0 && factor_of(cli, topic) == 2)) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: The replication factor is 2 for "
                 "%s%s. " TWO_REPLICAS_NO_FAILURE " Use --replicas 3.",
                 topic, factor < 0 ? " (default.replication.factor)" : "");
    }
}

void two_replicas_warn_moves(const struct cli *cli, const json_t *moves)
{
    struct found found = {0};
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *row = json_array_get(moves, i);
        if (json_array_size(json_object_get(row, "to")) == 2) {
            add(&found, wire_str_of(row_text(row, "topic")),
                (int)row_integer(row, "partition"));
        }
    }
    if (found.n > 0) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: The replication factor will be 2 for "
                 "%s. " TWO_REPLICAS_NO_FAILURE,
                 describe(&found));
    }
}

static bool needs_broker(const struct metadata_response_partition *p,
                         int32_t broker)
{
    return p->n_replica_nodes > 1 &&
           nodes_among(p->isr_nodes, p->n_isr_nodes, broker) &&
           stop_loses_majority(p->n_replica_nodes, p->n_isr_nodes - 1);
}

void two_replicas_warn_drain(const struct cli *cli, const struct nodes *nodes,
                             int32_t broker)
{
    struct found found = {0};
    bool two = false;
    for (int t = 0; t < nodes->metadata.n_topics; t++) {
        const struct metadata_response_topic *topic =
            &nodes->metadata.topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            if (needs_broker(&topic->partitions[i], broker)) {
                add(&found, topic->name, topic->partitions[i].partition_index);
                two = two || topic->partitions[i].n_replica_nodes == 2;
            }
        }
    }
    if (found.n > 0) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Stopping broker %d, even when it is drained, leaves "
                 "%s without a majority of in-sync replicas, which stops "
                 "writes. %s",
                 (int)broker, describe(&found),
                 two ? TWO_REPLICAS_NO_FAILURE " " REMEDY
                     : "Wait until `flotilla cluster health` reports healthy.");
    }
}
