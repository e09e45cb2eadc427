#include "tools/client/properties.h"

#define OPENSSL_SUPPRESS_DEPRECATED /* for ssl.engine.location */
#include <openssl/engine.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/tls/tls_export.h"
#include "base/tls/tls_fips.h"

const char *client_property(const struct cli *cli, const char *key,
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
    const char *p = client_property(cli, "security.protocol", "plaintext");
    return strcasecmp(p, a) == 0 || strcasecmp(p, b) == 0;
}

bool client_uses_sasl(const struct cli *cli)
{
    return protocol_is(cli, "sasl_plaintext", "sasl_ssl");
}

bool client_uses_tls(const struct cli *cli)
{
    return protocol_is(cli, "ssl", "sasl_ssl");
}

const char *client_mechanism(const struct cli *cli)
{
    const char *alias = client_property(cli, "sasl.mechanisms", "");
    return client_uses_sasl(cli) ? client_property(cli, "sasl.mechanism", alias)
                                 : "";
}

bool client_is_registry_property(const char *key)
{
    return strncmp(key, "schema.registry.", 16) == 0 ||
           strncmp(key, "basic.auth.", 11) == 0 ||
           strncmp(key, "bearer.auth.", 12) == 0;
}

/* ---- TLS ----------------------------------------------------------------- */
bool client_checks_certificates(const struct cli *cli)
{
    const char *verify =
        client_property(cli, "enable.ssl.certificate.verification", "true");
    return strspn(verify, "fF0") == 0; /* librdkafka's "false", "f" and "0" */
}

bool client_checks_hosts(const struct cli *cli)
{
    const char *names =
        client_property(cli, "ssl.endpoint.identification.algorithm", "https");
    return strcasecmp(names, "none") != 0;
}

/* Opens a property's value as a BIO. False if it is not set. */
static bool has_text(const struct cli *cli, const char *key, BIO **out)
{
    const char *text = client_property(cli, key, NULL);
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

/* Loads the trusted CAs from inline PEM and a file or directory. With neither,
 * loads those of the system. */
static bool load_trust(const struct cli *cli, SSL_CTX *ctx)
{
    BIO *text;
    bool has_pem = has_text(cli, "ssl.ca.pem", &text);
    if (has_pem && !each_certificate(text, ctx, trust_certificate)) {
        return false;
    }
    const char *path = client_property(cli, "ssl.ca.location", NULL);
    struct stat st;
    if (path == NULL || strcmp(path, "probe") == 0) {
        return has_pem || SSL_CTX_set_default_verify_paths(ctx) == 1;
    }
    bool directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    return SSL_CTX_load_verify_locations(ctx, directory ? NULL : path,
                                         directory ? path : NULL) == 1;
}

static int give_password(char *to, int size, int writing, void *cli)
{
    const char *password = client_property(cli, "ssl.key.password", "");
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

void client_explain_keystore(const struct cli *cli)
{
    const char *path = client_property(cli, "ssl.keystore.location", NULL);
    char why[512];
    if (path != NULL && access(path, R_OK) == 0 &&
        tls_fips_rejects_pkcs12(path, why, sizeof why)) {
        exit(cli_fail(cli, EXIT_FAILED, "%s", why));
    }
}

/* Loads the key, certificate and chain from a PKCS12 file. */
static bool load_own_store(const struct cli *cli, SSL_CTX *ctx)
{
    const char *path = client_property(cli, "ssl.keystore.location", NULL);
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
        PKCS12_parse(store, client_property(cli, "ssl.keystore.password", ""),
                     &key, &own, &chain) == 1 &&
        own != NULL && key != NULL &&
        SSL_CTX_use_cert_and_key(ctx, own, key, chain, 1) == 1;
    sk_X509_pop_free(chain, X509_free);
    X509_free(own);
    EVP_PKEY_free(key);
    PKCS12_free(store);
    BIO_free(file);
    if (!used) {
        client_explain_keystore(cli);
    }
    return used;
}

static bool load_own(const struct cli *cli, SSL_CTX *ctx)
{
    const char *chain = client_property(cli, "ssl.certificate.location", NULL);
    const char *key = client_property(cli, "ssl.key.location", NULL);
    SSL_CTX_set_default_passwd_cb(ctx, give_password);
    SSL_CTX_set_default_passwd_cb_userdata(ctx, (void *)(uintptr_t)cli);
    return load_own_text(cli, ctx) &&
           (chain == NULL ||
            SSL_CTX_use_certificate_chain_file(ctx, chain) == 1) &&
           (key == NULL ||
            SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) == 1) &&
           load_own_store(cli, ctx);
}

static void require(const struct cli *cli, bool ok, const char *properties)
{
    if (!ok) {
        unsigned long error = ERR_peek_error();
        const char *text = ERR_SYSTEM_ERROR(error)
                               ? strerror(ERR_GET_REASON(error))
                               : ERR_reason_error_string(error);
        exit(cli_fail(cli, EXIT_FAILED,
                      "Cannot create the Kafka client: %s failed: %s.",
                      properties, text != NULL ? text : "invalid value"));
    }
}

static void load_providers(const struct cli *cli)
{
    char *names = mem_strdup(client_property(cli, "ssl.providers", ""));
    for (char *rest = names, *name; (name = strsep(&rest, ", ")) != NULL;) {
        require(cli, name[0] == '\0' || OSSL_PROVIDER_load(NULL, name) != NULL,
                "ssl.providers");
    }
    mem_free(names);
}

/* As in librdkafka, an engine supplies the client's certificate and key. */
static bool load_engine(const struct cli *cli, SSL_CTX *ctx)
{
    const char *path = client_property(cli, "ssl.engine.location", NULL);
    bool loaded = path == NULL;
#ifdef OPENSSL_NO_ENGINE
    (void)ctx;
#else
    if (path != NULL) {
        ENGINE *e =
            ENGINE_by_id(client_property(cli, "ssl.engine.id", "dynamic"));
        e = e != NULL ? e : ENGINE_by_id("dynamic");
        ERR_clear_error();
        loaded = e != NULL &&
                 ENGINE_ctrl_cmd_string(e, "SO_PATH", path, 0) == 1 &&
                 ENGINE_ctrl_cmd_string(e, "LOAD", NULL, 0) == 1 &&
                 SSL_CTX_set_client_cert_engine(ctx, e) == 1;
        ENGINE_free(e);
    }
#endif
    return loaded;
}

static void restrict_algorithms(const struct cli *cli, SSL_CTX *ctx)
{
    static const char *const commands[][2] = {
        {"ssl.cipher.suites", "CipherString"},
        {"ssl.curves.list", "Curves"},
        {"ssl.sigalgs.list", "SignatureAlgorithms"}};
    SSL_CONF_CTX *conf = SSL_CONF_CTX_new();
    SSL_CONF_CTX_set_flags(conf, SSL_CONF_FLAG_FILE | SSL_CONF_FLAG_CLIENT);
    SSL_CONF_CTX_set_ssl_ctx(conf, ctx);
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        const char *value = client_property(cli, commands[i][0], NULL);
        require(cli,
                value == NULL || SSL_CONF_cmd(conf, commands[i][1], value) > 0,
                commands[i][0]);
    }
    SSL_CONF_CTX_free(conf);
}

static int accept_certificate(X509_STORE_CTX *store, void *arg)
{
    (void)store, (void)arg;
    return 1;
}

struct tls_context *client_broker_tls(const struct cli *cli)
{
    const char *crl = client_property(cli, "ssl.crl.location", NULL);
    load_providers(cli);
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    require(cli, ctx != NULL && load_trust(cli, ctx),
            "ssl.ca.location or ssl.ca.pem");
    require(cli, load_own(cli, ctx),
            "ssl.certificate.*, ssl.key.* or ssl.keystore.*");
    require(cli, load_engine(cli, ctx), "ssl.engine.location");
    restrict_algorithms(cli, ctx);
    if (crl != NULL) {
        require(cli, SSL_CTX_load_verify_file(ctx, crl) == 1,
                "ssl.crl.location");
        X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx),
                             X509_V_FLAG_CRL_CHECK);
    }
    if (!client_checks_certificates(cli)) {
        SSL_CTX_set_cert_verify_callback(ctx, accept_certificate, NULL);
    }
    return tls_context_adopt(ctx, !client_checks_hosts(cli));
}

struct tls_context *client_https_tls(const struct cli *cli, const char *ca,
                                     const char *property)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    require(
        cli,
        ctx != NULL && (ca == NULL ? SSL_CTX_set_default_verify_paths(ctx)
                                   : SSL_CTX_load_verify_file(ctx, ca)) == 1,
        property);
    return tls_context_adopt(ctx, false);
}
