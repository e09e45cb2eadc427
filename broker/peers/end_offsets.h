/* Requests end offsets and record timestamps from partition leaders
 * (RPC_END_OFFSETS), for the lag of the consumer groups that this broker
 * coordinates. For a partition without a leader, each surviving replica reports
 * how long its log is.
 *
 * The format, in network byte order:
 *
 *   request   u8 format (1), u32 n
 *             n x (16-byte topic id, i32 partition, i64 offset)
 *   response  u8 format (1), u32 n
 *             n x (i64 high watermark, i64 timestamp)
 *             n x (u64 term, u64 index) of the log's last entry
 *             n x u8 enum majority
 *             n x (i64 log start, i64 last stable, i64 first unread offset)
 *
 * Older releases omit up to three arrays, and later ones may append to both
 * messages. A release without this RPC rejects it, and its partitions stay
 * unknown. */
#ifndef BROKER_PEERS_END_OFFSETS_H
#define BROKER_PEERS_END_OFFSETS_H

#include "metadata/metadata.h"
#include "raft/group.h"

struct broker;
struct broker_shard;

struct end {
    struct partition_id id;
    node_id leader; /* the broker to query; -1: none */
    kafka_offset offset;
    /* Results. */
    kafka_offset high_watermark; /* -1: not known */
    int64_t start, stable;       /* log start, last stable; -1: not known */
    /* The offset and timestamp of the first record from `offset` on that is not
     * a transaction marker. If there is no such record, they are the high
     * watermark and -1. */
    int64_t unread, timestamp_ms;
    /* The last entry of the queried replica's log, even on a follower; 0:
     * unknown. Index 1 in term 0 means that the replica is unusable, or was
     * never created because its move was cancelled. */
    raft_term_t last_term;
    log_index last;
    enum majority majority; /* UNKNOWN: the replica does not vote */
};
/* The caller keeps the query alive until `cb`, which is called once and never
 * inside end_offsets_request. */
struct end_offsets_query {
    struct end *ends;
    size_t n;
    uint32_t timeout_ms;
    void (*cb)(struct end_offsets_query *asked);
    void *arg;
    /* private */
    int n_calls;
    uint64_t deadline_ms;
    struct env_deferred none;
};
/* Call on shard 0. */
void end_offsets_request(struct broker *broker,
                         struct end_offsets_query *asked);

/* Starts serving RPC_END_OFFSETS. Runs on shard 0. */
void end_offsets_serve(struct broker_shard *first);

#endif
