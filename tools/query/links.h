/* Cluster links and their mirrors as JSON, in the form that `link status`
 * prints. An unknown number is null, and so is every total that includes an
 * unknown number. Blocks the calling thread. */
#ifndef TOOLS_QUERY_LINKS_H
#define TOOLS_QUERY_LINKS_H

#include <jansson.h>

#include "schema/metadata.h"
#include "tools/cli/cli.h"

/* On failure, these functions print an error, set *status and return NULL. */
json_t *links_all(const struct cli *cli, int *status);
/* The link that the first argument names, with the topics that --topic names,
 * or with all its topics. */
json_t *links_selected(const struct cli *cli, int *status);

/* Whether the cluster's brokers support cluster links. */
bool links_are_supported(const struct cli *cli, int *status);
/* Reports that the link does not exist, and returns EXIT_NOT_FOUND. */
int links_not_found(const struct cli *cli);
/* Whether a topic of a link has been promoted or failed over. */
bool links_topic_is_writable(const json_t *topic);
/* Maps the name of each topic that belongs to a link to {"link", "state",
 * "read_only"}. The result is empty if the broker reports no links. Prints
 * nothing. */
json_t *links_of_topics(const struct cli *cli,
                        const struct metadata_response_topic *topics, int n);

#endif
