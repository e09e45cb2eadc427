/* Feature levels: which formats and messages brokers of different releases may
 * use.
 *
 * The cluster's level only rises, and only when every broker supports the new
 * one (metadata/README.md). Code that writes a newer format checks image_level
 * first. A message to a single broker may be as new as that broker supports
 * (transport_peer_level).
 *
 * A release adds a level when it adds a kind of record, message or file. A
 * level's number is never reused. */
#ifndef BASE_FEATURE_LEVEL_H
#define BASE_FEATURE_LEVEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum level {
    LEVEL_NONE,     /* releases from before feature levels */
    LEVEL_FEATURES, /* the metadata stores the feature level and features */
    LEVEL_LARGE,    /* entries beyond 8 MiB (LIMIT_ENTRY_BYTES) */
    LEVEL_MEMBERS,  /* Raft group membership changes */
    LEVEL_SECURITY, /* credentials of users are in the metadata */
    /* transaction markers, and transaction state in segment indexes and
     * producer snapshots */
    LEVEL_TRANSACTIONS,
    LEVEL_DISKS,  /* a broker can rejoin with an empty replacement disk */
    LEVEL_ACLS,   /* ACLs are in the metadata */
    LEVEL_GROUPS, /* consumer groups with server-side assignment (KIP-848) */
    LEVEL_AUDIT,  /* the audit log of cluster changes is in the metadata */
    LEVEL_DIRECTORIES, /* replicas can be in other directories than the WAL */
    LEVEL_APART,       /* large entries bypass the WAL */
    /* All shards of a broker report the same incarnation, and brokers record
     * the write progress of each other's data directories. */
    LEVEL_HISTORY,
    /* Dedicated controllers register, and listeners' keystores and truststores
     * can be set at run time. */
    LEVEL_ROLES,
    LEVEL_ROUTING, /* brokers forward clients' requests to each other */
    LEVEL_QUEUES,  /* share groups and streams groups */
    LEVEL_LINKS,   /* cluster links, restores from backups, undelete */
    /* The WAL bypass writes several consecutive entries at a time
     * (raft/log/wal_bypass.h). */
    LEVEL_WRITE_ONCE = LEVEL_LINKS,
    LEVEL_RECOVERY, /* durable records of faults and of uncertain writes */
    /* The schema registry, and share groups that keep the order of keys. */
    LEVEL_SCHEMAS,
    /* The transaction log records only the partitions that are added to a large
     * transaction (coordinator/txn/transaction_record.h). */
    LEVEL_TXN_ADDITIONS,
    /* The audit log has warnings. Older releases would evict other events to
     * keep them. */
    LEVEL_AUDIT_WARNINGS = LEVEL_TXN_ADDITIONS,
    /* ACLs can make users and token groups members of roles
     * (metadata/security/roles.h), and forwarded requests carry the groups. */
    LEVEL_ACL_ROLES = LEVEL_TXN_ADDITIONS,
    /* A change that copies from a link's source names the link. */
    LEVEL_LINK_COPIES = LEVEL_TXN_ADDITIONS,
    /* A control entry closes a partition's active segment
     * (partition/storage/erasure/roll.h). */
    LEVEL_ROLL_ENTRIES,
    /* A checkpoint can list only changes (raft/log/checkpoint/delta.h). */
    LEVEL_CHECKPOINT_DELTAS = LEVEL_ROLL_ENTRIES,
    /* The metadata bounds each topic's last use (topic_uses.h). */
    LEVEL_TOPIC_USES = LEVEL_ROLL_ENTRIES,
    /* The metadata keeps where eras of replica ids ended (replica_eras.h). */
    LEVEL_REPLICA_ERAS = LEVEL_ROLL_ENTRIES,
    /* Every leader enforces the topic setting append.conditions. */
    LEVEL_CONDITIONS = LEVEL_ROLL_ENTRIES,
    LEVEL_END
};
#define LEVEL_OLDEST LEVEL_NONE
#define LEVEL_NEWEST (LEVEL_END - 1)

/* The range of feature levels that a release supports. */
struct levels {
    uint16_t oldest, newest;
};
#define LEVELS_OURS ((struct levels){LEVEL_OLDEST, LEVEL_NEWEST})

/* Defaults to this release's levels if `levels` is NULL. */
static inline struct levels levels_or_ours(const struct levels *levels)
{
    return levels != NULL ? *levels : LEVELS_OURS;
}

static inline bool levels_include(struct levels levels, unsigned level)
{
    return level >= levels.oldest && level <= levels.newest;
}

#endif
