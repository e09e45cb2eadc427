/* A set of offsets in fixed memory. Offsets that are close together take about
 * 2.4 bits each, and an isolated offset takes 19 bytes. Pure. */
#ifndef PARTITION_COMPACTION_OFFSET_SET_H
#define PARTITION_COMPACTION_OFFSET_SET_H

#include <stdbool.h>
#include <stddef.h>

#include "base/types.h"

struct offset_set;

/* With 0 bytes, the set takes 1 KiB. */
struct offset_set *offset_set_new(size_t bytes);
void offset_set_free(struct offset_set *set); /* accepts NULL */
/* Returns false if the set is full, and the offset was not added. */
bool offset_set_add(struct offset_set *set, kafka_offset offset);
bool offset_set_has(const struct offset_set *set, kafka_offset offset);

#endif
