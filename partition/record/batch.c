#include "partition/record/batch.h"

#include <string.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "partition/record/condition.h"
#include "partition/limits.h"

_Static_assert(BATCH_HEADER_SIZE == 57 + 4, "header ends with the count");
#define LENGTH_MIN (BATCH_HEADER_SIZE - BATCH_LOG_OVERHEAD)
#define VARLONG_MAX 10 /* bytes of a varint of 64 bits */

enum err batch_header_read(const uint8_t *data, size_t size,
                           struct batch_header *out)
{
    if (size < BATCH_HEADER_SIZE) {
        return ERR_INVALID;
    }
    out->base_offset.v = get_i64(data);
    out->length = get_i32(data + 8);
    out->leader_epoch = get_i32(data + 12);
    out->magic = (int8_t)data[16];
    out->crc = get_u32(data + 17);
    out->attributes = get_i16(data + 21);
    out->last_offset_delta = get_i32(data + 23);
    out->base_timestamp = get_i64(data + 27);
    out->max_timestamp = get_i64(data + 35);
    out->producer_id = get_i64(data + 43);
    out->producer_epoch = get_i16(data + 51);
    out->base_sequence = get_i32(data + 53);
    out->record_count = get_i32(data + 57);
    if (out->length < LENGTH_MIN ||
        out->length > INT32_MAX - BATCH_LOG_OVERHEAD) {
        return ERR_INVALID;
    }
    return ERR_OK;
}

void batch_header_write(const struct batch_header *h, uint8_t *data)
{
    put_i64(data, h->base_offset.v);
    put_i32(data + 8, h->length);
    put_i32(data + 12, h->leader_epoch);
    data[16] = (uint8_t)h->magic;
    put_u32(data + 17, h->crc);
    put_i16(data + 21, h->attributes);
    put_i32(data + 23, h->last_offset_delta);
    put_i64(data + 27, h->base_timestamp);
    put_i64(data + 35, h->max_timestamp);
    put_i64(data + 43, h->producer_id);
    put_i16(data + 51, h->producer_epoch);
    put_i32(data + 53, h->base_sequence);
    put_i32(data + 57, h->record_count);
}

uint32_t batch_crc(const uint8_t *batch, size_t size)
{
    ASSERT(size >= BATCH_HEADER_SIZE);
    return crc32c(0, batch + BATCH_CRC_FROM, size - BATCH_CRC_FROM);
}

bool batch_is_whole(const uint8_t *batch, size_t size)
{
    struct batch_header h;
    return batch_header_read(batch, size, &h) == ERR_OK &&
           batch_size(&h) == size && h.magic == BATCH_MAGIC &&
           batch_crc(batch, size) == h.crc;
}

void batch_write_empty(kafka_offset offset, int32_t last_offset_delta,
                       int32_t leader_epoch, uint8_t out[BATCH_HEADER_SIZE])
{
    const struct batch_header h = {
        .base_offset = offset,
        .last_offset_delta = last_offset_delta,
        .length = BATCH_HEADER_SIZE - BATCH_LOG_OVERHEAD,
        .leader_epoch = leader_epoch,
        .magic = BATCH_MAGIC,
        .base_timestamp = -1,
        .max_timestamp = -1,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
    };
    batch_header_write(&h, out);
    put_u32(out + 17, batch_crc(out, BATCH_HEADER_SIZE));
}

/* ---- records ------------------------------------------------------------- */
/* Zigzag varint of at most 64 bits; false when it does not end in time. */
static bool read_varlong(const uint8_t **at, const uint8_t *end, int64_t *out)
{
    uint64_t v = 0;
    const uint8_t *p = *at;
    if (p < end && *p < 0x80) { /* nearly always */
        *at = p + 1;
        *out = (int64_t)(*p >> 1) ^ -(int64_t)(*p & 1);
        return true;
    }
    for (unsigned shift = 0; shift < 64 && p < end; shift += 7) {
        uint8_t byte = *p++;
        v |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            *at = p;
            *out = (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
            return true;
        }
    }
    return false;
}

static bool read_varint(const uint8_t **at, const uint8_t *end, int32_t *out)
{
    int64_t v;
    if (!read_varlong(at, end, &v) || v < INT32_MIN || v > INT32_MAX) {
        return false;
    }
    *out = (int32_t)v;
    return true;
}

/* Length and that many bytes; -1 gives NULL. */
static bool read_bytes(const uint8_t **at, const uint8_t *end,
                       const uint8_t **data, int32_t *size)
{
    if (!read_varint(at, end, size) || *size < -1) {
        return false;
    }
    *data = NULL;
    if (*size >= 0) {
        if (*size > end - *at) {
            return false;
        }
        *data = *at;
        *at += *size;
    }
    return true;
}

static bool read_record_header(const uint8_t **at, const uint8_t *end,
                               struct record_header *out)
{
    return read_bytes(at, end, &out->key, &out->key_size) &&
           out->key_size >= 0 &&
           read_bytes(at, end, &out->value, &out->value_size);
}

/* One record; false when its bytes do not make one. */
static bool read_record(const uint8_t **at, const uint8_t *end,
                        struct batch_record *out)
{
    int32_t length;
    if (!read_varint(at, end, &length) || length < 1 || length > end - *at) {
        return false;
    }
    end = *at + length;
    (*at)++; /* the record's attributes; no bit has a meaning */
    if (!read_varlong(at, end, &out->timestamp) ||
        !read_varint(at, end, &out->offset_delta) ||
        !read_bytes(at, end, &out->key, &out->key_size) ||
        !read_bytes(at, end, &out->value, &out->value_size) ||
        !read_varint(at, end, &out->n_headers) || out->n_headers < 0) {
        return false;
    }
    out->headers = *at;
    for (int32_t i = 0; i < out->n_headers; i++) {
        struct record_header header;
        if (!read_record_header(at, end, &header)) {
            return false;
        }
    }
    out->headers_size = (size_t)(*at - out->headers);
    return *at == end;
}

bool batch_record_header(const struct batch_record *record, const uint8_t **at,
                         struct record_header *out)
{
    const uint8_t *end = record->headers + record->headers_size;
    return *at < end && read_record_header(at, end, out);
}

enum err batch_records_open(struct batch_records *r, const uint8_t *batch,
                            size_t size, size_t limit)
{
    memset(r, 0, sizeof *r);
    r->status = batch_header_read(batch, size, &r->header);
    if (r->status == ERR_OK && batch_size(&r->header) != size) {
        r->status = ERR_INVALID;
    }
    if (r->status != ERR_OK) {
        return r->status;
    }
    const uint8_t *section = batch + BATCH_HEADER_SIZE;
    size_t section_size = size - BATCH_HEADER_SIZE;
    int codec = batch_codec(&r->header);
    r->left = r->header.record_count;
    if (codec == CODEC_NONE || r->left == 0) {
        r->at = section;
        r->end = section + section_size;
        return ERR_OK;
    }
    if (codec > CODEC_ZSTD) {
        r->status = ERR_UNSUPPORTED;
        return r->status;
    }
    r->status = compress_unpack((enum batch_codec)codec, section, section_size,
                                limit, &r->plain);
    if (r->status == ERR_OK && r->plain.size > 0) {
        r->at = r->plain.data;
        r->end = r->plain.data + r->plain.size;
    }
    return r->status;
}

bool batch_records_next(struct batch_records *r, struct batch_record *out)
{
    if (r->status != ERR_OK) {
        return false;
    }
    if (r->left <= 0 || !read_record(&r->at, r->end, out)) {
        r->status = r->left == 0 && r->at == r->end ? ERR_OK : ERR_INVALID;
        r->left = r->status == ERR_OK ? 0 : -1;
        return false;
    }
    r->left--;
    if (out->offset_delta < r->next_delta ||
        out->offset_delta > r->header.last_offset_delta) {
        r->status = ERR_INVALID;
        return false;
    }
    r->next_delta = (int64_t)out->offset_delta + 1;
    if ((r->header.attributes & BATCH_APPEND_TIME) != 0) {
        out->timestamp = r->header.max_timestamp;
    } else if (__builtin_add_overflow(out->timestamp, r->header.base_timestamp,
                                      &out->timestamp)) {
        r->status = ERR_INVALID;
        return false;
    }
    return true;
}

void batch_records_close(struct batch_records *r)
{
    buffer_free(&r->plain);
}

/* ---- validation ---------------------------------------------------------- */
static bool refuse(struct batch_verdict *out, enum kafka_error error,
                   const char *message)
{
    out->error = error;
    out->message = message;
    return false;
}

static bool timestamp_fits(int64_t timestamp, const struct batch_limits *limits)
{
    int64_t age;
    if (timestamp == -1) {
        return true; /* the client gave none */
    }
    if (__builtin_sub_overflow(limits->now_ms, timestamp, &age)) {
        return false;
    }
    return age <= limits->timestamp_before_max_ms &&
           -age <= limits->timestamp_after_max_ms;
}

/* What the header alone tells, before the CRC is paid for. */
static bool validate_frame(const uint8_t *batch, size_t size,
                           const struct batch_limits *limits,
                           struct batch_header *h, struct batch_verdict *out)
{
    if (size >= 17 && batch[16] != BATCH_MAGIC) {
        return refuse(out,
                      batch[16] < BATCH_MAGIC ? KAFKA_INVALID_RECORD
                                              : KAFKA_CORRUPT_MESSAGE,
                      "Only record batches in message format v2 (magic 2) are "
                      "supported; upgrade the client");
    }
    if (batch_header_read(batch, size, h) != ERR_OK) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "Record batch is shorter than its header");
    }
    if (batch_size(h) < size) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "Exactly one record batch per partition is accepted");
    }
    if (batch_size(h) > size) {
        return refuse(out, KAFKA_INVALID_RECORD, "Record batch is truncated");
    }
    if (size > (size_t)limits->max_message_bytes) {
        return refuse(
            out, KAFKA_MESSAGE_TOO_LARGE,
            "Record batch is larger than max.message.bytes (which is capped at "
            "32 MiB); send smaller batches, or raise max.message.bytes");
    }
    if (size > (size_t)limits->segment_bytes) {
        return refuse(out, KAFKA_RECORD_LIST_TOO_LARGE,
                      "Record batch is larger than segment.bytes; send smaller "
                      "batches, or raise segment.bytes");
    }
    return true;
}

static bool validate_header(const struct batch_header *h,
                            const struct batch_limits *limits,
                            struct batch_verdict *out)
{
    int codec = batch_codec(h);
    if ((h->attributes & BATCH_CONTROL) != 0) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "Clients may not write control records");
    }
    if ((h->attributes & BATCH_TRANSACTIONAL) != 0 && !limits->transactions) {
        return refuse(out, KAFKA_INVALID_TXN_STATE,
                      "Transactions are not available until the cluster "
                      "upgrade is finalized (flotilla cluster finalize)");
    }
    if ((h->attributes & BATCH_TRANSACTIONAL) != 0 && h->producer_id < 0) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "A transactional record batch must have a producer id");
    }
    if (codec > CODEC_ZSTD) {
        return refuse(out, KAFKA_UNSUPPORTED_COMPRESSION_TYPE,
                      "Unknown compression codec");
    }
    if (codec == CODEC_ZSTD && limits->api_version < 7) {
        return refuse(out, KAFKA_UNSUPPORTED_COMPRESSION_TYPE,
                      "zstd compression requires Produce version 7 or newer");
    }
    if (h->base_offset.v != 0) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "Base offset of a produced batch must be 0");
    }
    if (h->record_count <= 0 || h->last_offset_delta != h->record_count - 1) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "The record count of the batch does not match its last "
                      "offset delta");
    }
    if (h->producer_id >= 0 &&
        ((h->base_sequence < 0 && !limits->own) || h->producer_epoch < 0)) {
        return refuse(out, KAFKA_INVALID_RECORD,
                      "A record batch with a producer id must have a producer "
                      "epoch and a base sequence");
    }
    if (h->producer_id < -1) {
        return refuse(out, KAFKA_INVALID_RECORD, "Invalid producer id");
    }
    if (!limits->append_time && (h->attributes & BATCH_APPEND_TIME) != 0) {
        return refuse(out, KAFKA_INVALID_TIMESTAMP,
                      "Producers may not set the timestamp type to "
                      "LogAppendTime");
    }
    return true;
}

/* ---- validation of records ----------------------------------------------- */
/* Room for what is unpacked at a time: some blocks of every codec, and little
 * enough to stay in a processor's cache. */
#define WINDOW_BYTES ((size_t)256 << 10)

/* Records that come piece by piece. */
struct scan {
    struct unpack source;
    bool packed; /* else the batch itself is read */
    struct buffer *window;
    const uint8_t *at, *end; /* what is there of them */
    size_t plain, plain_max;
};

static enum err scan_begin(struct scan *s, const uint8_t *batch, size_t size,
                           int codec, size_t plain_max, struct buffer *window)
{
    memset(s, 0, sizeof *s);
    s->at = batch + BATCH_HEADER_SIZE;
    s->end = batch + size;
    s->plain_max = plain_max;
    s->window = window;
    s->packed = codec != CODEC_NONE;
    if (!s->packed) {
        return ERR_OK;
    }
    enum err status = unpack_begin(&s->source, (enum batch_codec)codec, s->at,
                                   (size_t)(s->end - s->at));
    s->at = s->end = NULL;
    return status;
}

static void scan_end(struct scan *s)
{
    if (s->packed) {
        unpack_end(&s->source);
    }
    if (s->window->capacity > 2 * WINDOW_BYTES) {
        buffer_free(s->window); /* there was a record of that size */
    }
}

/* Unpacks more behind what is not read yet. ERR_NOT_FOUND: that was all. */
static enum err scan_more(struct scan *s)
{
    size_t left = (size_t)(s->end - s->at), made;
    struct buffer *w = s->window;
    if (!s->packed) {
        return ERR_NOT_FOUND;
    }
    if (left > LIMIT_BATCH_PLAIN) {
        return ERR_TOO_LARGE; /* a single record */
    }
    if (left > 0 && s->at != w->data) {
        memmove(w->data, s->at, left);
    }
    buffer_clear(w);
    buffer_added(w, left);
    size_t room = left < WINDOW_BYTES ? WINDOW_BYTES : left;
    uint8_t *to = buffer_reserve(w, room);
    enum err status = unpack_next(&s->source, to, room, &made);
    s->at = w->data;
    s->end = to + made;
    s->plain += made;
    if (status != ERR_OK) {
        return status;
    }
    return s->plain > s->plain_max ? ERR_TOO_LARGE
           : made == 0             ? ERR_NOT_FOUND
                                   : ERR_OK;
}

/* Is the next record there to its end, or is it none whatever follows? */
static bool scan_has_record(const struct scan *s)
{
    const uint8_t *at = s->at;
    int32_t length;
    return read_varint(&at, s->end, &length) ? length <= s->end - at
                                             : s->end - at >= VARLONG_MAX;
}

static enum err scan_record(struct scan *s, struct batch_record *out)
{
    enum err status = ERR_OK;
    while (status == ERR_OK && !scan_has_record(s)) {
        status = scan_more(s);
    }
    if (status != ERR_OK) {
        return status == ERR_NOT_FOUND ? ERR_INVALID : status;
    }
    return read_record(&s->at, s->end, out) ? ERR_OK : ERR_INVALID;
}

/* Nothing may follow the last record. */
static enum err scan_rest(struct scan *s)
{
    enum err status = s->at == s->end ? scan_more(s) : ERR_OK;
    return status == ERR_NOT_FOUND ? ERR_OK
           : status == ERR_OK      ? ERR_INVALID
                                   : status;
}

/* Notes a record that the batch is refused for; the first one says why. */
static void refuse_record(struct batch_verdict *out, enum kafka_error error,
                          int32_t record, const char *message)
{
    int32_t n = out->n_bad_records;
    if (n == 0) {
        refuse(out, error, message);
    }
    if (n == LIMIT_RECORD_ERRORS) {
        return;
    }
    if ((n & (n - 1)) == 0) { /* full: 0, 1, 2, 4, ... */
        size_t capacity = n == 0 ? 1 : 2 * (size_t)n;
        out->bad_records =
            mem_realloc(out->bad_records, capacity * sizeof *out->bad_records);
    }
    out->bad_records[out->n_bad_records++] = record;
}

static void validate_record(const struct batch_record *record, int32_t i,
                            const struct batch_limits *limits,
                            struct batch_verdict *out)
{
    if (record->offset_delta != i) {
        refuse_record(
            out, KAFKA_INVALID_RECORD, i,
            "The offset deltas in the record batch are not consecutive from 0");
    } else if (limits->needs_keys && record->key == NULL) {
        refuse_record(out, KAFKA_INVALID_RECORD, i,
                      "Compacted topic cannot accept message without key in "
                      "topic partition");
    } else if (!limits->append_time &&
               !timestamp_fits(record->timestamp, limits)) {
        refuse_record(out, KAFKA_INVALID_TIMESTAMP, i,
                      "Record timestamp is out of the range allowed by "
                      "message.timestamp.before.max.ms and "
                      "message.timestamp.after.max.ms");
    }
}

static void validate_condition(const struct batch_record *record, int32_t i,
                               const struct condition_rules *rules,
                               struct batch_verdict *out)
{
    struct record_condition condition;
    const char *problem =
        condition_read(record, &out->header, rules, &condition);
    /* Not INVALID_RECORD, which makes a writer read again and retry. */
    if (problem != NULL && out->n_bad_records == 0) {
        refuse_record(out, KAFKA_INVALID_REQUEST, i, problem);
    }
    if (out->conditions != NULL) {
        out->conditions[i] = condition;
        out->has_conditions |= condition_is_set(&condition);
    }
}

static enum err validate_scan(struct scan *s, const struct batch_header *h,
                              const struct batch_limits *limits,
                              struct batch_verdict *out)
{
    struct batch_record record;
    bool reads_conditions = limits->conditions.mode != CONDITIONS_OFF;
    out->max_timestamp = -1;
    if (reads_conditions && h->record_count <= LIMIT_CONDITION_RECORDS) {
        out->conditions =
            mem_alloc((size_t)h->record_count * sizeof *out->conditions);
    }
    for (int32_t i = 0; i < h->record_count; i++) {
        enum err status = scan_record(s, &record);
        if (status != ERR_OK) {
            return status;
        }
        if (__builtin_add_overflow(record.timestamp, h->base_timestamp,
                                   &record.timestamp)) {
            return ERR_INVALID;
        }
        if (record.timestamp > out->max_timestamp) {
            out->max_timestamp = record.timestamp;
        }
        if (reads_conditions) {
            validate_condition(&record, i, &limits->conditions, out);
        }
        if (out->error != KAFKA_INVALID_REQUEST) {
            validate_record(&record, i, limits, out);
        }
    }
    return scan_rest(s);
}

static void forget_bad_records(struct batch_verdict *out)
{
    mem_free(out->bad_records);
    out->bad_records = NULL;
    out->n_bad_records = 0;
}

static bool validate_records(const uint8_t *batch, size_t size,
                             const struct batch_header *h,
                             const struct batch_limits *limits,
                             size_t plain_max, struct buffer *window,
                             struct batch_verdict *out)
{
    struct scan s;
    enum err status =
        scan_begin(&s, batch, size, batch_codec(h), plain_max, window);
    if (status == ERR_OK) {
        status = validate_scan(&s, h, limits, out);
    }
    out->plain_bytes = s.plain;
    scan_end(&s);
    if (status == ERR_OK) {
        return true;
    }
    forget_bad_records(out);
    mem_free(out->conditions);
    out->conditions = NULL;
    if (status == ERR_TOO_LARGE) {
        refuse(out, KAFKA_MESSAGE_TOO_LARGE,
               "The decompressed records are too large to validate; send "
               "smaller batches");
        return plain_max >= LIMIT_BATCH_CHECKED;
    }
    refuse(out, KAFKA_INVALID_RECORD,
           "Records are malformed, or cannot be decompressed");
    return true;
}

bool batch_validate(const uint8_t *batch, size_t size,
                    const struct batch_limits *limits, size_t plain_max,
                    struct buffer *window, struct batch_verdict *out)
{
    memset(out, 0, sizeof *out);
    out->error = KAFKA_NONE;
    struct batch_header *h = &out->header;
    if (!validate_frame(batch, size, limits, h, out)) {
        return true;
    }
    if (batch_crc(batch, size) != h->crc) {
        refuse(out, KAFKA_CORRUPT_MESSAGE,
               "Record batch is corrupt: its CRC does not match");
        return true;
    }
    return !validate_header(h, limits, out) ||
           validate_records(batch, size, h, limits, plain_max, window, out);
}

void batch_stamp(const uint8_t *batch, size_t size, kafka_offset base_offset,
                 int32_t leader_epoch, int64_t append_time_ms,
                 int64_t max_timestamp, uint8_t header[BATCH_HEADER_SIZE])
{
    ASSERT(size >= BATCH_HEADER_SIZE && base_offset.v >= 0);
    memcpy(header, batch, BATCH_HEADER_SIZE);
    put_i64(header, base_offset.v);
    put_i32(header + 12, leader_epoch);
    int16_t attributes = get_i16(header + 21);
    int64_t newest = max_timestamp;
    if (append_time_ms >= 0) {
        attributes |= BATCH_APPEND_TIME;
        newest = append_time_ms;
    }
    if (attributes == get_i16(header + 21) && newest == get_i64(header + 35)) {
        return;
    }
    put_i16(header + 21, attributes);
    put_i64(header + 35, newest);
    uint32_t crc =
        crc32c(0, header + BATCH_CRC_FROM, BATCH_HEADER_SIZE - BATCH_CRC_FROM);
    put_u32(header + 17,
            crc32c(crc, batch + BATCH_HEADER_SIZE, size - BATCH_HEADER_SIZE));
}

enum err batch_repack(const uint8_t *batch, size_t size, enum batch_codec codec,
                      int level, struct buffer *out)
{
    struct buffer plain = {0};
    int now = get_i16(batch + 21) & BATCH_CODEC_MASK;
    const uint8_t *section = batch + BATCH_HEADER_SIZE;
    size_t section_size = size - BATCH_HEADER_SIZE;
    ASSERT(size >= BATCH_HEADER_SIZE && now <= CODEC_ZSTD);
    enum err status = compress_unpack((enum batch_codec)now, section,
                                      section_size, LIMIT_BATCH_PLAIN, &plain);
    buffer_clear(out);
    buffer_append(out, batch, BATCH_HEADER_SIZE);
    if (status == ERR_OK) {
        status = compress_pack_at(codec, level, plain.data, plain.size, out);
    }
    buffer_free(&plain);
    if (status != ERR_OK || out->size > INT32_MAX) {
        return status != ERR_OK ? status : ERR_TOO_LARGE;
    }
    put_i32(out->data + 8, (int32_t)(out->size - BATCH_LOG_OVERHEAD));
    put_i16(out->data + 21,
            (int16_t)((get_i16(batch + 21) & ~BATCH_CODEC_MASK) | (int)codec));
    put_u32(out->data + 17, batch_crc(out->data, out->size));
    return ERR_OK;
}

/* ---- building ------------------------------------------------------------ */
static size_t put_varlong(uint8_t *to, int64_t value)
{
    uint64_t v = ((uint64_t)value << 1) ^ (uint64_t)(value >> 63);
    size_t n = 0;
    while (v >= 0x80) {
        to[n++] = (uint8_t)(v | 0x80);
        v >>= 7;
    }
    to[n++] = (uint8_t)v;
    return n;
}

static void append_varlong(struct buffer *b, int64_t value)
{
    buffer_added(b, put_varlong(buffer_reserve(b, VARLONG_MAX), value));
}

static void append_bytes(struct buffer *b, const void *data, int32_t size)
{
    append_varlong(b, size);
    if (size > 0) {
        buffer_append(b, data, (size_t)size);
    }
}

void batch_builder_init(struct batch_builder *b, enum batch_codec codec)
{
    memset(b, 0, sizeof *b);
    b->codec = codec;
    b->producer_id = -1;
    b->producer_epoch = -1;
    b->base_sequence = -1;
}

void batch_builder_free(struct batch_builder *b)
{
    buffer_free(&b->records);
    buffer_free(&b->out);
}

void batch_builder_add(struct batch_builder *b, int64_t timestamp_ms,
                       const void *key, int32_t key_size, const void *value,
                       int32_t value_size, const struct record_header *headers,
                       int32_t n_headers)
{
    struct buffer body;
    static const uint8_t attributes = 0;
    if (b->count == 0) {
        buffer_clear(&b->records);
        b->base_timestamp = b->max_timestamp = timestamp_ms;
    }
    buffer_init(&body);
    buffer_append(&body, &attributes, 1);
    append_varlong(&body, timestamp_ms - b->base_timestamp);
    append_varlong(&body, b->count);
    append_bytes(&body, key, key_size);
    append_bytes(&body, value, value_size);
    append_varlong(&body, n_headers);
    for (int32_t i = 0; i < n_headers; i++) {
        append_bytes(&body, headers[i].key, headers[i].key_size);
        append_bytes(&body, headers[i].value, headers[i].value_size);
    }
    ASSERT(body.size <= INT32_MAX);
    append_varlong(&b->records, (int64_t)body.size);
    buffer_append(&b->records, body.data, body.size);
    buffer_free(&body);
    b->count++;
    if (timestamp_ms > b->max_timestamp) {
        b->max_timestamp = timestamp_ms;
    }
}

size_t batch_builder_bytes(const struct batch_builder *b)
{
    return b->count == 0 ? 0 : b->records.size;
}

enum err batch_builder_finish(struct batch_builder *b, const uint8_t **batch,
                              size_t *size)
{
    ASSERT(b->count > 0);
    buffer_clear(&b->out);
    buffer_reserve(&b->out, BATCH_HEADER_SIZE);
    buffer_added(&b->out, BATCH_HEADER_SIZE);
    enum err status =
        compress_pack(b->codec, b->records.data, b->records.size, &b->out);
    if (status != ERR_OK) {
        return status;
    }
    if (b->out.size > INT32_MAX) {
        return ERR_TOO_LARGE;
    }
    struct batch_header h = {
        .base_offset = {0},
        .length = (int32_t)(b->out.size - BATCH_LOG_OVERHEAD),
        .leader_epoch = -1,
        .magic = BATCH_MAGIC,
        .attributes = (int16_t)(b->attributes | (int16_t)b->codec),
        .last_offset_delta = b->count - 1,
        .base_timestamp = b->base_timestamp,
        .max_timestamp = b->max_timestamp,
        .producer_id = b->producer_id,
        .producer_epoch = b->producer_epoch,
        .base_sequence = b->base_sequence,
        .record_count = b->count,
    };
    batch_header_write(&h, b->out.data);
    put_u32(b->out.data + 17, batch_crc(b->out.data, b->out.size));
    b->count = 0;
    *batch = b->out.data;
    *size = b->out.size;
    return ERR_OK;
}

/* ---- taking records out -------------------------------------------------- */
void batch_rewrite_begin(struct batch_rewriter *w,
                         const struct batch_header *original, int64_t horizon)
{
    buffer_clear(&w->records);
    w->header = *original;
    w->header.record_count = 0;
    w->header.attributes &= ~BATCH_TRANSACTIONAL;
    w->newest = -1;
    if (horizon >= 0) {
        w->header.attributes |= BATCH_DELETE_HORIZON;
        w->header.base_timestamp = horizon;
    }
}

void batch_rewrite_keep_transaction(struct batch_rewriter *w,
                                    const struct batch_header *original)
{
    if ((original->attributes & BATCH_TRANSACTIONAL) != 0) {
        w->header.attributes |= BATCH_TRANSACTIONAL;
    }
}

bool batch_rewrite_keep(struct batch_rewriter *w,
                        const struct batch_record *record)
{
    static const uint8_t attributes = 0;
    uint8_t head[3 * VARLONG_MAX];
    int64_t delta;
    struct buffer *to = &w->records;
    if (__builtin_sub_overflow(record->timestamp, w->header.base_timestamp,
                               &delta)) {
        return false;
    }
    size_t n = put_varlong(head, delta);
    n += put_varlong(head + n, record->offset_delta);
    /* The length comes first, so it is counted before it is written. */
    uint8_t key_size[VARLONG_MAX], value_size[VARLONG_MAX];
    uint8_t count[VARLONG_MAX];
    size_t key_n = put_varlong(key_size, record->key_size);
    size_t value_n = put_varlong(value_size, record->value_size);
    size_t count_n = put_varlong(count, record->n_headers);
    size_t key = record->key_size > 0 ? (size_t)record->key_size : 0;
    size_t value = record->value_size > 0 ? (size_t)record->value_size : 0;
    size_t size =
        1 + n + key_n + key + value_n + value + count_n + record->headers_size;
    append_varlong(to, (int64_t)size);
    buffer_append(to, &attributes, 1);
    buffer_append(to, head, n);
    buffer_append(to, key_size, key_n);
    buffer_append(to, record->key, key);
    buffer_append(to, value_size, value_n);
    buffer_append(to, record->value, value);
    buffer_append(to, count, count_n);
    buffer_append(to, record->headers, record->headers_size);
    w->header.record_count++;
    if (record->timestamp > w->newest) {
        w->newest = record->timestamp;
    }
    return true;
}

enum err batch_rewrite_finish(struct batch_rewriter *w, const uint8_t **batch,
                              size_t *size)
{
    struct batch_header *h = &w->header;
    enum err status = ERR_OK;
    buffer_clear(&w->out);
    buffer_reserve(&w->out, BATCH_HEADER_SIZE);
    buffer_added(&w->out, BATCH_HEADER_SIZE);
    if (h->record_count == 0) {
        h->attributes &= ~BATCH_CODEC_MASK; /* nothing is compressed */
    } else {
        status = compress_pack((enum batch_codec)batch_codec(h),
                               w->records.data, w->records.size, &w->out);
        if ((h->attributes & BATCH_APPEND_TIME) == 0) {
            h->max_timestamp = w->newest;
        }
    }
    if (status == ERR_OK && w->out.size > INT32_MAX) {
        status = ERR_TOO_LARGE;
    }
    if (status != ERR_OK) {
        return status;
    }
    h->length = (int32_t)(w->out.size - BATCH_LOG_OVERHEAD);
    batch_header_write(h, w->out.data);
    h->crc = batch_crc(w->out.data, w->out.size);
    put_u32(w->out.data + 17, h->crc);
    *batch = w->out.data;
    *size = w->out.size;
    return ERR_OK;
}

void batch_rewriter_free(struct batch_rewriter *w)
{
    buffer_free(&w->records);
    buffer_free(&w->out);
}
