/* Generates certificates for development clusters. */
#ifndef BASE_TLS_TLS_GENERATE_H
#define BASE_TLS_TLS_GENERATE_H

#include "base/buffer.h"
#include "base/err.h"

/* Appends, as PEM, a CA certificate called `name` to `authority`, and a private
 * key with a server certificate signed by that CA to `own`. The certificate is
 * for `hosts` ("DNS:a,IP:127.0.0.1"), and expires `days` after `wall_ms`. The
 * CA's key is discarded, so it can sign nothing else. Returns ERR_INVALID if
 * OpenSSL fails. */
MUST_USE enum err tls_generate(const char *name, const char *hosts,
                               int64_t wall_ms, int days,
                               struct buffer *authority, struct buffer *own);

#endif
