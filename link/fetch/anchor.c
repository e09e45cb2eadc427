/* Checks by content that the source's log still contains the mirror's log.
 * Topic ids and leader epochs are not enough: a source that was restored from a
 * copy of its disks reuses them for other records.
 *
 * Before copying, a newly attached cursor fetches the source's batch at the
 * mirror's last offset (the *anchor*), and compares it with the local batch. If
 * compaction has removed the anchor on either side, a binary search finds the
 * source's newest earlier batch, and compares each batch that it visits. The
 * search also passes a gap at the end of both logs, as a restore from a backup
 * leaves. It gives a notice if the mirror has a record after that batch. */
#include <inttypes.h>

#include "base/assert.h"
#include "link/fetch/fetcher_impl.h"
#include "partition/record/foreign_batch.h"
#include "schema/fetch.h"

/* ---- two batches --------------------------------------------------------- */
struct sample {
    struct batch_header header;
    bool original; /* compaction cannot have changed the batch's bytes */
};

static bool is_dense(const struct batch_header *h)
{
    return h->record_count > h->last_offset_delta;
}

/* Whether compaction may have recompressed the batch, to remove its
 * transactional flag or to replace linked lz4 blocks. */
static bool may_be_recompressed(const struct batch_header *h,
                                const uint8_t *data, size_t size)
{
    enum batch_codec codec = (enum batch_codec)batch_codec(h);
    return (codec != CODEC_NONE && h->producer_id >= 0) ||
           compress_is_linked(codec, data + BATCH_HEADER_SIZE,
                              size - BATCH_HEADER_SIZE);
}

static struct sample sample_of(const struct batch_header *h,
                               const uint8_t *data, size_t size)
{
    return (struct sample){
        .header = *h,
        .original = is_dense(h) &&
                    (h->attributes & BATCH_DELETE_HORIZON) == 0 &&
                    !may_be_recompressed(h, data, size)};
}

static bool has_newer_record(const struct batch_header *part,
                             const struct batch_header *whole)
{
    return is_dense(whole) && whole->base_offset.v <= part->base_offset.v &&
           whole->max_timestamp >= 0 &&
           part->max_timestamp > whole->max_timestamp;
}

/* Whether two non-empty batches that share an offset must come from different
 * logs. Compaction on either side removes records, but keeps the last offset,
 * the epoch and the producer. */
static bool contradicts(const struct sample *ours, const struct sample *theirs)
{
    const struct batch_header *a = &ours->header, *b = &theirs->header;
    if (batch_last_offset(a).v != batch_last_offset(b).v ||
        a->leader_epoch != b->leader_epoch ||
        a->producer_id != b->producer_id ||
        a->producer_epoch != b->producer_epoch ||
        ((a->attributes ^ b->attributes) & BATCH_CONTROL) != 0 ||
        has_newer_record(a, b) || has_newer_record(b, a)) {
        return true;
    }
    return a->base_offset.v == b->base_offset.v &&
           (a->base_sequence != b->base_sequence ||
            (ours->original && theirs->original &&
             a->attributes == b->attributes && a->crc != b->crc));
}

/* ---- the search ---------------------------------------------------------- */
struct anchor anchor_begin(const struct partition *p)
{
    int64_t end = partition_end(p).v;
    ASSERT(partition_high_watermark(p).v == end);
    return (struct anchor){partition_log_start(p).v, end, end - 1, end - 1};
}

static void bisect(struct anchor *anchor)
{
    anchor->middle = anchor->low + (anchor->high - anchor->low) / 2;
    anchor->probe = anchor->middle;
}

void anchor_skip_to(struct anchor *anchor, int64_t offset)
{
    ASSERT(anchor_is_pending(anchor) && offset > anchor->probe);
    anchor->low = offset;
    bisect(anchor);
}

static bool is_first_probe(const struct cursor *c)
{
    return c->at.anchor.high == c->at.offset;
}

/* Continues the search in the lower half, because the source has no record in
 * the upper half. */
static void search_earlier(struct cursor *c)
{
    c->at.anchor.high = c->at.anchor.middle;
    bisect(&c->at.anchor);
}

/* A read of one batch of the mirror. */
struct comparison {
    struct partition_fetch read;
    struct cursor *cursor;
    struct sample theirs; /* no records: the source has none from `middle` on */
};

static void compare(struct cursor *c, int64_t offset, const struct sample *ours,
                    const struct sample *theirs)
{
    const int64_t our_base = ours->header.base_offset.v;
    const int64_t their_base = theirs->header.base_offset.v;
    bool comparable = ours->header.record_count > 0 && our_base <= offset;
    if (comparable && contradicts(ours, theirs)) {
        cursor_fault(c, MIRROR_FAULT_DIVERGED, offset, NULL);
    } else if (!comparable && is_first_probe(c)) {
        c->at.anchor.high = their_base;
        bisect(&c->at.anchor);
    } else if (our_base != their_base && is_first_probe(c)) {
        /* The shorter batch may have been cut when it was copied. If so, its
         * log has no other batch in the rest of the longer one. */
        c->at.anchor.high = our_base > their_base ? our_base : their_base;
        bisect(&c->at.anchor);
    } else {
        anchor_skip_to(&c->at.anchor, offset + 1);
    }
}

/* Looks for a record of the mirror in the upper half, where the source has
 * none. Returns false if the mirror's next batch must be read too. */
static bool check_gap(struct cursor *c, const struct batch_header *ours)
{
    int64_t high = c->at.anchor.high;
    if (ours->record_count > 0 && ours->base_offset.v < high) {
        health_note_uncompared(c);
    } else if (batch_last_offset(ours).v + 1 < high) {
        return false;
    }
    search_earlier(c);
    return true;
}

/* Returns the offset of the mirror to read next, or -1. */
static int64_t take_ours(const struct comparison *comparison)
{
    const struct partition_fetch *read = &comparison->read;
    struct cursor *c = comparison->cursor;
    struct batch_header h;
    if (read->n_iov == 0 ||
        batch_header_read(read->iov->iov_base, read->iov->iov_len, &h) !=
            ERR_OK) {
        cursor_retry(c, "Cannot read offset %" PRId64 " of the mirror: %s.",
                     read->offset.v, kafka_error_name((int16_t)read->error));
        return -1;
    }
    struct sample ours = sample_of(&h, read->iov->iov_base, read->iov->iov_len);
    if (comparison->theirs.header.record_count > 0) {
        compare(c, read->offset.v, &ours, &comparison->theirs);
    } else if (!check_gap(c, &h)) {
        return batch_last_offset(&h).v + 1;
    }
    if (c->at.feed != NULL) {
        c->at.offset_unknown = false;
        feed_wake(c->at.feed);
    }
    return -1;
}

/* Returns true if the batch was read at once. */
static bool begin_read(struct comparison *comparison, int64_t offset,
                       void (*cb)(struct partition_fetch *read))
{
    struct partition *p = cursor_partition(comparison->cursor);
    comparison->read = (struct partition_fetch){.offset = {offset},
                                                .max_bytes = 1,
                                                .at_least_one = true,
                                                .current_leader_epoch = -1,
                                                .last_fetched_epoch = -1,
                                                .cb = cb,
                                                .arg = comparison};
    if (p == NULL) {
        comparison->read.error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    return p == NULL || partition_fetch(p, &comparison->read);
}

static void on_read(struct partition_fetch *read)
{
    struct comparison *comparison = read->arg;
    struct cursor *c = comparison->cursor;
    for (;;) {
        int64_t next = c->at.feed != NULL ? take_ours(comparison) : -1;
        partition_fetch_release(read);
        if (next < 0) {
            break;
        }
        if (!begin_read(comparison, next, on_read)) {
            return;
        }
    }
    c->n_operations--;
    mem_free(comparison);
    cursor_free_if_unused(c);
}

static void read_ours(struct cursor *c, int64_t offset, struct sample theirs)
{
    struct comparison *comparison = mem_alloc(sizeof *comparison);
    *comparison = (struct comparison){.cursor = c, .theirs = theirs};
    c->n_operations++;
    c->at.offset_unknown = true;
    if (begin_read(comparison, offset, on_read)) {
        on_read(&comparison->read);
    }
}

/* Handles an upper half in which the source has no record. */
static void take_gap(struct cursor *c)
{
    const struct partition *p = cursor_partition(c);
    /* The mirror's own compaction may have removed its last record too. Only a
     * filler, which has no epoch, shows that there never was one. */
    if (is_first_probe(c) && partition_is_compacted(p) &&
        partition_mirror_position(p).last_epoch >= 0) {
        health_note_uncompared(c);
    }
    if (c->health.uncompared) {
        search_earlier(c);
    } else {
        read_ours(c, c->at.anchor.middle, (struct sample){0});
    }
}

/* Examines the first batch of a response. The batch must be complete. */
static void take_batch(struct cursor *c, const uint8_t *data, size_t size)
{
    struct anchor *anchor = &c->at.anchor;
    struct batch_header h;
    if (foreign_batch_check(data, size, &h) != ERR_OK ||
        batch_last_offset(&h).v < anchor->probe) {
        cursor_retry(c,
                     "The source's record batch at offset %" PRId64
                     " is malformed, or its CRC does not match.",
                     anchor->probe);
    } else if (h.record_count > 0 && h.base_offset.v < anchor->high) {
        int64_t last = batch_last_offset(&h).v;
        read_ours(c, last < anchor->high ? last : anchor->high - 1,
                  sample_of(&h, data, size));
    } else if (batch_last_offset(&h).v + 1 < anchor->high) {
        anchor->probe = batch_last_offset(&h).v + 1;
    } else {
        take_gap(c);
    }
}

void anchor_compare(struct cursor *c, const struct fetch_response_partition *r)
{
    struct anchor *anchor = &c->at.anchor;
    struct foreign_frame frame;
    enum err status =
        r->records.n > 0
            ? foreign_frame_read(r->records.p, (size_t)r->records.n, &frame)
            : ERR_NOT_FOUND;
    /* Force a full fetch, so that the next response lists this partition. */
    c->at.feed->session_stale = true;
    if (r->high_watermark < c->at.offset) {
        cursor_retry(c,
                     "The source's high watermark is %" PRId64
                     ", but the mirror ends at %" PRId64
                     ". If this lasts, rebuild the mirror or fail over.",
                     r->high_watermark, c->at.offset);
    } else if (status == ERR_NOT_FOUND) {
        return; /* fetch again: the response had no space for this partition */
    } else if (status == ERR_OK && frame.magic < BATCH_MAGIC) {
        c->notice =
            "The source uses message format v0 or v1, so a truncation of its "
            "log may go unnoticed.";
        anchor_skip_to(anchor, anchor->high);
    } else {
        take_batch(c, r->records.p,
                   status == ERR_OK ? frame.size : (size_t)r->records.n);
    }
}
