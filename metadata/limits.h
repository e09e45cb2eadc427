/* The bounds of the cluster metadata, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef METADATA_LIMITS_H
#define METADATA_LIMITS_H

/* The most initial users of a cluster, and the maximum size of their file. Each
 * password adds a few milliseconds to startup. */
#define LIMIT_BOOTSTRAP_USERS 16
#define LIMIT_BOOTSTRAP_USERS_FILE ((size_t)64 << 10)
/* The most partitions in one topic. The topic's record then fits easily in one
 * log entry. Kafka advises at most about 4000 partitions per broker. */
#define LIMIT_TOPIC_PARTITIONS 10000
/* The most partitions of deleted topics that are kept for undeleting. Each
 * costs as much as an idle partition. The limit allows for one topic of the
 * maximum size. */
#define LIMIT_DELETED_PARTITIONS LIMIT_TOPIC_PARTITIONS
/* The most configuration overrides of one topic. A topic has fewer keys than
 * this. */
#define LIMIT_TOPIC_CONFIGS 256
/* The most groups and clients with their own settings. Each takes a few hundred
 * bytes on every broker. Similar clients can share the default entry. */
#define LIMIT_CONFIG_RESOURCES 20000
/* The most ACLs in a cluster. Each takes a few hundred bytes in every shard. */
#define LIMIT_ACLS 50000
/* The most audit events kept in the metadata, and their maximum total size in
 * each shard: enough for weeks of manual changes. Older events remain in the
 * broker's log. */
#define LIMIT_AUDIT_EVENTS 5000
#define LIMIT_AUDIT_BYTES ((size_t)1 << 20)
/* The part of the audit log that broker-reported events
 * (metadata/security/audit.h) may fill. Applications can cause such events
 * continuously. */
#define LIMIT_AUDIT_REPORTED 2000
#define LIMIT_AUDIT_REPORTED_BYTES (LIMIT_AUDIT_BYTES / 2)
/* The maximum size of one text in an audit event. Longer texts are
 * truncated. */
#define LIMIT_AUDIT_TEXT 512
/* The most delegation tokens in a cluster, their maximum total size in each
 * shard, and the most renewers per token. An expired token stays listed for
 * LIMIT_TOKEN_KEPT_MS, as in Kafka. */
#define LIMIT_TOKENS 10000
#define LIMIT_TOKENS_BYTES ((size_t)16 << 20)
#define LIMIT_TOKEN_RENEWERS 100
#define LIMIT_TOKEN_KEPT_MS 3600000
/* The most topics, partitions or resources named by one admin request. */
#define LIMIT_METADATA_ITEMS 10000
/* The most versioned features stored in the metadata
 * (metadata/image/features.h). */
#define LIMIT_FEATURES 64
/* A change with more items than this is decided and applied in parts of this
 * size, each a few milliseconds of work. */
#define LIMIT_METADATA_PART 200
/* Responses are kept so that a retried change is not applied twice. These
 * limits bound their number, the size of each, and their total size. Clients
 * retry within seconds, and few admin requests arrive in that time. */
#define LIMIT_METADATA_REQUESTS 512
#define LIMIT_METADATA_ANSWER (256u << 10)
#define LIMIT_METADATA_ANSWERS (4u << 20)
/* The maximum size of one entry of the metadata log, which bounds one atomic
 * change. */
#define LIMIT_METADATA_ENTRY (4u << 20)
/* The maximum size of a metadata snapshot: enough for a few million
 * partitions. */
#define LIMIT_METADATA_SNAPSHOT (1u << 30)
/* The most changes that may wait at the controller, and the most that a
 * broker has in flight. Further changes wait at their broker. */
#define LIMIT_METADATA_CALLS 1024
/* The most leadership reports in one heartbeat, and in one metadata log
 * entry. */
#define LIMIT_LEADER_REPORTS 4096
/* LIMIT_JOINED bounds the brokers that ever joined after the cluster formed,
 * including removed brokers. LIMIT_BROKERS bounds the current members of the
 * metadata group. */
#define LIMIT_JOINED 1000
#define LIMIT_BROKERS 60
/* The controller starts automatic moves while those in progress have fewer than
 * LIMIT_MOVE_BYTES. A move counts with its partition's size, but so that at
 * least LIMIT_LARGE_MOVES and at most LIMIT_SMALL_MOVES can be in progress. */
#define LIMIT_MOVE_BYTES (512 << 20)
#define LIMIT_LARGE_MOVES 16
#define LIMIT_SMALL_MOVES 1024
/* While producers are active, at most this many moves that repair nothing. Each
 * costs every shard processor time, however few bytes it copies. */
#define LIMIT_OPTIONAL_MOVES 48
/* How long a move's destination may be down, as for a restart, before another
 * broker is chosen. */
#define LIMIT_DRAIN_AWAY_MS 120000
/* How long an automatic move waits for disk space before another broker is
 * chosen. */
#define LIMIT_SPACE_WAIT_MS 60000
/* The most replicas whose sizes a broker reports to the controller (112 KiB).
 * Smaller replicas are planned as if they were empty. */
#define LIMIT_REPORTED_SIZES 4096

#endif
