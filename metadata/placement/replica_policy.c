#include "metadata/placement/replica_policy.h"

#include <stdlib.h>
#include <string.h>

#include "metadata/image/config_effective.h"

const char UPKEEP_KEY[] = "cluster.upkeep";
const char DEAD_AFTER_KEY[] = "broker.dead.after.ms";
const char PAUSED_KEY[] = "moves.paused";

static const char *value_of(const struct image *image,
                            const struct broker_config *config, node_id node,
                            const char *name)
{
    if (config != NULL) {
        return config_broker_effective(image, config, node, name);
    }
    const char *set = image_broker_config(image, -1, name);
    return set != NULL ? set
                       : config_key_find(CONFIG_BROKER, name)->default_value;
}

struct replica_policy replica_policy_read(const struct image *image,
                                          const struct broker_config *config,
                                          node_id node)
{
    const char *upkeep = value_of(image, config, node, UPKEEP_KEY);
    return (struct replica_policy){
        .upkeep = strcmp(upkeep, "auto") == 0     ? UPKEEP_AUTO
                  : strcmp(upkeep, "repair") == 0 ? UPKEEP_REPAIR
                                                  : UPKEEP_NONE,
        .dead_after_ms =
            strtoull(value_of(image, config, node, DEAD_AFTER_KEY), NULL, 10),
        .paused =
            strcmp(value_of(image, config, node, PAUSED_KEY), "true") == 0};
}
