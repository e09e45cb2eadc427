/* The cluster's feature level (base/feature_level.h), for `flotilla cluster
 * finalize` and `cluster status`. */
#ifndef TOOLS_COMMANDS_CLUSTER_CLUSTER_LEVEL_H
#define TOOLS_COMMANDS_CLUSTER_CLUSTER_LEVEL_H

#include "schema/metadata.h"
#include "tools/client/address.h"
#include "tools/client/client.h"

struct cluster_level {
    unsigned now;
    unsigned newest; /* the highest level that any broker supports */
    /* The address of a broker that supports `newest`. */
    char address[ADDRESS_TEXT_SIZE];
    char note[400]; /* when the level will be raised, or why not; or "" */
};
/* Queries the brokers that are up. */
void cluster_level_query(const struct cli *cli,
                         const struct metadata_response *metadata,
                         struct cluster_level *out);

extern const char cluster_finalize_more[];
int cluster_finalize_run(struct cli *cli);

#endif
