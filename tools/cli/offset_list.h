/* Partitions with an offset and an error each. Commands collect the responses
 * of several leaders or of a coordinator in such a list. */
#ifndef TOOLS_CLI_OFFSET_LIST_H
#define TOOLS_CLI_OFFSET_LIST_H

#include "base/arena.h"
#include "base/codec/wire.h"

/* `group delete-offsets` prints this value for a negative committed offset. */
#define OFFSET_UNSET (-1001)

struct partition_offset {
    const char *topic; /* valid until the list is freed */
    int32_t partition;
    int16_t error; /* Kafka's error code */
    int64_t offset;
    struct wire_str metadata; /* of a committed offset; in the list's arena */
};

struct offset_list {
    struct partition_offset *items;
    int n, capacity;
    struct arena arena;
};

struct offset_list *offset_list_new(void);
struct offset_list *offset_list_copy(const struct offset_list *list);
/* Accepts NULL. */
void offset_list_free(struct offset_list *list);
/* Appends a partition with OFFSET_UNSET, and copies `topic`. The items may
 * move.
 */
struct partition_offset *offset_list_add(struct offset_list *list,
                                         const char *topic, int32_t partition);
/* Sorts by topic, and then by partition. */
void offset_list_sort(struct offset_list *list);
/* Searches a sorted list. NULL if the partition is not in it. */
const struct partition_offset *offset_list_find(const struct offset_list *list,
                                                const char *topic,
                                                int32_t partition);
/* Whether item `i` has another topic than the item before it. */
bool offset_list_starts_topic(const struct offset_list *list, int i);

#endif
