/* The bounds of a broker and its shards, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef BROKER_LIMITS_H
#define BROKER_LIMITS_H

/* Least time between two looks through all partitions, whatever is configured:
 * each costs about a millisecond for ten thousand of them. */
#define LIMIT_CHECK_MS_MIN 100
/* For so long a broker that went down is listed to who asks for leaders. */
#define LIMIT_FAILOVER_MS 2000
/* Bytes of a segment of __consumer_offsets, whatever its segment.bytes says:
 * the one being written is not compacted, and a new coordinator reads all of
 * it. */
#define LIMIT_OFFSETS_SEGMENT ((int32_t)8 << 20)
/* Partitions with replicas that are not in sync, as one broker tells the others
 * by name: all that usually lag for long. When more do, as just after a broker
 * came back, its word is vague: some 120 KB at most. */
#define LIMIT_PEER_STATUS_LAGS 4096
/* Partitions whose ends are asked for in one request: 280 KB. */
#define LIMIT_ENDS 10000
/* Partitions in all fetch sessions of one shard, some 200 bytes each: a hundred
 * consumers of ten thousand partitions. Beyond it consumers get no session and
 * name their partitions each time. */
#define LIMIT_FETCH_SESSION_PARTITIONS ((size_t)1000000)
/* A partition that could not be opened for want of descriptors or memory is
 * tried again after this. */
#define LIMIT_OPEN_AGAIN_MS 500
/* Administrative share group calls that a shard has in flight; more wait. */
#define LIMIT_SHARE_CALLS 128
/* Share-partitions that a shard watches at other brokers, for the clients of
 * gateways; more are polled. With the calls, well below LIMIT_RPC_PENDING. */
#define LIMIT_SHARE_REMOTE_WATCHES 256

#endif
