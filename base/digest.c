#include "base/digest.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <string.h>

#include "base/assert.h"
#include "base/digest_stream.h"

#define HMAC_KEY_MIN 14 /* 112 bits, as FIPS 140-3 requires */

static const EVP_MD *md_of(enum digest d)
{
    return d == DIGEST_SHA512 ? EVP_sha512() : EVP_sha256();
}

size_t digest_size(enum digest d)
{
    return d == DIGEST_SHA512 ? 64 : 32;
}

void digest_hash(enum digest d, const void *data, size_t size, uint8_t *out)
{
    int ok = EVP_Digest(data, size, out, NULL, md_of(d), NULL);
    ASSERT(ok == 1);
}

bool digest_stream(const char *algorithm, digest_reader reader, void *arg,
                   size_t size, uint8_t *out)
{
    uint8_t piece[32768];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok =
        context != NULL &&
        EVP_DigestInit_ex(context, EVP_get_digestbyname(algorithm), NULL) == 1;
    for (size_t at = 0; ok && at < size; at += sizeof piece) {
        size_t n = size - at < sizeof piece ? size - at : sizeof piece;
        ok = reader(arg, at, piece, n) &&
             EVP_DigestUpdate(context, piece, n) == 1;
    }
    ok = ok && EVP_DigestFinal_ex(context, out, NULL) == 1;
    EVP_MD_CTX_free(context);
    return ok;
}

void digest_hmac(enum digest d, const void *key, size_t key_size,
                 const void *data, size_t size, uint8_t *out)
{
    /* HMAC pads a short key with zeros, so this does not change the result. A
     * FIPS provider may reject the unpadded key, and callers cannot fail. */
    uint8_t padded[HMAC_KEY_MIN] = {0};
    if (key_size < sizeof padded) {
        key = key_size == 0 ? padded : memcpy(padded, key, key_size);
        key_size = sizeof padded;
    }
    unsigned n = 0;
    const void *done = HMAC(md_of(d), key, (int)key_size, data, size, out, &n);
    ASSERT(done != NULL && n == digest_size(d));
    digest_wipe(padded, sizeof padded);
}

void digest_password(enum digest d, const char *password, size_t size,
                     const void *salt, size_t salt_size, int iterations,
                     uint8_t *out)
{
    int ok = PKCS5_PBKDF2_HMAC(password, (int)size, salt, (int)salt_size,
                               iterations, md_of(d), (int)digest_size(d), out);
    ASSERT(ok == 1);
}

void digest_wipe(void *secret, size_t size)
{
    OPENSSL_cleanse(secret, size);
}

bool digest_equal(const void *a, const void *b, size_t size)
{
    return CRYPTO_memcmp(a, b, size) == 0;
}

void digest_random(void *out, size_t size)
{
    int ok = RAND_bytes(out, (int)size);
    ASSERT(ok == 1); /* authentication is unsafe without randomness */
}

/* ---- base64 -------------------------------------------------------------- */
void base64_write(const void *data, size_t size, char *out)
{
    EVP_EncodeBlock((unsigned char *)out, data, (int)size);
}

static int digit_of(char c)
{
    return c >= 'A' && c <= 'Z'   ? c - 'A'
           : c >= 'a' && c <= 'z' ? c - 'a' + 26
           : c >= '0' && c <= '9' ? c - '0' + 52
           : c == '+'             ? 62
           : c == '/'             ? 63
                                  : -1;
}

static int url_digit_of(char c)
{
    return c == '-'               ? 62
           : c == '_'             ? 63
           : c == '+' || c == '/' ? -1
                                  : digit_of(c);
}

/* Decodes `size` base64 digits, not counting padding. OpenSSL's decoder is not
 * used, because it accepts whitespace and counts padding as data. */
static bool read_digits(int (*value)(char c), const char *text, size_t size,
                        void *out, size_t room, size_t *n)
{
    uint8_t *to = out;
    uint32_t bits = 0;
    *n = 0;
    for (size_t i = 0; i < size; i++) {
        int digit = value(text[i]);
        if (digit < 0) {
            return false;
        }
        bits = bits << 6 | (uint32_t)digit;
        if (i % 4 == 0) {
            continue;
        }
        if (*n == room) {
            return false;
        }
        to[(*n)++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    return true;
}

bool base64_read(const char *text, size_t size, void *out, size_t room,
                 size_t *n)
{
    size_t padding = 0;
    *n = 0;
    while (padding < 2 && padding < size && text[size - 1 - padding] == '=') {
        padding++;
    }
    return size % 4 == 0 &&
           read_digits(digit_of, text, size - padding, out, room, n);
}

/* Accepts only the canonical encoding: the last digit's unused bits must be
 * 0. */
bool base64url_read(const char *text, size_t size, void *out, size_t room,
                    size_t *n)
{
    static const int unused[] = {0, 0, 15, 3};
    *n = 0;
    return size % 4 != 1 &&
           read_digits(url_digit_of, text, size, out, room, n) &&
           (size == 0 ||
            (url_digit_of(text[size - 1]) & unused[size % 4]) == 0);
}

size_t base64url_write(const void *data, size_t size, char *out)
{
    base64_write(data, size, out);
    for (char *c = out; (c = strpbrk(c, "+/=")) != NULL; c++) {
        *c = (char)(*c == '+' ? '-' : *c == '/' ? '_' : '\0');
    }
    return strlen(out);
}

bool base64_has_prefix(const void *text, size_t size)
{
    return size >= BASE64_PREFIX_SIZE &&
           memcmp(text, BASE64_PREFIX, BASE64_PREFIX_SIZE) == 0;
}

bool base64_read_prefixed(char *text, size_t *size)
{
    return !base64_has_prefix(text, *size) ||
           base64_read(text + BASE64_PREFIX_SIZE, *size - BASE64_PREFIX_SIZE,
                       text, *size, size);
}
