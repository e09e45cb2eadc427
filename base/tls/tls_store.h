/* Private to base/tls*.c: certificates and keys out of the bytes of a store. */
#ifndef BASE_TLS_TLS_STORE_H
#define BASE_TLS_TLS_STORE_H

#include <openssl/x509.h>

#include "base/tls/tls.h"

/* All zero has none. */
struct tls_found {
    EVP_PKEY *key;
    STACK_OF(X509) *
        certificates; /* that of the key first, where it is known */
};
void tls_found_free(struct tls_found *found);
/* Takes the certificate; NULL is ignored. */
void tls_found_add(struct tls_found *found, X509 *certificate);

/* Adds what is in the store. ERR_INVALID with a sentence. */
MUST_USE enum err tls_store_read(const struct tls_store *store,
                                 struct tls_found *found, char *why,
                                 size_t why_size);

#endif
