#include "tests/unit/support/tls_keys.h"

#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "tests/unit/support/fixed_random.h"

static void extend(X509 *to, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, to, to, NULL, NULL, 0);
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    ASSERT(e != NULL);
    ASSERT(X509_add_ext(to, e, -1) == 1);
    X509_EXTENSION_free(e);
}

static struct tls_pair make(const X509_NAME *subject, const char *others,
                            const char *usage, const struct tls_pair *signer,
                            int64_t now_ms, int days)
{
    static long serial = 1;
    fixed_random_use();
    struct tls_pair p = {EVP_EC_gen("P-256"), X509_new()};
    ASSERT(p.key != NULL && p.certificate != NULL);
    X509_set_version(p.certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(p.certificate), serial++);
    ASN1_TIME_set(X509_getm_notBefore(p.certificate),
                  (now_ms - TLS_DAY_MS) / 1000);
    ASN1_TIME_set(X509_getm_notAfter(p.certificate),
                  (now_ms + days * TLS_DAY_MS) / 1000);
    X509_set_pubkey(p.certificate, p.key);
    X509_set_subject_name(p.certificate, subject);
    X509_set_issuer_name(
        p.certificate,
        signer == NULL ? subject : X509_get_subject_name(signer->certificate));
    extend(p.certificate, NID_basic_constraints,
           signer == NULL ? "critical,CA:TRUE" : "CA:FALSE");
    if (others != NULL) {
        extend(p.certificate, NID_subject_alt_name, others);
    }
    if (usage != NULL) {
        extend(p.certificate, NID_ext_key_usage, usage);
    }
    ASSERT(X509_sign(p.certificate, signer == NULL ? p.key : signer->key,
                     EVP_sha256()) > 0);
    return p;
}

struct tls_pair tls_pair_of(const X509_NAME *subject, const char *others,
                            const struct tls_pair *signer, int64_t now_ms,
                            int days)
{
    return make(subject, others, NULL, signer, now_ms, days);
}

struct tls_pair tls_pair_used(const char *common_name, const char *others,
                              const char *usage, const struct tls_pair *signer,
                              int64_t now_ms, int days)
{
    X509_NAME *name = X509_NAME_new();
    X509_NAME_add_entry_by_txt(name, "O", MBSTRING_UTF8,
                               (const unsigned char *)"Example", -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                               (const unsigned char *)common_name, -1, -1, 0);
    struct tls_pair p = make(name, others, usage, signer, now_ms, days);
    X509_NAME_free(name);
    return p;
}

struct tls_pair tls_pair_new(const char *common_name,
                             const struct tls_pair *signer, int64_t now_ms,
                             int days)
{
    return tls_pair_used(common_name, "DNS:localhost,IP:127.0.0.1", NULL,
                         signer, now_ms, days);
}

void tls_pair_free(struct tls_pair *p)
{
    EVP_PKEY_free(p->key);
    X509_free(p->certificate);
    *p = (struct tls_pair){0};
}

/* Takes ownership of `from`. */
static void put(struct buffer *out, BIO *from)
{
    char *data;
    long n = BIO_get_mem_data(from, &data);
    ASSERT(n > 0);
    buffer_append(out, data, (size_t)n);
    buffer_append(out, "", 1);
    out->size--;
    BIO_free(from);
}

void tls_put_certificate(struct buffer *out, const struct tls_pair *pair)
{
    BIO *to = BIO_new(BIO_s_mem());
    ASSERT(PEM_write_bio_X509(to, pair->certificate) == 1);
    put(out, to);
}

void tls_put_key(struct buffer *out, const struct tls_pair *pair,
                 const char *password)
{
    BIO *to = BIO_new(BIO_s_mem());
    ASSERT(PEM_write_bio_PKCS8PrivateKey(
               to, pair->key, password == NULL ? NULL : EVP_aes_256_cbc(),
               password, password == NULL ? 0 : (int)strlen(password), NULL,
               NULL) == 1);
    put(out, to);
}

void tls_put_pkcs12(struct buffer *out, const struct tls_pair *pair,
                    const struct tls_pair *signer, const char *password)
{
    BIO *to = BIO_new(BIO_s_mem());
    STACK_OF(X509) *others = sk_X509_new_null();
    sk_X509_push(others, signer->certificate);
    PKCS12 *p12 = PKCS12_create(
        password, "name", pair == NULL ? NULL : pair->key,
        pair == NULL ? NULL : pair->certificate, others, 0, 0, 0, 0, 0);
    ASSERT(p12 != NULL);
    ASSERT(i2d_PKCS12_bio(to, p12) == 1);
    PKCS12_free(p12);
    sk_X509_free(others);
    put(out, to);
}

void tls_put_open_pkcs12(struct buffer *out, const struct tls_pair *signer)
{
    BIO *to = BIO_new(BIO_s_mem());
    STACK_OF(X509) *others = sk_X509_new_null();
    sk_X509_push(others, signer->certificate);
    PKCS12 *p12 =
        PKCS12_create(NULL, NULL, NULL, NULL, others, -1, -1, 0, -1, 0);
    ASSERT(p12 != NULL);
    ASSERT(PKCS12_mac_present(p12) == 0);
    ASSERT(i2d_PKCS12_bio(to, p12) == 1);
    PKCS12_free(p12);
    sk_X509_free(others);
    put(out, to);
}
