/* Generates certificates for development clusters. */
#ifndef BASE_TLS_TLS_GENERATE_H
#define BASE_TLS_TLS_GENERATE_H

#include "base/buffer.h"
#include "base/err.h"

/* Appends PEM: an authority called `name`, and a private key with its
 * certificate, signed by that, for servers at `hosts` ("DNS:a,IP:127.0.0.1"),
 * from now on (`wall_ms`) for so many days. The authority's key is kept
 * nowhere, so that it signs nothing else. ERR_INVALID: OpenSSL makes none. */
MUST_USE enum err tls_generate(const char *name, const char *hosts,
                               int64_t wall_ms, int days,
                               struct buffer *authority, struct buffer *own);

#endif
