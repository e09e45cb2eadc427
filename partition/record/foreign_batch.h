/* Checks and converts the record sets of other clusters. Unlike a produced
 * batch, a foreign one may be sparse, empty, a control batch, or in message
 * format v0 or v1. Pure; any bytes are valid input. */
#ifndef PARTITION_RECORD_FOREIGN_BATCH_H
#define PARTITION_RECORD_FOREIGN_BATCH_H

#include "partition/record/batch.h"

/* These maximums leave space for the offsets and Raft terms that follow the
 * copied ones. */
#define FOREIGN_OFFSET_MAX ((int64_t)1 << 62)
#define FOREIGN_EPOCH_MAX (INT32_MAX - (1 << 24))

/* The beginning of a batch or message, which is the same in all formats. */
struct foreign_frame {
    size_t size;
    int magic;
};
/* Reads the size and format of the first batch. Returns ERR_NOT_FOUND if the
 * batch is incomplete, and ERR_INVALID if it is malformed. */
MUST_USE enum err foreign_frame_read(const uint8_t *data, size_t size,
                                     struct foreign_frame *out);

/* Checks a v2 batch of exactly `size` bytes: ERR_CORRUPT for its CRC,
 * ERR_INVALID for its header. As in a Kafka follower, the records are not
 * decompressed; batch_records_next checks them when they are read. */
MUST_USE enum err foreign_batch_check(const uint8_t *batch, size_t size,
                                      struct batch_header *out);

/* Appends a checked batch to `out`, without the records before offset `from`,
 * which must be inside the batch. Fails with ERR_INVALID or ERR_TOO_LARGE. */
MUST_USE enum err foreign_batch_cut(const uint8_t *batch, size_t size,
                                    kafka_offset from, struct buffer *out);

/* Converts about 1 MiB of the leading v0 and v1 messages to v2 batches with the
 * same offsets, timestamps and codec, and appends them to `out`. Messages
 * before `from` are dropped. *used is the number of bytes consumed. Fails with
 * ERR_CORRUPT, ERR_INVALID or ERR_TOO_LARGE. */
MUST_USE enum err legacy_messages_convert(const uint8_t *data, size_t size,
                                          kafka_offset from, struct buffer *out,
                                          size_t *used);

#endif
