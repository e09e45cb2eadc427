/* The brokers and partitions on the kafka_exporter page, from the metadata and
 * the end offsets of their leaders.
 *
 * A partition is on its leader's page. The brokers, and the partitions without
 * a leader, are on the page of the lowest broker that is up. That choice needs
 * no controller, so the series last as long as any broker does. */
#ifndef MONITORING_PARTITIONS_H
#define MONITORING_PARTITIONS_H

#include "base/buffer.h"
#include "broker/cluster_health.h"
#include "broker/peers/end_offsets.h"

struct exported_broker {
    node_id node;
    const char *address;
};
struct exported_partition {
    const char *topic;
    int32_t partition, n_partitions; /* n_partitions is the topic's total */
    int32_t n_replicas, n_in_sync;
    node_id leader; /* -1: none */
    bool preferred, under_replicated;
};

/* A zeroed struct is empty. */
struct exported_partitions {
    struct arena arena;
    struct exported_broker *brokers; /* those that are up */
    int n_brokers;
    struct buffer rows; /* of struct exported_partition */
    struct buffer ends; /* a struct end for each row */
    size_t n;
    bool incomplete; /* LIMIT_EXPORTED_PARTITIONS was reached */
    /* private */
    node_id self;
    bool whole_cluster, has_leaderless;
};

/* Lists the brokers, and makes `walk` add the partitions. With `whole_cluster`,
 * the page has all of both. Runs on the shard's thread. */
void exported_partitions_begin(struct exported_partitions *e,
                               struct broker_shard *s, bool whole_cluster,
                               struct health_walk *walk);
void exported_partitions_free(struct exported_partitions *e);

#endif
