#include "partition/record/compress.h"

#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/mem.h"
#include "partition/limits.h"

/* Room made for output at a time; grows with what was already written. */
#define STEP_MIN ((size_t)64 << 10)
/* Sizes above are refused: the libraries count in 32 bits. */
#define INPUT_MAX ((size_t)1 << 30)

/* xerial's framing of snappy: this header, then blocks of (size, bytes). */
static const uint8_t xerial_magic[8] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
#define XERIAL_HEADER 16

const char *compress_name(int codec)
{
    static const char *const names[] = {"none", "gzip", "snappy", "lz4",
                                        "zstd"};
    return codec >= 0 && codec <= CODEC_ZSTD ? names[codec] : "unknown";
}

/* ---- unpacking ----------------------------------------------------------- */
static enum err gzip_begin(struct unpack *u)
{
    struct inflate_state *z = u->decoder = mem_alloc(sizeof *z);
    isal_inflate_init(z);
    z->crc_flag = ISAL_GZIP;
    z->next_in = (uint8_t *)(uintptr_t)u->in;
    z->avail_in = (uint32_t)(u->end - u->in);
    return ERR_OK;
}

static enum err gzip_next(struct unpack *u, uint8_t *to, size_t room,
                          size_t *made)
{
    struct inflate_state *z = u->decoder;
    z->next_out = to;
    z->avail_out = (uint32_t)room;
    while (z->avail_out == room) {
        uint32_t before = z->avail_in;
        if (isal_inflate(z) != ISAL_DECOMP_OK) {
            return ERR_INVALID;
        }
        if (z->block_state == ISAL_BLOCK_FINISH) {
            u->ended = z->avail_in == 0;
            if (u->ended) {
                break;
            }
            isal_inflate_reset(z); /* another member follows */
            z->crc_flag = ISAL_GZIP;
        } else if (z->avail_out == room && z->avail_in == before) {
            return ERR_INVALID; /* cut off */
        }
    }
    *made = room - z->avail_out;
    return ERR_OK;
}

/* The block at u->in, as large as it says: to `to` if there is room, else to a
 * buffer that is given out piece by piece. */
static enum err snappy_block(struct unpack *u, size_t size, uint8_t *to,
                             size_t room, size_t *made)
{
    const char *in = (const char *)u->in;
    size_t plain;
    if (snappy_uncompressed_length(in, size, &plain) != SNAPPY_OK) {
        return ERR_INVALID;
    }
    if (plain > LIMIT_BATCH_PLAIN) {
        return ERR_TOO_LARGE;
    }
    /* A block of n bytes cannot give more than 64 bytes for every 2 or 3 of
     * input (a copy element); a length beyond that is a lie. */
    if (plain / 64 > size) {
        return ERR_INVALID;
    }
    bool fits = plain <= room;
    buffer_clear(&u->block);
    u->block_at = 0;
    if (!fits) {
        to = buffer_reserve(&u->block, plain);
    }
    if (snappy_uncompress(in, size, (char *)to, &plain) != SNAPPY_OK) {
        return ERR_INVALID;
    }
    u->in += size;
    *made = fits ? plain : 0;
    buffer_added(&u->block, fits ? 0 : plain);
    return ERR_OK;
}

static enum err snappy_begin(struct unpack *u)
{
    size_t size = (size_t)(u->end - u->in);
    u->framed = size >= sizeof xerial_magic &&
                memcmp(u->in, xerial_magic, sizeof xerial_magic) == 0;
    if (u->framed && size < XERIAL_HEADER) {
        return ERR_INVALID;
    }
    u->in += u->framed ? XERIAL_HEADER : 0;
    u->ended = u->framed && u->in == u->end;
    return ERR_OK;
}

static enum err snappy_next(struct unpack *u, uint8_t *to, size_t room,
                            size_t *made)
{
    enum err status = ERR_OK;
    while (status == ERR_OK && *made == 0 && !u->ended) {
        size_t left = u->block.size - u->block_at;
        if (left > 0) {
            *made = left < room ? left : room;
            memcpy(to, u->block.data + u->block_at, *made);
            u->block_at += *made;
        } else if (!u->framed) {
            status = snappy_block(u, (size_t)(u->end - u->in), to, room, made);
        } else if (u->end - u->in < 4 ||
                   get_u32(u->in) > (size_t)(u->end - u->in - 4)) {
            status = ERR_INVALID;
        } else {
            size_t size = get_u32(u->in);
            u->in += 4;
            status = snappy_block(u, size, to, room, made);
        }
        u->ended = u->in == u->end && u->block_at == u->block.size;
    }
    return status;
}

static enum err lz4_begin(struct unpack *u)
{
    LZ4F_dctx *d = NULL;
    if (LZ4F_isError(LZ4F_createDecompressionContext(&d, LZ4F_VERSION))) {
        return ERR_NOMEM;
    }
    u->decoder = d;
    return ERR_OK;
}

static enum err lz4_next(struct unpack *u, uint8_t *to, size_t room,
                         size_t *made)
{
    while (*made == 0 && !u->ended) {
        size_t used = (size_t)(u->end - u->in), n = room;
        size_t rv = LZ4F_decompress(u->decoder, to, &n, u->in, &used, NULL);
        if (LZ4F_isError(rv) || (n == 0 && used == 0)) {
            return ERR_INVALID;
        }
        u->in += used;
        u->ended = rv == 0 && u->in == u->end;
        *made = n;
    }
    return ERR_OK;
}

static enum err zstd_begin(struct unpack *u)
{
    u->decoder = ZSTD_createDStream();
    return u->decoder == NULL ? ERR_NOMEM : ERR_OK;
}

static enum err zstd_next(struct unpack *u, uint8_t *to, size_t room,
                          size_t *made)
{
    while (*made == 0 && !u->ended) {
        ZSTD_inBuffer from = {u->in, (size_t)(u->end - u->in), 0};
        ZSTD_outBuffer out = {to, room, 0};
        size_t rv = ZSTD_decompressStream(u->decoder, &out, &from);
        if (ZSTD_isError(rv) || (out.pos == 0 && from.pos == 0)) {
            return ERR_INVALID;
        }
        u->in += from.pos;
        u->ended = rv == 0 && u->in == u->end;
        *made = out.pos;
    }
    return ERR_OK;
}

enum err unpack_begin(struct unpack *u, enum batch_codec codec,
                      const uint8_t *in, size_t size)
{
    static const uint8_t nothing[1];
    memset(u, 0, sizeof *u);
    u->codec = codec;
    u->in = size > 0 ? in : nothing;
    u->end = u->in + size;
    if (size > INPUT_MAX) {
        return ERR_TOO_LARGE;
    }
    switch (codec) {
        case CODEC_NONE:
            u->ended = size == 0;
            return ERR_OK;
        case CODEC_GZIP:
            return gzip_begin(u);
        case CODEC_SNAPPY:
            return snappy_begin(u);
        case CODEC_LZ4:
            return lz4_begin(u);
        case CODEC_ZSTD:
            return zstd_begin(u);
    }
    return ERR_UNSUPPORTED;
}

static enum err none_next(struct unpack *u, uint8_t *to, size_t room,
                          size_t *made)
{
    size_t left = (size_t)(u->end - u->in);
    *made = left < room ? left : room;
    memcpy(to, u->in, *made);
    u->in += *made;
    u->ended = u->in == u->end;
    return ERR_OK;
}

enum err unpack_next(struct unpack *u, uint8_t *to, size_t room, size_t *made)
{
    ASSERT(room > 0 && room < INPUT_MAX);
    *made = 0;
    if (u->ended) {
        return ERR_OK;
    }
    switch (u->codec) {
        case CODEC_NONE:
            return none_next(u, to, room, made);
        case CODEC_GZIP:
            return gzip_next(u, to, room, made);
        case CODEC_SNAPPY:
            return snappy_next(u, to, room, made);
        case CODEC_LZ4:
            return lz4_next(u, to, room, made);
        case CODEC_ZSTD:
            return zstd_next(u, to, room, made);
    }
    return ERR_UNSUPPORTED;
}

void unpack_end(struct unpack *u)
{
    buffer_free(&u->block);
    if (u->codec == CODEC_GZIP) {
        mem_free(u->decoder);
    } else if (u->codec == CODEC_LZ4) {
        LZ4F_freeDecompressionContext(u->decoder);
    } else if (u->codec == CODEC_ZSTD) {
        ZSTD_freeDStream(u->decoder);
    }
    u->decoder = NULL;
}

/* Room grows with what is there already; one byte beyond the limit at most, so
 * that too much is seen. */
enum err compress_unpack(enum batch_codec codec, const uint8_t *in, size_t size,
                         size_t limit, struct buffer *out)
{
    struct unpack u;
    size_t done = 0, made = 1;
    ASSERT(limit < INPUT_MAX);
    enum err status = unpack_begin(&u, codec, in, size);
    while (status == ERR_OK && made > 0 && done <= limit) {
        size_t step = done < STEP_MIN ? STEP_MIN : done;
        size_t room = limit + 1 - done < step ? limit + 1 - done : step;
        status = unpack_next(&u, buffer_reserve(out, room), room, &made);
        buffer_added(out, made);
        done += made;
    }
    unpack_end(&u);
    return status == ERR_OK && done > limit ? ERR_TOO_LARGE : status;
}

/* ---- packing ------------------------------------------------------------- */
#define LZ4_LEVEL 9 /* Kafka's name for lz4's fast way */

int compress_level(enum batch_codec codec)
{
    return codec == CODEC_GZIP   ? Z_DEFAULT_COMPRESSION
           : codec == CODEC_LZ4  ? LZ4_LEVEL
           : codec == CODEC_ZSTD ? ZSTD_CLEVEL_DEFAULT
                                 : 0;
}

static enum err gzip_encode(const uint8_t *in, size_t size, int level,
                            struct buffer *out)
{
    z_stream z = {0};
    if (deflateInit2(&z, level, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) !=
        Z_OK) {
        return ERR_NOMEM;
    }
    size_t room = deflateBound(&z, size);
    z.next_in = (Bytef *)(uintptr_t)in;
    z.avail_in = (uInt)size;
    z.next_out = buffer_reserve(out, room);
    z.avail_out = (uInt)room;
    int rv = deflate(&z, Z_FINISH);
    deflateEnd(&z);
    if (rv != Z_STREAM_END) {
        return ERR_INVALID;
    }
    buffer_added(out, room - z.avail_out);
    return ERR_OK;
}

/* A bare block, as librdkafka writes it: all clients read that. There are some
 * that do not know the framing of Java's, which Kafka's brokers write. */
static enum err snappy_encode(const uint8_t *in, size_t size,
                              struct buffer *out)
{
    size_t room = snappy_max_compressed_length(size);
    uint8_t *to = buffer_reserve(out, room);
    if (snappy_compress((const char *)in, size, (char *)to, &room) !=
        SNAPPY_OK) {
        return ERR_INVALID;
    }
    buffer_added(out, room);
    return ERR_OK;
}

/* Blocks that need none of those before: Kafka's format, and all that its Java
 * client reads. liblz4 links them unless told otherwise. */
static enum err lz4_encode(const uint8_t *in, size_t size, int level,
                           struct buffer *out)
{
    const LZ4F_preferences_t independent = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB,
                      .blockMode = LZ4F_blockIndependent},
        .compressionLevel = level == LZ4_LEVEL ? 0 : level};
    size_t room = LZ4F_compressFrameBound(size, &independent);
    size_t made = LZ4F_compressFrame(buffer_reserve(out, room), room, in, size,
                                     &independent);
    if (LZ4F_isError(made)) {
        return ERR_INVALID;
    }
    buffer_added(out, made);
    return ERR_OK;
}

/* After the frame's magic number: two bits of version, then whether blocks are
 * independent. */
#define LZ4_FLAGS_AT 4
#define LZ4_INDEPENDENT 0x20

bool compress_is_linked(enum batch_codec codec, const uint8_t *in, size_t size)
{
    return codec == CODEC_LZ4 && size > LZ4_FLAGS_AT &&
           (in[LZ4_FLAGS_AT] & LZ4_INDEPENDENT) == 0;
}

static enum err zstd_encode(const uint8_t *in, size_t size, int level,
                            struct buffer *out)
{
    size_t room = ZSTD_compressBound(size);
    size_t made =
        ZSTD_compress(buffer_reserve(out, room), room, in, size, level);
    if (ZSTD_isError(made)) {
        return ERR_INVALID;
    }
    buffer_added(out, made);
    return ERR_OK;
}

enum err compress_pack(enum batch_codec codec, const uint8_t *in, size_t size,
                       struct buffer *out)
{
    return compress_pack_at(codec, compress_level(codec), in, size, out);
}

enum err compress_pack_at(enum batch_codec codec, int level, const uint8_t *in,
                          size_t size, struct buffer *out)
{
    if (size > INPUT_MAX) {
        return ERR_TOO_LARGE;
    }
    switch (codec) {
        case CODEC_NONE:
            buffer_append(out, in, size);
            return ERR_OK;
        case CODEC_GZIP:
            return gzip_encode(in, size, level, out);
        case CODEC_SNAPPY:
            return snappy_encode(in, size, out);
        case CODEC_LZ4:
            return lz4_encode(in, size, level, out);
        case CODEC_ZSTD:
            return zstd_encode(in, size, level, out);
    }
    return ERR_UNSUPPORTED;
}
