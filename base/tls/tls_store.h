/* Private to base/tls/: extracts the certificates and the key from a store. */
#ifndef BASE_TLS_TLS_STORE_H
#define BASE_TLS_TLS_STORE_H

#include <openssl/x509.h>

#include "base/tls/tls.h"

/* A zeroed struct is empty. */
struct tls_found {
    EVP_PKEY *key;
    STACK_OF(X509) * certificates; /* the key's certificate first, if known */
};
void tls_found_free(struct tls_found *found);
/* Takes ownership of `certificate`. NULL is ignored. */
void tls_found_add(struct tls_found *found, X509 *certificate);

/* Adds the store's contents to `found`. On failure, returns ERR_INVALID with a
 * message in `why`. */
MUST_USE enum err tls_store_read(const struct tls_store *store,
                                 struct tls_found *found, char *why,
                                 size_t why_size);

#endif
