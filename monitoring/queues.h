/* Delivery statistics of the share groups that this broker coordinates, summed
 * by group and topic. The rows are added on each shard in turn; then one shard
 * queries the partitions' leaders. One thread at a time owns the structure. */
#ifndef MONITORING_QUEUES_H
#define MONITORING_QUEUES_H

#include "base/arena.h"
#include "broker/lag.h"
#include "broker/shard/shard.h"
#include "partition/share/share_call.h"

struct queue_row {
    struct queue_row *next;
    const char *group, *topic; /* label values */
    struct wire_str group_id;
    struct uuid topic_id;
    int32_t n_partitions, n_reported;
    bool assigned; /* some member has partitions of the topic */
    /* The number of partitions in each lag state. A partition's state is
     * unknown until it is reported. */
    int partitions[LAG_STATES];
    struct share_stats sum; /* the offset and epoch fields are unused */
};

/* A zeroed struct is empty. */
struct queues {
    struct arena arena;
    struct queue_row *rows;
    uint32_t n_rows, n_partitions;
    uint64_t left_out; /* partitions beyond the limits, or not reported */
};
void queues_add(struct queues *q, struct wire_str group,
                const struct image_topic *topic, bool assigned);
/* Fills in the rows, and calls `done` within `timeout_ms`, perhaps at once. */
void queues_query(struct queues *q, struct broker_shard *s, uint32_t timeout_ms,
                  void (*done)(void *arg), void *arg);
void queues_free(struct queues *q);

#endif
