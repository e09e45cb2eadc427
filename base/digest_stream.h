/* Hashes of data that is read in pieces. */
#ifndef BASE_DIGEST_STREAM_H
#define BASE_DIGEST_STREAM_H

#include "base/digest.h"

typedef bool (*digest_reader)(void *arg, size_t at, void *out, size_t n);

/* `algorithm` is "SHA256" or "MD5". Returns false if the reader does, or if
 * OpenSSL does not offer the algorithm. */
bool digest_stream(const char *algorithm, digest_reader reader, void *arg,
                   size_t size, uint8_t *out);

#endif
