/* Reads the cluster's brokers, topics and partitions. The result uses
 * librdkafka's structs, as the commands that read and write records do. */
#ifndef TOOLS_CLIENT_METADATA_H
#define TOOLS_CLIENT_METADATA_H

#include "schema/describe_quorum.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

/* NULL: an error was printed, and *status is set. */
const struct rd_kafka_metadata *client_metadata(const struct cli *cli,
                                                int *status);
/* The same without a message. A `timeout_ms` of 0 is the rest of --wait. */
const struct rd_kafka_metadata *client_try_metadata(const struct cli *cli,
                                                    int timeout_ms);
void client_metadata_free(const struct rd_kafka_metadata *m); /* or NULL */
/* The Metadata response from which this result was built. */
const struct metadata_response *client_metadata_response(
    const struct rd_kafka_metadata *m);

/* The functions below choose the API for `to`, and return NULL on failure. */
/* Metadata of one topic, which it does not create. */
const struct metadata_response_topic *client_topic(
    struct client_request to, const char *name, struct arena *arena,
    struct metadata_response *out);
/* DescribeQuorum. *error is the response's, or NETWORK_EXCEPTION. */
const struct describe_quorum_response_partition *client_quorum(
    struct client_request to, const char *topic, struct arena *arena,
    int16_t *error);

#endif
