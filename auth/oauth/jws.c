#include "auth/oauth/jws.h"

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "auth/limits.h"
#include "base/assert.h"
#include "base/digest.h"
#include "base/mem.h"

#define NUMBER_MAX 2048 /* OpenSSL's maximum RSA modulus, in bytes */
#define RSA_BITS_MIN 2048

struct jws_key {
    char *id; /* NULL: the key has no id */
    /* The only algorithm allowed; NULL: any for the key type. */
    char *algorithm;
    const char *kind;
    EVP_PKEY *key;
};
struct jws_keys {
    _Atomic int refs;
    int n;
    struct jws_key *list;
};

/* ---- supported algorithms ------------------------------------------------ */
/* RFC 7518 and RFC 8037. `kind` is the key type: "RSA" or a curve's name. */
static const struct algorithm {
    const char *name, *kind, *digest;
    size_t half; /* ECDSA: the size of each of r and s, in bytes */
    bool pss;
} algorithms[] = {
    {"RS256", "RSA", "SHA256", 0, false},
    {"RS384", "RSA", "SHA384", 0, false},
    {"RS512", "RSA", "SHA512", 0, false},
    {"PS256", "RSA", "SHA256", 0, true},
    {"PS384", "RSA", "SHA384", 0, true},
    {"PS512", "RSA", "SHA512", 0, true},
    {"ES256", "P-256", "SHA256", 32, false},
    {"ES384", "P-384", "SHA384", 48, false},
    {"ES512", "P-521", "SHA512", 66, false},
    {"EdDSA", "Ed25519", NULL, 0, false},
};
#define N_ALGORITHMS (sizeof algorithms / sizeof *algorithms)

static const struct algorithm *algorithm_find(const char *name)
{
    for (size_t i = 0; i < N_ALGORITHMS; i++) {
        if (strcmp(algorithms[i].name, name) == 0) {
            return &algorithms[i];
        }
    }
    return NULL;
}

/* ---- keys ---------------------------------------------------------------- */
static const char *text_of(const json_t *jwk, const char *name)
{
    return json_string_value(json_object_get(jwk, name));
}

/* Decodes a member of the JWK. Returns its size, or 0 if it is missing or
 * invalid. Some providers write standard base64, or padding; Kafka accepts
 * both. */
static size_t bytes_of(const json_t *jwk, const char *name, uint8_t *out,
                       size_t room)
{
    const char *text = text_of(jwk, name);
    if (text == NULL) {
        return 0;
    }
    char *digits = mem_strdup(text);
    size_t size = strlen(digits), n = 0;
    while (size > 0 && digits[size - 1] == '=') {
        size--;
    }
    for (char *c = digits; (c = strpbrk(c, "+/")) != NULL; c++) {
        *c = *c == '+' ? '-' : '_';
    }
    bool read = base64url_read(digits, size, out, room, &n);
    mem_free(digits);
    return read ? n : 0;
}

/* Decodes a coordinate into exactly `size` bytes. Accepts one extra leading
 * zero, and restores leading zeros that were omitted. */
static bool coordinate_of(const json_t *jwk, const char *name, uint8_t *out,
                          size_t size)
{
    uint8_t bytes[1 + 66];
    size_t n = bytes_of(jwk, name, bytes, size + 1);
    size_t extra = n > size ? 1 : 0;
    if (n == 0 || (extra == 1 && bytes[0] != 0)) {
        return false;
    }
    memset(out, 0, size);
    memcpy(out + size - (n - extra), bytes + extra, n - extra);
    return true;
}

static EVP_PKEY *key_make(const char *type, OSSL_PARAM_BLD *build)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(build);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    /* Fails only when out of memory. */
    ASSERT(params != NULL && context != NULL);
    if (EVP_PKEY_fromdata_init(context) != 1 ||
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, params) != 1) {
        key = NULL;
    }
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(params);
    return key;
}

static EVP_PKEY *rsa_read(const json_t *jwk)
{
    uint8_t n[NUMBER_MAX], e[16];
    size_t n_size = bytes_of(jwk, "n", n, sizeof n);
    size_t e_size = bytes_of(jwk, "e", e, sizeof e);
    if (n_size < RSA_BITS_MIN / 8 || e_size == 0) {
        return NULL;
    }
    OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
    BIGNUM *modulus = BN_bin2bn(n, (int)n_size, NULL);
    BIGNUM *exponent = BN_bin2bn(e, (int)e_size, NULL);
    OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_N, modulus);
    OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_E, exponent);
    EVP_PKEY *key = key_make("RSA", build);
    OSSL_PARAM_BLD_free(build);
    BN_free(modulus);
    BN_free(exponent);
    if (key != NULL && EVP_PKEY_get_bits(key) < RSA_BITS_MIN) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    return key;
}

static EVP_PKEY *curve_read(const json_t *jwk, const char *curve, size_t half)
{
    uint8_t point[1 + 2 * 66] = {4}; /* 4 marks an uncompressed point */
    if (!coordinate_of(jwk, "x", point + 1, half) ||
        !coordinate_of(jwk, "y", point + 1 + half, half)) {
        return NULL;
    }
    OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
    OSSL_PARAM_BLD_push_utf8_string(build, OSSL_PKEY_PARAM_GROUP_NAME, curve,
                                    0);
    OSSL_PARAM_BLD_push_octet_string(build, OSSL_PKEY_PARAM_PUB_KEY, point,
                                     1 + 2 * half);
    EVP_PKEY *key = key_make("EC", build);
    OSSL_PARAM_BLD_free(build);
    return key;
}

static EVP_PKEY *edwards_read(const json_t *jwk)
{
    uint8_t x[32];
    return bytes_of(jwk, "x", x, sizeof x) == sizeof x
               ? EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x,
                                             sizeof x)
               : NULL;
}

/* Returns false if the JWK is invalid, unsupported or not a signing key. */
static bool key_read(const json_t *jwk, struct jws_key *out)
{
    const char *type = text_of(jwk, "kty"), *curve = text_of(jwk, "crv");
    const char *use = text_of(jwk, "use"), *id = text_of(jwk, "kid");
    const char *algorithm = text_of(jwk, "alg");
    *out = (struct jws_key){0};
    if (type == NULL || (use != NULL && strcmp(use, "sig") != 0)) {
        return false;
    }
    bool rsa = strcmp(type, "RSA") == 0;
    for (size_t i = 0; i < N_ALGORITHMS && out->kind == NULL; i++) {
        const struct algorithm *a = &algorithms[i];
        const char *of = a->half > 0 ? "EC" : "OKP";
        if (rsa ? strcmp(a->kind, type) == 0
                : strcmp(of, type) == 0 && curve != NULL &&
                      strcmp(a->kind, curve) == 0) {
            out->kind = a->kind;
            out->key = rsa           ? rsa_read(jwk)
                       : a->half > 0 ? curve_read(jwk, a->kind, a->half)
                                     : edwards_read(jwk);
        }
    }
    if (out->key == NULL) {
        return false;
    }
    out->id = id == NULL ? NULL : mem_strdup(id);
    out->algorithm = algorithm == NULL ? NULL : mem_strdup(algorithm);
    return true;
}

struct jws_keys *jws_keys_read(const char *json, size_t size, char *why,
                               size_t why_size)
{
    json_error_t error;
    json_t *whole = json_loadb(json, size, JSON_REJECT_DUPLICATES, &error);
    const json_t *list = json_object_get(whole, "keys");
    size_t n = json_array_size(list);
    struct jws_keys *keys = mem_zalloc(sizeof *keys);
    keys->refs = 1;
    if (n > 0 && n <= LIMIT_JWS_KEYS) {
        keys->list = mem_zalloc(n * sizeof *keys->list);
    }
    for (size_t i = 0; keys->list != NULL && i < n; i++) {
        keys->n += key_read(json_array_get(list, i), &keys->list[keys->n]);
    }
    if (keys->n == 0) {
        snprintf(why, why_size, "%s",
                 whole == NULL  ? "the content is not JSON"
                 : list == NULL ? "the content is not a JSON Web Key Set (JWKS)"
                 : n > LIMIT_JWS_KEYS
                     ? "the key set has too many keys"
                     : "the key set has no supported signing key");
        jws_keys_free(keys);
        keys = NULL;
    }
    json_decref(whole);
    return keys;
}

struct jws_keys *jws_keys_ref(struct jws_keys *keys)
{
    keys->refs++;
    return keys;
}

void jws_keys_free(struct jws_keys *keys)
{
    if (keys == NULL || --keys->refs > 0) {
        return;
    }
    for (int i = 0; i < keys->n; i++) {
        mem_free(keys->list[i].id);
        mem_free(keys->list[i].algorithm);
        EVP_PKEY_free(keys->list[i].key);
    }
    mem_free(keys->list);
    mem_free(keys);
}

int jws_keys_count(const struct jws_keys *keys)
{
    return keys->n;
}

/* ---- signatures ---------------------------------------------------------- */
static bool verify(EVP_PKEY *key, const struct algorithm *a, const void *text,
                   size_t size, const uint8_t *signature, size_t n)
{
    EVP_PKEY_CTX *context;
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    ASSERT(digest != NULL); /* fails only when out of memory */
    bool right = EVP_DigestVerifyInit_ex(digest, &context, a->digest, NULL,
                                         NULL, key, NULL) == 1;
    if (right && a->pss) {
        right =
            EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) ==
                1;
    }
    right = right && EVP_DigestVerify(digest, signature, n, text, size) == 1;
    EVP_MD_CTX_free(digest);
    return right;
}

/* JWS stores an ECDSA signature as two numbers of equal length, but OpenSSL
 * expects ASN.1. */
static bool verify_curve(EVP_PKEY *key, const struct algorithm *a,
                         const void *text, size_t size, const uint8_t *bytes,
                         size_t n)
{
    unsigned char *der = NULL;
    if (n != 2 * a->half) {
        return false;
    }
    ECDSA_SIG *signature = ECDSA_SIG_new();
    ASSERT(signature != NULL); /* fails only when out of memory */
    BIGNUM *r = BN_bin2bn(bytes, (int)a->half, NULL);
    BIGNUM *s = BN_bin2bn(bytes + a->half, (int)a->half, NULL);
    /* `signature` takes ownership of r and s. */
    int set = ECDSA_SIG_set0(signature, r, s);
    int der_size = i2d_ECDSA_SIG(signature, &der);
    ASSERT(set == 1 && der_size > 0);
    bool right = verify(key, a, text, size, der, (size_t)der_size);
    OPENSSL_free(der);
    ECDSA_SIG_free(signature);
    return right;
}

enum jws_result jws_check(const struct jws_keys *keys, const char *algorithm,
                          const char *id, const void *text, size_t size,
                          const void *signature, size_t signature_size)
{
    const struct algorithm *a = algorithm_find(algorithm);
    enum jws_result result = JWS_NO_KEY;
    if (a == NULL) {
        return JWS_NO_ALGORITHM;
    }
    for (int i = 0; i < keys->n; i++) {
        const struct jws_key *k = &keys->list[i];
        bool meant =
            strcmp(k->kind, a->kind) == 0 &&
            (k->algorithm == NULL || strcmp(k->algorithm, algorithm) == 0) &&
            (id == NULL || (k->id != NULL && strcmp(k->id, id) == 0));
        if (!meant) {
            continue;
        }
        if ((a->half > 0 ? verify_curve : verify)(k->key, a, text, size,
                                                  signature, signature_size)) {
            return JWS_RIGHT;
        }
        result = JWS_WRONG;
    }
    return result;
}

/* ---- the current key set ------------------------------------------------- */
struct jws_slot {
    CRYPTO_RWLOCK *lock;
    struct jws_keys *keys;
    _Atomic bool missed;
    _Atomic uint64_t loads_begun, loads_ended;
};

struct jws_slot *jws_slot_new(void)
{
    struct jws_slot *slot = mem_zalloc(sizeof *slot);
    slot->lock = CRYPTO_THREAD_lock_new();
    ASSERT(slot->lock != NULL); /* fails only when out of memory */
    return slot;
}

void jws_slot_free(struct jws_slot *slot)
{
    jws_keys_free(slot->keys);
    CRYPTO_THREAD_lock_free(slot->lock);
    mem_free(slot);
}

void jws_slot_put(struct jws_slot *slot, struct jws_keys *keys)
{
    int locked = CRYPTO_THREAD_write_lock(slot->lock);
    ASSERT(locked == 1);
    struct jws_keys *old = slot->keys;
    slot->keys = jws_keys_ref(keys);
    CRYPTO_THREAD_unlock(slot->lock);
    jws_keys_free(old);
}

struct jws_keys *jws_slot_take(struct jws_slot *slot)
{
    int locked = CRYPTO_THREAD_read_lock(slot->lock);
    ASSERT(locked == 1);
    struct jws_keys *keys =
        slot->keys == NULL ? NULL : jws_keys_ref(slot->keys);
    CRYPTO_THREAD_unlock(slot->lock);
    return keys;
}

void jws_slot_miss(struct jws_slot *slot)
{
    slot->missed = true;
}

bool jws_slot_missed(struct jws_slot *slot)
{
    return atomic_exchange(&slot->missed, false);
}

void jws_slot_load_began(struct jws_slot *slot)
{
    slot->loads_begun++;
    ASSERT(slot->loads_begun == slot->loads_ended + 1);
}

void jws_slot_load_ended(struct jws_slot *slot)
{
    slot->loads_ended++;
    ASSERT(slot->loads_ended == slot->loads_begun);
}

struct jws_keys *jws_wait_take(struct jws_wait *wait, struct jws_slot *slot)
{
    wait->seen = slot->loads_ended;
    return jws_slot_take(slot);
}

bool jws_wait_missed(struct jws_wait *wait, struct jws_slot *slot,
                     uint64_t now_ms)
{
    if (wait->needed == 0) {
        wait->needed = slot->loads_begun + 1;
        wait->deadline_ms = now_ms + LIMIT_KEY_WAIT_MS;
        jws_slot_miss(slot);
    }
    return wait->seen < wait->needed && now_ms < wait->deadline_ms;
}

bool jws_wait_is_over(const struct jws_wait *wait, struct jws_slot *slot,
                      uint64_t now_ms)
{
    return slot->loads_ended != wait->seen || now_ms >= wait->deadline_ms;
}
