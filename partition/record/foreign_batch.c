#include "partition/record/foreign_batch.h"

#include "base/codec/be.h"
#include "partition/limits.h"

#define MAGIC_AT 16
#define LENGTH_MIN 14 /* length of a v0 message without key and value */

enum err foreign_frame_read(const uint8_t *data, size_t size,
                            struct foreign_frame *out)
{
    if (size <= MAGIC_AT) {
        return ERR_NOT_FOUND;
    }
    int32_t length = get_i32(data + 8);
    if (length < LENGTH_MIN) {
        return ERR_INVALID;
    }
    out->size = (size_t)length + BATCH_LOG_OVERHEAD;
    out->magic = data[MAGIC_AT];
    if (out->size > size) {
        return ERR_NOT_FOUND;
    }
    return out->magic <= BATCH_MAGIC ? ERR_OK : ERR_INVALID;
}

static bool header_is_valid(const struct batch_header *h)
{
    bool transactional = (h->attributes & BATCH_TRANSACTIONAL) != 0;
    return h->base_offset.v >= 0 && h->base_offset.v <= FOREIGN_OFFSET_MAX &&
           h->last_offset_delta >= 0 && h->last_offset_delta < INT32_MAX &&
           h->record_count >= 0 &&
           h->record_count <= h->last_offset_delta + 1 &&
           h->leader_epoch >= -1 && h->leader_epoch <= FOREIGN_EPOCH_MAX &&
           h->max_timestamp >= -1 && batch_codec(h) <= CODEC_ZSTD &&
           (h->producer_id >= 0 || !transactional);
}

enum err foreign_batch_check(const uint8_t *batch, size_t size,
                             struct batch_header *out)
{
    if (batch_header_read(batch, size, out) != ERR_OK) {
        return ERR_INVALID;
    }
    if (!batch_is_whole(batch, size)) {
        return ERR_CORRUPT;
    }
    return header_is_valid(out) ? ERR_OK : ERR_INVALID;
}

static enum err keep_from(struct batch_records *records, kafka_offset from,
                          struct batch_rewriter *w)
{
    struct batch_header h = records->header;
    struct batch_record record;
    int32_t dropped = (int32_t)(from.v - h.base_offset.v);
    h.base_offset = from;
    h.last_offset_delta -= dropped;
    if (h.base_sequence >= 0) {
        h.base_sequence = sequence_add(h.base_sequence, dropped);
    }
    batch_rewrite_begin(w, &h, -1);
    batch_rewrite_keep_transaction(w, &h);
    while (batch_records_next(records, &record)) {
        record.offset_delta -= dropped;
        if (record.offset_delta >= 0 && !batch_rewrite_keep(w, &record)) {
            return ERR_INVALID;
        }
    }
    return records->status;
}

enum err foreign_batch_cut(const uint8_t *batch, size_t size, kafka_offset from,
                           struct buffer *out)
{
    struct batch_records records;
    struct batch_rewriter w = {0};
    enum err status =
        batch_records_open(&records, batch, size, LIMIT_BATCH_PLAIN);
    if (status == ERR_OK) {
        status = keep_from(&records, from, &w);
    }
    if (status == ERR_OK) {
        status = batch_rewrite_finish(&w, &batch, &size);
    }
    if (status == ERR_OK) {
        buffer_append(out, batch, size);
    }
    batch_rewriter_free(&w);
    batch_records_close(&records);
    return status;
}
