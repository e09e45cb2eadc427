/* Cluster links and their mirrors as JSON, in the form that `link status`
 * prints. An unknown number is null, and so is every total that includes one.
 * Blocks the calling thread. */
#ifndef TOOLS_QUERY_LINKS_H
#define TOOLS_QUERY_LINKS_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

/* These return NULL after printing an error and setting *status. */
json_t *links_all(const struct cli *cli, int *status);
/* The link that the first argument names, with the topics that --topic names,
 * or all. */
json_t *links_selected(const struct cli *cli, int *status);

/* Whether the cluster's brokers have cluster links. */
bool links_are_supported(const struct cli *cli, int *status);
/* Reports that the link does not exist, and returns EXIT_NOT_FOUND. */
int links_not_found(const struct cli *cli);
/* Whether a topic of a link has been promoted or failed over. */
bool links_topic_is_writable(const json_t *topic);
/* {"link", "state", "read_only"} by name, for those topics that belong to a
 * link. Prints nothing, and is empty if the broker does not report them. */
json_t *links_of_topics(const struct cli *cli,
                        const struct rd_kafka_metadata_topic *topics, int n);

#endif
