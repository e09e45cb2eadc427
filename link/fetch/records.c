/* Hands fetched records to their partition. The next offset is read from the
 * batch headers, so the next Fetch overlaps with the copy. That offset is only
 * a prediction: the partition verifies the batches, and rejects a copy that
 * does not continue its log. */
#include <inttypes.h>

#include "link/fetch/fetcher_impl.h"
#include "schema/fetch.h"

#define MAGIC_AT 16 /* offset of the magic byte, in every message format */

/* ---- batch headers ------------------------------------------------------- */
struct preview {
    int64_t end;
    int32_t last_epoch;
    bool has_gaps;
    bool opaque; /* the records are in an old format, or malformed */
};

static struct preview preview_records(const struct attachment *at,
                                      const uint8_t *data, size_t size)
{
    struct preview v = {.end = at->offset, .last_epoch = at->last_epoch};
    while (size > MAGIC_AT &&
           (data[MAGIC_AT] != BATCH_MAGIC || size >= BATCH_HEADER_SIZE)) {
        struct batch_header h;
        v.opaque = data[MAGIC_AT] != BATCH_MAGIC ||
                   batch_header_read(data, size, &h) != ERR_OK ||
                   h.last_offset_delta < 0 || h.base_offset.v < 0 ||
                   h.base_offset.v >= INT64_MAX - INT32_MAX;
        if (v.opaque || batch_size(&h) > size) {
            break;
        }
        if (batch_last_offset(&h).v >= v.end) {
            v.has_gaps |= h.base_offset.v > v.end ||
                          h.record_count <= h.last_offset_delta;
            v.end = batch_last_offset(&h).v + 1;
            v.last_epoch =
                h.record_count > 0 && h.leader_epoch >= 0 ? h.leader_epoch : -1;
        }
        data += batch_size(&h);
        size -= batch_size(&h);
    }
    return v;
}

/* ---- copies -------------------------------------------------------------- */
struct pending_copy {
    struct partition_copy copy;
    struct cursor *cursor;
    struct exchange *exchange; /* owns the records */
};

static void copy_succeeded(struct cursor *c, const struct partition_copy *copy)
{
    cursor_clear_problem(c);
    if (c->at.offset_unknown && c->n_operations == 0) {
        c->at.offset_unknown = false;
        c->at.offset = copy->end.v;
        c->at.last_epoch = -1;
    }
    if (copy->bytes > 0) {
        c->at.progress_ms = upstream_now(c->upstream);
    }
    sighting_confirm(&c->source, copy->end.v, c->source.seen_ms);
    feed_wake(c->at.feed);
}

static void apply_result(struct cursor *c, const struct partition_copy *copy)
{
    switch (copy->result) {
        case COPY_OK:
            copy_succeeded(c, copy);
            break;
        case COPY_NOT_LEADER:
        case COPY_NOT_MIRROR:
            cursor_detach(c);
            break;
        case COPY_STALE:
        case COPY_BUSY:
        case COPY_CORRUPT:
            cursor_retry(c, "Cannot copy offset %" PRId64 ": %s.", copy->end.v,
                         copy->message);
            break;
        case COPY_INVALID:
            cursor_fault(c, MIRROR_FAULT_INVALID, copy->end.v, copy->message);
            break;
        case COPY_TOO_LARGE:
            cursor_fault(c, MIRROR_FAULT_TOO_LARGE, copy->end.v, NULL);
            break;
        case COPY_GAP:
            cursor_fault(c, MIRROR_FAULT_TOMBSTONES, copy->end.v, NULL);
            break;
        case COPY_GAP_IN_TRANSACTION:
            cursor_fault(c, MIRROR_FAULT_MARKERS, copy->end.v, NULL);
            break;
        case COPY_DIVERGED:
            cursor_fault(c, MIRROR_FAULT_DIVERGED, copy->end.v, copy->message);
            break;
    }
}

static void on_copied(struct partition_copy *copy)
{
    struct pending_copy *pending = copy->arg;
    struct cursor *c = pending->cursor;
    c->n_operations--;
    c->bytes += copy->bytes;
    if (c->at.feed != NULL) {
        apply_result(c, copy);
    }
    cursor_free_if_unused(c);
    exchange_unref(pending->exchange);
    mem_free(pending);
}

static void start_copy(struct cursor *c, struct exchange *x,
                       const uint8_t *records, size_t size, enum copy_gaps gaps)
{
    struct pending_copy *pending = mem_alloc(sizeof *pending);
    pending->cursor = c;
    pending->exchange = x;
    pending->copy = (struct partition_copy){
        .records = records,
        .size = size,
        .from = {c->at.offset},
        .log_start = {c->at.log_start},
        .gaps = gaps,
        .source_epoch = c->at.leader_epoch,
        .cb = on_copied,
        .arg = pending,
    };
    c->n_operations++;
    x->references++;
    partition_copy(cursor_partition(c), &pending->copy);
}

/* ---- a partition's response ---------------------------------------------- */
static bool check_response(struct cursor *c,
                           const struct fetch_response_partition *r)
{
    if (r->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        c->at.step = STEP_FIND_START;
        c->at.feed->session_stale = true;
    } else if (r->error_code != KAFKA_NONE) {
        cursor_retry_error(c, r->error_code);
    } else if (r->diverging_epoch.end_offset >= 0) {
        cursor_fault(c, MIRROR_FAULT_TRUNCATED, r->diverging_epoch.end_offset,
                     NULL);
    } else if (r->high_watermark < 0 ||
               r->log_start_offset > r->high_watermark) {
        cursor_retry(
            c,
            "The source reported impossible offsets: log start %" PRId64
            ", high watermark %" PRId64 ".",
            r->log_start_offset, r->high_watermark);
    } else {
        return true;
    }
    return false;
}

static void note_offsets(struct cursor *c,
                         const struct fetch_response_partition *r)
{
    uint64_t now = upstream_now(c->upstream);
    if (c->source.end <= c->at.offset) {
        c->at.progress_ms = now;
    }
    if (r->log_start_offset > c->at.log_start) {
        c->at.log_start = r->log_start_offset;
    }
    c->source.start = c->at.log_start;
    c->source.end = r->high_watermark;
    c->source.last_stable = r->last_stable_offset;
    c->at.responded = true;
    c->health.lacks_start =
        r->log_start_offset >= 0 &&
        c->at.log_start < partition_log_start(cursor_partition(c)).v;
    sighting_confirm(&c->source, partition_end(cursor_partition(c)).v, now);
}

bool records_apply(struct cursor *c, struct exchange *x,
                   const struct fetch_response_partition *r)
{
    if (!check_response(c, r)) {
        c->isolated = false;
        return false;
    }
    if (anchor_is_pending(&c->at.anchor)) {
        anchor_compare(c, r);
        return false;
    }
    c->isolated = false;
    size_t size = r->records.n > 0 ? (size_t)r->records.n : 0;
    struct preview v = preview_records(&c->at, r->records.p, size);
    bool advances = v.end > c->at.offset;
    /* Pass on the first response, or a higher log start, even without records:
     * the partition needs the source's log start and epoch. */
    bool has_news = !c->at.responded || r->log_start_offset > c->at.log_start;
    note_offsets(c, r);
    health_observe(c, x);
    if (c->at.offset <= c->at.log_start) {
        c->empty_ms = c->source.seen_ms;
    }
    if (advances || v.opaque || has_news) {
        start_copy(c, x, r->records.p, size, health_check_gaps(c, v.has_gaps));
    }
    c->at.offset = v.end;
    c->at.last_epoch = v.last_epoch;
    c->at.offset_unknown = v.opaque;
    return advances;
}
