/* The bounds of the group and transaction coordinators, each with its reason.
 * Every queue and buffer has a named bound. */
#ifndef COORDINATOR_LIMITS_H
#define COORDINATOR_LIMITS_H

#include "coordinator/replicated/limits.h"
#include "coordinator/txn/limits.h"

/* Members of one consumer group, and ids given out to those that may come.
 * What a rebalance says about all of them must fit into one batch, compressed
 * if it must be: at Kafka's default of 1 MiB some 100 bytes for each. */
#define LIMIT_GROUP_MEMBERS 10000
/* Protocols that one of them may offer; clients have one to four. */
#define LIMIT_GROUP_PROTOCOLS 32
/* Heartbeats a second of consumer groups' members in one shard, up to which
 * they are told to beat more often than the configuration says. */
#define LIMIT_BEATS_PER_SECOND 500
/* Steps that a new expression of a group's member may take over the names of
 * all topics, some nanoseconds each: the shard does nothing else meanwhile. */
#define LIMIT_PATTERN_WORK 10000000
/* The key of each offset has the name of its group, of up to 32 KiB: bytes of
 * the keys that one request may make of it. */
#define LIMIT_OFFSET_KEYS ((int64_t)64 << 20)

#endif
