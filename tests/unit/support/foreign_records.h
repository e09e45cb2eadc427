/* Builds the record sets that another cluster might send. */
#ifndef TESTS_UNIT_SUPPORT_FOREIGN_RECORDS_H
#define TESTS_UNIT_SUPPORT_FOREIGN_RECORDS_H

#include "partition/record/control_batch.h"

struct foreign {
    int64_t offset;
    /* `n` records spread over `span` offsets. A `span` of 0 means no gaps. */
    int32_t n, span;
    int32_t epoch;
    int64_t producer; /* 0: none */
    int32_t sequence, value_size;
    int16_t attributes;
    enum batch_codec codec;
    enum control_type marker;
};
void foreign_add(struct buffer *out, struct foreign batch);

/* `n` messages in format v0 or v1, at every second offset. Message i has the
 * value "v" and the timestamp 100 + i; a compressed wrapper has 500. */
struct legacy {
    int64_t offset;
    int n, magic;
    enum batch_codec codec;
    bool append_time;
};
void legacy_add(struct buffer *out, struct legacy messages);

#endif
