#include "registry/store/log.h"

#include "base/assert.h"
#include "partition/limits.h"
#include "partition/record/batch.h"

static void pass(struct registry_log *log, int64_t offset)
{
    ASSERT(offset >= log->next);
    log->gap = log->gap || offset > log->next;
    log->next = offset + 1;
}

static void apply_batch(struct registry_log *log, const uint8_t *batch,
                        const struct batch_header *header)
{
    struct batch_records records;
    struct batch_record record;
    const int64_t last = batch_last_offset(header).v;
    const bool control = (header->attributes & BATCH_CONTROL) != 0;
    enum err status = batch_records_open(&records, batch, batch_size(header),
                                         LIMIT_BATCH_PLAIN);
    while (status == ERR_OK && batch_records_next(&records, &record)) {
        int64_t offset = header->base_offset.v + record.offset_delta;
        if (offset < log->next) {
            continue;
        }
        pass(log, offset);
        if (!control) {
            registry_state_apply(
                log->state, offset,
                (struct wire_bytes){record.key, record.key_size},
                (struct wire_bytes){record.value, record.value_size});
        }
    }
    bool unreadable = status != ERR_OK || records.status != ERR_OK;
    batch_records_close(&records);
    if (log->next > last) {
        return;
    }
    if (unreadable) { /* the state counts it, as it may hide an id */
        const struct wire_bytes garbage = {(const uint8_t *)"?", 1};
        registry_state_apply(log->state, last, garbage, garbage);
    }
    log->gap = true;
    log->next = last + 1;
}

void registry_log_apply(struct registry_log *log, const uint8_t *batches,
                        size_t size)
{
    struct batch_header header;
    while (size > 0 && batch_header_read(batches, size, &header) == ERR_OK &&
           batch_size(&header) <= size && header.last_offset_delta >= 0 &&
           header.base_offset.v < INT64_MAX - header.last_offset_delta) {
        apply_batch(log, batches, &header);
        log->last_epoch = header.leader_epoch;
        batches += batch_size(&header);
        size -= batch_size(&header);
    }
}
