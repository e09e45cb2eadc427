/* What the cluster does about its replicas without being asked, and whether
 * they may move now: keys of all brokers. */
#ifndef METADATA_PLACEMENT_REPLICA_POLICY_H
#define METADATA_PLACEMENT_REPLICA_POLICY_H

#include "config/keys.h"
#include "metadata/image/image.h"

extern const char UPKEEP_KEY[], DEAD_AFTER_KEY[], PAUSED_KEY[];

struct upkeep {
    enum {
        UPKEEP_NONE,
        UPKEEP_REPAIR, /* replicas of a broker that is dead are made anew */
        UPKEEP_AUTO    /* and brokers that joined get their share */
    } does;
    uint64_t dead_after_ms; /* so long without a word is dead */
    bool paused;            /* no move begins, and nothing is copied */
};
/* `config` of this broker, or NULL: what no key of the image says is the
 * default. */
struct upkeep upkeep_read(const struct image *image,
                          const struct broker_config *config, node_id node);

#endif
