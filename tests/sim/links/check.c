/* Reads a log as a read_committed consumer that validates leader epochs, and
 * compares it with the model. */
#include <inttypes.h>

#include "base/codec/be.h"
#include "partition/limits.h"
#include "schema/fetch.h"
#include "schema/list_offsets.h"
#include "schema/offset_fetch.h"
#include "tests/sim/links/impl.h"

#define EARLIEST (-2)
#define LATEST (-1)
#define ABORTING_MAX 32

ERROR_AT(fetch, responses[0].partitions[0].error_code)
ERROR_AT(list_offsets, topics[0].partitions[0].error_code)
ERROR_AT(offset_fetch, error_code)

static int64_t list_offset(struct region *r, const struct model_log *log,
                           int64_t timestamp, int8_t isolation)
{
    struct list_offsets_request_partition p = {
        .partition_index = log->partition,
        .current_leader_epoch = -1,
        .timestamp = timestamp};
    struct list_offsets_request_topic t = {.name = wire_str_of(log_name(log)),
                                           .partitions = &p,
                                           .n_partitions = 1};
    struct list_offsets_request q = {.replica_id = -1,
                                     .isolation_level = isolation,
                                     .topics = &t,
                                     .n_topics = 1};
    const struct list_offsets_response *response = region_call(
        r,
        (struct call){API_LIST_OFFSETS, 7, &q, list_offsets_error, KAFKA_NONE});
    return response->topics[0].partitions[0].offset;
}

struct bounds log_bounds(struct region *r, const struct model_log *log)
{
    struct bounds b;
    b.stable = list_offset(r, log, LATEST, 1);
    b.start = list_offset(r, log, EARLIEST, 0);
    b.end = list_offset(r, log, LATEST, 0);
    return b;
}

int64_t group_offset(struct region *r, const struct model_log *log)
{
    int32_t partition = log->partition;
    struct offset_fetch_request_topic t = {.name = wire_str_of(log_name(log)),
                                           .partition_indexes = &partition,
                                           .n_partition_indexes = 1};
    struct offset_fetch_request q = {
        .group_id = WIRE_STR(GROUP), .topics = &t, .n_topics = 1};
    const struct offset_fetch_response *response = region_call(
        r,
        (struct call){API_OFFSET_FETCH, 7, &q, offset_fetch_error, KAFKA_NONE});
    return response->topics[0].partitions[0].committed_offset;
}

struct reading {
    struct region *region;
    struct model_log *log;
    int64_t next;
    int32_t epoch; /* the leader epoch of the last batch */
    /* The state of the current Fetch response. */
    const struct fetch_response_partition *response;
    /* How many of the response's aborted transactions the consumer has
     * reached. */
    int32_t n_begun;
    int64_t aborting[ABORTING_MAX];
    int n_aborting;
};

static void require(const struct reading *r, bool condition, const char *what)
{
    EXPECT(r->region->world, condition,
           "%s-%d in cluster %c at offset %" PRId64 ": %s", log_name(r->log),
           r->log->partition, r->region->name, r->next, what);
}

/* Advances the consumer to `offset`, and checks that the consumer was allowed
 * to miss every record in between. */
static void pass_to(struct reading *r, int64_t offset)
{
    require(r, offset <= r->log->end, "offsets that nobody has written follow");
    for (; r->next < offset; r->next++) {
        const struct cell *c = &r->log->cells[r->next];
        if (c->outcome != OUTCOME_ABORTED && r->next >= r->log->start) {
            require(r, c->outcome != OUTCOME_OPEN,
                    "an open transaction is passed");
            require(r, c->optional, "a committed record is missing");
            r->region->world->tallies[TALLY_COMPACTED]++;
        }
    }
}

static void check_record(struct reading *r, const struct batch_header *h,
                         const struct batch_record *record)
{
    struct cell *c = &r->log->cells[r->next];
    require(r, r->next < r->log->end && c->outcome == OUTCOME_COMMITTED,
            "a record that is not committed is visible");
    require(r,
            record->key_size == 1 && record->key[0] == c->key &&
                record->timestamp == c->timestamp &&
                (record->value == NULL ? c->tombstone
                                       : get_i64(record->value) == c->value),
            "the record is not the one that was acknowledged");
    require(r,
            c->crc == 0 || c->crc == h->crc || r->log->topic == COMPACTED_TOPIC,
            "the bytes of the batch have changed");
    require(r, c->epoch < 0 || c->epoch == h->leader_epoch,
            "the leader epoch has changed");
    c->epoch = h->leader_epoch;
    c->read = true;
    r->next++;
    r->region->world->tallies[TALLY_CHECKED]++;
}

static bool is_visible(struct reading *r, const uint8_t *batch,
                       const struct batch_header *h)
{
    const struct fetch_response_partition *p = r->response;
    struct control_batch marker;
    bool aborted = false;
    require(r, control_batch_read(batch, batch_size(h), h, &marker) == ERR_OK,
            "a malformed marker");
    while (r->n_begun < p->n_aborted_transactions &&
           p->aborted_transactions[r->n_begun].first_offset <=
               batch_last_offset(h).v) {
        require(r, r->n_aborting < ABORTING_MAX, "abort markers are missing");
        r->aborting[r->n_aborting++] =
            p->aborted_transactions[r->n_begun++].producer_id;
    }
    for (int i = r->n_aborting - 1; i >= 0; i--) {
        if (r->aborting[i] == h->producer_id) {
            aborted = (h->attributes & BATCH_TRANSACTIONAL) != 0;
            if (marker.type == CONTROL_ABORT) {
                r->aborting[i] = r->aborting[--r->n_aborting];
            }
        }
    }
    return !aborted && marker.type == CONTROL_NONE;
}

static void check_batch(struct reading *r, const uint8_t *batch,
                        const struct batch_header *h)
{
    struct batch_records records;
    struct batch_record record;
    require(r, batch_is_whole(batch, batch_size(h)), "the batch is corrupt");
    bool visible = is_visible(r, batch, h);
    enum err status =
        batch_records_open(&records, batch, batch_size(h), LIMIT_BATCH_PLAIN);
    while (status == ERR_OK && visible &&
           batch_records_next(&records, &record)) {
        if (h->base_offset.v + record.offset_delta >= r->next) {
            pass_to(r, h->base_offset.v + record.offset_delta);
            check_record(r, h, &record);
        }
    }
    require(r, records.status == ERR_OK, "the records are malformed");
    batch_records_close(&records);
    pass_to(r, batch_last_offset(h).v + 1);
    require(r, h->leader_epoch < 0 || h->leader_epoch >= r->epoch,
            "the leader epoch decreases");
    r->epoch = h->leader_epoch;
}

/* Fetches from the reading's position. A follower may serve the request. */
static const struct fetch_response_partition *fetch(const struct reading *r)
{
    struct fetch_request_partition p = {
        .partition = r->log->partition,
        .current_leader_epoch = -1,
        .fetch_offset = r->next,
        .last_fetched_epoch = r->epoch,
        .partition_max_bytes =
            (int32_t)prng_between(r->region->world->rng, 1, 30000)};
    struct fetch_request_topic t = {.topic = wire_str_of(log_name(r->log)),
                                    .partitions = &p,
                                    .n_partitions = 1};
    struct fetch_request q;
    fetch_request_init(&q);
    q.isolation_level = 1;
    q.topics = &t;
    q.n_topics = 1;
    const struct fetch_response *response =
        region_call(r->region, (struct call){API_FETCH, 12, &q, fetch_error,
                                             KAFKA_OFFSET_OUT_OF_RANGE});
    return &response->responses[0].partitions[0];
}

static void read_on(struct reading *r)
{
    const struct fetch_response_partition *p = r->response = fetch(r);
    struct batch_header h;
    if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        require(r, r->next < r->log->start, "the offset is out of range");
        r->next = r->log->start;
        r->epoch = -1;
        return;
    }
    require(r, p->diverging_epoch.end_offset < 0,
            "the consumer is told of a truncation");
    r->n_begun = r->n_aborting = 0;
    for (int32_t at = 0; at < p->records.n; at += (int32_t)batch_size(&h)) {
        const uint8_t *batch = p->records.p + at;
        require(
            r,
            batch_header_read(batch, (size_t)(p->records.n - at), &h) == ERR_OK,
            "the batch is truncated");
        check_batch(r, batch, &h);
    }
}

void check_log(struct region *region, struct model_log *log)
{
    struct linked *w = region->world;
    struct bounds b = log_bounds(region, log);
    struct reading r = {
        .region = region, .log = log, .next = b.start, .epoch = -1};
    uint64_t since = sim_now_ns(w->sim);
    require(&r, b.start <= log->start, "records before it were deleted");
    while (r.next < b.stable) {
        int64_t before = r.next;
        region->next_site = (int)prng_below(w->rng, REGION_BROKERS);
        read_on(&r);
        if (r.next == before) {
            keep_waiting(w, since, "records below the last stable offset");
        }
    }
}
