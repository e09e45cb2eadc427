/* Shared by read_open.c (start positions) and read.c (pages). */
#ifndef HTTP_RECORDS_READ_IMPL_H
#define HTTP_RECORDS_READ_IMPL_H

#include "http/call/call_impl.h"
#include "http/call/kafka.h"
#include "http/records/read.h"

struct reading {
    struct rest_shard *home;
    struct rest_read *read;
    rest_step done;
    struct buffer cursor;
    uint64_t begun_ms, wait_ms;
    unsigned attempts;

    struct arena round; /* the current request and its response */
    const struct fetch_response_partition **results; /* by position, or NULL */
    size_t fetched_bytes; /* its share of home->fetched_bytes */
    size_t page_bytes;
    bool full, moved;
};

/* Starts an operation. */
struct reading *reading_begin(struct rest_call *call, struct rest_read *read,
                              rest_step done);
/* Returns false for KAFKA_NONE, and otherwise ends the call. */
bool reading_failed(struct rest_call *call, int16_t code, int32_t partition);
/* Gives each of the first `count` partitions a position. False: there are too
 * many, and the call has ended. */
bool reading_add_partitions(struct rest_call *call, int32_t count,
                            int64_t start);

struct list_offsets_request_topic;
void reading_list_offsets(struct rest_call *call,
                          struct list_offsets_request_topic *topic,
                          rest_kafka_done done);

#endif
