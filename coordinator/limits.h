/* The bounds of the group and transaction coordinators, each with its reason.
 * Every queue and buffer has a named bound. */
#ifndef COORDINATOR_LIMITS_H
#define COORDINATOR_LIMITS_H

#include "coordinator/replicated/limits.h"
#include "coordinator/txn/limits.h"

/* Members of one consumer group, including pending member ids. A rebalance's
 * record for all of them must fit into one batch, compressed if necessary.
 * Kafka's default of 1 MiB leaves about 100 bytes for each. */
#define LIMIT_GROUP_MEMBERS 10000
/* Protocols that one member may offer. Clients offer one to four. */
#define LIMIT_GROUP_PROTOCOLS 32
/* The budget of heartbeats per second on one shard. While the budget allows,
 * consumer group members get a shorter heartbeat interval than configured. */
#define LIMIT_BEATS_PER_SECOND 500
/* Steps for matching a member's new pattern against all topic names. Each takes
 * a few nanoseconds, and blocks the shard. */
#define LIMIT_PATTERN_WORK 10000000
/* Total bytes of the record keys that one request may create. Each offset's key
 * repeats the group id, which can have 32 KiB. */
#define LIMIT_OFFSET_KEYS ((int64_t)64 << 20)

/* Share groups and streams groups. Their assignments are computed in one event
 * loop iteration and written as one batch, which these limits keep small. */
#define LIMIT_ROSTER_MEMBERS 2000
/* Bytes of a group, member or rack id. */
#define LIMIT_ROSTER_ID 1024
/* Topic names in one subscription or topology. */
#define LIMIT_ROSTER_TOPICS 5000
/* Bytes of a ShareGroupHeartbeat, most of which are stored. */
#define LIMIT_SHARE_HEARTBEAT (256 << 10)
/* Topic names in the subscriptions of all members of a share group. */
#define LIMIT_SHARE_SUBSCRIPTIONS 100000
/* Partitions of a share group. A topic that would exceed the limit is not
 * added. */
#define LIMIT_SHARE_GROUP_PARTITIONS 20000
/* Running and queued changes to delivery state, for the groups of one
 * partition of __consumer_offsets. */
#define LIMIT_SHARE_JOBS 64
/* Bytes of a StreamsGroupHeartbeat, which are mostly its topology. */
#define LIMIT_STREAMS_HEARTBEAT (1 << 20)
/* Bytes of a member's process id, endpoint and client tags. */
#define LIMIT_STREAMS_LABELS 4096
#define LIMIT_SUBTOPOLOGIES 1000
/* Bytes of a subtopology id. Kafka Streams uses numbers as ids, and every
 * assignment repeats them. */
#define LIMIT_SUBTOPOLOGY_ID 64
#define LIMIT_STREAMS_TASKS 20000
/* The most input partitions of all tasks together. Responses list these
 * partitions for interactive queries. */
#define LIMIT_STREAMS_INPUTS 100000
#define LIMIT_STANDBY_REPLICAS 8

#endif
