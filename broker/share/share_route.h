/* Carries share operations to the shard that owns their partition, on this
 * broker or on the partition's leader, and serves those of other brokers. An
 * operation is sent once, and completes on the shard that sent it. A shard does
 * not stop before all of its operations have. */
#ifndef BROKER_SHARE_SHARE_ROUTE_H
#define BROKER_SHARE_SHARE_ROUTE_H

#include "broker/shard/shard.h"
#include "partition/share/share_op.h"

/* broker_shard.shares: the state of this folder's modules. */
struct shard_shares {
    bool stopping;
    unsigned n_busy; /* pending operations, calls and shard tasks */
    struct share_transit *remote; /* operations sent to other brokers */
    struct share_watch *watches;  /* uthash */
    unsigned n_remote_watches;
    struct share_watch_set *kept_sets; /* uthash */
    size_t n_watch_slots;              /* of all sets outside of arenas */
    uint64_t n_visits;                 /* of fetches to partitions */
    struct share_attempt *queued_calls;
    unsigned n_sent_calls;
    bool creating_topic;
};

/* The broker to send to; -1 if the partition has no known leader. */
node_id share_leader_node(const struct broker_shard *s,
                          const struct partition_id *id);
/* Sends `op` to the partition's leader, or without `forward`, only to the local
 * replica. If the leader is unreachable, the error is NOT_LEADER_OR_FOLLOWER,
 * and the outcome is unknown. */
void share_send(struct broker_shard *s, struct share_op *op, bool forward);

void share_route_open(struct broker_shard *s);
/* Fails the operations in flight to other brokers, and all new operations
 * except RELEASE. */
void share_route_stop(struct broker_shard *s);

#endif
