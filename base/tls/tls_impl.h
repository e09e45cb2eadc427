/* Private to base/tls*.c and base/tls/env_tls.c. */
#ifndef BASE_TLS_TLS_IMPL_H
#define BASE_TLS_TLS_IMPL_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "base/tls/tls.h"

struct tls_context {
    SSL_CTX *ctx;
    BIO_METHOD *bio; /* tls_bio_new */
    atomic_uint references;
    int64_t begins_ms, expires_ms;
    bool any_host;
    char *subject; /* NULL: as yet */
};

/* Why a session failed (tls_errors.c). */
struct tls_failure {
    bool any;
    bool broker;     /* the other side is a broker, else a client */
    bool no_tls;     /* it began with other bytes */
    bool cut;        /* it answered, and went before the handshake's end */
    int reason;      /* the library's */
    long unbelieved; /* why its certificate was not, or X509_V_OK */
};
/* "" when it has not. */
void tls_failure_text(const struct tls_failure *f, char *out, size_t size);

/* How the library reads and writes the bytes of a session. */
BIO_METHOD *tls_bio_new(void);
/* What the library complained of last, for people; its list is empty then. */
const char *tls_error_text(void);

#endif
