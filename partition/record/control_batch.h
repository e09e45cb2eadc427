/* Control batches: what a transaction's coordinator writes into a partition to
 * end it there (a marker). One record, never compressed: its key says whether
 * it commits, its value who wrote it.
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
    enum control_type type; /* NONE: no marker, but records of clients */
    int32_t coordinator_epoch;
};

/* Makes the batch; it lives in the builder, which is empty before. */
void control_batch_make(struct batch_builder *b, int64_t producer_id,
                        int16_t producer_epoch,
                        const struct control_batch *marker,
                        int64_t timestamp_ms, const uint8_t **batch,
                        size_t *size);
/* What a batch says of transactions: NONE when it is no control batch.
 * ERR_INVALID: it is one that is not understood. */
MUST_USE enum err control_batch_read(const uint8_t *batch, size_t size,
                                     const struct batch_header *header,
                                     struct control_batch *out);

#endif
