/* Without a majority nobody declares a broker down: Metadata goes on naming the
 * dead as leaders and as in sync. Then the brokers themselves are asked. */
#ifndef TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H
#define TOOLS_COMMANDS_CLUSTER_UNREACHABLE_BROKERS_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

/* Unless a controller answers, the brokers of `m` that do not lead nothing
 * there any more, and are in sync nowhere; what has no majority without them
 * has no leader. Gives their ids. */
json_t *silent_take_out(const struct cli *cli,
                        const struct rd_kafka_metadata *m);
/* The same, with a sentence when there are any. */
json_t *silent_tell(const struct cli *cli, const struct rd_kafka_metadata *m);

#endif
