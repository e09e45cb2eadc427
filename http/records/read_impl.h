/* Shared by read_open.c and read_last.c (start positions), and read.c (pages).
 */
#ifndef HTTP_RECORDS_READ_IMPL_H
#define HTTP_RECORDS_READ_IMPL_H

#include "http/call/call_impl.h"
#include "http/call/kafka.h"
#include "http/records/read.h"
#include "net/quota/page_quota.h"

/* The search for one partition's start offset. */
struct lookback {
    /* Whether ListOffsets has returned the end offset (`has_end`), and the
     * offset for the timestamp (`has_time`). */
    bool has_end, has_time;
    bool has_epoch_end;
    int64_t log_start, window_end;
    /* The fields below track the search for the last N records
     * (read_last.c). */
    bool active;
    bool skips;      /* the window has too many records, and is read again */
    int64_t at;      /* the next offset to count */
    int64_t missing; /* records still needed; negative if there are too many */
};

struct reading {
    struct rest_shard *home;
    struct rest_read *read;
    rest_step done;
    struct buffer cursor;
    uint64_t begun_ms, wait_ms;
    unsigned attempts;

    struct arena round; /* the current request and its response */
    /* Indexed like read->positions; NULL where there is no result. */
    const struct fetch_response_partition **results;
    /* The bytes that this read has added to home->fetched_bytes. */
    size_t fetched_bytes;
    size_t page_bytes;
    bool full, moved;
    struct page_quota quota;
    /* Quota usage and limit of the current page. */
    size_t quota_bytes, quota_bytes_max;

    /* Used only while start offsets are being resolved. */
    struct lookback *lookbacks; /* indexed like read->positions */
    size_t lookback_bytes;
    bool opening;
    rest_step resolved;
};

/* Sets up the call's state for one operation on `read`, which ends by calling
 * `done`. */
struct reading *reading_begin(struct rest_call *call, struct rest_read *read,
                              rest_step done);
/* Frees the current request and its response. */
void reading_drop_round(struct reading *g);
/* Returns false for KAFKA_NONE, and otherwise ends the call. */
bool reading_failed(struct rest_call *call, int16_t code, int32_t partition);
/* Gives each of the first `count` partitions a position. False: there are too
 * many, and the call has ended. */
bool reading_add_partitions(struct rest_call *call, int32_t count,
                            int64_t start);

/* Tries once to resolve the start offsets that are left. */
void reading_resolve(struct rest_call *call, rest_step next);
/* For the query parameter `last=N`: finds the offset of each partition's Nth
 * record before the end, and then runs the step reading.resolved. */
void reading_look_back(struct rest_call *call);

/* Sends a Fetch. `offsets` has one entry per position, and negative entries are
 * skipped. `done` may get a NULL response. */
void reading_fetch(struct rest_call *call, const int64_t *offsets,
                   int32_t max_bytes, int32_t wait_ms, rest_kafka_done done);
/* Reads the header of the batch at byte `at`. Returns false if no complete
 * batch is left. */
bool reading_batch_at(const struct fetch_response_partition *result, size_t at,
                      struct batch_header *h);
/* Whether consumers skip the batch. Call for each batch of `result`, in
 * order. */
bool reading_is_hidden(const struct fetch_response_partition *result,
                       const struct batch_header *h);

struct list_offsets_request_topic;
void reading_list_offsets(struct rest_call *call,
                          struct list_offsets_request_topic *topic,
                          rest_kafka_done done);

#endif
