/* The bounds of the cluster metadata, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef METADATA_LIMITS_H
#define METADATA_LIMITS_H

/* The initial users of a cluster, and the size of their file. Each password
 * adds a few milliseconds to startup. */
#define LIMIT_BOOTSTRAP_USERS 16
#define LIMIT_BOOTSTRAP_USERS_FILE ((size_t)64 << 10)
/* Partitions of one topic. The topic's record then fits easily in one log
 * entry. Kafka advises at most about 4000 partitions per broker. */
#define LIMIT_TOPIC_PARTITIONS 10000
/* Partitions of deleted topics that are kept. Each costs as much as an idle
 * partition, and the largest topic must fit. */
#define LIMIT_DELETED_PARTITIONS LIMIT_TOPIC_PARTITIONS
/* Configuration overrides of one topic. The limit exceeds the number of
 * keys. */
#define LIMIT_TOPIC_CONFIGS 256
/* Groups and clients with their own settings. Each takes a few hundred bytes on
 * every broker. Similar clients can share the default entry. */
#define LIMIT_CONFIG_RESOURCES 20000
/* ACLs in a cluster. Each takes a few hundred bytes in every shard. */
#define LIMIT_ACLS 50000
/* Audit events in the metadata, and their bytes in each shard. That is weeks of
 * manual changes; the broker's log has them all. */
#define LIMIT_AUDIT_EVENTS 5000
#define LIMIT_AUDIT_BYTES ((size_t)1 << 20)
/* The part of the audit log that broker-reported events
 * (metadata/security/audit.h) may fill. Applications can cause such events
 * continuously. */
#define LIMIT_AUDIT_REPORTED 2000
#define LIMIT_AUDIT_REPORTED_BYTES (LIMIT_AUDIT_BYTES / 2)
/* Bytes of one text in an audit event. Longer texts are truncated. */
#define LIMIT_AUDIT_TEXT 512
/* Delegation tokens in a cluster, their bytes in each shard, and renewers per
 * token. An expired token is still listed for an hour, as in Kafka. */
#define LIMIT_TOKENS 10000
#define LIMIT_TOKENS_BYTES ((size_t)16 << 20)
#define LIMIT_TOKEN_RENEWERS 100
#define LIMIT_TOKEN_KEPT_MS 3600000
/* Topics, partitions or resources named by one admin request. */
#define LIMIT_METADATA_ITEMS 10000
/* Versioned features stored in the metadata (metadata/image/features.h). */
#define LIMIT_FEATURES 64
/* A change with more items than this is decided and applied in parts of this
 * size, each a few milliseconds of work. */
#define LIMIT_METADATA_PART 200
/* Responses kept so that a retried change is not applied twice: their number,
 * the size of one, and their total size. Clients retry within seconds, and few
 * admin requests arrive in that time. */
#define LIMIT_METADATA_REQUESTS 512
#define LIMIT_METADATA_ANSWER (256u << 10)
#define LIMIT_METADATA_ANSWERS (4u << 20)
/* Bytes of one entry of the metadata log, which bounds one atomic change. */
#define LIMIT_METADATA_ENTRY (4u << 20)
/* Bytes of a metadata snapshot: enough for a few million partitions. */
#define LIMIT_METADATA_SNAPSHOT (1u << 30)
/* Changes waiting at the metadata leader, and calls waiting at a broker. */
#define LIMIT_METADATA_CALLS 1024
/* The most leadership reports in one heartbeat, and in one metadata log
 * entry. */
#define LIMIT_LEADER_REPORTS 4096
/* LIMIT_JOINED: brokers that ever joined after the cluster formed, including
 * removed brokers. LIMIT_BROKERS: current members of the metadata group. */
#define LIMIT_JOINED 1000
#define LIMIT_BROKERS 60
/* The most partitions that are moved off drained brokers at a time. */
#define LIMIT_DRAIN_MOVES 16
/* How long a move's destination may be down, as for a restart, before another
 * broker is chosen. */
#define LIMIT_DRAIN_AWAY_MS 120000

#endif
