/* The records of the metadata log: what an entry of the metadata group holds.
 *
 * An entry is a batch: one byte of format (1), then records until its end.
 * A record is one byte of type, four of size, and a body of that size.
 * Integers are in network order; a text is two bytes of length (65535: null)
 * and its bytes; a uuid is 16 raw bytes; a boolean is one byte, 0 or 1.
 *
 *  1 CLUSTER       uuid cluster
 *  2 BROKER        i32 node, uuid directory, text host, i32 port, text peer
 *                  address, text rack (or null), bool live, u64 epoch (0: the
 *                  index of the entry)
 *  3 BROKER_LIVE   i32 node, u64 epoch, bool live; only of that epoch
 *  4 TOPIC         uuid id, text name, bool internal, partitions, configs
 *  5 TOPIC_DELETED uuid id
 *  6 PARTITIONS    uuid id, i32 first, partitions
 *  7 TOPIC_CONFIG  uuid id, text name, text value (null: removed)
 *  8 BROKER_CONFIG i32 node (-1: all), text name, text value (null: removed)
 *  9 LEADER        uuid id, i32 partition, i32 leader, i32 epoch
 * 10 COUNTERS      u64 next replica id, u64 next producer id; never back
 * 11 REQUEST       uuid request, u64 index (0: of the entry), blob answer
 * 12 DUMP_BEGIN    -: what the dump does not name is gone at its end
 * 13 DUMP_END      -
 * 14 BROKER_LISTENERS i32 node, text listeners; behind its BROKER
 * 15 BROKER_GONE   i32 node, u64 epoch; only of that epoch
 * 16 CONFIG        u8 scope (2 group, 3 client), text resource, text name,
 *                  text value (null: removed)
 * 17 FEATURE       text name, u16 version, u64 epoch (0: the index of the
 *                  entry); level 1, which is a feature itself
 * 18 MOVE          uuid topic, i32 partition, u64 since (0: the index of the
 *                  entry), replicas wanted, replicas it goes back to, replicas
 *                  wanted before; level 3
 * 19 MEMBERS       uuid topic, i32 partition, i32 term, u64 index, replicas;
 *                  level 3
 * 20 TOPIC_MEMBERS as TOPIC, but each partition ends with i32 term, u64 index:
 *                  of the configuration that gave it its replicas; level 3
 * 21 JOINED        i32 node, uuid directory, u64 replica of the metadata's
 *                  group, text peer address; level 3
 * 22 CREDENTIAL    text user, text mechanism, text credential (null: removed);
 *                  level 4
 * 23 REPLACED      as JOINED, of a broker that comes back with another
 *                  directory: what it had before is given up; level 6
 * 24 ALONE         as MOVE, and u64 replica, i32 term: that replica goes on
 *                  alone first; level 6
 * 25 ACL           bool there, u8 resource, u8 pattern, u8 operation, u8
 *                  permission (Kafka's numbers), text name, text principal,
 *                  text host; level 7
 * 26 AUDIT         u64 index (0: of the entry), i64 time, text user (or null),
 *                  text address (or null), text action, text resource, text
 *                  detail; level 9
 * 27 TOKEN         text id, text owner, text requester, u32 count, each text
 *                  renewer, i64 issued, i64 expires, i64 end, text credential
 *                  of SCRAM-SHA-256, text of SCRAM-SHA-512; in place of the one
 *                  before; level 9
 * 28 TOKEN_GONE    text id; level 9
 * 29 BROKER_DIRS   i32 node, text its data directories where it has several,
 *                  with commas; behind its BROKER; level 10
 * 30 LINK          uuid id, text name, text source cluster, bool paused, u8
 *                  phase, u32 version, configs; LEVEL_LINKS, as all below
 * 31 LINK_GONE     uuid id
 * 32 MIRROR        uuid topic, u8 state, u8 fault, uuid link, uuid source topic
 * 33 PRODUCER_RANGES u64 end of the low range, u64 start of the high range
 * 34 TOPIC_HISTORY uuid id, text name, history: text first name, i64 changed,
 *                  i64 purge time (0: not deleted), u32 count, each text former
 *                  name, i64 until
 * 35 TOPIC_WITH_HISTORY as TOPIC_MEMBERS, then history; only in dumps
 * 36 TIER          see metadata/tier/tier_state.h; LEVEL_RECOVERY
 * 37 REGISTRY      uuid topic (zero: none), uuid lineage; LEVEL_SCHEMAS
 * 38 TOPIC_USES    i64 since, i64 written, u32 count, each uuid topic, i64
 *                  until; LEVEL_TOPIC_USES
 * 39 ERA_END       u64 first replica id that its era did not issue;
 *                  LEVEL_REPLICA_ERAS
 *
 * replicas: u8 count, each u64 id and i32 node. partitions: u32 count; each:
 * replicas, i32 leader, i32 epoch. configs: u32 count; each text name, text
 * value.
 *
 * A change of a body takes a new type, and a new type a new level
 * (base/feature_level.h) before which it is not written; an unknown type is an
 * error, never skipped, for a replica that skips has another state than the
 * others. */
#ifndef METADATA_IMAGE_RECORD_H
#define METADATA_IMAGE_RECORD_H

#include "base/buffer.h"
#include "base/codec/fields.h"
#include "base/feature_level.h"
#include "metadata/image/image.h"
#include "metadata/image/topic_history.h"
#include "metadata/image/topic_uses.h"
#include "metadata/registry/registry_topic.h"

#define RECORD_FORMAT 1

enum record_type {
    RECORD_CLUSTER = 1,
    RECORD_BROKER = 2,
    RECORD_BROKER_LIVE = 3,
    RECORD_TOPIC = 4,
    RECORD_TOPIC_DELETED = 5,
    RECORD_PARTITIONS = 6,
    RECORD_TOPIC_CONFIG = 7,
    RECORD_BROKER_CONFIG = 8,
    RECORD_LEADER = 9,
    RECORD_COUNTERS = 10,
    RECORD_REQUEST = 11,
    RECORD_DUMP_BEGIN = 12,
    RECORD_DUMP_END = 13,
    RECORD_BROKER_LISTENERS = 14,
    RECORD_BROKER_GONE = 15,
    RECORD_CONFIG = 16,
    RECORD_FEATURE = 17,
    RECORD_MOVE = 18,
    RECORD_MEMBERS = 19,
    RECORD_TOPIC_MEMBERS = 20,
    RECORD_JOINED = 21,
    RECORD_CREDENTIAL = 22,
    RECORD_REPLACED = 23,
    RECORD_ALONE = 24,
    RECORD_ACL = 25,
    RECORD_AUDIT = 26,
    RECORD_TOKEN = 27,
    RECORD_TOKEN_GONE = 28,
    RECORD_BROKER_DIRS = 29,
    RECORD_LINK = 30,
    RECORD_LINK_GONE = 31,
    RECORD_MIRROR = 32,
    RECORD_PRODUCER_RANGES = 33,
    RECORD_TOPIC_HISTORY = 34,
    RECORD_TOPIC_WITH_HISTORY = 35,
    RECORD_TIER = 36,
    RECORD_REGISTRY = 37,
    RECORD_TOPIC_USES = 38,
    RECORD_ERA_END = 39
};

struct record_config {
    struct text name;
    struct text value;
};

/* BROKER. BROKER_LIVE has node, epoch and live; BROKER_GONE has node and
 * epoch. */
struct record_broker {
    node_id node;
    struct uuid directory;
    struct text host, peer_address, rack;
    int32_t port;
    bool live;
    uint64_t epoch;
};

/* BROKER_LISTENERS, and BROKER_DIRS with the directories as `listeners`. */
struct record_listeners {
    node_id node;
    struct text listeners;
};

/* TOPIC and TOPIC_MEMBERS. PARTITIONS has id, first and the partitions;
 * TOPIC_DELETED has id. */
struct record_topic {
    struct uuid id;
    struct text name;
    bool internal;
    int32_t first; /* PARTITIONS */
    int32_t n_partitions;
    struct image_partition *partitions; /* owned */
    int n_configs;
    struct record_config *configs; /* owned */
    struct topic_history *history; /* owned; of the two HISTORY types */
};

/* TOPIC_CONFIG, BROKER_CONFIG, CONFIG and CREDENTIAL. */
struct record_config_change {
    struct uuid topic;
    node_id node;
    enum config_scope scope; /* CONFIG alone has it, */
    struct text resource;    /* and this */
    struct text name, value;
};

struct record_leader {
    struct uuid topic;
    int32_t partition;
    node_id leader;
    int32_t epoch;
};

struct record_feature {
    struct text name;
    uint16_t version;
    uint64_t epoch;
};

struct record_acl {
    bool there; /* false: removed */
    uint8_t resource, pattern, operation, permission;
    struct text name, principal, host;
};

struct record_audit {
    uint64_t index;
    int64_t at_ms;
    struct text user, address, action, resource, detail;
};

/* JOINED and REPLACED. */
struct record_joined {
    node_id node;
    struct uuid directory;
    replica_id replica;
    struct text address;
};

struct record_members {
    struct partition_id id;
    int32_t term;
    uint64_t index;
    int n;
    struct group_replica replicas[GROUP_REPLICAS_MAX];
};

struct record_mirror {
    struct uuid topic;
    struct image_mirror mirror;
};

struct record_counters {
    uint64_t next_replica;
    uint64_t next_producer;
};

struct record_request {
    struct uuid id;
    uint64_t index;
    const uint8_t *answer;
    uint32_t size;
};

struct record_uses {
    struct topic_uses uses;
    struct topic_use_bound *bounds; /* owned */
    uint32_t n;
};

/* A decoded record: `type` selects the member of `u`. Texts point into the
 * bytes that it was decoded from. */
struct record {
    enum record_type type;
    union {
        struct uuid cluster;
        struct record_broker broker;
        struct record_listeners listeners;
        struct record_topic topic;
        struct record_config_change config;
        struct record_leader leader;
        struct record_feature feature;
        struct record_acl acl;
        struct record_audit audit;
        struct token token;     /* owned; GONE: its id alone */
        struct image_move move; /* MOVE and ALONE */
        struct record_joined joined;
        struct record_members members;
        struct image_link link; /* owned; GONE: only its id */
        struct record_mirror mirror;
        struct producer_ranges producers;
        struct record_counters counters;
        struct record_request request;
        struct tier_record *tier; /* owned */
        struct registry_ownership registry;
        struct record_uses uses;
        replica_id era_end;
    } u;
};

/* ---- writing: each appends one record to a batch ------------------------- */
/* Must come first: writes the format byte. */
void record_batch_begin(struct buffer *b);
/* Appends the records of another batch. */
void record_batch_add(struct buffer *b, const struct buffer *other);
void record_put_cluster(struct buffer *b, const struct uuid *cluster);
void record_put_broker(struct buffer *b, const struct image_broker *broker);
void record_put_broker_live(struct buffer *b, node_id node, uint64_t epoch,
                            bool live);
void record_put_broker_listeners(struct buffer *b,
                                 const struct image_broker *broker);
void record_put_broker_dirs(struct buffer *b,
                            const struct image_broker *broker);
void record_put_broker_gone(struct buffer *b, node_id node, uint64_t epoch);
/* As the oldest type that can say it, and its MIRROR if it has one. */
void record_put_topic(struct buffer *b, const struct image_topic *topic);
void record_put_topic_deleted(struct buffer *b, const struct uuid *id);
void record_put_topic_history(struct buffer *b, const struct uuid *id,
                              const char *name,
                              const struct topic_history *history);
/* The name must be free (decide_rename_topic). Undeletes a deleted topic. */
void record_put_topic_renamed(struct buffer *b, const struct image_topic *topic,
                              const char *name, int64_t now_ms);
void record_put_partitions(struct buffer *b, const struct uuid *id,
                           int32_t first, int32_t n,
                           const struct image_partition *partitions);
void record_put_topic_config(struct buffer *b, const struct uuid *id,
                             const char *name, const char *value);
void record_put_broker_config(struct buffer *b, node_id node, const char *name,
                              const char *value);
/* Of a user it is a credential. */
void record_put_config(struct buffer *b, enum config_scope scope,
                       const char *resource, const char *name,
                       const char *value);
void record_put_acl(struct buffer *b, const struct acl *acl, bool there);
void record_put_token(struct buffer *b, const struct token *token);
void record_put_token_gone(struct buffer *b, const char *id);
/* Of no entry (index 0): of the one that it is in. */
void record_put_audit(struct buffer *b, uint64_t index, int64_t at_ms,
                      const struct audit_texts *texts);
void record_put_leader(struct buffer *b, const struct uuid *topic,
                       int32_t partition, node_id leader, int32_t epoch);
void record_put_feature(struct buffer *b, const char *name, uint16_t version,
                        uint64_t epoch);
void record_put_joined(struct buffer *b, const struct image_joined *joined);
void record_put_replaced(struct buffer *b, const struct image_joined *joined);
void record_put_move(struct buffer *b, const struct image_move *move);
void record_put_members(struct buffer *b, const struct partition_id *id,
                        const struct image_partition *partition);
void record_put_counters(struct buffer *b, uint64_t next_replica,
                         uint64_t next_producer);
void record_put_request(struct buffer *b, const struct uuid *id, uint64_t index,
                        const void *answer, uint32_t size);
void record_put_link(struct buffer *b, const struct image_link *link);
void record_put_link_gone(struct buffer *b, const struct uuid *id);
void record_put_mirror(struct buffer *b, const struct uuid *topic,
                       const struct image_mirror *mirror);
void record_put_producer_ranges(struct buffer *b,
                                struct producer_ranges ranges);
void record_put_tier(struct buffer *b, const struct tier_record *record);
void record_put_topic_tiered(struct buffer *b, const struct uuid *id,
                             bool tiered);
void record_put_era_end(struct buffer *b, replica_id next);
void record_put_registry(struct buffer *b,
                         const struct registry_ownership *registry);
void record_put_topic_uses(struct buffer *b, struct topic_uses uses,
                           const struct topic_use_bound *bounds, size_t n);
void record_put_dump_begin(struct buffer *b);
void record_put_dump_end(struct buffer *b);

/* ---- reading ------------------------------------------------------------- */
/* Goes behind the format byte. ERR_CORRUPT. */
MUST_USE enum err record_batch_open(struct reader *r, const uint8_t *batch,
                                    size_t size);
/* Takes the next record; record_free is the caller's when ERR_OK. All of it is
 * checked that can be without an image. ERR_CORRUPT; ERR_UNSUPPORTED: of a type
 * that came with a newer level. */
MUST_USE enum err record_next(struct reader *r, struct record *out);
void record_free(struct record *record);
/* The level that a type came with. */
unsigned record_level(enum record_type type);

#endif
