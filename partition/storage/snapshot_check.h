/* Whether a producer snapshot belongs to this log. The file does not name its
 * partition, but it describes batches, and so does the segment index. Runs on
 * the shard's thread, and blocks. */
#ifndef PARTITION_STORAGE_SNAPSHOT_CHECK_H
#define PARTITION_STORAGE_SNAPSHOT_CHECK_H

#include "partition/partition.h"

/* Compares the newest batch of the producer state that was just loaded with the
 * log. False also if that batch has been deleted or compacted. */
bool snapshot_contradicts_log(const struct partition *p);

#endif
