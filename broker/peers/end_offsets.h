/* Requests end offsets and record timestamps from partition leaders
 * (RPC_END_OFFSETS), for the lag of the consumer groups that this broker
 * coordinates. For a partition without a leader, each surviving replica reports
 * how long its log is.
 *
 * Bytes, in network order. Request: u8 format 1, u32 n, n times: 16 topic id,
 * i32 partition, i64 offset. Answer: u8 format 1, u32 n, n times: i64 high
 * watermark, i64 timestamp; then n times, which older releases leave out: u64
 * term and u64 index of the log's last entry; then n times, the same: u8 enum
 * majority. Later versions may append to both. One of an older release refuses;
 * then nothing is known of what it leads. */
#ifndef BROKER_PEERS_END_OFFSETS_H
#define BROKER_PEERS_END_OFFSETS_H

#include "metadata/metadata.h"
#include "raft/group.h"

struct broker;
struct broker_shard;

struct end {
    struct partition_id id;
    node_id leader; /* who is asked; -1: nobody */
    kafka_offset offset;
    /* out */
    kafka_offset high_watermark; /* -1: not known */
    int64_t timestamp_ms; /* of the first record at or behind `offset`; -1:
                           * there is none */
    /* Of its log, whether it leads or not; 0: it does not say. Index 1 of term
     * 0: it was never made, for a move was taken back. */
    raft_term_t last_term;
    log_index last;
    enum majority majority; /* UNKNOWN: it does not vote */
};
/* The caller's until `cb`, which comes once and never inside the call. */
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
/* On shard 0. */
void end_offsets_request(struct broker *broker,
                         struct end_offsets_query *asked);

/* The broker's own: it answers others. On shard 0's thread. */
void end_offsets_serve(struct broker_shard *first);

#endif
