/* Converting and cutting the batches of other clusters. */
#include "partition/record/foreign_batch.h"
#include "tests/unit/support/foreign_records.h"
#include "tests/unit/support/runner/test.h"

static int64_t expected_timestamp(const struct legacy *m, int64_t i)
{
    if (m->magic == 0) {
        return -1;
    }
    return m->append_time && m->codec != CODEC_NONE ? 500 : 100 + i;
}

/* Checks a converted batch that begins with message `i`. Returns the index of
 * the message after the batch. */
static int64_t check_converted(const struct legacy *m, const uint8_t *batch,
                               size_t size, int64_t i)
{
    struct batch_header h;
    struct batch_records r;
    struct batch_record record;
    ck_assert_int_eq(foreign_batch_check(batch, size, &h), ERR_OK);
    ck_assert_int_eq(batch_codec(&h), m->codec);
    ck_assert_int_eq(batch_records_open(&r, batch, size, 1 << 20), ERR_OK);
    for (; batch_records_next(&r, &record); i++) {
        ck_assert_int_eq(h.base_offset.v + record.offset_delta, 40 + 2 * i);
        ck_assert_int_eq(record.timestamp, expected_timestamp(m, i));
        ck_assert(record.key == NULL && record.value_size == 1 &&
                  record.value[0] == 'v');
    }
    batch_records_close(&r);
    return i;
}

TEST_CASE("foreign_batch", .timeout = 300);

TEST(test_foreign__old_messages_keep_offsets_and_timestamps, 0, 12)
{
    struct legacy m = {.offset = 40,
                       .n = 5,
                       .magic = _i >= 4,
                       .codec = (enum batch_codec)(_i % 4),
                       .append_time = _i >= 8};
    struct buffer in = {0}, out = {0};
    struct foreign_frame frame;
    const kafka_offset from = {41};
    size_t used;
    int64_t next = 1;
    legacy_add(&in, m);
    ck_assert_int_eq(
        legacy_messages_convert(in.data, in.size, from, &out, &used), ERR_OK);
    ck_assert_uint_eq(used, in.size);
    for (size_t at = 0; at < out.size; at += frame.size) {
        ck_assert_int_eq(
            foreign_frame_read(out.data + at, out.size - at, &frame), ERR_OK);
        next = check_converted(&m, out.data + at, frame.size, next);
    }
    ck_assert_int_eq(next, 5);
    in.data[in.size - 1] ^= 1;
    ck_assert_int_eq(
        legacy_messages_convert(in.data, in.size, from, &out, &used),
        ERR_CORRUPT);
    buffer_free(&in);
    buffer_free(&out);
}

TEST(test_foreign__a_cut_batch_stays_in_its_transaction)
{
    struct buffer in = {0}, out = {0};
    struct batch_header h;
    foreign_add(&in, (struct foreign){.offset = 10,
                                      .n = 4,
                                      .span = 6,
                                      .producer = 9,
                                      .sequence = 20,
                                      .attributes = BATCH_TRANSACTIONAL});
    ck_assert_int_eq(
        foreign_batch_cut(in.data, in.size, (kafka_offset){13}, &out), ERR_OK);
    ck_assert_int_eq(foreign_batch_check(out.data, out.size, &h), ERR_OK);
    ck_assert_int_eq(h.record_count, 1);
    ck_assert_int_eq(batch_last_offset(&h).v, 15);
    ck_assert_int_eq(h.base_sequence, 23);
    ck_assert_int_eq(h.attributes, BATCH_TRANSACTIONAL);
    buffer_free(&in);
    buffer_free(&out);
}

/* Compaction and share groups rely on the offsets of the records they read. */
TEST(test_foreign__readers_reject_offsets_out_of_order, 0, 3)
{
    /* Encoded offset deltas: -1, a duplicate, and a delta that is too large. */
    static const uint8_t zigzag[] = {1, 2, 4};
    struct buffer in = {0};
    struct batch_records r;
    struct batch_record record;
    foreign_add(&in, (struct foreign){.n = 2});
    in.data[BATCH_HEADER_SIZE + 3] = zigzag[_i];
    ck_assert_int_eq(batch_records_open(&r, in.data, in.size, 0), ERR_OK);
    while (batch_records_next(&r, &record)) {
        ck_assert_int_eq(record.offset_delta, 1);
    }
    ck_assert_int_eq(r.status, ERR_INVALID);
    batch_records_close(&r);
    buffer_free(&in);
}
