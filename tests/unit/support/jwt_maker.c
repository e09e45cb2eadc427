#include "tests/unit/support/jwt_maker.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/rsa.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/digest.h"
#include "base/mem.h"
#include "tests/unit/support/fixed_random.h"

static void put(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text) + 1);
    out->size--;
}

static void put_base64url(struct buffer *out, const void *data, size_t size)
{
    char *text = mem_alloc(BASE64_SIZE(size));
    base64_write(data, size, text);
    for (char *c = text; *c != '\0'; c++) {
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? '\0' : *c;
        if (*c == '\0') {
            break;
        }
    }
    put(out, text);
    mem_free(text);
}

/* ---- keys ---------------------------------------------------------------- */
static const char *curve_of(const char *algorithm)
{
    return strcmp(algorithm, "ES256") == 0   ? "P-256"
           : strcmp(algorithm, "ES384") == 0 ? "P-384"
                                             : "P-521";
}

struct jwt_key jwt_key_new(const char *algorithm, const char *id)
{
    struct jwt_key k = {.algorithm = algorithm, .id = id};
    fixed_random_use();
    k.key = algorithm[1] == 'S' && algorithm[0] != 'E' ? EVP_RSA_gen(2048)
            : algorithm[1] == 'S' ? EVP_EC_gen(curve_of(algorithm))
                                  : EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    ASSERT(k.key != NULL);
    return k;
}

void jwt_key_free(struct jwt_key *key)
{
    EVP_PKEY_free(key->key);
}

static void put_number(struct buffer *out, const struct jwt_key *k,
                       const char *name, const char *param, int size)
{
    BIGNUM *n = NULL;
    uint8_t bytes[512];
    int got = EVP_PKEY_get_bn_param(k->key, param, &n);
    ASSERT(got == 1);
    size = size == 0 ? BN_num_bytes(n) : size;
    ASSERT(BN_bn2binpad(n, bytes, size) == size);
    put(out, ",\"");
    put(out, name);
    put(out, "\":\"");
    put_base64url(out, bytes, (size_t)size);
    put(out, "\"");
    BN_free(n);
}

void jwt_put_key(struct buffer *out, const struct jwt_key *k)
{
    bool rsa = EVP_PKEY_get_base_id(k->key) == EVP_PKEY_RSA;
    bool ec = EVP_PKEY_get_base_id(k->key) == EVP_PKEY_EC;
    put(out, "{\"use\":\"sig\"");
    if (k->id != NULL) {
        put(out, ",\"kid\":\"");
        put(out, k->id);
        put(out, "\"");
    }
    if (rsa) {
        put(out, ",\"kty\":\"RSA\"");
        put_number(out, k, "n", OSSL_PKEY_PARAM_RSA_N, 0);
        put_number(out, k, "e", OSSL_PKEY_PARAM_RSA_E, 0);
    } else if (ec) {
        int size = (EVP_PKEY_get_bits(k->key) + 7) / 8;
        put(out, ",\"kty\":\"EC\",\"crv\":\"");
        put(out, curve_of(k->algorithm));
        put(out, "\"");
        put_number(out, k, "x", OSSL_PKEY_PARAM_EC_PUB_X, size);
        put_number(out, k, "y", OSSL_PKEY_PARAM_EC_PUB_Y, size);
    } else {
        uint8_t x[32];
        size_t n = sizeof x;
        int got = EVP_PKEY_get_raw_public_key(k->key, x, &n);
        ASSERT(got == 1);
        put(out, ",\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"");
        put_base64url(out, x, n);
        put(out, "\"");
    }
    put(out, "}");
}

void jwt_put_keys(struct buffer *out, const struct jwt_key *keys, int n)
{
    put(out, "{\"keys\":[");
    for (int i = 0; i < n; i++) {
        put(out, i == 0 ? "" : ",");
        jwt_put_key(out, &keys[i]);
    }
    put(out, "]}");
}

/* ---- tokens -------------------------------------------------------------- */
static void put_signature(struct buffer *out, const struct jwt_key *k,
                          const void *text, size_t size)
{
    uint8_t bytes[1024], both[132];
    size_t n = sizeof bytes;
    char digest[8] = "";
    EVP_PKEY_CTX *context;
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    if (k->algorithm[0] != 'E' || k->algorithm[1] == 'S') {
        snprintf(digest, sizeof digest, "SHA%s", k->algorithm + 2);
    }
    int done =
        EVP_DigestSignInit_ex(md, &context, digest[0] == '\0' ? NULL : digest,
                              NULL, NULL, k->key, NULL);
    ASSERT(done == 1);
    if (k->algorithm[0] == 'P') {
        EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING);
        EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST);
    }
    done = EVP_DigestSign(md, bytes, &n, text, size);
    ASSERT(done == 1);
    EVP_MD_CTX_free(md);
    if (EVP_PKEY_get_base_id(k->key) != EVP_PKEY_EC) {
        put_base64url(out, bytes, n);
        return;
    }
    const uint8_t *at = bytes;
    int half = (EVP_PKEY_get_bits(k->key) + 7) / 8;
    ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &at, (long)n);
    ASSERT(s != NULL);
    BN_bn2binpad(ECDSA_SIG_get0_r(s), both, half);
    BN_bn2binpad(ECDSA_SIG_get0_s(s), both + half, half);
    put_base64url(out, both, 2 * (size_t)half);
    ECDSA_SIG_free(s);
}

void jwt_put_token(struct buffer *out, const struct jwt_key *k,
                   const char *header, const char *claims)
{
    char own[200];
    size_t begin = out->size;
    snprintf(own, sizeof own, "{\"alg\":\"%s\"%s%s%s}", k->algorithm,
             k->id == NULL ? "" : ",\"kid\":\"", k->id == NULL ? "" : k->id,
             k->id == NULL ? "" : "\"");
    header = header == NULL ? own : header;
    put_base64url(out, header, strlen(header));
    put(out, ".");
    put_base64url(out, claims, strlen(claims));
    char *text = mem_strdup((const char *)out->data + begin);
    put(out, ".");
    put_signature(out, k, text, strlen(text));
    mem_free(text);
}
