#include "partition/tier/tier_restored.h"

#include "partition/record/txn_filter.h"

size_t restored_keep_committed(const struct tier_footer *footer,
                               kafka_offset base, kafka_offset end,
                               uint8_t *batches, size_t size)
{
    struct txn_filter aborted = {0};
    struct batch_header h;
    size_t kept = 0;
    for (uint32_t i = 0; i < footer->n_aborted; i++) {
        const struct aborted_transaction *a = &footer->aborted[i];
        if (a->first.v < end.v && a->marker.v >= base.v) {
            txn_filter_exclude(&aborted, a->producer_id, a->first.v);
        }
    }
    for (size_t at = 0;
         batch_header_read(batches + at, size - at, &h) == ERR_OK;
         at += batch_size(&h)) {
        if (txn_filter_keeps_stable(&aborted, &h)) {
            memmove(batches + kept, batches + at, batch_size(&h));
            kept += batch_size(&h);
        }
    }
    txn_filter_clear(&aborted);
    return kept;
}

int64_t restored_make_plain(uint8_t *batches, size_t size)
{
    struct batch_header h;
    int64_t records = 0;
    for (size_t at = 0;
         batch_header_read(batches + at, size - at, &h) == ERR_OK;
         at += batch_size(&h)) {
        uint8_t *batch = batches + at;
        h.leader_epoch = 0;
        h.attributes &= ~BATCH_TRANSACTIONAL;
        h.producer_id = -1;
        h.producer_epoch = -1;
        h.base_sequence = -1;
        batch_header_write(&h, batch);
        h.crc = batch_crc(batch, batch_size(&h));
        batch_header_write(&h, batch);
        records += h.record_count;
    }
    return records;
}
