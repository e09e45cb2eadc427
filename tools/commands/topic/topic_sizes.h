/* The sizes of topics and partitions, from every broker's DescribeLogDirs.
 * Sizes are optional: a broker that is silent or denies the request is skipped.
 * Blocks the calling thread. */
#ifndef TOOLS_COMMANDS_TOPIC_TOPIC_SIZES_H
#define TOOLS_COMMANDS_TOPIC_TOPIC_SIZES_H

#include <jansson.h>

#include "schema/metadata.h"
#include "tools/cli/cli.h"

/* Requests the sizes of `n` topics of `cluster`, unless the output format shows
 * no sizes and `always` is false. The result is for the functions below, and
 * freed with json_decref. */
json_t *topic_sizes_request(const struct cli *cli,
                            const struct metadata_response *cluster,
                            const struct metadata_response_topic *topics, int n,
                            bool always);
/* Sets the row's "bytes" (one copy of the records) and "disk_bytes" (all
 * replicas that were reported) for `n` partitions from `first` on. Both are
 * null if no broker has reported one of the partitions. Only a tiered topic
 * gets "remote_bytes". */
void topic_sizes_set(const json_t *sizes, const char *topic, int first, int n,
                     json_t *row);
/* Formats the sizes of all rows for a table. */
void topic_sizes_show(json_t *rows);

#endif
