#include "raft/log/checkpoint/delta.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "raft/log/wal_format.h"

#define MAGIC 0x44434c46U /* "FLCD" */
#define VERSION 1
#define AT_BASE_SEQ 8
#define AT_HEADER 16
#define AT_CHECKPOINT_CRC (AT_HEADER + CHECKPOINT_HEADER_BYTES)
#define AT_GROUPS (AT_CHECKPOINT_CRC + CRC_BYTES)
#define CRC_BYTES 4
#define POSITION_BYTES 4

static struct checkpoint_bytes groups_of(struct checkpoint_bytes file,
                                         size_t start)
{
    ASSERT(file.size >= start + CRC_BYTES);
    return (struct checkpoint_bytes){file.data + start,
                                     file.size - start - CRC_BYTES};
}

static struct checkpoint_bytes take(struct checkpoint_bytes *rest, size_t size)
{
    struct checkpoint_bytes taken = {rest->data, size};
    ASSERT(size <= rest->size);
    rest->data += size;
    rest->size -= size;
    return taken;
}

/* Empty if no whole group is left. */
static struct checkpoint_bytes take_group(struct checkpoint_bytes *rest)
{
    return take(rest, checkpoint_group_bytes(rest->data, rest->size));
}

bool checkpoint_delta_is_allowed(struct checkpoint_bytes base,
                                 struct checkpoint_bytes checkpoint)
{
    /* A release reads the base first, and must find the current level there. */
    unsigned level = checkpoint_header_read(checkpoint.data).level;
    return level >= LEVEL_CHECKPOINT_DELTAS &&
           level == checkpoint_header_read(base.data).level;
}

struct buffer checkpoint_delta_make(struct checkpoint_bytes base,
                                    struct checkpoint_bytes checkpoint)
{
    struct checkpoint_bytes before = groups_of(base, CHECKPOINT_HEADER_BYTES);
    struct checkpoint_bytes after =
        groups_of(checkpoint, CHECKPOINT_HEADER_BYTES);
    struct buffer out = {0};
    uint8_t head[AT_HEADER] = {0}, word[4];
    le_put32(head, MAGIC);
    le_put16(head + 4, VERSION);
    le_put64(head + AT_BASE_SEQ, checkpoint_header_read(base.data).seq);
    buffer_append(&out, head, sizeof head);
    buffer_append(&out, checkpoint.data, CHECKPOINT_HEADER_BYTES);
    buffer_append(&out, after.data + after.size, CRC_BYTES);
    for (uint32_t position = 0; after.size > 0; position++) {
        struct checkpoint_bytes was = take_group(&before);
        struct checkpoint_bytes is = take_group(&after);
        ASSERT(is.size > 0);
        if (was.size != is.size || memcmp(was.data, is.data, is.size) != 0) {
            le_put32(word, position);
            buffer_append(&out, word, POSITION_BYTES);
            buffer_append(&out, is.data, is.size);
        }
    }
    le_put32(word, crc32c(0, out.data, out.size));
    buffer_append(&out, word, CRC_BYTES);
    return out;
}

enum err checkpoint_delta_verify(struct checkpoint_bytes delta, uint64_t *seq)
{
    if (delta.size < AT_GROUPS + CRC_BYTES || le_get32(delta.data) != MAGIC ||
        le_get16(delta.data + 4) != VERSION ||
        crc32c(0, delta.data, delta.size - CRC_BYTES) !=
            le_get32(delta.data + delta.size - CRC_BYTES)) {
        return ERR_CORRUPT;
    }
    *seq = checkpoint_header_read(delta.data + AT_HEADER).seq;
    return ERR_OK;
}

/* Appends `n` groups: each from `changes` if that has its position, and
 * otherwise from `before`. */
static bool merge_groups(struct checkpoint_bytes before,
                         struct checkpoint_bytes changes, uint32_t n,
                         struct buffer *out)
{
    for (uint32_t position = 0; position < n; position++) {
        struct checkpoint_bytes group = take_group(&before);
        if (changes.size >= POSITION_BYTES &&
            le_get32(changes.data) == position) {
            take(&changes, POSITION_BYTES);
            group = take_group(&changes);
        }
        if (group.size == 0) {
            return false;
        }
        buffer_append(out, group.data, group.size);
    }
    return changes.size == 0;
}

enum err checkpoint_delta_apply(struct checkpoint_bytes base,
                                struct checkpoint_bytes delta,
                                struct checkpoint *out)
{
    uint64_t seq, base_seq = checkpoint_header_read(base.data).seq;
    struct buffer whole = {0};
    if (checkpoint_delta_verify(delta, &seq) != ERR_OK ||
        le_get64(delta.data + AT_BASE_SEQ) != base_seq) {
        return ERR_CORRUPT;
    }
    const uint8_t *header = delta.data + AT_HEADER;
    buffer_append(&whole, header, CHECKPOINT_HEADER_BYTES);
    bool is_whole = merge_groups(
        groups_of(base, CHECKPOINT_HEADER_BYTES), groups_of(delta, AT_GROUPS),
        checkpoint_header_read(header).n_groups, &whole);
    buffer_append(&whole, delta.data + AT_CHECKPOINT_CRC, CRC_BYTES);
    size_t size;
    void *bytes = buffer_take(&whole, &size);
    enum err e = is_whole ? checkpoint_decode(bytes, size, out) : ERR_CORRUPT;
    if (e != ERR_OK) {
        mem_free(bytes);
        return e;
    }
    out->base_seq = base_seq;
    return ERR_OK;
}
