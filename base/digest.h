/* Hashes, HMAC and password hashing on top of OpenSSL, and base64. */
#ifndef BASE_DIGEST_H
#define BASE_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum digest { DIGEST_SHA256, DIGEST_SHA512 };
#define DIGEST_MAX 64 /* size of the largest digest */

size_t digest_size(enum digest d);
void digest_hash(enum digest d, const void *data, size_t size, uint8_t *out);
void digest_hmac(enum digest d, const void *key, size_t key_size,
                 const void *data, size_t size, uint8_t *out);
/* PBKDF2: takes a microsecond or less for each iteration. */
void digest_password(enum digest d, const char *password, size_t size,
                     const void *salt, size_t salt_size, int iterations,
                     uint8_t *out);
/* Wipes a secret from memory. */
void digest_wipe(void *secret, size_t size);
/* Compares in constant time. */
bool digest_equal(const void *a, const void *b, size_t size);
/* Cryptographically secure random bytes. */
void digest_random(void *out, size_t size);

/* Encodes with padding and a NUL. `out` must hold BASE64_SIZE(size) bytes. */
#define BASE64_SIZE(size) (((size) + 2) / 3 * 4 + 1)
void base64_write(const void *data, size_t size, char *out);
/* Returns false if the text is invalid or decodes to more than `room` bytes. */
bool base64_read(const char *text, size_t size, void *out, size_t room,
                 size_t *n);
/* base64url, as in JWTs: - and _ replace + and /, without padding. `out` must
 * hold BASE64_SIZE(size) bytes. Returns the length of the text. */
size_t base64url_write(const void *data, size_t size, char *out);
bool base64url_read(const char *text, size_t size, void *out, size_t room,
                    size_t *n);

/* In the command line's JSON, a string with this prefix is binary data. */
#define BASE64_PREFIX "base64:"
#define BASE64_PREFIX_SIZE (sizeof BASE64_PREFIX - 1)
bool base64_has_prefix(const void *text, size_t size);
/* Decodes a string with BASE64_PREFIX in place, and leaves any other string
 * unchanged. */
bool base64_read_prefixed(char *text, size_t *size);

#endif
