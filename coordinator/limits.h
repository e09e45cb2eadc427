/* The bounds of the group and transaction coordinators, each with its reason.
 * Every queue and buffer has a named bound. */
#ifndef COORDINATOR_LIMITS_H
#define COORDINATOR_LIMITS_H

#include "coordinator/replicated/limits.h"
#include "coordinator/txn/limits.h"

/* The most members in a consumer group, including pending member ids. A
 * rebalance's record for all members must fit into one batch, compressed if
 * necessary. Kafka's default batch size of 1 MiB leaves about 100 bytes per
 * member. */
#define LIMIT_GROUP_MEMBERS 10000
/* The most protocols that one member may offer. Clients offer one to four. */
#define LIMIT_GROUP_PROTOCOLS 32
/* The budget of heartbeats per second on one shard. While the budget allows,
 * consumer group members get a shorter heartbeat interval than configured. */
#define LIMIT_BEATS_PER_SECOND 500
/* The most steps allowed for matching a member's new pattern against all topic
 * names. Each step blocks the shard for a few nanoseconds. */
#define LIMIT_PATTERN_WORK 10000000
/* The maximum total size of the record keys that one request may create. Each
 * offset's key repeats the group id, which can have 32 KiB. */
#define LIMIT_OFFSET_KEYS ((int64_t)64 << 20)

/* The limits below apply to share groups and streams groups. They keep an
 * assignment small, because it is computed in one event loop iteration and
 * written as one batch. */
#define LIMIT_ROSTER_MEMBERS 2000
/* The maximum size of a group, member or rack id. */
#define LIMIT_ROSTER_ID 1024
/* The most topic names in one subscription or topology. */
#define LIMIT_ROSTER_TOPICS 5000
/* The maximum size of a ShareGroupHeartbeat. The coordinator stores most of the
 * request. */
#define LIMIT_SHARE_HEARTBEAT (256 << 10)
/* The most topic names in the subscriptions of all members of a share group. */
#define LIMIT_SHARE_SUBSCRIPTIONS 100000
/* The most partitions in a share group. A topic that would exceed the limit is
 * not added. */
#define LIMIT_SHARE_GROUP_PARTITIONS 20000
/* The most running changes to delivery state, for the groups of one partition
 * of __consumer_offsets. Further changes wait. */
#define LIMIT_SHARE_JOBS 64
/* The maximum size of a StreamsGroupHeartbeat, most of which is the
 * topology. */
#define LIMIT_STREAMS_HEARTBEAT (1 << 20)
/* The maximum size of a topology description. It shares a record, and so a
 * batch, with the topology. A processor takes about 100 bytes. */
#define LIMIT_STREAMS_DESCRIPTION (512 << 10)
/* The maximum size of a member's process id, endpoint and client tags. */
#define LIMIT_STREAMS_LABELS 4096
#define LIMIT_SUBTOPOLOGIES 1000
/* The maximum size of a subtopology id. Kafka Streams uses numbers as ids, and
 * every assignment repeats them. */
#define LIMIT_SUBTOPOLOGY_ID 64
#define LIMIT_STREAMS_TASKS 20000
/* The most input partitions of all tasks together. Responses list these
 * partitions for interactive queries. */
#define LIMIT_STREAMS_INPUTS 100000
#define LIMIT_STANDBY_REPLICAS 8

#endif
