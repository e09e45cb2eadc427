/* Makes one segment of a crashed broker unreadable, or replaces its files with
 * another partition's, and then reads that segment from the broker. It must
 * never serve the foreign batches, and must serve its own in the end. */
#ifndef TESTS_SIM_WHOLE_CORRUPTION_BAD_SEGMENT_H
#define TESTS_SIM_WHOLE_CORRUPTION_BAD_SEGMENT_H

#include "partition/partition.h"
#include "partition/record/batch.h"

struct whole_broker;

struct bad_segment {
    struct whole_broker *broker; /* NULL: no segment waits to be served */
    struct partition_id id;
    kafka_offset base;
    /* The foreign file's first batch; all zero if there is none. */
    uint8_t foreign[BATCH_HEADER_SIZE];
    struct partition_fetch fetch;
    unsigned fetch_start; /* the broker's start that has the fetch; 0: none */
    bool served;
};

/* The broker is down. Does nothing while an earlier segment waits. */
void bad_segment_plant(struct bad_segment *s, struct whole_broker *b);

#endif
