/* Partitions without a majority: how far does the log of each replica reach
 * that is left? Any broker may ask; the metadata leader chooses by the answer
 * who goes on (metadata/placement/force_recover.h). */
#ifndef BROKER_PEERS_SURVIVING_REPLICAS_H
#define BROKER_PEERS_SURVIVING_REPLICAS_H

#include "broker/peers/end_offsets.h"
#include "metadata/metadata.h"

struct survivors_asked {
    /* Those to recover; `nodes` and `n_told` are set: who has told, the one
     * whose log reaches furthest first. */
    struct metadata_move *moves;
    int n;
    uint32_t timeout_ms;
    /* Once, never inside the call. */
    void (*cb)(struct survivors_asked *asked);
    void *arg;
    /* private */
    struct ends_asked ends;
    node_id *nodes;
};
/* On shard 0. */
void survivors_ask(struct broker *broker, struct survivors_asked *asked);
/* When nobody reads `moves` any more. */
void survivors_free(struct survivors_asked *asked);

#endif
