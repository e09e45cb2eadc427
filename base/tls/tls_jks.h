/* Private to base/tls*.c: Java's JKS keystore format. */
#ifndef BASE_TLS_TLS_JKS_H
#define BASE_TLS_TLS_JKS_H

#include "base/tls/tls_store.h"

/* Adds the first private key and its chain to `found`; or, for a truststore,
 * the trusted certificates and the certificate of every key, as Java does.
 * Without a password the store's checksum is not verified, also as in Java. On
 * failure, returns ERR_INVALID with a message in `why`. */
MUST_USE enum err tls_jks_read(const struct tls_store *store,
                               struct tls_found *found, char *why,
                               size_t why_size);

#endif
