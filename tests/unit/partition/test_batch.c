/* Record batches: building, reading, validation, stamping, codecs, and damage
 * at every byte. */
#include <check.h>
#include <lz4frame.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/prng.h"
#include "jepsen/support/random.h"
#include "partition/limits.h"
#include "partition/record/batch.h"

static const struct batch_limits usual = {
    .max_message_bytes = 1048588,
    .segment_bytes = 1 << 30,
    .timestamp_before_max_ms = INT64_MAX,
    .timestamp_after_max_ms = 3600000,
    .now_ms = 1700000000000,
    .api_version = 11,
};

/* Three records: key and headers; null key; null value. */
static void fill(struct batch_builder *b)
{
    struct record_header headers[] = {
        {(const uint8_t *)"trace", 5, (const uint8_t *)"12", 2},
        {(const uint8_t *)"none", 4, NULL, -1}};
    batch_builder_add(b, usual.now_ms, "k1", 2, "first", 5, headers, 2);
    batch_builder_add(b, usual.now_ms + 5, NULL, -1, "second", 6, NULL, 0);
    batch_builder_add(b, usual.now_ms + 2, "k3", 2, NULL, -1, NULL, 0);
}

static uint8_t *made(enum batch_codec codec, size_t *size)
{
    struct batch_builder b;
    const uint8_t *batch;
    batch_builder_init(&b, codec);
    fill(&b);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, size), ERR_OK);
    uint8_t *copy = mem_alloc(*size);
    memcpy(copy, batch, *size);
    batch_builder_free(&b);
    return copy;
}

static void make_crc(uint8_t *batch, size_t size)
{
    put_u32(batch + 17, batch_crc(batch, size));
}

static struct batch_verdict validate(const uint8_t *batch, size_t size,
                                     const struct batch_limits *limits)
{
    struct batch_verdict v;
    struct buffer window = {0};
    ck_assert(
        batch_validate(batch, size, limits, LIMIT_BATCH_CHECKED, &window, &v));
    buffer_free(&window);
    ck_assert((v.error == KAFKA_NONE) == (v.message == NULL));
    ck_assert((v.bad_records == NULL) == (v.n_bad_records == 0));
    return v;
}

static enum kafka_error verdict_of(const uint8_t *batch, size_t size,
                                   const struct batch_limits *limits)
{
    struct batch_verdict v = validate(batch, size, limits);
    mem_free(v.bad_records);
    return v.error;
}

static void check_records(const uint8_t *batch, size_t size)
{
    struct batch_records r;
    struct batch_record record;
    struct record_header header;
    ck_assert_int_eq(batch_records_open(&r, batch, size, 1 << 20), ERR_OK);
    ck_assert(batch_records_next(&r, &record));
    ck_assert_int_eq(record.timestamp, usual.now_ms);
    ck_assert_int_eq(record.key_size, 2);
    ck_assert_mem_eq(record.value, "first", 5);
    ck_assert_int_eq(record.n_headers, 2);
    const uint8_t *at = record.headers;
    ck_assert(batch_record_header(&record, &at, &header));
    ck_assert_mem_eq(header.key, "trace", 5);
    ck_assert_mem_eq(header.value, "12", 2);
    ck_assert(batch_record_header(&record, &at, &header));
    ck_assert_int_eq(header.value_size, -1);
    ck_assert(!batch_record_header(&record, &at, &header));
    ck_assert(batch_records_next(&r, &record));
    ck_assert_ptr_null(record.key);
    ck_assert_int_eq(record.timestamp, usual.now_ms + 5);
    ck_assert(batch_records_next(&r, &record));
    ck_assert_int_eq(record.value_size, -1);
    ck_assert_int_eq(record.offset_delta, 2);
    ck_assert(!batch_records_next(&r, &record));
    ck_assert_int_eq(r.status, ERR_OK);
    ck_assert(!batch_records_next(&r, &record));
    batch_records_close(&r);
}

START_TEST(test_batch__build_and_read)
{
    size_t size;
    uint8_t *batch = made((enum batch_codec)_i, &size);
    struct batch_header h;
    ck_assert(batch_is_whole(batch, size));
    ck_assert_int_eq(batch_header_read(batch, size, &h), ERR_OK);
    ck_assert_int_eq(h.record_count, 3);
    ck_assert_int_eq(h.max_timestamp, usual.now_ms + 5);
    ck_assert_int_eq(batch_codec(&h), _i);
    check_records(batch, size);
    ck_assert_int_eq(verdict_of(batch, size, &usual), KAFKA_NONE);
    mem_free(batch);
}
END_TEST

/* Null key, value "a": 69 bytes. */
START_TEST(test_batch__golden_bytes)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    static const uint8_t record[] = {0x0e, 0, 0, 0, 0x01, 0x02, 0x61, 0};
    batch_builder_init(&b, CODEC_NONE);
    batch_builder_add(&b, 1, NULL, -1, "a", 1, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    ck_assert_uint_eq(size, 69);
    ck_assert_mem_eq(batch + 61, record, sizeof record);
    batch_builder_free(&b);
}
END_TEST

/* Any changed byte of a batch under the CRC, or of length, magic and CRC, is
 * noticed; base offset too, as a client must send 0; the leader epoch is free.
 */
START_TEST(test_batch__damage_at_every_byte)
{
    size_t size;
    uint8_t *batch = made((enum batch_codec)_i, &size);
    for (size_t at = 0; at < size; at++) {
        for (unsigned bit = 0; bit < 8; bit++) {
            batch[at] ^= (uint8_t)(1u << bit);
            enum kafka_error error = verdict_of(batch, size, &usual);
            if (at >= 12 && at < 16) {
                ck_assert_int_eq(error, KAFKA_NONE);
            } else {
                ck_assert_int_ne(error, KAFKA_NONE);
            }
            if (at >= BATCH_CRC_FROM) {
                ck_assert_int_eq(error, KAFKA_CORRUPT_MESSAGE);
                ck_assert(!batch_is_whole(batch, size));
            }
            batch[at] ^= (uint8_t)(1u << bit);
        }
    }
    for (size_t cut = 0; cut < size; cut++) {
        uint8_t *piece = mem_alloc(cut);
        memcpy(piece, batch, cut);
        ck_assert_int_ne(verdict_of(piece, cut, &usual), KAFKA_NONE);
        mem_free(piece);
    }
    mem_free(batch);
}
END_TEST

/* Damage that carries a right CRC: never read beyond the end, never endless. */
START_TEST(test_batch__lies_with_a_right_crc)
{
    size_t size;
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i + 7);
    struct batch_limits limits = usual;
    limits.needs_keys = true;
    for (int round = 0; round < 3000; round++) {
        uint8_t *batch = made((enum batch_codec)(round % 5), &size);
        for (uint64_t n = prng_between(&prng, 1, 4); n > 0; n--) {
            size_t at = prng_between(&prng, BATCH_CRC_FROM, size - 1);
            batch[at] = (uint8_t)prng_next(&prng);
        }
        make_crc(batch, size);
        (void)verdict_of(batch, size, &limits);
        mem_free(batch);
    }
}
END_TEST

static void set_i16(uint8_t *batch, size_t at, int v)
{
    put_i16(batch + at, (int16_t)v);
}

START_TEST(test_batch__refusals)
{
    size_t size;
    uint8_t *batch = made(CODEC_NONE, &size);
    uint8_t *copy = mem_alloc(size + 1);
    struct batch_limits limits = usual;
#define FRESH() memcpy(copy, batch, size)
#define EXPECT(error)     \
    make_crc(copy, size); \
    ck_assert_int_eq(verdict_of(copy, size, &limits), (error))
    FRESH();
    set_i16(copy, 21, BATCH_TRANSACTIONAL);
    EXPECT(KAFKA_INVALID_TXN_STATE);
    FRESH();
    set_i16(copy, 21, BATCH_CONTROL | BATCH_TRANSACTIONAL);
    EXPECT(KAFKA_INVALID_RECORD);
    FRESH();
    set_i16(copy, 21, 5);
    EXPECT(KAFKA_UNSUPPORTED_COMPRESSION_TYPE);
    FRESH();
    set_i16(copy, 21, CODEC_ZSTD);
    limits.api_version = 6;
    EXPECT(KAFKA_UNSUPPORTED_COMPRESSION_TYPE);
    limits = usual;
    FRESH();
    set_i16(copy, 21, BATCH_APPEND_TIME);
    EXPECT(KAFKA_INVALID_TIMESTAMP);
    limits.append_time = true;
    EXPECT(KAFKA_NONE);
    limits = usual;
    FRESH();
    put_i64(copy + 43, 7);
    EXPECT(KAFKA_INVALID_RECORD);
    set_i16(copy, 51, 0);
    put_i32(copy + 53, 0);
    EXPECT(KAFKA_NONE);
    FRESH();
    put_i32(copy + 57, 2);
    EXPECT(KAFKA_INVALID_RECORD);
    put_i32(copy + 23, 1);
    EXPECT(KAFKA_INVALID_RECORD);
    put_i32(copy + 57, 4);
    put_i32(copy + 23, 3);
    EXPECT(KAFKA_INVALID_RECORD);
    put_i32(copy + 57, 0);
    put_i32(copy + 23, -1);
    EXPECT(KAFKA_INVALID_RECORD);
    FRESH();
    put_i64(copy, 1);
    EXPECT(KAFKA_INVALID_RECORD);
    FRESH();
    limits.max_message_bytes = (int32_t)size - 1;
    EXPECT(KAFKA_MESSAGE_TOO_LARGE);
    limits.max_message_bytes = (int32_t)size;
    EXPECT(KAFKA_NONE);
    limits.segment_bytes = (int32_t)size - 1;
    EXPECT(KAFKA_RECORD_LIST_TOO_LARGE);
    limits = usual;
    limits.timestamp_after_max_ms = 4;
    EXPECT(KAFKA_INVALID_TIMESTAMP);
    limits.timestamp_after_max_ms = 5;
    EXPECT(KAFKA_NONE);
    limits.now_ms += 1000;
    limits.timestamp_before_max_ms = 999;
    EXPECT(KAFKA_INVALID_TIMESTAMP);
    limits = usual;
    copy[16] = 1;
    ck_assert_int_eq(verdict_of(copy, size, &limits), KAFKA_INVALID_RECORD);
    FRESH();
    copy[size] = 0;
    ck_assert_int_eq(verdict_of(copy, size + 1, &limits), KAFKA_INVALID_RECORD);
    mem_free(copy);
    mem_free(batch);
}
END_TEST

START_TEST(test_batch__keys_of_compacted_topics)
{
    size_t size;
    uint8_t *batch = made((enum batch_codec)_i, &size);
    struct batch_limits limits = usual;
    limits.needs_keys = true;
    struct batch_verdict v = validate(batch, size, &limits);
    ck_assert_int_eq(v.error, KAFKA_INVALID_RECORD);
    ck_assert_int_eq(v.n_bad_records, 1);
    ck_assert_int_eq(v.bad_records[0], 1);
    mem_free(v.bad_records);
    limits.now_ms += 1000;
    limits.timestamp_before_max_ms = 999;
    v = validate(batch, size, &limits);
    ck_assert_int_eq(v.error, KAFKA_INVALID_TIMESTAMP);
    ck_assert_int_eq(v.n_bad_records, 2);
    ck_assert_int_eq(v.bad_records[0], 0);
    ck_assert_int_eq(v.bad_records[1], 1);
    mem_free(v.bad_records);
    mem_free(batch);
}
END_TEST

START_TEST(test_batch__stamp)
{
    size_t size;
    uint8_t *batch = made(CODEC_LZ4, &size);
    uint8_t header[BATCH_HEADER_SIZE];
    struct batch_header h;
    batch_stamp(batch, size, (kafka_offset){4711}, 3, -1, usual.now_ms + 5,
                header);
    ck_assert_mem_eq(header + 16, batch + 16, BATCH_HEADER_SIZE - 16);
    memcpy(batch, header, sizeof header);
    ck_assert(batch_is_whole(batch, size));
    batch_stamp(batch, size, (kafka_offset){4711}, 3, 99, 0, header);
    memcpy(batch, header, sizeof header);
    ck_assert(batch_is_whole(batch, size));
    ck_assert_int_eq(batch_header_read(batch, size, &h), ERR_OK);
    ck_assert_int_eq(h.base_offset.v, 4711);
    ck_assert_int_eq(h.leader_epoch, 3);
    ck_assert_int_eq(h.max_timestamp, 99);
    ck_assert_int_eq(h.attributes, CODEC_LZ4 | BATCH_APPEND_TIME);
    struct batch_records r;
    struct batch_record record;
    ck_assert_int_eq(batch_records_open(&r, batch, size, 1 << 20), ERR_OK);
    ck_assert(batch_records_next(&r, &record));
    ck_assert_int_eq(record.timestamp, 99);
    batch_records_close(&r);
    mem_free(batch);
}
END_TEST

/* A client that wrote a wrong maximum timestamp is corrected: -1, one of the
 * past, one far ahead. */
START_TEST(test_batch__max_timestamp_corrected)
{
    static const int64_t wrong[] = {-1, 0, 1700000000001, INT64_MAX};
    size_t size;
    uint8_t *batch = made((enum batch_codec)(_i % 5), &size);
    uint8_t header[BATCH_HEADER_SIZE];
    put_i64(batch + 35, wrong[_i / 5]);
    make_crc(batch, size);
    struct batch_verdict v = validate(batch, size, &usual);
    ck_assert_int_eq(v.error, KAFKA_NONE);
    ck_assert_int_eq(v.max_timestamp, usual.now_ms + 5);
    batch_stamp(batch, size, (kafka_offset){0}, 1, -1, v.max_timestamp, header);
    memcpy(batch, header, sizeof header);
    ck_assert(batch_is_whole(batch, size));
    ck_assert_int_eq(get_i64(batch + 35), usual.now_ms + 5);
    mem_free(batch);
}
END_TEST

/* ---- what clients compress ----------------------------------------------- */
/* A batch with this records' section, and a right CRC. */
static uint8_t *batch_of(enum batch_codec codec, const struct buffer *packed,
                         int32_t count, size_t *size)
{
    struct batch_header h = {.magic = BATCH_MAGIC,
                             .attributes = (int16_t)codec,
                             .last_offset_delta = count - 1,
                             .base_timestamp = usual.now_ms,
                             .max_timestamp = -1,
                             .producer_id = -1,
                             .producer_epoch = -1,
                             .base_sequence = -1,
                             .record_count = count};
    *size = BATCH_HEADER_SIZE + packed->size;
    h.length = (int32_t)(*size - BATCH_LOG_OVERHEAD);
    uint8_t *batch = mem_alloc(*size);
    batch_header_write(&h, batch);
    memcpy(batch + BATCH_HEADER_SIZE, packed->data, packed->size);
    make_crc(batch, *size);
    return batch;
}

/* n records with values of this size, as they lie in a batch. */
static void records_of(int32_t n, size_t value_size, struct buffer *out)
{
    struct batch_builder b;
    const uint8_t *batch;
    size_t size;
    char *value = mem_zalloc(value_size);
    batch_builder_init(&b, CODEC_NONE);
    for (int32_t i = 0; i < n; i++) {
        value[(size_t)i % value_size] = (char)i;
        batch_builder_add(&b, usual.now_ms + i, "k", 1, value,
                          (int32_t)value_size, NULL, 0);
    }
    ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    buffer_append(out, batch + BATCH_HEADER_SIZE, size - BATCH_HEADER_SIZE);
    batch_builder_free(&b);
    mem_free(value);
}

static enum kafka_error verdict_of_plain(enum batch_codec codec,
                                         const uint8_t *plain, size_t n,
                                         int32_t count)
{
    struct buffer packed = {0};
    size_t size;
    ck_assert_int_eq(compress_pack(codec, plain, n, &packed), ERR_OK);
    uint8_t *batch = batch_of(codec, &packed, count, &size);
    struct batch_verdict v = validate(batch, size, &usual);
    ck_assert(v.error != KAFKA_NONE ||
              v.max_timestamp == usual.now_ms + count - 1);
    mem_free(v.bad_records);
    mem_free(batch);
    buffer_free(&packed);
    return v.error;
}

/* Records that come piece by piece, much larger and much smaller than a piece,
 * and what is wrong with them though the CRC is right. */
START_TEST(test_batch__compressed_records)
{
    static const struct {
        int32_t n;
        size_t value_size;
    } shapes[] = {{1, 1}, {20000, 30}, {700, 1000}, {3, 1000000}};
    enum batch_codec codec = (enum batch_codec)_i;
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        struct buffer plain = {0};
        int32_t n = shapes[i].n;
        records_of(n, shapes[i].value_size, &plain);
        const uint8_t *p = plain.data;
#define VERDICT(size, count) verdict_of_plain(codec, p, size, count)
        ck_assert_int_eq(VERDICT(plain.size, n),
                         codec == CODEC_NONE && plain.size > (1 << 20)
                             ? KAFKA_MESSAGE_TOO_LARGE
                             : KAFKA_NONE);
        if (plain.size <= (1 << 20) || codec != CODEC_NONE) {
            ck_assert_int_eq(VERDICT(plain.size, n + 1), KAFKA_INVALID_RECORD);
            ck_assert_int_eq(VERDICT(plain.size - 1, n), KAFKA_INVALID_RECORD);
            buffer_append(&plain, "", 1);
            p = plain.data;
            ck_assert_int_eq(VERDICT(plain.size, n), KAFKA_INVALID_RECORD);
        }
        buffer_free(&plain);
    }
}
END_TEST

/* Payloads that nobody can unpack, or not to their end. */
START_TEST(test_batch__payload_of_another_kind)
{
    struct buffer plain = {0}, packed = {0};
    enum batch_codec codec = (enum batch_codec)_i;
    size_t size;
    records_of(100, 100, &plain);
    ck_assert_int_eq(compress_pack(codec, plain.data, plain.size, &packed),
                     ERR_OK);
    for (int other = CODEC_GZIP; other <= CODEC_ZSTD; other++) {
        uint8_t *batch = batch_of((enum batch_codec)other, &packed, 100, &size);
        ck_assert_int_eq(
            verdict_of(batch, size, &usual),
            other == (int)codec ? KAFKA_NONE : KAFKA_INVALID_RECORD);
        mem_free(batch);
    }
    packed.size -= 5;
    uint8_t *batch = batch_of(codec, &packed, 100, &size);
    ck_assert_int_eq(verdict_of(batch, size, &usual), KAFKA_INVALID_RECORD);
    mem_free(batch);
    buffer_free(&plain);
    buffer_free(&packed);
}
END_TEST

/* More than may be unpacked here is not decided here; more than may be unpacked
 * at all is refused, in little memory. */
START_TEST(test_batch__bombs)
{
    enum batch_codec codec = (enum batch_codec)_i;
    struct buffer plain = {0}, packed = {0}, window = {0};
    struct batch_verdict v;
    size_t size;
    records_of(300, 1000, &plain);
    ck_assert_int_eq(compress_pack(codec, plain.data, plain.size, &packed),
                     ERR_OK);
    uint8_t *batch = batch_of(codec, &packed, 300, &size);
    ck_assert(!batch_validate(batch, size, &usual, 100000, &window, &v));
    ck_assert(batch_validate(batch, size, &usual, 400000, &window, &v));
    ck_assert_int_eq(v.error, KAFKA_NONE);
    ck_assert_uint_eq(v.plain_bytes, plain.size);
    mem_free(batch);
    /* a record that says it is longer than what may be held */
    buffer_clear(&plain);
    buffer_clear(&packed);
    memset(buffer_reserve(&plain, 90 << 20), 0, 90 << 20);
    buffer_added(&plain, 90 << 20);
    memcpy(plain.data, "\xfe\xff\xff\xff\x0f", 5);
    ck_assert_int_eq(compress_pack(codec, plain.data, plain.size, &packed),
                     ERR_OK);
    struct batch_limits limits = usual;
    limits.max_message_bytes = 8 << 20;
    batch = batch_of(codec, &packed, 1, &size);
    ck_assert_int_eq(verdict_of(batch, size, &limits), KAFKA_MESSAGE_TOO_LARGE);
    mem_free(batch);
    buffer_free(&plain);
    buffer_free(&packed);
    buffer_free(&window);
}
END_TEST

/* gzip may come in several members, one behind the other. */
START_TEST(test_compress__gzip_members)
{
    struct buffer packed = {0}, plain = {0};
    for (int i = 0; i < 3; i++) {
        ck_assert_int_eq(
            compress_pack(CODEC_GZIP, (const uint8_t *)"hello", 5, &packed),
            ERR_OK);
    }
    ck_assert_int_eq(
        compress_unpack(CODEC_GZIP, packed.data, packed.size, 100, &plain),
        ERR_OK);
    ck_assert_uint_eq(plain.size, 15);
    ck_assert_mem_eq(plain.data, "hellohellohello", 15);
    buffer_free(&packed);
    buffer_free(&plain);
}
END_TEST

START_TEST(test_batch__repack)
{
    size_t size;
    for (int codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        uint8_t *batch = made((enum batch_codec)codec, &size);
        struct buffer out = {0};
        struct batch_header h;
        enum batch_codec to = (enum batch_codec)_i;
        ck_assert_int_eq(
            batch_repack(batch, size, to, compress_level(to), &out), ERR_OK);
        ck_assert(batch_is_whole(out.data, out.size));
        ck_assert_int_eq(batch_header_read(out.data, out.size, &h), ERR_OK);
        ck_assert_int_eq(batch_codec(&h), _i);
        check_records(out.data, out.size);
        buffer_free(&out);
        mem_free(batch);
    }
}
END_TEST

START_TEST(test_batch__sequence_wraps)
{
    ck_assert_int_eq(sequence_add(5, 3), 8);
    ck_assert_int_eq(sequence_add(INT32_MAX, 1), 0);
    ck_assert_int_eq(sequence_add(INT32_MAX - 1, 4), 2);
}
END_TEST

/* ---- codecs -------------------------------------------------------------- */
static void fill_text(uint8_t *data, size_t size)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)('a' + prng_below(&prng, 4));
    }
}

START_TEST(test_compress__round_trip_and_bound)
{
    static const size_t sizes[] = {0, 1, 100, 32768, 32769, 300000};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        size_t n = sizes[i];
        uint8_t *in = mem_alloc(n);
        struct buffer packed = {0}, plain = {0};
        fill_text(in, n);
        enum batch_codec codec = (enum batch_codec)_i;
        ck_assert_int_eq(compress_pack(codec, in, n, &packed), ERR_OK);
        ck_assert(!compress_is_linked(codec, packed.data, packed.size));
        ck_assert_int_eq(
            compress_unpack(codec, packed.data, packed.size, n, &plain),
            ERR_OK);
        ck_assert_uint_eq(plain.size, n);
        ck_assert(n == 0 || memcmp(plain.data, in, n) == 0);
        buffer_clear(&plain);
        if (n > 0) {
            ck_assert_int_eq(
                compress_unpack(codec, packed.data, packed.size, n - 1, &plain),
                ERR_TOO_LARGE);
            ck_assert_uint_le(plain.size, n);
        }
        buffer_free(&packed);
        buffer_free(&plain);
        mem_free(in);
    }
}
END_TEST

/* Cut or changed input gives an error or other bytes, never more than asked,
 * never a read beyond the end. */
START_TEST(test_compress__damage)
{
    uint8_t in[600];
    struct buffer packed = {0}, plain = {0};
    enum batch_codec codec = (enum batch_codec)_i;
    fill_text(in, sizeof in);
    ck_assert_int_eq(compress_pack(codec, in, sizeof in, &packed), ERR_OK);
    for (size_t cut = 0; cut < packed.size; cut++) {
        uint8_t *piece = mem_alloc(cut);
        memcpy(piece, packed.data, cut);
        buffer_clear(&plain);
        ck_assert_int_ne(compress_unpack(codec, piece, cut, 1000, &plain),
                         ERR_OK);
        mem_free(piece);
    }
    for (size_t at = 0; at < packed.size; at++) {
        for (unsigned bit = 0; bit < 8; bit++) {
            packed.data[at] ^= (uint8_t)(1u << bit);
            buffer_clear(&plain);
            enum err status =
                compress_unpack(codec, packed.data, packed.size, 1000, &plain);
            ck_assert(status == ERR_OK || status == ERR_INVALID ||
                      status == ERR_TOO_LARGE);
            ck_assert_uint_le(plain.size, 1001);
            packed.data[at] ^= (uint8_t)(1u << bit);
        }
    }
    buffer_free(&packed);
    buffer_free(&plain);
}
END_TEST

/* Java's clients and Kafka's brokers put a frame around blocks. */
START_TEST(test_compress__framed_snappy)
{
    static const uint8_t framed[] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0,  0,
                                     0,    0,   1,   0,   0,   0,   1,   0,  0,
                                     0,    5,   3,   8,   'o', 'f', 'f', 0,  0,
                                     0,    6,   4,   12,  's', 'e', 't', 's'};
    struct buffer plain = {0};
    for (size_t cut = 0; cut <= sizeof framed; cut++) {
        buffer_clear(&plain);
        enum err status =
            compress_unpack(CODEC_SNAPPY, framed, cut, 100, &plain);
        /* it may end between its blocks */
        bool whole = cut == 16 || cut == 25 || cut == sizeof framed;
        ck_assert_int_eq(status == ERR_OK, whole);
    }
    ck_assert_uint_eq(plain.size, 7);
    ck_assert_mem_eq(plain.data, "offsets", 7);
    buffer_free(&plain);
}
END_TEST

START_TEST(test_compress__bare_snappy_and_bombs)
{
    static const uint8_t bare[] = {5, 4 << 2, 'h', 'e', 'l', 'l', 'o'};
    static const uint8_t bomb[] = {0xff, 0xff, 0xff, 0xff, 0x0f, 0};
    struct buffer plain = {0};
    ck_assert_int_eq(
        compress_unpack(CODEC_SNAPPY, bare, sizeof bare, 100, &plain), ERR_OK);
    ck_assert_uint_eq(plain.size, 5);
    ck_assert_mem_eq(plain.data, "hello", 5);
    ck_assert_int_eq(
        compress_unpack(CODEC_SNAPPY, bomb, sizeof bomb, 1 << 20, &plain),
        ERR_TOO_LARGE);
    ck_assert_str_eq(compress_name(4), "zstd");
    ck_assert_str_eq(compress_name(7), "unknown");
    buffer_free(&plain);
}
END_TEST

/* What Kafka's own reader refuses is known by the frame's flag, and read here.
 */
START_TEST(test_compress__linked_blocks)
{
    static uint8_t in[200000];
    LZ4F_preferences_t linked = {.frameInfo = {.blockMode = LZ4F_blockLinked}};
    struct buffer packed = {0}, plain = {0};
    size_t room = LZ4F_compressFrameBound(sizeof in, &linked);
    fill_text(in, sizeof in);
    size_t n = LZ4F_compressFrame(buffer_reserve(&packed, room), room, in,
                                  sizeof in, &linked);
    ck_assert(!LZ4F_isError(n));
    buffer_added(&packed, n);
    ck_assert(compress_is_linked(CODEC_LZ4, packed.data, packed.size));
    ck_assert(!compress_is_linked(CODEC_ZSTD, packed.data, packed.size));
    ck_assert(!compress_is_linked(CODEC_LZ4, packed.data, 4));
    ck_assert_int_eq(
        compress_unpack(CODEC_LZ4, packed.data, packed.size, sizeof in, &plain),
        ERR_OK);
    ck_assert_mem_eq(plain.data, in, sizeof in);
    buffer_free(&packed);
    buffer_free(&plain);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("batch");
    TCase *tc = tcase_create("batch");
    tcase_set_timeout(tc, 60);
    tcase_add_loop_test(tc, test_batch__build_and_read, 0, 5);
    tcase_add_test(tc, test_batch__golden_bytes);
    tcase_add_loop_test(tc, test_batch__damage_at_every_byte, 0, 5);
    tcase_add_loop_test(tc, test_batch__lies_with_a_right_crc, 0, 4);
    tcase_add_test(tc, test_batch__refusals);
    tcase_add_loop_test(tc, test_batch__keys_of_compacted_topics, 0, 5);
    tcase_add_test(tc, test_batch__stamp);
    tcase_add_loop_test(tc, test_batch__max_timestamp_corrected, 0, 20);
    tcase_add_test(tc, test_batch__sequence_wraps);
    tcase_add_loop_test(tc, test_batch__compressed_records, 0, 5);
    tcase_add_loop_test(tc, test_batch__payload_of_another_kind, 1, 5);
    tcase_add_loop_test(tc, test_batch__bombs, 1, 5);
    tcase_add_loop_test(tc, test_batch__repack, 0, 5);
    tcase_add_test(tc, test_compress__gzip_members);
    tcase_add_loop_test(tc, test_compress__round_trip_and_bound, 0, 5);
    tcase_add_test(tc, test_compress__linked_blocks);
    tcase_add_loop_test(tc, test_compress__damage, 1, 5);
    tcase_add_test(tc, test_compress__framed_snappy);
    tcase_add_test(tc, test_compress__bare_snappy_and_bombs);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
