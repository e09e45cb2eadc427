#include "tools/cli/partition_index.h"

#include <stdio.h>

#include "metadata/image/image.h"
#include "tools/cli/row.h"

#define KEY_SIZE (TOPIC_NAME_MAX + 32)

static const char *key_of(struct wire_str topic, int64_t partition,
                          char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "%lld/%.*s", (long long)partition,
             topic.n > 0 ? (int)topic.n : 0, topic.n > 0 ? topic.p : "");
    return key;
}

void partition_index_put(json_t *index, struct wire_str topic,
                         int64_t partition, json_t *value)
{
    char key[KEY_SIZE];
    if (json_object_get(index, key_of(topic, partition, key)) == NULL) {
        json_object_set_nocheck(index, key, value);
    }
    json_decref(value);
}

void partition_index_add(json_t *index, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        partition_index_put(index, wire_str_of(row_text(row, "topic")),
                            row_integer(row, "partition"), json_incref(row));
    }
}

json_t *partition_index_of(const json_t *rows)
{
    json_t *index = json_object();
    partition_index_add(index, rows);
    return index;
}

json_t *partition_index_get(const json_t *index, struct wire_str topic,
                            int64_t partition)
{
    char key[KEY_SIZE];
    return json_object_get(index, key_of(topic, partition, key));
}

json_t *partition_index_find(const json_t *index, const json_t *row)
{
    return partition_index_get(index, wire_str_of(row_text(row, "topic")),
                               row_integer(row, "partition"));
}
