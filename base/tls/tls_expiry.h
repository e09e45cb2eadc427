/* When the certificates and CAs of a TLS context expire, and whether the
 * context would accept its own certificate. Any thread may call these
 * functions. They verify signatures, so they do not belong on an event loop. */
#ifndef BASE_TLS_TLS_EXPIRY_H
#define BASE_TLS_TLS_EXPIRY_H

#include "base/tls/tls.h"

/* A truststore with more CAs is taken for a bundle of public CAs. */
#define TLS_PRIVATE_CAS_MAX 16

struct tls_expiry {
    int64_t ms;        /* since 1970 */
    bool is_authority; /* not the context's own certificate */
    char subject[200];
};

/* The first to expire of the context's certificate and the CAs above it. Of
 * several versions of a CA, the one that lasts longest counts. The CAs are
 * those in the keystore, and in the truststores of `context` and `others`. */
struct tls_expiry tls_chain_expiry(const struct tls_context *context,
                                   struct tls_context *const *others, int n);
/* The same for a party that verifies the certificate with the context's own
 * truststore, as another broker does. */
struct tls_expiry tls_peer_expiry(const struct tls_context *context);

/* The next CA of the truststore to expire, without those that have expired or
 * that a CA with the same subject outlasts. If all have expired, and in a
 * bundle of public CAs, it is the last to expire. False without a truststore.
 */
bool tls_trust_expiry(const struct tls_context *context, int64_t now_ms,
                      struct tls_expiry *out);

/* Returns why the context's truststore rejects the context's certificate as a
 * server certificate for `host`, or NULL if it accepts it. */
const char *tls_self_rejection(const struct tls_context *context,
                               const char *host, int64_t now_ms);

#endif
