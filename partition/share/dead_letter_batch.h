/* Builds a batch of dead letters with the headers of KIP-1191, the id of the
 * source topic, and a checksum of the original record. Pure. */
#ifndef PARTITION_SHARE_DEAD_LETTER_BATCH_H
#define PARTITION_SHARE_DEAD_LETTER_BATCH_H

#include "partition/record/batch.h"
#include "partition/share/delivery.h"

struct dead_letter_batch {
    const char *topic; /* the source topic */
    char topic_id[UUID_TEXT_SIZE];
    int32_t partition;
    struct wire_str group;
    struct share_ranges failed; /* the failed offsets, ascending */
    /* The original records; NULL: omit checksums, keys and values. */
    const struct share_extent *originals;
    bool copies; /* copy the original keys and values */
    int64_t wall_ms;
    int32_t max_bytes;

    /* Output: the batch has the failed records up to offset `last`, and at
     * least one. The caller frees the builder, which holds the bytes. */
    struct batch_builder builder;
    struct wire_bytes bytes;
    int64_t last;
};

/* Builds the batch. A dead letter has no key and value if the original record
 * no longer exists or is too large. */
void dead_letter_batch_build(struct dead_letter_batch *b);
/* The checksum that a dead letter stores to identify its original record, even
 * in a restored or mirrored topic. Null and empty bytes hash the same. */
uint32_t dead_letter_checksum(int64_t timestamp, struct wire_bytes key,
                              struct wire_bytes value);

#endif
