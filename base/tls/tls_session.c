#include "base/tls/tls_session.h"

#include <arpa/inet.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/tls/tls_impl.h"

/* The first byte of every TLS connection. */
#define RECORD_HANDSHAKE 0x16
/* A record's header, which ends with the length of its body. */
#define RECORD_HEADER 5
/* A broker's host must be in subjectAltName, because the common name of a
 * client's certificate may also be a host name. */
#define HOST_FLAGS X509_CHECK_FLAG_NEVER_CHECK_SUBJECT

struct tls_session {
    struct tls_context *context;
    SSL *ssl;
    const uint8_t *came; /* new input, owned by the caller */
    size_t n_came;
    struct buffer kept; /* earlier input */
    size_t kept_at;     /* read position in `kept` */
    struct buffer out;
    /* The last record of the input: the bytes of its header that have arrived,
     * and the bytes of its body that have not. */
    uint8_t n_header;
    uint16_t body_left;
    bool any;      /* some input has arrived */
    uint8_t first; /* the first byte of input */
    bool either;   /* an incoming peer connection, which may be plaintext */
    bool plain;
    struct tls_failure failure;
};

/* ---- OpenSSL's BIO ------------------------------------------------------- */
static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t take_kept(struct tls_session *s, void *to, size_t size)
{
    size_t n = least(size, s->kept.size - s->kept_at);
    if (n > 0) {
        memcpy(to, s->kept.data + s->kept_at, n);
        s->kept_at += n;
    }
    if (s->kept_at == s->kept.size) {
        buffer_free(&s->kept);
        s->kept_at = 0;
    }
    return n;
}

static size_t take(struct tls_session *s, void *to, size_t size)
{
    size_t n = take_kept(s, to, size);
    size_t more = least(size - n, s->n_came);
    if (more > 0) {
        memcpy((uint8_t *)to + n, s->came, more);
        s->came += more;
        s->n_came -= more;
    }
    return n + more;
}

static int bio_read(BIO *bio, char *to, int size)
{
    struct tls_session *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    size_t n = take(s, to, (size_t)size);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    return (int)n;
}

static int bio_write(BIO *bio, const char *from, int size)
{
    struct tls_session *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buffer_append(&s->out, from, (size_t)size);
    return size;
}

static long bio_control(BIO *bio, int command, long number, void *arg)
{
    (void)bio, (void)number, (void)arg;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_bio_new(void)
{
    BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "session");
    if (m != NULL) {
        BIO_meth_set_read(m, bio_read);
        BIO_meth_set_write(m, bio_write);
        BIO_meth_set_ctrl(m, bio_control);
    }
    return m;
}

/* ---- lifecycle ----------------------------------------------------------- */
struct tls_session *tls_session_new(struct tls_context *context,
                                    int64_t wall_ms)
{
    struct tls_session *s = mem_zalloc(sizeof *s);
    s->context = tls_context_ref(context);
    s->ssl = SSL_new(context->ctx);
    BIO *bio = BIO_new(context->bio);
    ASSERT(s->ssl != NULL && bio != NULL); /* fails only when out of memory */
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_accept_state(s->ssl);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(s->ssl), wall_ms / 1000);
    return s;
}

static void expect_host(const struct tls_session *s, const char *host)
{
    X509_VERIFY_PARAM *param = SSL_get0_param(s->ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1) {
        return;
    }
    ERR_clear_error();
    X509_VERIFY_PARAM_set_hostflags(param, HOST_FLAGS);
    int set = X509_VERIFY_PARAM_set1_host(param, host, 0);
    ASSERT(set == 1);
}

/* Sends the host name as SNI, which proxies use for routing. RFC 6066 forbids
 * IP addresses in SNI. */
static void announce_host(const struct tls_session *s, const char *host)
{
    struct in6_addr address;
    if (inet_pton(AF_INET, host, &address) == 1 ||
        inet_pton(AF_INET6, host, &address) == 1) {
        return;
    }
    (void)SSL_ctrl(s->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME,
                   TLSEXT_NAMETYPE_host_name, (void *)(uintptr_t)host);
}

struct tls_session *tls_session_connect(struct tls_context *context,
                                        const char *host, int64_t wall_ms)
{
    struct tls_session *s = tls_session_new(context, wall_ms);
    s->failure.broker = true;
    SSL_set_connect_state(s->ssl);
    SSL_set_verify(s->ssl, SSL_VERIFY_PEER, NULL);
    announce_host(s, host);
    if (!context->any_host) {
        expect_host(s, host);
    }
    if (context->common_name) {
        SSL_set_hostflags(s->ssl, 0);
    }
    return s;
}

struct tls_session *tls_session_accept_peer(struct tls_context *context,
                                            int64_t wall_ms)
{
    struct tls_session *s = tls_session_new(context, wall_ms);
    s->failure.broker = true;
    s->either = true;
    return s;
}

bool tls_session_is_broker(const struct tls_session *s)
{
    return s->failure.broker;
}

bool tls_session_is_plain(const struct tls_session *s)
{
    return s->plain;
}

void tls_session_free(struct tls_session *s)
{
    SSL_free(s->ssl);
    tls_context_free(s->context);
    buffer_free(&s->kept);
    buffer_free(&s->out);
    mem_free(s);
}

/* ---- network input and output -------------------------------------------- */
static void follow_records(struct tls_session *s, const uint8_t *p, size_t size)
{
    for (size_t at = 0; at < size;) {
        if (s->n_header < RECORD_HEADER) { /* the last two bytes remain */
            s->body_left = (uint16_t)(s->body_left << 8 | p[at++]);
            s->n_header++;
        } else {
            size_t n = least(size - at, s->body_left);
            s->body_left = (uint16_t)(s->body_left - n);
            at += n;
        }
        if (s->n_header == RECORD_HEADER && s->body_left == 0) {
            s->n_header = 0;
        }
    }
}

size_t tls_session_record_left(const struct tls_session *s)
{
    return s->n_header < RECORD_HEADER ? (size_t)(RECORD_HEADER - s->n_header)
                                       : s->body_left;
}

bool tls_session_has_input(const struct tls_session *s)
{
    return s->n_header > 0 || s->n_came > 0 || s->kept.size > 0 ||
           SSL_pending(s->ssl) > 0;
}

size_t tls_session_buffered(const struct tls_session *s)
{
    return s->kept.capacity + s->out.capacity;
}

void tls_session_feed(struct tls_session *s, const void *p, size_t size)
{
    ASSERT(s->n_came == 0);
    if (!tls_session_is_broker(s)) {
        follow_records(s, p, size);
    }
    s->came = p;
    s->n_came = size;
    if (!s->any && size > 0) {
        s->any = true;
        s->first = s->came[0];
    }
}

void tls_session_keep(struct tls_session *s)
{
    if (s->n_came > 0) {
        buffer_append(&s->kept, s->came, s->n_came);
        s->n_came = 0;
    }
    s->came = NULL;
}

struct buffer *tls_session_out(struct tls_session *s)
{
    return &s->out;
}

/* ---- steps --------------------------------------------------------------- */
static enum tls_result result_of(struct tls_session *s, int status)
{
    switch (SSL_get_error(s->ssl, status)) {
        case SSL_ERROR_WANT_READ:
            return TLS_WANTS_MORE;
        case SSL_ERROR_ZERO_RETURN:
            return TLS_ENDED;
        default:
            s->failure.any = true;
            s->failure.reason = ERR_GET_REASON(ERR_peek_last_error());
            s->failure.unbelieved = SSL_get_verify_result(s->ssl);
            ERR_clear_error();
            return TLS_FAILED;
    }
}

/* Empties OpenSSL's error queue, as SSL_get_error requires before each TLS
 * operation. Peeks first, which is much cheaper than clearing. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

enum tls_result tls_session_handshake(struct tls_session *s)
{
    if (s->either && s->any && s->first != RECORD_HANDSHAKE) {
        s->plain = true;
        return TLS_DONE;
    }
    clear_errors();
    int status = SSL_do_handshake(s->ssl);
    if (status == 1 && tls_session_is_broker(s)) {
        /* peer connections are never idle, so keep their buffers */
        SSL_clear_mode(s->ssl, SSL_MODE_RELEASE_BUFFERS);
    }
    return status == 1 ? TLS_DONE : result_of(s, status);
}

void tls_session_cut(struct tls_session *s)
{
    if (s->any && s->failure.broker) {
        s->failure.any = s->failure.cut = true;
    }
}

enum tls_result tls_session_read(struct tls_session *s, void *to, size_t size,
                                 size_t *got)
{
    if (s->plain) {
        *got = take(s, to, size);
        return *got > 0 ? TLS_DONE : TLS_WANTS_MORE;
    }
    if (s->n_came == 0 && s->kept.size == 0 && SSL_pending(s->ssl) == 0 &&
        !s->failure.any && SSL_get_shutdown(s->ssl) == 0) {
        /* There is no input, so skip the slow call into OpenSSL. */
        return TLS_WANTS_MORE;
    }
    clear_errors();
    int status = SSL_read_ex(s->ssl, to, size, got);
    return status == 1 ? TLS_DONE : result_of(s, status);
}

bool tls_session_write(struct tls_session *s, const void *from, size_t size)
{
    if (s->plain) {
        buffer_append(&s->out, from, size);
        return true;
    }
    size_t written = 0;
    clear_errors();
    if (SSL_write_ex(s->ssl, from, size, &written) == 1) {
        return written == size;
    }
    (void)result_of(s, 0);
    return false;
}

void tls_session_end(struct tls_session *s)
{
    if (s->plain) {
        return;
    }
    ERR_clear_error();
    (void)SSL_shutdown(s->ssl);
    ERR_clear_error();
}

/* ---- accessors ----------------------------------------------------------- */
void tls_session_why(const struct tls_session *s, char *out, size_t size)
{
    struct tls_failure f = s->failure;
    f.no_tls = s->any && s->first != RECORD_HANDSHAKE;
    tls_failure_text(&f, out, size);
}

bool tls_session_is_corrupt(const struct tls_session *s)
{
    return s->failure.reason == SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC;
}

/* Java rejects a certificate with an empty subject, unless it has a critical
 * subjectAltName (RFC 5280, 4.1.2.6). */
static bool has_identity(X509 *shown)
{
    int at = X509_get_ext_by_NID(shown, NID_subject_alt_name, -1);
    return X509_NAME_entry_count(X509_get_subject_name(shown)) > 0 ||
           (at >= 0 &&
            X509_EXTENSION_get_critical(X509_get_ext(shown, at)) == 1);
}

bool tls_session_subject(const struct tls_session *s, char **out)
{
    X509 *shown = SSL_get0_peer_certificate(s->ssl);
    *out = NULL;
    if (shown == NULL || SSL_get_verify_result(s->ssl) != X509_V_OK) {
        return true;
    }
    if (!has_identity(shown)) {
        return false;
    }
    *out = tls_name_text(X509_get_subject_name(shown));
    return true;
}

bool tls_names_host(X509 *certificate, const char *host)
{
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           X509_check_host(certificate, host, 0, HOST_FLAGS, NULL) == 1;
}

bool tls_session_is_host(const struct tls_session *s, const char *host)
{
    X509 *shown = s->plain ? NULL : SSL_get0_peer_certificate(s->ssl);
    bool is = shown != NULL && SSL_get_verify_result(s->ssl) == X509_V_OK &&
              X509_check_purpose(shown, X509_PURPOSE_SSL_SERVER, 0) == 1 &&
              tls_names_host(shown, host);
    ERR_clear_error();
    return is;
}
