/* Release 0.6.0 closed an idle segment with a *roll marker*: a commit marker
 * that ends no transaction. Logs may still hold such batches. Some clients
 * return them as records, so a consumer's fetch leaves them out. */
#ifndef PARTITION_RECORD_ROLL_MARKER_H
#define PARTITION_RECORD_ROLL_MARKER_H

#include "partition/record/batch.h"

/* No producer has this id. */
#define ROLL_MARKER_PRODUCER_ID INT64_MAX
#define ROLL_MARKER_BYTES 78

static inline bool is_roll_marker(int16_t attributes, int64_t producer_id)
{
    return (attributes & BATCH_CONTROL) != 0 &&
           producer_id == ROLL_MARKER_PRODUCER_ID;
}

/* Removes the roll markers from whole, verified batches, and returns the size
 * of the rest. */
size_t roll_markers_remove(uint8_t *batches, size_t size);
/* Whether one of these batches is a roll marker. */
bool roll_markers_exist(const uint8_t *batches, size_t size);

#endif
