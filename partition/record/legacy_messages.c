/* Message formats v0 and v1, which Kafka wrote before 0.11 and still serves
 * from old segments.
 *
 *   i64 offset, i32 length, u32 CRC-32 of the rest, u8 magic, u8 attributes,
 *   i64 timestamp (v1 only), i32 key size, key, i32 value size, value
 *
 * The value of a compressed message holds further messages, and its offset is
 * that of the last one. Their own offsets are absolute in v0, and relative in
 * v1. Sources: KIP-31, KIP-32, KIP-57. */
#include "partition/record/foreign_batch.h"

#include <zlib.h>

#include "base/codec/fields.h"
#include "partition/limits.h"

#define STEP_BYTES ((size_t)1 << 20)
#define BATCH_BYTES ((size_t)256 << 10)
#define LZ4_FLAGS_AT 4
#define LZ4_HAS_CONTENT_SIZE 0x08
#define LZ4_CHECKSUM_AT 6

struct message {
    int64_t offset;
    int magic;
    int16_t attributes; /* codec and timestamp type, as in a batch */
    struct batch_record record;
};

struct converter {
    int64_t from, last; /* `last` is the offset of the previous message */
    size_t bytes;       /* decompressed bytes read so far */
    struct batch_rewriter batch;
    struct buffer *out;
};

static const uint8_t *read_bytes(struct reader *r, int32_t *size)
{
    *size = codec_get_i32(r);
    return *size == -1 ? NULL : codec_take(r, (uint32_t)*size);
}

static enum err message_read(struct reader *set, struct message *m)
{
    uint32_t size;
    *m = (struct message){.offset = (int64_t)codec_get_u64(set)};
    const uint8_t *body = codec_get_blob(set, &size);
    struct reader r = codec_reader(body, size);
    uint32_t crc = codec_get_u32(&r);
    if (!codec_ok(&r) || m->offset < 0 || m->offset > FOREIGN_OFFSET_MAX) {
        return ERR_INVALID;
    }
    if (crc32(0, r.at, (uInt)r.left) != crc) {
        return ERR_CORRUPT;
    }
    m->magic = codec_get_u8(&r);
    int known = BATCH_CODEC_MASK | (m->magic == 1 ? BATCH_APPEND_TIME : 0);
    m->attributes = (int16_t)(codec_get_u8(&r) & known);
    m->record.timestamp = m->magic == 1 ? (int64_t)codec_get_u64(&r) : -1;
    m->record.key = read_bytes(&r, &m->record.key_size);
    m->record.value = read_bytes(&r, &m->record.value_size);
    return codec_done(&r) && m->magic < BATCH_MAGIC ? ERR_OK : ERR_INVALID;
}

/* ---- writing batches ----------------------------------------------------- */
static enum err finish_batch(struct converter *c)
{
    const uint8_t *batch;
    size_t size;
    if (c->batch.header.record_count == 0) {
        return ERR_OK;
    }
    enum err status = batch_rewrite_finish(&c->batch, &batch, &size);
    if (status == ERR_OK) {
        buffer_append(c->out, batch, size);
    }
    c->batch.header.record_count = 0;
    return status;
}

static bool fits_batch(const struct converter *c, const struct message *m)
{
    const struct batch_header *h = &c->batch.header;
    return h->record_count > 0 && h->attributes == m->attributes &&
           c->batch.records.size < BATCH_BYTES &&
           m->offset - h->base_offset.v < LIMIT_FILLER_OFFSETS &&
           ((m->attributes & BATCH_APPEND_TIME) == 0 ||
            m->record.timestamp == h->max_timestamp);
}

static enum err start_batch(struct converter *c, const struct message *m)
{
    const struct batch_header h = {.base_offset = {m->offset},
                                   .leader_epoch = -1,
                                   .magic = BATCH_MAGIC,
                                   .attributes = m->attributes,
                                   .base_timestamp = m->record.timestamp,
                                   .max_timestamp = m->record.timestamp,
                                   .producer_id = -1,
                                   .producer_epoch = -1,
                                   .base_sequence = -1};
    enum err status = finish_batch(c);
    batch_rewrite_begin(&c->batch, &h, -1);
    return status;
}

static enum err add_message(struct converter *c, struct message *m)
{
    if (m->offset <= c->last) {
        return ERR_INVALID;
    }
    c->last = m->offset;
    if (m->offset < c->from) {
        return ERR_OK;
    }
    enum err status = fits_batch(c, m) ? ERR_OK : start_batch(c, m);
    struct batch_header *h = &c->batch.header;
    m->record.offset_delta = (int32_t)(m->offset - h->base_offset.v);
    h->last_offset_delta = m->record.offset_delta;
    return batch_rewrite_keep(&c->batch, &m->record) ? status : ERR_INVALID;
}

/* ---- compressed messages ------------------------------------------------- */
/* In v0, the one-byte checksum of an lz4 frame's header covers the wrong bytes.
 * liblz4 can neither skip nor compute that checksum for us, so try all 256
 * values; a wrong value fails before any decompression. The message's CRC still
 * protects the header. */
static enum err unpack_v0_lz4(const uint8_t *in, size_t size,
                              struct buffer *out)
{
    size_t at = LZ4_CHECKSUM_AT;
    struct buffer frame = {0};
    enum err status = ERR_INVALID;
    if (size > at && (in[LZ4_FLAGS_AT] & LZ4_HAS_CONTENT_SIZE) != 0) {
        at += sizeof(uint64_t);
    }
    buffer_append(&frame, in, size);
    for (int sum = 0; sum <= UINT8_MAX && at < size && status == ERR_INVALID &&
                      out->size == 0;
         sum++) {
        frame.data[at] = (uint8_t)sum;
        status = compress_unpack(CODEC_LZ4, frame.data, size, LIMIT_BATCH_PLAIN,
                                 out);
    }
    buffer_free(&frame);
    return status;
}

static enum err unpack_wrapper(const struct message *m, struct buffer *out)
{
    int codec = m->attributes & BATCH_CODEC_MASK;
    size_t size = (size_t)m->record.value_size;
    if (codec > CODEC_LZ4 || m->record.value_size <= 0) {
        return ERR_INVALID;
    }
    return codec == CODEC_LZ4 && m->magic == 0
               ? unpack_v0_lz4(m->record.value, size, out)
               : compress_unpack((enum batch_codec)codec, m->record.value, size,
                                 LIMIT_BATCH_PLAIN, out);
}

/* Finds what to add to the offsets of the inner messages. */
static enum err inner_base(const struct message *wrapper, struct reader set,
                           int64_t *base)
{
    struct message m;
    enum err status;
    do {
        status = message_read(&set, &m);
    } while (status == ERR_OK && set.left > 0);
    *base = status == ERR_OK && wrapper->magic == 1 ? wrapper->offset - m.offset
                                                    : 0;
    return status;
}

static enum err add_inner(struct converter *c, const struct message *wrapper,
                          int64_t base, struct reader *set)
{
    struct message m;
    if (message_read(set, &m) != ERR_OK ||
        (m.attributes & BATCH_CODEC_MASK) != CODEC_NONE ||
        m.offset > wrapper->offset - base) {
        return ERR_INVALID;
    }
    m.offset += base;
    m.attributes = wrapper->attributes;
    if ((m.attributes & BATCH_APPEND_TIME) != 0) {
        m.record.timestamp = wrapper->record.timestamp;
    }
    return add_message(c, &m);
}

static enum err add_wrapper(struct converter *c, const struct message *wrapper)
{
    struct buffer plain = {0};
    int64_t base = 0;
    enum err status = unpack_wrapper(wrapper, &plain);
    struct reader set = codec_reader(plain.data, plain.size);
    if (status == ERR_OK) {
        status = inner_base(wrapper, set, &base);
    }
    while (status == ERR_OK && set.left > 0) {
        status = add_inner(c, wrapper, base, &set);
    }
    c->bytes += plain.size;
    buffer_free(&plain);
    return status;
}

enum err legacy_messages_convert(const uint8_t *data, size_t size,
                                 kafka_offset from, struct buffer *out,
                                 size_t *used)
{
    struct converter c = {.from = from.v, .last = -1, .out = out};
    struct reader set = codec_reader(data, size);
    struct foreign_frame frame;
    enum err status = ERR_OK;
    while (status == ERR_OK && c.bytes < STEP_BYTES &&
           foreign_frame_read(set.at, set.left, &frame) == ERR_OK &&
           frame.magic < BATCH_MAGIC) {
        struct message m;
        c.bytes += frame.size;
        status = message_read(&set, &m);
        if (status == ERR_OK) {
            status = (m.attributes & BATCH_CODEC_MASK) == CODEC_NONE
                         ? add_message(&c, &m)
                         : add_wrapper(&c, &m);
        }
    }
    if (status == ERR_OK) {
        status = finish_batch(&c);
    }
    batch_rewriter_free(&c.batch);
    *used = size - set.left;
    return status;
}
