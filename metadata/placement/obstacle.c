#include "metadata/placement/obstacle.h"

const char *const obstacle_texts[OBSTACLES] = {
    NULL,
    "its only replica is on a broker that is down",
    "half of its replicas are down, and a move needs a majority",
    "a majority of its replicas are down",
    "too few brokers are up and accept replicas",
    "every other eligible broker already has a replica",
    "no eligible broker has enough free disk space",
    "no other replica is eligible to be the leader",
    "it is offline while this broker is stopped"};

/* `otherwise`, unless only disk space keeps a broker from taking a replica. */
static enum obstacle space_or(const struct placement_broker *brokers,
                              int n_brokers, const struct image_partition *p,
                              enum obstacle otherwise)
{
    for (int i = 0; i < n_brokers; i++) {
        if (brokers[i].usable && !brokers[i].cordoned &&
            !placement_holds(p, brokers[i].node)) {
            return OBSTACLE_NO_SPACE;
        }
    }
    return otherwise;
}

enum obstacle obstacle_to_move(struct placement_broker *brokers, int n_brokers,
                               const struct image_partition *held,
                               struct image_partition *target, node_id off,
                               int factor, int64_t bytes)
{
    int up = 0;
    for (int i = 0; i < n_brokers; i++) {
        up += brokers[i].usable && placement_holds(held, brokers[i].node);
    }
    if (up <= held->n_replicas / 2) {
        return held->n_replicas == 1        ? OBSTACLE_ONLY_REPLICA_DOWN
               : up * 2 == held->n_replicas ? OBSTACLE_HALF_DOWN
                                            : OBSTACLE_MAJORITY_DOWN;
    }
    if (factor > 0 &&
        !placement_resize(brokers, n_brokers, target, factor, bytes)) {
        return space_or(brokers, n_brokers, target, OBSTACLE_TOO_FEW_BROKERS);
    }
    (void)placement_replace(brokers, n_brokers, target, 0, bytes);
    return placement_holds(target, off)
               ? space_or(brokers, n_brokers, target, OBSTACLE_NO_DESTINATION)
               : OBSTACLE_NONE;
}
