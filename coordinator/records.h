/* The records of __consumer_offsets, in Kafka's own formats (generated codec):
 * an offset commit, a classic group, and their tombstones. */
#ifndef COORDINATOR_RECORDS_H
#define COORDINATOR_RECORDS_H

#include "base/arena.h"
#include "coordinator/coordinator.h"
#include "partition/record/batch.h"

struct group_record {
    struct wire_str group_id, protocol_type, protocol,
        leader; /* null: n = -1 */
    int32_t generation;
    int64_t timestamp_ms;
    int n_members;
    const struct group_record_member {
        struct wire_str member_id, instance_id, client_id, client_host;
        int32_t session_timeout_ms, rebalance_timeout_ms;
        struct wire_bytes subscription, assignment;
    } * members;
};

struct offset_record {
    struct wire_str group_id, topic;
    int32_t partition;
    kafka_offset offset;
    int32_t leader_epoch;
    struct wire_str metadata;
    int64_t commit_timestamp_ms;
    int64_t expire_timestamp_ms; /* as its client wanted; 0: as the broker's
                                  * configuration has it */
    struct uuid topic_id; /* zero: none. Not stored with an expiry time */
};

/* Adds a record and frees both writers; `value` NULL is null. */
void records_add(struct batch_builder *b, int64_t now_ms,
                 struct wire_writer *key, struct wire_writer *value);
/* Add a record to a batch; with `tombstone` the value is null. */
void records_add_group(struct batch_builder *b, int64_t now_ms,
                       const struct group_record *group, bool tombstone);
void records_add_offset(struct batch_builder *b, int64_t now_ms,
                        const struct offset_record *offset, bool tombstone);

/* The key of an offset's record: its group, topic and partition. */
void records_offset_key(struct buffer *key, const struct offset_record *o);

/* The value of a group's record, without its id; views into it and `a`.
 * ERR_CORRUPT. */
MUST_USE enum err records_read_group(struct arena *a, const uint8_t *value,
                                     size_t size, struct group_record *out);

/* What a record says; views into it, valid during the call. A record of another
 * type is passed over; ERR_CORRUPT: it cannot be read. */
struct records_reader {
    void *arg;
    void (*group)(void *arg, const struct group_record *group, bool tombstone);
    void (*offset)(void *arg, const struct offset_record *offset,
                   bool tombstone);
};
MUST_USE enum err records_read(const struct batch_record *record,
                               const struct records_reader *reader);

#endif
