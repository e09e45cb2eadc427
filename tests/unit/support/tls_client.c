#include "tests/unit/support/tls_client.h"

#include <check.h>
#include <openssl/err.h>

#include "base/mem.h"

struct sent {
    struct env_write write;
    uint8_t bytes[];
};

static void on_sent(struct env_write *write, enum err status)
{
    (void)status;
    mem_free(write->arg);
}

/* Writes OpenSSL's pending output to the stream. */
static void flush(struct tls_client *c)
{
    char *data;
    BIO *out = SSL_get_wbio(c->ssl);
    long n = BIO_get_mem_data(out, &data);
    if (n == 0) {
        return;
    }
    struct sent *s = mem_alloc(sizeof *s + (size_t)n);
    s->write = (struct env_write){.cb = on_sent, .arg = s};
    ck_assert_int_eq(BIO_read(out, s->bytes, (int)n), n);
    struct iovec iov = {s->bytes, (size_t)n};
    env_stream_write(c->stream, &s->write, &iov, 1);
}

static void resume(struct tls_client *c)
{
    uint8_t plain[4096];
    int n;
    ERR_clear_error();
    if (!c->shaken) {
        c->shaken = SSL_do_handshake(c->ssl) == 1;
    }
    while (c->shaken && (n = SSL_read(c->ssl, plain, sizeof plain)) > 0) {
        buffer_append(&c->in, plain, (size_t)n);
    }
    flush(c);
    if (c->news != NULL) {
        c->news(c);
    }
}

static void on_connected(struct env_stream *stream, enum err status)
{
    if (status == ERR_OK) {
        resume(env_stream_arg(stream));
    }
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct tls_client *c = env_stream_arg(stream);
    return c->deaf ? (struct iovec){NULL, 0}
                   : (struct iovec){c->piece, sizeof c->piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct tls_client *c = env_stream_arg(stream);
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    ck_assert_int_eq(BIO_write(SSL_get_rbio(c->ssl), c->piece, (int)size),
                     (int)size);
    resume(c);
}

static void on_closed(struct env_stream *stream)
{
    struct tls_client *c = env_stream_arg(stream);
    c->ended = true;
    if (c->news != NULL) {
        c->news(c);
    }
}

static const struct env_stream_ops ops = {.connected = on_connected,
                                          .alloc = on_alloc,
                                          .read = on_read,
                                          .closed = on_closed};

void tls_client_connect(struct tls_client *c, struct env *env,
                        const char *address)
{
    c->ctx = SSL_CTX_new(TLS_client_method());
    if (c->trusts != NULL) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(c->ctx),
                            c->trusts->certificate);
        SSL_CTX_set_verify(c->ctx, SSL_VERIFY_PEER, NULL);
        X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(c->ctx),
                                   env_wall_ms(env) / 1000);
    }
    if (c->shows != NULL) {
        SSL_CTX_use_certificate(c->ctx, c->shows->certificate);
        SSL_CTX_use_PrivateKey(c->ctx, c->shows->key);
    }
    SSL_CTX_set_min_proto_version(c->ctx, c->version);
    SSL_CTX_set_max_proto_version(c->ctx, c->version);
    c->ssl = SSL_new(c->ctx);
    SSL_set_bio(c->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    BIO_set_mem_eof_return(SSL_get_rbio(c->ssl), -1);
    SSL_set_connect_state(c->ssl);
    c->stream = env_stream_connect(env, address, &ops, c);
}

void tls_client_send(struct tls_client *c, const void *p, size_t size)
{
    ck_assert(c->shaken);
    ck_assert_int_eq(SSL_write(c->ssl, p, (int)size), (int)size);
    flush(c);
}

void tls_client_renew_keys(struct tls_client *c, int times)
{
    for (int i = 0; i < times; i++) {
        ck_assert_int_eq(SSL_key_update(c->ssl, SSL_KEY_UPDATE_REQUESTED), 1);
        ck_assert_int_eq(SSL_do_handshake(c->ssl), 1);
    }
    flush(c);
}

void tls_client_close(struct tls_client *c)
{
    env_stream_close(c->stream);
}

void tls_client_free(struct tls_client *c)
{
    ck_assert(c->ended);
    SSL_free(c->ssl);
    SSL_CTX_free(c->ctx);
    buffer_free(&c->in);
}
