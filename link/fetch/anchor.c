/* Before Kafka 2.8 topics have no ids, and a recreated topic can reach the
 * mirror's offset and epoch unnoticed. So with such a source, an attachment
 * first fetches the mirror's last committed batch, the anchor, again. */
#include <inttypes.h>

#include "link/fetch/fetcher_impl.h"
#include "schema/fetch.h"

static struct anchor anchor_of(const uint8_t *data, size_t size)
{
    struct batch_header h;
    if (batch_header_read(data, size, &h) != ERR_OK || h.magic != BATCH_MAGIC ||
        h.record_count <= 0 || h.last_offset_delta < 0 ||
        h.base_offset.v >= INT64_MAX - INT32_MAX) {
        return (struct anchor){0};
    }
    return (struct anchor){.exists = true,
                           .dense = h.record_count > h.last_offset_delta,
                           .first = h.base_offset.v,
                           .last = batch_last_offset(&h).v,
                           .max_timestamp = h.max_timestamp};
}

static void on_read(struct partition_fetch *read)
{
    struct cursor *c = read->arg;
    c->n_operations--;
    if (c->at.feed != NULL) {
        if (read->n_iov > 0) {
            c->at.anchor =
                anchor_of(read->iov[0].iov_base, read->iov[0].iov_len);
        }
        c->at.offset_unknown = false;
        feed_wake(c->at.feed);
    }
    partition_fetch_release(read);
    mem_free(read);
    cursor_free_if_unused(c);
}

void anchor_read(struct cursor *c, struct partition *p)
{
    kafka_offset last = {partition_high_watermark(p).v - 1};
    if (!uuid_is_zero(&c->source_id.topic) ||
        last.v < partition_log_start(p).v) {
        return;
    }
    struct partition_fetch *read = mem_alloc(sizeof *read);
    *read = (struct partition_fetch){.offset = last,
                                     .max_bytes = 1,
                                     .at_least_one = true,
                                     .current_leader_epoch = -1,
                                     .last_fetched_epoch = -1,
                                     .cb = on_read,
                                     .arg = c};
    c->n_operations++;
    c->at.offset_unknown = true;
    if (partition_fetch(p, read)) {
        on_read(read);
    }
}

/* Compaction on either side removes records, but keeps a batch's last offset.
 */
static bool contradicts(const struct anchor *ours, const struct anchor *theirs)
{
    if (!theirs->exists || theirs->first > ours->last) {
        return false;
    }
    return theirs->last != ours->last ||
           (ours->dense && theirs->dense && theirs->first == ours->first &&
            theirs->max_timestamp != ours->max_timestamp);
}

void anchor_compare(struct cursor *c, const struct fetch_response_partition *r)
{
    struct anchor ours = c->at.anchor;
    if (r->error_code != KAFKA_NONE &&
        r->error_code != KAFKA_OFFSET_OUT_OF_RANGE) {
        cursor_retry_error(c, r->error_code);
        return;
    }
    c->at.feed->session_stale = true; /* so that the next response lists it */
    if (r->error_code == KAFKA_NONE && r->records.n <= 0 &&
        r->high_watermark > ours.last) {
        return; /* the response was full */
    }
    struct anchor theirs =
        anchor_of(r->records.p, r->records.n > 0 ? (size_t)r->records.n : 0);
    c->at.anchor.exists = false;
    if (contradicts(&ours, &theirs)) {
        cursor_fault(c,
                     "The source has other records at offset %" PRId64
                     " than the mirror, so the topic was probably recreated. "
                     "Rebuild the mirror, or fail over.",
                     ours.last);
    }
}
