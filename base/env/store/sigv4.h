/* AWS Signature Version 4 for S3, as pure functions. Their results are
 * allocated in the arena. */
#ifndef BASE_ENV_STORE_SIGV4_H
#define BASE_ENV_STORE_SIGV4_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"

#define SIGV4_HASH_BYTES 32

struct sigv4_request {
    const char *method;
    const char *path;  /* encoded */
    const char *query; /* encoded, and sorted by name */
    /* "name:value" each, sorted by their lowercase names, and then NULL. */
    const char *const *headers;
    const char *payload_hash; /* SHA-256, in hexadecimal */
    const char *time;         /* YYYYMMDDTHHMMSSZ */
    const char *region, *key_id, *secret;
};

/* The value of the Authorization header. */
const char *sigv4_authorization(struct arena *arena,
                                const struct sigv4_request *request);
/* Percent-encodes all but the unreserved characters, and the slashes of a path.
 */
const char *sigv4_encode(struct arena *arena, const char *text, bool is_path);
const char *sigv4_hex(struct arena *arena,
                      const uint8_t hash[SIGV4_HASH_BYTES]);

#endif
