/* The zigzag varints of records, for test clients. They share no code with the
 * broker's record parser. */
#ifndef JEPSEN_SUPPORT_VARINT_H
#define JEPSEN_SUPPORT_VARINT_H

#include "base/codec/wire.h"

static inline int64_t wire_read_varlong(struct wire_reader *r)
{
    uint64_t v = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint64_t byte = (uint8_t)wire_read_i8(r);
        if (shift == 63 && byte > 1) {
            break;
        }
        v |= (byte & 0x7f) << shift;
        if (byte < 0x80) {
            return (int64_t)(v >> 1 ^ (0ull - (v & 1)));
        }
    }
    wire_fail(r, ERR_INVALID);
    return 0;
}

static inline int32_t wire_read_varint(struct wire_reader *r)
{
    uint32_t v = wire_read_uvarint(r);
    return (int32_t)(v >> 1 ^ (0u - (v & 1)));
}

static inline void wire_write_varlong(struct wire_writer *w, int64_t value)
{
    uint64_t v = ((uint64_t)value << 1) ^ (value < 0 ? UINT64_MAX : 0);
    for (; v >= 0x80; v >>= 7) {
        wire_write_i8(w, (int8_t)(uint8_t)(v | 0x80));
    }
    wire_write_i8(w, (int8_t)v);
}

static inline void wire_write_varint(struct wire_writer *w, int32_t value)
{
    wire_write_varlong(w, value);
}

#endif
