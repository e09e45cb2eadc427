#include "partition/record/control_batch.h"

#include "base/assert.h"
#include "base/codec/be.h"

#define KEY_SIZE 4
#define VALUE_SIZE 6
#define TYPE_ABORT 0
#define TYPE_COMMIT 1

void control_batch_make(struct batch_builder *b, int64_t producer_id,
                        int16_t producer_epoch,
                        const struct control_batch *marker,
                        int64_t timestamp_ms, const uint8_t **batch,
                        size_t *size)
{
    uint8_t key[KEY_SIZE] = {0}, value[VALUE_SIZE] = {0};
    ASSERT(marker->type != CONTROL_NONE);
    batch_builder_init(b, CODEC_NONE);
    b->producer_id = producer_id;
    b->producer_epoch = producer_epoch;
    b->base_sequence = -1;
    b->attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    put_i16(key + 2, marker->type == CONTROL_COMMIT ? TYPE_COMMIT : TYPE_ABORT);
    put_i32(value + 2, marker->coordinator_epoch);
    batch_builder_add(b, timestamp_ms, key, KEY_SIZE, value, VALUE_SIZE, NULL,
                      0);
    enum err status = batch_builder_finish(b, batch, size);
    ASSERT(status == ERR_OK); /* only compression can fail */
}

enum err control_batch_read(const uint8_t *batch, size_t size,
                            const struct batch_header *h,
                            struct control_batch *out)
{
    struct batch_records r;
    struct batch_record record;
    *out = (struct control_batch){CONTROL_NONE, -1};
    if ((h->attributes & BATCH_CONTROL) == 0) {
        return ERR_OK;
    }
    enum err status = ERR_INVALID;
    if (h->producer_id >= 0 && h->record_count == 1 &&
        h->last_offset_delta == 0 && batch_codec(h) == CODEC_NONE &&
        batch_records_open(&r, batch, size, size) == ERR_OK) {
        if (batch_records_next(&r, &record) && record.key_size >= KEY_SIZE &&
            record.value_size >= VALUE_SIZE && get_i16(record.key) == 0 &&
            get_i16(record.key + 2) >= TYPE_ABORT &&
            get_i16(record.key + 2) <= TYPE_COMMIT) {
            out->type = get_i16(record.key + 2) == TYPE_COMMIT ? CONTROL_COMMIT
                                                               : CONTROL_ABORT;
            out->coordinator_epoch = get_i32(record.value + 2);
            status = ERR_OK;
        }
        batch_records_close(&r);
    }
    return status;
}
