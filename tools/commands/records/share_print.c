#include "tools/commands/records/share_print.h"

#include "partition/limits.h"
#include "partition/record/batch.h"
#include "tools/commands/records/record_print.h"

#define ACK_GAP 0

struct cursor {
    struct share_printer *printer;
    const char *topic;
    const struct share_fetch_response_partition *in;
    /* One acknowledgement batch for each acquired range. */
    struct share_acknowledge_request_acknowledgement_batch *acks;
    int range;
};

static void print_if_acquired(struct cursor *c, int64_t offset,
                              const struct batch_record *r)
{
    int n = c->in->n_acquired_records;
    while (c->range < n && c->acks[c->range].last_offset < offset) {
        c->range++;
    }
    if (c->range == n || offset < c->acks[c->range].first_offset) {
        return;
    }
    const struct printed_record record = {
        .topic = c->topic,
        .partition = c->in->partition_index,
        .delivery_count = c->in->acquired_records[c->range].delivery_count,
        .offset = offset};
    record_print_fetched(stdout, c->printer->style, record, r);
    int64_t index = offset - c->acks[c->range].first_offset;
    c->acks[c->range].acknowledge_types[index] = c->printer->ack_type;
    c->printer->n_printed++;
}

static bool print_batch(struct cursor *c, const uint8_t *batch, size_t size)
{
    struct batch_records reader;
    struct batch_record r;
    bool ok =
        batch_records_open(&reader, batch, size, LIMIT_BATCH_CHECKED) == ERR_OK;
    while (ok && batch_records_next(&reader, &r)) {
        print_if_acquired(c, reader.header.base_offset.v + r.offset_delta, &r);
    }
    ok = ok && reader.status == ERR_OK;
    batch_records_close(&reader);
    return ok;
}

static bool start_as_gaps(struct cursor *c, struct arena *arena)
{
    for (int i = 0; i < c->in->n_acquired_records; i++) {
        int64_t first = c->in->acquired_records[i].first_offset;
        int64_t last = c->in->acquired_records[i].last_offset;
        if (first < 0 || last < first || last - first >= INT32_MAX) {
            return false;
        }
        size_t n = (size_t)(last - first + 1);
        int8_t *types = arena_try_alloc(arena, n);
        if (types == NULL) {
            return false;
        }
        c->acks[i] = (struct share_acknowledge_request_acknowledgement_batch){
            .first_offset = first,
            .last_offset = last,
            .acknowledge_types = memset(types, ACK_GAP, n),
            .n_acknowledge_types = (int32_t)n};
    }
    return true;
}

bool share_print(struct share_printer *printer, const char *topic,
                 const struct share_fetch_response_partition *in,
                 struct arena *arena,
                 struct share_acknowledge_request_partition *acks)
{
    struct cursor c = {
        .printer = printer,
        .topic = topic,
        .in = in,
        .acks =
            arena_array(arena, (size_t)in->n_acquired_records, sizeof *c.acks)};
    *acks = (struct share_acknowledge_request_partition){
        .partition_index = in->partition_index,
        .acknowledgement_batches = c.acks,
        .n_acknowledgement_batches = in->n_acquired_records};
    if (in->records.n <= 0 || !start_as_gaps(&c, arena)) {
        return false;
    }
    const uint8_t *at = in->records.p, *end = at + in->records.n;
    for (struct batch_header h; at < end; at += batch_size(&h)) {
        size_t left = (size_t)(end - at);
        if (batch_header_read(at, left, &h) != ERR_OK ||
            batch_size(&h) > left || !batch_is_whole(at, batch_size(&h))) {
            return false;
        }
        if ((h.attributes & BATCH_CONTROL) == 0 &&
            !print_batch(&c, at, batch_size(&h))) {
            return false;
        }
    }
    return true;
}
