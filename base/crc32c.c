#include "base/crc32c.h"

#include <isa-l/crc.h>

#include "base/assert.h"

/* ISA-L counts bytes in an int. */
#define CRC_PIECE_MAX ((size_t)1 << 30)

uint32_t crc32c(uint32_t crc, const void *data, size_t size)
{
    /* crc32_iscsi works on the raw register (neither initial nor final
     * inversion) and takes a pointer to non-const that it only reads. */
    unsigned char *at = (unsigned char *)(uintptr_t)data;
    uint32_t reg = ~crc;
    while (size > 0) {
        size_t piece = size < CRC_PIECE_MAX ? size : CRC_PIECE_MAX;
        reg = crc32_iscsi(at, (int)piece, reg);
        at += piece;
        size -= piece;
    }
    return ~reg;
}

/* Checksums are remainders of polynomials over GF(2), the highest bit being the
 * factor of x^0. Bytes behind a piece multiply its remainder by x^8 each; the
 * inversions at begin and end cancel out. */

/* Factors of x^8: of 1 to 15 bytes, of 16 to 240, and so on. */
static const uint32_t powers[8][15] = {
    {0x00800000, 0x00008000, 0x00000080, 0x82f63b78, 0xfbc3faf9, 0x8b277743,
     0x52a0c93f, 0x6ea2d55c, 0x1c08b7d6, 0xf56e0ef4, 0x34019664, 0xa66805eb,
     0x7a1f6b24, 0xe75d06aa, 0xc94ec098},
    {0x18b8ea18, 0x510ac59a, 0xb2dea967, 0xb82be955, 0x36c41f1c, 0x19b29a35,
     0xc9e90b9e, 0xb8fdb1e7, 0xe55ef1f3, 0x1fe0b5c3, 0xe0553f1e, 0x18e4a304,
     0x2b830011, 0x56993a31, 0x0246e2e6},
    {0x88e56f72, 0x74c360a4, 0x631bb273, 0xe4172b16, 0x71892b1b, 0x835305c9,
     0x196b1eae, 0x0d65762a, 0xafc81338, 0xb5a50ab7, 0xf373c3ac, 0x5f60970f,
     0xd46d3063, 0x3a5275ea, 0x02331c01},
    {0x35d73a62, 0x28461564, 0x43eefc9f, 0xbf455269, 0x5edcdeb9, 0x65059450,
     0x4e6f41a4, 0xe2ea32dc, 0xf5b95b32, 0x695a4c87, 0xf204502c, 0x9a4f01b6,
     0x941a0916, 0x4303cb97, 0x4c3d3d65},
    {0xfe7740e6, 0xf946610b, 0xa0a51f5f, 0x3c204f8f, 0x40f28a69, 0x35af26b2,
     0xda70c2a6, 0x538586e3, 0x78edc103, 0xf0f3875e, 0xefb7cf1d, 0x683988b2,
     0xe5dbb221, 0x0fc062f5, 0xd7b17b91},
    {0x59726915, 0x734d5309, 0xdb1b3315, 0xbc1ac763, 0x11b31f9d, 0x5414bce3,
     0x54f2f77b, 0x7d0722cc, 0xbae70d08, 0x238acb2b, 0xd2074e2b, 0x546dfa6e,
     0x3f76a96c, 0xa3aa3946, 0xf054ca48},
    {0xd289cabe, 0xe94ca9bc, 0x6ac5538f, 0x05b74f3f, 0x9e0b2298, 0x14de47cd,
     0x3a9fb07d, 0xa51e1f42, 0xfe578179, 0x038d778c, 0x5fe3cf44, 0xb7c64e40,
     0x20cbb8e3, 0x4f04f803, 0x56745358},
    {0x40000000, 0x20000000, 0x10000000, 0x08000000, 0x04000000, 0x02000000,
     0x01000000, 0x00800000, 0x00400000, 0x00200000, 0x00100000, 0x00080000,
     0x00040000, 0x00020000, 0x00010000},
};

/* Four bits of `a` at a time, and without branches: what is multiplied is as
 * good as random. The product's upper factors are reduced as bytes are. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint64_t times[16] = {0, b}, product = 0;
    for (int i = 2; i < 16; i += 2) {
        times[i] = times[i / 2] << 1;
        times[i + 1] = times[i] ^ b;
    }
    for (int shift = 0; shift < 32; shift += 4) {
        product ^= times[a >> shift & 15] << (shift + 1);
    }
    unsigned char upper[4] = {
        (unsigned char)product, (unsigned char)(product >> 8),
        (unsigned char)(product >> 16), (unsigned char)(product >> 24)};
    return crc32_iscsi(upper, sizeof upper, 0) ^ (uint32_t)(product >> 32);
}

#define ONE 0x80000000u

static uint32_t power_of(size_t size)
{
    uint32_t power = ONE;
    for (int digit = 0; size > 0; size >>= 4, digit++) {
        if ((size & 15) != 0) {
            uint32_t factor = powers[digit][(size & 15) - 1];
            power = power == ONE ? factor : multiply(factor, power);
        }
    }
    return power;
}

uint32_t crc32c_join(uint32_t first, uint32_t second, size_t size)
{
    /* An entry is joined for the log and for each peer, one after the other. */
    static _Thread_local struct {
        size_t size;
        uint32_t power;
    } last = {0, ONE};
    ASSERT(size <= UINT32_MAX);
    if (size != last.size) {
        last.size = size;
        last.power = power_of(size);
    }
    return multiply(last.power, first) ^ second;
}
