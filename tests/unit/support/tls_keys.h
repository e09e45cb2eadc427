/* Generates keys and certificates for tests. */
#ifndef TESTS_UNIT_SUPPORT_TLS_KEYS_H
#define TESTS_UNIT_SUPPORT_TLS_KEYS_H

#include <openssl/x509.h>

#include "base/buffer.h"

#define TLS_DAY_MS ((int64_t)86400000)

struct tls_pair {
    EVP_PKEY *key;
    X509 *certificate;
};

/* A certificate for localhost and 127.0.0.1, self-signed if `signer` is NULL.
 * It is valid from a day before `now_ms` (since 1970) until `days` after it. */
struct tls_pair tls_pair_new(const char *common_name,
                             const struct tls_pair *signer, int64_t now_ms,
                             int days);
/* As tls_pair_new, for any subject. `others` is the subjectAltName in OpenSSL's
 * syntax ("DNS:a", "critical,DNS:a"), or NULL. */
struct tls_pair tls_pair_of(const X509_NAME *subject, const char *others,
                            const struct tls_pair *signer, int64_t now_ms,
                            int days);
/* As tls_pair_new, with hosts ("DNS:a,DNS:b") and an extended key usage
 * ("clientAuth"; NULL: any). */
struct tls_pair tls_pair_used(const char *common_name, const char *others,
                              const char *usage, const struct tls_pair *signer,
                              int64_t now_ms, int days);
void tls_pair_free(struct tls_pair *pair);

/* These functions append text with a terminating \0 that is not counted in the
 * size. A `password` encrypts the key. */
void tls_put_certificate(struct buffer *out, const struct tls_pair *pair);
void tls_put_key(struct buffer *out, const struct tls_pair *pair,
                 const char *password);
/* Appends a keystore with the pair and its signer's certificate, or a
 * truststore if `pair` is NULL. */
void tls_put_pkcs12(struct buffer *out, const struct tls_pair *pair,
                    const struct tls_pair *signer, const char *password);
/* A truststore without encryption or a MAC. */
void tls_put_open_pkcs12(struct buffer *out, const struct tls_pair *signer);

#endif
