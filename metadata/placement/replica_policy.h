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
        UPKEEP_REPAIR, /* replicas of a broker that is dead are made anew */
        UPKEEP_AUTO    /* and brokers that joined get their share */
    } upkeep;
    uint64_t dead_after_ms; /* so long without a word is dead */
    bool paused;            /* no move begins, and nothing is copied */
};
/* `config` of this broker, or NULL: what no key of the image says is the
 * default. */
struct replica_policy replica_policy_read(const struct image *image,
                                          const struct broker_config *config,
                                          node_id node);

#endif
