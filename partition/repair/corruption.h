/* The segments of a replica that are corrupt and could not be repaired. Each
 * has an empty `.corrupt` file, so that a restart does not make the replica
 * look healthy. Runs on the shard's thread. */
#ifndef PARTITION_REPAIR_CORRUPTION_H
#define PARTITION_REPAIR_CORRUPTION_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

#define CORRUPTION_SUFFIX "corrupt"

struct corrupt_segment {
    struct segment segment;
    kafka_offset first, last; /* offsets that bound the corruption */
    uint64_t batches;         /* corrupt batches; 0: unknown */
};

struct corrupt_segments {
    struct corrupt_segment *list; /* ordered by last repair attempt */
    size_t n;
    bool counted; /* included in the broker's corrupt_replicas count */
};

static inline bool corruption_is_known(const struct corrupt_segments *c)
{
    return c->n > 0;
}

/* Records a corrupt segment. If found.batches is 0, any part of the segment may
 * be corrupt. */
void corruption_note(struct partition *p, struct corrupt_segment found);
void corruption_clear(struct partition *p, const struct segment *segment);
/* Forgets segments that are gone, and schedules another repair of the
 * others. */
void corruption_maintain(struct partition *p);
/* Updates the broker's count of corrupt replicas, which omits deleted topics.
 */
void corruption_recount(struct partition *p);
/* Frees the list. The `.corrupt` files stay on disk. */
void corruption_free(struct partition *p);

#endif
