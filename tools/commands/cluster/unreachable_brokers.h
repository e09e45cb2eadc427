/* Finds dead brokers by connecting to each. Without a quorum no broker is
 * declared down, so Metadata responses still name dead brokers as leaders and
 * as in sync. */
#ifndef TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H
#define TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

/* Unless a controller answers, the brokers of `m` that do not lead nothing
 * there any more, and are in sync nowhere; what has no majority without them
 * has no leader. Gives their ids. */
json_t *unreachable_brokers_remove(const struct cli *cli,
                                   const struct rd_kafka_metadata *m);
/* The same, with a sentence when there are any. */
json_t *unreachable_brokers_report(const struct cli *cli,
                                   const struct rd_kafka_metadata *m);

#endif
