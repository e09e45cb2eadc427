#include "partition/state_snapshot.h"

#include "base/codec/fields.h"
#include "base/crc32c.h"

#define VERSION_SHARES 3
#define HEAD_BYTES 6
#define CRC_BYTES 4

void state_snapshot_save(const struct producers *producers,
                         const struct share_table *shares, struct buffer *out)
{
    ASSERT(out->size == 0);
    if (shares->states == NULL) {
        if (producers_count(producers) > 0) {
            producers_save(producers, out);
        }
        return;
    }
    codec_put_u16(out, VERSION_SHARES);
    codec_put_u32(out, 0);
    producers_save(producers, out);
    put_u32(out->data + 2, (uint32_t)(out->size - HEAD_BYTES));
    share_table_save(shares, out);
    codec_put_u32(out, crc32c(0, out->data, out->size));
}

enum err state_snapshot_load(struct producers *producers,
                             struct share_table *shares, const uint8_t *data,
                             size_t size, uint64_t now_ms)
{
    if (size < HEAD_BYTES + CRC_BYTES || get_u16(data) != VERSION_SHARES) {
        return producers_load(producers, data, size, now_ms);
    }
    size -= CRC_BYTES;
    struct reader in = codec_reader(data + 2, size - 2);
    uint32_t n;
    const uint8_t *section = codec_get_blob(&in, &n);
    if (!codec_ok(&in) || get_u32(data + size) != crc32c(0, data, size)) {
        return ERR_CORRUPT;
    }
    enum err status = producers_load(producers, section, n, now_ms);
    return status == ERR_OK ? share_table_load(shares, in.at, in.left) : status;
}

enum err state_snapshot_verify(const uint8_t *data, size_t size)
{
    struct producers *producers = producers_new();
    struct share_table shares = {0};
    enum err status = state_snapshot_load(producers, &shares, data, size, 0);
    share_table_clear(&shares);
    producers_free(producers);
    return status;
}

bool state_snapshot_matches(const struct buffer *made,
                            const struct buffer *corrupt)
{
    if (made->size != corrupt->size || made->size < CRC_BYTES) {
        return false;
    }
    size_t body = made->size - CRC_BYTES;
    if (memcmp(made->data, corrupt->data, body) == 0) {
        return true;
    }
    /* Compare the producer snapshot's CRC too. The outer CRC does not depend on
     * the contents of a section that ends with its own CRC. */
    size_t inner = get_u16(made->data) == VERSION_SHARES
                       ? HEAD_BYTES + get_u32(made->data + 2) - CRC_BYTES
                       : body;
    return get_u32(made->data + body) == get_u32(corrupt->data + body) &&
           get_u32(made->data + inner) == get_u32(corrupt->data + inner);
}

/* Guesses whether a corrupt snapshot had share group state (version 3). The
 * four bytes after the version are a size in version 3. In versions 1 and 2
 * they are zero, unless there are more than 65,535 producers. */
bool state_snapshot_may_have_shares(const struct buffer *corrupt)
{
    return corrupt->size < HEAD_BYTES || get_u16(corrupt->data) == 0 ||
           get_u16(corrupt->data) >= VERSION_SHARES ||
           get_u32(corrupt->data + 2) != 0;
}
