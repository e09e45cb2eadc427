#include "http/records/cursor.h"

#include "base/crc32c.h"
#include "base/digest.h"
#include "http/limits.h"

#define VERSION 1
#define VERSION_UNRESOLVED 2
#define ALL_PARTITIONS 1
#define UNCOMMITTED 2

void cursor_write(const struct rest_read *read, struct buffer *out)
{
    struct wire_writer w;
    int32_t previous = -1;
    bool unresolved = false;
    for (int32_t i = 0; i < read->n_positions; i++) {
        unresolved |= read->positions[i].offset < 0;
    }
    wire_writer_init(&w, 0);
    wire_write_i8(&w, unresolved ? VERSION_UNRESOLVED : VERSION);
    wire_write_i8(&w, (int8_t)((read->all_partitions ? ALL_PARTITIONS : 0) |
                               (read->uncommitted ? UNCOMMITTED : 0)));
    wire_write_uuid(&w, &read->topic_id);
    if (unresolved) {
        wire_write_i64(&w, read->time_ms);
        wire_write_i64(&w, read->last);
    }
    wire_write_uvarint(&w, (uint32_t)read->first);
    wire_write_uvarint(&w, (uint32_t)read->n_positions);
    for (int32_t i = 0; i < read->n_positions; i++) {
        const struct rest_position *p = &read->positions[i];
        wire_write_uvarint(&w, (uint32_t)(p->partition - 1 - previous));
        wire_write_uvarint(&w, (uint32_t)(p->offset >> 32));
        wire_write_uvarint(&w, (uint32_t)p->offset);
        if (p->offset == REST_LATEST) {
            wire_write_i32(&w, p->leader_epoch);
        }
        previous = p->partition;
    }
    wire_write_i32(&w, (int32_t)crc32c(0, w.own, w.n_own));
    buffer_clear(out);
    char *text = (char *)buffer_reserve(out, BASE64_SIZE(w.n_own));
    buffer_added(out, base64url_write(w.own, w.n_own, text) + 1);
    wire_writer_free(&w);
}

static bool read_positions(struct wire_reader *r, bool unresolved,
                           struct arena *a, struct rest_read *read)
{
    uint32_t first = wire_read_uvarint(r);
    uint32_t n = wire_read_uvarint(r);
    int64_t partition = -1;
    bool any_resolved = false;
    if (n > LIMIT_REST_PARTITIONS || first >= n) {
        return false;
    }
    read->first = (int32_t)first;
    read->n_positions = (int32_t)n;
    read->positions = arena_array(a, n, sizeof *read->positions);
    for (uint32_t i = 0; i < n; i++) {
        partition += 1 + (int64_t)wire_read_uvarint(r);
        uint64_t high = wire_read_uvarint(r);
        int64_t offset = (int64_t)(high << 32 | wire_read_uvarint(r));
        if (partition > INT32_MAX || offset < (unresolved ? REST_AT_TIME : 0)) {
            return false;
        }
        any_resolved |= offset >= 0;
        read->positions[i] = (struct rest_position){
            .partition = (int32_t)partition,
            .leader_epoch = offset == REST_LATEST ? wire_read_i32(r) : -1,
            .offset = offset};
    }
    return any_resolved;
}

bool cursor_read(struct wire_str text, struct arena *a, struct rest_read *read)
{
    struct wire_reader r;
    size_t size = text.n > 0 ? (size_t)text.n : 0;
    uint8_t *bytes = arena_alloc(a, size + 1);
    if (!base64url_read(text.p, size, bytes, size, &size)) {
        return false;
    }
    wire_reader_init(&r, bytes, size);
    int8_t version = wire_read_i8(&r);
    int8_t flags = wire_read_i8(&r);
    read->all_partitions = (flags & ALL_PARTITIONS) != 0;
    read->uncommitted = (flags & UNCOMMITTED) != 0;
    read->topic_id = wire_read_uuid(&r);
    bool unresolved = version == VERSION_UNRESOLVED;
    if (unresolved) {
        read->time_ms = wire_read_i64(&r);
        read->last = wire_read_i64(&r);
    }
    return (version == VERSION || unresolved) && read->time_ms >= 0 &&
           read->last >= 0 && !uuid_is_zero(&read->topic_id) &&
           read_positions(&r, unresolved, a, read) && wire_left(&r) == 4 &&
           (uint32_t)wire_read_i32(&r) == crc32c(0, bytes, size - 4);
}
