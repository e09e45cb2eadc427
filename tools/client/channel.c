#include "tools/client/channel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"

struct channel {
    int fd;
    SSL_CTX *ctx; /* NULL: in plain text */
    /* Uses memory BIOs, so that output goes through send() and a closed
     * connection raises no SIGPIPE. */
    SSL *ssl;
    size_t sent; /* of the encrypted output, by channel_try_send */
};

/* ---- properties ---------------------------------------------------------- */
const char *channel_property(const struct cli *cli, const char *key,
                             const char *otherwise)
{
    const char *text;
    size_t n = strlen(key);
    for (int i = 0;
         cli != NULL && (text = cli_value_at(cli, "property", i)) != NULL;
         i++) {
        if (strncmp(text, key, n) == 0 && text[n] == '=') {
            otherwise = text + n + 1;
        }
    }
    return otherwise;
}

static bool protocol_is(const struct cli *cli, const char *a, const char *b)
{
    const char *p = channel_property(cli, "security.protocol", "plaintext");
    return strcasecmp(p, a) == 0 || strcasecmp(p, b) == 0;
}

bool channel_logs_in(const struct cli *cli)
{
    return protocol_is(cli, "sasl_plaintext", "sasl_ssl");
}

/* ---- bytes --------------------------------------------------------------- */
static bool send_all(int fd, const char *p, size_t size)
{
    while (size > 0) {
        ssize_t n = send(fd, p, size, MSG_NOSIGNAL);
        if (n <= 0) {
            return false;
        }
        p += n;
        size -= (size_t)n;
    }
    return true;
}

/* Sends OpenSSL's pending output, and reads the input that it needs. Returns
 * true if the call should be retried. */
static bool pump_tls(struct channel *c, int status)
{
    char *data, piece[16384];
    int error = SSL_get_error(c->ssl, status);
    BIO *out = SSL_get_wbio(c->ssl);
    long n = BIO_get_mem_data(out, &data);
    if (n > 0 && !send_all(c->fd, data, (size_t)n)) {
        return false;
    }
    (void)BIO_reset(out);
    if (error != SSL_ERROR_WANT_READ) {
        return false;
    }
    ssize_t got = recv(c->fd, piece, sizeof piece, 0);
    return got > 0 &&
           BIO_write(SSL_get_rbio(c->ssl), piece, (int)got) == (int)got;
}

bool channel_send(struct channel *c, const void *p, size_t size)
{
    if (c->ssl == NULL) {
        return send_all(c->fd, p, size);
    }
    int status = SSL_write(c->ssl, p, (int)size);
    (void)pump_tls(c, status);
    return status == (int)size;
}

bool channel_receive(struct channel *c, void *to, size_t size)
{
    if (c->ssl == NULL) {
        return recv(c->fd, to, size, MSG_WAITALL) == (ssize_t)size;
    }
    for (size_t got = 0; got < size;) {
        int n = SSL_read(c->ssl, (char *)to + got, (int)(size - got));
        if (n > 0) {
            got += (size_t)n;
        } else if (!pump_tls(c, n)) {
            return false;
        }
    }
    return true;
}

/* ---- without blocking ---------------------------------------------------- */
static ssize_t try_send(int fd, struct iovec *pieces, int n)
{
    const struct msghdr message = {
        .msg_iov = pieces,
        .msg_iovlen = (size_t)(n < UIO_MAXIOV ? n : UIO_MAXIOV)};
    ssize_t sent = sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    return sent < 0 && errno == EAGAIN ? 0 : sent;
}

static ssize_t try_receive(int fd, void *to, size_t size)
{
    ssize_t got = recv(fd, to, size, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) {
        return 0;
    }
    return got > 0 ? got : -1;
}

bool channel_has_unsent(const struct channel *c)
{
    return c->ssl != NULL && BIO_ctrl_pending(SSL_get_wbio(c->ssl)) > 0;
}

ssize_t channel_try_send(struct channel *c, struct iovec *pieces, int n)
{
    if (c->ssl == NULL) {
        return try_send(c->fd, pieces, n);
    }
    size_t taken = 0;
    for (int i = 0; i < n; i++) {
        size_t size;
        if (!SSL_write_ex(c->ssl, pieces[i].iov_base, pieces[i].iov_len,
                          &size)) {
            return -1;
        }
        taken += size;
    }
    char *data;
    BIO *out = SSL_get_wbio(c->ssl);
    size_t size = (size_t)BIO_get_mem_data(out, &data);
    struct iovec rest = {data + c->sent, size - c->sent};
    ssize_t sent = try_send(c->fd, &rest, 1);
    if (sent < 0) {
        return -1;
    }
    c->sent += (size_t)sent;
    if (c->sent == size) {
        (void)BIO_reset(out);
        c->sent = 0;
    }
    return (ssize_t)taken;
}

ssize_t channel_try_receive(struct channel *c, void *to, size_t size)
{
    if (c->ssl == NULL) {
        return try_receive(c->fd, to, size);
    }
    size_t plain;
    ERR_clear_error(); /* another connection's error would count as ours */
    while (!SSL_read_ex(c->ssl, to, size, &plain)) {
        char piece[16384];
        if (SSL_get_error(c->ssl, 0) != SSL_ERROR_WANT_READ) {
            return -1;
        }
        ssize_t got = try_receive(c->fd, piece, sizeof piece);
        if (got <= 0) {
            return got;
        }
        if (BIO_write(SSL_get_rbio(c->ssl), piece, (int)got) != got) {
            return -1;
        }
    }
    return (ssize_t)plain;
}

/* ---- TLS ----------------------------------------------------------------- */
/* Opens a property's value as a BIO. False if it is not set. */
static bool has_text(const struct cli *cli, const char *key, BIO **out)
{
    const char *text = channel_property(cli, key, NULL);
    *out = text == NULL ? NULL : BIO_new_mem_buf(text, -1);
    return text != NULL;
}

/* Calls `use` for each PEM certificate. False if there is none, or `use`
 * fails. */
static bool each_certificate(BIO *text, SSL_CTX *ctx,
                             bool (*use)(SSL_CTX *ctx, X509 *one, int i))
{
    X509 *one;
    int n = 0;
    bool fine = true;
    while (fine && (one = PEM_read_bio_X509(text, NULL, NULL, NULL)) != NULL) {
        fine = use(ctx, one, n++);
        X509_free(one);
    }
    BIO_free(text);
    if (n > 0) {
        ERR_clear_error(); /* the end of the text leaves an error */
    }
    return fine && n > 0;
}

static bool trust_certificate(SSL_CTX *ctx, X509 *one, int i)
{
    (void)i;
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), one) == 1;
}

/* The first certificate is the client's own, and the rest are its chain. */
static bool use_certificate(SSL_CTX *ctx, X509 *one, int i)
{
    return i == 0 ? SSL_CTX_use_certificate(ctx, one) == 1
                  : SSL_CTX_add1_chain_cert(ctx, one) == 1;
}

/* Loads the trusted CAs from inline PEM, a file, a directory or the system. */
static bool load_trust(const struct cli *cli, SSL_CTX *ctx)
{
    BIO *text;
    if (has_text(cli, "ssl.ca.pem", &text)) {
        return each_certificate(text, ctx, trust_certificate);
    }
    const char *path = channel_property(cli, "ssl.ca.location", NULL);
    struct stat st;
    if (path == NULL || strcmp(path, "probe") == 0) {
        return SSL_CTX_set_default_verify_paths(ctx) == 1;
    }
    bool directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    return SSL_CTX_load_verify_locations(ctx, directory ? NULL : path,
                                         directory ? path : NULL) == 1;
}

static int give_password(char *to, int size, int writing, void *cli)
{
    const char *password = channel_property(cli, "ssl.key.password", "");
    int n = (int)strlen(password);
    (void)writing;
    memcpy(to, password, (size_t)(n < size ? n : size));
    return n <= size ? n : -1;
}

static bool load_own_text(const struct cli *cli, SSL_CTX *ctx)
{
    BIO *text;
    if (has_text(cli, "ssl.certificate.pem", &text) &&
        !each_certificate(text, ctx, use_certificate)) {
        return false;
    }
    if (!has_text(cli, "ssl.key.pem", &text)) {
        return true;
    }
    EVP_PKEY *key = PEM_read_bio_PrivateKey(text, NULL, give_password,
                                            (void *)(uintptr_t)cli);
    bool used = key != NULL && SSL_CTX_use_PrivateKey(ctx, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(text);
    return used;
}

/* Loads the key, certificate and chain from a PKCS12 file. */
static bool load_own_store(const struct cli *cli, SSL_CTX *ctx)
{
    const char *path = channel_property(cli, "ssl.keystore.location", NULL);
    if (path == NULL) {
        return true;
    }
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    STACK_OF(X509) *chain = NULL;
    BIO *file = BIO_new_file(path, "rb");
    PKCS12 *store = file == NULL ? NULL : d2i_PKCS12_bio(file, NULL);
    bool used =
        store != NULL &&
        PKCS12_parse(store, channel_property(cli, "ssl.keystore.password", ""),
                     &key, &own, &chain) == 1 &&
        own != NULL && key != NULL &&
        SSL_CTX_use_cert_and_key(ctx, own, key, chain, 1) == 1;
    sk_X509_pop_free(chain, X509_free);
    X509_free(own);
    EVP_PKEY_free(key);
    PKCS12_free(store);
    BIO_free(file);
    return used;
}

static bool load_own(const struct cli *cli, SSL_CTX *ctx)
{
    const char *chain = channel_property(cli, "ssl.certificate.location", NULL);
    const char *key = channel_property(cli, "ssl.key.location", NULL);
    SSL_CTX_set_default_passwd_cb(ctx, give_password);
    SSL_CTX_set_default_passwd_cb_userdata(ctx, (void *)(uintptr_t)cli);
    return load_own_text(cli, ctx) &&
           (chain == NULL ||
            SSL_CTX_use_certificate_chain_file(ctx, chain) == 1) &&
           (key == NULL ||
            SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) == 1) &&
           load_own_store(cli, ctx);
}

static void expect_host(const struct cli *cli, SSL *ssl, const char *host)
{
    struct in6_addr address;
    bool number = inet_pton(AF_INET, host, &address) == 1 ||
                  inet_pton(AF_INET6, host, &address) == 1;
    if (!number) {
        (void)SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME,
                       TLSEXT_NAMETYPE_host_name, (void *)(uintptr_t)host);
    }
    if (strcasecmp(channel_property(
                       cli, "ssl.endpoint.identification.algorithm", "https"),
                   "https") != 0) {
        return;
    }
    if (number) {
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host);
    } else {
        SSL_set1_host(ssl, host);
    }
}

static void format_tls_error(const SSL *ssl, char *why, size_t why_size)
{
    long unbelieved = ssl == NULL ? X509_V_OK : SSL_get_verify_result(ssl);
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    snprintf(why, why_size, "TLS: %s",
             unbelieved != X509_V_OK ? X509_verify_cert_error_string(unbelieved)
             : text != NULL
                 ? text
                 : "the server closed the connection during the handshake");
    ERR_clear_error();
}

/* With a NULL `cli`, no property can relax verification. */
static bool handshake(const struct cli *cli, struct channel *c,
                      const char *host, char *why, size_t why_size)
{
    c->ssl = SSL_new(c->ctx);
    SSL_set_bio(c->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    BIO_set_mem_eof_return(SSL_get_rbio(c->ssl), -1);
    SSL_set_connect_state(c->ssl);
    expect_host(cli, c->ssl, host);
    int status;
    while ((status = SSL_do_handshake(c->ssl)) != 1) {
        if (!pump_tls(c, status)) {
            format_tls_error(c->ssl, why, why_size);
            return false;
        }
    }
    (void)pump_tls(c, status); /* sends the final handshake message */
    return true;
}

static bool begin_tls(const struct cli *cli, struct channel *c,
                      const char *host, char *why, size_t why_size)
{
    /* librdkafka accepts this property */
    if (channel_property(cli, "ssl.ca.certificate.stores", NULL) != NULL) {
        snprintf(why, why_size,
                 "this command does not support ssl.ca.certificate.stores; use "
                 "ssl.ca.location");
        return false;
    }
    c->ctx = SSL_CTX_new(TLS_client_method());
    if (c->ctx == NULL || !load_trust(cli, c->ctx) || !load_own(cli, c->ctx)) {
        format_tls_error(NULL, why, why_size);
        return false;
    }
    bool trusts =
        strcasecmp(channel_property(cli, "enable.ssl.certificate.verification",
                                    "true"),
                   "false") == 0;
    SSL_CTX_set_verify(c->ctx, trusts ? SSL_VERIFY_NONE : SSL_VERIFY_PEER,
                       NULL);
    return handshake(cli, c, host, why, why_size);
}

/* ---- lifecycle ----------------------------------------------------------- */
struct channel *channel_new(const struct cli *cli, int fd, const char *host,
                            char *why, size_t why_size)
{
    struct channel *c = mem_zalloc(sizeof *c);
    c->fd = fd;
    if (protocol_is(cli, "ssl", "sasl_ssl") &&
        !begin_tls(cli, c, host, why, why_size)) {
        channel_free(c);
        return NULL;
    }
    return c;
}

struct channel *channel_https_new(const struct cli *cli, int fd,
                                  const char *host, char *why, size_t why_size)
{
    struct channel *c = mem_zalloc(sizeof *c);
    const char *ca = channel_property(cli, "https.ca.location", NULL);
    c->fd = fd;
    c->ctx = SSL_CTX_new(TLS_client_method());
    bool ok =
        c->ctx != NULL &&
        (ca == NULL ? SSL_CTX_set_default_verify_paths(c->ctx) == 1
                    : SSL_CTX_load_verify_locations(c->ctx, ca, NULL) == 1);
    if (!ok) {
        format_tls_error(NULL, why, why_size);
    } else {
        SSL_CTX_set_verify(c->ctx, SSL_VERIFY_PEER, NULL);
        ok = handshake(NULL, c, host, why, why_size);
    }
    if (!ok) {
        channel_free(c);
        return NULL;
    }
    return c;
}

void channel_free(struct channel *c)
{
    SSL_free(c->ssl);
    SSL_CTX_free(c->ctx);
    close(c->fd);
    mem_free(c);
}
