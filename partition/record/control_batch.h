/* Control batches are the markers with which a coordinator ends a transaction
 * in a partition. Each has one uncompressed record:
 *
 *   key    i16 version 0, i16 type: 0 abort, 1 commit
 *   value  i16 version 0, i32 coordinator epoch
 *
 * Source: KIP-98. */
#ifndef PARTITION_RECORD_CONTROL_BATCH_H
#define PARTITION_RECORD_CONTROL_BATCH_H

#include "partition/record/batch.h"

enum control_type { CONTROL_NONE, CONTROL_ABORT, CONTROL_COMMIT };

struct control_batch {
    enum control_type type; /* NONE: an ordinary batch */
    int32_t coordinator_epoch;
};

/* Builds the batch in `b`, which must be empty and owns the result. */
void control_batch_make(struct batch_builder *b, int64_t producer_id,
                        int16_t producer_epoch,
                        const struct control_batch *marker,
                        int64_t timestamp_ms, const uint8_t **batch,
                        size_t *size);
/* Parses a marker. The type is CONTROL_NONE for an ordinary batch. Returns
 * ERR_INVALID for an unrecognized control batch. */
MUST_USE enum err control_batch_read(const uint8_t *batch, size_t size,
                                     const struct batch_header *header,
                                     struct control_batch *out);

#endif
