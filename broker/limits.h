/* The bounds of a broker and its shards, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef BROKER_LIMITS_H
#define BROKER_LIMITS_H

/* Minimum interval between scans of all partitions, whatever is configured. A
 * scan takes about 1 ms per 10,000 partitions. */
#define LIMIT_CHECK_MS_MIN 100
/* How long a broker that went down is still listed to clients that look up
 * leaders, and how long a partition that lost its leader expects a new one. */
#define LIMIT_FAILOVER_MS 2000
/* Segment size of __consumer_offsets, regardless of segment.bytes. The active
 * segment is not compacted, and a new coordinator reads all of it. */
#define LIMIT_OFFSETS_SEGMENT ((int32_t)8 << 20)
/* The maximum number of under-replicated partitions that one peer report lists
 * (about 120 KB). Beyond the limit, as just after a restart, the report lists
 * only the lagging brokers. */
#define LIMIT_PEER_STATUS_LAGS 4096
/* The most replicas on full disks that one peer report lists (about 320 KB).
 * Beyond the limit, all of the broker's replicas count as full. */
#define LIMIT_PEER_STATUS_FULL 16384
/* The most partitions in one end offsets request, which then takes 280 KB. */
#define LIMIT_ENDS 10000
/* The most partitions in all fetch sessions of one shard, at about 400 bytes
 * each: enough for 50 consumers of 10,000 partitions. Beyond the limit,
 * consumers get no session and send full fetch requests. */
#define LIMIT_FETCH_SESSION_PARTITIONS ((size_t)500000)
/* Retry delay after a partition failed to open for lack of descriptors or
 * memory. */
#define LIMIT_OPEN_AGAIN_MS 500
/* The most administrative share group calls that a shard has in flight. Further
 * calls wait. */
#define LIMIT_SHARE_CALLS 128
/* The most share-partitions that a shard watches on other brokers for gateway
 * clients; further share-partitions are polled. This limit plus
 * LIMIT_SHARE_CALLS is well below LIMIT_RPC_PENDING. */
#define LIMIT_SHARE_REMOTE_WATCHES 256
/* The most partitions of share sessions that a shard keeps watching between
 * fetches, 72 bytes each. Further fetches visit all of their partitions. */
#define LIMIT_SHARE_WATCH_SLOTS 50000

#endif
