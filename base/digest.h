/* Hashes and what passwords need of them, over OpenSSL; and base64. */
#ifndef BASE_DIGEST_H
#define BASE_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum digest { DIGEST_SHA256, DIGEST_SHA512 };
#define DIGEST_MAX 64 /* bytes of the longest */

size_t digest_size(enum digest d);
void digest_hash(enum digest d, const void *data, size_t size, uint8_t *out);
void digest_hmac(enum digest d, const void *key, size_t key_size,
                 const void *data, size_t size, uint8_t *out);
/* PBKDF2: takes a microsecond or less for each iteration. */
void digest_password(enum digest d, const char *password, size_t size,
                     const void *salt, size_t salt_size, int iterations,
                     uint8_t *out);
/* Nothing of a secret stays where it was. */
void digest_wipe(void *secret, size_t size);
/* Takes the same time wherever they differ. */
bool digest_equal(const void *a, const void *b, size_t size);
/* Bytes that nobody can guess. */
void digest_random(void *out, size_t size);

/* With padding and NUL: `out` has room for BASE64_SIZE(size). */
#define BASE64_SIZE(size) (((size) + 2) / 3 * 4 + 1)
void base64_write(const void *data, size_t size, char *out);
/* False: it is none, or has no room. */
bool base64_read(const char *text, size_t size, void *out, size_t room,
                 size_t *n);
/* The same as tokens have it: - and _ for + and /, and no padding. */
bool base64url_read(const char *text, size_t size, void *out, size_t room,
                    size_t *n);

#endif
