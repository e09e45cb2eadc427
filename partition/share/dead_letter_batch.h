/* Builds a batch of dead letters with the headers of KIP-1191, the id of the
 * source topic, and a checksum of the original record. Pure. */
#ifndef PARTITION_SHARE_DEAD_LETTER_BATCH_H
#define PARTITION_SHARE_DEAD_LETTER_BATCH_H

#include "partition/record/batch.h"
#include "partition/share/delivery.h"

struct dead_letter_batch {
    const char *topic; /* of the source */
    char topic_id[UUID_TEXT_SIZE];
    int32_t partition;
    struct wire_str group;
    struct share_ranges failed;           /* ascending */
    const struct share_extent *originals; /* NULL: no checksums or copies */
    bool copies;                          /* keys and values */
    int64_t wall_ms;
    int32_t max_bytes;

    /* Output: the batch has the failed records up to offset `last`, and at
     * least one. The caller frees the builder, which holds the bytes. */
    struct batch_builder builder;
    struct wire_bytes bytes;
    int64_t last;
};

/* A record that no longer exists, or cannot fit, gets no key and value. */
void dead_letter_batch_build(struct dead_letter_batch *b);
/* Recognizes a record in a restored or mirrored topic. Letters store it. Null
 * and empty bytes are alike. */
uint32_t dead_letter_checksum(int64_t timestamp, struct wire_bytes key,
                              struct wire_bytes value);

#endif
