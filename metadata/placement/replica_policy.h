/* The cluster-wide settings that say which replicas the controller moves
 * automatically, and whether any replica may move now. */
#ifndef METADATA_PLACEMENT_REPLICA_POLICY_H
#define METADATA_PLACEMENT_REPLICA_POLICY_H

#include "config/keys.h"
#include "metadata/image/image.h"

extern const char UPKEEP_KEY[], DEAD_AFTER_KEY[], PAUSED_KEY[];

struct replica_policy {
    enum {
        UPKEEP_NONE,
        /* A dead broker's replicas are recreated elsewhere, and replicas leave
         * a rack that has their majority. */
        UPKEEP_REPAIR,
        UPKEEP_AUTO /* as UPKEEP_REPAIR, and the cluster is balanced */
    } upkeep;
    uint64_t dead_after_ms; /* silence after which a broker is dead */
    bool paused;            /* no move begins, and nothing is copied */
};
/* `config` is this broker's static configuration. If it is NULL, keys that the
 * image lacks get their defaults. */
struct replica_policy replica_policy_read(const struct image *image,
                                          const struct broker_config *config,
                                          node_id node);

#endif
