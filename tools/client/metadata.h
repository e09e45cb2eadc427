/* Reads the cluster's brokers, topics and partitions. */
#ifndef TOOLS_CLIENT_METADATA_H
#define TOOLS_CLIENT_METADATA_H

#include "schema/describe_quorum.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

/* The Metadata response for all topics. Partitions are sorted by index, and
 * each topic's `name.p` is also a C string. On failure, prints an error, sets
 * *status and returns NULL. */
const struct metadata_response *client_metadata(const struct cli *cli,
                                                int *status);
/* As client_metadata, but prints no error. A `timeout_ms` of 0 means the rest
 * of --wait. */
const struct metadata_response *client_try_metadata(const struct cli *cli,
                                                    int timeout_ms);
/* Accepts NULL. */
void client_metadata_free(const struct metadata_response *m);
/* NULL if `m` has no such topic. */
const struct metadata_response_topic *client_find_topic(
    const struct metadata_response *m, const char *name);

/* The functions below set the API and version in `to`, and return NULL on
 * failure. They use `arena` as client_request does. */
/* Fetches the brokers, with all topics or with none. */
const struct metadata_response *client_brokers(struct client_request to,
                                               bool all_topics,
                                               struct arena *arena,
                                               struct metadata_response *out);
/* Fetches the metadata of one topic, without creating the topic. */
const struct metadata_response_topic *client_topic(
    struct client_request to, const char *name, struct arena *arena,
    struct metadata_response *out);
/* Sends DescribeQuorum. *error gets the response's error code, or
 * NETWORK_EXCEPTION if there is no response. */
const struct describe_quorum_response_partition *client_quorum(
    struct client_request to, const char *topic, struct arena *arena,
    int16_t *error);

#endif
