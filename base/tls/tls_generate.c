#include "base/tls/tls_generate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

struct plan {
    const char *authority, *hosts;
    time_t now;
    int days;
};

static bool add_extension(X509 *to, int kind, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, to, to, NULL, NULL, 0);
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    bool ok = e != NULL && X509_add_ext(to, e, -1) == 1;
    X509_EXTENSION_free(e);
    return ok;
}

static bool set_common_name(X509_NAME *name, const char *text)
{
    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                      (const unsigned char *)text, -1, -1,
                                      0) == 1;
}

/* Uses the public key's hash as a unique serial number. */
static bool set_serial_number(X509 *c)
{
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    if (X509_pubkey_digest(c, EVP_sha256(), hash, &n) != 1) {
        return false;
    }
    /* Make the number positive, with no leading zero byte. */
    hash[0] = (hash[0] & 0x3F) | 0x40;
    return ASN1_STRING_set(X509_get_serialNumber(c), hash, 16) == 1;
}

/* Creates the CA's certificate if `key` is `signer`, or else the broker's.
 * Returns NULL on failure. */
static X509 *certificate_new(const struct plan *p, EVP_PKEY *key,
                             EVP_PKEY *signer)
{
    X509 *c = X509_new();
    bool own = key != signer;
    time_t now = p->now;
    bool ok =
        c != NULL && key != NULL && signer != NULL &&
        X509_set_version(c, X509_VERSION_3) == 1 &&
        X509_time_adj_ex(X509_getm_notBefore(c), -1, 0, &now) != NULL &&
        X509_time_adj_ex(X509_getm_notAfter(c), p->days, 0, &now) != NULL &&
        X509_set_pubkey(c, key) == 1 && set_serial_number(c) &&
        set_common_name(X509_get_subject_name(c),
                        own ? "broker" : p->authority) &&
        set_common_name(X509_get_issuer_name(c), p->authority) &&
        add_extension(c, NID_basic_constraints,
                      own ? "CA:FALSE" : "critical,CA:TRUE") &&
        (!own || add_extension(c, NID_subject_alt_name, p->hosts)) &&
        X509_sign(c, signer, EVP_sha256()) > 0;
    if (!ok) {
        X509_free(c);
        return NULL;
    }
    return c;
}

static bool put(struct buffer *out, EVP_PKEY *key, X509 *certificate)
{
    char *data = NULL;
    BIO *to = BIO_new(BIO_s_mem());
    bool ok = to != NULL &&
              (key == NULL || PEM_write_bio_PrivateKey(to, key, NULL, NULL, 0,
                                                       NULL, NULL) == 1) &&
              PEM_write_bio_X509(to, certificate) == 1;
    long n = ok ? BIO_get_mem_data(to, &data) : 0;
    if (n > 0) {
        buffer_append(out, data, (size_t)n);
    }
    BIO_free(to);
    return n > 0;
}

enum err tls_generate(const char *name, const char *hosts, int64_t wall_ms,
                      int days, struct buffer *authority, struct buffer *own)
{
    struct plan p = {name, hosts, (time_t)(wall_ms / 1000), days};
    EVP_PKEY *signer = EVP_EC_gen("P-256"), *key = EVP_EC_gen("P-256");
    X509 *ca = certificate_new(&p, signer, signer);
    X509 *mine = certificate_new(&p, key, signer);
    bool ok = ca != NULL && mine != NULL && put(authority, NULL, ca) &&
              put(own, key, mine);
    X509_free(ca);
    X509_free(mine);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return ok ? ERR_OK : ERR_INVALID;
}
