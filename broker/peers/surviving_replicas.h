/* Asks each surviving replica of a partition without a majority how long its
 * log is. Any broker may ask. The controller uses the responses to choose the
 * replica to recover from (metadata/placement/force_recover.h). */
#ifndef BROKER_PEERS_SURVIVING_REPLICAS_H
#define BROKER_PEERS_SURVIVING_REPLICAS_H

#include "broker/peers/end_offsets.h"
#include "metadata/metadata.h"

struct survivors_query {
    /* The partitions to recover. In each entry, the query sets `nodes` to the
     * brokers that responded, most complete log first, and `n_told` to their
     * number. */
    struct metadata_move *moves;
    int n;
    uint32_t timeout_ms;
    /* Called once, never inside survivors_request. */
    void (*cb)(struct survivors_query *asked);
    void *arg;
    /* private */
    struct end_offsets_query ends;
    node_id *nodes;
};
/* Call on shard 0. */
void survivors_request(struct broker *broker, struct survivors_query *asked);
/* Call once the caller no longer reads asked->moves. */
void survivors_free(struct survivors_query *asked);

#endif
