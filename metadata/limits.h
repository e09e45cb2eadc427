/* The bounds of the cluster metadata, each with its reason. Every queue and
 * buffer has a named bound. */
#ifndef METADATA_LIMITS_H
#define METADATA_LIMITS_H

/* Users that a cluster begins with, and bytes of their file: each password
 * takes some milliseconds of the start. */
#define LIMIT_BOOTSTRAP_USERS 16
#define LIMIT_BOOTSTRAP_USERS_FILE ((size_t)64 << 10)
/* Partitions of one topic: its record stays far below what the log takes in
 * one entry (Kafka's own advice ends at about 4000 a broker). */
#define LIMIT_TOPIC_PARTITIONS 10000
/* Partitions of deleted topics that are kept. Each costs as much as an idle
 * partition, and the largest topic must fit. */
#define LIMIT_DELETED_PARTITIONS LIMIT_TOPIC_PARTITIONS
/* Configuration overrides of one topic: there are fewer keys than that. */
#define LIMIT_TOPIC_CONFIGS 256
/* Groups and clients that something is set for: each broker holds a few
 * hundred bytes of each, and clients of one kind share what is set for the
 * default one. */
#define LIMIT_CONFIG_RESOURCES 20000
/* ACLs of a cluster: some hundred bytes of each in every shard of a broker. */
#define LIMIT_ACLS 50000
/* Administrative changes that the metadata remember, and their bytes in each
 * shard of a broker: weeks of what people do; the log has all. */
#define LIMIT_AUDIT_EVENTS 5000
#define LIMIT_AUDIT_BYTES ((size_t)1 << 20)
/* The share of reported events (metadata/security/audit.h), which applications
 * can cause all day. */
#define LIMIT_AUDIT_REPORTED 2000
#define LIMIT_AUDIT_REPORTED_BYTES (LIMIT_AUDIT_BYTES / 2)
/* Bytes of a text of one: what is longer is cut. */
#define LIMIT_AUDIT_TEXT 512
/* Delegation tokens of a cluster, their bytes in every shard of a broker, and
 * who may renew one. One that has expired is told of for an hour, as in Kafka.
 */
#define LIMIT_TOKENS 10000
#define LIMIT_TOKENS_BYTES ((size_t)16 << 20)
#define LIMIT_TOKEN_RENEWERS 100
#define LIMIT_TOKEN_KEPT_MS 3600000
/* Topics, partitions or resources named by one admin request. */
#define LIMIT_METADATA_ITEMS 10000
/* Features that the metadata hold (metadata/image/features.h). */
#define LIMIT_FEATURES 64
/* Of a change of more of them, so many are decided on and applied at once: some
 * milliseconds' work. */
#define LIMIT_METADATA_PART 200
/* Answers of changes remembered so that a change repeated after a lost answer
 * is not done twice: number, bytes of one, bytes of all. A client repeats
 * within seconds, and not many admin requests fall into that time. */
#define LIMIT_METADATA_REQUESTS 512
#define LIMIT_METADATA_ANSWER (256u << 10)
#define LIMIT_METADATA_ANSWERS (4u << 20)
/* Bytes of one entry of the metadata log: what a request may decide at once. */
#define LIMIT_METADATA_ENTRY (4u << 20)
/* Bytes of a snapshot of the metadata: some million partitions. */
#define LIMIT_METADATA_SNAPSHOT (1u << 30)
/* Changes waiting at the metadata leader, and calls waiting at a broker. */
#define LIMIT_METADATA_CALLS 1024
/* Leadership reports in one heartbeat, and in one entry. */
#define LIMIT_LEADER_REPORTS 4096
/* Brokers that joined a cluster after it had formed, those that were removed
 * since too; and members of the metadata's group at a time, with those that
 * formed it. */
#define LIMIT_JOINED 1000
#define LIMIT_BROKERS 60
/* Partitions that leave drained brokers at a time. */
#define LIMIT_DRAIN_MOVES 16
/* A broker that they are on their way to may be away so long, as for a restart,
 * before others get them. */
#define LIMIT_DRAIN_AWAY_MS 120000

#endif
