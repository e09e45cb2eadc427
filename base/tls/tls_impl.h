/* Private to base/tls/. */
#ifndef BASE_TLS_TLS_IMPL_H
#define BASE_TLS_TLS_IMPL_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "base/tls/tls.h"

struct tls_context {
    SSL_CTX *ctx;
    BIO_METHOD *bio; /* created by tls_bio_new */
    atomic_uint references;
    int64_t begins_ms, expires_ms;
    bool any_host;
    /* a certificate without subjectAltName may name the host in its common
     * name */
    bool common_name;
    char *subject; /* NULL until a certificate is loaded */
};

/* Why a session failed (tls_errors.c). */
struct tls_failure {
    bool any;
    bool broker;     /* the remote side is a broker, not a client */
    bool no_tls;     /* the first bytes received were not TLS */
    bool cut;        /* the remote side responded, then closed mid-handshake */
    int reason;      /* OpenSSL's reason code */
    long unbelieved; /* certificate verification error, or X509_V_OK */
};
/* Formats the failure. Writes "" if there was none. */
void tls_failure_text(const struct tls_failure *f, char *out, size_t size);

/* The BIO through which OpenSSL reads and writes a session's bytes. */
BIO_METHOD *tls_bio_new(void);
/* Returns OpenSSL's last error as text, and clears its error queue. */
const char *tls_error_text(void);
/* Milliseconds since 1970, or 0 if the time is malformed. */
int64_t tls_time_ms(const ASN1_TIME *t);
/* Whether the subjectAltName has this host name or IP address. */
bool tls_names_host(X509 *certificate, const char *host);

#endif
