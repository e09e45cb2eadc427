/* The codecs of record batches. Pure; output is bounded or comes piece by
 * piece, since a few bytes of input may claim gigabytes. */
#ifndef PARTITION_RECORD_COMPRESS_H
#define PARTITION_RECORD_COMPRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/err.h"

/* Attribute bits 0-2 of a batch. */
enum batch_codec {
    CODEC_NONE = 0,
    CODEC_GZIP = 1,
    CODEC_SNAPPY = 2, /* a bare block; xerial's framing is read too */
    CODEC_LZ4 = 3,    /* lz4 frame; its blocks stand alone */
    CODEC_ZSTD = 4,
};

/* "none", "gzip", ...; "unknown" for a number that is no codec. Static. */
const char *compress_name(int codec);

/* Appends the plain bytes to `out`. ERR_INVALID: damaged or incomplete input;
 * ERR_TOO_LARGE: more than `limit` bytes would come out; ERR_UNSUPPORTED: no
 * such codec. On error `out` may have grown. */
MUST_USE enum err compress_unpack(enum batch_codec codec, const uint8_t *in,
                                  size_t size, size_t limit,
                                  struct buffer *out);
/* The same piece by piece, in little memory: `begin`, then `next` until it
 * makes nothing, then `end`, also after an error. `in` lives until then. */
struct unpack {
    /* private */
    enum batch_codec codec;
    const uint8_t *in, *end;
    void *decoder;
    struct buffer block; /* of snappy, from block_at on still to be given */
    size_t block_at;
    bool framed, ended;
};
MUST_USE enum err unpack_begin(struct unpack *u, enum batch_codec codec,
                               const uint8_t *in, size_t size);
/* Writes up to `room` > 0 bytes; *made is 0 at the end only. ERR_INVALID,
 * ERR_TOO_LARGE, ERR_UNSUPPORTED. */
MUST_USE enum err unpack_next(struct unpack *u, uint8_t *to, size_t room,
                              size_t *made);
void unpack_end(struct unpack *u);

/* Appends the compressed bytes to `out`. ERR_UNSUPPORTED, ERR_INVALID. */
MUST_USE enum err compress_pack(enum batch_codec codec, const uint8_t *in,
                                size_t size, struct buffer *out);
/* The same at a level, which counts as in Kafka's configuration; codecs without
 * levels pay no heed to it. */
MUST_USE enum err compress_pack_at(enum batch_codec codec, int level,
                                   const uint8_t *in, size_t size,
                                   struct buffer *out);
/* Kafka's default. */
int compress_level(enum batch_codec codec);
/* An lz4 frame whose blocks need those before them? compress_unpack reads it,
 * but not every client does: Kafka's own gives up. */
bool compress_is_linked(enum batch_codec codec, const uint8_t *in, size_t size);

#endif
