/* Parses keystores and truststores in PEM (even on a single line, as in a
 * setting) and in PKCS12, which keytool has written since Java 9. */
#include "base/tls/tls_store.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/tls/tls_fips.h"
#include "base/tls/tls_impl.h"
#include "base/tls/tls_jks.h"

#define BEGIN "-----BEGIN "
#define END "-----END "
#define DASHES "-----"
/* Characters per base64 line. Some PEM parsers reject longer lines. */
#define LINE 64

void tls_found_free(struct tls_found *found)
{
    EVP_PKEY_free(found->key);
    sk_X509_pop_free(found->certificates, X509_free);
    *found = (struct tls_found){0};
}

void tls_found_add(struct tls_found *found, X509 *certificate)
{
    if (found->certificates == NULL) {
        found->certificates = sk_X509_new_null();
    }
    if (certificate != NULL &&
        (found->certificates == NULL ||
         sk_X509_push(found->certificates, certificate) == 0)) {
        X509_free(certificate);
    }
}

/* ---- PEM ----------------------------------------------------------------- */
static const char *find(const char *at, const char *end, const char *word)
{
    /* `at` is NULL for an empty file, and memmem must not get NULL. */
    return at == end ? NULL
                     : memmem(at, (size_t)(end - at), word, strlen(word));
}

/* Rewraps a PEM block's body, which may be indented or all on one line. */
static void put_lines(struct buffer *out, const char *at, const char *end)
{
    size_t n = 0;
    for (; at < end; at++) {
        if (isspace((unsigned char)*at)) {
            continue;
        }
        buffer_append(out, at, 1);
        if (++n % LINE == 0) {
            buffer_append(out, "\n", 1);
        }
    }
    buffer_append(out, "\n", n % LINE == 0 ? 0 : 1);
}

/* Copies all PEM blocks, with each marker on its own line. Returns false if the
 * last block has no END marker. */
static bool pem_lines(const struct tls_store *store, struct buffer *out)
{
    const char *at = store->data, *end = at + store->size;
    const char *begin, *body, *last, *behind;
    while ((begin = find(at, end, BEGIN)) != NULL &&
           (body = find(begin + strlen(BEGIN), end, DASHES)) != NULL &&
           (last = find(body += strlen(DASHES), end, END)) != NULL &&
           (behind = find(last + strlen(END), end, DASHES)) != NULL) {
        behind += strlen(DASHES);
        buffer_append(out, begin, (size_t)(body - begin));
        if (memchr(body, ':', (size_t)(last - body)) != NULL) {
            /* A body with PEM headers is copied unchanged. */
            buffer_append(out, body, (size_t)(last - body));
        } else {
            buffer_append(out, "\n", 1);
            put_lines(out, body, last);
        }
        buffer_append(out, last, (size_t)(behind - last));
        buffer_append(out, "\n", 1);
        at = behind;
    }
    return begin == NULL;
}

struct asked {
    const char *password;
    bool was; /* OpenSSL requested the password, so the key is encrypted */
};

/* The password callback. Without a callback, OpenSSL would prompt on the
 * terminal. */
static int give_password(char *to, int size, int writing, void *arg)
{
    struct asked *asked = arg;
    (void)writing;
    asked->was = true;
    size_t n = asked->password == NULL ? 0 : strlen(asked->password);
    if (asked->password == NULL || n > (size_t)size) {
        return -1;
    }
    memcpy(to, asked->password, n);
    return (int)n;
}

static BIO *bytes_of(const struct buffer *text)
{
    return BIO_new_mem_buf(text->size == 0 ? "" : (const char *)text->data,
                           (int)text->size);
}

/* Returns false if a certificate is corrupt. */
static bool pem_certificates(const struct buffer *text, struct tls_found *found)
{
    BIO *in = bytes_of(text);
    X509 *certificate;
    struct asked asked = {0};
    while ((certificate = PEM_read_bio_X509(in, NULL, give_password, &asked)) !=
           NULL) {
        tls_found_add(found, certificate);
    }
    BIO_free(in);
    bool whole = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    return whole;
}

static enum err pem_read(const struct tls_store *store, struct tls_found *found,
                         char *why, size_t why_size)
{
    struct buffer text = {0};
    struct asked asked = {.password = store->password};
    bool whole = pem_lines(store, &text);
    BIO *in = bytes_of(&text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, give_password, &asked);
    BIO_free(in);
    if (key != NULL) {
        EVP_PKEY_free(found->key);
        found->key = key;
    }
    int had =
        found->certificates == NULL ? 0 : sk_X509_num(found->certificates);
    whole = pem_certificates(&text, found) && whole;
    buffer_free(&text);
    if (key == NULL && asked.was) {
        snprintf(why, why_size,
                 "The private key in %.300s is encrypted, and %s.", store->name,
                 store->password == NULL ? "ssl.key.password is not set"
                 : EVP_default_properties_is_fips_enabled(NULL)
                     ? "ssl.key.password does not decrypt it. In FIPS mode, "
                       "the key must also be in PKCS #8 format with AES: "
                       "convert it on another machine with openssl pkcs8 -topk8"
                     : "ssl.key.password does not decrypt it");
        return ERR_INVALID;
    }
    if (key == NULL && (found->certificates == NULL ||
                        sk_X509_num(found->certificates) == had)) {
        snprintf(
            why, why_size,
            "There is no certificate or private key that can be read in "
            "%.300s: PEM data "
            "must be between -----BEGIN ...----- and -----END ...----- lines.",
            store->name);
        return ERR_INVALID;
    }
    if (!whole) {
        /* Reject the whole store, because the file may be only partly
         * written. */
        snprintf(why, why_size,
                 "A certificate or key in %.300s is corrupt or truncated: "
                 "replace it with a complete copy.",
                 store->name);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* ---- PKCS12 -------------------------------------------------------------- */
static OSSL_PROVIDER *legacy;

static void legacy_load(void)
{
    (void)ERR_set_mark(); /* keep the store's own error for the message */
    legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1);
    (void)ERR_pop_to_mark();
}

/* Loads OpenSSL's legacy provider for RC2, which keytool used before 2021.
 * Returns false if the provider is not installed. The provider is never
 * unloaded, because other threads use OpenSSL. */
static bool has_legacy(void)
{
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    return CRYPTO_THREAD_run_once(&once, legacy_load) == 1 && legacy != NULL;
}

/* Whether OpenSSL's pending error is due to an unavailable algorithm. */
static bool lacks_algorithm(void)
{
    int library = ERR_GET_LIB(ERR_peek_error());
    return library == ERR_LIB_EVP || library == ERR_LIB_CRYPTO;
}

static enum err pkcs12_error(const struct tls_store *store, char *why,
                             size_t why_size)
{
    if (lacks_algorithm() &&
        tls_fips_rejects_pkcs12(store->name, why, why_size)) {
        ERR_clear_error();
        return ERR_INVALID;
    }
    if (lacks_algorithm()) {
        snprintf(why, why_size,
                 "%.300s is encrypted with an algorithm that is no longer "
                 "secure (%s). Convert it: openssl pkcs12 -legacy -in OLD "
                 "-nodes | openssl pkcs12 -export -out NEW.",
                 store->name, tls_error_text());
    } else {
        snprintf(why, why_size, "The PKCS12 store %.300s cannot be read: %s.",
                 store->name, tls_error_text());
    }
    ERR_clear_error();
    return ERR_INVALID;
}

static enum err pkcs12_read(const struct tls_store *store,
                            struct tls_found *found, char *why, size_t why_size)
{
    const unsigned char *at = store->data;
    PKCS12 *p12 = d2i_PKCS12(NULL, &at, (long)store->size);
    if (p12 == NULL) {
        return pkcs12_error(store, why, why_size);
    }
    bool sealed = PKCS12_mac_present(p12) == 1;
    if (!sealed && store->password != NULL) {
        /* Add a MAC, which OpenSSL requires when a password is given. Java's
         * own truststore has had no MAC since Java 18. */
        (void)PKCS12_set_mac(p12, store->password, -1, NULL, 0, 1, NULL);
    }
    if (sealed && PKCS12_verify_mac(p12, store->password, -1) != 1 &&
        (store->password != NULL || PKCS12_verify_mac(p12, "", -1) != 1)) {
        PKCS12_free(p12);
        if (ERR_GET_REASON(ERR_peek_last_error()) != 0 &&
            ERR_GET_LIB(ERR_peek_error()) != ERR_LIB_PKCS12) {
            return pkcs12_error(store, why, why_size);
        }
        ERR_clear_error();
        snprintf(why, why_size,
                 "Cannot open the PKCS12 store %.300s: %s. Check its "
                 "ssl.keystore.password or ssl.truststore.password.",
                 store->name,
                 store->password == NULL ? "no password is configured"
                                         : "the configured password is wrong");
        return ERR_INVALID;
    }
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    STACK_OF(X509) *others = NULL;
    int ok = PKCS12_parse(p12, store->password, &key, &own, &others);
    if (ok != 1 && lacks_algorithm() && has_legacy()) {
        ERR_clear_error();
        ok = PKCS12_parse(p12, store->password, &key, &own, &others);
    }
    PKCS12_free(p12);
    if (ok != 1) {
        return pkcs12_error(store, why, why_size);
    }
    ERR_clear_error();
    if (key != NULL) {
        EVP_PKEY_free(found->key);
        found->key = key;
    }
    if (own != NULL) {
        tls_found_add(found, own);
    }
    while (others != NULL && sk_X509_num(others) > 0) {
        tls_found_add(found, sk_X509_shift(others));
    }
    sk_X509_free(others);
    return ERR_OK;
}

/* ---- all formats --------------------------------------------------------- */
static bool begins(const struct tls_store *store, const char *bytes, size_t n)
{
    return store->size >= n && memcmp(store->data, bytes, n) == 0;
}

bool tls_store_is_jks(const struct tls_store *store)
{
    return begins(store, "\xfe\xed\xfe\xed", 4);
}

bool tls_store_is_pkcs12(const struct tls_store *store)
{
    return begins(store, "\x30", 1);
}

enum err tls_store_read(const struct tls_store *store, struct tls_found *found,
                        char *why, size_t why_size)
{
    if (begins(store, "\xce\xce\xce\xce", 4)) {
        snprintf(why, why_size,
                 "%.300s is a JCEKS store, which only Java reads. Convert it: "
                 "keytool -importkeystore -srckeystore OLD -destkeystore NEW "
                 "-deststoretype PKCS12.",
                 store->name);
        return ERR_INVALID;
    }
    if (tls_store_is_jks(store)) {
        /* As in Java, read a JKS file regardless of the configured store
         * type. */
        return tls_jks_read(store, found, why, why_size);
    }
    bool is_der = tls_store_is_pkcs12(store);
    if (store->format == (is_der ? TLS_PEM : TLS_PKCS12)) {
        snprintf(why, why_size,
                 "%.300s is not a %s store: set its ssl.keystore.type or "
                 "ssl.truststore.type to the format of the file (JKS, PKCS12 "
                 "or PEM).",
                 store->name, is_der ? "PEM" : "PKCS12");
        return ERR_INVALID;
    }
    return is_der ? pkcs12_read(store, found, why, why_size)
                  : pem_read(store, found, why, why_size);
}
