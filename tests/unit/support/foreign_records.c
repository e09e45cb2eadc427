#include "tests/unit/support/foreign_records.h"

#include <zlib.h>

#include "base/codec/fields.h"
#include "base/mem.h"

static void add_records(struct buffer *out, const struct foreign *f)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    if (f->marker != CONTROL_NONE) {
        control_batch_make(&b, f->producer, 0,
                           &(struct control_batch){f->marker, 0}, 1000, &batch,
                           &size);
    } else {
        uint8_t *value = mem_zalloc((size_t)f->value_size + 1);
        batch_builder_init(&b, f->codec);
        for (int i = 0; i < f->n; i++) {
            batch_builder_add(&b, 1000 + i, "k", 1, value, f->value_size, NULL,
                              0);
        }
        mem_free(value);
        ASSERT(batch_builder_finish(&b, &batch, &size) == ERR_OK);
    }
    buffer_append(out, batch, size);
    batch_builder_free(&b);
}

void foreign_add(struct buffer *out, struct foreign batch)
{
    struct batch_header h;
    size_t at = out->size;
    if (batch.n > 0 || batch.marker != CONTROL_NONE) {
        add_records(out, &batch);
    } else {
        batch_write_empty((kafka_offset){0}, 0, 0,
                          buffer_reserve(out, BATCH_HEADER_SIZE));
        buffer_added(out, BATCH_HEADER_SIZE);
    }
    ASSERT(batch_header_read(out->data + at, out->size - at, &h) == ERR_OK);
    h.base_offset.v = batch.offset;
    h.leader_epoch = batch.epoch;
    h.attributes = (int16_t)(h.attributes | batch.attributes);
    h.last_offset_delta = batch.span > 0 ? batch.span - 1 : h.last_offset_delta;
    if (batch.producer != 0 && batch.marker == CONTROL_NONE) {
        h.producer_id = batch.producer;
        h.producer_epoch = 0;
        h.base_sequence = batch.sequence;
    }
    batch_header_write(&h, out->data + at);
    h.crc = batch_crc(out->data + at, out->size - at);
    batch_header_write(&h, out->data + at);
}

static void add_message(struct buffer *out, struct legacy m, int timestamp,
                        const void *value, size_t size)
{
    struct buffer body = {0};
    codec_put_u8(&body, (uint8_t)m.magic);
    codec_put_u8(&body, (uint8_t)(m.codec | (m.append_time ? 8u : 0u)));
    if (m.magic == 1) {
        codec_put_u64(&body, (uint64_t)timestamp);
    }
    codec_put_i32(&body, -1);
    codec_put_blob(&body, value, (uint32_t)size);
    codec_put_u64(out, (uint64_t)m.offset);
    codec_put_u32(out, (uint32_t)body.size + 4);
    codec_put_u32(out, (uint32_t)crc32(0, body.data, (uInt)body.size));
    buffer_append(out, body.data, body.size);
    buffer_free(&body);
}

void legacy_add(struct buffer *out, struct legacy messages)
{
    struct buffer plain = {0}, packed = {0};
    bool wraps = messages.codec != CODEC_NONE;
    struct legacy m = {
        .offset = wraps && messages.magic == 1 ? 0 : messages.offset,
        .magic = messages.magic,
        .append_time = messages.append_time && !wraps};
    for (int i = 0; i < messages.n; i++, m.offset += 2) {
        add_message(wraps ? &plain : out, m, 100 + i, "v", 1);
    }
    if (wraps) {
        ASSERT(compress_pack(messages.codec, plain.data, plain.size, &packed) ==
               ERR_OK);
        if (messages.codec == CODEC_LZ4 && messages.magic == 0) {
            packed.data[6] ^= 0x98; /* the wrong header checksum of v0 */
        }
        messages.offset += 2 * ((int64_t)messages.n - 1);
        add_message(out, messages, 500, packed.data, packed.size);
    }
    buffer_free(&plain);
    buffer_free(&packed);
}
