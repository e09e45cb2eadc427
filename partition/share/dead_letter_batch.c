#include "partition/share/dead_letter_batch.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "partition/limits.h"

/* Upper bounds of the varints around a record and around a header. */
#define RECORD_OVERHEAD 24
#define HEADER_OVERHEAD 3
#define N_HEADERS 8
#define NUMBER_SIZE 24
/* A batch ends at this size, even if its topic allows more. With the smallest
 * wal.file.bytes, a broker rejects batches above 512 KiB. */
#define BATCH_BYTES_WANTED (256 << 10)

/* Finds the original records, by ascending offset. */
struct cursor {
    const struct share_batch *batch;
    struct batch_records records;
    struct batch_record record;
    bool open, has_record;
};

static void cursor_close(struct cursor *c)
{
    if (c->open) {
        batch_records_close(&c->records);
    }
    c->open = false;
}

/* Returns the record at `offset`, which must be within the batches that were
 * read. Returns NULL if the record cannot be read. */
static const struct batch_record *cursor_seek(struct cursor *c, int64_t offset)
{
    for (; c->batch->last < offset; c->batch++) {
        cursor_close(c);
    }
    int64_t delta = offset - c->batch->first;
    if (!c->open) {
        c->open = true;
        c->has_record =
            batch_records_open(&c->records, c->batch->data, c->batch->size,
                               LIMIT_BATCH_PLAIN) == ERR_OK &&
            batch_records_next(&c->records, &c->record);
    }
    while (c->has_record && c->record.offset_delta < delta) {
        c->has_record = batch_records_next(&c->records, &c->record);
    }
    return c->has_record && c->record.offset_delta == delta ? &c->record : NULL;
}

static struct record_header header(const char *key, struct wire_str value)
{
    return (struct record_header){(const uint8_t *)key, (int32_t)strlen(key),
                                  (const uint8_t *)value.p, value.n};
}

static struct wire_str decimal(char text[NUMBER_SIZE], int64_t value)
{
    snprintf(text, NUMBER_SIZE, "%" PRId64, value);
    return wire_str_of(text);
}

static uint32_t checksum_bytes(uint32_t crc, struct wire_bytes bytes)
{
    return bytes.n > 0 ? crc32c(crc, bytes.p, (size_t)bytes.n) : crc;
}

uint32_t dead_letter_checksum(int64_t timestamp, struct wire_bytes key,
                              struct wire_bytes value)
{
    uint8_t head[12];
    put_i64(head, timestamp);
    put_i32(head + 8, key.n > 0 ? key.n : 0);
    return checksum_bytes(checksum_bytes(crc32c(0, head, sizeof head), key),
                          value);
}

static uint32_t checksum_of(const struct batch_record *r)
{
    return dead_letter_checksum(r->timestamp,
                                (struct wire_bytes){r->key, r->key_size},
                                (struct wire_bytes){r->value, r->value_size});
}

/* Adds the dead letter for offset r->first, unless the batch would exceed
 * `max_bytes`. A non-empty `note` says why the key and value are omitted. */
static bool add_letter(struct dead_letter_batch *b, const struct share_range *r,
                       const struct batch_record *original, const char *note,
                       int64_t max_bytes)
{
    static const struct batch_record empty = {.key_size = -1, .value_size = -1};
    const struct batch_record *from =
        original != NULL && b->copies && note[0] == '\0' ? original : &empty;
    int n_headers = original != NULL ? N_HEADERS : N_HEADERS - 1;
    char partition[NUMBER_SIZE], offset[NUMBER_SIZE], count[NUMBER_SIZE];
    char checksum[NUMBER_SIZE], message[160];
    snprintf(message, sizeof message, "%s%s",
             r->state == DELIVERY_REJECTED
                 ? "The consumer rejected the record."
                 : "The record reached the delivery count limit.",
             note);
    const struct record_header headers[N_HEADERS] = {
        header("__dlq.errors.topic", wire_str_of(b->topic)),
        header("__dlq.errors.partition", decimal(partition, b->partition)),
        header("__dlq.errors.offset", decimal(offset, r->first)),
        header("__dlq.errors.group", b->group),
        header("__dlq.errors.delivery.count", decimal(count, r->count)),
        header("__dlq.errors.message", wire_str_of(message)),
        header("__dlq.errors.topic.id", wire_str_of(b->topic_id)),
        header("__dlq.errors.checksum",
               decimal(checksum, original != NULL ? checksum_of(original) : 0)),
    };
    int64_t size = (int64_t)batch_builder_bytes(&b->builder) +
                   BATCH_HEADER_SIZE + RECORD_OVERHEAD +
                   share_max(from->key_size, 0) +
                   share_max(from->value_size, 0);
    for (int i = 0; i < n_headers; i++) {
        size += HEADER_OVERHEAD + headers[i].key_size + headers[i].value_size;
    }
    if (size > max_bytes) {
        return false;
    }
    batch_builder_add(&b->builder, b->wall_ms, from->key, from->key_size,
                      from->value, from->value_size, headers, n_headers);
    b->last = r->first;
    return true;
}

/* Adds one failed record. Returns false if it must wait for the next batch. */
static bool add_record(struct dead_letter_batch *b, struct cursor *c,
                       const struct share_range *r)
{
    const struct batch_record *original = NULL;
    const char *note = "";
    if (b->originals != NULL) {
        if (r->first >= b->originals->end) {
            return false;
        }
        original = c->batch != NULL ? cursor_seek(c, r->first) : NULL;
        note = original != NULL || !b->copies
                   ? ""
                   : " It was no longer available to copy.";
    }
    if (b->last >= 0) {
        return add_letter(b, r, original, note,
                          share_min(b->max_bytes, BATCH_BYTES_WANTED));
    }
    return add_letter(b, r, original, note, b->max_bytes) ||
           add_letter(b, r, original, " It was too large to copy.", INT64_MAX);
}

void dead_letter_batch_build(struct dead_letter_batch *b)
{
    struct cursor c = {.batch =
                           b->originals != NULL ? b->originals->batches : NULL};
    bool more = true;
    b->last = -1;
    batch_builder_init(&b->builder, CODEC_NONE);
    for (uint32_t i = 0; more && i < b->failed.n; i++) {
        for (struct share_range r = b->failed.at[i]; more && r.first <= r.last;
             r.first++) {
            more = add_record(b, &c, &r);
        }
    }
    cursor_close(&c);
    size_t size;
    enum err status = batch_builder_finish(&b->builder, &b->bytes.p, &size);
    ASSERT(status == ERR_OK); /* only compression can fail */
    b->bytes.n = (int32_t)size;
}
