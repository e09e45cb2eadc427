/* Finds JSON values by topic and partition in constant time. A command that
 * watches thousands of moves looks up each of them in every poll. */
#ifndef TOOLS_CLI_PARTITION_INDEX_H
#define TOOLS_CLI_PARTITION_INDEX_H

#include <jansson.h>

#include "base/codec/wire.h"

/* An index is a JSON object. A partition keeps its first value. Steals the
 * reference to `value`. */
void partition_index_put(json_t *index, struct wire_str topic,
                         int64_t partition, json_t *value);
/* Adds the rows, by their fields "topic" and "partition". */
void partition_index_add(json_t *index, const json_t *rows);
/* A new index of the rows, which may be NULL. */
json_t *partition_index_of(const json_t *rows);
/* These return a borrowed reference, or NULL. `index` may be NULL. */
json_t *partition_index_get(const json_t *index, struct wire_str topic,
                            int64_t partition);
json_t *partition_index_find(const json_t *index, const json_t *row);

#endif
