/* Counters and gauges of a shard's Raft groups, WAL and peer connections,
 * for metrics. The functions run on the shard's thread and add to a sum over
 * all shards. */
#ifndef RAFT_HOST_STATS_H
#define RAFT_HOST_STATS_H

#include "base/histogram.h"
#include "base/limits.h"
#include "raft/group.h"
#include "raft/limits.h"

struct raft_stats {
    uint64_t groups, leaders; /* `leaders` omits single-replica groups */
    /* Elections won and terms entered by this broker's replicas. */
    uint64_t elections, terms;
    /* Raft groups led here that have an out-of-sync replica. */
    uint64_t lagging, isr_shrinks, isr_expands;
    /* the write-ahead log */
    struct histogram flush; /* time from a write's start until it is durable */
    uint64_t log_written, log_bypassed, log_files, log_bytes, log_bytes_max;
    uint64_t corrupt_logs; /* WALs that were found corrupt at startup */
    uint64_t buffer_bytes, buffer_bytes_max;
    /* other brokers */
    int n_peers;
    struct raft_peer_stats {
        node_id node;
        bool up;
        uint64_t sent, received; /* bytes */
        /* Entries that the peer lacks, summed over the Raft groups led here. */
        uint64_t lag;
        uint32_t rtt_us;
        uint64_t checksum_failures;
    } peers[LIMIT_PEERS];
};
/* Adds this shard's statistics, except `leaders` and the peers' `lag`. */
void raft_host_stats(const struct raft_host *host, struct raft_stats *sum);
/* Adds `leaders` and the peers' `lag` for a slice of the Raft groups, starting
 * at `at`. Returns the next `at`, or 0 after the last slice. */
uint32_t raft_host_lag(const struct raft_host *host, uint32_t at,
                       struct raft_stats *sum);

struct wal_sample {
    uint64_t writes, write_ns; /* completed so far, and their total time */
    bool writing; /* a write is in flight, or waits for disk space */
};
struct wal_sample raft_host_sample_wal(const struct raft_host *host);
/* The flush to segments that is in progress on a disk; all zero if none is. */
struct flush_sample {
    uint32_t ms;      /* its age */
    uint32_t hung_ms; /* without progress; not measured on the WAL's disk */
    bool
        blocks_appends; /* until it ends, the disk's replicas take no records */
    uint64_t bytes;
    uint64_t previous_bytes_per_ms; /* the rate of the flush before it */
};
/* Sets out[i] for the disk with index i. */
void raft_host_sample_flushes(const struct raft_host *host,
                              struct flush_sample out[LIMIT_DATA_DIRS]);
/* The bytes that the WAL has ever zero-filled without the device's scheduler.
 */
uint64_t raft_host_sample_filled(const struct raft_host *host);
/* Those bytes, and the WAL's records. */
uint64_t raft_host_sample_wal_bytes(const struct raft_host *host);
/* For how long heavy producers have been held back (wal_pacing.h). */
uint32_t raft_host_sample_held(const struct raft_host *host);
/* For how long the next metadata entry has waited for a flush. */
uint32_t raft_host_sample_metadata(struct raft_host *host);

#endif
