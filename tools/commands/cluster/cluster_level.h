/* The cluster's level: what brokers of different releases may write
 * (base/feature_level.h). flotilla cluster finalize; a part of cluster status.
 */
#ifndef TOOLS_COMMANDS_CLUSTER_CLUSTER_LEVEL_H
#define TOOLS_COMMANDS_CLUSTER_CLUSTER_LEVEL_H

#include "tools/client/address.h"
#include "tools/client/client.h"

struct cluster_level {
    unsigned now;
    unsigned newest;                 /* that a broker knows */
    char address[ADDRESS_TEXT_SIZE]; /* of one that knows it */
    char note[400]; /* when the cluster gets there, or why not; or "" */
};
/* Asks the brokers that are up. */
void cluster_level_ask(const struct cli *cli,
                       const struct rd_kafka_metadata *metadata,
                       struct cluster_level *out);

extern const struct cli_option cluster_finalize_options[];
extern const char cluster_finalize_more[];
int cluster_finalize_run(struct cli *cli);

#endif
