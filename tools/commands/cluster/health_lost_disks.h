/* What `cluster health` needs to know about lost disks, to give the next steps
 * of their replacement. Older releases, and users without Describe on the
 * cluster, get no findings. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_LOST_DISKS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_LOST_DISKS_H

#include "tools/commands/cluster/health_warnings.h"

/* Whether partitions would lose their majority with the broker's disk, so that
 * `node replace-disk` needs --lose-data. `empty` has the ids of the brokers
 * that run with an empty data directory. */
bool lost_disk_is_needed(const struct health_check *check, int32_t node,
                         const json_t *empty);

/* The topics with partitions that lost their majority with replaced disks, as
 * arrays of names. The caller frees both. */
struct lost_topics {
    json_t *recoverable; /* a replica survives */
    json_t *gone;
};
/* Call it only if every broker responds. */
struct lost_topics lost_topics_find(const struct health_check *check);

#endif
