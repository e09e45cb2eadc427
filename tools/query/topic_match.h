/* Selects topics by name or by pattern. An argument is a pattern if it begins
 * with ^, as in librdkafka, or with --regex. */
#ifndef TOOLS_QUERY_TOPIC_MATCH_H
#define TOOLS_QUERY_TOPIC_MATCH_H

#include "schema/metadata.h"
#include "tools/cli/cli.h"
#include "tools/cli/offset_list.h"

struct topic_match;

/* Whether this is an internal topic, which Kafka's clients also skip. Other
 * names that begin with __ belong to users. */
bool topic_is_internal(const char *name);

/* Builds a matcher from all arguments of the command. Ends the process with
 * EXIT_USAGE for a malformed pattern. */
struct topic_match *topic_match_new(const struct cli *cli);
void topic_match_free(struct topic_match *match);
/* Adds the partitions of all matching topics to the list, in order, limited by
 * --partition. Patterns skip internal topics unless they begin with __. Returns
 * an exit status, and prints an error if a name or pattern matches no topic. */
int topic_match_find(const struct cli *cli, const struct topic_match *match,
                     const struct metadata_response *m,
                     struct offset_list *list);
bool topic_match_means(const struct topic_match *match, const char *topic);
bool topic_match_has_pattern(const struct topic_match *match);

#endif
