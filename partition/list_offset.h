/* ListOffsets: finds the offset for a timestamp. Callbacks run at the end of
 * an event loop iteration, on the shard's thread; workers search the
 * segments. */
#ifndef PARTITION_LIST_OFFSET_H
#define PARTITION_LIST_OFFSET_H

#include "partition/partition.h"

struct list_offsets {
    struct partition_link done; /* requests waiting for their callback */
};

void list_offset_init(struct partition *p);
/* Calls back the requests that are complete. */
void list_offset_turn(struct partition *p);
void list_offset_check(const struct partition *p);

#endif
