/* The JKS format. Integers are big-endian; a text has a u16 length and a blob a
 * u32 length.
 *
 *   store:       u32 magic, u32 version (1 or 2), u32 count, entries, checksum
 *   entry:       u32 tag, text alias, u64 date, then by tag
 *                1: blob key, u32 count, certificates;  2: one certificate
 *   certificate: text type (version 2 only), blob DER
 *   checksum:    SHA-1 of the password, a fixed phrase and all bytes before it
 *
 * A key is an EncryptedPrivateKeyInfo whose data is a salt, the PKCS#8 key
 * XORed with a SHA-1 chain that starts at the salt, and a checksum. Passwords
 * are hashed as UTF-16BE. */
#include "base/tls/tls_jks.h"

#include <openssl/asn1.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pkcs12.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/digest.h"
#include "base/mem.h"

#define SHA1_SIZE ((size_t)20)
#define CHECKSUM_PHRASE "Mighty Aphrodite"
enum { TAG_KEY = 1, TAG_TRUSTED = 2 };

struct bytes {
    const uint8_t *p;
    size_t n;
};

struct parser {
    struct reader r;
    uint32_t version;
    bool truststore;
    struct bytes key; /* the first key, still encrypted; p is NULL if none */
    struct tls_found *found;
};

/* ---- structure ----------------------------------------------------------- */
static struct bytes take_blob(struct parser *in)
{
    uint32_t size;
    const uint8_t *p = codec_get_blob(&in->r, &size);
    return (struct bytes){p, size};
}

static void skip_text(struct parser *in)
{
    (void)codec_take(&in->r, codec_get_u16(&in->r));
}

static void read_certificate(struct parser *in, bool wanted)
{
    if (in->version == 2) {
        skip_text(in);
    }
    struct bytes der = take_blob(in);
    if (wanted && !in->r.bad) {
        X509 *certificate = d2i_X509(NULL, &der.p, (long)der.n);
        in->r.bad = certificate == NULL;
        tls_found_add(in->found, certificate);
    }
}

static void read_entry(struct parser *in)
{
    uint32_t tag = codec_get_u32(&in->r);
    skip_text(in);
    (void)codec_take(&in->r, 8);
    if (tag == TAG_TRUSTED) {
        read_certificate(in, in->truststore);
        return;
    }
    in->r.bad = in->r.bad || tag != TAG_KEY;
    struct bytes key = take_blob(in);
    bool own = !in->truststore && in->key.p == NULL;
    if (own) {
        in->key = key;
    }
    uint32_t n = codec_get_u32(&in->r);
    for (uint32_t i = 0; i < n && !in->r.bad; i++) {
        read_certificate(in, own || (in->truststore && i == 0));
    }
}

/* ---- passwords ----------------------------------------------------------- */
/* SHA-1 of the password, `phrase` and `data`. */
static void hash(const char *password, const char *phrase, struct bytes data,
                 uint8_t out[SHA1_SIZE])
{
    unsigned char *wide = NULL;
    /* Convert the password to UTF-16BE. `n` includes a two-byte terminator. */
    int n = 0;
    bool converted = OPENSSL_utf82uni(password, -1, &wide, &n) != NULL;
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    ASSERT(md != NULL); /* fails only when out of memory */
    if (!converted || EVP_DigestInit_ex(md, EVP_sha1(), NULL) != 1 ||
        EVP_DigestUpdate(md, wide, (size_t)n - 2) != 1 ||
        EVP_DigestUpdate(md, phrase, strlen(phrase)) != 1 ||
        EVP_DigestUpdate(md, data.p, data.n) != 1 ||
        EVP_DigestFinal_ex(md, out, NULL) != 1) {
        /* Hashing failed. Return random bytes, so that the caller's checksum
         * comparison fails. */
        digest_random(out, SHA1_SIZE);
    }
    EVP_MD_CTX_free(md);
    OPENSSL_clear_free(wide, (size_t)n);
}

static bool checksum_matches(const char *password, const char *phrase,
                             struct bytes data, const uint8_t *expected)
{
    uint8_t actual[SHA1_SIZE];
    hash(password, phrase, data, actual);
    return digest_equal(actual, expected, SHA1_SIZE);
}

/* Decrypts a private key. `data` holds the salt, the encrypted key and a
 * checksum. Returns NULL if the password is wrong. */
static EVP_PKEY *decrypt(struct bytes data, const char *password)
{
    if (data.n <= 2 * SHA1_SIZE) {
        return NULL;
    }
    size_t n = data.n - 2 * SHA1_SIZE;
    uint8_t *plain = mem_alloc(n), pad[SHA1_SIZE];
    memcpy(pad, data.p, SHA1_SIZE);
    for (size_t i = 0; i < n; i++) {
        if (i % SHA1_SIZE == 0) {
            hash(password, "", (struct bytes){pad, SHA1_SIZE}, pad);
        }
        plain[i] = data.p[SHA1_SIZE + i] ^ pad[i % SHA1_SIZE];
    }
    const unsigned char *at = plain;
    EVP_PKEY *key = checksum_matches(password, "", (struct bytes){plain, n},
                                     data.p + SHA1_SIZE + n)
                        ? d2i_AutoPrivateKey(NULL, &at, (long)n)
                        : NULL;
    digest_wipe(plain, n);
    mem_free(plain);
    return key;
}

static EVP_PKEY *open_key(struct bytes der, const char *password)
{
    const ASN1_OCTET_STRING *data;
    X509_SIG *info = d2i_X509_SIG(NULL, &der.p, (long)der.n);
    if (info == NULL) {
        return NULL;
    }
    X509_SIG_get0(info, NULL, &data);
    EVP_PKEY *key = decrypt((struct bytes){ASN1_STRING_get0_data(data),
                                           (size_t)ASN1_STRING_length(data)},
                            password);
    X509_SIG_free(info);
    return key;
}

/* ---- the store ----------------------------------------------------------- */
static enum err use_key(const struct tls_store *store, struct bytes encrypted,
                        struct tls_found *found, char *why, size_t why_size)
{
    const char *password =
        store->key_password != NULL ? store->key_password : store->password;
    EVP_PKEY *key = password == NULL ? NULL : open_key(encrypted, password);
    ERR_clear_error();
    if (key == NULL) {
        snprintf(why, why_size,
                 "Cannot decrypt the private key in %.300s: check "
                 "ssl.key.password, which defaults to ssl.keystore.password.",
                 store->name);
        return ERR_INVALID;
    }
    EVP_PKEY_free(found->key);
    found->key = key;
    return ERR_OK;
}

enum err tls_jks_read(const struct tls_store *store, struct tls_found *found,
                      char *why, size_t why_size)
{
    struct parser in = {.r = codec_reader(store->data, store->size),
                        .truststore = store->truststore,
                        .found = found};
    (void)codec_get_u32(&in.r);
    in.version = codec_get_u32(&in.r);
    in.r.bad = in.r.bad || (in.version != 1 && in.version != 2);
    uint32_t n = codec_get_u32(&in.r);
    for (uint32_t i = 0; i < n && !in.r.bad; i++) {
        read_entry(&in);
    }
    struct bytes covered = {store->data, store->size - in.r.left};
    const uint8_t *checksum = codec_take(&in.r, SHA1_SIZE);
    ERR_clear_error();
    if (in.r.bad) {
        snprintf(why, why_size,
                 "The JKS store %.300s is truncated or corrupt: replace it "
                 "with a complete copy.",
                 store->name);
        return ERR_INVALID;
    }
    if (store->password != NULL &&
        !checksum_matches(store->password, CHECKSUM_PHRASE, covered,
                          checksum)) {
        snprintf(why, why_size,
                 "The password of the JKS store %.300s is wrong, or the file "
                 "is corrupt: check ssl.%s.password.",
                 store->name, store->truststore ? "truststore" : "keystore");
        return ERR_INVALID;
    }
    return in.key.p == NULL ? ERR_OK
                            : use_key(store, in.key, found, why, why_size);
}
