/* The cluster's brokers, topics and partitions, in the structs that the
 * commands for records share with librdkafka. */
#ifndef TOOLS_CLIENT_METADATA_H
#define TOOLS_CLIENT_METADATA_H

#include "schema/metadata.h"
#include "tools/client/request.h"

/* NULL: an error was printed, and *status is set. */
const struct rd_kafka_metadata *client_metadata(const struct cli *cli,
                                                int *status);
/* The same without a message. A `timeout_ms` of 0 is the rest of --wait. */
const struct rd_kafka_metadata *client_try_metadata(const struct cli *cli,
                                                    int timeout_ms);
void client_metadata_free(const struct rd_kafka_metadata *m); /* or NULL */
/* The response that it was made from. */
const struct metadata_response *client_metadata_response(
    const struct rd_kafka_metadata *m);

#endif
