/* Checksums made right in bytes that may be anything. */
#include <string.h>

#include "base/codec/be.h"
#include "base/crc32c.h"
#include "partition/record/batch.h"
#include "partition/storage/side.h"
#include "raft/peer/message.h"
#include "raft/peer/peer_frame.h"
#include "raft/log/wal_format.h"
#include "tests/fuzz/fuzz.h"

void fuzz_repair_batches(uint8_t *data, size_t size, bool length_too)
{
    for (size_t at = 0; size - at > BATCH_HEADER_SIZE;) {
        size_t left = size - at, n = left;
        uint32_t length = get_u32(data + at + 8);
        if (!length_too && length >= BATCH_HEADER_SIZE - BATCH_LOG_OVERHEAD &&
            length < left - BATCH_LOG_OVERHEAD) {
            n = length + (size_t)BATCH_LOG_OVERHEAD;
        }
        put_u32(data + at + 8, (uint32_t)n - BATCH_LOG_OVERHEAD);
        data[at + 16] = BATCH_MAGIC;
        put_u32(data + at + 17, batch_crc(data + at, n));
        at += n;
    }
}

/* Not by wal_frame_write and wal_flush_seal: they assert what their callers
 * owe, and bytes owe nothing. */
static void repair_frame(uint8_t *frame, uint64_t generation, uint64_t position)
{
    uint8_t where[16];
    le_put64(where, generation);
    le_put64(where + 8, position);
    uint32_t crc = crc32c(0, where, sizeof where);
    le_put32(frame + WAL_FRAME_AT_CRC,
             crc32c(crc, frame + WAL_FRAME_AT_TYPE,
                    WAL_FRAME_HEADER - WAL_FRAME_AT_TYPE));
}

/* One flush at `flush`; gives its length, 0 when there is none. */
static size_t repair_flush(uint8_t *flush, size_t size, uint64_t *prev_position,
                           uint32_t *prev_crc)
{
    struct wal_flush_header h;
    if (size < WAL_BLOCK || !wal_flush_read(flush, &h) || h.length > size ||
        h.length < WAL_FLUSH_HEADER) {
        return 0;
    }
    size_t at = WAL_FLUSH_HEADER;
    for (uint32_t k = 0; k < h.n_frames && h.length - at > WAL_FRAME_HEADER;
         k++) {
        struct wal_frame f;
        uint64_t length = wal_frame_peek(flush + at, &f);
        if (length > h.length - at) {
            break;
        }
        repair_frame(flush + at, h.generation, h.position + k);
        at += (size_t)length;
    }
    if (*prev_position != 0) {
        le_put64(flush + WAL_FLUSH_AT_PREV_POSITION, *prev_position);
        le_put32(flush + WAL_FLUSH_AT_PREV_CRC, *prev_crc);
    }
    *prev_crc = crc32c(crc32c(0, flush, WAL_FLUSH_AT_CRC),
                       flush + WAL_FLUSH_HEADER, h.length - WAL_FLUSH_HEADER);
    le_put32(flush + WAL_FLUSH_AT_CRC, *prev_crc);
    *prev_position = h.position;
    return h.length;
}

void fuzz_repair_wal(uint8_t *file, size_t size, uint64_t *prev_position,
                     uint32_t *prev_crc)
{
    for (size_t at = 0, n; at < size; at += n) {
        n = repair_flush(file + at, size - at, prev_position, prev_crc);
        if (n == 0) {
            return;
        }
    }
}

void fuzz_repair_end_le(uint8_t *data, size_t size)
{
    if (size >= 4) {
        le_put32(data + size - 4, crc32c(0, data, size - 4));
    }
}

void fuzz_repair_end_be(uint8_t *data, size_t size)
{
    if (size >= 4) {
        put_u32(data + size - 4, crc32c(0, data, size - 4));
    }
}

void fuzz_repair_wal_meta(uint8_t *data, size_t size)
{
    fuzz_repair_end_le(data, size);
}

void fuzz_repair_snapshot(uint8_t *data, size_t size)
{
    if (size >= 32) {
        put_u64(data + 16, size - 32);
        put_u32(data + 24, crc32c(0, data + 32, size - 32));
        put_u32(data + 28, crc32c(0, data, 28));
    }
}

void fuzz_repair_peer(uint8_t *data, size_t size)
{
    for (size_t at = 0; size - at >= PEER_FRAME_HEADER;) {
        size_t body = le_get32(data + at + 4);
        if (body > size - at - PEER_FRAME_HEADER) {
            body = size - at - PEER_FRAME_HEADER;
            le_put32(data + at + 4, (uint32_t)body);
        }
        le_put32(data + at + 20,
                 crc32c(0, data + at + PEER_FRAME_HEADER, body));
        le_put32(data + at + 24, crc32c(0, data + at, 24));
        at += PEER_FRAME_HEADER + body;
    }
}

void fuzz_repair_append(uint8_t *data, size_t size)
{
    if (size < MESSAGE_HEAD_MAX || data[1] != MESSAGE_APPEND) {
        return;
    }
    uint64_t n = le_get32(data + 4), left = size - MESSAGE_HEAD_MAX;
    if (n > left / MESSAGE_ENTRY_SIZE) {
        return;
    }
    uint8_t *head = data + MESSAGE_HEAD_MAX;
    uint8_t *payload = head + n * MESSAGE_ENTRY_SIZE;
    left -= n * MESSAGE_ENTRY_SIZE;
    for (; n > 0; n--, head += MESSAGE_ENTRY_SIZE) {
        uint32_t bytes = le_get32(head + 8);
        if (bytes > left) {
            return;
        }
        le_put32(head + 12, crc32c(0, payload, bytes));
        payload += bytes;
        left -= bytes;
    }
}

void fuzz_repair_side(uint8_t *data, size_t size)
{
    if (size >= SIDE_SLOT) {
        put_u32(data + 100, crc32c(0, data, 100));
    }
    for (size_t at = SIDE_SLOTS_AT; at + SIDE_SLOT <= size; at += SIDE_SLOT) {
        if (data[at] != 0) {
            put_u32(data + at + 100, crc32c(0, data + at, 100));
        }
    }
}
