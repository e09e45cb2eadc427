/* Converts a keystore or truststore to PEM, for libraries that read no JKS or
 * PKCS12. */
#ifndef BASE_TLS_TLS_EXPORT_H
#define BASE_TLS_TLS_EXPORT_H

#include "base/buffer.h"
#include "base/tls/tls.h"

/* Appends the certificates and, unless it is a truststore, the unencrypted
 * private key, each as a NUL-terminated text. ERR_INVALID with a message. */
MUST_USE enum err tls_store_export(const struct tls_store *store,
                                   struct buffer *certificates,
                                   struct buffer *key, char *why,
                                   size_t why_size);

/* Wraps an SSL_CTX that the caller has configured in a context for outgoing
 * connections. Takes ownership of `ctx`. */
struct ssl_ctx_st;
struct tls_context *tls_context_adopt(struct ssl_ctx_st *ctx, bool any_host);

#endif
