/* The bounds of a broker and its shards, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef BROKER_LIMITS_H
#define BROKER_LIMITS_H

/* Minimum interval between scans of all partitions, whatever is configured. A
 * scan takes about 1 ms per 10,000 partitions. */
#define LIMIT_CHECK_MS_MIN 100
/* How long a broker that went down is still listed to clients that look up
 * leaders. */
#define LIMIT_FAILOVER_MS 2000
/* Segment size of __consumer_offsets, regardless of segment.bytes. The active
 * segment is not compacted, and a new coordinator reads all of it. */
#define LIMIT_OFFSETS_SEGMENT ((int32_t)8 << 20)
/* Partitions with out-of-sync replicas that one peer report names, at most
 * about 120 KB. That usually covers all that lag for long. Beyond it, as just
 * after a restart, the report names only the lagging brokers. */
#define LIMIT_PEER_STATUS_LAGS 4096
/* Partitions in one end offsets request: 280 KB. */
#define LIMIT_ENDS 10000
/* Partitions in all fetch sessions of one shard, some 200 bytes each: a hundred
 * consumers of ten thousand partitions. Beyond it consumers get no session and
 * name their partitions each time. */
#define LIMIT_FETCH_SESSION_PARTITIONS ((size_t)1000000)
/* Retry delay after a partition failed to open for lack of descriptors or
 * memory. */
#define LIMIT_OPEN_AGAIN_MS 500
/* Administrative share group calls that a shard has in flight; more wait. */
#define LIMIT_SHARE_CALLS 128
/* Share-partitions that a shard watches at other brokers, for the clients of
 * gateways; more are polled. With the calls, well below LIMIT_RPC_PENDING. */
#define LIMIT_SHARE_REMOTE_WATCHES 256

#endif
