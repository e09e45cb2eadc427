/* A TLS client on any environment's stream, using OpenSSL's memory BIOs. */
#ifndef TESTS_UNIT_SUPPORT_TLS_CLIENT_H
#define TESTS_UNIT_SUPPORT_TLS_CLIENT_H

#include <openssl/ssl.h>

#include "base/buffer.h"
#include "base/env/env.h"
#include "tests/unit/support/tls_keys.h"

struct tls_client {
    /* Set these fields before connecting. */
    const struct tls_pair *trusts; /* NULL: trusts any server */
    const struct tls_pair *shows;  /* the client's certificate, or NULL */
    int version;                   /* 0: any */
    /* Called when bytes arrive, and when the connection ends. May be NULL. */
    void (*news)(struct tls_client *c);
    void *arg;
    bool deaf; /* reads nothing */
    /* Current state. */
    bool shaken, ended;
    struct buffer in; /* the decrypted input */
    /* private */
    SSL_CTX *ctx;
    SSL *ssl;
    struct env_stream *stream;
    uint8_t piece[8192];
};

void tls_client_connect(struct tls_client *c, struct env *env,
                        const char *address);
/* Call only after the handshake, when `shaken` is set. */
void tls_client_send(struct tls_client *c, const void *p, size_t size);
/* Sends `times` key updates, each requesting one from the other side (TLS
 * 1.3). */
void tls_client_renew_keys(struct tls_client *c, int times);
void tls_client_close(struct tls_client *c);
void tls_client_free(struct tls_client *c); /* call once `ended` is set */

#endif
