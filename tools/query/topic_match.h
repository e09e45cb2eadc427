/* Several topics as people name them: by name, or by a pattern, which begins
 * with ^ as it does for the client library, or is meant by --regex. */
#ifndef TOOLS_QUERY_TOPIC_MATCH_H
#define TOOLS_QUERY_TOPIC_MATCH_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

struct topic_match;

/* Whether it is one of the cluster's own, which Kafka's clients pass over, too.
 * Others that begin with __ are their users'. */
bool topic_is_internal(const char *name);

/* From all arguments of the command; ends the process with EXIT_USAGE for a
 * malformed pattern. */
struct topic_match *topic_match_new(const struct cli *cli);
void topic_match_free(struct topic_match *match);
/* Adds the partitions of all topics that are meant (those of --partition) to
 * the list, in order. Patterns pass over the cluster's own topics, unless they
 * begin with __. Gives an exit status: a name that there is not, a pattern that
 * no topic has; a sentence was printed then. */
int topic_match_find(const struct cli *cli, const struct topic_match *match,
                     const struct rd_kafka_metadata *m,
                     rd_kafka_topic_partition_list_t *list);
bool topic_match_means(const struct topic_match *match, const char *topic);
bool topic_match_has_pattern(const struct topic_match *match);
/* For a group, which gets the topics that will be made later as well. */
rd_kafka_topic_partition_list_t *topic_match_subscription(
    const struct topic_match *match);
/* What the subscription has to pass over: `topic.blacklist`, NULL: nothing. */
const char *topic_match_without(const struct topic_match *match);

#endif
