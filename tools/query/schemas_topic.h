/* The topic that holds a registry's schemas, as the commands see it. */
#ifndef TOOLS_QUERY_SCHEMAS_TOPIC_H
#define TOOLS_QUERY_SCHEMAS_TOPIC_H

#include "metadata/registry/registry_topic.h"
#include "registry/store/state.h"
#include "tools/cli/cli.h"

/* What commands print after they have made a copy of the schemas writable. */
#define ADOPT_SCHEMAS_HINT                                                     \
    "If you use the built-in schema registry, it accepts no new schema until " \
    "you run `flotilla schema adopt`."

/* Applies all of the topic's records to an empty state. Retries until --wait
 * passes without progress. Prints nothing, and returns a Kafka error. */
int16_t schemas_topic_read(const struct cli *cli, struct wire_str topic,
                           struct registry_state *state);

#endif
