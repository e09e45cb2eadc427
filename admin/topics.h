/* Traffic per topic and, on request, details of each partition led here. The
 * partitions are visited in slices, even within one topic. */
#ifndef ADMIN_TOPICS_H
#define ADMIN_TOPICS_H

#include "base/hash.h"
#include "broker/shard/shard.h"
#include "partition/stats.h"

struct topic_row {
    char *name; /* TOPICS_OTHERS: all that have no row of their own */
    uint64_t records_in, bytes_in, bytes_out, bytes; /* bytes: in its logs */
    /* the age of the oldest open transaction in the partitions led here */
    uint64_t open_transaction_ms;
    uint64_t compaction_backlog, corrupt_replicas;
    UT_hash_handle hh;
};
/* No topic can have this name. */
#define TOPICS_OTHERS "(others)"

struct led_partition {
    const char *topic;
    int32_t partition, n_partitions; /* of the topic */
    int32_t n_replicas, n_in_sync;
    int32_t n_needed; /* fewer than n_replicas while one replaces another */
    bool preferred;   /* the preferred replica leads */
    kafka_offset oldest, newest;
};
struct topics {
    struct topic_row *rows; /* uthash, by name */
    bool detailed;          /* also fill in `led` */
    struct led_partition *led;
    size_t n_led;
    char **names; /* the topic names of the partitions in `led` */
    size_t n_names;
};
void topics_free(struct topics *topics); /* frees only the contents */

/* The position of a walk over all partitions; zeroed to start. It is kept by
 * name, so creating or deleting topics meanwhile does not shift it. */
struct topics_place {
    char name[TOPIC_NAME_MAX + 1];
    int32_t partition;
    bool ended;
    /* State of the current topic. */
    struct uuid id;
    struct topic_row sum;
    bool is_here; /* it has or had a replica on the shard */
    /* past_traffic_of when the topic was started */
    struct partition_traffic past;
    size_t n_led; /* rows of `led` */
    const char *led_name;
};
/* The topic at which a walk continues, or NULL after the last one. */
const struct image_topic *topics_place_topic(const struct broker_shard *s,
                                             struct topics_place *at);
/* Adds the next slice of the shard's replicas. Returns true when the shard is
 * done. Runs on the shard's thread. */
bool topics_add(struct topics *topics, struct broker_shard *s,
                struct topics_place *at);

#endif
