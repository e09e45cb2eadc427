/* What draining a broker, stopping it, or replacing its disk would do to each
 * of its partitions. A pure function of the metadata image and of the caller's
 * view of the brokers. It works in short steps, and the image may change
 * between them. On a shard, use shard_impact_step (broker/cluster_health.h). */
#ifndef METADATA_PLACEMENT_BROKER_IMPACT_H
#define METADATA_PLACEMENT_BROKER_IMPACT_H

#include "base/arena.h"
#include "metadata/placement/obstacle.h"
#include "metadata/placement/replace_disk.h"

/* Valid during the call of `visit`. */
struct partition_impact {
    const struct image_topic *topic;
    int32_t index;

    /* Moving the leadership. */
    bool is_leader;
    node_id next_leader; /* -1: none is eligible, or the broker does not lead */
    /* Stopping the broker leaves no majority in sync. */
    bool stop_loses_majority;
    /* Replacing the disk. A leaderless partition counts as having no replica in
     * sync. */
    enum disk_loss disk_loss;

    /* Moving the replica; only with `plans_moves`. `from` has the replicas
     * before any move in progress. `to` is valid if there is no obstacle. */
    struct image_partition from, to;
    enum obstacle move_obstacle;
};

/* What the image does not say. */
struct cluster_view {
    bool (*is_up)(const void *arg, node_id node);
    /* -1: the partition has no leader that is up. */
    node_id (*leader)(const void *arg, const struct image_topic *topic,
                      int32_t index);
    /* False for a replica that is lost, or whose broker is down. */
    bool (*is_in_sync)(const void *arg, const struct partition_id *id,
                       node_id leader, node_id replica);
    const void *arg;
};

/* Starts zeroed, except for the fields before "private". */
struct impact_walk {
    node_id node; /* need not be registered */
    /* Gets each partition that has, or is getting, a replica on `node`, in the
     * order of topic names. The caller hides what its user may not describe. */
    void (*visit)(void *arg, const struct partition_impact *impact);
    void *arg;
    /* Also finds new brokers for the replicas. That takes three passes over the
     * partitions instead of one, and needs `arena`. */
    bool plans_moves;
    struct arena *arena;
    /* Both optional. Without them, every replica fits on every disk. */
    struct placement_disk (*disk_of)(void *arg, node_id node);
    int64_t (*size_of)(void *arg, const char *topic, int32_t index);

    /* private */
    enum impact_stage {
        IMPACT_BEGIN,
        IMPACT_COUNT_CLUSTER,
        IMPACT_COUNT_TOPIC,
        IMPACT_VISIT_TOPIC
    } stage;
    char topic[TOPIC_NAME_MAX + 2];
    int32_t partition;
    struct placement_broker *brokers;
    int n_brokers;
};

#define IMPACT_PARTITIONS_PER_STEP 64
/* Does the next step. Returns the work done, or 0 when the walk is complete. */
int broker_impact_step(const struct image *image,
                       const struct cluster_view *view, struct impact_walk *w);

#endif
