#include "base/tls/tls_expiry.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/tls/tls_impl.h"

#define DEPTH_MAX 6 /* CAs that have signed each other form a cycle */

static int64_t end_of(const X509 *certificate)
{
    return tls_time_ms(X509_get0_notAfter(certificate));
}

static struct tls_expiry expiry_of(const X509 *certificate, bool is_authority)
{
    struct tls_expiry e = {end_of(certificate), is_authority, ""};
    char *subject = tls_name_text(X509_get_subject_name(certificate));
    snprintf(e.subject, sizeof e.subject, "%s", subject);
    mem_free(subject);
    return e;
}

static STACK_OF(X509) * trusted_by(const struct tls_context *context)
{
    STACK_OF(X509) *all =
        X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context->ctx));
    ASSERT(all != NULL); /* fails only when out of memory */
    return all;
}

/* The rest of the keystore's chain, which may be NULL. The context owns it. */
static STACK_OF(X509) * presented_by(const struct tls_context *context)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context->ctx, &chain);
    return chain;
}

/* ---- chains -------------------------------------------------------------- */
struct issuers {
    STACK_OF(X509) * all;
    int n_anchors; /* a chain ends at any of the first so many */
};

static bool is_root(X509 *certificate)
{
    return X509_check_issued(certificate, certificate) == X509_V_OK;
}

static bool has_signed(X509 *issuer, X509 *certificate)
{
    return X509_check_issued(issuer, certificate) == X509_V_OK &&
           X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
}

/* The certificate that ends the longest-lived chain from `certificate` up. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static X509 *first_to_expire(const struct issuers *issuers, X509 *certificate,
                             int depth)
{
    X509 *best = NULL;
    if (depth == DEPTH_MAX || is_root(certificate)) {
        return certificate;
    }
    for (int i = 0; i < sk_X509_num(issuers->all); i++) {
        X509 *above = sk_X509_value(issuers->all, i);
        if (!has_signed(above, certificate)) {
            continue;
        }
        if (i >= issuers->n_anchors) {
            above = first_to_expire(issuers, above, depth + 1);
        }
        best = best == NULL || end_of(above) > end_of(best) ? above : best;
    }
    return best != NULL && end_of(best) < end_of(certificate) ? best
                                                              : certificate;
}

static void add_issuer(struct issuers *issuers, X509 *certificate)
{
    int added = X509_add_cert(issuers->all, certificate, X509_ADD_FLAG_UP_REF);
    ASSERT(added == 1); /* fails only when out of memory */
}

/* Adds the keystore's chain, and frees `issuers`. A root in the keystore counts
 * only if it expires after `roots_after_ms`. */
static struct tls_expiry walk(const struct tls_context *context,
                              struct issuers *issuers, int64_t roots_after_ms)
{
    X509 *own = SSL_CTX_get0_certificate(context->ctx);
    STACK_OF(X509) *chain = presented_by(context);
    ASSERT(own != NULL);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *one = sk_X509_value(chain, i);
        if (!is_root(one) || end_of(one) > roots_after_ms) {
            add_issuer(issuers, one);
        }
    }
    const X509 *first = first_to_expire(issuers, own, 0);
    struct tls_expiry e = expiry_of(first, first != own);
    sk_X509_pop_free(issuers->all, X509_free);
    ERR_clear_error();
    return e;
}

struct tls_expiry tls_chain_expiry(const struct tls_context *context,
                                   struct tls_context *const *others, int n)
{
    struct issuers issuers = {.all = trusted_by(context)};
    for (int i = 0; i < n; i++) {
        STACK_OF(X509) *more = trusted_by(others[i]);
        for (int k = 0; k < sk_X509_num(more); k++) {
            add_issuer(&issuers, sk_X509_value(more, k));
        }
        sk_X509_pop_free(more, X509_free);
    }
    /* A root that signed the chain after its own expiry has been renewed, and
     * clients have the new version. */
    return walk(context, &issuers, context->begins_ms);
}

struct tls_expiry tls_peer_expiry(const struct tls_context *context)
{
    struct issuers issuers = {.all = trusted_by(context)};
    issuers.n_anchors = sk_X509_num(issuers.all);
    return walk(context, &issuers, INT64_MAX);
}

/* ---- truststores --------------------------------------------------------- */
static bool is_renewed(const STACK_OF(X509) * all, const X509 *authority)
{
    for (int i = 0; i < sk_X509_num(all); i++) {
        const X509 *other = sk_X509_value(all, i);
        if (X509_subject_name_cmp(other, authority) == 0 &&
            end_of(other) > end_of(authority)) {
            return true;
        }
    }
    return false;
}

bool tls_trust_expiry(const struct tls_context *context, int64_t now_ms,
                      struct tls_expiry *out)
{
    STACK_OF(X509) *all = trusted_by(context);
    int n = sk_X509_num(all);
    const X509 *next = NULL, *last = NULL;
    for (int i = 0; i < n; i++) {
        const X509 *one = sk_X509_value(all, i);
        last = last == NULL || end_of(one) > end_of(last) ? one : last;
        if (n <= TLS_PRIVATE_CAS_MAX && end_of(one) > now_ms &&
            !is_renewed(all, one) &&
            (next == NULL || end_of(one) < end_of(next))) {
            next = one;
        }
    }
    if (last != NULL) {
        *out = expiry_of(next != NULL ? next : last, true);
    }
    sk_X509_pop_free(all, X509_free);
    return n > 0;
}

const char *tls_self_rejection(const struct tls_context *context,
                               const char *host, int64_t now_ms)
{
    X509 *own = SSL_CTX_get0_certificate(context->ctx);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool ready =
        check != NULL &&
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context->ctx), own,
                            presented_by(context)) == 1 &&
        X509_STORE_CTX_set_purpose(check, X509_PURPOSE_SSL_SERVER) == 1;
    ASSERT(ready); /* fails only when out of memory */
    X509_STORE_CTX_set_time(check, 0, (time_t)(now_ms / 1000));
    const char *why = NULL;
    if (X509_verify_cert(check) != 1) {
        why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
    } else if (!context->any_host && !tls_names_host(own, host)) {
        why = "its subjectAltName lacks that host";
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return why;
}
