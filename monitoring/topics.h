/* Traffic per topic and, on request, the size of each replica. The
 * partitions are visited in slices, even within one topic. */
#ifndef MONITORING_TOPICS_H
#define MONITORING_TOPICS_H

#include "base/hash.h"
#include "broker/shard/shard.h"
#include "monitoring/features/tier_metrics.h"
#include "partition/stats.h"

struct topic_row {
    /* The topic name, or TOPICS_OTHERS for the sum of the topics without their
     * own row. */
    char *name;
    /* `bytes` is the log size. */
    uint64_t records_in, bytes_in, bytes_out, bytes;
    /* the age of the oldest open transaction in the partitions led here */
    uint64_t open_transaction_ms;
    uint64_t compaction_backlog, corrupt_replicas;
    uint64_t largest_bytes;       /* of one replica */
    uint64_t future_timestamp_ms; /* in the partitions led here */
    struct tier_sums tier;
    UT_hash_handle hh;
};
/* The name of the row that sums the remaining topics. Not a legal topic
 * name. */
#define TOPICS_OTHERS "(others)"

struct replica_size {
    const char *topic;
    int32_t partition;
    uint64_t bytes;
};
struct topics {
    struct topic_row *rows; /* uthash, by name */
    bool detailed;          /* also fill in `sizes` */
    struct replica_size *sizes;
    size_t n_sizes;
    char **names; /* the topic names in `sizes` */
    size_t n_names;
};
/* Frees the contents of `topics`, but not the struct itself. */
void topics_free(struct topics *topics);

/* A cursor over all partitions; starts zeroed. The cursor stores the topic's
 * name, so it stays valid when topics are created or deleted. */
struct topics_place {
    char name[TOPIC_NAME_MAX + 1];
    int32_t partition;
    bool ended;
    /* State of the current topic. */
    struct uuid id;
    struct topic_row sum;
    bool is_here; /* the topic has or had a replica on this shard */
    /* The traffic of the topic's replicas that had left the shard when counting
     * began (past_traffic_of). */
    struct partition_traffic past;
    size_t n_sizes; /* entries that the topic has added to topics.sizes */
    const char *sizes_name;
};
/* The topic at which a walk continues, or NULL after the last one. */
const struct image_topic *topics_place_topic(const struct broker_shard *s,
                                             struct topics_place *at);
/* Adds the next slice of the shard's replicas. Returns true when the shard is
 * done. Runs on the shard's thread. */
bool topics_add(struct topics *topics, struct broker_shard *s,
                struct topics_place *at);

#endif
