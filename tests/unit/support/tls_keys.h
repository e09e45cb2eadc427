/* Keys and certificates for tests, made anew each time. */
#ifndef TESTS_UNIT_SUPPORT_TLS_KEYS_H
#define TESTS_UNIT_SUPPORT_TLS_KEYS_H

#include <openssl/x509.h>

#include "base/buffer.h"

#define TLS_DAY_MS ((int64_t)86400000)

struct tls_pair {
    EVP_PKEY *key;
    X509 *certificate;
};

/* For localhost and 127.0.0.1; signed by itself without a signer. Good for a
 * day before `now_ms` (since 1970) and so many days after it. */
struct tls_pair tls_pair_new(const char *common_name,
                             const struct tls_pair *signer, int64_t now_ms,
                             int days);
/* The same of any names, with what else it is for, as OpenSSL has it ("DNS:a",
 * "critical,DNS:a"; NULL: nothing). */
struct tls_pair tls_pair_of(const X509_NAME *subject, const char *others,
                            const struct tls_pair *signer, int64_t now_ms,
                            int days);
/* For hosts ("DNS:a,DNS:b"), and what it may be shown for ("clientAuth"; NULL:
 * anything). */
struct tls_pair tls_pair_used(const char *common_name, const char *others,
                              const char *usage, const struct tls_pair *signer,
                              int64_t now_ms, int days);
void tls_pair_free(struct tls_pair *pair);

/* Append text that ends with \0, which is not counted. `password`: encrypts. */
void tls_put_certificate(struct buffer *out, const struct tls_pair *pair);
void tls_put_key(struct buffer *out, const struct tls_pair *pair,
                 const char *password);
/* Key and certificate with that of its signer; or, without a pair, what is
 * believed. */
void tls_put_pkcs12(struct buffer *out, const struct tls_pair *pair,
                    const struct tls_pair *signer, const char *password);
/* What is believed, neither encrypted nor sealed. */
void tls_put_open_pkcs12(struct buffer *out, const struct tls_pair *signer);

#endif
