/* What stands in the way of draining a broker, for one partition. Pure.
 * broker_impact.h applies these rules to all partitions of a broker. */
#ifndef METADATA_PLACEMENT_OBSTACLE_H
#define METADATA_PLACEMENT_OBSTACLE_H

#include "metadata/placement/drain.h"
#include "metadata/placement/placement.h"

enum obstacle {
    OBSTACLE_NONE,
    /* These keep a replica from moving. */
    OBSTACLE_ONLY_REPLICA_DOWN,
    OBSTACLE_HALF_DOWN,
    OBSTACLE_MAJORITY_DOWN,
    OBSTACLE_TOO_FEW_BROKERS,
    OBSTACLE_NO_DESTINATION,
    OBSTACLE_NO_SPACE,
    /* These matter if only leadership moves. */
    OBSTACLE_NO_SUCCESSOR,
    OBSTACLE_NEEDED,
    OBSTACLES
};
extern const char *const obstacle_texts[OBSTACLES]; /* NULL for OBSTACLE_NONE */

/* Changes `target` so that it excludes broker `off` and has `factor` replicas
 * (0: as many as now). `held` has the replicas from before any move in
 * progress. `target` must be counted in `brokers`. `bytes` is the size of a
 * replica. */
enum obstacle obstacle_to_move(struct placement_broker *brokers, int n_brokers,
                               const struct image_partition *held,
                               struct image_partition *target, node_id off,
                               int factor, int64_t bytes);

/* Whether an in-sync replica on a broker in this state can take over as leader.
 */
static inline bool can_succeed_leader(bool up, enum drain drain)
{
    return up && drain == DRAIN_NONE;
}

/* Whether a partition has no majority while one of its brokers is stopped. */
static inline bool stop_loses_majority(int replicas, int others_in_sync)
{
    return others_in_sync <= replicas / 2;
}

#endif
