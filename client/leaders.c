#include "client/leaders.h"

const struct metadata_response_partition *kafka_partition(
    const struct metadata_response_topic *topic, int64_t index)
{
    /* Flotilla lists partitions in order, but Apache Kafka may not. */
    uint64_t n = topic != NULL ? (uint64_t)topic->n_partitions : 0;
    for (uint64_t i = 0; i < n; i++) {
        const struct metadata_response_partition *p =
            &topic->partitions[((uint64_t)index + i) % n];
        if (p->partition_index == index) {
            return p;
        }
    }
    return NULL;
}

node_id kafka_leader(const struct metadata_response *m,
                     const struct metadata_response_partition *p)
{
    for (int i = 0; p != NULL && i < m->n_brokers && i < LIMIT_CLIENT_BROKERS;
         i++) {
        if (p->leader_id >= 0 && m->brokers[i].node_id == p->leader_id) {
            return p->leader_id;
        }
    }
    return KAFKA_ANY_BROKER;
}
