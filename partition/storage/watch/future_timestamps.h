/* Finds the timestamps in the future that hold back a partition's retention or
 * compaction, for a metric and a warning in the log. Runs on the shard's
 * thread. */
#ifndef PARTITION_STORAGE_WATCH_FUTURE_TIMESTAMPS_H
#define PARTITION_STORAGE_WATCH_FUTURE_TIMESTAMPS_H

#include "partition/partition.h"

struct future_timestamps {
    /* How far the latest is ahead of the cluster time. 0 on a follower. */
    int64_t ahead_ms;
    /* The end of the last segment or object whose timestamp is far enough ahead
     * for a warning; 0: there is none. */
    kafka_offset end;
    bool is_in_active_segment;
};

/* Called in each retention round. */
void future_timestamps_check(struct partition *p);

#endif
