#include "base/tls/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/tls/tls_impl.h"
#include "base/tls/tls_store.h"

const char *tls_error_text(void)
{
    unsigned long e = ERR_peek_last_error();
    const char *text = e == 0 ? NULL : ERR_reason_error_string(e);
    ERR_clear_error();
    return text == NULL ? "malformed data" : text;
}

/* ---- own certificate ----------------------------------------------------- */
int64_t tls_time_ms(const ASN1_TIME *t)
{
    struct tm tm;
    return ASN1_TIME_to_tm(t, &tm) == 1 ? (int64_t)timegm(&tm) * 1000 : 0;
}

/* Computes the period in which the whole chain is valid. Our own certificate is
 * first. Self-signed CAs are skipped: clients use their own copy, which may be
 * newer. */
static void compute_validity(struct tls_context *c,
                             const STACK_OF(X509) * chain)
{
    c->begins_ms = INT64_MIN;
    c->expires_ms = INT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *one = sk_X509_value(chain, i);
        if (i > 0 && X509_check_issued(one, one) == X509_V_OK) {
            continue;
        }
        int64_t begins = tls_time_ms(X509_get0_notBefore(one));
        int64_t ends = tls_time_ms(X509_get0_notAfter(one));
        c->begins_ms = begins > c->begins_ms ? begins : c->begins_ms;
        c->expires_ms = ends < c->expires_ms ? ends : c->expires_ms;
    }
}

/* Moves the private key's certificate to the front. Returns false if no
 * certificate matches the key. */
static bool move_own_certificate_first(struct tls_found *found)
{
    for (int i = 0; i < sk_X509_num(found->certificates); i++) {
        X509 *one = sk_X509_value(found->certificates, i);
        if (X509_check_private_key(one, found->key) == 1) {
            (void)sk_X509_delete(found->certificates, i);
            if (sk_X509_unshift(found->certificates, one) == 0) {
                X509_free(one);
                return false;
            }
            return true;
        }
    }
    return false;
}

static enum err use_keystore(struct tls_context *c, const struct tls_options *o,
                             char *why, size_t why_size)
{
    struct tls_found found = {0};
    enum err e = tls_store_read(&o->chain, &found, why, why_size);
    if (e == ERR_OK && o->key.data != NULL) {
        e = tls_store_read(&o->key, &found, why, why_size);
    }
    const char *missing =
        found.key == NULL ? "private key"
        : found.certificates == NULL || sk_X509_num(found.certificates) == 0
            ? "certificate"
            : NULL;
    if (e == ERR_OK && missing != NULL) {
        snprintf(why, why_size, "There is no %s in %.300s.", missing,
                 o->chain.name);
        e = ERR_INVALID;
    } else if (e == ERR_OK && !move_own_certificate_first(&found)) {
        snprintf(why, why_size,
                 "The private key does not match any certificate in %.300s: "
                 "use the certificate that was issued for this key.",
                 o->chain.name);
        e = ERR_INVALID;
    }
    if (e == ERR_OK) {
        X509 *own = sk_X509_shift(found.certificates);
        if (SSL_CTX_use_cert_and_key(c->ctx, own, found.key, found.certificates,
                                     1) != 1) {
            snprintf(why, why_size,
                     "The certificate in %.300s cannot be used: %s.",
                     o->chain.name, tls_error_text());
            e = ERR_INVALID;
        }
        c->subject = tls_name_text(X509_get_subject_name(own));
        (void)sk_X509_unshift(found.certificates, own);
        compute_validity(c, found.certificates);
    }
    tls_found_free(&found);
    ERR_clear_error();
    return e;
}

/* ---- clients' certificates ----------------------------------------------- */
static enum err use_truststore(const struct tls_context *c,
                               const struct tls_options *o, char *why,
                               size_t why_size)
{
    if (o->client_auth == TLS_CLIENT_NONE) {
        return ERR_OK;
    }
    if (o->trust.data == NULL) {
        snprintf(
            why, why_size,
            "ssl.client.auth enables client certificates, but no truststore is "
            "configured to verify them: set ssl.truststore.location.");
        return ERR_INVALID;
    }
    struct tls_found found = {0};
    struct tls_store trust = o->trust;
    trust.truststore = true;
    enum err e = tls_store_read(&trust, &found, why, why_size);
    int n = found.certificates == NULL ? 0 : sk_X509_num(found.certificates);
    if (e == ERR_OK && n == 0) {
        snprintf(why, why_size, "There is no certificate in %.300s.",
                 o->trust.name);
        e = ERR_INVALID;
    }
    X509_STORE *store = SSL_CTX_get_cert_store(c->ctx);
    for (int i = 0; e == ERR_OK && i < n; i++) {
        X509 *one = sk_X509_value(found.certificates, i);
        (void)X509_STORE_add_cert(store, one);
        (void)SSL_CTX_add_client_CA(c->ctx, one);
    }
    /* As in Java, a certificate in the truststore is trusted whoever signed
     * it. */
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_verify(c->ctx,
                       SSL_VERIFY_PEER | (o->client_auth == TLS_CLIENT_MUST
                                              ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                                              : 0),
                       NULL);
    tls_found_free(&found);
    ERR_clear_error();
    return e;
}

/* ---- versions and ciphers ------------------------------------------------ */
/* OpenSSL's three default TLS 1.3 suites, cheapest first. The client's
 * preference selects the suite, so the order matters only for outgoing
 * connections. */
#define CIPHERS_V1_3                                                       \
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_" \
    "SHA256"

/* Appends a name to a colon-separated list. False if it does not fit. */
static bool list_add(char *list, size_t size, const char *name)
{
    size_t used = strlen(list);
    int n =
        snprintf(list + used, size - used, "%s%s", used > 0 ? ":" : "", name);
    return n >= 0 && used + (size_t)n < size;
}

/* TLS 1.3 suites are configured in a separate list, and have only IANA
 * names. */
static bool is_v1_3(const char *name)
{
    return strncmp(name, "TLS_", 4) == 0 && strstr(name, "_WITH_") == NULL;
}

static enum err use_ciphers(const struct tls_context *c,
                            const struct tls_options *o, char *why,
                            size_t why_size)
{
    char v1_2[4096] = "", v1_3[512] = "", name[128];
    bool known = true;
    for (const char *at = o->ciphers; known && *at != '\0';) {
        size_t n = strcspn(at, ",");
        snprintf(name, sizeof name, "%.*s", (int)(n < 127 ? n : 127), at);
        const char *own = OPENSSL_cipher_name(name);
        known = is_v1_3(name) ? list_add(v1_3, sizeof v1_3, name)
                              : strcmp(own, "(NONE)") != 0 &&
                                    list_add(v1_2, sizeof v1_2, own);
        at += n + (at[n] == ',');
    }
    bool all = o->ciphers[0] == '\0';
    bool use_1_2 = o->v1_2 && (all || v1_2[0] != '\0');
    bool use_1_3 = o->v1_3 && (all || v1_3[0] != '\0');
    if (all) {
        known = SSL_CTX_set_ciphersuites(c->ctx, CIPHERS_V1_3) == 1;
    } else if (known) {
        known =
            (v1_2[0] == '\0' || SSL_CTX_set_cipher_list(c->ctx, v1_2) == 1) &&
            (v1_3[0] == '\0' || SSL_CTX_set_ciphersuites(c->ctx, v1_3) == 1);
        ERR_clear_error();
    }
    if (!known) {
        snprintf(why, why_size,
                 "ssl.cipher.suites contains %.100s, which is unknown or no "
                 "longer secure: remove it from the list.",
                 name);
        return ERR_INVALID;
    }
    if (!use_1_2 && !use_1_3) {
        snprintf(why, why_size,
                 "ssl.cipher.suites contains no cipher suite for the TLS "
                 "versions in ssl.enabled.protocols.");
        return ERR_INVALID;
    }
    SSL_CTX_set_min_proto_version(c->ctx,
                                  use_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(c->ctx,
                                  use_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
    return ERR_OK;
}

/* ---- contexts ------------------------------------------------------------ */
enum err tls_context_new(const struct tls_options *o, struct tls_context **out,
                         char *why, size_t why_size)
{
    struct tls_context *c = mem_zalloc(sizeof *c);
    atomic_init(&c->references, 1);
    c->ctx = SSL_CTX_new(TLS_method());
    c->bio = tls_bio_new();
    if (c->ctx == NULL || c->bio == NULL) {
        snprintf(why, why_size, "Cannot initialize TLS: %s.", tls_error_text());
        tls_context_free(c);
        return ERR_INVALID;
    }
    /* Disable session resumption: a resumed session could outlive the
     * certificates that it began with. */
    SSL_CTX_set_session_cache_mode(c->ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(c->ctx, 0);
    SSL_CTX_set_options(c->ctx, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION |
                                    SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(c->ctx, SSL_MODE_RELEASE_BUFFERS);
    if (o->server_certificates) {
        SSL_CTX_set_purpose(c->ctx, X509_PURPOSE_SSL_SERVER);
    }
    c->any_host = o->any_host;
    enum err e =
        o->chain.name == NULL ? ERR_OK : use_keystore(c, o, why, why_size);
    e = e != ERR_OK ? e : use_truststore(c, o, why, why_size);
    e = e != ERR_OK ? e : use_ciphers(c, o, why, why_size);
    if (e != ERR_OK) {
        tls_context_free(c);
        return e;
    }
    *out = c;
    return ERR_OK;
}

struct tls_context *tls_context_ref(struct tls_context *c)
{
    atomic_fetch_add(&c->references, 1);
    return c;
}

void tls_context_free(struct tls_context *c)
{
    if (c != NULL && atomic_fetch_sub(&c->references, 1) == 1) {
        SSL_CTX_free(c->ctx);
        BIO_meth_free(c->bio);
        mem_free(c->subject);
        mem_free(c);
    }
}

/* ---- sharing a context between threads ----------------------------------- */
struct tls_slot {
    CRYPTO_RWLOCK *lock;
    struct tls_context *context;
};

struct tls_slot *tls_slot_new(void)
{
    struct tls_slot *slot = mem_zalloc(sizeof *slot);
    slot->lock = CRYPTO_THREAD_lock_new();
    ASSERT(slot->lock != NULL); /* fails only when out of memory */
    return slot;
}

void tls_slot_free(struct tls_slot *slot)
{
    tls_context_free(slot->context);
    CRYPTO_THREAD_lock_free(slot->lock);
    mem_free(slot);
}

static void slot_lock(struct tls_slot *slot)
{
    int locked = CRYPTO_THREAD_write_lock(slot->lock);
    ASSERT(locked == 1);
}

void tls_slot_put(struct tls_slot *slot, struct tls_context *context)
{
    slot_lock(slot);
    struct tls_context *old = slot->context;
    slot->context = tls_context_ref(context);
    CRYPTO_THREAD_unlock(slot->lock);
    tls_context_free(old);
}

struct tls_context *tls_slot_take(struct tls_slot *slot)
{
    slot_lock(slot);
    struct tls_context *context =
        slot->context == NULL ? NULL : tls_context_ref(slot->context);
    CRYPTO_THREAD_unlock(slot->lock);
    return context;
}

/* ---- accessors ----------------------------------------------------------- */
int64_t tls_context_begins_ms(const struct tls_context *c)
{
    return c->begins_ms;
}

int64_t tls_context_expires_ms(const struct tls_context *c)
{
    return c->expires_ms;
}

const char *tls_context_subject(const struct tls_context *c)
{
    return c->subject;
}
