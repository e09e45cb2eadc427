/* Reads one topic for a REST call, page by page, without a consumer group. Runs
 * on the call's shard, one operation per call at a time. An error ends the
 * call.
 *
 * Invariant: a position only moves past records that `each` has received, and
 * past transaction markers, aborted records and deleted offsets. */
#ifndef HTTP_RECORDS_READ_H
#define HTTP_RECORDS_READ_H

#include "http/call/call.h"
#include "partition/record/batch.h"

/* Placeholder start offsets, which rest_read_open converts to real offsets. An
 * unavailable partition keeps its placeholder until a later page can convert
 * it. */
#define REST_LATEST (-1)
#define REST_EARLIEST (-2)
#define REST_AT_TIME (-3)

struct rest_position {
    int32_t partition;
    /* With REST_LATEST: the leader epoch when the read started. */
    int32_t leader_epoch;
    int64_t offset; /* the next offset to read */
    /* Results of the last page. */
    int64_t end;     /* the partition's readable end; -1: not known yet */
    int64_t deleted; /* offsets skipped because retention had removed them */
    int16_t error;   /* why the partition was not read */
};

struct rest_read_record {
    int32_t partition;
    int64_t offset; /* -1: a key without a value, in /latest */
    bool has_position;
    int64_t position; /* in /latest: how far the partition was read */
    const struct batch_header *batch;
    struct batch_record record;
};

/* The state of one read, which must live as long as the call. */
struct rest_read {
    struct wire_str topic;
    struct uuid topic_id; /* if zero, rest_read_open fills it in */
    /* The read position in each partition, sorted by partition. The route may
     * change the offsets between pages. */
    struct rest_position *positions;
    int32_t n_positions;
    /* Also read the partitions that are not in `positions`. They begin at
     * `start`, or at their first offset if they appear after the read was
     * opened. */
    bool all_partitions;
    int64_t start;
    /* The timestamp for REST_AT_TIME. For a REST_LATEST that could not be
     * resolved yet, the time at which the read began. */
    int64_t time_ms;
    int64_t last; /* start this many records before REST_LATEST */
    bool uncommitted;
    /* Report a deleted topic or an offset beyond the end in the position's
     * `error`, instead of ending the call. */
    bool lenient;
    bool needs_all;      /* opening fails if any partition is unavailable */
    bool impatient;      /* an empty page does not wait for an election */
    int32_t fetch_bytes; /* 0: LIMIT_REST_PAGE */
    /* Receives each record, possibly on a worker thread (see rest_work).
     * Returns false to end the page after this record. */
    bool (*each)(struct rest_call *call, const struct rest_read_record *record);
    int32_t n_records; /* result: records in the last page */
    /* Index in `positions` to read first; rotates for fairness. */
    int32_t first;
};

/* Sets all fields except `topic` and `each` from the query parameters cursor,
 * partitions, from, timestamp, last and isolation, and the Last-Event-ID
 * header. False: the call has ended with status 400. */
bool rest_read_from_query(struct rest_call *call, struct rest_read *read);
/* The same for only the parameters partitions and isolation. */
bool rest_read_select(struct rest_call *call, struct rest_read *read);
bool rest_read_from_cursor(struct rest_call *call, struct rest_read *read,
                           struct wire_str cursor);
/* Looks up the topic and resolves the start offsets. */
void rest_read_open(struct rest_call *call, struct rest_read *read,
                    rest_step done);
/* Reads about LIMIT_REST_PAGE bytes at most. Waits up to `wait_ms` if there are
 * no records. */
void rest_read_page(struct rest_call *call, struct rest_read *read,
                    int32_t wait_ms, rest_step done);
/* Returns the partition's position, or NULL if the read does not include the
 * partition. */
struct rest_position *rest_read_position(const struct rest_read *read,
                                         int32_t partition);
/* Whether the last page reached the end of every partition. */
bool rest_read_is_at_end(const struct rest_read *read);
/* The cursor of the current positions; valid until the next cursor is made. */
const char *rest_read_cursor(struct rest_call *call,
                             const struct rest_read *read);

#endif
